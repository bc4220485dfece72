//! [`OutboxRoom`]: decides whether an outbox takes a further message (D10). Pure code.

use std::collections::BTreeMap;

use super::unsent::{Destination, UnsentMessage};

/// The ordinary limit on a sender's unsent messages. The courier has all of them in memory.
const ORDINARY_MAX: Amount = Amount(16_384, 16 << 20);
/// Beyond the ordinary limit, a message is still accepted if its receiver's messages stay within
/// `SMALL_LANE_MAX`, and the total stays within `WITH_SMALL_LANES_MAX`.
const SMALL_LANE_MAX: Amount = Amount(1_024, 1 << 20);
const WITH_SMALL_LANES_MAX: Amount = Amount(32_768, 32 << 20);
/// A second reserve, for sends by a method that handles a durable message. The first limit applies
/// to each method of each receiver, so that requests cannot take the room of answers. The second
/// limit applies to the total.
const DRAINING_METHOD_MAX: Amount = Amount(24_576, 24 << 20);
const WITH_DRAINING_MAX: Amount = Amount(49_152, 48 << 20);

/// The messages of one sender, by their receivers and methods.
#[derive(Default)]
pub(super) struct OutboxRoom {
    total: Amount,
    lanes: BTreeMap<Destination, Vec<(String, Amount)>>,
}

/// A number of messages, and their bytes.
#[derive(Clone, Copy, Default)]
struct Amount(usize, usize);

impl OutboxRoom {
    pub(super) fn is_empty(&self) -> bool {
        self.lanes.is_empty()
    }

    /// Returns whether the outbox has room for this message. `drains` says that the same save
    /// handles a durable message, and so frees room in another outbox.
    pub(super) fn takes(&self, unsent: &UnsentMessage, drains: bool) -> bool {
        let fits = |used: Amount, max: Amount| used.0 < max.0 && used.1 + unsent.size() <= max.1;
        let in_lane = |method: Option<&String>| {
            let all = self.lanes.get(&receiver(unsent)).into_iter().flatten();
            all.filter(|(name, _)| method.is_none_or(|it| it == name))
                .fold(Amount::default(), |sum, (_, it)| {
                    Amount(sum.0 + it.0, sum.1 + it.1)
                })
        };
        fits(self.total, ORDINARY_MAX)
            || (fits(self.total, WITH_SMALL_LANES_MAX) && fits(in_lane(None), SMALL_LANE_MAX))
            || (drains
                && fits(self.total, WITH_DRAINING_MAX)
                && fits(in_lane(Some(&unsent.message.method)), DRAINING_METHOD_MAX))
    }

    pub(super) fn add(&mut self, unsent: &UnsentMessage) {
        self.change(unsent, |it| Amount(it.0 + 1, it.1 + unsent.size()));
    }

    pub(super) fn remove(&mut self, unsent: &UnsentMessage) {
        self.change(unsent, |it| Amount(it.0 - 1, it.1 - unsent.size()));
    }

    fn change(&mut self, unsent: &UnsentMessage, change: impl Fn(Amount) -> Amount) {
        self.total = change(self.total);
        let method = &unsent.message.method;
        let lane = self.lanes.entry(receiver(unsent)).or_default();
        match lane.iter_mut().find(|(name, _)| name == method) {
            Some((_, amount)) => *amount = change(*amount),
            None => lane.push((method.clone(), change(Amount::default()))),
        }
        lane.retain(|(_, amount)| amount.0 > 0);
        if lane.is_empty() {
            self.lanes.remove(&receiver(unsent));
        }
    }
}

/// Returns the receiver under which a message is counted. All effects of one kind count as one
/// receiver, because otherwise each key of a stuck kind would get a reserve of its own, and
/// together they would use up the total.
fn receiver(unsent: &UnsentMessage) -> Destination {
    let mut to = unsent.to.clone();
    if let Destination::Effect { key, .. } = &mut to {
        *key = None;
    }
    to
}
