//! A subscriber that behaves like a browser. Its subscription runs on a node and dies with that
//! node, and the next subscription begins at the position of the last line.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use quorate::streams::{Position, Subscription, SubscriptionError};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;
use tokio::runtime::Handle;
use tokio::time::sleep;

use super::room::{Line, Room, subscribe};
use super::{SECOND, name_of};

/// A pause that is longer than the time for which a node keeps events.
const STALL: Duration = Duration::from_secs(11);
/// The number of lines from one stall to the next.
const STALL_PERIOD: usize = 200;

thread_local! {
    /// The runtime of the last start of each node.
    static RUNTIMES: RefCell<BTreeMap<String, Handle>> = RefCell::default();
}

pub(super) struct Reader<'a> {
    pub(super) node: &'a TestNode,
    pub(super) stalls: bool,
    seen: Arc<Mutex<Seen>>,
}

#[derive(Default)]
pub(super) struct Seen {
    pub(super) lines: Vec<(u64, Line)>,
    /// The number of subscriptions that have begun.
    pub(super) subscriptions: u32,
    position: Option<Position>,
}

/// Must be called by the program of each node.
pub(super) fn note_runtime(node: &ClusterBuilder) {
    RUNTIMES.with_borrow_mut(|it| it.insert(name_of(node), Handle::current()));
}

impl<'a> Reader<'a> {
    pub(super) fn new(node: &'a TestNode, stalls: bool) -> Self {
        Self {
            node,
            stalls,
            seen: Arc::default(),
        }
    }

    pub(super) fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap()
    }

    /// Reads for ever. Panics if a subscription ends while its node runs.
    pub(super) async fn follow(&self, room: fn(&TestNode) -> ActorRef<Room>) {
        let Self { node, stalls, .. } = *self;
        loop {
            sleep(SECOND / 10).await;
            if !node.is_running() {
                continue;
            }
            let after = self.seen().position.unwrap_or(Position::START);
            let (lines, seen) = (subscribe(node, &room(node), after), Arc::clone(&self.seen));
            let runtime = RUNTIMES.with_borrow(|it| it[node.name()].clone());
            let task = runtime.spawn(async move {
                match lines.await {
                    // A new subscription gives up when the faults last for 30 s.
                    Err(SubscriptionError::Failed(_)) => Ok(()),
                    lines => read(lines?, &seen, stalls).await,
                }
            });
            match task.await {
                Ok(Err(SubscriptionError::Failed(_))) if !node.is_running() => {}
                Ok(Err(error)) => panic!("a subscription on {} has ended: {error}", node.name()),
                _ => {}
            }
        }
    }
}

async fn read(
    mut lines: Subscription<Line>,
    seen: &Mutex<Seen>,
    stalls: bool,
) -> Result<(), SubscriptionError> {
    seen.lock().unwrap().subscriptions += 1;
    loop {
        let (position, line) = lines.next().await.expect("an error comes before the end")?;
        let count = {
            let mut seen = seen.lock().unwrap();
            seen.position = Some(position);
            seen.lines.push((position.number(), line));
            seen.lines.len()
        };
        if stalls && count % STALL_PERIOD == 1 {
            sleep(STALL).await;
        }
    }
}
