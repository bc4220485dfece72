//! Sends requests about leases, records and changes to the leader of one region.
//!
//! A [`RemoteRegion`] first tries the node that answered last, then the leader that it names if it
//! no longer leads, and then all contacts that discovery knows. Every request is safe to repeat, so
//! it goes on until an attempt succeeds or the time is up. Requests of one kind that are made at
//! the same time travel in one message.
//!
//! If the leader is merely slow, the request to it stays under way while other voters are asked who
//! leads. Only renewals are sent to a slow leader twice. If the leader cannot be reached or stays
//! silent, another voter *relays* the request, which means that it passes it on to the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use quorate::host::Mutex;
use quorate::remote::{ConnectError, HelloError};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use crate::backoff::Backoff;
use crate::discovery::Contacts;
use crate::format::{self, FormatVersion};
use crate::formation::RegionView;
use crate::id::{HostPort, RegionName};
use crate::lease::{Answer, ChangeReply, ChangeRequest, RegionReport, Request};
use crate::records::{RecordAnswer, RecordRequest};
use crate::replica::transfer_time;
use crate::upgrade;

use super::exchange::Exchange;
use super::own_leader::OwnLeader;
use super::remote_actors::RemoteActors;
use super::search_lock::SearchLock;
use super::sessions::ReachError;
use super::voter::{LeaseReply, Voter};

/// The bounds of the time to wait for one voter before the next is asked as well. The wait is three
/// round trips, clamped to these bounds, plus the time to transfer the requests.
const PATIENCE_MIN: Duration = Duration::from_millis(500);
const PATIENCE_MAX: Duration = Duration::from_millis(1_500);
/// The pauses after no voter could answer.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(160));
/// How long the leader must be silent before another voter passes requests on to it.
const SILENT_MIN: Duration = Duration::from_millis(1_500);
/// How long requests go through a relaying voter before the leader is tried directly again.
const RELAY_FOR: Duration = Duration::from_secs(10);
/// The most messages to one region that are under way. Requests above the limit are dropped, and
/// their senders repeat them. Renewals do not count, so that many requests for new leases cannot
/// delay a renewal.
const IN_FLIGHT_MAX: usize = 256;
/// The most bytes of record requests to one region that are under way. Further requests wait.
const IN_FLIGHT_BYTES_MAX: usize = 4 << 20;
/// The smallest size with which a record request is counted. This limits the number of small
/// requests under way.
const COUNTED_BYTES_MIN: usize = IN_FLIGHT_BYTES_MAX / 64;

/// The client for one region: finds its leader, and sends requests there.
pub(crate) struct RemoteRegion {
    region: RegionName,
    contacts: watch::Receiver<Contacts>,
    actors: Arc<RemoteActors<Voter>>,
    own_leader: Option<OwnLeader>,
    /// The address of the voter that answered last.
    leader: Mutex<Option<HostPort>>,
    search: SearchLock,
    /// Nodes that did not answer when they were asked last. They are asked after the others.
    silent: Mutex<BTreeSet<HostPort>>,
    /// When the region answered last, or when this value was created.
    heard_at: Mutex<Instant>,
    /// A moving average of the time that the region's voters take to answer.
    round_trip: Mutex<Duration>,
    /// The time until which the voter in `leader` relays requests, because the real leader could
    /// not be reached.
    relay_until: Mutex<Option<Instant>>,
    /// The reason for the first rejection of a certificate or a release since the region last
    /// answered, and the time of the latest rejection.
    rejected: Mutex<Option<(String, Instant)>>,
    in_flight: Semaphore,
    record_bytes: Semaphore,
    /// The newest format version that the region has said it can decode; 0 before its first answer.
    version: AtomicU16,
}

enum CallResult<A> {
    Answered(A),
    NotLeader(Option<HostPort>),
    /// There is no session to the node, and none can be opened.
    Unreachable,
    Failed,
}

/// A request to one voter that is under way.
type VoterCall<'a, A> = Pin<Box<dyn Future<Output = CallResult<A>> + Send + 'a>>;

impl RemoteRegion {
    pub(crate) fn new(
        region: RegionName,
        contacts: watch::Receiver<Contacts>,
        actors: Arc<RemoteActors<Voter>>,
        own_leader: Option<OwnLeader>,
    ) -> Self {
        Self {
            region,
            contacts,
            actors,
            own_leader,
            leader: Mutex::new(None),
            search: SearchLock::default(),
            silent: Mutex::default(),
            heard_at: Mutex::new(Instant::now()),
            round_trip: Mutex::default(),
            relay_until: Mutex::new(None),
            rejected: Mutex::default(),
            in_flight: Semaphore::new(IN_FLIGHT_MAX),
            record_bytes: Semaphore::new(IN_FLIGHT_BYTES_MAX),
            version: AtomicU16::new(0),
        }
    }

