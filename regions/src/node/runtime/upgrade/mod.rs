//! Starts the [`Gate`] of each scope, which only this release needs. `data_dir` finds data at the
//! place where earlier releases have put it.

mod data_dir;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate::host::erased;
use tokio::sync::mpsc;

use crate::persistence::Gate;
use crate::singleton::{Event, FormatChange, ManagerInput, RegisteredResource};

pub(super) use self::data_dir::check_data_dir;
use super::NodeRuntime;

impl NodeRuntime {
    /// Tells the manager, for each scope with saved data, when its gate has opened.
    pub(super) fn open_gates(
        &self,
        singletons: &[RegisteredResource],
        format: &FormatChange,
        manager: &mpsc::Sender<Event>,
    ) -> Vec<Arc<Gate>> {
        let stored = singletons.iter().filter(|it| it.host.needs_store());
        let scopes: BTreeMap<_, _> = stored
            .map(|it| (&it.resource.scope, &it.resource))
            .collect();
        let mut gates = Vec::new();
        for (scope, resource) in scopes {
            let gate = Arc::new(Gate::new(self.stores.regions.clone(), resource.clone()));
            gates.push(Arc::clone(&gate));
            let (opened, manager) = (ManagerInput::GateOpened(scope.clone()), manager.clone());
            let format = format.until_chosen();
            self.lease_thread.handle().spawn(erased(async move {
                gate.open().await;
                format.await;
                drop(manager.send(Event::Input(opened)).await);
            }));
        }
        gates
    }
}
