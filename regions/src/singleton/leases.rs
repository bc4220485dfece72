//! Starts an actor when this node wins its lease, and stops the actor before the lease is released.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::config::{Overrun, SingletonConfig};
use crate::hosting::{LeaseStore, START_MAX, SingletonHost};
use crate::id::{Epoch, RegionName, ResourceId};
use crate::lease::{Time, ValidityPeriod};
use crate::os::clock::ValidityCell;
use crate::report::{MoveCause, NewHolder, ShardEvent, metrics};

use super::absence::Absence;
use super::event::Event;
use super::location::Location;
use super::manager::SingletonManager;
use super::spread::order_homes;
use super::transfer::OutgoingHandOff;

/// One singleton, as this node sees it.
pub(super) struct ManagedSingleton {
    pub(super) config: SingletonConfig,
    pub(super) host: Arc<dyn SingletonHost>,
    /// The home regions in order of preference. A regional singleton has its own region only, or
    /// none if that region is not in `home`.
    pub(super) homes: Vec<RegionName>,
    /// The last epoch whose holder the regions have named and the history has.
    pub(super) recorded: Option<Epoch>,
    /// The lease, while this node holds it.
    pub(super) lease: Option<ActorLease>,
    /// The hand-off from this node that is under way.
    pub(super) hand_off: Option<OutgoingHandOff>,
    /// The node to which the ref leads, or is being redirected.
    pub(super) location: Option<Location>,
    /// When a shard may be handed to its best node.
    pub(super) move_at: Option<Time>,
    pub(super) absence: Absence,
    /// Whether an operator has said that the cluster can do without it.
    pub(super) is_retired: bool,
    /// The epoch of the last lease that was given up, and why.
    pub(super) given_up: Option<(Epoch, MoveCause)>,
    /// Regions that know the name under another scope than this node's file has.
    pub(super) scope_conflicts: BTreeSet<RegionName>,
}

/// A lease that this node holds for an actor.
pub(super) struct ActorLease {
    pub(super) epoch: Epoch,
    cell: Arc<ValidityCell>,
    /// The same lease, as the actor has it.
    granted: quorate::Lease,
    /// Whether the actor has started.
    pub(super) has_started: bool,
    /// Whether the actor was asked to stop.
    pub(super) is_stopping: bool,
    /// Whether no other node is better for the shard, as long as the same nodes are ranked.
    pub(super) is_best_here: bool,
}

impl ManagedSingleton {
    pub(super) fn new(
        resource: &ResourceId,
        config: SingletonConfig,
        host: Arc<dyn SingletonHost>,
    ) -> Self {
        let mut homes = config.home.clone();
        if host.is_shard() {
            order_homes(resource, &mut homes);
        }
        if let Some(region) = resource.scope.region() {
            homes.retain(|home| home == region);
        }
        Self {
            homes,
            recorded: None,
            config,
            host,
            lease: None,
            hand_off: None,
            location: None,
            move_at: None,
            absence: Absence::default(),
            is_retired: false,
            given_up: None,
            scope_conflicts: BTreeSet::new(),
        }
    }

    pub(super) fn known_epoch(&self) -> Option<Epoch> {
        self.location.as_ref().map(|location| location.epoch)
    }

    /// Whether this node's ref leads to the actor of this epoch.
    pub(super) fn is_reached(&self, epoch: Epoch) -> bool {
        let location = self.location.as_ref();
        location.is_some_and(|location| location.epoch == epoch && location.is_reached)
    }
}

impl SingletonManager {
    /// Starts the actor of a lease that this node has just won.
    pub(super) fn lease_acquired(
        &mut self,
        now: Time,
        resource: ResourceId,
        validity: ValidityPeriod,
    ) {
        self.campaign.won(now, &resource);
        if resource == self.membership.resource {
            return self.membership.acquired(now);
        }
        let Some(singleton) = self.singletons.get_mut(&resource) else {
            return;
        };
        singleton.scope_conflicts.clear();
        let epoch = validity.epoch;
        let cell = Arc::new(ValidityCell::default());
        cell.set_end(self.readings, validity.until.since(now));
        // The full name contains the scope: singletons of two scopes may have the same short name.
        let lease = quorate::Lease::new(&resource.to_string(), epoch.0, Arc::clone(&cell) as _);
        singleton.lease = Some(ActorLease {
            epoch,
            cell: Arc::clone(&cell),
            granted: lease.clone(),
            has_started: false,
            is_stopping: false,
            is_best_here: false,
        });
        if self.draining.is_some() {
            // The actor was not started, so the lease can be released at once.
            return self.end_lease(now, &resource, epoch, false);
        }
        let (host, sender) = (Arc::clone(&singleton.host), self.sender.clone());
        self.record_own(now, &resource, epoch);
        let won = self.won.take_if(|won| won.resource == resource);
        if let Some(won) = won.filter(|_| host.needs_store()) {
            self.begin_load(now, &won);
        }
        let store = Arc::new(LeaseStore {
            resource: resource.clone(),
            epoch,
            cell,
            manager: sender.clone(),
        });
        if host.is_shard() {
            tracing::debug!(%resource, %epoch, "this node won the lease of a shard");
        } else {
            tracing::info!(%resource, %epoch, "this node won the lease and starts the actor");
        }
        self.user.spawn(async move {
            let started =
                tokio::time::timeout(START_MAX, Arc::clone(&host).start(lease, store)).await;
            let reason = match started {
                Ok(Ok(())) => None,
                Ok(Err(error)) => Some(error.to_string()),
                Err(_) => {
                    host.shut_down().await;
                    Some(format!("the start took longer than {START_MAX:?}"))
                }
            };
            let (of, is_running) = (resource.clone(), reason.is_none());
            let event = match reason {
                None => Event::ActorStarted {
                    resource: of,
                    epoch,
                },
                Some(reason) => Event::ActorFailedToStart {
                    resource: of,
                    epoch,
                    reason,
                },
            };
            drop(sender.send(event).await);
            if is_running {
                host.exited().await;
                drop(sender.send(Event::ActorExited { resource, epoch }).await);
            }
        });
    }

