//! The steps by which a region *settles* after the set of regions has changed. Settling makes the
//! region ready for the next such change (L39).
//!
//! The leader of the region runs a [`Settling`]. It waits until every lease granted under an
//! earlier set has ended, and meanwhile copies the saved states and the scopes of names from the
//! other regions, page by page. In parallel, the node's controller imports the records of keyed
//! actors, and delays [`SettleCommand::Settle`] until that import is complete.
//!
//! The progress is kept in memory only, so a new leader starts the copy again.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::{ConfigVersion, RegionName};

use super::acceptor::{Acceptor, SettleAttempt};
use super::change::CopyCursor;
use super::op::Binding;
use super::recovery::INTERVAL;
use super::time::Time;
use crate::mutations::Mutation;

/// The settling of one region.
#[derive(Debug, Default)]
pub struct Settling {
    /// The current configuration version, and the time at which this replica first saw it.
    adopted: Option<(ConfigVersion, Time)>,
    /// The time at which this leader finished copying from enough regions.
    copied: Option<Time>,
    attempt: Option<SettleAttempt>,
    sources: BTreeMap<RegionName, Source>,
    /// The number given to the most recent `PageCopy`.
    last_copy: u64,
    states: u64,
    next_step: Time,
}

#[derive(Debug)]
struct Source {
    binding: Binding,
    /// The start of the next page; `None` after the last one.
    next: Option<CopyCursor>,
    /// The number of the `PageCopy` that is in progress.
    copy: Option<u64>,
    due: Time,
}

/// A command to the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SettleCommand {
    /// Copy a page, and report the result to [`Settling::handle_copied`] or
    /// [`Settling::handle_failed`].
    Copy(PageCopy),
    /// Propose [`ChangeOp::Settle`](super::ChangeOp::Settle) with this binding.
    Settle(Binding),
}

/// A page to read from another region, and to import into this region's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PageCopy {
    /// Identifies this copy when the driver reports its result.
    pub number: u64,
    /// The other region.
    pub source: RegionName,
    /// The binding for the request that reads the page from the other region.
    pub source_binding: Binding,
    /// The start of the page.
    pub from: CopyCursor,
    /// The binding for the request that imports the page into this region.
    pub own_binding: Binding,
}

impl Settling {
    /// Notes when the region has adopted its set. Followers call this too, so that a new leader
    /// need not wait again.
    pub fn observe(&mut self, now: Time, acceptor: &Acceptor) {
        let version = acceptor.config().map(|it| it.version);
        if self.adopted.map(|(known, _)| known) != version {
            self.adopted = version.zip(Some(now));
        }
    }

    /// Returns the next commands of a leader.
    pub fn advance(&mut self, now: Time, acceptor: &Acceptor) -> Vec<SettleCommand> {
        self.observe(now, acceptor);
        if self.attempt != acceptor.settling() {
            self.begin(now, acceptor);
        }
        let Some(attempt) = self.attempt else {
            return Vec::new();
        };
        let mut commands = Vec::new();
        for (name, source) in &mut self.sources {
            let is_due = source.copy.is_none() && source.due <= now;
            if let Some(from) = source.next.clone().filter(|_| is_due) {
                self.last_copy += 1;
                source.copy = Some(self.last_copy);
                commands.push(SettleCommand::Copy(PageCopy {
                    number: self.last_copy,
                    source: name.clone(),
                    source_binding: source.binding,
                    from,
                    own_binding: attempt.binding,
                }));
            }
        }
        if self.copied.is_none() && self.has_copied(acceptor) {
            self.copied = Some(now);
        }
        if self.next_step <= now {
            self.next_step = now.after(INTERVAL);
            if self.copied.is_some() && self.wait_left(now, acceptor).is_zero() {
                commands.push(SettleCommand::Settle(attempt.binding));
            }
        }
        commands
    }

    /// Records that the page with this `number` is now in this region's log. `states` is the number
    /// of saved states in the page, and `next` is the start of the next page.
    pub fn handle_copied(&mut self, number: u64, states: usize, next: Option<CopyCursor>) {
        if let Some(source) = self.end_copy(number) {
            source.next = next;
            self.states += states as u64;
        }
    }

    /// Handles a copy that was refused, or has no known result.
    pub fn handle_failed(&mut self, now: Time, number: u64) {
        if let Some(source) = self.end_copy(number) {
            source.due = now.after(INTERVAL);
        }
    }

    /// Forgets the progress of the copy. Call it when this replica is not the leader.
    pub fn reset(&mut self) {
        (self.attempt, self.copied) = (None, None);
        self.sources.clear();
    }

    /// Returns when [`Self::advance`] must be called again; `None` if the region has settled.
    pub fn next_deadline(&self) -> Option<Time> {
        self.attempt.map(|_| self.next_step)
    }

    /// Returns the number of states that were read from other regions.
    pub fn states(&self) -> u64 {
        self.states
    }

    /// Returns whether this region and the regions that it has copied completely are a majority of
    /// the current or the previous set.
    pub fn has_copied(&self, acceptor: &Acceptor) -> bool {
        let is_copied = |region: &RegionName| {
            let source = self.sources.get(region);
            acceptor.region() == Some(region) || source.is_some_and(|it| it.next.is_none())
        };
        let mut sets = acceptor.source_sets();
        sets.any(|set| set.has_majority(is_copied))
    }

    /// Returns the time until every lease of the earlier sets has ended.
    pub fn wait_left(&self, now: Time, acceptor: &Acceptor) -> Duration {
        let config = acceptor.config();
        let config = config.filter(|_| !Mutation::SettlesWithoutWaiting.is_planted());
        let wait = config.map_or(Duration::ZERO, |it| it.drift.stretch(it.term_max));
        // If one of two regions is lost, an operator may let the survivor decide alone (L41). So
        // the wait must also cover the leases that the other region renewed under the earlier set.
        // The wait therefore starts after the copy, which proves that the other region has adopted
        // the new set.
        let is_one_of_two = config.is_some_and(|it| it.regions.len() == 2);
        let since = if is_one_of_two && !Mutation::OneOfTwoWaitsAlone.is_planted() {
            self.copied
        } else {
            self.adopted.map(|(_, at)| at)
        };
        wait.saturating_sub(since.map_or(Duration::ZERO, |at| now.since(at)))
    }

    fn begin(&mut self, now: Time, acceptor: &Acceptor) {
        self.reset();
        (self.attempt, self.states, self.next_step) = (acceptor.settling(), 0, now);
        let Some(attempt) = self.attempt else { return };
        let others = acceptor.source_sets().flat_map(|set| &set.regions);
        for (name, group) in others.filter(|(name, _)| acceptor.region() != Some(name)) {
            let source = Source {
                binding: Binding {
                    group: *group,
                    ..attempt.binding
                },
                next: Some(CopyCursor::States(None)),
                copy: None,
                due: now,
            };
            self.sources.insert(name.clone(), source);
        }
    }

    fn end_copy(&mut self, number: u64) -> Option<&mut Source> {
        let mut sources = self.sources.values_mut();
        let source = sources.find(|it| it.copy == Some(number))?;
        source.copy = None;
        Some(source)
    }
}
