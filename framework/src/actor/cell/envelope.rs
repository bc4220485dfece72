//! The entries of a mailbox: messages, `Down`s and exit signals, in the order of their sending.
//!
//! The sender and the actor may run on different cores, and then each cache line of an item moves
//! from one core to the other. So items are kept small. A message with one `u64` argument takes 40
//! bytes, and fits into one cache line of 64 bytes together with its link in the list. That holds
//! for arguments of up to 24 bytes, such as a `String`. Data that few messages have is in a
//! [`MessageExt`], and the deadline of a call is stored with its reply port.

use std::sync::Arc;
use std::time::Instant;

use crate::actor::Actor;
use crate::actor::context::WindowTicket;
use crate::actor::request::Refusal;
use crate::durable::once::OnceDelivery;
use crate::header::link::ExitSignal;
use crate::header::monitor::Down;
use crate::header::open_work::OpenWork;
use crate::lease::fencing::FencingToken;
use crate::runtime::memory::pool_box::PoolBox;
use crate::runtime::oneshot;
use crate::storage::SavedMessage;
use crate::trace::TraceParent;

/// An entry of a mailbox.
pub(crate) enum Item<A: Actor> {
    Message {
        envelope: A::Envelope,
        /// `None` when all its fields would be empty.
        ext: Option<PoolBox<MessageExt<A>>>,
    },
    Down(Box<Down>),
    Exit(Box<ExitSignal>),
    /// The end mark of an incarnation, with its number: the messages behind it are for the next
    /// incarnation. See [`ActorCell::mark_end`](crate::actor::cell::ActorCell::mark_end).
    End(u32),
}

/// The meaning of an item to an incarnation that ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ItemKind {
    /// A message from outside that is answered or confirmed.
    Call,
    /// A cast from outside.
    Cast,
    /// A signal, or a message of the actor itself, its tasks, its attachments or its children.
    Own,
    End(u32),
}

/// When a message was sent, and within which trace.
pub(crate) struct Stamp {
    /// The time of the sending, if the wait in the mailbox is measured.
    pub(crate) sent: Option<Instant>,
    pub(crate) trace: Option<TraceParent>,
    pub(crate) trace_state: Option<Box<str>>,
}

impl Stamp {
    /// Puts a durable message into the trace in which it was saved.
    pub(crate) fn take_saved_trace(stamp: &mut Option<PoolBox<Self>>, message: &SavedMessage) {
        if let Some((parent, trace_state)) = message.trace.as_ref().map(|it| it.parent()) {
            *stamp = Some(PoolBox::new(Self {
                sent: stamp.as_ref().and_then(|it| it.sent),
                trace: Some(parent),
                trace_state: trace_state.map(Box::from),
            }));
        }
    }
}

/// The data that comes with few messages.
pub(crate) struct MessageExt<A: Actor> {
    /// The fencing token of the sender.
    pub(crate) token: FencingToken,
    pub(crate) stamp: Option<PoolBox<Stamp>>,
    /// The only incarnation that may handle the message, when the ref was pinned; else 0.
    pub(crate) incarnation: u64,
    /// Returns the envelope to the caller when it is certain that the message was not handled. A
    /// caller whose ref follows a singleton then sends it to the singleton's next location.
    pub(crate) bounce: Option<oneshot::Sender<(A::Envelope, Refusal)>>,
    /// Set for a call with an idempotency key, and for a durable message.
    pub(crate) once: Option<Arc<OnceDelivery>>,
    /// Set for the output of a future that was passed to `Context::pipe`.
    pub(crate) pipe: Option<Box<OpenWork>>,
    /// Set for an item of an attached stream, and for the message of an interval.
    pub(crate) ticket: Option<WindowTicket>,
}

impl<A: Actor> MessageExt<A> {
    /// Returns `None` when all fields would be empty.
    #[inline]
    pub(crate) fn of(
        token: FencingToken,
        stamp: Option<PoolBox<Stamp>>,
        incarnation: u64,
        bounce: Option<oneshot::Sender<(A::Envelope, Refusal)>>,
    ) -> Option<PoolBox<Self>> {
        let is_empty =
            token == FencingToken::NONE && stamp.is_none() && incarnation == 0 && bounce.is_none();
        (!is_empty).then(|| {
            PoolBox::new(Self {
                token,
                stamp,
                incarnation,
                bounce,
                once: None,
                pipe: None,
                ticket: None,
            })
        })
    }
}

impl<A: Actor> Item<A> {
    /// Makes the item of a message.
    #[inline]
    pub(crate) fn message(
        envelope: A::Envelope,
        token: FencingToken,
        stamp: Option<PoolBox<Stamp>>,
        incarnation: u64,
        bounce: Option<oneshot::Sender<(A::Envelope, Refusal)>>,
    ) -> Self {
        let ext = MessageExt::of(token, stamp, incarnation, bounce);
        Self::Message { envelope, ext }
    }

    pub(crate) fn kind(&mut self) -> ItemKind {
        match self {
            Self::Message { envelope, ext } => match ext {
                Some(ext) if ext.incarnation != 0 || ext.ticket.is_some() => ItemKind::Own,
                Some(ext) if ext.once.is_some() => ItemKind::Call,
                _ if A::port(envelope).is_call() => ItemKind::Call,
                _ => ItemKind::Cast,
            },
            Self::Down(_) | Self::Exit(_) => ItemKind::Own,
            Self::End(mark) => ItemKind::End(*mark),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::prelude::*;
    use crate::runtime::mailbox::Mailbox;

    /// Has messages with one number each.
    #[actor]
    #[derive(Default)]
    pub(super) struct Counter {
        total: u64,
    }

    #[actor]
    impl Counter {
        /// Adds.
        pub fn add(&mut self, n: u64) -> u64 {
            self.total += n;
            self.total
        }

        /// Takes away.
        pub async fn less(&mut self, n: u64) -> u64 {
            self.total -= std::future::ready(n).await;
            self.total
        }
    }

    /// Has messages with a text.
    #[actor]
    #[derive(Default)]
    pub(super) struct Greeter;

    #[actor]
    impl Greeter {
        /// Greets.
        pub fn greet(&mut self, name: String) -> String {
            name
        }

        /// Is silent.
        pub fn wait(&mut self) {}
    }

    #[test]
    fn a_message_with_a_number_or_a_text_takes_one_cache_line_in_the_mailbox() {
        assert_eq!(size_of::<Item<Counter>>(), 40);
        assert_eq!(Mailbox::<Item<Counter>>::MESSAGE_TAKES, 64);
        assert_eq!(size_of::<Item<Greeter>>(), 48);
        assert_eq!(Mailbox::<Item<Greeter>>::MESSAGE_TAKES, 64);
    }
}