    /// Records that this node runs the singleton now, and why.
    fn record_own(&mut self, now: Time, resource: &ResourceId, epoch: Epoch) {
        let last = self.history.holder(resource).map(|(epoch, _)| epoch);
        let given_up = self.singletons.get(resource).and_then(|it| it.given_up);
        let given_up = given_up.filter(|(epoch, _)| Some(*epoch) == last);
        let cause = match self.incoming_hand_offs.get(resource) {
            Some(taken) => taken.cause,
            None if last.is_none() && self.campaign.last_holder(resource).is_none() => {
                MoveCause::FirstStart
            }
            None => given_up.map_or(MoveCause::NotRenewed, |(_, cause)| cause),
        };
        metrics::moved(resource, cause);
        let holder = NewHolder {
            epoch,
            node: self.own_name(),
            process: Some(self.process),
            cause: Some(cause),
        };
        self.history.record(now, resource, holder);
    }

    /// Copies the end of each lease from the holder into the lease's validity cell.
    pub(super) fn publish_validity(&mut self, now: Time) {
        let revision = self.holder.revision();
        if std::mem::replace(&mut self.published, revision) == revision {
            return;
        }
        for (resource, validity) in self.holder.validities() {
            let lease = self
                .singletons
                .get(resource)
                .and_then(|singleton| singleton.lease.as_ref());
            if let Some(lease) = lease.filter(|lease| lease.epoch == validity.epoch) {
                lease.cell.set_end(self.readings, validity.until.since(now));
            }
        }
    }

    pub(super) fn actor_started(&mut self, now: Time, resource: &ResourceId, epoch: Epoch) {
        let (address, node) = (self.address.to_string(), self.own_name().to_string());
        let Some(singleton) = self.singletons.get_mut(resource) else {
            return;
        };
        let Some(lease) = singleton
            .lease
            .as_mut()
            .filter(|lease| lease.epoch == epoch)
        else {
            return;
        };
        lease.has_started = true;
        if lease.is_stopping {
            return singleton.host.expire_lease();
        }
        singleton.location = Some(Location::local(epoch));
        self.campaign.set_urgent(now, resource, false);
        let cause = self.history.cause(resource).label();
        self.notify_members(now, resource, None, move |endpoint, resource| {
            endpoint
                .located(
                    resource,
                    epoch.0,
                    address.clone(),
                    node.clone(),
                    cause.to_owned(),
                )
                .cast()
                .is_ok()
        });
        self.confirm_take_over(resource, epoch);
    }

    pub(super) fn actor_failed_to_start(
        &mut self,
        now: Time,
        resource: &ResourceId,
        epoch: Epoch,
        reason: &str,
    ) {
        let gave_up = self.failed_here(resource, epoch);
        if gave_up {
            self.report_failure(
                now,
                resource,
                epoch,
                format!("the actor did not start: {reason}"),
            );
        }
        self.end_lease(now, resource, epoch, gave_up);
    }

    /// Drops an actor that waits for its start state. Its end then releases the lease (L35).
    pub(super) fn abort_start(&mut self, resource: &ResourceId) {
        if let Some(singleton) = self.singletons.get_mut(resource)
            && let Some(lease) = &mut singleton.lease
        {
            lease.cell.end();
            lease.is_stopping = true;
            singleton.host.expire_lease();
        }
    }

