//! Carries out the commands that reach regions and other nodes. Each runs in a task of its own,
//! and its result comes back as an event.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate::CallError;
use quorate::host::{ActorAddress, erased};
use tokio::sync::mpsc;

use crate::hosting::Shapes;
use crate::id::{Epoch, HostPort, RegionName, ResourceId};
use crate::report::{HandOffError, HandOffTarget, MoveCause, metrics};
use crate::rpc::{RemoteActors, RemoteRegions};
use crate::singleton::message::{
    HandOffResult, LeaseEvent, ManagerInput, Notice, Responder, SearchId,
};
use crate::singleton::request_queue::RegionCall;
use crate::singleton::search::{Abilities, SearchStep, TargetSearch};

use super::endpoint::{HandOffResponse, ManagerEndpoint};
use super::event::Event;

/// Time limit for connecting to a node, and for a request whose answer does not wait for an actor
/// to stop or start.
const ASK_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for a request whose answer waits for actors to stop or start. It is practically
/// unlimited, because the actors' own time limits, or the loss of the asked node, end the wait
/// earlier.
pub(crate) const MOVE_TIMEOUT: Duration = Duration::from_hours(24);
/// Time limit for the connection to a member that is notified.
const NOTIFY_TIMEOUT: Duration = Duration::from_secs(1);

type Remotes = Arc<RemoteRegions>;
type Endpoints = Arc<RemoteActors<ManagerEndpoint>>;

pub(crate) struct NodeCalls {
    remotes: Remotes,
    /// Saved states have connections of their own, so that they delay no renewal.
    state_remotes: Remotes,
    /// Large states have a third set of connections, so that they do not delay small states.
    large_remotes: Remotes,
    /// Time limit for one call to a region.
    timeout: Duration,
    endpoints: Endpoints,
    manager: mpsc::Sender<Event>,
}

/// Runs searches, and asks each node only once about a name.
pub(super) struct Searcher {
    endpoints: Endpoints,
    known: Abilities,
}

impl NodeCalls {
    pub(crate) fn new(
        [remotes, state_remotes, large_remotes]: [Remotes; 3],
        timeout: Duration,
        endpoints: Endpoints,
        manager: mpsc::Sender<Event>,
    ) -> Self {
        Self {
            remotes,
            state_remotes,
            large_remotes,
            timeout,
            endpoints,
            manager,
        }
    }

    /// Returns each voting region, with the reason if that region and this node have rejected each
    /// other's certificates or releases within `age_max`.
    pub(super) fn rejections(&self, age_max: Duration) -> Vec<(RegionName, Option<String>)> {
        let list = self.remotes.regions().borrow().clone();
        let rejection = |region| self.remotes.get(region)?.rejection(age_max);
        let regions = list.voting().map(|(region, _)| region);
        regions.map(|it| (it.clone(), rejection(it))).collect()
    }

    /// Calls a region. If a request gets no answer in time, the state machine that made the request
    /// repeats it.
    pub(super) fn call_region(&self, call: RegionCall) {
        let remotes = if call.is_large {
            &self.large_remotes
        } else if call.is_state {
            &self.state_remotes
        } else {
            &self.remotes
        };
        let (remote, timeout) = (remotes.get(call.receipt.region()), self.timeout);
        self.spawn(async move {
            let asked = Instant::now();
            let answers = match remote {
                Some(remote) => remote.call_all(&call.requests, timeout).await,
                None => Vec::new(),
            };
            // Without any answers, the message may never have been sent, because too many messages
            // were in flight. It is therefore left out of the metrics.
            if !answers.is_empty() {
                let is_answered = answers.iter().any(Option::is_some);
                metrics::asked(call.receipt.region(), is_answered.then(|| asked.elapsed()));
            }
            ManagerInput::Answered(call.receipt, answers)
        });
    }

