//! The state and the steps that the scenarios share: cutting, healing, and waiting for callers.

use std::time::Duration;

use super::checks::{Checks, OUT_OF_REACH, Span};
use super::namespaces::Unsupported;
use super::network::{self, Side};
use super::observed_calls::ObservedCalls;
use crate::testbed::clock::{ms_between, now_ns};
use crate::three_regions::calls::Call;
use crate::three_regions::driver::results;
use crate::three_regions::driver::scenario::QUIET;
use crate::three_regions::driver::steps;
use crate::three_regions::driver::takeover;
use crate::three_regions::driver::testbed::Testbed;
use crate::three_regions::layout::{CALLER, LEASE_SECS, NodePlan};
use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::protocol::Holder;
use crate::three_regions::record::InstanceRecord;
use crate::three_regions::timeline::{Grouped, Millis};

/// How long a cut lasts: longer than two lease terms, so a holder that stays has renewed its lease
/// during the cut.
pub(super) const CUT: Duration = Duration::from_secs(2 * LEASE_SECS + 1);
/// How long the nodes may take to be served again after a cut.
pub(super) const SERVED_WITHIN: Duration = Duration::from_mins(1);

/// The processes and all observations so far.
pub(super) struct Experiment {
    pub(super) testbed: Testbed,
    /// The promises that were broken so far.
    pub(super) broken: Vec<BrokenPromise>,
    /// A line of measurements for each scenario.
    pub(super) figures: Vec<String>,
}

impl Experiment {
    pub(super) fn new(testbed: Testbed) -> Self {
        Self {
            testbed,
            broken: Vec::new(),
            figures: Vec::new(),
        }
    }

    /// Cuts the network, and returns the time.
    pub(super) fn cut(
        &mut self,
        pairs: &[(Side<'_>, Side<'_>)],
        words: &str,
    ) -> Result<u64, BrokenPromise> {
        let cut_ns = now_ns();
        network::cut(&self.testbed.layout, pairs).map_err(failed)?;
        self.testbed.timeline.say(words);
        Ok(cut_ns)
    }

    /// Ends the cut, and returns the time.
    pub(super) fn heal(&mut self, pairs: &[(Side<'_>, Side<'_>)]) -> Result<u64, BrokenPromise> {
        let healed_ns = now_ns();
        network::heal(&self.testbed.layout, pairs).map_err(failed)?;
        self.testbed.timeline.say("the network is whole again");
        Ok(healed_ns)
    }

    /// Cuts the network for more than two lease terms.
    pub(super) async fn cut_for_a_while(
        &mut self,
        pairs: &[(Side<'_>, Side<'_>)],
        words: &str,
    ) -> Result<Span, BrokenPromise> {
        let cut_ns = self.cut(pairs, words)?;
        self.testbed.watch(CUT).await?;
        let healed_ns = self.heal(pairs)?;
        Ok(Span { cut_ns, healed_ns })
    }

    /// Waits until the next holder answers the caller. Then sends the ledger a write with the old
    /// epoch. Returns the new holder, and the time of its first answer.
    pub(super) async fn successor(
        &mut self,
        promise: &'static str,
        before: &Holder,
        since_ns: u64,
    ) -> Result<(Holder, u64), BrokenPromise> {
        let (after, first_ns) = takeover::successor(&mut self.testbed, promise, before).await?;
        self.testbed.timeline.say(format_args!(
            "{CALLER} is answered by {}, epoch {}, {} after that",
            after.node,
            Grouped(after.epoch),
            Millis(ms_between(since_ns, first_ns))
        ));
        steps::write_stale(&mut self.testbed, before).await?;
        Ok((after, first_ns))
    }

