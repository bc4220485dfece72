//! The node's side of backups and restores. The command asks each holder directly, so data passes
//! through no third node. A *part* is the data under one lease: a shard or a singleton.
//!
//! - `runs`: the snapshots and half-written actors that the node keeps for each command.
//! - `reading`: makes pages from a snapshot. `upgrade` has the pause of the previous release.
//! - `writing`: restores actors, by writing first their entries and then their records.
//! - `holding`: keeps durable messages and reminders back during a restore.
//! - `archiving`: makes the pages of a base, the full copy of a part for a backup or an archive.
//! - `confined`: refuses to give the data of confined places to commands in other regions.

mod archiving;
mod confined;
mod holding;
mod reading;
mod runs;
mod upgrade;
mod writing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use metrics::{describe_gauge, gauge};
use quorate::host::Mutex;
use serde::Serialize;
use tokio::sync::Semaphore;

use self::archiving::BaseUse;
use self::runs::CommandRuns;
use self::upgrade::OpenPause;
use super::protocol::{
    BackupError, BackupRequest, NameKind, NodeData, Part, ServedName, WriteReport,
};
use crate::access::{AuditEntry, AuditResult, Principal};
use crate::config::{Config, ConfinedNames};
use crate::format;
use crate::format::FormatVersion;
use crate::hosting::{HeldData, KEPT_BYTES_MAX, ReplacedKeys, SingletonHost};
use crate::id::{ResourceId, name_of};
use crate::journal::NodeJournal;
use crate::lease::RegionSet;
use crate::records::WallTime;
use crate::replica::Replica;
use crate::singleton::RegisteredResource;

const LAST_BACKUP: &str = "quorate_backup_timestamp_seconds";

/// The names of a node, and the work that commands have begun on them.
pub(crate) struct NodeBackups {
    names: BTreeMap<String, HostedParts>,
    allows_restore: bool,
    confined: ConfinedNames,
    /// The remaining memory budget of all snapshots, with one permit for each byte.
    room: Arc<Semaphore>,
    runs: CommandRuns,
    pause: Mutex<Option<OpenPause>>,
    journal: Arc<NodeJournal>,
}

/// Gives access to the node's replica of its region.
pub(crate) trait OwnRegion: Sync {
    /// Returns the set of regions that the replica uses, or the reason why there is none yet.
    fn region_set(&self) -> Result<RegionSet, String>;

    fn own_replica(&self) -> Option<Replica>;
}

struct HostedParts {
    kind: NameKind,
    is_paused: bool,
    /// Weak, so that an inspector which outlives its node keeps no actor alive.
    hosts: Vec<Weak<dyn SingletonHost>>,
}

impl NodeBackups {
    /// In `resources`, the shards of each name must be in the order of their numbers.
    pub(crate) fn new(
        config: &Config,
        resources: &[RegisteredResource],
        journal: Arc<NodeJournal>,
    ) -> Self {
        let mut names = BTreeMap::new();
        for it in resources.iter().filter(|it| it.host.can_host()) {
            let (name, kind) = match (it.host.is_shard(), it.host.has_children()) {
                (false, _) => (it.resource.to_string(), NameKind::Singleton),
                (true, false) => (name_of(&it.resource), NameKind::Keyed),
                (true, true) => (name_of(&it.resource), NameKind::Children),
            };
            let new = || HostedParts {
                kind,
                is_paused: config.is_paused(it.name),
                hosts: Vec::new(),
            };
            names
                .entry(name)
                .or_insert_with(new)
                .hosts
                .push(Arc::downgrade(&it.host));
        }
        Self {
            names,
            allows_restore: config.cluster.allow_restore,
            confined: config.confined().clone(),
            room: Arc::new(Semaphore::new(KEPT_BYTES_MAX)),
            runs: CommandRuns::default(),
            pause: Mutex::default(),
            journal,
        }
    }

