//! The part of the regions and the nodes in a change: they hear of a set, settle, and end.

use quorate_protocol::controller::{ControllerCommand, Role, completed_removal};
use quorate_protocol::id::{ConfigVersion, RegionName};
use quorate_protocol::lease::{
    ChangeDecision, ChangeOp, ChangeReply, ChangeRequest, CopyCursor, CopyPage, OpKind, PageCopy,
    RegionSet, majority,
};

use super::super::controller::{leader_of, settle};
use super::changes::ChangeEvent;
use super::{Step, TERM, World};

impl World {
    pub(super) fn lead(&mut self, region: usize) -> Step {
        if self.regions[region].is_gone {
            return Ok(());
        }
        let pause = self.dice.within(10, 60);
        self.change_after(pause, ChangeEvent::Lead(region));
        if self.regions[region].truth.recovery().is_some() {
            self.recover(region)?;
        }
        let (at, mut commands) = (self.regions[region].leader, Vec::new());
        let replicas = self.regions[region].replicas.iter_mut().enumerate();
        for (index, replica) in replicas.filter(|(_, it)| it.up) {
            let now = replica.clock.shows(self.now);
            let mut view = leader_of(&replica.acceptor);
            if index != at {
                view.role = Role::Follower { leader: None };
            }
            commands.extend(settle(&mut replica.settling, now, &view, &replica.acceptor));
        }
        let leader = (at, self.regions[region].replicas[at].restarts);
        for command in commands {
            match command {
                ControllerCommand::Copy(copy) => {
                    let (page, delay) = (self.read_page(&copy), self.delay());
                    let import = ChangeEvent::Import {
                        region,
                        leader,
                        copy,
                        page,
                    };
                    self.change_after(delay, import);
                }
                ControllerCommand::Settle(binding) if self.regions[region].has_quorum() => {
                    self.append_change(region, binding, ChangeOp::Settle)?;
                }
                ControllerCommand::Settle(_) => {}
                other => panic!("{other:?}"),
            }
        }
        Ok(())
    }

    fn read_page(&mut self, copy: &PageCopy) -> Option<(CopyPage, Option<CopyCursor>)> {
        let (source, now) = (self.live_group(&copy.source)?, self.now);
        let replica = self.answering(source)?;
        let request = ChangeRequest::Copy(copy.source_binding, copy.from.clone());
        let now = replica.clock.shows(now);
        match replica
            .apply_times
            .decide_change(&replica.acceptor, now, request)
        {
            ChangeDecision::Answer(ChangeReply::Page(page, next)) => Some((page, next)),
            _ => None,
        }
    }

    pub(super) fn import(
        &mut self,
        region: usize,
        (at, restarts): (usize, u64),
        copy: &PageCopy,
        page: Option<(CopyPage, Option<CopyCursor>)>,
    ) -> Step {
        let mut copied = None;
        if let Some((page, next)) = page.filter(|_| self.regions[region].has_quorum())
            && self.append_change(region, copy.own_binding, ChangeOp::Import(page))?
        {
            copied = Some((0, next));
        }
        let replica = &mut self.regions[region].replicas[at];
        if replica.restarts == restarts {
            let now = replica.clock.shows(self.now);
            replica.settling.handle_copied(now, copy.number, copied);
        }
        Ok(())
    }

    /// Lets a region follow the newest set, once in a lease term, as its formation does.
    pub(super) fn poll(&mut self, region: usize) -> Step {
        if self.regions[region].is_gone {
            return Ok(());
        }
        self.change_after(TERM.as_millis() as u64, ChangeEvent::Poll(region));
        let (newest, own) = (self.config.clone(), &self.regions[region]);
        let Some(report) = own.truth.report().filter(|_| own.has_quorum()) else {
            return Ok(());
        };
        if own.truth.is_removed() {
            let others = self.regions.iter();
            let others = others.filter(|it| !it.is_gone && it.name != own.name);
            let reports = others.filter_map(|it| Some((it.name.clone(), it.truth.report()?)));
            if completed_removal(&own.truth, &reports.collect()).is_some() {
                self.end_region(region);
            }
            return Ok(());
        }
        let follows = if report.has_joined {
            report.current.version >= ConfigVersion::FIRST && report.current != newest
        } else {
            // The others have gone on without this new region, so it recovers.
            let (count, names) = (newest.regions.len(), newest.regions.keys());
            let using = names.filter(|it| self.uses(it, &newest)).count();
            newest.regions.get(&own.name) == Some(&report.group)
                && using >= majority(count).min(count - 1)
        };
        if follows {
            self.append_op(region, OpKind::ActivateConfig(newest))?;
        }
        Ok(())
    }

    fn uses(&self, name: &RegionName, set: &RegionSet) -> bool {
        let report = self.live_group(name);
        let report = report.and_then(|at| self.regions[at].truth.report());
        report.is_some_and(|it| it.uses(name, set))
    }

    pub(super) fn inform(&mut self, node: usize) -> Step {
        let pause = self
            .dice
            .within(100, if self.has_faults { 4_000 } else { 250 });
        self.change_after(pause, ChangeEvent::Inform(node));
        let (now, newest) = (self.nodes[node].clock.shows(self.now), self.config.clone());
        let is_paused = self.nodes[node].paused;
        let Some(running) = self.running(node).filter(|_| !is_paused) else {
            return Ok(());
        };
        running.holder.adopt_config(now, newest);
        // Only a lost region may have the start state (L35).
        let mut savers = running.savers.values();
        if savers.any(|it| it.saver.is_state_unreachable()) {
            self.hand_off(node);
        }
        self.wake(node)
    }
}
