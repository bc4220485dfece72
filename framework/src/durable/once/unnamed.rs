//! Delivers the items of streaming effects to a local actor that has no name in a cluster, and so
//! cannot be looked up.

use std::sync::{Arc, Weak};

use super::durable::{DURABLE_ID, explain};
use super::sending::send_to_endpoint;
use crate::actor::request::node_link::Endpoint;
use crate::actor::request::{CallError, Failure, Refusal};
use crate::actor::system::System;
use crate::lease::Lease;
use crate::runtime::erased::BoxFuture;
use crate::storage::{BatchResult, Courier, DurableAttempt, DurableReceiver, MakeCourier};

struct UnnamedActor(System, Weak<dyn Endpoint>);

/// Returns the function that creates the courier of a running actor, which delivers its outbox.
pub(crate) fn courier_of(system: &System, actor: Arc<dyn Endpoint>) -> MakeCourier {
    let (system, actor) = (system.clone(), Arc::downgrade(&{ actor }));
    Box::new(move || {
        let header = actor.upgrade()?.to_header();
        let unnamed = || Arc::new(UnnamedActor(system.clone(), actor.clone())) as _;
        let unnamed = header.named().is_none().then(unnamed);
        Some(Courier::attended(
            Arc::new(system.clone()),
            &header,
            unnamed,
        ))
    })
}

impl DurableReceiver for UnnamedActor {
    fn deliver<'a>(
        &'a self,
        attempts: &'a [DurableAttempt],
        _: Option<&'a Lease>,
    ) -> BoxFuture<'a, BatchResult> {
        Box::pin(async move {
            for (confirmed, attempt) in attempts.iter().enumerate() {
                let answer = match self.1.upgrade() {
                    Some(actor) => send_to_endpoint(&self.0, actor, (DURABLE_ID, attempt)).await,
                    None => Err(Failure::Refused(Refusal::Gone)),
                };
                match answer {
                    Ok(_) | Err(Failure::Lost(CallError::AlreadyHandled)) => {}
                    Err(failure) => return (confirmed, Some(explain(failure, "its actor"))),
                }
            }
            (attempts.len(), None)
        })
    }
}
