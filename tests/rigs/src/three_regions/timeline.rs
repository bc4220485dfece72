//! Prints the progress of a run, each line with the time since the start.
//!
//! On a terminal the last line shows what the run waits for, and the next line replaces it.

use std::fmt;
use std::io::{self, IsTerminal as _, Write};

use crate::testbed::clock::{ms_between, now_ns};

/// Returns to the start of a terminal's line, and empties the line.
const CLEAR_LINE: &str = "\r\x1b[K";
/// Cuts a line that is wider than the terminal, so that one line is all there is to clear.
const NO_WRAP: &str = "\x1b[?7l";
/// Ends [`NO_WRAP`].
const WRAP: &str = "\x1b[?7h";

/// The start of the run.
#[derive(Clone, Copy, Debug)]
pub struct Timeline {
    start_ns: u64,
    /// Whether stdout is a terminal that can replace a line.
    is_terminal: bool,
}

impl Timeline {
    /// Starts the run now.
    pub fn start() -> Self {
        let is_dumb = std::env::var_os("TERM").is_none_or(|term| term == "dumb");
        Self {
            start_ns: now_ns(),
            is_terminal: io::stdout().is_terminal() && !is_dumb,
        }
    }

    /// Whole milliseconds from the start of the run to `at_ns` on CLOCK_MONOTONIC.
    pub fn ms(&self, at_ns: u64) -> u64 {
        ms_between(self.start_ns, at_ns)
    }

    /// Prints a line with the current time.
    pub fn say(&self, text: impl fmt::Display) {
        self.print(format_args!("{}{text}\n", self.now()));
    }

    /// Prints a heading, with an empty line before it.
    pub fn heading(&self, text: impl fmt::Display) {
        self.print(format_args!("\n{text}\n"));
    }

    /// Prints a line that belongs to the one above, without a time.
    pub fn more(&self, text: impl fmt::Display) {
        self.print(format_args!("{:>8} {text}\n", ""));
    }

    /// Shows what the run waits for, on a terminal. The next line replaces this one.
    pub fn progress(&self, text: impl fmt::Display) {
        if self.is_terminal {
            self.print(format_args!("{NO_WRAP}{}{text}{WRAP}", self.now()));
        }
    }

    /// Removes the line of [`progress`](Self::progress).
    pub fn end_progress(&self) {
        self.print(format_args!(""));
    }

    /// The time since the start, as each line begins.
    fn now(&self) -> String {
        format!("[{:>6}] ", Seconds(self.ms(now_ns())))
    }

    // Ignores a closed stdout: the run still has its report and its exit code.
    fn print(&self, text: fmt::Arguments<'_>) {
        let clear = if self.is_terminal { CLEAR_LINE } else { "" };
        let mut out = io::stdout().lock();
        let _closed = write!(out, "{clear}{text}").and_then(|()| out.flush());
    }
}

/// Milliseconds, printed as seconds with one decimal: `12.3s`.
#[derive(Clone, Copy, Debug)]
pub struct Seconds(pub u64);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{}.{}s", self.0 / 1_000, self.0 % 1_000 / 100);
        f.pad(&text)
    }
}

/// Milliseconds, printed in the unit that suits them: `4.7 s`, `312 ms`.
#[derive(Clone, Copy, Debug)]
pub struct Millis(pub u64);

impl fmt::Display for Millis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            ms @ 0..=999 => write!(f, "{ms} ms"),
            ms => write!(f, "{}.{} s", ms / 1_000, ms % 1_000 / 100),
        }
    }
}

/// A number, printed with a comma after every third digit: `1,099,511,627,777`.
#[derive(Clone, Copy, Debug)]
pub struct Grouped(pub u64);

impl fmt::Display for Grouped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = self.0.to_string();
        let mut text = String::with_capacity(digits.len() + digits.len() / 3);
        for (index, digit) in digits.chars().enumerate() {
            if index > 0 && (digits.len() - index).is_multiple_of(3) {
                text.push(',');
            }
            text.push(digit);
        }
        f.pad(&text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_are_cut_to_tenths() {
        for (ms, text) in [
            (0, "0.0s"),
            (99, "0.0s"),
            (12_399, "12.3s"),
            (100_000, "100.0s"),
        ] {
            assert_eq!(Seconds(ms).to_string(), text);
        }
        assert_eq!(format!("{:>6}", Seconds(1_200)), "  1.2s");
    }

    #[test]
    fn digits_stand_in_groups_of_three() {
        for (number, text) in [
            (0, "0"),
            (999, "999"),
            (1_000, "1,000"),
            (1 << 40, "1,099,511,627,776"),
        ] {
            assert_eq!(Grouped(number).to_string(), text);
        }
    }
}
