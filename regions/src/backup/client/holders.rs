//! Finds the node that holds each lease, and sends it the requests of a command.
//!
//! A *part* is the data under one lease: a shard or a singleton. A *survey* asks all nodes which
//! names they run and store, and which parts they hold.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use quorate::host::{Mutex, erased};
use quorate::{ActorRef, CallError};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::selection::is_dropped;
use crate::admin::{INSPECTOR, Inspector};
use crate::backup::protocol::{
    BackupError, BackupRequest, CommandOrigin, NameKind, NodeData, Part, SILENCE_MAX,
};
use crate::format::FormatVersion;
use crate::lease::RegionSet;
use crate::node::no_inspector;
use crate::os::{random, wall_clock};
use crate::report::MemberStatus;
use crate::{Client, Config, format};

/// Time limit for one request, which may have to stop actors.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

/// Time limit for a question to all nodes, of which some may be gone.
pub(crate) const SURVEY_TIMEOUT: Duration = Duration::from_secs(4);

/// The pause before a failed request is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Failing work is given up once it has failed for this long, and at least this many times.
const FAILING_MAX: Duration = Duration::from_secs(30);
const ATTEMPTS_MIN: u32 = 4;

/// The longest wait for a part to get a holder. It is longer than the back-off between two failed
/// starts of a singleton.
const UNHELD_MAX: Duration = Duration::from_secs(80);

/// The connections to the lease holders, for one run of a command.
pub(crate) struct Holders {
    client: Client,
    pub(crate) config: Config,
    run: Arc<CommandRun>,
    known: Mutex<KnownHolders>,
    /// The start of the last survey. Locked during a survey.
    surveyed: tokio::sync::Mutex<Option<Instant>>,
}

#[derive(Default)]
struct KnownHolders {
    survey: Arc<ClusterData>,
    /// The names whose holders this command has had to wait for.
    wanted: BTreeSet<String>,
    /// All nodes that have ever answered, and so may keep state for this command.
    asked: BTreeMap<String, AskedNode>,
}

/// The answers of all nodes to one survey.
#[derive(Default)]
pub(crate) struct ClusterData {
    pub(super) nodes: Vec<(AskedNode, NodeData)>,
    /// A line of error text for each member that has not answered.
    pub(crate) silent: String,
    /// Whether a member has refused to answer, as it does for a credential without the right.
    pub(crate) is_refused: bool,
    /// The names with stored data that no node runs, and that the command's file lists as retired.
    /// The nodes' answers no longer have them.
    pub(super) retired: BTreeSet<String>,
    /// The nodes that discovery has found in regions without a majority, which list no members.
    /// They are used only as holders of leases.
    unlisted: Vec<(AskedNode, NodeData)>,
}

#[derive(Clone)]
pub(crate) struct AskedNode {
    /// The region and the name of the node.
    pub(crate) name: String,
    inspector: ActorRef<Inspector>,
    run: Arc<CommandRun>,
}

struct CommandRun {
    number: u64,
    origin: CommandOrigin,
}

/// The time of the first failure, and the number of failures, since some work last made progress.
#[derive(Default)]
pub(super) struct Failures(Option<Instant>, u32);

impl Holders {
    pub(crate) fn new(client: Client, config: Config, reads_abroad: bool) -> Arc<Self> {
        let run = Arc::new(CommandRun {
            number: random::u64(),
            origin: CommandOrigin {
                region: config.node.region.to_string(),
                reads_abroad,
                confined: config.confined().keys().cloned().collect(),
            },
        });
        let holders = Arc::new(Self {
            client,
            config,
            run,
            known: Mutex::default(),
            surveyed: tokio::sync::Mutex::default(),
        });
        tokio::spawn(erased(keep_alive(Arc::downgrade(&holders))));
        holders
    }

    /// Returns a survey, and the set of regions. Repeats the survey for a while if some nodes do
    /// not answer.
    pub(crate) async fn full_survey(&self) -> Result<(Arc<ClusterData>, RegionSet), String> {
        let deadline = Instant::now() + 3 * SURVEY_TIMEOUT;
        loop {
            let survey = self.survey().await;
            let is_late = Instant::now() >= deadline;
            match survey.regions().cloned() {
                Some(set)
                    if is_late
                        || (survey.silent.is_empty()
                            && set.regions.keys().all(|it| survey.has_region(it.as_str()))) =>
                {
                    return Ok((survey, set));
                }
                None if survey.is_refused => return Err(format!("it is refused{}", survey.silent)),
                None if is_late => return Err(format!("no node answers{}", survey.silent)),
                _ => {}
            }
        }
    }

