//! The requests that send the newest state to the regions, or that fetch the state's bytes from a
//! region.

use super::super::message::{Request, RequestKind, Seq};
use super::super::op::Binding;
use super::super::time::Time;
use super::{NewState, RegionCopy, Saver, SaverCommand};

/// The maximum number of times that the pause between repeated requests to a silent region is
/// doubled.
const DOUBLINGS_MAX: u32 = 4;

impl Saver {
    /// Sends the newest state to each region that lacks it, unless the saver is still waiting for
    /// that region's answer.
    pub(super) fn send_due(&mut self, now: Time) {
        let interval = self.timing.retry_interval();
        let NewState {
            label,
            same,
            state,
            is_loaded,
            ..
        } = &self.newest;
        let mut requests = Vec::new();
        for (region, copy) in &mut self.regions {
            let is_waiting = copy.sent.is_some_and(|(_, at)| at > now);
            if is_waiting || copy.confirmed >= label.version {
                continue;
            }
            let resource = self.resource.clone();
            let known = copy.label.filter(|known| same.contains(known));
            let kind = match known {
                Some(of) => RequestKind::Relabel {
                    resource,
                    label: *label,
                    of,
                },
                None if *is_loaded => RequestKind::Save {
                    resource,
                    label: *label,
                    state: state.clone(),
                },
                None => continue,
            };
            self.last_seq += 1;
            let pause = interval * 2u32.pow(copy.unanswered.min(DOUBLINGS_MAX));
            copy.sent = Some((Seq(self.last_seq), now.after(pause)));
            copy.unanswered += 1;
            requests.push((region.clone(), copy.group, self.last_seq, kind));
        }
        if !is_loaded && self.load_at <= now {
            self.load_at = now.after(interval);
            let has_it = |copy: &RegionCopy| copy.label.is_some_and(|it| self.newest.is(it));
            let sources = self.regions.iter().filter(|(_, copy)| has_it(copy));
            let mut sources: Vec<_> = sources.collect();
            sources.sort_by_key(|(region, _)| **region != self.near);
            if let Some((region, copy)) = sources.get(self.loads % sources.len().max(1)) {
                self.last_seq += 1;
                let kind = RequestKind::Load(self.resource.clone());
                requests.push(((*region).clone(), copy.group, self.last_seq, kind));
            }
            self.loads += 1;
        }
        for (region, group, seq, kind) in requests {
            let config = self.config.version;
            let request = Request {
                binding: Binding { config, group },
                process: self.process,
                seq: Seq(seq),
                kind,
            };
            self.commands
                .push_back(SaverCommand::Send { region, request });
        }
    }
}
