//! Actions that follow from a step of the [driver](super), but run after it.
//!
//! They may run code of users, such as `undelivered` or the drop of a message. So the caller must
//! not hold a lock, and replies come last: names are free by then.

use std::sync::Arc;

use crate::actor::child::{Child, RootSupervisor};
use crate::actor::start_error::StartError;
use crate::header::HeaderRef;
use crate::header::exit::ExitReason;
use crate::supervision::error::ChildError;
use crate::supervision::request::{ChildReply, StartReply};

#[derive(Default)]
#[must_use = "deferred actions must be run"]
pub(in crate::supervision) struct DeferredActions {
    actions: SmallVec<DeferredAction>,
    start_replies: SmallVec<(StartReply, Result<(), StartError>)>,
    child_replies: SmallVec<(ChildReply, Result<(), ChildError>)>,
}

enum DeferredAction {
    Close(Arc<dyn Child>),
    Remove(Arc<dyn Child>),
    CloseAndRemove(Arc<dyn Child>),
    /// Tells the watchers of a stuck actor that it counts as ended.
    GiveUp(Arc<dyn Child>, Arc<str>),
    NotifyGivenUp(Arc<dyn RootSupervisor>, HeaderRef),
}

impl DeferredActions {
    /// Closes the child: its refs answer `Gone`.
    pub(super) fn close(&mut self, child: &Arc<dyn Child>) {
        self.actions.push(DeferredAction::Close(Arc::clone(child)));
    }

    /// Forgets the spec of a child that has never started.
    pub(super) fn remove(&mut self, child: Arc<dyn Child>) {
        self.actions.push(DeferredAction::Remove(child));
    }

    pub(super) fn close_and_remove(&mut self, child: Arc<dyn Child>) {
        self.actions.push(DeferredAction::CloseAndRemove(child));
    }

    /// Gives up a child that is stuck in `handler`.
    pub(super) fn give_up(&mut self, child: &Arc<dyn Child>, handler: Arc<str>) {
        self.actions
            .push(DeferredAction::GiveUp(Arc::clone(child), handler));
    }

    /// Tells the program of an actor with too many restarts, once earlier actions freed its name.
    pub(super) fn notify_given_up(&mut self, root: Arc<dyn RootSupervisor>, actor: HeaderRef) {
        self.actions
            .push(DeferredAction::NotifyGivenUp(root, actor));
    }

    pub(super) fn reply_to_start(&mut self, reply: StartReply, answer: Result<(), StartError>) {
        self.start_replies.push((reply, answer));
    }

    pub(super) fn reply_to_all(
        &mut self,
        replies: Vec<ChildReply>,
        answer: Result<(), ChildError>,
    ) {
        for reply in replies {
            self.child_replies.push((reply, answer));
        }
    }

    pub(in crate::supervision) fn run(self) {
        self.actions.for_each(|action| match action {
            DeferredAction::Close(child) => child.close(),
            DeferredAction::Remove(child) => child.remove(),
            DeferredAction::CloseAndRemove(child) => {
                // In this order: the name is free when `ActorRef::gone` returns.
                child.remove();
                child.close();
            }
            DeferredAction::NotifyGivenUp(root, actor) => root.notify_given_up(&actor),
            DeferredAction::GiveUp(child, handler) => {
                child.header().give_up(&ExitReason::Stuck { handler });
            }
        });
        // An error means that the caller does not wait any more.
        self.start_replies.for_each(|(reply, answer)| {
            let _ = reply.send(answer);
        });
        self.child_replies.for_each(|(reply, answer)| {
            let _ = reply.send(answer);
        });
    }
}

/// A vector that allocates from its second element on. Most steps have one action at most.
struct SmallVec<T> {
    first: Option<T>,
    others: Vec<T>,
}

impl<T> Default for SmallVec<T> {
    fn default() -> Self {
        Self {
            first: None,
            others: Vec::new(),
        }
    }
}

impl<T> SmallVec<T> {
    fn push(&mut self, value: T) {
        if self.first.is_none() {
            self.first = Some(value);
        } else {
            self.others.push(value);
        }
    }

    fn for_each(self, mut act: impl FnMut(T)) {
        if let Some(first) = self.first {
            act(first);
            self.others.into_iter().for_each(act);
        }
    }
}