    /// Waits until every node is served under this epoch again, and returns the time.
    pub(super) async fn all_served(
        &mut self,
        epoch: u64,
        healed_ns: u64,
    ) -> Result<u64, BrokenPromise> {
        let served = |testbed: &Testbed| {
            let all = testbed.layout.nodes.iter();
            let each =
                all.map(|node| billing_calls(testbed, node).answered_since(epoch, healed_ns));
            each.collect::<Option<Vec<u64>>>()
        };
        let what = format!("an answer under epoch {} to every node", Grouped(epoch));
        let all = |testbed: &Testbed| served(testbed).is_some();
        self.testbed
            .wait_within("heals", &what, SERVED_WITHIN, all)
            .await?;
        let last = served(&self.testbed).and_then(|each| each.into_iter().max());
        let last = last.unwrap_or_else(now_ns);
        self.testbed.timeline.say(format_args!(
            "all nodes are served, {} after that",
            Millis(ms_between(healed_ns, last))
        ));
        // From now on, the holder must stay.
        self.testbed.watch(QUIET).await?;
        Ok(last)
    }

    /// Checks the callers of a holder that has stayed: those that were cut off from it got no
    /// answer, and all others every answer.
    pub(super) fn check_callers(
        &self,
        checks: &mut Checks,
        holder: &Holder,
        is_cut_off: impl Fn(&NodePlan) -> bool,
    ) {
        for node in &self.testbed.layout.nodes {
            let seen = billing_calls(&self.testbed, node);
            if is_cut_off(node) {
                checks.unserved(&node.name, seen);
                checks.failed_only(&node.name, seen, OUT_OF_REACH);
            } else {
                checks.always_served(&node.name, seen, holder.epoch);
            }
        }
    }

    /// Returns the record of the instance with this epoch.
    pub(super) fn instance(&mut self, epoch: u64) -> Result<InstanceRecord, BrokenPromise> {
        let instances = results::read_records(&self.testbed, &mut self.broken);
        let mut found = instances
            .into_iter()
            .filter(|(_, instance)| instance.epoch == epoch);
        // An instance that its supervisor has restarted has the same epoch.
        found
            .next_back()
            .map(|(_, instance)| instance)
            .ok_or_else(|| {
                BrokenPromise::new("one-holder", format!("no instance recorded epoch {epoch}"))
            })
    }

    /// Ends a scenario: every node must be served under `epoch`, the highest one. Prints the
    /// measurements, and keeps them with the broken promises.
    pub(super) fn conclude(
        &mut self,
        mut checks: Checks,
        scenario: &str,
        figures: &str,
        epoch: u64,
    ) {
        for node in &self.testbed.layout.nodes {
            let newest = billing_calls(&self.testbed, node).newest();
            checks.must(newest == Some(epoch), || {
                format!(
                    "{} was last answered under {newest:?}, not under {epoch}",
                    node.name
                )
            });
        }
        let instances = results::read_records(&self.testbed, &mut self.broken);
        let highest = instances
            .into_iter()
            .map(|(_, instance)| instance.epoch)
            .max();
        checks.must(highest == Some(epoch), || {
            format!("epoch {highest:?} began, which should not have after epoch {epoch}")
        });
        self.testbed.timeline.say(figures);
        for (why, count) in &checks.failures {
            self.testbed
                .timeline
                .more(format_args!("{count} calls failed during the cut: {why}"));
        }
        self.figures.push(format!("{scenario:<26} {figures}"));
        self.broken.append(&mut checks.broken);
    }

    /// Starts a scenario, and returns the present holder.
    pub(super) fn heading(&mut self, text: &str) -> Result<Holder, BrokenPromise> {
        self.testbed.timeline.heading(text);
        let holder = takeover::holder(&self.testbed)?;
        self.testbed.observed.interesting = vec![holder.node.clone()];
        Ok(holder)
    }
}

/// The calls of the singleton that this node made.
pub(super) fn billing_calls<'a>(testbed: &'a Testbed, node: &NodePlan) -> ObservedCalls<'a> {
    ObservedCalls(
        testbed
            .reported
            .billing_calls
            .get(&node.name)
            .map_or(&[][..], Vec::as_slice),
    )
}

/// The calls of its region's till that this node made.
pub(super) fn till_calls<'a>(testbed: &'a Testbed, node: &NodePlan) -> ObservedCalls<'a> {
    let till_calls: Option<&Vec<Call>> = testbed.reported.till_calls.get(&node.name);
    ObservedCalls(till_calls.map_or(&[][..], Vec::as_slice))
}

/// Reports that the network could not be changed.
pub(super) fn failed(unsupported: Unsupported) -> BrokenPromise {
    BrokenPromise::new("network", unsupported.0)
}
