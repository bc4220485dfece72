//! Hand-offs from this node to another.
//! [`hand_off`](super::hand_off) shows their steps.

use std::sync::Arc;
use std::time::Duration;

use quorate::ActorRef;
use tokio::sync::oneshot;

use crate::config::HostPort;
use crate::hosting::Shapes;
use crate::id::{Epoch, ProcessId, ResourceId};
use crate::lease::Time;
use crate::placement;
use crate::placement::address;
use crate::report::{HandOffError, HandOffTarget, HandedOff, MoveCause, ShardEvent};

use super::can_run::CanRun;
use super::endpoint::ManagerEndpoint;
use super::event::Event;
use super::manager::SingletonManager;
use super::ranking::eligible_nodes;

/// Time limit for the connection to the holder or the target.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for the release of the lease, from the end of the actor.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(30);
/// Time limit for an answer that waits for actors. Their own limits end the wait before, and so
/// does the loss of the asked node.
pub(crate) const MOVE_TIMEOUT: Duration = Duration::from_hours(24);
/// How long a node lets others try first after it was asked to.
const YIELD_DURATION: Duration = Duration::from_secs(1);
/// Time limit for the connection to a member that is notified.
const NOTIFY_TIMEOUT: Duration = Duration::from_secs(1);

/// Takes the result of a hand-off to its requester.
pub(super) type HandOffReply = oneshot::Sender<Result<HandedOff, HandOffError>>;

/// Counts the singletons that are on their way from this node to others.
#[derive(Default)]
pub(super) struct Moves(MoveGuard);

/// Counts as one move in [`Moves`] until its last clone is dropped.
#[derive(Clone, Debug, Default)]
pub(crate) struct MoveGuard(Arc<()>);

impl Moves {
    pub(super) fn begin(&self) -> MoveGuard {
        self.0.clone()
    }

    pub(super) fn count(&self) -> usize {
        Arc::strong_count(&self.0.0) - 1
    }
}

/// A hand-off from this node.
pub(super) struct OutgoingHandOff {
    moving: MoveGuard,
    to: HostPort,
    cause: MoveCause,
    done: HandOffReply,
    /// The epoch that this hand-off ends.
    epoch: Epoch,
    /// The deadline of the release; `None` while the actor stops.
    until: Option<Time>,
}

impl SingletonManager {
    /// Begins a hand-off if this node is the holder. Otherwise forwards the request to the holder,
    /// if it `may_forward`.
    pub(super) fn hand_off(
        &mut self,
        now: Time,
        resource: &ResourceId,
        target: HandOffTarget,
        may_forward: bool,
        done: HandOffReply,
    ) {
        let answer = |done: HandOffReply, error| drop(done.send(Err(error)));
        let Some(singleton) = self.singletons.get(resource) else {
            return answer(done, HandOffError::Unknown(resource.name.clone().into()));
        };
        let Some(lease) = &singleton.lease else {
            let seen = self.locate(now, resource).map(|(_, at)| at);
            return match seen.filter(|at| may_forward && *at != self.address) {
                Some(at) => self.forward_to_holder(at, resource, target, done),
                None => answer(done, HandOffError::NotHeld),
            };
        };
        if singleton.hand_off.is_some() || lease.is_stopping {
            return answer(done, HandOffError::Busy);
        }
        let region = match &target {
            HandOffTarget::Home => singleton.homes.first(),
            HandOffTarget::Region(region) => Some(region),
        };
        let mut nodes = self.ranked_nodes(now, resource);
        nodes.retain(|(process, _)| self.members.find(*process).map(|(of, _)| of) == region);
        let refusal = HandOffError::NoTarget(region.map(ToString::to_string).unwrap_or_default());
        self.find_target(resource, nodes, (MoveCause::HandOff, done), refusal);
    }

    /// Returns the live nodes that may run `resource`, best first.
    pub(super) fn ranked_nodes(
        &self,
        now: Time,
        resource: &ResourceId,
    ) -> Vec<(ProcessId, HostPort)> {
        let homes = self.homes(resource);
        let nodes = eligible_nodes(&self.members, now, homes);
        let ranked = placement::rank(resource, homes, &nodes).into_iter();
        let addressed = ranked.filter_map(|process| {
            let (_, member) = self.members.find(process)?;
            Some((process, address(member.record.as_ref()?)?))
        });
        addressed.collect()
    }

