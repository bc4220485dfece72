//! Admission: a node that gets more calls than it can answer refuses the excess, and answers the
//! rest in time. `docs/internals/admission.md` has the rules.
//!
//! ```text
//! backlog        how long a new call would wait in a queue, and whether it is refused    (pure)
//! call_kind      how long a call may wait, by its sender
//! store_window   how many loads and saves of one name may be under way                   (pure)
//! queue          the actors of one name that wait for the processor or for their store
//! actor          one actor's place in that queue, and the predicted wait in its mailbox
//! retry_budget   how many refused calls with an idempotency key try again
//! throttle       how many new calls a caller's node sends after refusals
//! ```
//! A *name* stands for one singleton, or for all keyed actors that are registered under that name.
//! Only an actor whose [lease](crate::durable::Lease) has an [`AdmissionQueue`] takes part.

mod actor;
mod backlog;
mod call_kind;
mod queue;
mod retry_budget;
mod store_window;
mod throttle;

pub(crate) use self::actor::{ActorAdmission, MailboxLoad};
pub(crate) use self::backlog::SHORT_WAIT;
pub use self::call_kind::with_short_wait;
pub(crate) use self::call_kind::{CallKind, has_short_wait};
pub use self::queue::{AdmissionQueue, SlotKind, StoreSlot};
pub use self::retry_budget::RetryBudget;
pub(crate) use self::throttle::{CallClass, is_unthrottled};
pub use self::throttle::{Throttle, unthrottled};
