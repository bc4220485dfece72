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
    Save { None, Dropped, Refused, Plain, WithReply, Fails, FailsWithReply }
    Reply { Value, Error, PortValue, PortError, OpenPort, Pipe }
    End { None, Stop, Fail, Panic, Kill }
}

/// The first run of a message: it counts its id, reads, saves, asks for its end, and replies.
/// Later runs count the id and save it.
#[message]
#[derive(Clone, Copy, Debug)]
pub(super) struct Script {
    pub(super) id: u32,
    pub(super) way: Way,
    pub(super) is_pipelined: bool,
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
            is_pipelined: digit(rest, &[false, true]),
            fails_read: digit(rest, &[false, true]),
            save: digit(rest, Save::ALL),
            reply: digit(rest, Reply::ALL),
            end: digit(rest, End::ALL),
        }
    }

    /// Returns the promises for an actor that saves by hand.
    pub(super) fn promise(self, has_field: bool) -> Promise {
        Promise {
            is_saved: self.is_saved(),
            runs_again: self.runs_again(),
            count: self.count(has_field),
            next: self.next(has_field),
            answer: self.answer(has_field),
        }
    }

    fn is_saved(self) -> bool {
        let waits = (self.is_pipelined && self.way != Way::Reminder)
            || (self.save == Save::WithReply && self.way == Way::Once);
        matches!(self.save, Save::Plain | Save::WithReply) && !(waits && self.is_cut_off())
    }

    fn runs_again(self) -> bool {
        let by_error = match self.way {
            Way::Call | Way::Cast => return false,
            Way::Once => self.is_error() && self.fails_read,
            Way::Reminder => self.reply == Reply::Error,
            Way::Durable => self.is_error(),
        };
        let by_end = self.is_cut_off() || self.end == End::Fail;
        !self.is_saved() && (by_error || by_end || self.loses_save())
    }

    fn next(self, has_field: bool) -> Next {
        match self.end {
            End::None if has_field && self.save == Save::Dropped && self.is_error() => Next::GoesOn,
            End::None if self.loses_save() => Next::Reinitialised,
            End::None if !has_field && self.fails_read && self.runs_again() => Next::Reinitialised,
            End::None => Next::GoesOn,
            End::Stop if !self.loses_save() => Next::Stops,
            _ => Next::Fails,
        }
    }

    fn count(self, has_field: bool) -> u32 {
        let stays = self.next(has_field) == Next::GoesOn && !(has_field && self.is_error());
        u32::from(self.is_saved() || stays) + u32::from(self.runs_again())
    }

    fn answer(self, has_field: bool) -> Answer {
        let is_once = self.way == Way::Once;
        let is_not_saved = match self.save {
            Save::None | Save::Plain | Save::WithReply => false,
            Save::Fails | Save::FailsWithReply => is_once || self.is_pipelined,
            Save::Refused => is_once || (self.is_pipelined && !self.is_error()),
            Save::Dropped if is_once => !self.is_error() && self.end != End::Fail,
            Save::Dropped => !self.is_error() && self.is_pipelined && !has_field,
        };
        match (self.end, self.reply) {
            // A `once` call repeats itself after a kill.
            (End::Kill, _) if is_once && self.is_saved() => Answer::Missing,
            (End::Kill, _) if is_once => Answer::Value,
            (End::Kill | End::Panic, _) => Answer::Exited,
            (_, Reply::OpenPort) => Answer::Missing,
            (_, Reply::Pipe) if self.next(has_field) != Next::GoesOn => Answer::Missing,
            _ if is_not_saved => Answer::NotSaved,
            (End::Fail, _) if is_once && !self.is_saved() => Answer::Exited,
            _ if self.is_error() => Answer::Error,
            _ => Answer::Value,
        }
    }

    fn loses_save(self) -> bool {
        !matches!(self.save, Save::None | Save::Plain | Save::WithReply)
    }

    pub(super) fn is_error(self) -> bool {
        matches!(self.reply, Reply::Error | Reply::PortError)
    }

    fn is_cut_off(self) -> bool {
        matches!(self.end, End::Panic | End::Kill)
    }
}