    /// Drops the actor of a lease that has expired.
    pub(super) fn lease_expired(&mut self, now: Time, resource: &ResourceId, epoch: Epoch) {
        if *resource == self.membership.resource {
            // A membership has no actor that must stop first.
            self.holder.release(now, resource, epoch);
            self.membership.retry_at = Some(now);
            return;
        }
        let stop_budget = self.timing.stop_budget;
        let Some(singleton) = self.singletons.get_mut(resource) else {
            return;
        };
        let Some(lease) = singleton
            .lease
            .as_mut()
            .filter(|lease| lease.epoch == epoch)
        else {
            return;
        };
        metrics::expired(resource);
        if singleton.host.is_shard() {
            self.shard_log
                .count(now, resource, ShardEvent::Expired, "not renewed in time");
        } else {
            tracing::warn!(%resource, %epoch, "the lease expired because it was not renewed in time; the actor is stopped");
        }
        lease.cell.end();
        lease.is_stopping = true;
        self.stop_deadlines
            .push_back((now.after(stop_budget), resource.clone(), epoch));
        singleton.location = None;
        singleton.host.expire_lease();
        self.campaign.set_urgent(now, resource, true);
    }

    /// Handles the end of an actor that is not restarted. Either it was asked to stop, or its
    /// supervisor gave up.
    pub(super) fn actor_exited(&mut self, now: Time, resource: &ResourceId, epoch: Epoch) {
        let gave_up = self.failed_here(resource, epoch);
        if gave_up {
            let reason = "the actor has ended and its supervisor does not restart it";
            self.report_failure(now, resource, epoch, reason.to_owned());
        }
        self.end_lease(now, resource, epoch, gave_up);
    }

    /// Tells the log and the status why this node gives a singleton up.
    fn report_failure(&mut self, now: Time, resource: &ResourceId, epoch: Epoch, reason: String) {
        let Some(singleton) = self.singletons.get_mut(resource) else {
            return;
        };
        if singleton.host.is_shard() {
            self.shard_log
                .count(now, resource, ShardEvent::Failed, &reason);
        } else {
            tracing::error!(%resource, %epoch, "{reason}; the lease is released for other nodes");
        }
        singleton.absence.failure = Some(reason);
    }

    /// Returns whether the actor ended by itself, under a valid lease and without a request to
    /// stop. Then this node cannot run it.
    fn failed_here(&self, resource: &ResourceId, epoch: Epoch) -> bool {
        let lease = self
            .singletons
            .get(resource)
            .and_then(|singleton| singleton.lease.as_ref());
        lease.is_some_and(|lease| {
            lease.epoch == epoch && !lease.is_stopping && lease.cell.is_valid()
        })
    }

    /// Releases the lease of an actor that has ended or never ran.
    pub(super) fn end_lease(
        &mut self,
        now: Time,
        resource: &ResourceId,
        epoch: Epoch,
        gave_up: bool,
    ) {
        let Some(singleton) = self.singletons.get_mut(resource) else {
            return;
        };
        if let Some(lease) = singleton.lease.take_if(|lease| lease.epoch == epoch) {
            self.states.remove(resource);
            lease.cell.end();
            singleton.host.clear_location();
            singleton.location = None;
            if gave_up {
                self.holder.give_up(now, resource, epoch);
            } else {
                self.holder.release(now, resource, epoch);
            }
            let is_moving = singleton.hand_off.is_some();
            self.campaign
                .lost(now, resource, self.timing.renew_interval());
            self.campaign.set_urgent(now, resource, true);
            if is_moving {
                self.announce_yield(now, resource);
            }
            let why = match (gave_up, self.draining.is_some()) {
                (true, _) => Some(MoveCause::Failed),
                (false, true) if !is_moving => Some(MoveCause::Drain),
                _ => None,
            };
            if let Some(cause) = why {
                self.given_up(now, resource, (epoch, cause), false);
                self.notify_members(now, resource, None, move |endpoint, resource| {
                    let told = endpoint.given_up(resource, epoch.0, cause.label().to_owned());
                    told.cast().is_ok()
                });
            }
        }
    }

    /// Reports actors whose code still runs after their stop budget, or aborts the process. Another
    /// node may already run the same singleton.
    ///
    /// On a busy machine, an actor that runs no code may be late to end, or the report of its end
    /// may be late. It has no effects any more, so it may take its time.
    pub(super) fn check_overruns(&mut self, now: Time) {
        while let Some((_, resource, epoch)) =
            self.stop_deadlines.pop_front_if(|(at, ..)| *at <= now)
        {
            let Some(singleton) = self.singletons.get(&resource) else {
                continue;
            };
            let lease = singleton.lease.as_ref();
            if !lease.is_some_and(|lease| lease.epoch == epoch && lease.granted.is_running_code()) {
                continue;
            }
            match singleton.config.overrun {
                Overrun::AbortProcess => {
                    tracing::error!(%resource, %epoch, "the actor still runs after its stop budget although its lease has expired; the process aborts, so that no two instances act at once");
                    std::process::abort();
                }
                Overrun::Alarm => {
                    tracing::error!(%resource, %epoch, "the actor still runs after its stop budget although its lease has expired; another node may start a second instance, so stop this process");
                }
            }
        }
    }
}
