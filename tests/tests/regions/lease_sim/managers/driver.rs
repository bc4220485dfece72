//! Runs the manager of a simulated process, and checks its commands and responses.

use std::cell::Cell;
use std::iter::from_fn;
use std::rc::Rc;
use std::time::Duration;

use quorate_regions::config::HostPort;
use quorate_regions::id::{Epoch, ResourceId};
use quorate_regions::lease::{RequestKind, Time};
use quorate_regions::singleton::{
    Abilities, HandOffResult, HostCommand, LeaseEvent, ManagerCommand, ManagerInput, RegionCall,
    SearchId, SearchStep, TargetSearch,
};
use quorate_regions::{HandOffError, HandOffTarget, MoveCause};

use super::super::scenario::TERM;
use super::cluster::Cluster;
use super::network::Back;

/// The time for which a driver gathers inputs.
const BATCH: u64 = 10;
const CALL_TIMEOUT: u64 = 2_000;
/// The time after which a call that waits for actors notices that its session is lost.
const SESSION_TIMEOUT: u64 = 8_000;
const RELEASE_TIMEOUT: u64 = 30_000;
const UNCONFIRMED: HandOffResult = Err(HandOffError::Unconfirmed);

/// A search, with the facts from its beginning.
struct Inquiry {
    id: SearchId,
    search: TargetSearch,
    known: Abilities,
    epoch: Option<Epoch>,
    /// The shapes that the target must read; `None` for a drain, which needs no target.
    needed: Option<Vec<u64>>,
    /// The process that was asked last.
    asked: usize,
    /// Tells the request behind the search that the search has stopped an actor.
    has_stopped: Rc<Cell<bool>>,
}

impl Cluster {
    /// Gives a manager an input. Its pass and its commands come later, so inputs form batches.
    pub(super) fn input(&mut self, me: usize, input: ManagerInput) {
        self.traced_input(me, input, &Rc::default());
    }

    pub(super) fn event(&mut self, me: usize, of: &ResourceId, epoch: Epoch, event: LeaseEvent) {
        self.input(me, ManagerInput::Lease(of.clone(), epoch, event));
    }

    fn traced_input(&mut self, me: usize, input: ManagerInput, has_stopped: &Rc<Cell<bool>>) {
        let (now, process) = (self.now(), &mut self.processes[me]);
        let Some(manager) = &mut process.manager else {
            return;
        };
        // The answer of a region lets shards spread, or a drain try again.
        let is_answer = matches!(input, ManagerInput::Answered(..));
        let spreads = is_answer && !process.is_draining;
        let drains = is_answer && !spreads || matches!(input, ManagerInput::Drain { .. });
        let is_unreadable = matches!(input, ManagerInput::Lease(..));
        manager.handle(now, input);
        for command in from_fn(|| manager.poll_command()).collect::<Vec<_>>() {
            let process = &mut self.processes[me];
            let ManagerCommand::Search(id, search) = command else {
                process.commands.push(command);
                continue;
            };
            process.moves += 1;
            let instance = process.instances.get(search.resource());
            let has_paused = instance.is_none_or(|it| {
                let (count, at) = it.given_up;
                count == 0 || now.since(at) >= Duration::from_secs(5 << count.min(6))
            });
            let saved = instance.and_then(|it| it.shape);
            let saved = saved.filter(|it| is_unreadable || process.shapes.contains(it));
            let written = spreads.then(|| process.shapes[0]);
            let search = Inquiry {
                id,
                epoch: instance.map(|it| it.epoch),
                needed: (!drains).then(|| saved.into_iter().chain(written).collect()),
                search,
                known: Abilities::default(),
                asked: me,
                has_stopped: Rc::clone(has_stopped),
            };
            let is_paced = !spreads || process.moves <= 4;
            self.check("M8", is_paced, "more than four moves are under way");
            self.check("M10", !spreads || has_paused, "a move is repeated too soon");
            self.after(BATCH, move |cluster| cluster.search(me, search));
        }
        self.wake(me, now.after(Duration::from_millis(BATCH)));
    }

