//! Functions with which a *host*, the cluster crate built on this one, inspects and controls its
//! running actors, and delivers the outboxes of actors that are not running. An *outbox* has an
//! actor's unfinished durable messages and effects, and a *courier* is the task that delivers it.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::To;
use crate::actor::refs::redirect::Waiter;
use crate::actor::request::guard::{SessionGuard, UntrustedSender};
use crate::actor::request::reply::{Port, ReplyPort};
use crate::actor::request::{Failure, Refusal};
use crate::actor::system::System;
use crate::admission::AdmissionQueue;
use crate::header::Header;
use crate::header::eviction::Eviction;
use crate::header::monitor::{MonitorId, Watcher};
use crate::id::NodeId;
use crate::lease::Lease;
use crate::runtime::erased::BoxFuture;
use crate::storage::{
    Courier, CourierActivity, CourierPause, SaveError, StateStore, StoredState, empty_outbox,
};

/// Returns the node to which a call would go, or `None` for this process or after a failed
/// search. Waits without a limit until the search of a redirected ref has ended.
pub async fn node_of<A: Actor>(actor: &ActorRef<A>) -> Option<NodeId> {
    let mut at = ActorRef::raw(actor).clone();
    if let To::Redirected(target) = &at.to {
        at = match target.ready_for_call(0) {
            Some((at, _)) => at,
            None => {
                Arc::clone(target)
                    .next_for_call(0, Waiter::Begun)
                    .await
                    .raw?
            }
        };
    }
    match &at.to {
        To::Remote(remote) => Some(remote.link.node().clone()),
        To::Local(_) | To::Redirected(_) => None,
    }
}

/// Returns whether the caller is a handler, a hook or a task of an actor.
pub fn is_in_actor() -> bool {
    crate::header::current::is_set() && !crate::actor::outputs::has_change_check()
}

/// As [`is_in_actor`], for an actor that was told to end.
pub fn is_in_stopping_actor() -> bool {
    crate::header::current::is_stopping()
}

/// Returns whether a handler or a hook of an actor with a lease waits at present.
pub fn is_busy<A: Actor>(actor: &ActorRef<A>) -> bool {
    ActorRef::raw(actor).header().is_some_and(|it| it.is_busy())
}

/// Returns the deadline until which an actor waits for its open work, such as pipes. `None` unless
/// the actor was told to shut down and is still handling messages for that work.
pub fn open_work_deadline<A: Actor>(actor: &ActorRef<A>) -> Option<Instant> {
    ActorRef::raw(actor).header()?.open_work_deadline()
}

/// Calls `tell` when the present incarnation of an actor ends, or at once if there is none. `tell`
/// runs on the thread that ends the actor, and must not block.
pub fn on_exit<A: Actor>(actor: &ActorRef<A>, tell: Box<dyn FnOnce() + Send>) {
    ActorRef::raw(actor).monitor(exit_watcher(tell));
}

fn exit_watcher(tell: Box<dyn FnOnce() + Send>) -> Watcher {
    Watcher::new(MonitorId::next(), |_| tell()).awaiting_end()
}

/// Sets whether a local actor with `stop_after_idle` ends as soon as it has nothing to do.
pub fn set_evicted<A: Actor>(actor: &ActorRef<A>, is_evicted: bool) {
    if let To::Local(cell) = &ActorRef::raw(actor).to {
        (cell.header).set_eviction(if is_evicted {
            Eviction::WhenIdle
        } else {
            Eviction::Never
        });
        if is_evicted {
            cell.notify();
        }
    }
}

/// Returns the number of messages that a local actor has received. `None` if the actor is not idle,
/// or does not take part in admission.
pub fn messages_of_idle<A: Actor>(actor: &ActorRef<A>) -> Option<u64> {
    match &ActorRef::raw(actor).to {
        To::Local(cell) if cell.mailbox().is_idle() => Some(cell.header.admission()?.messages()),
        _ => None,
    }
}