    /// Says why a certificate or a release was not accepted, if that has happened within `age_max`.
    pub(crate) fn rejection(&self, age_max: Duration) -> Option<String> {
        let (reason, at) = self.rejected.lock().clone()?;
        (at.elapsed() < age_max).then_some(reason)
    }

    /// Returns the region's answer; `None` if there is none in time.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the region may have handled the request or not.
    pub(crate) async fn call(&self, request: Request, timeout: Duration) -> Option<Answer> {
        let mut answers = self.call_all(&[request], timeout).await;
        answers.pop().flatten()
    }

    /// Sends up to [`OPS_MAX`](crate::lease::OPS_MAX) requests in one message. Returns the answers
    /// in the order of the requests, or none at all.
    ///
    /// # Cancel safety
    ///
    /// As for [`call`](Self::call).
    pub(crate) async fn call_all(
        &self,
        requests: &[Request],
        timeout: Duration,
    ) -> Vec<Option<Answer>> {
        let permit = self.in_flight.try_acquire();
        if permit.is_err() && !requests.is_urgent() {
            return Vec::new();
        }
        self.exchange(requests, timeout).await.unwrap_or_default()
    }

    /// Returns the answer of the region's leader. `None` means that there was none in time, and
    /// that the region may have handled the request.
    ///
    /// # Cancel safety
    ///
    /// As for [`call`](Self::call).
    pub(crate) async fn records(
        &self,
        request: &RecordRequest,
        timeout: Duration,
    ) -> Option<RecordAnswer> {
        let deadline = Instant::now() + timeout;
        let bytes = request
            .bytes()
            .clamp(COUNTED_BYTES_MIN, IN_FLIGHT_BYTES_MAX);
        let permit = tokio::time::timeout(timeout, self.record_bytes.acquire_many(bytes as u32));
        let _permit = permit.await.ok()?;
        self.exchange(request, deadline - Instant::now()).await?
    }

    /// Returns the answer of the region's leader. `None` means that there was none in time, and
    /// that the region may have handled the request.
    ///
    /// # Cancel safety
    ///
    /// As for [`call`](Self::call).
    pub(crate) async fn change(
        &self,
        request: &ChangeRequest,
        timeout: Duration,
    ) -> Option<ChangeReply> {
        self.exchange(request, timeout).await?
    }

    /// Returns the report of the region's leader.
    pub(crate) async fn report(&self, timeout: Duration) -> Option<RegionReport> {
        match self.change(&ChangeRequest::Report, timeout).await? {
            ChangeReply::Report(report) => Some(*report),
            _ => None,
        }
    }

    /// Returns whether any node of the region accepts a session, with or without a leader.
    #[cfg(feature = "admin")]
    pub(crate) async fn has_live_node(&self, timeout: Duration) -> bool {
        let nodes = self.contacts.borrow().targets();
        let asked = nodes.iter();
        let asked = asked.map(|node| self.actors.get_in(&self.region, node, timeout));
        let answers = futures_util::future::join_all(asked).await;
        answers.iter().any(Result::is_ok)
    }

    pub(super) fn follows(&self, contacts: &watch::Receiver<Contacts>) -> bool {
        self.contacts.same_channel(contacts)
    }

    async fn exchange<E: Exchange + ?Sized>(
        &self,
        requests: &E,
        timeout: Duration,
    ) -> Option<E::Answer> {
        let transfer = transfer_time(requests.bytes());
        let timeout = timeout + transfer;
        let patience = if requests.is_urgent() {
            PATIENCE_MIN
        } else {
            (3 * *self.round_trip.lock()).clamp(PATIENCE_MIN, PATIENCE_MAX) + transfer
        };
        let answered = self.call_until_answered(requests, Instant::now() + timeout, patience);
        tokio::time::timeout(timeout, answered).await.ok()
    }