    fn held(&self, part: &Part) -> Result<HeldData, BackupError> {
        let host = self
            .names
            .get(&part.name)
            .and_then(|it| it.hosts.get(part.shard)?.upgrade());
        let data = host
            .inspect(|it| it.want_data())
            .and_then(SingletonHost::held_data);
        data.ok_or(BackupError::NotHeld)
    }

    fn survey(
        &self,
        node: &dyn OwnRegion,
        wanted: &BTreeSet<String>,
    ) -> Result<NodeData, BackupError> {
        let regions = node.region_set().map_err(BackupError::Transient)?;
        let mut names = BTreeMap::new();
        for (name, parts) in &self.names {
            let mut held = BTreeSet::new();
            for (shard, host) in parts
                .hosts
                .iter()
                .enumerate()
                .filter_map(|(shard, it)| Some((shard, it.upgrade()?)))
            {
                if wanted.contains(name) {
                    host.want_data();
                }
                held.extend(host.held_data().map(|_| shard));
            }
            names.insert(
                name.clone(),
                ServedName {
                    kind: parts.kind,
                    is_paused: parts.is_paused,
                    held,
                },
            );
        }
        let stored: Vec<_> =
            Self::replica(node)?.read(|acceptor, _, _| acceptor.with_states().cloned().collect());
        let stored = stored.iter().map(|it| self.name_of(it)).collect();
        Ok(NodeData {
            regions,
            allows_restore: self.allows_restore,
            names,
            stored,
        })
    }

    fn replica(node: &dyn OwnRegion) -> Result<Replica, BackupError> {
        node.own_replica()
            .ok_or_else(|| BackupError::Transient("it has no replica yet".to_owned()))
    }

    /// Returns the name to which a resource belongs. Tries the resource's full name first, because
    /// a singleton's name may look like that of a shard.
    fn name_of(&self, resource: &ResourceId) -> String {
        Some(resource.to_string())
            .filter(|own| self.names.contains_key(own))
            .unwrap_or_else(|| name_of(resource))
    }

    fn note_backup(&self, time: WallTime, names: BTreeSet<String>) {
        describe_gauge!(
            LAST_BACKUP,
            "The time at which the last backup of this name was complete."
        );
        let seconds = time.0 / 1_000;
        for name in names.into_iter().filter(|it| self.names.contains_key(it)) {
            gauge!(LAST_BACKUP, "name" => name).set(seconds as f64);
        }
    }

    /// Answers an encoded [`BackupRequest`]. `run` identifies the run of the command that sent it.
    pub(crate) async fn answer(
        &self,
        node: &dyn OwnRegion,
        principal: Option<Arc<Principal>>,
        run: u64,
        request: &[u8],
    ) -> Vec<u8> {
        let unknown = |_| {
            BackupError::Refused("the node has an earlier release than this command".to_owned())
        };
        let answer = async {
            let (origin, request) = match format::decode(request).map_err(unknown)?.1 {
                BackupRequest::From(origin, inner) => {
                    (Some(origin), format::decode(&inner).map_err(unknown)?.1)
                }
                request => (None, request),
            };
            let entry = match request.audited() {
                Some((right, action)) => AuditEntry::begin(principal, right, || action),
                None => Ok(AuditEntry::default()),
            };
            let entry = entry.map_err(BackupError::Refused)?;
            let is_write = matches!(request, BackupRequest::Write(..));
            let answer = match self.check_origin(origin.as_ref(), &request).await {
                Ok(()) => self.try_answer(node, run, request).await,
                Err(why) => Err(why),
            };
            entry.end(match &answer {
                Ok(report) if is_write && has_failed_key(report) => AuditResult::Failed,
                answer => AuditResult::of(answer),
            });
            answer
        };
        answer.await.unwrap_or_else(|error| refusal(&error))
    }