    /// Sends a notice. `actor` is the instance that runs on this node, if there is one.
    pub(super) fn notify(
        &self,
        to: HostPort,
        resource: &ResourceId,
        epoch: Epoch,
        notice: Notice,
        actor: Option<ActorAddress>,
    ) {
        let (endpoints, name) = (Arc::clone(&self.endpoints), resource.to_string());
        tokio::spawn(erased(async move {
            let Ok(endpoint) = endpoints.get(&to, NOTIFY_TIMEOUT).await else {
                return;
            };
            let (Notice::Started { cause, .. }
            | Notice::Released { cause, .. }
            | Notice::Passed { cause }) = notice;
            let cause = cause.label().to_owned();
            match notice {
                Notice::Started { at, node, .. } => {
                    let (at, node) = (at.to_string(), node.to_string());
                    if let Some(actor) = actor {
                        drop(endpoint.addressed(name.clone(), epoch.0, actor).cast());
                    }
                    drop(endpoint.located(name, epoch.0, at, node, cause).cast());
                }
                Notice::Passed { .. } => drop(endpoint.passed(name, epoch.0, cause).cast()),
                Notice::Released {
                    has_target: true, ..
                } => drop(endpoint.yield_to_others(name, epoch.0, cause).cast()),
                Notice::Released { .. } => drop(endpoint.given_up(name, epoch.0, cause).cast()),
            }
        }));
    }

    pub(super) fn searcher(&self) -> Searcher {
        let (endpoints, known) = (Arc::clone(&self.endpoints), Abilities::default());
        Searcher { endpoints, known }
    }

    pub(super) fn search(&self, id: SearchId, search: TargetSearch) {
        let mut searcher = self.searcher();
        self.spawn(async move { ManagerInput::Found(id, searcher.run(&search).await) });
    }

    pub(super) fn take_over(
        &self,
        to: HostPort,
        resource: ResourceId,
        after: Epoch,
        cause: MoveCause,
    ) {
        let endpoints = Arc::clone(&self.endpoints);
        self.spawn(async move {
            let result = match endpoints.get(&to, ASK_TIMEOUT).await {
                Ok(target) => {
                    let cause = cause.label().to_owned();
                    let call = target.take_over(resource.to_string(), after.0, cause);
                    result_of(call.timeout(MOVE_TIMEOUT).await)
                }
                Err(_) => Err(HandOffError::Unconfirmed),
            };
            ManagerInput::Lease(resource, after, LeaseEvent::TakenOver(result))
        });
    }

    pub(super) fn forward(
        &self,
        to: HostPort,
        resource: &ResourceId,
        target: &HandOffTarget,
        done: Responder<HandOffResult>,
    ) {
        let endpoints = Arc::clone(&self.endpoints);
        let (name, target) = (resource.to_string(), target.to_wire());
        tokio::spawn(erased(async move {
            done.send(match endpoints.get(&to, ASK_TIMEOUT).await {
                Ok(holder) => result_of(holder.hand_off(name, target).timeout(MOVE_TIMEOUT).await),
                Err(_) => Err(HandOffError::NotHeld),
            });
        }));
    }

    /// Asks a node for its encoded table of revocations.
    pub(super) fn revocations_of(
        &self,
        node: HostPort,
    ) -> impl Future<Output = Option<Vec<u8>>> + use<> {
        let endpoints = Arc::clone(&self.endpoints);
        async move {
            let endpoint = endpoints.get(&node, ASK_TIMEOUT).await.ok()?;
            endpoint.revocations().timeout(ASK_TIMEOUT).await.ok()?
        }
    }

    /// Runs a call, and gives its result to the manager.
    fn spawn(&self, call: impl Future<Output = ManagerInput> + Send + 'static) {
        let manager = self.manager.clone();
        tokio::spawn(erased(async move {
            drop(manager.send(Event::Input(call.await)).await);
        }));
    }
}

impl Searcher {
    pub(super) async fn run(&mut self, search: &TargetSearch) -> Option<HostPort> {
        loop {
            match search.next_step(&self.known) {
                SearchStep::Found(target) => return target,
                SearchStep::Ask(node) => {
                    let readable = self.ask(search, &node).await;
                    self.known.insert(node, search.resource(), readable);
                }
            }
        }
    }

    async fn ask(&self, search: &TargetSearch, node: &HostPort) -> Option<Shapes> {
        let endpoint = self.endpoints.get(node, ASK_TIMEOUT).await.ok()?;
        let name = search.resource().to_string();
        let (can_run, readable) = tokio::join!(
            endpoint.can_run(name.clone()).timeout(ASK_TIMEOUT),
            endpoint.readable_shapes(name).timeout(ASK_TIMEOUT)
        );
        readable.ok().filter(|_| can_run == Ok(true))
    }
}

fn result_of(response: Result<HandOffResponse, CallError>) -> HandOffResult {
    response.map_or(Err(HandOffError::Unconfirmed), HandOffResponse::into_result)
}