    /// Tries the region's nodes until one answers.
    async fn call_until_answered<E: Exchange + ?Sized>(
        &self,
        requests: &E,
        deadline: Instant,
        patience: Duration,
    ) -> E::Answer {
        let (mut backoff, is_urgent) = (BACKOFF, requests.is_urgent());
        let mut late: BTreeMap<HostPort, VoterCall<'_, E::Answer>> = BTreeMap::new();
        loop {
            let guard = self
                .search
                .take(|| is_urgent || self.leader.lock().is_some())
                .await;
            let version = self.version();
            let mut next = self.leader.lock().clone();
            // The other contacts. They are listed only when there is no known leader left to try.
            let mut others: Option<Vec<HostPort>> = None;
            let (mut tried, mut astray) = (BTreeSet::new(), None);
            let mut unreachable = BTreeSet::new();
            let is_relayed = self.is_relayed();
            // The voter that is asked to pass the requests on.
            let mut relay = next.clone().filter(|_| is_relayed);
            while let Some(node) = next
                .take()
                .or_else(|| others.get_or_insert_with(|| self.other_contacts()).pop())
            {
                // Tries each voter once in a pass: two voters may name each other as the leader.
                if !tried.insert(node.clone()) {
                    continue;
                }
                let relays = relay.as_ref() == Some(&node);
                let mut call = late.remove(&node).unwrap_or_else(|| {
                    Box::pin(self.call_voter(node.clone(), requests, version, relays, deadline))
                });
                let result = tokio::time::timeout(patience, &mut call).await;
                let result = result.unwrap_or_else(|_| {
                    late.insert(node.clone(), call);
                    CallResult::Failed
                });
                if matches!(result, CallResult::Unreachable) {
                    unreachable.insert(node.clone());
                }
                if matches!(result, CallResult::Failed | CallResult::Unreachable) {
                    self.silent.lock().insert(node.clone());
                } else {
                    self.silent.lock().remove(&node);
                }
                match result {
                    CallResult::Answered(answers) if E::is_wrong_group(&answers) => {
                        self.leader.lock().take_if(|leader| *leader == node);
                        astray = Some(answers);
                    }
                    CallResult::Answered(answers) => {
                        // If a direct call to the leader has been answered meanwhile, the leader
                        // was merely slow, and no relay is needed.
                        let direct = late.into_iter().find_map(|(leader, call)| {
                            matches!(call.now_or_never()?, CallResult::Answered(_))
                                .then_some(leader)
                        });
                        let (node, relays) = match direct {
                            Some(leader) if relays => (leader, false),
                            _ => (node, relays),
                        };
                        // Keep relaying only through a voter that has just reached the leader. So
                        // after the death of a leader, requests go straight to the next leader.
                        if relays != is_relayed {
                            *self.relay_until.lock() = relays.then(|| Instant::now() + RELAY_FOR);
                        }
                        *self.leader.lock() = Some(node);
                        *self.heard_at.lock() = Instant::now();
                        *self.rejected.lock() = None;
                        // The region may have refused requests because of their old format. Its
                        // answer has named a newer version, so send them again in that version
                        // (K14).
                        if version < self.version() && !E::is_complete(&answers) {
                            late = BTreeMap::new();
                            astray = None;
                            break;
                        }
                        return answers;
                    }
                    CallResult::NotLeader(Some(named))
                        if tried.contains(&named)
                            && !is_urgent
                            && !self.is_relayed()
                            && !unreachable.contains(&named)
                            && self.heard_at.lock().elapsed() < SILENT_MIN =>
                    {
                        // The leader is slow. The other voters would only name it again.
                        *self.leader.lock() = Some(named);
                        break;
                    }
                    CallResult::NotLeader(Some(named)) if tried.contains(&named) && !relays => {
                        // The leader did not answer, so ask this voter to relay the requests.
                        relay = Some(node.clone());
                        tried.remove(&node);
                        next = Some(node);
                    }
                    CallResult::NotLeader(named) => {
                        self.leader.lock().take_if(|leader| *leader == node);
                        next = named;
                    }
                    CallResult::Failed | CallResult::Unreachable => {
                        self.leader.lock().take_if(|leader| *leader == node);
                    }
                }
            }
            if let Some(answers) = astray {
                return answers;
            }
            tokio::time::sleep(backoff.next_pause()).await;
            drop(guard);
        }
    }

    /// Returns the contacts of the region, with the silent ones first, because the caller takes
    /// them from the end.
    fn other_contacts(&self) -> Vec<HostPort> {
        let mut contacts = self.contacts.borrow().targets();
        let silent = self.silent.lock();
        contacts.sort_by_key(|node| !silent.contains(node));
        contacts
    }

    /// Returns the newest format version that both this node and the region can decode; `None`
    /// before the region's first answer.
    pub(crate) fn format(&self) -> Option<FormatVersion> {
        match self.version.load(Ordering::Relaxed) {
            0 => None,
            number => Some(FormatVersion::common(number)),
        }
    }

