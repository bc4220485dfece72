//! Singletons: the nodes on which they run, their saved states, and their reminders.

pub mod counter;
pub mod invoices;
pub mod placement;
pub mod reminders;
