//! Waits that suit a slow machine: they say what is missing, and end only after minutes.

use std::fs;
use std::time::Duration;

use tokio::time::Instant;

use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::timeline::{Millis, Timeline};

/// The longest wait for one event. Most take less than 5 s on a quiet machine.
pub(super) const PATIENCE: Duration = Duration::from_mins(5);
/// The time between two looks at the clock.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The time between two lines that name what is missing.
const TELL_EVERY: Duration = Duration::from_secs(15);

/// A wait for one event. Dropping it removes its line of progress.
#[derive(Debug)]
pub(crate) struct Patience {
    timeline: Timeline,
    promise: &'static str,
    /// The event, as a noun.
    pub(super) what: String,
    began: Instant,
    /// The time after which the next line names what is missing.
    tell_after: Duration,
    /// Whether the terminal shows a line of progress.
    is_shown: bool,
}

impl Patience {
    /// Begins to wait for `what`. Without it, `promise` is broken.
    pub(crate) fn new(timeline: Timeline, promise: &'static str, what: &str) -> Self {
        Self {
            timeline,
            promise,
            what: what.to_owned(),
            began: Instant::now(),
            tell_after: TELL_EVERY,
            is_shown: false,
        }
    }

    /// Shows how long the wait has lasted.
    ///
    /// # Errors
    ///
    /// The event is missing after [`PATIENCE`].
    pub(crate) fn look(&mut self) -> Result<(), BrokenPromise> {
        let waited = self.began.elapsed();
        let waited_ms = Millis(u64::try_from(waited.as_millis()).unwrap_or(u64::MAX));
        if waited >= PATIENCE {
            let sentence = format!(
                "no sign of {} within {} min. Look into the logs above, and at what else this machine does{}",
                self.what,
                PATIENCE.as_secs() / 60,
                load(": ")
            );
            return Err(BrokenPromise::new(self.promise, sentence));
        }
        if waited >= self.tell_after {
            self.tell_after += TELL_EVERY;
            self.timeline.say(format_args!(
                "still waiting for {}, since {waited_ms}{}",
                self.what,
                load("; ")
            ));
        }
        self.timeline
            .progress(format_args!("waiting for {}: {waited_ms}", self.what));
        self.is_shown = true;
        Ok(())
    }
}

impl Drop for Patience {
    fn drop(&mut self) {
        if self.is_shown {
            self.timeline.end_progress();
        }
    }
}

/// Describes how busy the machine is, after `start`. Empty where the system does not tell.
fn load(start: &str) -> String {
    let load = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let cores = std::thread::available_parallelism();
    match (load.split(' ').next(), cores) {
        (Some(load), Ok(cores)) if !load.is_empty() => {
            format!("{start}{load} threads want to run, on {cores} cores")
        }
        _ => String::new(),
    }
}
