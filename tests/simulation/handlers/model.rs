//! The scripts of methods, and the table of `docs/concepts/failing-methods.md` as code.

use quorate::message;

macro_rules! choices {
    ($($name:ident { $($variant:ident),* })*) => {$(
        #[message]
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(super) enum $name { $($variant),* }

        impl $name {
            const ALL: &[Self] = &[$(Self::$variant),*];
        }
    )*};
}

choices! {
    Way { Call, Cast, Once, Reminder, Durable }
    Save { None, Dropped, Refused, Checkpoint, Large, FailsCheckpoint, FailsLarge }
    Output { None, Cast, CastWhenRoom, DelayedCast, Forward, Item, Task, Pipe, Child, Call, CastAndCall }
    Reply { Value, Error, NestedError, EarlyExit, PortValue, PortError, OpenPort, Pipe }
    End { None, Stop, Fail, Panic, Kill }
}

/// The first run of a message: it counts its id, reads, makes its output, saves, asks for its end,
/// and replies. Later runs only count the id.
///
/// `Save::Large` stages an entry that may have to wait for room. With the `Fails` kinds, the
/// checkpoint or the write at the end of the turn fails.
#[message]
#[derive(Clone, Copy, Debug)]
pub(super) struct Script {
    pub(super) id: u32,
    pub(super) way: Way,
    /// Whether the method waits for the gate as a call does: in the middle of the turn, and after a
    /// port has got its answer.
    pub(super) waits: bool,
    pub(super) output: Output,
    pub(super) fails_read: bool,
    pub(super) save: Save,
    pub(super) reply: Reply,
    pub(super) end: End,
}

/// The way in which the actor goes on after the first run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    GoesOn,
    Reinitialised,
    Stops,
    Fails,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Value,
    Error,
    NotSaved,
    Exited,
    /// Any error of the call.
    Missing,
}

/// The promises of the manual for one script.
pub(super) struct Promise {
    /// Whether the first run is saved.
    pub(super) is_saved: bool,
    /// Whether the output of the first run leaves its turn. `None` if an end of the actor may cut
    /// it.
    pub(super) is_seen: Option<bool>,
    pub(super) runs_again: bool,
    /// How often the id is counted in the end, unless another fault comes.
    pub(super) count: u32,
    pub(super) next: Next,
    /// The first answer to a call.
    pub(super) answer: Answer,
}

impl Script {
    /// The number of different scripts.
    pub(super) const COUNT: u32 =
        (4 * Way::ALL.len() * Save::ALL.len() * Reply::ALL.len() * End::ALL.len()) as u32;

    pub(super) fn numbered(id: u32) -> Self {
        fn digit<T: Copy>(rest: &mut usize, all: &[T]) -> T {
            all[std::mem::replace(rest, *rest / all.len()) % all.len()]
        }
        let rest = &mut (id as usize);
        Self {
            id,
            way: digit(rest, Way::ALL),
            // Thirteen shares no factor with the number of values of any other field. So each
            // output meets each of those values, without multiplying the number of scripts.
            output: Output::ALL[id as usize % 13 % Output::ALL.len()],
            waits: digit(rest, &[false, true]),
            fails_read: digit(rest, &[false, true]),
            save: digit(rest, Save::ALL),
            reply: digit(rest, Reply::ALL),
            end: digit(rest, End::ALL),
        }
    }

    pub(super) fn promise(self) -> Promise {
        let is_saved = self.has_checkpoint() || !(self.is_undone() || self.loses_write());
        // The method's own error takes priority over a refused change, unless the actor stops.
        let is_refused = self.is_refused() && (!self.is_error() || self.end == End::Stop);
        let is_lost = self.loses_write() || is_refused;
        let has_final_error = self.is_error()
            && !(self.fails_read || is_lost)
            && matches!(self.end, End::None | End::Stop);
        let runs_again = match self.way {
            Way::Call | Way::Cast => false,
            Way::Once => !is_saved && !has_final_error,
            Way::Reminder | Way::Durable => !is_saved,
        };
        let next = match self.end {
            End::None if self.loses_write() => Next::Reinitialised,
            End::None => Next::GoesOn,
            End::Stop if !is_lost => Next::Stops,
            _ => Next::Fails,
        };
        let is_once = self.way == Way::Once;
        let answer = match (self.end, self.reply) {
            // A `once` call repeats itself after a kill.
            (End::Kill, _) if is_once && is_saved => Answer::Missing,
            (End::Kill, _) if is_once => Answer::Value,
            (End::Kill | End::Panic, _) => Answer::Exited,
            (_, Reply::OpenPort) => Answer::Missing,
            (_, Reply::Pipe) if next != Next::GoesOn || is_lost => Answer::Missing,
            _ if self.loses_write() => Answer::NotSaved,
            (End::Fail, _) if !self.is_error() || (is_once && !is_saved) => Answer::Exited,
            _ if self.is_error() => Answer::Error,
            _ if is_lost => Answer::NotSaved,
            _ => Answer::Value,
        };
        let count = u32::from(is_saved || runs_again);
        let is_seen = match self.output {
            Output::None | Output::Call => Some(false),
            Output::DelayedCast | Output::Item | Output::Task | Output::Pipe
                if is_saved && next != Next::GoesOn =>
            {
                None
            }
            _ => Some(is_saved),
        };
        Promise {
            is_saved,
            is_seen,
            runs_again,
            count,
            next,
            answer,
        }
    }

    /// Returns whether the script makes a checkpoint that is written at once.
    fn has_checkpoint(self) -> bool {
        self.save == Save::Checkpoint && self.is_request()
    }

    fn tries_checkpoint(self) -> bool {
        matches!(self.save, Save::Checkpoint | Save::FailsCheckpoint) && self.is_request()
    }

    fn is_request(self) -> bool {
        !matches!(self.way, Way::Reminder | Way::Durable)
    }

    /// Returns whether the turn is undone before its write.
    fn is_undone(self) -> bool {
        self.is_error() || !matches!(self.end, End::None | End::Stop) || self.is_refused()
    }

    fn is_refused(self) -> bool {
        matches!(self.save, Save::Dropped | Save::Refused)
            || (self.reply == Reply::EarlyExit && !self.tries_checkpoint())
    }

    pub(super) fn loses_write(self) -> bool {
        match self.save {
            Save::FailsCheckpoint => self.is_request() || !self.is_undone(),
            Save::FailsLarge => !self.is_undone(),
            _ => false,
        }
    }

    fn is_error(self) -> bool {
        matches!(
            self.reply,
            Reply::Error | Reply::NestedError | Reply::PortError
        )
    }
}
