//! The store in which an actor under a lease saves its state. It passes each request on.

use std::sync::Arc;

use quorate::{SaveError, StateStore, StoredState, Storing};
use tokio::sync::{mpsc, oneshot};

use crate::id::{Epoch, ResourceId};
use crate::lease::State;
use crate::os::clock::ValidityCell;
use crate::singleton::Event;

/// The answer to an actor that loads or saves its state.
pub(crate) type Done<T> = oneshot::Sender<Result<T, SaveError>>;

/// The store of one actor under one lease.
pub(crate) struct LeaseStore {
    pub(crate) resource: ResourceId,
    pub(crate) epoch: Epoch,
    pub(crate) cell: Arc<ValidityCell>,
    pub(crate) manager: mpsc::Sender<Event>,
}

impl LeaseStore {
    fn ask<T: Send + 'static>(
        &self,
        event: impl FnOnce(ResourceId, Epoch, Done<T>) -> Event,
    ) -> Storing<T> {
        let (done, answer) = oneshot::channel();
        let event = event(self.resource.clone(), self.epoch, done);
        let manager = self.manager.clone();
        Box::pin(async move {
            // When the manager has dropped the request, the lease has ended.
            manager.send(event).await.map_err(|_| SaveError::InDoubt)?;
            answer.await.unwrap_or(Err(SaveError::InDoubt))
        })
    }
}

impl StateStore for LeaseStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.ask(|resource, epoch, done| Event::LoadState {
            resource,
            epoch,
            done,
        })
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.ask(|resource, epoch, done| Event::SaveState {
            resource,
            epoch,
            state: state.map(|StoredState { shape, bytes }| State {
                shape,
                bytes: bytes.into(),
            }),
            done,
        })
    }

    fn abandon(&self) {
        self.cell.end();
    }
}
