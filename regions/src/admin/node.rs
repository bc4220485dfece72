//! `AdminNode` and its basic answers to operators. Other files of this folder add further answers.
//! The HTTP server and the [`Inspector`] both serve them.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorate::{ActorRef, System};
use serde::Serialize;
use tokio::sync::{Mutex, mpsc, oneshot, watch};

use super::inspector::{INSPECTOR, Inspector};
use super::json::{JsonMove, JsonSettling, JsonStatus, ms, recovery_of};
use super::{names, recorder, tree};
use crate::access::{Principal, Right, WatchedAccess};
use crate::backup::node::NodeBackups;
use crate::formation::RegionChange;
use crate::id::{ConfigVersion, MemberName, ProcessId, ResourceId};
use crate::journal::NodeJournal;
use crate::replica::Replica;
use crate::report::{
    HandOffError, HandOffTarget, Status, last_home, losses_by_a_stop, without_users_text,
};
use crate::rpc::{OwnReplica, RemoteRegions, Sessions};
use crate::sharding::NamedRecords;
use crate::singleton::{Event, Readiness};

/// The text of an answer, or an HTTP status code and the reason for the failure.
pub(crate) type AdminReply = Result<String, (u16, String)>;

/// Time limit for the answer of another node.
pub(super) const ASK_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for emptying a node. Actors may take as long as their own shutdown policies allow.
pub(super) const DRAIN_TIMEOUT: Duration = Duration::from_mins(5);

/// How long a cached status is reused.
const STATUS_AGE_MAX: Duration = Duration::from_millis(200);

pub(super) const BAD_REQUEST: u16 = 400;
pub(crate) const FORBIDDEN: u16 = 403;
pub(crate) const NOT_FOUND: u16 = 404;
pub(super) const CONFLICT: u16 = 409;
const NO_RECORDER: u16 = 501;
pub(super) const NO_ANSWER: u16 = 502;
const NOT_READY: u16 = 503;

/// The node that the answers are about. Empty until the node has found its cluster.
#[derive(Clone, Default)]
pub(crate) struct AdminNode {
    parts: Arc<OnceLock<NodeParts>>,
    last_status: Arc<Mutex<Option<LastStatus>>>,
    /// The cached answer about the amounts of records, and the instant at which it was made.
    pub(super) last_records: Arc<Mutex<Option<(Instant, String)>>>,
    /// Locked while a request changes the regions.
    pub(super) proposer: Arc<Mutex<Option<RegionChange>>>,
}

struct LastStatus {
    at: Instant,
    status: Arc<Status>,
}

/// The handles to the parts of a running node from which the answers come.
pub(crate) struct NodeParts {
    pub(crate) name: MemberName,
    pub(crate) manager: mpsc::Sender<Event>,
    pub(crate) readiness: Readiness,
    /// The problem with certificates, if any, that prevents the node from joining its cluster.
    pub(crate) rejection: watch::Receiver<Option<String>>,
    /// The system of the application.
    pub(crate) app: System,
    /// The sessions from `app` to the application's actor system on each other node.
    pub(crate) sessions: Arc<Sessions>,
    /// The longest time for which a singleton is unavailable after the loss of its node.
    pub(crate) fail_over_max: Duration,
    /// The records of keyed actors and cluster supervisors.
    pub(crate) names: Vec<NamedRecords>,
    pub(crate) callable: super::CallableNames,
    #[cfg(feature = "workflows")]
    pub(crate) workflows: Vec<crate::sharding::KeyedActors<crate::workflow::WorkflowActor>>,
    pub(crate) keeps_records: bool,
    pub(crate) backups: NodeBackups,
    pub(crate) access: WatchedAccess,
    /// Weak, so that an inspector which outlives its node does not keep the data directory open.
    pub(crate) replica: Weak<OwnReplica>,
    pub(crate) regions: Weak<RemoteRegions>,
    /// The id under which this node proposes an operator's changes of the regions. The node's
    /// controller proposes under another id, so that no ballot is used twice.
    pub(crate) process: ProcessId,
}

impl AdminNode {
    /// Supplies the parts of the node once it has found its cluster, and starts its inspector.
    pub(crate) async fn set(&self, node: NodeParts) {
        let inspector = Inspector::spec(self.clone()).name(INSPECTOR);
        let started = node.app.spawn(inspector).await;
        // This cannot fail, because a node joins its cluster only once.
        let _ = self.parts.set(node);
        if let Err(error) = started {
            tracing::warn!(
                error = error.to_string(),
                "operators cannot ask this node through other nodes"
            );
        }
    }

    pub(super) fn parts(&self) -> Result<&NodeParts, (u16, String)> {
        self.parts.get().ok_or_else(not_ready)
    }

    pub(super) fn replica(&self) -> Option<Replica> {
        self.parts().ok()?.replica.upgrade()?.borrow().clone()
    }

