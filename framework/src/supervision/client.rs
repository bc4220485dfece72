//! `SupervisorClient`: the caller's side of a supervisor. It builds and checks a new child before
//! it sends the child to the supervisor.

use std::sync::Arc;

use tokio::runtime::Handle;

use super::Flags;
use super::child_info::ChildInfo;
use super::error::ChildError;
use super::request::{ChildSelector, RequestSender, SupervisorRequest};
use super::spec::check_child;
use super::state::SupervisorKind;
use crate::actor::Actor;
use crate::actor::outputs;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::start::child::Child;
use crate::actor::start::spec::Spec;
use crate::actor::start::start_error::StartError;
use crate::actor::system::System;
use crate::header::policy::ChildPolicy;
use crate::header::{HeaderRef, current};

/// Sends requests to a supervisor, and knows which children it may have.
pub(crate) struct SupervisorClient {
    pub(crate) requests: RequestSender,
    pub(super) system: System,
    pub(super) flags: Flags,
    pub(super) kind: SupervisorKind,
}

impl SupervisorClient {
    /// Adds a child at the end of the start order, starts it, and waits until it has started.
    pub(super) async fn start<C: Spec>(
        &self,
        id: Option<&str>,
        spec: C,
    ) -> Result<ActorRef<C::Actor>, StartError> {
        outputs::supervisor_request()
            .await
            .map_err(StartError::not_saved)?;
        if !current::may_act() {
            return Err(StartError::LeaseExpired);
        }
        let policy = ChildPolicy::of(&spec.policy());
        let shown_id = id.unwrap_or(<C::Actor as Actor>::NAME);
        check_child(shown_id, &policy, &self.flags, self.kind)?;
        let (actor, child) = match (spec.build(&self.system, id), id) {
            (Err(StartError::NameTaken(name)), Some(id)) => {
                // Usually the name is taken because the same child was already added under this id.
                // In that case, an error about the id is more helpful than one about the name.
                let conflict = self
                    .requests
                    .call(|reply| SupervisorRequest::FindConflict(id.into(), reply))
                    .await;
                return Err(conflict.flatten().unwrap_or(StartError::NameTaken(name)));
            }
            (built, _) => built?.into_parts(),
        };
        outputs::child(|| self.remover(child.header_ref()));
        let Err(error) = self.add(id, Arc::clone(&child)).await else {
            return Ok(actor);
        };
        // If the start answered "ignore", the supervisor either keeps the child with its name or
        // removes the child itself. So the child must not be discarded here.
        if error != StartError::Ignored {
            child.discard().await;
        }
        Err(error)
    }

    /// Adds a child that has been built and checked, and waits until it has started.
    pub(super) async fn add(
        &self,
        id: Option<&str>,
        child: Arc<dyn Child>,
    ) -> Result<(), StartError> {
        let id = id.map(Arc::from);
        self.requests
            .call(|reply| SupervisorRequest::Add { id, child, reply })
            .await
            .unwrap_or(Err(StartError::SupervisorGone))
    }

    /// Stops a child, and waits until it has ended.
    pub(super) async fn terminate(&self, child: ChildSelector) -> Result<(), ChildError> {
        let waiting = current::lineage();
        self.requests
            .call(|reply| SupervisorRequest::Terminate {
                child,
                waiting,
                reply,
            })
            .await
            .unwrap_or(Err(ChildError::Gone))
    }

    /// Returns a function that stops a child and removes it, without waiting.
    fn remover(&self, child: HeaderRef) -> impl FnOnce() + Send + use<> {
        let (requests, child) = (self.requests.clone(), ChildSelector::Header(child));
        let runtime = Handle::current();
        let removal = async move {
            let terminate = |reply| SupervisorRequest::Terminate {
                child: child.clone(),
                waiting: Vec::new(),
                reply,
            };
            // The child may have ended or failed to start, so an error means that nothing is left.
            requests.call(terminate).await;
            (requests.call(|reply| SupervisorRequest::Delete(child, reply))).await;
        };
        move || drop(runtime.spawn(removal))
    }

    /// Lists the children in start order. The list of a supervisor that is gone is empty.
    pub(super) async fn list(&self) -> Vec<ChildInfo> {
        let listed = self.requests.call(SupervisorRequest::List).await;
        let listed = listed.unwrap_or_default().into_iter();
        listed.map(|child| child.info).collect()
    }
}

impl<A: Actor> RawRef<A> {
    /// Returns the client side of a supervisor.
    ///
    /// # Panics
    /// When this is not a local ref to a supervisor: supervisors have no other refs.
    pub(super) fn supervisor_client(&self) -> &SupervisorClient {
        match &self.to {
            To::Local(cell) => cell
                .supervisor_client()
                .and_then(|client| client.downcast_ref())
                .expect("a supervisor's cell is made with its client"),
            To::Remote(_) | To::Redirected(_) => panic!("a supervisor has local refs only"),
        }
    }
}
