//! A model of hosted actors: each singleton or shard counts and saves the calls of a few keys.

use std::time::Duration;

use quorate::StoredState;
use quorate_regions::id::{Epoch, ResourceId};
use quorate_regions::lease::Time;
use quorate_regions::singleton::{HostCommand, LeaseEvent, Shapes};

use super::cluster::Cluster;

pub(super) const KEYS: usize = 3;
/// The time after which a stop finds that a handler does not yield.
const STUCK_AFTER: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Instance {
    pub(super) epoch: Epoch,
    /// The validity cell; `None` when it has ended.
    until: Option<Time>,
    pub(super) is_stopping: bool,
    /// The time until which a handler does not yield.
    pub(super) blocks_until: Time,
    /// The number of moves that it has given up, and the time of the last one.
    pub(super) given_up: (u32, Time),
    /// The shape that was loaded or saved last.
    pub(super) shape: Option<u64>,
    /// The count of each key; `None` while the instance starts or saves.
    counts: Option<Vec<u8>>,
}

impl Cluster {
    pub(super) fn host(&mut self, me: usize, of: ResourceId, command: HostCommand) {
        let process = &mut self.processes[me];
        match command {
            HostCommand::Start(validity) => self.start(me, &of, validity.epoch, validity.until),
            HostCommand::ShutDown { may_stay } => self.shut_down(me, of, may_stay),
            HostCommand::Expire => {
                if let Some(instance) = process.instances.get_mut(&of) {
                    instance.until = None;
                }
                self.stop(me, of);
            }
            HostCommand::Close | HostCommand::ClearRef => drop(process.refs.remove(&of)),
            HostCommand::CancelRedirect => drop(process.redirects.remove(&of)),
            HostCommand::Redirect(epoch, at) => {
                let last = process.redirects.insert(of.clone(), epoch);
                self.check(
                    "M7",
                    last <= Some(epoch),
                    "a ref goes back to an older holder",
                );
                self.redirect(me, of, epoch, self.process_at(&at));
            }
            HostCommand::CheckStopped(_) => self.check_stopped(me, &of),
        }
    }

    /// Makes a handler of the present instance block for this span.
    pub(super) fn block(&mut self, resource: &ResourceId, span: u64) {
        let until = self.now().after(Duration::from_millis(span));
        if let Some(me) = self.holder(resource)
            && let Some(instance) = self.processes[me].instances.get_mut(resource)
            && !instance.is_stopping
        {
            instance.blocks_until = until;
        }
    }

    fn shut_down(&mut self, me: usize, of: ResourceId, may_stay: bool) {
        let stuck_at = self.now().after(STUCK_AFTER);
        let instance = self.processes[me].instances.get_mut(&of);
        let Some(instance) = instance.filter(|it| it.blocks_until > stuck_at) else {
            return self.stop(me, of);
        };
        let epoch = instance.epoch;
        if may_stay {
            instance.given_up = (instance.given_up.0 + 1, stuck_at);
        } else {
            self.stop(me, of.clone());
        }
        self.at(stuck_at, move |cluster| {
            let (name, event) = if may_stay {
                ("resumed", LeaseEvent::Resumed)
            } else {
                ("stuck", LeaseEvent::Stuck)
            };
            cluster.count(name);
            let has_expired = cluster
                .instance(me, &of, epoch)
                .is_some_and(|it| it.is_stopping);
            if may_stay && has_expired {
                cluster.event(me, &of, epoch, event);
            } else {
                cluster.give_up_move(me, &of, epoch, event);
            }
        });
    }

    fn give_up_move(&mut self, me: usize, of: &ResourceId, epoch: Epoch, event: LeaseEvent) {
        let was_moving = self.targets.remove(&(of.clone(), epoch)).is_some();
        self.processes[me].moves -= usize::from(was_moving);
        self.event(me, of, epoch, event);
    }

    fn stop(&mut self, me: usize, of: ResourceId) {
        let process = &mut self.processes[me];
        process.refs.remove(&of);
        if let Some(instance) = process.instances.get_mut(&of) {
            instance.is_stopping = true;
            let (epoch, delay) = (instance.epoch, self.delay(40, 1_500));
            self.after(delay, move |cluster| cluster.end(me, &of, epoch));
        }
    }

    /// Raises the alarm of `overrun`, if a handler still blocks.
    fn check_stopped(&mut self, me: usize, of: &ResourceId) {
        let (now, process) = (self.now(), &mut self.processes[me]);
        let Some(instance) = process.instances.get(of) else {
            return;
        };
        let (epoch, blocks) = (instance.epoch, instance.blocks_until > now);
        process.checked.insert((of.clone(), epoch));
        if blocks {
            self.count("overrun");
            let of = of.clone();
            self.after(0, move |cluster| {
                cluster.give_up_move(me, &of, epoch, LeaseEvent::Stuck);
            });
        }
    }

    pub(super) fn publish_validities(&mut self, me: usize) {
        let process = &mut self.processes[me];
        let manager = process.manager.as_ref().expect("it has a command");
        for (resource, validity) in manager.validities() {
            let instance = process.instances.get_mut(resource);
            if let Some(instance) = instance.filter(|it| it.epoch == validity.epoch) {
                instance.until = instance.until.and(Some(validity.until));
            }
        }
    }

    /// Returns the process whose instance may act.
    pub(super) fn holder(&self, resource: &ResourceId) -> Option<usize> {
        self.processes.iter().position(|process| {
            let instance = process.instances.get(resource);
            instance.is_some_and(|it| it.until > Some(self.now()))
        })
    }

