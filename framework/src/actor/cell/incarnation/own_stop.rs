//! Hands on the casts of an actor that stops itself but has a next instance (S12). That is a keyed
//! actor, or a permanent actor with a lease and a store.
//!
//! The casts stay in the mailbox, and start the next incarnation. To learn whether there are any,
//! the actor waits until its [senders](crate::header::senders) have left.

use std::task::{Context, Poll};

use super::Exit;
use super::runner::CodeRunner;
use crate::actor::cell::envelope::ItemKind;
use crate::actor::context::AnyContext;
use crate::header::Header;
use crate::header::exit::ExitReason;
use crate::header::policy::Restart;
use crate::header::signals::Signal;
use crate::mutations::ActorMutation;

/// Refuses the mailbox's items that a filter rejects, and lets a further message wake the loop.
/// Returns whether the mailbox has room.
pub(super) type Sift<'a> = dyn FnMut(&mut dyn FnMut(ItemKind) -> bool) -> bool + 'a;

/// Turns the exit into [`Exit::HandsOn`] if the actor's casts can go to a next instance.
/// `has_handled` says whether this incarnation has taken a message.
pub(super) fn hand_on_casts(
    cx: &mut AnyContext<'_>,
    restart: Restart,
    has_handled: bool,
    exit: &mut Exit,
) {
    let header = cx.header();
    let (Exit::Ended(reason), Some(lease)) = (&*exit, header.lease()) else {
        return;
    };
    let is_told = *reason == ExitReason::Shutdown && header.signals.has_shutdown();
    // An actor that stops at each start would be started for the same casts for ever.
    let stops_again = !has_handled && header.last_exit().is_some();
    if !reason.is_expected() || is_told || stops_again {
        return;
    }
    let comes_back = match restart {
        Restart::Permanent => true,
        Restart::Transient => lease.starts_on_demand,
        Restart::Temporary => false,
    };
    if comes_back && cx.durable().is_some() && !ActorMutation::StopDropsCasts.is_planted() {
        *exit = Exit::HandsOn(reason.clone());
        header.close_to_senders();
    }
}

/// Ready when it is known whether a message needs another incarnation of an actor that has stopped.
pub(super) fn poll_demand(
    header: &Header,
    restart: Restart,
    reason: &ExitReason,
    sift: &mut Sift<'_>,
    task: &mut Context<'_>,
) -> Poll<Exit> {
    if (CodeRunner { header }.interruption(Signal::LeaseExpired)).is_some() {
        return Poll::Ready(Exit::Ended(reason.clone()));
    }
    // The senders are read before the mailbox, because a sender leaves after its last cast.
    let has_senders = header.has_senders(task);
    let (mut has_cast, mut has_call) = (false, false);
    let has_room = sift(&mut |item| {
        has_cast |= item == ItemKind::Cast;
        has_call |= item == ItemKind::Call;
        // The fate of a keyed actor's own casts must not depend on whether others start it again.
        item != ItemKind::Own || restart == Restart::Permanent
    });
    // The wait for a sender must hold up neither a caller, nor that sender itself.
    if has_cast || (has_senders && (has_call || !has_room)) {
        header.keep_shutdown_time();
        Poll::Ready(Exit::HandsOn(reason.clone()))
    } else if has_senders {
        Poll::Pending
    } else {
        Poll::Ready(Exit::Ended(reason.clone()))
    }
}
