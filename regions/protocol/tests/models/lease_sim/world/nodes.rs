//! Nodes: the driver, which only runs the commands of the state machines.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_protocol::id::{Epoch, ProcessId, RegionName, ResourceId, ResourceName};
use quorate_protocol::lease::{
    Answer, AttemptResult, Candidate, CandidateCommand, Holder, HolderCommand, RegionSet,
};
use quorate_protocol::placement::{EligibleNode, rank_delay};

use super::super::node::{Actor, Machine, Node, Process};
use super::{Caller, Event, MS, Step, TERM, TIMING, World};

impl World {
    pub(super) fn restart(&mut self, at: usize) {
        self.processes += 1;
        let process = ProcessId(self.processes * 1_000 + at as u128);
        let now = self.nodes[at].clock.shows(self.now);
        // Some nodes start with only their region's own configuration, and get the common one from
        // it.
        let region = self.nodes[at].region;
        let config = if let Some(first) = self.first.as_ref() {
            first.clone()
        } else if self.dice.percent(30) {
            let name = self.regions[region].name.clone();
            let group = self.config.regions[&name];
            RegionSet::local(name, group, self.config.drift, self.config.term_max)
        } else {
            self.config.clone()
        };
        let holder = Holder::new(process, TIMING, config, now);
        let (candidates, actors) = (BTreeMap::new(), BTreeMap::new());
        let running = Process {
            id: process,
            holder,
            candidates,
            actors,
            won: BTreeMap::new(),
            savers: BTreeMap::new(),
            timer: 0,
        };
        self.nodes[at].running = Some(running);
        self.nodes[at].inbox.clear();
        for resource in self.wanted(at) {
            let candidate = Candidate::new(process, resource.clone(), TIMING, Duration::ZERO);
            self.running(at)
                .map(|running| running.candidates.insert(resource.clone(), candidate));
            let delay = self.dice.within(1, 200) * MS;
            self.after(
                delay,
                Event::Try {
                    node: at,
                    process,
                    resource,
                },
            );
        }
    }

    /// Returns all resources that a node tries to win.
    pub(super) fn wanted(&self, node: usize) -> Vec<ResourceId> {
        let region = &self.regions[self.nodes[node].region].name;
        let mut wanted = Self::globals();
        if self.plan.replaced == Some(self.nodes[node].region) {
            // As long as the old group answers, nothing keeps its own singletons from running
            // twice.
            return wanted;
        }
        // A region's own leases end with its removal.
        if self.plan.changes.is_none() {
            wanted.push(ResourceId::membership(
                region.clone(),
                &self.nodes[node].name,
            ));
            wanted.push(ResourceId::regional(
                region.clone(),
                ResourceName::new("local").unwrap(),
            ));
        }
        if self.plan.scopes_differ {
            wanted.push(match node % 2 {
                0 => ResourceId::global(disputed_name()),
                _ => ResourceId::regional(region.clone(), disputed_name()),
            });
        }
        wanted
    }

    pub(super) fn globals() -> Vec<ResourceId> {
        let name = |text: &str| ResourceId::global(ResourceName::new(text).unwrap());
        vec![name("billing"), name("audit")]
    }

    pub(super) fn attempt(
        &mut self,
        node: usize,
        process: ProcessId,
        resource: &ResourceId,
    ) -> Step {
        let (now, entropy) = (self.nodes[node].clock.shows(self.now), self.dice.any());
        let paused = self.nodes[node].paused;
        let promised = self.regions[(entropy >> 8) as usize % self.regions.len()]
            .truth
            .promised(resource);
        let hint = promised.0.checked_sub((entropy >> 16) % 5).map(Epoch);
        let Some(running) = self.running(node).filter(|running| running.id == process) else {
            return Ok(());
        };
        let begun = if paused {
            None
        } else {
            running.holder.begin_attempt(now, resource).ok()
        };
        if let Some((used, candidate)) = begun.zip(running.candidates.get_mut(resource)) {
            // Some attempts skip their Prepare, on a hint that may be outdated or wrong (L43).
            let follows = hint.filter(|_| entropy.is_multiple_of(4));
            candidate.start_after(now, running.holder.config(), used, entropy, follows);
            self.drive(node)
        } else {
            let resource = resource.clone();
            self.after(
                TERM.as_nanos() as u64 / 4,
                Event::Try {
                    node,
                    process,
                    resource,
                },
            );
            Ok(())
        }
    }

