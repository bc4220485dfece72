//! Actors with `#[create]` methods, which are *absent* while they have no saved state (G18).
//!
//! ```text
//!          a `#[create]` method begins            its turn is saved
//! Absent ------------------------------> Creating -----------------> Present
//!   ^                                       |                           |
//!   +---------------------------------------+---------------------------+
//!                        its turn is undone                    `forget`
//! ```
//! An absent actor has an incarnation, with a mailbox and a record, but no value: its `#[init]` has
//! not run. The incarnation refuses messages, and delivers what is left in its outbox. The
//! `#[init]` runs within the turn that creates the state, so an undo drops its work too.

use tokio::task::coop::consume_budget;

use super::autosave::Autosaved;
use super::field::field_of;
use crate::actor::context::{AnyContext, Context};
use crate::actor::start::spec::Start;
use crate::actor::start::start_fn::StartFn;
use crate::actor::{Actor, Value};
use crate::header::exit::ExitReason;
use crate::message::{EncodeError, FrameBuf};
use crate::mutations::ActorMutation;

/// The reply to a durable call whose receiver has `#[create]` methods and no saved state. The
/// called method has not run.
///
/// The method must return a `Result` whose error implements `From<NotFound>`. A
/// `String` does, and so does a [`HandlerError`](crate::HandlerError), with the status 404. Other
/// calls get [`CallError::NotFound`](crate::CallError::NotFound).
///
/// A durable call of any other method does not compile:
///
/// ```compile_fail,E0080
/// use quorate::prelude::*;
///
/// #[actor]
/// pub struct Wallet(#[autosaved] u64);
///
/// #[actor]
/// impl Wallet {
///     #[create]
///     pub fn open(&mut self, friend: ActorRef<Wallet>, cx: &mut Context<Self>) {
///         cx.send(friend.balance().then(Self::compare)).stage();
///     }
///
///     pub fn balance(&self) -> u64 {
///         self.0
///     }
///
///     pub fn compare(&mut self, _cents: u64) {}
/// }
/// # std::hint::black_box(Wallet::open as fn(&mut _, _, &mut _));
/// ```
#[quorate::message]
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not found: the actor has no saved state, and only a `#[create]` method can make one")]
pub struct NotFound;

impl From<NotFound> for String {
    fn from(error: NotFound) -> Self {
        error.to_string()
    }
}

/// Appends the archive of the reply by which a method says [`NotFound`].
pub type NotFoundReply = fn(&mut FrameBuf<'_>) -> Result<(), EncodeError>;

/// Fails to compile for an actor that has `#[create]` methods, but no state to create.
pub const fn expect_autosaved<A: Autosaved>() {}

impl<A: Actor> StartFn<A> {
    /// Returns a start that runs no `#[init]` for an absent actor, unless a turn is creating it.
    pub(crate) fn unless_absent(self) -> Self {
        let start = self.into_saved();
        Self::saved(move |cx, saved| {
            let is_creating = cx.durable().is_some_and(|it| it.autosave().is_creating);
            if cx.any().is_absent() && !is_creating && !ActorMutation::InitsAbsent.is_planted() {
                return Box::pin(std::future::ready(Ok(Start::Ignore)));
            }
            start(cx, saved)
        })
    }
}

impl AnyContext<'_> {
    pub(crate) fn is_absent(&mut self) -> bool {
        self.durable().is_some_and(|it| it.is_absent())
    }

    fn set_stage(&mut self, stage: Stage) {
        if let Some(durable) = self.durable() {
            durable.is_starting = stage == Stage::Init;
            durable.autosave().is_creating = stage != Stage::Over;
        }
    }
}

/// The part of [`create`] that runs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Init,
    Continued,
    Over,
}

/// Starts an absent actor, as the first part of the turn of a `#[create]` method: runs the
/// `#[init]`, and the `#[continued]` that it asks for.
pub(super) async fn create<A: Actor>(
    value: &mut Value<A>,
    cx: &mut Context<A>,
) -> Result<(), ExitReason> {
    cx.header().begin_creation();
    cx.any().set_stage(Stage::Init);
    let started = run_init(cx).await;
    let mut actor = started.inspect_err(|_| cx.any().set_stage(Stage::Over))?;
    cx.any().set_stage(Stage::Continued);
    while cx.goes_on() && !cx.has_exit() {
        cx.take_go_on();
        actor.continued(cx).await;
        consume_budget().await;
    }
    cx.any().set_stage(Stage::Over);
    *value = Ok(actor);
    Ok(())
}

async fn run_init<A: Actor>(cx: &mut Context<A>) -> Result<A, ExitReason> {
    let Some(StartFn::Saved(start, _)) = cx.cell().start_fn(false) else {
        return Err(ExitReason::error("its supervisor has forgotten its spec"));
    };
    let _starting = cx.cell().header_ref().begin_init();
    let Start::Ready(mut actor) = start(cx, None).await? else {
        return Err(ExitReason::error("its `#[init]` has declined to create it"));
    };
    cx.any().settle_start(field_of(&mut actor))?;
    if let Some(durable) = cx.durable() {
        // Only the success of the method may save the value that the `#[init]` has given the field.
        durable.autosave().has_unsaved_start &= ActorMutation::CreatesDespiteUndo.is_planted();
    }
    Ok(actor)
}