/// Ends a local actor with `stop_after_idle` if it has nothing to do now. Returns whether it has
/// ended within `timeout`. If not, it goes on running, or is still in its `#[stopped]` hook.
pub fn evict<A: Actor>(actor: &ActorRef<A>, timeout: Duration) -> BoxFuture<'_, bool> {
    let To::Local(cell) = &ActorRef::raw(actor).to else {
        return Box::pin(std::future::ready(false));
    };
    cell.header.set_eviction(Eviction::Now);
    cell.notify();
    evicted(&cell.header, timeout)
}

fn evicted(header: &Header, timeout: Duration) -> BoxFuture<'_, bool> {
    Box::pin(async move {
        let has_ended = tokio::time::timeout(timeout, header.evicted()).await;
        // An actor that has ended stays marked as evicted, so that the log can name the eviction as
        // the reason why its delayed casts are lost.
        if has_ended != Ok(true) {
            header.decline_eviction();
        }
        has_ended == Ok(true)
    })
}

/// Creates the admission queue for the actors of one name. Their store gives up a request after
/// `store_timeout`.
pub fn admission_queue(system: &System, store_timeout: Duration) -> Arc<AdmissionQueue> {
    let scheduler = Arc::clone(system.scheduler());
    Arc::new(AdmissionQueue::new(scheduler, store_timeout))
}

/// Returns the deadline of the caller that waits for this reply.
pub fn deadline_of<T: Send + 'static>(reply: &ReplyPort<T>) -> Option<Instant> {
    Port::deadline(reply)
}

/// Returns the guard of the session through which a plain call has come. A guard decides what the
/// node at the other end may do.
pub fn guard_of<T>(reply: &ReplyPort<T>) -> Option<Arc<dyn SessionGuard>> {
    Some(Arc::clone(&reply.remote_port()?.guarded()?.guard))
}

/// Runs `read`. If the caller that waits for this reply is not trusted, its session's guard checks
/// each ref that `read` decodes.
pub fn read_from_caller<T>(reply: &ReplyPort<T>, read: &mut dyn FnMut()) {
    let _sender = UntrustedSender::enter(reply.remote_port().and_then(|it| it.guarded()));
    read();
}

/// Returns the name of an actor in the registry.
pub fn registered_name<A: Actor>(cx: &Context<A>) -> Option<&'static str> {
    cx.cell().header.registered_name()
}

/// Answers [`CallError::Busy`](crate::CallError::Busy) to a call that has changed nothing.
pub fn refuse_as_busy<T: Send + 'static>(mut reply: ReplyPort<T>) {
    reply.fail(Failure::Refused(Refusal::Busy));
}

/// Delivers the outbox that is saved in a store, for an actor that is not running. Completes when
/// the outbox is empty, or when the answer of an effect has been saved in the record as a reminder.
/// No actor may use the store until the future is dropped. If the future is dropped early, the
/// outcome of a save may be unknown.
///
/// `yields` is called each second. If it returns true, the courier ends early, and returns a
/// `CourierPause` that says when its next batch is due. Wait for that time with `pause_ended`, and
/// then call this function again with the pause as `resumes`.
///
/// # Errors
/// The store has failed. The messages stay.
pub async fn deliver_unsent(
    (system, lease): (System, Lease),
    store: Arc<dyn StateStore>,
    resumes: Option<CourierPause>,
    yields: &mut (dyn FnMut(CourierActivity) -> bool + Send),
) -> Result<Option<CourierPause>, SaveError> {
    let courier = Courier::unattended(Arc::new(system), lease, resumes);
    empty_outbox(courier, store, yields).await
}

/// Completes at the time of a courier's next batch, or when an operator asks for a retry.
pub async fn pause_ended(system: &System, pause: CourierPause) {
    pause.ended(system.courier_pauses()).await;
}

/// Drops the attempts and the results of the streaming effects in a record that is about to be
/// restored, because they rely on items which the restored record may lack (F14).
pub fn reset_streaming_effects(system: &System, record: &StoredState) {
    if let Some(life) = record.outbox_life() {
        system.effects().reset_streaming(life);
    }
}

/// Lets the courier of a record's outbox send at once, if it runs in this system.
pub fn retry_unsent(system: &System, record: &StoredState) {
    system.courier_pauses().retries.request(record);
}