    pub(super) fn answered(
        &mut self,
        node: usize,
        region: usize,
        caller: Caller,
        answer: Answer,
    ) -> Step {
        let name = self.regions[region].name.clone();
        if self.nodes[node].paused {
            self.nodes[node]
                .inbox
                .push((caller.process, name, caller.machine, answer));
            return Ok(());
        }
        self.take(node, caller.process, &name, &caller.machine, answer);
        self.drive(node)
    }

    pub(super) fn take(
        &mut self,
        node: usize,
        process: ProcessId,
        region: &RegionName,
        machine: &Machine,
        answer: Answer,
    ) {
        let now = self.nodes[node].clock.shows(self.now);
        let Some(running) = self.running(node).filter(|running| running.id == process) else {
            return;
        };
        match machine {
            Machine::Holder => running.holder.handle_answer(now, region, answer),
            Machine::Saver(resource) => running.saver_answered(now, resource, region, answer),
            Machine::Candidate(resource) => {
                if let Some(candidate) = running.candidates.get_mut(resource) {
                    candidate.handle_answer(now, region, answer);
                }
            }
        }
    }

    pub(super) fn wake(&mut self, node: usize) -> Step {
        let now = self.nodes[node].clock.shows(self.now);
        if let Some(running) = self.running(node) {
            running.holder.handle_timeout(now);
            running.savers_timeout(now);
            running
                .candidates
                .values_mut()
                .for_each(|candidate| candidate.handle_timeout(now));
        }
        self.drive(node)
    }

    /// Runs all commands of a node, copies the validity cells and sets the timer.
    pub(super) fn drive(&mut self, node: usize) -> Step {
        loop {
            let Some(running) = self.running(node) else {
                return Ok(());
            };
            let process = running.id;
            if let Some(command) = running.holder.poll_command() {
                self.copy_cells(node)?;
                self.hold(node, process, command)?;
                continue;
            }
            let polled = running
                .candidates
                .iter_mut()
                .find_map(|(resource, candidate)| {
                    candidate
                        .poll_command()
                        .map(|command| (resource.clone(), command))
                });
            match polled {
                None if self.run_saver_command(node)? => {}
                None => break,
                Some((resource, CandidateCommand::Send { region, request })) => {
                    self.send(node, &Machine::Candidate(resource), &region, &request)?;
                }
                Some((resource, CandidateCommand::Finished(ended))) => {
                    self.ended(node, process, resource, ended);
                }
            }
        }
        self.copy_cells(node)?;
        let clock = self.nodes[node].clock;
        let Some(running) = self.running(node) else {
            return Ok(());
        };
        running.timer += 1;
        let (process, token) = (running.id, running.timer);
        let candidates = running
            .candidates
            .values()
            .filter_map(Candidate::next_deadline);
        let savers = running.savers.values();
        let savers = savers.filter_map(|actor| actor.saver.next_deadline());
        if let Some(next) = running
            .holder
            .next_deadline()
            .into_iter()
            .chain(candidates)
            .chain(savers)
            .min()
        {
            let at = clock.when(next).max(self.now + 1);
            self.at(
                at,
                Event::Timer {
                    node,
                    process,
                    token,
                },
            );
        }
        Ok(())
    }

    pub(super) fn ended(
        &mut self,
        node: usize,
        process: ProcessId,
        resource: ResourceId,
        ended: AttemptResult,
    ) {
        let clock = self.nodes[node].clock;
        let now = clock.shows(self.now);
        let wait = match &ended {
            AttemptResult::Lost(lost) => lost.retry_after + self.rank_delay(node, &resource),
            AttemptResult::Won(_) => TERM,
        };
        let Some(running) = self.running(node) else {
            return;
        };
        if let AttemptResult::Won(won) = &ended {
            running.won.insert(resource.clone(), won.clone());
        }
        running.holder.attempt_ended(now, ended);
        let at = clock.later(self.now, wait);
        self.at(
            at,
            Event::Try {
                node,
                process,
                resource,
            },
        );
    }