    pub(super) fn ready(&self) -> AdminReply {
        let node = self.parts.get();
        if node.is_some_and(|node| node.readiness.is_ready()) {
            return Ok("ready\n".to_owned());
        }
        if node.is_some_and(|node| node.readiness.is_stopping()) {
            return Err((NOT_READY, "not ready: this node is stopping".to_owned()));
        }
        let rejection = node.and_then(|node| node.rejection.borrow().clone());
        let usual = "this node is no member of its region, or the regions are no cluster yet";
        let why = rejection.as_deref().unwrap_or(usual);
        Err((NOT_READY, format!("not ready: {why}")))
    }

    /// Sends an event to the singleton manager of this node, and awaits the reply.
    pub(super) async fn ask<T>(
        &self,
        event: impl FnOnce(oneshot::Sender<T>) -> Event,
    ) -> Result<T, (u16, String)> {
        let asked = async {
            let (event, answer) = Event::with_reply(event);
            self.parts.get()?.manager.send(event).await.ok()?;
            answer.await.ok()
        };
        asked.await.ok_or_else(not_ready)
    }

    /// Returns a recent status from a cache. The cache keeps a flood of requests away from the
    /// singleton manager, which also has to renew the leases.
    pub(super) async fn shared_status(&self) -> Result<Arc<Status>, (u16, String)> {
        let mut last = self.last_status.lock().await;
        if let Some(last) = last.as_ref().filter(|it| it.at.elapsed() < STATUS_AGE_MAX) {
            return Ok(Arc::clone(&last.status));
        }
        let status = Arc::new(self.ask(Event::Status).await?);
        // A node joins within milliseconds of its first answer, and must not seem cut off then.
        let has_heard = status.regions.iter().any(|it| it.silent_for.is_some());
        *last = has_heard.then(|| LastStatus {
            at: Instant::now(),
            status: Arc::clone(&status),
        });
        Ok(status)
    }

    /// Returns the name of this node, which is empty until it has found its cluster.
    pub(super) fn name(&self) -> String {
        self.parts()
            .map(|it| it.name.to_string())
            .unwrap_or_default()
    }

    pub(super) async fn status(&self, principal: Option<&Principal>) -> AdminReply {
        let mut status = self.shared_status().await?;
        if principal.is_some_and(|it| !it.has(Right::SeeKeys)) {
            let status = Arc::make_mut(&mut status);
            let of_members = status.members.iter_mut().flat_map(|it| &mut it.problems);
            for problem in of_members.chain(&mut status.other_settings) {
                *problem = without_users_text(problem);
            }
        }
        let mut answer = JsonStatus::from(&*status);
        answer.records = Some(self.parts()?.keeps_records);
        let journal = self.parts()?.backups.archive_journal().ok();
        answer.archive_age_ms = journal.and_then(NodeJournal::age).map(ms);
        let ages = journal.iter().flat_map(|it| it.place_ages());
        answer.place_archive_ages_ms = ages.map(|(place, age)| (place, age.map(ms))).collect();
        let may_import = status.config > ConfigVersion::FIRST || status.regions.len() > 1;
        let answering = status.regions.iter().filter(|it| it.answers && may_import);
        let asked: Vec<_> = answering.map(|it| &it.region).collect();
        let reports = join_all(asked.iter().map(|it| self.report_of(it))).await;
        for (region, report) in asked.into_iter().zip(reports) {
            if let Some(report) = report {
                answer.settling.extend(JsonSettling::of(region, &report));
                answer.problems.extend(recovery_of(region, &report));
            }
        }
        json(&answer)
    }

    pub(super) async fn may_stop(&self) -> AdminReply {
        let last_homes = self.ask(Event::LastHomes).await?;
        let mut status = self.ask(Event::Status).await?;
        // The status still lists a region whose last answer is old. Leave such regions out, because
        // the decision to stop a node must not rely on an old list of voters.
        let age_max = self.parts()?.fail_over_max / 2;
        status
            .regions
            .retain(|it| it.silent_for.is_some_and(|age| age < age_max));
        let losses = losses_by_a_stop(&status, &last_homes);
        if losses.is_empty() {
            return Ok("may stop".to_owned());
        }
        Err((NOT_READY, losses.join("\n")))
    }

    pub(super) async fn moves(&self, name: Option<String>) -> AdminReply {
        let name = match name {
            Some(name) => Some(names::find(&self.ask(Event::Names).await?, &name)?),
            None => None,
        };
        let moves = self.ask(|done| Event::Moves(name, done)).await?;
        let moves: Vec<_> = moves.into_iter().map(JsonMove::from).collect();
        json(&moves)
    }

    pub(super) async fn tree(&self) -> AdminReply {
        let node = self.parts()?;
        json(&tree::json(node.app.tree().await))
    }

