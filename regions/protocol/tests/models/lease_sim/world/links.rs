//! Links: each message is delayed, and may be lost or doubled.

use quorate_protocol::id::RegionName;
use quorate_protocol::lease::{Answer, Request, RequestKind};

use super::super::node::Machine;
use super::{Caller, Event, MS, Step, World};

impl World {
    pub(super) fn send(
        &mut self,
        node: usize,
        machine: &Machine,
        region: &RegionName,
        request: &Request,
    ) -> Step {
        let Some(at) = self.find_group(region) else {
            return Ok(());
        };
        let process = request.process;
        if let RequestKind::Release {
            resource, epoch, ..
        } = &request.kind
        {
            self.check_stopped_before_release(node, resource, *epoch)?;
        }
        let caller = Caller {
            node,
            process,
            machine: machine.clone(),
            sent: self.nodes[node].clock.shows(self.now),
        };
        if self.to_cut.contains(&(node, at)) {
            return Ok(());
        }
        for delay in self.journey(node, at) {
            let (caller, request) = (caller.clone(), request.clone());
            self.after(
                delay,
                Event::ToRegion {
                    region: at,
                    caller,
                    request,
                },
            );
        }
        Ok(())
    }

    pub(super) fn reply(&mut self, region: usize, caller: &Caller, answer: &Answer) {
        let node = caller.node;
        if self.from_cut.contains(&(node, region)) {
            return;
        }
        for delay in self.journey(node, region) {
            let (caller, answer) = (caller.clone(), answer.clone());
            self.after(
                delay,
                Event::ToNode {
                    node,
                    region,
                    caller,
                    answer,
                },
            );
        }
    }

    /// Returns the delay of each copy of a message. There are none, one or two copies.
    pub(super) fn journey(&mut self, node: usize, region: usize) -> Vec<u64> {
        let near = self.nodes[node].region == region;
        let copies = match self.dice.within(0, 100) {
            0..=2 if self.has_faults => 0,
            3..=5 if self.has_faults => 2,
            _ => 1,
        };
        let mut delays = Vec::new();
        for _ in 0..copies {
            let slow = self.has_faults && self.dice.percent(5);
            let ms = if slow {
                (10, 1_200)
            } else if near {
                (0, 3)
            } else {
                (5, 40)
            };
            delays.push(self.dice.within(ms.0, ms.1) * MS + self.dice.within(0, MS));
        }
        delays
    }
}