    /// Returns a survey that has begun after this call. Concurrent callers share one survey.
    pub(crate) async fn survey(&self) -> Arc<ClusterData> {
        let called = Instant::now();
        let mut surveyed = self.surveyed.lock().await;
        if surveyed.is_none_or(|it| it <= called) {
            sleep_until(surveyed.map_or(called, |it| it + RETRY_PAUSE)).await;
            *surveyed = Some(Instant::now());
            let (members, mut survey) = (self.client.members().await, ClusterData::default());
            let answers = join_all(
                members
                    .iter()
                    .map(|it| timeout(SURVEY_TIMEOUT, self.survey_of(it))),
            )
            .await;
            for (member, answer) in members.iter().zip(answers) {
                let silence = |_| Err(BackupError::Transient("it does not answer".to_owned()));
                match answer.unwrap_or_else(silence) {
                    Ok(node) => survey.nodes.push(node),
                    Err(why) => {
                        survey.is_refused |= matches!(why, BackupError::Refused(_));
                        let _ = write!(
                            survey.silent,
                            "\n{}/{} cannot be asked: {why}",
                            member.region, member.node
                        );
                    }
                }
            }
            survey.unlisted = self.survey_unlisted(&survey).await;
            survey.set_retired_aside(&self.config);
            let mut known = self.known.lock();
            let answered = survey
                .answers()
                .map(|(it, _)| (it.name.clone(), it.clone()));
            known.asked.extend(answered);
            known.survey = Arc::new(survey);
        }
        Arc::clone(&self.known.lock().survey)
    }

    /// Returns the last known holder of a part, and waits for one if there is none.
    pub(crate) async fn of(&self, part: &Part) -> Result<AskedNode, String> {
        let (deadline, mut survey) = (
            Instant::now() + UNHELD_MAX,
            Arc::clone(&self.known.lock().survey),
        );
        loop {
            if let Some(node) = survey.holder(part) {
                return Ok(node.clone());
            }
            if Instant::now() >= deadline {
                return Err(format!(
                    "{0} has had no holder for {UNHELD_MAX:?}; see `quorate status`, or add --skip {0}{1}",
                    part.name, survey.silent
                ));
            }
            self.known.lock().wanted.insert(part.name.clone());
            survey = self.survey().await;
        }
    }

    /// Asks the holder of a part, and repeats the request after a move or a failure.
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        part: &Part,
        request: &BackupRequest,
    ) -> Result<T, String> {
        let mut failures = Failures::default();
        loop {
            match self.of(part).await?.ask(request).await {
                Ok(answer) => return Ok(answer),
                Err(error) => self.recover(part, &error, &mut failures).await?,
            }
        }
    }

    /// Waits until work that has failed may be repeated, or gives it up.
    pub(super) async fn recover(
        &self,
        part: &Part,
        error: &BackupError,
        failures: &mut Failures,
    ) -> Result<(), String> {
        failures.1 += 1;
        let is_late = failures.0.get_or_insert_with(Instant::now).elapsed() >= FAILING_MAX;
        if matches!(error, BackupError::Refused(_)) || (is_late && failures.1 >= ATTEMPTS_MIN) {
            return Err(format!("{}: {error}", part.name));
        }
        sleep(RETRY_PAUSE * failures.1.min(8)).await;
        self.survey().await;
        Ok(())
    }

    /// Tells the nodes that the command ends, and for which names it has written a complete backup.
    pub(crate) async fn end(&self, names: BTreeSet<String>) {
        self.tell_all(&BackupRequest::End(wall_clock::now().into(), names))
            .await;
    }

    /// Returns the last known holder of a part, without waiting for one.
    pub(super) fn last_known(&self, part: &Part) -> Option<AskedNode> {
        self.known.lock().survey.holder(part).cloned()
    }

    pub(crate) async fn tell_all(&self, request: &BackupRequest) {
        let nodes = self.known.lock().asked.clone();
        join_all(
            nodes
                .values()
                .map(|it| timeout(SURVEY_TIMEOUT, it.ask::<()>(request))),
        )
        .await;
    }

    async fn survey_of(&self, member: &MemberStatus) -> Result<(AskedNode, NodeData), BackupError> {
        let found = self
            .client
            .lookup((member.region.as_str(), member.node.as_str()), INSPECTOR)
            .await;
        let inspector = found.map_err(|error| BackupError::Transient(no_inspector(&error)))?;
        let name = format!("{}/{}", member.region, member.node);
        self.survey_through(name, inspector).await
    }

    /// Asks the nodes that discovery finds in silent regions. A region without a majority lists no
    /// members, but its nodes keep their global leases.
    async fn survey_unlisted(&self, survey: &ClusterData) -> Vec<(AskedNode, NodeData)> {
        let explorer = self.client.explorer();
        let mut regions = explorer.contacts();
        regions.retain(|(region, _)| {
            let votes = survey
                .regions()
                .is_some_and(|it| it.regions.contains_key(region));
            votes && !survey.has_region(region.as_str())
        });
        let mut asking = Vec::new();
        for address in regions.iter().flat_map(|(_, it)| it.borrow().targets()) {
            asking.push(timeout(SURVEY_TIMEOUT, async move {
                let (name, inspector) = explorer.lookup(&address, INSPECTOR).await?;
                self.survey_through(name, inspector).await.ok()
            }));
        }
        join_all(asking)
            .await
            .into_iter()
            .flatten()
            .flatten()
            .collect()
    }

    async fn survey_through(
        &self,
        name: String,
        inspector: ActorRef<Inspector>,
    ) -> Result<(AskedNode, NodeData), BackupError> {
        let node = AskedNode {
            name,
            inspector,
            run: Arc::clone(&self.run),
        };
        let request = BackupRequest::Survey(self.known.lock().wanted.clone());
        let data = node.ask(&request).await?;
        Ok((node, data))
    }
}