    pub(super) fn epoch(&self, resource: &ResourceId) -> Option<Epoch> {
        Some(self.processes[self.holder(resource)?].instances[resource].epoch)
    }

    pub(super) fn end(&mut self, me: usize, of: &ResourceId, epoch: Epoch) {
        let Some(blocks_until) = self.instance(me, of, epoch).map(|it| it.blocks_until) else {
            return;
        };
        if blocks_until > self.now() {
            let of = of.clone();
            self.at(blocks_until, move |cluster| cluster.end(me, &of, epoch));
        } else {
            let (reason, was_valid) = ("ended".to_owned(), self.holder(of) == Some(me));
            self.processes[me].instances.remove(of);
            self.processes[me].ended_at = self.now();
            self.event(me, of, epoch, LeaseEvent::Ended { reason, was_valid });
        }
    }

    /// Calls a key through the ref of a process.
    pub(super) fn call_key(&mut self, me: usize, of: ResourceId, key: usize) {
        if let Some(&(_, to)) = self.processes[me].refs.get(&of) {
            self.send(self.link(me, to), move |it| it.serve_key(to, &of, key));
        }
    }

    pub(super) fn instance(
        &mut self,
        me: usize,
        of: &ResourceId,
        epoch: Epoch,
    ) -> Option<&mut Instance> {
        let instance = self.processes[me].instances.get_mut(of);
        instance.filter(|it| it.epoch == epoch)
    }

    fn start(&mut self, me: usize, resource: &ResourceId, epoch: Epoch, until: Time) {
        self.check(
            "I1",
            self.holder(resource).is_none(),
            "two instances may act",
        );
        self.check(
            "M5",
            !self.processes[me].is_draining,
            "a drained node starts an actor",
        );
        let instance = Instance {
            epoch,
            until: Some(until),
            is_stopping: false,
            blocks_until: Time(0),
            given_up: (0, Time(0)),
            shape: None,
            counts: None,
        };
        self.processes[me]
            .instances
            .insert(resource.clone(), instance);
        let of = resource.clone();
        let done = self.responder(move |cluster, loaded| match loaded {
            Some(Ok(state)) => cluster.loaded(me, of.clone(), epoch, state),
            _ => cluster.end(me, &of, epoch),
        });
        let of = resource.clone();
        self.after(0, move |it| {
            it.event(me, &of, epoch, LeaseEvent::Load(done));
        });
    }

    fn loaded(&mut self, me: usize, of: ResourceId, epoch: Epoch, state: Option<StoredState>) {
        let (shape, counts) = state.map_or((None, vec![0; KEYS]), |it| (Some(it.shape), it.bytes));
        let mut confirmed = self.confirmed.get(&of).into_iter().flatten().zip(&counts);
        let is_whole = confirmed.all(|(confirmed, loaded)| confirmed <= loaded);
        self.check("I13", is_whole, "a confirmed call is lost");
        let delay = self.delay(30, 1_500);
        self.after(delay, move |cluster| {
            if let Some(instance) = cluster.instance(me, &of, epoch) {
                (instance.shape, instance.counts) = (shape, Some(counts));
                cluster.processes[me].refs.insert(of.clone(), (epoch, me));
                cluster.started.insert((of.clone(), epoch), me);
                cluster.event(me, &of, epoch, LeaseEvent::Started);
            }
        });
    }

    fn serve_key(&mut self, me: usize, resource: &ResourceId, key: usize) {
        if self.holder(resource) != Some(me) {
            return;
        }
        let process = &mut self.processes[me];
        let instance = process.instances.get_mut(resource).expect("it holds");
        let is_readable = instance.shape.is_none_or(|it| process.shapes.contains(&it));
        let (epoch, of) = (instance.epoch, resource.clone());
        if !is_readable && !instance.is_stopping {
            let shapes = Shapes::of_states(instance.shape);
            let done = self.responder(|cluster, moves| {
                if moves == Some(true) {
                    cluster.count("unreadable");
                }
            });
            self.event(me, resource, epoch, LeaseEvent::Unreadable(shapes, done));
        } else if let Some(mut counts) = instance.counts.take_if(|_| is_readable) {
            counts[key] += 1;
            let (shape, bytes) = (*instance.shape.insert(process.shapes[0]), counts.clone());
            let done = self.responder(move |cluster, saved| {
                if saved != Some(Ok(())) {
                    return cluster.end(me, &of, epoch);
                }
                cluster.count("saved");
                cluster.confirmed.insert(of.clone(), counts.clone());
                if let Some(instance) = cluster.instance(me, &of, epoch) {
                    instance.counts = Some(counts.clone());
                }
            });
            let state = Some(StoredState { shape, bytes });
            self.event(me, resource, epoch, LeaseEvent::Save(state, done));
        }
    }

    fn redirect(&mut self, me: usize, of: ResourceId, epoch: Epoch, to: usize) {
        let resource = of.clone();
        self.call(
            self.link(me, to),
            2_000,
            move |it, back| back(it, it.processes[to].instances.contains_key(&resource)),
            move |cluster, is_found| {
                let is_reached = is_found == Some(true) && cluster.processes[to].manager.is_some();
                let process = &mut cluster.processes[me];
                if process.redirects.get(&of) == Some(&epoch) {
                    process
                        .refs
                        .extend(is_reached.then(|| (of.clone(), (epoch, to))));
                    cluster.event(me, &of, epoch, LeaseEvent::Redirected { is_reached });
                }
            },
        );
    }
}
