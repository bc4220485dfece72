//! Spreads shards over the nodes of their home regions.
//!
//! Each shard has its own order of home regions, and in each region its own order of nodes. When
//! its holder is not the best node that can run it, because a node has joined or come back, the
//! holder hands the shard over.

use std::cmp::Reverse;
use std::time::Duration;

use tokio::sync::oneshot;

use crate::config::HostPort;
use crate::hosting::ReaderRequest;
use crate::id::{self, ProcessId, RegionName, ResourceId};
use crate::lease::Time;
use crate::report::MoveCause;
use crate::singleton::manager::SingletonManager;

use super::can_run::CanRun;
use super::event::Event;

/// While a node hands over this many shards, it begins to move no other.
const MOVES_MAX: usize = 4;
/// The time between two attempts to move a shard.
const MOVE_PAUSE: Duration = Duration::from_secs(10);

/// Brings the home regions into the order of this shard.
pub(in crate::singleton) fn order_homes(resource: &ResourceId, homes: &mut [RegionName]) {
    let score = |home: &RegionName| id::hash(&[&resource.to_string(), "\0", home.as_str()]);
    homes.sort_by_cached_key(|home| Reverse(score(home)));
}

impl SingletonManager {
    /// Hands over shards whose best node is another one, a few at a time.
    pub(in crate::singleton) fn spread_shards(&mut self, now: Time) {
        // Shards without a holder need the regions more than those with a worse one.
        if self.draining.is_some() || self.campaign.has_attempts() {
            return;
        }
        let settled = self.singletons.iter().filter(|(_, shard)| {
            let lease = shard.lease.as_ref();
            lease.is_some_and(|it| !it.is_best_here && it.has_started && !it.is_stopping)
                && shard.host.is_shard()
                && shard.move_at.is_none_or(|at| at <= now)
        });
        let settled = settled.map(|(resource, shard)| (shard.move_at, resource.clone()));
        let mut settled: Vec<_> = settled.collect();
        // Those that have waited longest come first, so that each has its turn.
        settled.sort();
        for (_, resource) in settled {
            if self.moves.count() >= MOVES_MAX {
                return;
            }
            let better = self.better_nodes(now, &resource);
            let Some(shard) = self.singletons.get_mut(&resource) else {
                continue;
            };
            if !better.is_empty() {
                shard.move_at = Some(now.after(MOVE_PAUSE));
                self.move_to_first(&resource, better, MoveCause::Spread);
            } else if let Some(lease) = &mut shard.lease {
                lease.is_best_here = true;
            }
        }
    }

    /// Returns the live nodes on which the shard would rather be, best first.
    fn better_nodes(&self, now: Time, resource: &ResourceId) -> Vec<(ProcessId, HostPort)> {
        let mut nodes = self.ranked_nodes(now, resource);
        let own = nodes
            .iter()
            .position(|(process, _)| *process == self.process);
        // While its region does not answer, this node is not in the tables, and keeps its shards.
        nodes.truncate(own.unwrap_or(0));
        nodes
    }

    /// Returns whether this node can take the singleton over.
    pub(in crate::singleton) fn can_run(&self, resource: &ResourceId) -> bool {
        let singleton = self.singletons.get(resource);
        self.draining.is_none() && singleton.is_some_and(|it| it.host.can_host())
    }
}

impl SingletonManager {
    pub(in crate::singleton) fn handle_readers(
        &self,
        now: Time,
        resource: ResourceId,
        request: ReaderRequest,
    ) {
        match request {
            ReaderRequest::Shapes(done) => {
                let shard = self.singletons.get(&resource);
                let shard = shard.filter(|_| self.can_run(&resource));
                drop(
                    done.send(
                        shard
                            .map(|it| it.host.readable_shapes())
                            .unwrap_or_default(),
                    ),
                );
            }
            ReaderRequest::Move(epoch, needed, done) => {
                let mut nodes = self.ranked_nodes(now, &resource);
                nodes.retain(|(process, _)| *process != self.process);
                let (mut can_run, manager) = (CanRun::new(&self.endpoints), self.sender.clone());
                let needs = self.needs(&resource).reading(needed);
                let moving = self.moves.begin();
                tokio::spawn(async move {
                    let reader = can_run.first(&needs, &nodes).await;
                    // The shard may have ended meanwhile.
                    let _ = done.send(reader.is_some());
                    if let Some(to) = reader {
                        let (to, cause) = (Some(to), MoveCause::Spread);
                        let event = Event::Move {
                            done: oneshot::channel().0,
                            resource,
                            epoch,
                            to,
                            cause,
                            moving,
                        };
                        drop(manager.send(event).await);
                    }
                });
            }
        }
    }
}
