//! [`BehindCasts`]: the `Down`s and the returned permits of a session, which must not overtake its
//! casts that are parked in front of a full mailbox. A `Down` must not overtake the casts in other
//! sessions with its node either.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::session_link::SessionLink;
use crate::actor::request::node_link::NodeLink as _;
use crate::header::HeaderRef;
use crate::header::exit::ExitReason;
use crate::header::monitor::{MonitorId, Watcher};
use crate::header::senders::Admitted;
use crate::remote::protocol::flow::Backlogs;

/// A number that no actor has.
const NO_ACTOR: u64 = 0;

/// The waiting events by the number of their actor, each with its place in that actor's backlog.
#[derive(Default)]
pub(super) struct BehindCasts {
    /// Their number is bounded: each comes from a monitor of the session, and a stuck recipient
    /// sets no new monitors.
    downs: BTreeMap<u64, VecDeque<(i64, Watcher, ExitReason)>>,
    /// A later sender replaces an earlier one, because its place is not before that of the other.
    senders: BTreeMap<u64, (i64, Admitted<HeaderRef>)>,
}

impl BehindCasts {
    pub(super) fn add_down(&mut self, backlogs: &Backlogs, watcher: Watcher, reason: ExitReason) {
        if let Some(target) = watcher.recipient
            && let Some(place) = backlogs.place_behind_casts(target)
        {
            let downs = self.downs.entry(target).or_default();
            return downs.push_back((place, watcher, reason));
        }
        watcher.fire(reason);
    }

    pub(super) fn add_sender(
        &mut self,
        backlogs: &Backlogs,
        target: u64,
        sender: Admitted<HeaderRef>,
    ) {
        if let Some(place) = backlogs.place_behind_casts(target) {
            self.senders.insert(target, (place, sender));
        }
    }

    /// Fires the `Down`s of an actor, and drops its sender, if the casts before them have left.
    pub(super) fn advance(&mut self, backlogs: &Backlogs, target: u64) {
        let has_reached = |place: &i64| backlogs.has_reached(target, *place);
        if (self.senders.get(&target)).is_some_and(|(place, _)| has_reached(place)) {
            self.senders.remove(&target);
        }
        let Some(mut downs) = self.downs.remove(&target) else {
            return;
        };
        while let Some((_, watcher, reason)) = downs.pop_front_if(|(place, ..)| has_reached(place))
        {
            watcher.fire(reason);
        }
        if !downs.is_empty() {
            self.downs.insert(target, downs);
        }
    }
}

/// Returns a watcher that fires `watcher` once the casts that the peer has sent in `session` so far
/// are delivered (W33). The peer answers a monitor on no actor at once, behind those casts.
pub(super) fn behind_session(watcher: Watcher, session: Arc<SessionLink>) -> Watcher {
    let recipient = watcher.recipient;
    let mut delayed = Watcher::new(watcher.id(), move |reason| {
        let mut barrier = Watcher::new(MonitorId::next(), move |_| watcher.fire(reason));
        (barrier.recipient, barrier.is_barrier) = (recipient, true);
        session.monitor(NO_ACTOR, barrier);
    });
    delayed.recipient = recipient;
    delayed
}
