//! [`StartAdmission`]: lets a start wait while too many workflows of its kind run on this node, and
//! tells the [window](super::window) how long their calls take (Y15).

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{EncodedMessage, Mutex};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout, timeout_at};

use super::window::{CallTime, StartWindow, WindowPlace};
use crate::mutations::Mutation;

/// The longest wait of a start. A burst gets through within it, while the window grows.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The admission of one kind of workflows on one node.
pub(super) struct StartAdmission {
    origin: Instant,
    window: Mutex<StartWindow>,
    /// The number of open calls of async methods, by their receivers.
    receivers: Mutex<HashMap<String, usize>>,
    /// Keeps the waiting starts in their order.
    queue: tokio::sync::Mutex<()>,
    has_room: Notify,
}

/// Counts a workflow as running until it is dropped.
pub(super) struct RunningWorkflow(Arc<StartAdmission>, WindowPlace);

/// A call that is under way.
pub(super) struct TimedCall {
    admission: Arc<StartAdmission>,
    began: Instant,
    method: String,
    ahead: usize,
    /// The receiver of an async method, and whether no other call was open for it.
    receiver: Option<(String, bool)>,
}

impl StartAdmission {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self {
            origin: Instant::now(),
            window: Mutex::default(),
            receivers: Mutex::default(),
            queue: tokio::sync::Mutex::default(),
            has_room: Notify::new(),
        })
    }

    /// Waits for room for a new workflow. Returns `None` if the start must be refused.
    pub(super) async fn admit(self: &Arc<Self>) -> Option<RunningWorkflow> {
        let waiting = async {
            let _first = self.queue.lock().await;
            loop {
                let full_until = self.window.lock().full_until(self.origin.elapsed());
                match full_until.filter(|_| !Mutation::AdmitsEachStart.is_planted()) {
                    Some(end) => {
                        drop(timeout_at(self.origin + end, self.has_room.notified()).await);
                    }
                    None => return self.running(),
                }
            }
        };
        timeout(WAIT_MAX, waiting).await.ok()
    }

    pub(super) fn running(self: &Arc<Self>) -> RunningWorkflow {
        let place = self.window.lock().enter(self.origin.elapsed());
        RunningWorkflow(Arc::clone(self), place)
    }

    pub(super) fn begin_call(self: &Arc<Self>, call: &EncodedMessage) -> Option<TimedCall> {
        let [name, key, method] = call.target().ok()?;
        let receiver = call.is_async().then(|| {
            let (receiver, mut receivers) = (format!("{name} {key}"), self.receivers.lock());
            let open = receivers.entry(receiver.clone()).or_default();
            *open += 1;
            (receiver, *open == 1)
        });
        Some(TimedCall {
            admission: Arc::clone(self),
            began: Instant::now(),
            method: format!("{name} {method}"),
            ahead: self.window.lock().running(),
            receiver,
        })
    }

    /// Notes the answer of a step, which may be such a call.
    pub(super) fn note_answer(&self, call: Option<&TimedCall>) {
        let time = call.map(|call| CallTime {
            method: &call.method,
            time: call.began.elapsed(),
            ahead: call.ahead,
            // An async method may take any time by itself.
            may_be_late: call
                .receiver
                .as_ref()
                .is_none_or(|(_, was_alone)| !was_alone),
        });
        self.window.lock().note_answer(self.origin.elapsed(), time);
        self.has_room.notify_one();
    }
}

impl Drop for RunningWorkflow {
    fn drop(&mut self) {
        self.0.window.lock().leave(self.1);
        self.0.has_room.notify_one();
    }
}

impl Drop for TimedCall {
    fn drop(&mut self) {
        let Some((receiver, _)) = &self.receiver else {
            return;
        };
        let mut receivers = self.admission.receivers.lock();
        match receivers.get_mut(receiver) {
            Some(open @ 2..) => *open -= 1,
            _ => drop(receivers.remove(receiver)),
        }
    }
}
