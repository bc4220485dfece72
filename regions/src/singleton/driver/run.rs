//! The driver's loop: takes events, lets the manager decide, and runs its commands.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate::host::erased;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::lease::{ClockReadings, Time};
use crate::os::clock::HostClock;
use crate::singleton::manager::SingletonManager;
use crate::singleton::message::{ManagerCommand, ManagerInput};

use super::actors::HostedActors;
use super::calls::NodeCalls;
use super::event::Event;
use super::inspection::Inspection;

/// The most events that the manager handles before its commands run.
const EVENT_BATCH_MAX: usize = 1_024;
/// The interval at which a node without a cluster looks whether its replica knows of one.
const FORMATION_PAUSE: Duration = Duration::from_millis(25);

pub(crate) struct ManagerDriver {
    manager: SingletonManager,
    actors: HostedActors,
    calls: NodeCalls,
    inspection: Inspection,
}

impl ManagerDriver {
    pub(crate) fn new(
        manager: SingletonManager,
        actors: HostedActors,
        calls: NodeCalls,
        inspection: Inspection,
    ) -> Self {
        Self {
            manager,
            actors,
            calls,
            inspection,
        }
    }

    /// Runs until the node has left.
    pub(crate) async fn run(mut self, clock: HostClock, mut events: mpsc::Receiver<Event>) {
        loop {
            // Read tokio's clock before the lease clock. If the thread is paused between the two
            // readings, the sleep below then gets shorter, and not longer.
            let begun = Instant::now();
            let (now, readings) = clock.read();
            if !self.manager.has_cluster() {
                self.pass_region_set(now);
            }
            self.manager.handle_timeout(now);
            let goes_on = self.run_commands(now, readings);
            self.inspection.publish_readiness(self.manager.is_member());
            if !goes_on {
                return;
            }
            let mut deadline = begun + self.manager.next_deadline().since(now);
            if !self.manager.has_cluster() {
                deadline = deadline.min(begun + FORMATION_PAUSE);
            }
            let event = tokio::select! {
                biased;
                event = events.recv() => event,
                () = tokio::time::sleep_until(deadline) => None,
            };
            self.inspection
                .note_lateness(clock.now(), deadline.elapsed());
            if let Some(event) = event {
                // Yield first, so that the answers of several regions are handled as one batch.
                // They arrive at about the same time, in other tasks of this thread.
                tokio::task::yield_now().await;
                let more = std::iter::from_fn(|| events.try_recv().ok());
                for event in std::iter::once(event).chain(more).take(EVENT_BATCH_MAX) {
                    self.handle(clock.now(), event);
                }
            }
        }
    }

    /// Runs the manager's commands. Returns false when the node has left. `readings` are the clock
    /// readings from which `now` was computed.
    fn run_commands(&mut self, now: Time, readings: ClockReadings) -> bool {
        while let Some(command) = self.manager.poll_command() {
            let (actors, calls) = (&mut self.actors, &self.calls);
            match command {
                ManagerCommand::Call(call) => calls.call_region(call),
                ManagerCommand::Host(of, command) => actors.run(now, readings, of, command),
                ManagerCommand::Notify(to, of, epoch, notice) => {
                    calls.notify(to, &of, epoch, notice, actors.address(&of));
                }
                ManagerCommand::Search(id, search) => calls.search(id, actors.with_shapes(search)),
                ManagerCommand::TakeOver(to, of, after, cause) => {
                    calls.take_over(to, of, after, cause);
                }
                ManagerCommand::Forward(to, of, target, done) => {
                    calls.forward(to, &of, &target, done);
                }
                ManagerCommand::Respond(respond) => respond(),
                ManagerCommand::PublishValidities => {
                    actors.publish(now, readings, self.manager.validities());
                }
                ManagerCommand::PublishView => {
                    let answers = self.manager.answers(now);
                    self.inspection.review_format(now, &answers);
                    self.inspection.publish_view(&answers);
                    self.inspection.exchange_revocations(&answers, calls);
                }
                ManagerCommand::Inspect => {
                    let answers = self.manager.answers(now);
                    let mut problems = self.inspection.problems(now, &answers, calls);
                    problems.extend(actors.problems.review());
                    problems.extend(self.inspection.unregistered(now, &answers));
                    self.manager.handle(now, ManagerInput::Inspected(problems));
                    self.manager.handle(now, self.inspection.access());
                    for input in self.inspection.formats() {
                        self.manager.handle(now, input);
                    }
                    self.pass_region_set(now);
                }
                ManagerCommand::Exit => return false,
            }
        }
        true
    }

    fn pass_region_set(&mut self, now: Time) {
        if let Some(known) = self.inspection.region_set() {
            self.manager.handle(now, ManagerInput::RegionSet(known));
        }
        if let Some(hosts) = self.inspection.hosts() {
            self.manager.handle(now, ManagerInput::Hosts(hosts));
        }
    }

    /// Handles an event. A reply is dropped if its requester has stopped waiting.
    fn handle(&mut self, now: Time, event: Event) {
        let manager = &mut self.manager;
        match event {
            Event::Input(input) => manager.handle(now, input),
            Event::Addressed(of, epoch, actor) => self.actors.note_address(&of, epoch, actor),
            Event::Ability(resource, done) => drop(done.send(manager.ability(&resource))),
            Event::Host(of, done) => drop(done.send(self.actors.host(&of))),
            Event::Locate(of, done) => drop(done.send(manager.answers(now).locate(&of))),
            Event::Names(done) => drop(done.send(manager.answers(now).names())),
            Event::Moves(name, done) => {
                drop(done.send(manager.answers(now).moves(name.as_deref())));
            }
            Event::Status(done) => drop(done.send(self.inspection.status(&manager.answers(now)))),
            Event::Revocations(done) => drop(done.send(self.inspection.revocations())),
            Event::Retire(name, done) => {
                manager.retire(&name);
                let _ = done.send(());
            }
            Event::LastHomes(done) => {
                let searches = manager.answers(now).other_homes().into_iter();
                let searches = searches.map(|(name, it)| (name, self.actors.with_shapes(it)));
                let searches: Vec<_> = searches.collect();
                let mut searcher = self.calls.searcher();
                tokio::spawn(erased(async move {
                    let mut last = BTreeSet::new();
                    for (name, search) in searches {
                        if searcher.run(&search).await.is_none() {
                            last.insert(name);
                        }
                    }
                    drop(done.send(Vec::from_iter(last)));
                }));
            }
            Event::Plan(loss, done) => {
                let plan = manager.answers(now).plan(&loss).into_iter();
                let plan = plan.map(|(search, planned)| (self.actors.with_shapes(search), planned));
                let (plan, mut searcher): (Vec<_>, _) = (plan.collect(), self.calls.searcher());
                tokio::spawn(erased(async move {
                    let mut moves = Vec::new();
                    for (search, planned) in plan {
                        if done.is_closed() {
                            return;
                        }
                        moves.push(planned(searcher.run(&search).await));
                    }
                    drop(done.send(moves));
                }));
            }
        }
    }
}
