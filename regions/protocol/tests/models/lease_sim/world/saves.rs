//! Singletons that save their state: each instance saves new states, crashes and starts again.

use quorate_protocol::id::{ProcessId, RegionName, ResourceId};
use quorate_protocol::lease::{
    Answer, Op, OpKind, Outcome, Refusal, Reply, Saver, SaverCommand, State, Time,
};

use super::super::node::{Instance, Machine, Process, StatefulActor};
use super::{Event, MS, Step, TIMING, World};

/// Whether the singleton saves its state.
fn is_stateful(resource: &ResourceId) -> bool {
    ["billing", "local"].contains(&resource.name.as_str())
}

fn encode(state: u32) -> Option<State> {
    (state > 0).then(|| State {
        shape: 0,
        bytes: state.to_le_bytes().to_vec().into(),
    })
}

fn decode(state: Option<&State>) -> u32 {
    let bytes = state.map(|state| state.bytes[..].try_into().expect("a state has 4 bytes"));
    bytes.map_or(0, u32::from_le_bytes)
}

impl Process {
    /// Whether the lease under which the saver works is valid.
    fn is_valid(&self, now: Time, resource: &ResourceId, saver: &Saver) -> bool {
        let validity = self.holder.validity(resource);
        validity.is_some_and(|it| it.epoch == saver.epoch() && it.is_valid(now))
    }

    pub(super) fn saver_answered(
        &mut self,
        now: Time,
        resource: &ResourceId,
        region: &RegionName,
        answer: Answer,
    ) {
        if let Reply::Outcome(Outcome::Refused(Refusal::OutdatedConfig(newer))) = &answer.reply {
            self.holder.adopt_config(now, (**newer).clone());
        }
        if let Some(mut actor) = self.savers.remove(resource) {
            let is_valid = self.is_valid(now, resource, &actor.saver);
            actor.saver.handle_answer(now, is_valid, region, answer);
            self.savers.insert(resource.clone(), actor);
        }
    }

    pub(super) fn savers_timeout(&mut self, now: Time) {
        let mut savers = std::mem::take(&mut self.savers);
        for (resource, actor) in &mut savers {
            let is_valid = self.is_valid(now, resource, &actor.saver);
            actor.saver.adopt_config(now, self.holder.config());
            actor.saver.handle_timeout(now, is_valid);
        }
        self.savers = savers;
    }
}

impl World {
    /// Loads the state for a lease that was just won.
    pub(super) fn begin_load(&mut self, node: usize, resource: &ResourceId) {
        let now = self.nodes[node].clock.shows(self.now);
        let near = self.regions[self.nodes[node].region].name.clone();
        let Some(running) = self.running(node) else {
            return;
        };
        let won = running
            .won
            .remove(resource)
            .expect("a won attempt came before");
        if is_stateful(resource) {
            let saver = Saver::new(now, running.id, &near, TIMING, &won);
            let instance = None;
            let actor = StatefulActor { saver, instance };
            running.savers.insert(resource.clone(), actor);
        }
    }

    /// Runs one command of a saver of this node. Returns false if there is none.
    pub(super) fn run_saver_command(&mut self, node: usize) -> Result<bool, super::Violation> {
        let Some(running) = self.running(node) else {
            return Ok(false);
        };
        let process = running.id;
        let mut savers = running.savers.iter_mut();
        let command = savers.find_map(|(resource, actor)| {
            let command = actor.saver.poll_command()?;
            Some((resource.clone(), command))
        });
        let Some((resource, command)) = command else {
            return Ok(false);
        };
        match command {
            SaverCommand::Send { region, request } => {
                self.send(node, &Machine::Saver(resource), &region, &request)?;
            }
            SaverCommand::Loaded(state) => {
                let state = decode(state.as_ref());
                let number = self.checked(|states| states.start(&resource, state))?;
                self.set_instance(node, &resource, |instance| {
                    *instance = Some(Instance {
                        number,
                        state,
                        saving: Vec::new(),
                    });
                });
                self.plan_save(node, process, &resource, number);
            }
            SaverCommand::Saved(version) => {
                let mut saved = None;
                self.set_instance(node, &resource, |instance| {
                    // An instance that has crashed hears nothing any more.
                    let Some(instance) = instance else { return };
                    if let Some((_, state)) = instance
                        .saving
                        .extract_if(.., |(own, _)| *own <= version)
                        .last()
                    {
                        saved = Some((instance.number, state, instance.saving.is_empty()));
                    }
                });
                if let Some((number, state, is_last)) = saved {
                    self.checked(|states| states.acknowledge(&resource, number, state))?;
                    if is_last {
                        self.plan_save(node, process, &resource, number);
                    }
                }
            }
            SaverCommand::Failed(..) => {
                let now = self.nodes[node].clock.shows(self.now);
                let running = self.running(node).expect("it runs");
                let actor = running.savers.get_mut(&resource).expect("it has a saver");
                actor.instance = None;
                actor.saver.restart(now);
            }
        }
        Ok(true)
    }