    fn forward_to_holder(
        &self,
        at: HostPort,
        resource: &ResourceId,
        target: HandOffTarget,
        done: HandOffReply,
    ) {
        let (endpoints, resource) = (Arc::clone(&self.endpoints), resource.to_string());
        tokio::spawn(async move {
            let asked = async {
                let endpoint = endpoints
                    .get(&at, CONNECT_TIMEOUT)
                    .await
                    .map_err(|_| HandOffError::NotHeld)?;
                let moved = endpoint
                    .hand_off(resource, target.to_wire())
                    .timeout(MOVE_TIMEOUT)
                    .await;
                moved.map_err(|_| HandOffError::Unconfirmed)?.into_result()
            };
            drop(done.send(asked.await));
        });
    }

    /// Moves a singleton to the first of these nodes that can run it. If there is none, the
    /// singleton stays, or ends if this node drains.
    pub(super) fn move_to_first(
        &self,
        resource: &ResourceId,
        nodes: Vec<(ProcessId, HostPort)>,
        cause: MoveCause,
    ) {
        // Nobody waits for the result: if the target fails, the next node takes over.
        let (done, _) = oneshot::channel();
        self.find_target(resource, nodes, (cause, done), HandOffError::NotHeld);
    }

    /// Asks the nodes before anything is stopped. `done` gets `refusal` if the singleton stays.
    fn find_target(
        &self,
        resource: &ResourceId,
        nodes: Vec<(ProcessId, HostPort)>,
        (cause, done): (MoveCause, HandOffReply),
        refusal: HandOffError,
    ) {
        let Some(epoch) = self.held_epoch(resource) else {
            return;
        };
        let (mut can_run, manager) = (CanRun::new(&self.endpoints), self.sender.clone());
        let saved = self.needs(resource);
        let (written, any) = (saved.with_written(), saved.reading(Shapes::default()));
        let choices = match cause {
            // A node that drains cannot keep the singleton, so any target is better than none.
            MoveCause::Drain => vec![written, saved, any],
            MoveCause::Spread => vec![written],
            _ => vec![saved],
        };
        let (resource, moving) = (resource.clone(), self.moves.begin());
        tokio::spawn(async move {
            let mut to = None;
            for needs in &choices {
                to = can_run.first(needs, &nodes).await;
                if to.is_some() {
                    break;
                }
            }
            if to.is_some() || cause == MoveCause::Drain {
                let event = Event::Move {
                    resource,
                    epoch,
                    to,
                    cause,
                    done,
                    moving,
                };
                drop(manager.send(event).await);
            } else {
                drop(done.send(Err(refusal)));
            }
        });
    }

    /// Hands a singleton over, or shuts its actor down if no node can take it. Does nothing if this
    /// node no longer runs it.
    pub(super) fn move_to(
        &mut self,
        now: Time,
        resource: &ResourceId,
        epoch: Epoch,
        to: Option<HostPort>,
        (cause, done): (MoveCause, HandOffReply),
    ) {
        let lease = self
            .singletons
            .get(resource)
            .and_then(|it| it.lease.as_ref());
        if lease.is_none_or(|lease| lease.epoch != epoch || lease.is_stopping) {
            return drop(done.send(Err(HandOffError::Busy)));
        }
        match to {
            Some(to) if to == self.address => {
                let (region, node) = (self.region.clone(), self.node().clone());
                drop(done.send(Ok(HandedOff {
                    epoch,
                    region,
                    node,
                })));
            }
            Some(to) => self.start_hand_off(now, resource, to, cause, done),
            None => self.shut_down(resource),
        }
    }

    pub(super) fn held_epoch(&self, resource: &ResourceId) -> Option<Epoch> {
        Some(self.singletons.get(resource)?.lease.as_ref()?.epoch)
    }

    /// Shuts the actor down. Once the actor has stopped, the lease is released, and then the target
    /// takes over.
    pub(super) fn start_hand_off(
        &mut self,
        now: Time,
        resource: &ResourceId,
        to: HostPort,
        cause: MoveCause,
        done: HandOffReply,
    ) {
        let Some(singleton) = self.singletons.get_mut(resource) else {
            return;
        };
        let Some(lease) = singleton.lease.as_mut() else {
            return;
        };
        lease.is_stopping = true;
        let epoch = lease.epoch;
        if singleton.host.is_shard() {
            self.shard_log
                .count(now, resource, ShardEvent::HandedOff, cause.label());
        } else {
            tracing::info!(%resource, %epoch, %to, "a hand-off begins: the actor is shut down");
        }
        singleton.hand_off = Some(OutgoingHandOff {
            moving: self.moves.begin(),
            to,
            cause,
            done,
            epoch,
            until: None,
        });
        singleton.location = None;
        let stopped = singleton.host.shut_down();
        // The task that started the actor also waits for its end, and reports it as an event.
        self.user.spawn(stopped);
    }

