//! [`StateView`]: a saved state as JSON text, for a database that shows it to SQL.

use std::fmt;
use std::sync::Arc;

use super::field::{Stateful, read_state};
use crate::actor::Actor;
use crate::actor::system::System;
use crate::message::Storable;
use crate::runtime::panics;
use crate::storage::{StoredState, StoredTypes};

type ViewFn = dyn Fn(&System, &StoredState) -> Option<String> + Send + Sync;

/// The function of [`ChildSpec::view`](crate::ChildSpec::view), without the type of the state.
#[derive(Clone)]
pub struct StateView(Arc<ViewFn>);

impl StateView {
    pub(crate) fn new<A: Stateful<S>, S: Storable, V: fmt::Display>(
        view: impl Fn(&S) -> V + Send + Sync + 'static,
    ) -> Self {
        Self(Arc::new(move |system, saved| {
            Some(view(&read_state::<A, S>(system, saved).ok()?.ok()?).to_string())
        }))
    }

    /// Creates the view that shows all of a state, by its schema.
    pub(crate) fn whole<A: Actor>() -> Self {
        Self(Arc::new(|system, saved| {
            StoredTypes::of_state::<A>().in_system(system).json(saved)
        }))
    }

    /// Returns the text. `None` if there is no readable state, or the function panics.
    pub fn of(&self, system: &System, saved: &StoredState) -> Option<String> {
        panics::caught(|| (self.0)(system, saved)).ok()?
    }
}

impl fmt::Debug for StateView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StateView")
    }
}
