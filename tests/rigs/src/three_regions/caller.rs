//! Calls `billing`, or the till of a region, at a fixed rate, and reports the outcome of each call.
//! No call is repeated.

use std::time::Duration;

use quorate::prelude::*;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};

use super::billing::{Billing, Receipt};
use super::calls::{Call, Outcome};
use super::clock::now_ns;
use super::protocol::Line;
use super::till::Till;

/// The bound on calls in flight: twice as many as the longest deadline needs.
const IN_FLIGHT_MAX: usize = 512;
/// The sum that each call charges.
const CENTS: u64 = 100;

/// Settings that the driver can change while the calls go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallerSettings {
    /// The time between two calls, which is read once.
    pub every: Duration,
    /// The deadline of each call.
    pub deadline: Duration,
    /// Whether to make more calls.
    pub calling: bool,
}

/// Calls `billing` until the settings end that, waits for the calls in flight, and reports the end.
pub async fn call_billing(
    billing: ActorRef<Billing>,
    settings: watch::Receiver<CallerSettings>,
    lines: mpsc::Sender<Line>,
) {
    let one = |seq, deadline| charge(billing.clone(), seq, deadline);
    call_repeatedly(one, Line::Call, settings, &lines).await;
    // Fails only when the driver is gone.
    let _gone = lines.send(Line::CallsEnded).await;
}

/// Calls the till until the settings end that, and waits for the calls in flight.
pub async fn call_till(
    till: ActorRef<Till>,
    settings: watch::Receiver<CallerSettings>,
    lines: mpsc::Sender<Line>,
) {
    let one = |_, deadline| {
        let till = till.clone();
        async move {
            let answer = till.charge(CENTS).timeout(deadline).await;
            answer.map_or_else(|error| Outcome::Failed(error.to_string()), answered)
        }
    };
    call_repeatedly(one, Line::TillCall, settings, &lines).await;
}

async fn call_repeatedly<One: Future<Output = Outcome> + Send + 'static>(
    one: impl Fn(u64, Duration) -> One,
    line: fn(Call) -> Line,
    mut settings: watch::Receiver<CallerSettings>,
    lines: &mpsc::Sender<Line>,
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
            deadline, calling, ..
        } = *settings.borrow_and_update();
        if !calling {
            break;
        }
        if calls.len() < IN_FLIGHT_MAX {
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
    lines: mpsc::Sender<Line>,
) {
    let sent_ns = now_ns();
    let outcome = one.await;
    let call = Call {
        seq,
        sent_ns,
        done_ns: now_ns(),
        outcome,
    };
    let _gone = lines.send(line(call)).await;
}

async fn charge(billing: ActorRef<Billing>, seq: u64, deadline: Duration) -> Outcome {
    match billing.charge(seq, CENTS).timeout(deadline).await {
        Ok(Ok(receipt)) => answered(receipt),
        Ok(Err(declined)) => Outcome::Failed(format!("{declined:?}")),
        Err(error) => Outcome::Failed(error.to_string()),
    }
}

fn answered(receipt: Receipt) -> Outcome {
    Outcome::Answered {
        epoch: receipt.epoch,
        node: receipt.node,
    }
}