impl ClusterData {
    fn set_retired_aside(&mut self, config: &Config) {
        let stored = self.nodes.iter().flat_map(|(_, it)| &it.stored);
        let retired = stored.filter(|it| is_dropped(it, config) && self.kind(it).is_none());
        self.retired = retired.cloned().collect();
        for (_, node) in &mut self.nodes {
            node.stored.retain(|it| !self.retired.contains(it));
        }
    }

    /// Returns the answers of the members and of the unlisted nodes.
    pub(crate) fn answers(&self) -> impl Iterator<Item = &(AskedNode, NodeData)> {
        self.nodes.iter().chain(&self.unlisted)
    }

    /// Returns the newest set of regions that a member knows.
    pub(crate) fn regions(&self) -> Option<&RegionSet> {
        let sets = self.nodes.iter().map(|(_, it)| &it.regions);
        sets.max_by_key(|it| it.version)
    }

    fn holder(&self, part: &Part) -> Option<&AskedNode> {
        let holds = |it: &NodeData| {
            it.names
                .get(&part.name)
                .is_some_and(|it| it.held.contains(&part.shard))
        };
        Some(&self.answers().find(|(_, it)| holds(it))?.0)
    }

    /// Returns the kind of a name that some node can run.
    pub(crate) fn kind(&self, name: &str) -> Option<NameKind> {
        self.nodes
            .iter()
            .find_map(|(_, it)| Some(it.names.get(name)?.kind))
    }

    pub(crate) fn has_region(&self, region: &str) -> bool {
        self.nodes
            .iter()
            .any(|(it, _)| it.name.split('/').next() == Some(region))
    }
}

impl AskedNode {
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        request: &BackupRequest,
    ) -> Result<T, BackupError> {
        let name = &self.name;
        let encode = |request: &BackupRequest| {
            format::encode(FormatVersion::PAGES, request)
                .map_err(|it| BackupError::Refused(it.to_string()))
        };
        let mut encoded = encode(request)?;
        // A node needs the origin only for a confined name.
        let is_used =
            |name| request.reads(name) || request.written_part().is_some_and(|it| it.name == *name);
        if self.run.origin.confined.iter().any(is_used) {
            encoded = encode(&BackupRequest::From(self.run.origin.clone(), encoded))?;
        }
        let answer = self
            .inspector
            .backup(self.run.number, encoded)
            .timeout(REQUEST_TIMEOUT)
            .await;
        let answer = answer.map_err(|error| match error {
            CallError::Denied(why) => BackupError::Refused(why.to_string()),
            error => BackupError::Transient(format!("{name} does not answer: {error}")),
        })?;
        format::decode(&answer)
            .map_err(|error| {
                BackupError::Refused(format!("the answer of {name} cannot be read: {error}"))
            })?
            .1
    }
}

/// Tells the nodes periodically that the command is still alive. This is a task of its own, because
/// a slow pipe blocks the task that writes the backup.
async fn keep_alive(holders: Weak<Holders>) {
    loop {
        sleep(SILENCE_MAX / 6).await;
        let Some(holders) = holders.upgrade() else {
            return;
        };
        holders.tell_all(&BackupRequest::KeepAlive).await;
    }
}