    /// Returns the format version of the next request.
    fn version(&self) -> FormatVersion {
        let baseline = FormatVersion::BASELINE;
        self.format().map_or(baseline, |it| it.max(baseline))
    }

    fn is_relayed(&self) -> bool {
        self.relay_until
            .lock()
            .is_some_and(|until| Instant::now() < until)
    }

    async fn call_voter<E: Exchange + ?Sized>(
        &self,
        node: HostPort,
        requests: &E,
        version: FormatVersion,
        relay: bool,
        deadline: Instant,
    ) -> CallResult<E::Answer> {
        let left = || deadline.saturating_duration_since(Instant::now());
        let found = self.actors.get_in(&self.region, &node, left());
        let voter = match found.await {
            Ok(voter) => voter,
            // The session may be open soon.
            Err(ReachError::TimedOut) => return CallResult::Failed,
            Err(ReachError::Connect(ConnectError::Untrusted { reason, .. })) => {
                return self.note_rejection(reason);
            }
            Err(ReachError::Connect(ConnectError::Refused {
                source: error @ HelloError::Version { .. },
                ..
            })) => return self.note_rejection(error.to_string()),
            Err(_) => return CallResult::Unreachable,
        };
        if let Some(leader) = self
            .own_leader
            .as_ref()
            .filter(|_| self.actors.is_own(&voter))
            && let Some((answer, written)) = requests.ask_directly(leader, left()).await
        {
            self.version.store(written.number(), Ordering::Relaxed);
            return answer.map_or(CallResult::Failed, CallResult::Answered);
        }
        let Ok(bytes) = format::encode(version, requests) else {
            return CallResult::Failed;
        };
        let asked = Instant::now();
        match E::send(&voter, &bytes, relay, left()).await {
            Ok(LeaseReply::Answer { bytes, reads }) => {
                let mut mean = self.round_trip.lock();
                *mean = (*mean * 3 + asked.elapsed()) / 4;
                self.version.store(reads, Ordering::Relaxed);
                format::decode(&bytes).map_or(CallResult::Failed, |(_, answers)| {
                    CallResult::Answered(answers)
                })
            }
            Ok(LeaseReply::NotLeader(leader)) => {
                CallResult::NotLeader(leader.and_then(|leader| HostPort::parse(&leader)))
            }
            Ok(LeaseReply::Malformed) => {
                // The region may have gone back to the previous release, so forget its version.
                self.version.store(0, Ordering::Relaxed);
                match upgrade::why_unreadable(&bytes) {
                    Some(reason) => self.note_rejection(reason),
                    None => CallResult::Failed,
                }
            }
            Ok(LeaseReply::Unavailable | LeaseReply::Denied) | Err(_) => CallResult::Failed,
        }
    }

    fn note_rejection<A>(&self, reason: String) -> CallResult<A> {
        let now = Instant::now();
        self.rejected.lock().get_or_insert((reason, now)).1 = now;
        CallResult::Unreachable
    }

    /// Returns the state of the region, from the first node that knows the cluster's common
    /// configuration, or else from any node that answers. The error lists why each node gave no
    /// state.
    pub(crate) async fn view(&self, attempt_timeout: Duration) -> Result<RegionView, String> {
        let contacts = self.contacts.borrow().clone();
        let (mut failures, mut unformed) = (Vec::new(), None);
        for contact in contacts.targets() {
            match self.view_of(&contact, attempt_timeout).await {
                Ok(view) if view.is_active() => return Ok(view),
                // Keep looking: this node may belong to a second Raft group of the region, which is
                // not part of the cluster.
                Ok(view) => unformed = Some(view),
                Err(failure) => failures.push(format!("{contact}: {failure}")),
            }
        }
        if let Some(view) = unformed {
            return Ok(view);
        }
        Err(match contacts.last_error {
            Some(error) if failures.is_empty() => error.to_string(),
            None if failures.is_empty() => "discovery shows no node".to_owned(),
            _ => failures.join("; "),
        })
    }

    async fn view_of(
        &self,
        contact: &HostPort,
        attempt_timeout: Duration,
    ) -> Result<RegionView, String> {
        let voter = self.actors.get_in(&self.region, contact, attempt_timeout);
        let voter = voter.await.map_err(|error| error.to_string())?;
        let bytes = voter.view().timeout(attempt_timeout).await;
        let bytes = bytes.map_err(|error| error.to_string())?;
        let view = format::decode(&bytes).map(|(_, view)| view);
        view.map_err(|_| "its region has not formed yet, or has no leader".to_owned())
    }
}
