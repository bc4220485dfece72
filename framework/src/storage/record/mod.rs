//! The contents of a record (the value that each save of an actor writes), the changes to those
//! contents, and their encoding. Pure code.
//!
//! ```text
//! packed         the bytes of a state with its reminders, receipts and spaces
//! encoding       the numbers and bytes in the packed form
//! change         the parts of a write, and how they change the contents
//! reminder       a message for the record's own actor, with its time and its period
//! message        a method with its arguments, its return address and its trace
//! risk           whether the attempt of a reminder may crash its process
//! answers        the answers of effects, and the numbers that a record keeps for its effects
//! table_numbers  the last keys of the tables that number their own entries
//! facts          the reminders of a record, for operators
//! saved_trace    the trace of a reminder or a durable message
//! key_receipts   the idempotency keys and replies of calls that may be repeated
//! repetition     tells a repeated call from a different call with the same idempotency key
//! secret         a record that belongs to no actor, and has a secret of its cluster
//! state_end      the expiry of a state whose record stays longer for its receipts
//! upgrade        the reminders and messages of earlier formats
//! ```
//! A *receipt* is the saved proof that a message was handled. A *space* is one set of the actor's
//! entries, such as its tables or its outbox.

mod answers;
mod change;
mod encoding;
mod facts;
mod key_receipts;
mod message;
mod packed;
mod reminder;
mod repetition;
pub(crate) mod risk;
mod saved_trace;
mod secret;
mod state_end;
mod table_numbers;
mod upgrade;

pub(crate) use self::change::{Change, DueTime};
pub(crate) use self::encoding::{PackedInput, owned, put_bytes, put_option, put_state, put_text};
pub use self::facts::ReminderFacts;
pub use self::key_receipts::ReplyFacts;
pub(crate) use self::key_receipts::{
    IDEMPOTENCY_KEY_BYTES_MAX, KeyReceipt, KeyReceipts, RECEIPT_LIFETIME, RECEIPTS_MAX,
};
pub(crate) use self::message::{AnswerForm, Callback, MessageKind, SavedMessage};
pub(super) use self::message::{put_name, take_name};
pub(crate) use self::packed::{Contents, Extras, TAG_BYTES, append_tail, has_spaces};
pub(crate) use self::reminder::Reminder;
pub use self::repetition::SuppliedArguments;
pub(crate) use self::repetition::{AttemptAnswer, ReceivedCall, digest};
pub(crate) use self::risk::Risk;
pub use self::saved_trace::SavedTrace;
pub(crate) use self::table_numbers::TableNumbers;
pub use self::upgrade::RecordFormat;
pub(super) use self::upgrade::{Attachment, NamedMessage};