    /// Drains this node. If it runs a name that no other node can run, the drain is refused unless
    /// `force` is set.
    pub(super) async fn drain(&self, force: bool) -> AdminReply {
        let ending = self.ask(Event::LastHomes).await?;
        if !force && !ending.is_empty() {
            let mut lines: Vec<_> = ending.iter().map(|name| last_home(name)).collect();
            lines.push("nothing changed; to drain anyway, add --force (HTTP: force=true)".into());
            return Err((CONFLICT, lines.join("\n")));
        }
        let absent_before = self.absent().await?;
        let drain = |done| Event::drain(false, done);
        self.ask(drain).await?;
        // The node that was given an actor may have failed to start it. Another node then tries, as
        // in a fail-over, so allow time for that.
        let deadline = Instant::now() + 2 * self.parts()?.fail_over_max;
        let mut ended = loop {
            let absent = &self.absent().await? - &absent_before;
            let sets = self.shared_status().await?.shard_sets();
            let ended: BTreeSet<_> = absent.iter().map(|it| sets.name_of(it)).collect();
            if ended.iter().all(|it| ending.contains(it)) || Instant::now() > deadline {
                break ended;
            }
            tokio::time::sleep(STATUS_AGE_MAX).await;
        };
        ended.extend(ending);
        // Clear the cache, so that the next status does not show the actors on this node.
        *self.last_status.lock().await = None;
        if ended.is_empty() {
            return Ok("drained".to_owned());
        }
        let ended = Vec::from_iter(ended).join(", ");
        let text = format!("the node is empty, but no node runs {ended}; see `quorate status`");
        if force {
            Ok(text)
        } else {
            Err((CONFLICT, text))
        }
    }

    /// Returns the singletons and shards that do not run now.
    async fn absent(&self) -> Result<BTreeSet<ResourceId>, (u16, String)> {
        let all = self.ask(Event::Status).await?.singletons.into_iter();
        let absent = all.filter(|it| it.holder.as_ref().is_none_or(|holder| !holder.is_running));
        Ok(absent.map(|it| it.resource).collect())
    }

    /// Hands a singleton over. An empty `region` stands for its first home region.
    pub(super) async fn hand_off(&self, name: String, region: String) -> AdminReply {
        let status = self.shared_status().await?;
        let found = names::find(&self.ask(Event::Names).await?, &name);
        let is_named = |resource: &&ResourceId| {
            resource.to_string() == *found.as_ref().unwrap_or(&name)
                || resource.name.as_str() == name
        };
        let mut known = status.singletons.iter().map(|it| &it.resource);
        let Some(resource) = known.find(is_named).cloned() else {
            let name = found?;
            let why =
                format!("{name} is no singleton: its shards move by themselves, or by a drain");
            return Err((NOT_FOUND, why));
        };
        let Some(target) = HandOffTarget::from_wire(&region) else {
            return Err((NOT_FOUND, format!("there is no region {region:?}")));
        };
        let event = |done| Event::hand_off(resource, target, done);
        let answer = self.ask(event).await;
        match answer.unwrap_or(Err(HandOffError::Unconfirmed)) {
            Ok(moved) => Ok(format!("{}/{}", moved.region, moved.node)),
            Err(error) => Err((CONFLICT, error.to_string())),
        }
    }

    /// Finds the inspector of the node `REGION/NODE`. Returns `None` if that is this node.
    pub(super) async fn inspector_of(
        &self,
        node: &str,
    ) -> Result<Option<ActorRef<Inspector>>, (u16, String)> {
        let own = self.parts()?;
        if own.name.to_string() == node {
            return Ok(None);
        }
        let status = self.shared_status().await?;
        let mut members = status.members.iter();
        let member = members.find(|it| format!("{}/{}", it.region, it.node) == node);
        let Some(address) = member.and_then(|member| member.address.clone()) else {
            let why = format!("the cluster has no live node {node:?}; write REGION/NODE");
            return Err((NOT_FOUND, why));
        };
        let found = async {
            let session = own.sessions.get(&address, ASK_TIMEOUT).await;
            let session = session.map_err(|error| error.to_string())?;
            let found = session.lookup(INSPECTOR).await;
            found.map_err(|error| error.to_string())
        };
        let found = found.await.map(Some);
        found.map_err(|error| {
            (
                NO_ANSWER,
                format!("the node {node} cannot be asked: {error}"),
            )
        })
    }
}

/// Returns the metrics of this process.
pub(super) fn metrics() -> AdminReply {
    let why = "the program has installed a metrics recorder of its own, which has all numbers";
    recorder::render().ok_or_else(|| (NO_RECORDER, why.to_owned()))
}

pub(super) fn json(value: &impl Serialize) -> AdminReply {
    let text = serde_json::to_string(value);
    text.map_err(|error| (NO_ANSWER, error.to_string()))
}

pub(super) fn not_ready() -> (u16, String) {
    let why = "this node has not found its cluster yet, or has left it";
    (NOT_READY, why.to_owned())
}

/// Turns a failed call to another node into an HTTP status code and a reason.
pub(crate) fn no_answer(error: &quorate::CallError) -> (u16, String) {
    match error {
        quorate::CallError::Denied(why) => (FORBIDDEN, why.to_string()),
        error => (NO_ANSWER, format!("the node did not answer: {error}")),
    }
}
