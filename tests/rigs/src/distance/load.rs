//! Makes calls and times them, in the same way for Quorate and for etcd.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use super::Outcome;
use super::protocol::{Reply, Sample};
use crate::testbed::clock::now_ns;

/// The most characters of an error in a sample, so that a line of samples stays short.
const ERROR_CHARS_MAX: usize = 120;

/// A series of calls. It ends after `count` calls or after `duration`, whichever comes first.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Load {
    /// The most calls that are under way at once.
    pub(super) callers: usize,
    pub(super) count: u64,
    pub(super) duration: Duration,
    /// The time between the starts of two calls. Without it, each caller calls again at once.
    pub(super) pace: Option<Duration>,
}

impl Load {
    pub(super) fn counted(callers: usize, count: u64) -> Self {
        Self {
            callers,
            count,
            duration: Duration::MAX,
            pace: None,
        }
    }

    pub(super) fn timed(callers: usize, duration: Duration) -> Self {
        Self {
            duration,
            ..Self::counted(callers, u64::MAX)
        }
    }

    /// Returns a load that goes on until it is stopped.
    pub(super) fn paced(callers: usize, every_ms: u64) -> Self {
        Self {
            pace: Some(Duration::from_millis(every_ms)),
            ..Self::counted(callers, u64::MAX)
        }
    }

    /// Runs each call as a task, and waits for all. `call` gets the index, or stops by `None`.
    pub(super) async fn run<F>(
        self,
        mut call: impl FnMut(u64) -> Option<F>,
    ) -> Outcome<Vec<F::Output>>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (begun, mut calls, mut outputs) = (Instant::now(), JoinSet::new(), Vec::new());
        let mut ticks = self.pace.map(|pace| {
            let mut ticks = tokio::time::interval(pace);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            ticks
        });
        for index in 0..self.count {
            if calls.len() >= self.callers {
                outputs.extend(calls.join_next().await.transpose()?);
            }
            if let Some(ticks) = &mut ticks {
                ticks.tick().await;
            }
            match call(index) {
                Some(call) if begun.elapsed() < self.duration => calls.spawn(call),
                _ => break,
            };
        }
        outputs.extend(calls.join_all().await);
        Ok(outputs)
    }
}

/// Times one call.
pub(super) async fn sample(index: u64, call: impl Future<Output = Outcome<Reply>>) -> Sample {
    let start_ns = now_ns();
    let reply = call.await;
    Sample {
        index,
        start_ns,
        end_ns: now_ns(),
        reply: reply.map_err(|error| format!("{:.ERROR_CHARS_MAX$}", error.to_string())),
    }
}
