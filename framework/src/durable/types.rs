//! The [`StoredTypes`] of an actor's states and reminders.

use crate::actor::Actor;
use crate::actor::request::IncomingMethod;
use crate::actor::system::System;
use crate::message::schema::Subject;
use crate::storage::StoredTypes;

impl StoredTypes {
    /// Returns the types of an actor's states.
    pub fn of_state<A: Actor>() -> Self {
        Self::new(Subject::state(A::NAME), A::SAVED_SCHEMAS)
    }

    /// Returns the types of the arguments of a method's reminders.
    pub(crate) fn of_method<A: Actor>(method: &IncomingMethod<A>) -> Self {
        let mut readers = vec![method.arguments];
        readers.extend(method.older.iter().map(|it| it.schema));
        Self::new(Subject::method(A::NAME, method.name), &readers)
    }

    /// Adds the earlier types from the system's schema file.
    #[must_use]
    pub fn in_system(self, system: &System) -> Self {
        self.with_known(system.schema_file(), system.used_tables())
    }
}
