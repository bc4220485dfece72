//! [`Probe`]: an actor that keeps its messages for the test.

use std::fmt;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout;

use super::WAIT_TIMEOUT;
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::cell::incarnation::Incarnation;
use crate::actor::cell::{ActorCell, Inbox};
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::request::Refusal;
use crate::actor::start::child::{Child, Report, begin_when_vacant, span};
use crate::actor::start::spec::{Built, Spec, type_of};
use crate::actor::start::start_error::StartError;
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::header::label::Label;
use crate::header::policy::{Policy, Restart, SharedPolicy};
use crate::header::signals::Signal;
use crate::header::{Header, HeaderRef};

/// The greatest number of messages that a [`Probe`] keeps. Further ones wait in its mailbox, until
/// that is full too.
pub const PROBE_MAX: usize = 1024;

/// Takes the place of an actor of type `A`, and keeps its messages for the test.
///
/// Calls to a probe end with [`CallError::NoReply`](crate::CallError::NoReply).
///
/// ```
/// use quorate::prelude::*;
/// use quorate::testing::{self, Probe};
///
/// /// Prints lines.
/// #[actor]
/// #[derive(Default)]
/// pub struct Printer;
///
/// #[actor]
/// impl Printer {
///     /// Prints one line.
///     pub fn print(&mut self, line: String) {}
/// }
///
/// testing::run(async {
///     let system = System::new("test");
///     let mut probe = Probe::<Printer>::spawn(&system).await;
///     probe.actor().print("hello".into()).cast().unwrap();
///
///     let PrinterMessage::Print { line } = probe.next().await;
///     assert_eq!(line, "hello");
///     probe.expect_none(Duration::from_secs(60)).await;
/// });
/// ```
pub struct Probe<A: Actor> {
    actor: ActorRef<A>,
    messages: mpsc::Receiver<A::Message>,
}

impl<A: Actor> Probe<A> {
    /// Spawns a probe in a system.
    ///
    /// # Panics
    /// When the system has been shut down.
    pub async fn spawn(system: &System) -> Self {
        let (keep, messages) = mpsc::channel(PROBE_MAX);
        let policy = Policy {
            restart: Restart::Temporary,
            ..A::POLICY
        };
        let actor = system
            .spawn(ProbeSpec::<A> { keep, policy })
            .await
            .expect("a probe needs a system that is running");
        Self { actor, messages }
    }

    /// Returns the ref of the probe, to give to the tested actors.
    pub fn actor(&self) -> ActorRef<A> {
        self.actor.clone()
    }

    /// Waits for the next message.
    ///
    /// # Panics
    /// When none comes within [`WAIT_TIMEOUT`](super::WAIT_TIMEOUT).
    ///
    /// # Cancel safety
    /// If this future is dropped, no message is lost.
    pub async fn next(&mut self) -> A::Message {
        let Ok(received) = timeout(WAIT_TIMEOUT, self.messages.recv()).await else {
            panic!(
                "no message came for the probe of `{}` within {WAIT_TIMEOUT:?}",
                A::NAME
            );
        };
        received.unwrap_or_else(|| panic!("the probe of `{}` has been stopped", A::NAME))
    }

    /// Waits for `time`, and checks that no message arrives meanwhile.
    ///
    /// # Panics
    /// When a message comes.
    pub async fn expect_none(&mut self, time: Duration) {
        if let Ok(Some(message)) = timeout(time, self.messages.recv()).await {
            drop(message);
            panic!(
                "a message came for the probe of `{}`, where none was expected for {time:?}",
                A::NAME
            );
        }
    }
}

impl<A: Actor> fmt::Debug for Probe<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Probe").field(&self.actor).finish()
    }
}

struct ProbeSpec<A: Actor> {
    keep: mpsc::Sender<A::Message>,
    policy: Policy,
}

impl<A: Actor> Spec for ProbeSpec<A> {
    type Actor = A;

    fn policy(&self) -> Policy {
        self.policy
    }

    fn policy_mut(&mut self) -> &mut Policy {
        &mut self.policy
    }

    fn build(self, system: &System, id: Option<&str>) -> Result<Built<A>, StartError> {
        let header = Header::new(
            type_of::<A>(),
            Some(id.map_or(Label::Name("probe"), Label::id)),
            None,
        );
        let (mailbox, policy) = (self.policy.mailbox, Some(&self.policy));
        let cell = ActorCell::<A>::new(|| header, system, mailbox, policy, None);
        let child = ProbeChild {
            cell: Arc::clone(&cell),
            keep: self.keep,
            policy: SharedPolicy::of::<A>(&self.policy),
        };
        let child = Arc::new(child);
        Ok(Built {
            cell,
            child,
            starts_at_once: false,
        })
    }
}

/// A probe as a child of the root.
struct ProbeChild<A: Actor> {
    cell: Arc<ActorCell<A>>,
    keep: mpsc::Sender<A::Message>,
    policy: SharedPolicy,
}

impl<A: Actor> Child for ProbeChild<A> {
    fn policy(&self) -> SharedPolicy {
        self.policy.clone()
    }

    fn header(&self) -> &Header {
        &self.cell.header
    }

    fn header_ref(&self) -> HeaderRef {
        self.cell.header_ref()
    }

    fn start(self: Arc<Self>, report: Report) {
        let (cell, keep) = (Arc::clone(&self.cell), self.keep.clone());
        let to = report.clone();
        let probe = async move {
            to.started(&cell.header).await;
            tokio::select! {
                signal = cell.header.signals.wait(Signal::Stop) => signal.reason(),
                reason = forward_all(&cell, &keep) => reason,
            }
        };
        let span = span(&self.cell.header, &report).map(Arc::new);
        let incarnation = Incarnation::probe(span, report.clone(), probe);
        let cell = Arc::clone(&self.cell);
        begin_when_vacant(&cell.header_ref(), report, move |begun, report| {
            cell.launch_below(begun, incarnation, report);
        });
    }

    fn close(&self) {
        self.cell.close();
    }

    fn remove(&self) {}
}

/// Passes all messages on to the test, until the [`Probe`] is dropped.
async fn forward_all<A: Actor>(cell: &ActorCell<A>, keep: &mpsc::Sender<A::Message>) -> ExitReason {
    let mut inbox = ProbeInbox {
        cell,
        inbox: cell.take_inbox(),
    };
    while let Some(item) = poll_fn(|_| inbox.poll_next()).await {
        if let Item::Message { envelope, .. } = item
            && keep.send(A::into_message(envelope)).await.is_err()
        {
            return ExitReason::Normal;
        }
    }
    ExitReason::Normal
}

/// The mailbox of a probe. Dropping it refuses the remaining messages.
struct ProbeInbox<'a, A: Actor> {
    cell: &'a ActorCell<A>,
    inbox: Inbox<A>,
}

impl<A: Actor> ProbeInbox<'_, A> {
    fn poll_next(&mut self) -> Poll<Option<Item<A>>> {
        let mailbox = self.cell.mailbox();
        match mailbox.next_or_idle(&mut self.inbox) {
            Some(item) => {
                mailbox.release_capacity(&mut self.inbox);
                Poll::Ready(Some(item.into_inner()))
            }
            None => Poll::Pending,
        }
    }
}

impl<A: Actor> Drop for ProbeInbox<'_, A> {
    fn drop(&mut self) {
        self.cell.drain(&mut self.inbox, false, || Refusal::Gone);
        let inbox = std::mem::replace(&mut self.inbox, Inbox::<A>::NONE);
        self.cell.return_inbox(inbox);
    }
}
