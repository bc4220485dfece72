//! Requests that are due. Each region gets one Renew or List for all its grants, an Accept for
//! each grant that it lacks, and the Releases (L7, L8, L12).

use crate::id::{ConfigVersion, RegionName};

use super::super::message::{Request, RequestKind, Seq};
use super::super::op::Binding;
use super::super::time::Time;
use super::region_progress::SentKind;
use super::{Holder, HolderCommand};
use crate::mutations::Mutation;

impl Holder {
    /// Sends all due requests to all regions.
    pub(super) fn send_due(&mut self, now: Time) {
        self.align_renewals(now);
        let regions: Vec<RegionName> = self.regions.keys().cloned().collect();
        for region in &regions {
            self.send_due_to(now, region);
        }
        let mut next_seq = self.next_seq;
        let take_seq = || {
            next_seq += 1;
            Seq(next_seq)
        };
        let due = self.releases.due(now, self.timing.term, take_seq);
        self.next_seq = next_seq;
        for (region, resource, pending) in due {
            let Some(seq) = pending.seq else { continue };
            let (epoch, highest_ballot) = (pending.epoch, pending.highest_ballot);
            let binding = Binding {
                config: self.config.version,
                group: pending.group,
            };
            let sent_kind = SentKind::Release(resource.clone(), epoch);
            self.regions
                .get_mut(&region)
                .into_iter()
                .for_each(|progress| progress.record_sent(now, seq, sent_kind.clone()));
            let kind = RequestKind::Release {
                resource,
                epoch,
                highest_ballot,
            };
            let request = Request {
                binding,
                process: self.process,
                seq,
                kind,
            };
            self.commands
                .push_back(HolderCommand::Send { region, request });
        }
    }

    /// If a regular renewal is due now in one region, brings forward the renewals that are due soon
    /// in the other regions. The process then wakes only once for all regions.
    fn align_renewals(&mut self, now: Time) {
        let interval = self.timing.renew_interval();
        let is_due = self.regions.values().any(|it| {
            let is_regular = !it.is_list_due && it.renew_interval(now, &self.timing) == interval;
            it.renew_at <= now && is_regular && !it.grants.is_empty()
        });
        for progress in self.regions.values_mut() {
            if is_due && progress.renew_at <= now.after(interval / 2) {
                progress.renew_at = now;
            }
        }
    }

    fn send_due_to(&mut self, now: Time, region: &RegionName) {
        let Some(progress) = self.regions.get_mut(region) else {
            return;
        };
        progress.prune(now, self.timing.term);
        let renew_interval = progress.renew_interval(now, &self.timing);
        let mut has_grants = false;
        let mut accepts = Vec::new();
        for (resource, lease) in self.leases.iter_mut().filter(|(_, lease)| !lease.expired) {
            let is_granted = progress.has(resource, lease.epoch());
            let Some(ack) = lease.acks.get_mut(region) else {
                continue;
            };
            has_grants |= is_granted;
            if !is_granted && ack.accept_at <= now {
                ack.accept_at = now.after(renew_interval);
                lease.asked.insert(region.clone());
                accepts.push((resource.clone(), lease.terms));
            }
        }
        if has_grants && progress.renew_at <= now {
            progress.renew_at = now.after(renew_interval);
            // An attempt in progress changes the grants, so the digest of a Renew would rarely
            // match, and a List would have to follow. Sending the List at once saves that round
            // trip (L7).
            let (sent_kind, kind) = if progress.is_list_due || !self.attempts.is_empty() {
                (SentKind::List, RequestKind::List)
            } else {
                (SentKind::Renew, RequestKind::Renew)
            };
            self.send(now, region, sent_kind, kind);
        }
        for (resource, terms) in accepts {
            let sent_kind = SentKind::Accept(resource.clone(), terms.epoch);
            self.send(
                now,
                region,
                sent_kind,
                RequestKind::Accept { resource, terms },
            );
        }
    }

    /// Sends the current configuration to a region that uses the older version `theirs`, unless
    /// that is still its local configuration (L40).
    pub(super) fn send_config(&mut self, now: Time, region: &RegionName, theirs: ConfigVersion) {
        let is_told = theirs >= ConfigVersion::FIRST && !Mutation::KeepsItsSet.is_planted();
        let progress = self.regions.get_mut(region);
        if let Some(progress) = progress.filter(|it| is_told && it.config_at <= now) {
            progress.config_at = now.after(self.timing.retry_interval());
            let kind = RequestKind::ActivateConfig(self.config.clone());
            self.send(now, region, SentKind::Config, kind);
        }
    }

    fn send(&mut self, now: Time, region: &RegionName, sent_kind: SentKind, kind: RequestKind) {
        let Some(request) = self.request(region, kind) else {
            return;
        };
        if let Some(progress) = self.regions.get_mut(region) {
            progress.record_sent(now, request.seq, sent_kind);
        }
        self.commands.push_back(HolderCommand::Send {
            region: region.clone(),
            request,
        });
    }
}