    fn set_instance(
        &mut self,
        node: usize,
        resource: &ResourceId,
        change: impl FnOnce(&mut Option<Instance>),
    ) {
        let running = self.running(node);
        let actor = running.and_then(|running| running.savers.get_mut(resource));
        change(&mut actor.expect("its saver has just spoken").instance);
    }

    fn checked<T>(
        &mut self,
        check: impl FnOnce(
            &mut super::super::saved_states::SavedStates,
        ) -> Result<T, (&'static str, String)>,
    ) -> Result<T, super::Violation> {
        check(&mut self.checker.states).map_err(|(invariant, detail)| super::Violation {
            invariant,
            at: self.now,
            detail,
        })
    }

    fn plan_save(&mut self, node: usize, process: ProcessId, resource: &ResourceId, number: u64) {
        let resource = resource.clone();
        let delay = self.dice.within(1, 600) * MS;
        let is_crash = self.has_faults && self.dice.percent(20);
        let event = if is_crash {
            Event::Crash {
                node,
                process,
                resource,
                number,
            }
        } else {
            Event::Save {
                node,
                process,
                resource,
                number,
            }
        };
        self.after(delay, event);
    }

    /// Returns the actor if this instance still runs there.
    fn instance(
        &mut self,
        node: usize,
        process: ProcessId,
        resource: &ResourceId,
        number: u64,
    ) -> Option<&mut StatefulActor> {
        let running = self.running(node).filter(|running| running.id == process)?;
        let actor = running.savers.get_mut(resource)?;
        let is_running = actor
            .instance
            .as_ref()
            .is_some_and(|it| it.number == number);
        is_running.then_some(actor)
    }

    /// The instance saves its next state. It may crash before it hears of the result.
    pub(super) fn save(
        &mut self,
        node: usize,
        process: ProcessId,
        resource: &ResourceId,
        number: u64,
    ) -> Step {
        let now = self.nodes[node].clock.shows(self.now);
        let is_paused = self.nodes[node].paused;
        let Some(actor) = self.instance(node, process, resource, number) else {
            return Ok(());
        };
        let mut state = actor.instance.as_ref().expect("it runs").state;
        if is_paused {
            self.plan_save(node, process, resource, number);
            return Ok(());
        }
        // Now and then several saves are under way, as those of a busy actor are.
        for _ in 0..[1, 1, 3][state as usize % 3] {
            state = self.checker.states.create(state);
            let actor = self
                .instance(node, process, resource, number)
                .expect("it runs");
            let version = actor.saver.save(now, encode(state));
            if let Some(instance) = &mut actor.instance {
                instance.state = state;
                instance.saving.push((version, state));
            }
        }
        if self.has_faults && self.dice.percent(20) {
            let delay = self.dice.within(0, 100) * MS;
            let resource = resource.clone();
            self.after(
                delay,
                Event::Crash {
                    node,
                    process,
                    resource,
                    number,
                },
            );
        }
        self.drive(node)
    }

    /// The instance ends, and the actor starts again under the same lease.
    pub(super) fn crash(
        &mut self,
        node: usize,
        process: ProcessId,
        resource: &ResourceId,
        number: u64,
    ) -> Step {
        let now = self.nodes[node].clock.shows(self.now);
        if let Some(actor) = self.instance(node, process, resource, number) {
            actor.instance = None;
            actor.saver.restart(now);
        }
        self.drive(node)
    }

    /// Checks the states that a region has after an entry.
    pub(super) fn check_states(&mut self, region: usize, ops: &[Op], outcomes: &[Outcome]) -> Step {
        for (op, outcome) in ops.iter().zip(outcomes) {
            let (OpKind::Save { resource, .. } | OpKind::Relabel { resource, .. }) = &op.kind
            else {
                continue;
            };
            if let Outcome::Saved(Some(_)) = outcome
                && let Some(saved) = self.regions[region].truth.saved(resource)
            {
                let (label, state) = (saved.label, decode(saved.state.as_ref()));
                self.checked(|states| states.stored(region, resource, label, state))?;
            }
        }
        Ok(())
    }

    /// Checks I17: after the faults have ended, every instance has its state.
    pub(super) fn check_every_state_is_loaded(&self) -> Step {
        for node in &self.nodes {
            let savers = node.running.iter().flat_map(|running| &running.savers);
            for (resource, actor) in savers {
                if actor.instance.is_none() {
                    return self.fail("I17", format!("{resource} never got its state"));
                }
            }
        }
        Ok(())
    }
}
