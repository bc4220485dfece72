//! [`RestoreHold`]: keeps durable messages and reminders back while a restore replaces saved data.
//!
//! ```text
//! Unused --> Held <--> Ended          an ended hold refuses the attempts from before its end
//! ```
//! The owner of a store begins and ends the hold, and saves it. The rules B13 to B16 are in
//! `docs/internals/backup.md`.

use std::time::{Duration, SystemTime};

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::clock::millis_of;
use super::outbox::ATTEMPT_LASTS;
use super::{Contents, DurableAttempt, StoredState};
use crate::mutations::ActorMutation;

/// The tag of the hold in the packed form.
const HOLD_TAG: u8 = 32;

/// The time between the end of a hold and the first attempts. The holds of their receivers end
/// meanwhile, and a refusal would put an old message off for up to a minute.
const SENDING_DELAY: Duration = Duration::from_secs(1);

/// The hold of all actors under one lease. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct RestoreHold(watch::Sender<HoldPhase>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum HoldPhase {
    #[default]
    Unused,
    Held,
    /// The end, also in milliseconds since 1970 by the clock of the store.
    Ended(Instant, u64),
}

impl RestoreHold {
    /// Lets no further message or reminder begin. Running handlers go on.
    pub fn begin(&self) {
        self.0.send_replace(HoldPhase::Held);
    }

    /// Ends the hold at this time of the store's clock, if there is one.
    pub fn end(&self, now: SystemTime) {
        if self.is_held() {
            self.0
                .send_replace(HoldPhase::Ended(Instant::now(), millis_of(now)));
        }
    }

    /// Returns whether the hold has begun, and not ended.
    pub fn is_held(&self) -> bool {
        *self.0.borrow() == HoldPhase::Held
    }

    /// Completes when there is no hold.
    pub async fn ended(&self) {
        if self.is_held() {
            self.until(|it| *it != HoldPhase::Held).await;
        }
    }

    /// Returns the reason why a receiver must neither run nor confirm an attempt (B13, B15).
    pub fn refusal(&self, attempt: &DurableAttempt) -> Option<&'static str> {
        let phase = *self.0.borrow();
        match phase {
            HoldPhase::Held if !ActorMutation::AcceptsUnderHold.is_planted() => {
                Some("a restore holds the messages of its receiver back")
            }
            // The instant bounds the refusals after a clock that was far ahead.
            HoldPhase::Ended(at, time)
                if attempt.valid_until <= time.saturating_add(ATTEMPT_LASTS)
                    && at.elapsed() < Duration::from_millis(ATTEMPT_LASTS)
                    && !ActorMutation::TakesAttemptsFromBeforeHold.is_planted() =>
            {
                Some("it was sent before its receiver was restored")
            }
            _ => None,
        }
    }

    pub(super) fn lets_send(&self) -> bool {
        let phase = *self.0.borrow();
        match phase {
            HoldPhase::Unused => true,
            HoldPhase::Held => ActorMutation::SendsUnderHold.is_planted(),
            HoldPhase::Ended(at, _) => at.elapsed() >= SENDING_DELAY,
        }
    }

    /// Completes when [`lets_send`](Self::lets_send) may have become true.
    pub(super) async fn sending_resumed(&self) {
        self.ended().await;
        let phase = *self.0.borrow();
        if let HoldPhase::Ended(at, _) = phase {
            sleep_until(at + SENDING_DELAY).await;
        }
    }

    /// Completes when a batch that is under way must be given up.
    pub(super) async fn sending_stopped(&self) {
        self.until(|it| *it == HoldPhase::Held && !ActorMutation::SendsUnderHold.is_planted())
            .await;
    }

    pub(crate) fn keeps_reminders(&self) -> bool {
        self.is_held() && !ActorMutation::RemindsUnderHold.is_planted()
    }

    async fn until(&self, condition: fn(&HoldPhase) -> bool) {
        drop(self.0.subscribe().wait_for(condition).await);
    }

    /// Returns a state with the saved form of its hold; `None` if the state is damaged.
    pub fn join(state: Option<StoredState>, hold: Vec<u8>) -> Option<StoredState> {
        let mut contents = Contents::unpack(state)?;
        let entries = &mut contents.extras.unknown;
        entries.retain(|(tag, _)| *tag != HOLD_TAG);
        entries.push((HOLD_TAG, hold));
        contents.pack()
    }

    /// Undoes [`join`](Self::join). Returns `None` for a state without a hold.
    pub fn split(state: &StoredState) -> Option<(Option<StoredState>, Vec<u8>)> {
        let entries = state.extras()?.unknown;
        let index = entries.iter().position(|(tag, _)| *tag == HOLD_TAG)?;
        let mut contents = Contents::unpack(Some(state.clone()))?;
        let (_, hold) = contents.extras.unknown.remove(index);
        Some((contents.pack(), hold))
    }
}