    /// Returns the answer of a node that is not ready, for this reason.
    pub(crate) fn not_ready(why: String) -> Vec<u8> {
        refusal(&BackupError::Transient(why))
    }

    async fn try_answer(
        &self,
        node: &dyn OwnRegion,
        run: u64,
        request: BackupRequest,
    ) -> Result<Vec<u8>, BackupError> {
        self.runs.keep_alive(run);
        match request {
            BackupRequest::Survey(wanted) => encoded(self.survey(node, &wanted)),
            BackupRequest::From(..) => Err(BackupError::Refused("it has two origins".to_owned())),
            BackupRequest::KeepAlive => encoded(Ok(())),
            BackupRequest::End(time, names) => {
                self.runs.end(run);
                self.journal.end_backup(run);
                self.note_backup(time, names);
                encoded(Ok(()))
            }
            BackupRequest::Pause(number, parts, limit) => {
                encoded(self.begin_pause(run, number, parts, limit).await)
            }
            BackupRequest::Step(number, step) => encoded(self.step(number, step).await),
            BackupRequest::Read(part, page) => encoded(self.read(run, part, page).await),
            BackupRequest::Close(part) => {
                encoded(self.runs.with(run, |it| drop(it.snapshots.remove(&part))))
            }
            BackupRequest::Unused7 | BackupRequest::Unused8 => Err(BackupError::Refused(
                "this command is too old; use the `quorate` of the nodes' release".to_owned(),
            )),
            BackupRequest::HasFormat7 => {
                encoded(Self::replica(node).map(|it| upgrade::has_format_7(&it)))
            }
            BackupRequest::Holds => encoded(self.holds(node)),
            BackupRequest::Hold { part, is_total } => {
                encoded(self.hold(run, &part, is_total, None).await)
            }
            BackupRequest::ReplacingHold {
                part,
                is_total,
                keys,
            } => {
                let replaced = Some(ReplacedKeys::new(&keys));
                encoded(self.hold(run, &part, is_total, replaced).await)
            }
            BackupRequest::Write(part, items) => encoded(self.write_held(run, part, items).await),
            BackupRequest::EndHold { part, abandons } => {
                encoded(self.end_hold(run, &part, abandons).await)
            }
            BackupRequest::Check(part, kind, values) => encoded(self.check(&part, &kind, values)),
            BackupRequest::Journal(page) => {
                encoded(Ok(self.archive_journal()?.page(run, page).await))
            }
            BackupRequest::Base(part, position) => {
                self.archive_journal()?;
                encoded(self.base_page(&part, position, BaseUse::Archive).await)
            }
            BackupRequest::BackupJournal(page) => {
                self.journal.serve_backup(run).await;
                encoded(Ok(self.journal.page(run, page).await))
            }
            BackupRequest::BackupBase {
                part,
                position,
                is_one_key,
            } => {
                self.journal.serve_backup(run).await;
                encoded(
                    self.base_page(&part, position, BaseUse::Backup { is_one_key })
                        .await,
                )
            }
            BackupRequest::Archived(report) => {
                let journal = self.archive_journal()?;
                if let Some(report) = report {
                    journal.note_report(report);
                }
                encoded(Ok(()))
            }
        }
    }
}

fn encoded<T: Serialize>(answer: Result<T, BackupError>) -> Result<Vec<u8>, BackupError> {
    // If encoding fails, the answer is empty, and the command reports it as unreadable.
    Ok(format::encode(FormatVersion::PAGES, &Ok::<_, BackupError>(answer?)).unwrap_or_default())
}

fn has_failed_key(answer: &[u8]) -> bool {
    let report = format::decode::<Result<WriteReport, BackupError>>(answer);
    matches!(report, Ok((_, Ok(keys))) if keys.iter().any(|it| it.1.is_err()))
}

fn refusal(error: &BackupError) -> Vec<u8> {
    format::encode(FormatVersion::PAGES, &Err::<(), _>(error)).unwrap_or_default()
}
