//! Requests to a running supervisor.

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};

use super::child_info::ListedChild;
use super::error::ChildError;
use crate::actor::outputs;
use crate::actor::start::child::Child;
use crate::actor::start::start_error::StartError;
use crate::header::{HeaderRef, WeakHeaderRef};

/// The capacity of a supervisor's request queue. During a boot or a group restart, the supervisor
/// also sets aside up to this many requests that it has received. Further callers wait for room.
pub(crate) const REQUESTS_MAX: usize = 64;

/// Receives the result of a child's start, once.
pub(crate) type StartReply = oneshot::Sender<Result<(), StartError>>;

/// Receives the result of a request about a child, once.
pub(crate) type ChildReply = oneshot::Sender<Result<(), ChildError>>;

/// Selects a child of a supervisor.
#[derive(Clone)]
pub(crate) enum ChildSelector {
    Header(HeaderRef),
    Id(Arc<str>),
}

pub(crate) enum SupervisorRequest {
    /// Starts a new child. The reply comes when the start is over.
    Add {
        /// Unique within the supervisor. Children of dynamic supervisors have none.
        id: Option<Arc<str>>,
        child: Arc<dyn Child>,
        reply: StartReply,
    },
    /// Asks whether a child already has this id. If so, the reply is the error that adding another
    /// child with the id would cause.
    FindConflict(Arc<str>, oneshot::Sender<Option<StartError>>),
    /// Stops a child. The reply comes when it has ended.
    Terminate {
        child: ChildSelector,
        /// The [lineage](crate::header::current::lineage) of the caller: the calling actor, and its
        /// supervisors and owners. None of them can stop while the caller waits for the reply.
        waiting: Vec<HeaderRef>,
        reply: ChildReply,
    },
    /// Starts an idle child again.
    Restart {
        child: ChildSelector,
        /// Receives the answer whether the request was accepted, before the child starts.
        accepted: ChildReply,
        /// Receives the result of the start.
        started: StartReply,
    },
    /// Forgets an idle child.
    Delete(ChildSelector, ChildReply),
    /// Lists the children in start order.
    List(oneshot::Sender<Vec<ListedChild>>),
}

/// Sends requests to a supervisor, across its restarts.
#[derive(Clone)]
pub(crate) struct RequestSender {
    pub(crate) queue: mpsc::Sender<SupervisorRequest>,
    /// The supervisor's header. The reference is weak to avoid a cycle: the supervisor's cell
    /// contains the header, and also owns this sender.
    pub(crate) header: WeakHeaderRef,
}

impl RequestSender {
    /// Sends a request and waits for its answer. Returns `None` when the supervisor is gone.
    pub(crate) async fn call<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> SupervisorRequest,
    ) -> Option<T> {
        outputs::supervisor_request().await.ok()?;
        let header = self.header.upgrade()?;
        let (reply, answer) = oneshot::channel();
        let answered = async {
            self.queue.send(request(reply)).await.ok()?;
            answer.await.ok()
        };
        tokio::select! {
            biased;
            answer = answered => answer,
            () = header.gone() => None,
        }
    }
}