    pub(super) fn wake(&mut self, me: usize, at: Time) {
        if self.processes[me].wake_at.is_some_and(|known| known <= at) {
            return;
        }
        self.processes[me].wake_at = Some(at);
        self.at(at, move |cluster| {
            let (now, process) = (cluster.now(), &mut cluster.processes[me]);
            if process.wake_at.take_if(|known| *known == at).is_some()
                && let Some(manager) = &mut process.manager
            {
                manager.handle_timeout(now);
                let next = manager.next_deadline();
                process.commands.extend(from_fn(|| manager.poll_command()));
                process.rushed = if next <= now { process.rushed + 1 } else { 0 };
                let rests = process.rushed < 10;
                cluster.check("idle", rests, "the manager never waits");
                cluster.wake(me, next.max(now));
                cluster.run_commands(me);
            }
        });
    }

    fn run_commands(&mut self, me: usize) {
        for command in std::mem::take(&mut self.processes[me].commands) {
            match command {
                ManagerCommand::Call(call) => self.call_region(me, call),
                ManagerCommand::Host(of, command) => self.host(me, of, command),
                ManagerCommand::Notify(to, of, epoch, notice) => {
                    let to = self.process_at(&to);
                    self.send(self.link(me, to), move |cluster| {
                        cluster.event(to, &of, epoch, LeaseEvent::Notice(notice.clone()));
                    });
                }
                ManagerCommand::Search(..) => unreachable!("searches begin with inputs"),
                ManagerCommand::TakeOver(to, of, after, cause) => {
                    self.take_over(me, &to, of, after, cause);
                }
                ManagerCommand::Forward(to, of, target, done) => {
                    let to = self.process_at(&to);
                    self.call(
                        self.link(me, to),
                        SESSION_TIMEOUT,
                        move |cluster, back| cluster.hand_off(to, &of, &target, Some(back)),
                        |_, result| done.send(result.unwrap_or(UNCONFIRMED)),
                    );
                }
                ManagerCommand::Respond(respond) => respond(),
                ManagerCommand::PublishValidities => self.publish_validities(me),
                ManagerCommand::PublishView | ManagerCommand::Inspect => {}
                ManagerCommand::Exit => {
                    self.count("left");
                    let process = &self.processes[me];
                    let has_waited =
                        process.moves == 0 || self.now().since(process.ended_at) >= TERM;
                    let mut left = process.instances.iter();
                    let is_empty =
                        left.all(|(of, it)| process.checked.contains(&(of.clone(), it.epoch)));
                    self.check("M6", has_waited, "a node has left before its moves");
                    self.check(
                        "M11",
                        is_empty,
                        "a node has left an actor without `overrun`",
                    );
                    self.crash(me);
                }
            }
        }
    }

    fn call_region(&mut self, me: usize, call: RegionCall) {
        let region = self.regions.index_of(call.receipt.region());
        for request in call.requests.iter() {
            if let RequestKind::Release {
                resource, epoch, ..
            } = &request.kind
            {
                let has_ended = self.instance(me, resource, *epoch).is_none();
                self.check("M2", has_ended, "the lease of a live actor is released");
            }
        }
        let may_win = matches!(call.requests[0].kind, RequestKind::Accept { .. });
        self.call(
            (self.link(me, me).0, region),
            CALL_TIMEOUT,
            move |cluster, back| {
                if !(call.is_state && cluster.loses_states) {
                    let answer = |request| Some(cluster.regions.exchange(region, request));
                    let answers: Vec<_> = call.requests.iter().map(answer).collect();
                    back(cluster, answers);
                }
            },
            move |cluster, answers| {
                cluster.input(
                    me,
                    ManagerInput::Answered(call.receipt, answers.unwrap_or_default()),
                );
                if may_win && cluster.fault(1) {
                    cluster.drain(me, false);
                }
            },
        );
    }

    fn search(&mut self, me: usize, mut search: Inquiry) {
        let at = match search.search.next_step(&search.known) {
            SearchStep::Found(to) => return self.found(me, &search, to),
            SearchStep::Ask(at) => at,
        };
        let (asked, resource) = (self.process_at(&at), search.search.resource().clone());
        self.call(
            self.link(me, asked),
            CALL_TIMEOUT,
            move |cluster, back| {
                let manager = cluster.processes[asked].manager.as_ref();
                back(cluster, manager.and_then(|it| it.ability(&resource)));
            },
            move |cluster, readable| {
                search.asked = asked;
                search
                    .known
                    .insert(at, search.search.resource(), readable.flatten());
                cluster.search(me, search);
            },
        );
    }