    /// Asks all nodes but the target to let the target try first, this node too. Called when the
    /// actor has stopped and the release begins.
    pub(super) fn announce_yield(&mut self, now: Time, resource: &ResourceId) {
        self.campaign
            .yield_to_others(now, resource, self.timing.term);
        let Some(singleton) = self.singletons.get_mut(resource) else {
            return;
        };
        let Some(hand_off) = &mut singleton.hand_off else {
            return;
        };
        hand_off.until = Some(now.after(RELEASE_TIMEOUT));
        let (epoch, cause, to) = (hand_off.epoch, hand_off.cause, hand_off.to.clone());
        singleton.given_up = Some((epoch, cause));
        self.notify_members(now, resource, Some(&to), move |endpoint, resource| {
            let label = cause.label().to_owned();
            let told = endpoint.yield_to_others(resource, epoch.0, label).cast();
            told.is_ok()
        });
    }

    /// Asks the target to take over. A majority of regions has released the lease, so the target
    /// can win it.
    pub(super) fn lease_released(&mut self, now: Time, resource: &ResourceId, epoch: Epoch) {
        let Some(singleton) = self.singletons.get_mut(resource) else {
            return;
        };
        let Some(OutgoingHandOff {
            to,
            cause,
            done,
            moving,
            ..
        }) = singleton
            .hand_off
            .take_if(|hand_off| hand_off.epoch == epoch)
        else {
            return;
        };
        // This node must not win the lease back before the target or another node has tried.
        self.campaign
            .yield_to_others(now, resource, self.timing.term);
        let (endpoints, name) = (Arc::clone(&self.endpoints), resource.to_string());
        let manager = self.sender.clone();
        tokio::spawn(async move {
            let taken = async {
                let endpoint = endpoints
                    .get(&to, CONNECT_TIMEOUT)
                    .await
                    .map_err(|_| HandOffError::Unconfirmed)?;
                let taken = endpoint
                    .take_over(name, epoch.0, cause.label().to_owned())
                    .timeout(MOVE_TIMEOUT)
                    .await;
                taken.map_err(|_| HandOffError::Unconfirmed)?.into_result()
            };
            // The actor has stopped, so no error of the target may say that nothing changed.
            drop(done.send(taken.await.map_err(|_| HandOffError::Unconfirmed)));
            drop(moving);
            drop(manager.send(Event::MovedAway).await);
        });
    }

    /// Drops hand-offs whose deadline has passed. Their reply channels close, which the requesters
    /// see as `Unconfirmed`.
    pub(super) fn expire_hand_offs(&mut self, now: Time) {
        self.expire_take_overs(now);
        if self.moves.count() == 0 {
            return;
        }
        for singleton in self.singletons.values_mut() {
            singleton
                .hand_off
                .take_if(|hand_off| hand_off.until.is_some_and(|at| at <= now));
        }
    }

    /// Notes why the last holder has given a singleton up. If this node `yields`, it lets others
    /// try first for a while.
    pub(super) fn given_up(
        &mut self,
        now: Time,
        resource: &ResourceId,
        why: (Epoch, MoveCause),
        yields: bool,
    ) {
        if let Some(singleton) = self.singletons.get_mut(resource) {
            singleton.given_up = Some(why);
        }
        if yields {
            self.campaign.yield_to_others(now, resource, YIELD_DURATION);
        }
    }

    /// Notifies the live members that may call this singleton, except this node and `but`. A
    /// notification may be lost.
    pub(super) fn notify_members(
        &self,
        now: Time,
        resource: &ResourceId,
        but: Option<&HostPort>,
        tell: impl Fn(&ActorRef<ManagerEndpoint>, String) -> bool + Send + Sync + 'static,
    ) {
        let tell = Arc::new(tell);
        let members = self
            .members
            .in_scope(now, &resource.scope)
            .filter_map(|member| address(member.record.as_ref()?));
        for at in members.filter(|at: &HostPort| *at != self.address && Some(at) != but) {
            let (endpoints, tell, resource) = (
                Arc::clone(&self.endpoints),
                Arc::clone(&tell),
                resource.to_string(),
            );
            tokio::spawn(async move {
                if let Ok(endpoint) = endpoints.get(&at, NOTIFY_TIMEOUT).await {
                    tell(&endpoint, resource);
                }
            });
        }
    }
}
