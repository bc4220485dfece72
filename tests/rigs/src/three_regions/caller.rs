//! Calls `billing`, or the till of a region, at a fixed rate, and reports the outcome of each call.
//! No call is repeated.

use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

use super::calls::{Call, Outcome};
use super::protocol::Line;
use crate::testbed::clock::now_ns;
use crate::testbed::protocol::Output;
use crate::testbed::stdio::Reports;

/// The usual bound on calls in flight: twice as many as the longest deadline needs.
pub(super) const IN_FLIGHT_MAX: usize = 512;

/// Settings that the driver can change while the calls go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallerSettings {
    /// The time between two calls, which is read once.
    pub every: Duration,
    /// The deadline of each call.
    pub deadline: Duration,
    /// The bound on calls in flight.
    pub calls_max: usize,
    /// Whether to make more calls.
    pub calling: bool,
}

/// Calls until the settings end that, and waits for the calls in flight.
pub(super) async fn call_repeatedly<One: Future<Output = Outcome> + Send + 'static>(
    one: impl Fn(u64, Duration) -> One,
    line: fn(Call) -> Line,
    mut settings: watch::Receiver<CallerSettings>,
    lines: &Reports<Line>,
) {
    let mut ticks = interval(settings.borrow().every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut calls = JoinSet::new();
    let mut seq = 0;
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            Some(_) = calls.join_next() => continue,
            changed = settings.changed() => if changed.is_err() { break },
        }
        let CallerSettings {
            deadline,
            calls_max,
            calling,
            ..
        } = *settings.borrow_and_update();
        if !calling {
            break;
        }
        if calls.len() < calls_max {
            calls.spawn(report(seq, one(seq, deadline), line, lines.clone()));
            seq += 1;
        }
    }
    calls.join_all().await;
}

async fn report(
    seq: u64,
    one: impl Future<Output = Outcome>,
    line: fn(Call) -> Line,
    lines: Reports<Line>,
) {
    let sent_ns = now_ns();
    let outcome = one.await;
    let call = Call {
        seq,
        sent_ns,
        done_ns: now_ns(),
        outcome,
    };
    let _gone = lines.send(Output::Report(line(call))).await;
}