    fn found(&mut self, me: usize, search: &Inquiry, to: Option<HostPort>) {
        let resource = search.search.resource();
        let before = self.processes[me].commands.len();
        self.processes[me].moves -= 1;
        self.input(me, ManagerInput::Found(search.id, to.clone()));
        let process = &self.processes[me];
        let stops = |it: &_| matches!(it, ManagerCommand::Host(_, HostCommand::ShutDown { .. }));
        if !process.commands[before..].iter().any(stops) {
            return;
        }
        search.has_stopped.set(true);
        let lease = (resource.clone(), process.instances[resource].epoch);
        let is_same = search.epoch == Some(lease.1);
        self.check("M1", is_same, "a search has stopped a later instance");
        if let Some(needed) = &search.needed {
            let readable = self.processes[search.asked].shapes;
            let reads = !readable.is_empty() && needed.iter().all(|it| readable.contains(it));
            self.check("M1", to.is_some() && reads, "the target cannot go on");
        }
        let Some(to) = to else { return };
        self.processes[me].moves += 1;
        let target = (to, self.now());
        self.targets.insert(lease.clone(), target.clone());
        self.after(RELEASE_TIMEOUT, move |cluster| {
            if cluster.targets.get(&lease) == Some(&target) {
                cluster.targets.remove(&lease);
                cluster.processes[me].moves -= 1;
            }
        });
        // The target may change its mind.
        if self.fault(3) {
            self.drain(search.asked, false);
        }
    }

    fn take_over(
        &mut self,
        me: usize,
        at: &HostPort,
        of: ResourceId,
        after: Epoch,
        cause: MoveCause,
    ) {
        let chosen = self.targets.remove(&(of.clone(), after));
        self.check(
            "M1",
            chosen.is_some_and(|it| it.0 == *at),
            "a move has changed its target",
        );
        let (to, resource) = (self.process_at(at), of.clone());
        self.call(
            self.link(me, to),
            SESSION_TIMEOUT,
            move |cluster, back| {
                let of = resource.clone();
                let done = cluster.responder(move |cluster, result: Option<HandOffResult>| {
                    if let Some(Ok(moved)) = &result {
                        cluster.count(cause.label());
                        let runs = cluster.started.get(&(of.clone(), moved.epoch)) == Some(&to);
                        cluster.check("M4", runs && moved.epoch > after, "no such actor has run");
                    }
                    back(cluster, result.unwrap_or(UNCONFIRMED));
                });
                cluster.event(to, &resource, after, LeaseEvent::TakeOver(cause, done));
            },
            move |cluster, result| {
                cluster.processes[me].moves -= 1;
                cluster.event(
                    me,
                    &of,
                    after,
                    LeaseEvent::TakenOver(result.unwrap_or(UNCONFIRMED)),
                );
            },
        );
    }

    /// Asks a manager for a hand-off. A request from another node has a way `back`.
    pub(super) fn hand_off(
        &mut self,
        me: usize,
        resource: &ResourceId,
        target: &HandOffTarget,
        back: Option<Back<HandOffResult>>,
    ) {
        let (has_stopped, may_forward) = (Rc::new(Cell::new(false)), back.is_none());
        let stopped = Rc::clone(&has_stopped);
        let done = self.responder(move |cluster, result: Option<HandOffResult>| {
            let result = result.unwrap_or(UNCONFIRMED);
            if result.is_err() && result != UNCONFIRMED && result != Err(HandOffError::Stuck) {
                cluster.count("refused");
                cluster.check(
                    "M3",
                    !stopped.get(),
                    "a refused hand-off has stopped the actor",
                );
            }
            if let Some(back) = &back {
                back(cluster, result);
            }
        });
        let input = ManagerInput::HandOff {
            resource: resource.clone(),
            target: target.clone(),
            may_forward,
            done,
        };
        self.traced_input(me, input, &has_stopped);
    }

    /// Drains a process, and replaces it a while after its response.
    pub(super) fn drain(&mut self, me: usize, leaves: bool) {
        self.processes[me].is_draining = true;
        let done = self.responder(move |cluster, _| {
            let process = &cluster.processes[me];
            let is_empty = process.instances.is_empty() && process.moves == 0;
            let is_gone = process.manager.is_none();
            cluster.check(
                "M6",
                is_empty || is_gone,
                "a drain has ended before its moves",
            );
            cluster.after(1_500, move |cluster| cluster.crash(me));
        });
        self.input(me, ManagerInput::Drain { leaves, done });
    }
}