    /// Returns how long a node lets better nodes try first. Its member table may lack any of them.
    fn rank_delay(&mut self, node: usize, resource: &ResourceId) -> Duration {
        let homes: Vec<_> = self.regions[..self.plan.regions]
            .iter()
            .map(|region| region.name.clone())
            .collect();
        let mut eligible = Vec::new();
        for other in 0..self.nodes.len() {
            let is_known = other == node || self.dice.percent(70);
            if is_known && self.wanted(other).contains(resource) {
                let Node { name, region, .. } = &self.nodes[other];
                eligible.push(EligibleNode {
                    process: ProcessId(other as u128),
                    region: homes[*region].clone(),
                    name: name.clone(),
                    weight: 1,
                });
            }
        }
        let (own, entropy) = (ProcessId(node as u128), self.dice.any());
        rank_delay(resource, &homes, &eligible, own, None, &TIMING, entropy)
            .expect("a node tries only for resources that it may hold")
    }

    pub(super) fn hold(&mut self, node: usize, process: ProcessId, command: HolderCommand) -> Step {
        match command {
            HolderCommand::Send { region, request } => {
                self.send(node, &Machine::Holder, &region, &request)
            }
            HolderCommand::Acquired { resource, validity } => {
                let won = &self.running(node).expect("it runs").won[&resource];
                let quorum = won.config.quorum(&resource);
                self.checker
                    .acquired(self.now, &resource, (validity.epoch, process), quorum)?;
                let actor = Actor {
                    epoch: validity.epoch,
                    until: validity.until,
                    stopping: false,
                };
                self.has_longer_instance = true;
                let before = self
                    .running(node)
                    .and_then(|running| running.actors.insert(resource.clone(), actor));
                if before.is_some() {
                    return self.fail("I3", format!("{resource} started twice at node {node}"));
                }
                self.begin_load(node, &resource);
                Ok(())
            }
            HolderCommand::Expired { resource, epoch } => {
                if self.plan.changes.is_some_and(|it| it.is_quiet) {
                    return self.fail("I20", format!("{resource} has expired at node {node}"));
                }
                // Aborting the actor takes a part of the stop budget.
                let clock = self.nodes[node].clock;
                let spent =
                    Duration::from_nanos(self.dice.within(0, TIMING.stop_budget.as_nanos() as u64));
                let at = clock.later(self.now, spent);
                self.at(
                    at,
                    Event::Stopped {
                        node,
                        process,
                        resource,
                        epoch,
                    },
                );
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Copies the validities to the cells. Checks I3: an expired cell never becomes valid again.
    pub(super) fn copy_cells(&mut self, node: usize) -> Step {
        let now = self.nodes[node].clock.shows(self.now);
        let Some(running) = self.running(node) else {
            return Ok(());
        };
        let (mut gap, mut is_longer) = (None, false);
        for (resource, validity) in running.holder.validities() {
            let Some(actor) = running.actors.get_mut(resource) else {
                continue;
            };
            if actor.epoch == validity.epoch {
                if validity.until > actor.until && now >= actor.until {
                    gap = Some(format!(
                        "{resource} epoch {} at node {node} went on after a gap",
                        actor.epoch
                    ));
                }
                is_longer |= validity.until > actor.until;
                actor.until = validity.until;
            }
        }
        self.has_longer_instance |= is_longer;
        gap.map_or(Ok(()), |detail| self.fail("I3", detail))
    }

    pub(super) fn stopped(
        &mut self,
        node: usize,
        process: ProcessId,
        resource: &ResourceId,
        epoch: Epoch,
    ) -> Step {
        if self.nodes[node].paused {
            let resource = resource.clone();
            self.after(
                10 * MS,
                Event::Stopped {
                    node,
                    process,
                    resource,
                    epoch,
                },
            );
            return Ok(());
        }
        let now = self.nodes[node].clock.shows(self.now);
        let Some(running) = self.running(node).filter(|running| running.id == process) else {
            return Ok(());
        };
        if running
            .actors
            .get(resource)
            .is_some_and(|actor| actor.epoch == epoch)
        {
            running.actors.remove(resource);
            running.savers.remove(resource);
        }
        running.holder.release(now, resource, epoch);
        self.drive(node)
    }

    pub(super) fn resume(&mut self, node: usize) -> Step {
        if !std::mem::take(&mut self.nodes[node].paused) {
            return Ok(());
        }
        let late_first = self.dice.percent(50);
        if late_first {
            self.wake(node)?;
        }
        for (process, region, machine, answer) in std::mem::take(&mut self.nodes[node].inbox) {
            self.take(node, process, &region, &machine, answer);
            self.drive(node)?;
        }
        self.wake(node)
    }
}

/// Returns the name whose scope the files may disagree about.
pub(super) fn disputed_name() -> ResourceName {
    ResourceName::new("torn").unwrap()
}
