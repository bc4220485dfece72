//! The interface for a host: a crate that places actors on nodes, and keeps their data.
//!
//! This is not public API. It contains everything that `quorate-regions` uses beyond the public
//! API. It may change in any release, so the two crates require exactly the same version of each
//! other.
//!
//! A *record* is the value that each save of an actor writes. It is *confirmed* once its save has
//! succeeded or a load has returned it. *Entries* are keys and values that an actor saves beside
//! its state, and a *row* is an entry that is stored outside of the record. A *space* is the number
//! under which one set of rows is stored. A *courier* is a task that delivers an actor's *outbox*,
//! its unfinished durable messages and effects.
//!
//! # The framework promises
//!
//! - An actor with a [`Lease`](crate::durable::Lease) begins no handler, and sends no message or
//!   reply, once that lease has run out.
//! - Only one incarnation at a time uses the store of a spec. Its saves begin in the order in which
//!   it makes them, and the record is loaded again after a save has failed.
//! - A record is one value. Each write has the state, the reminders, the receipts of handled
//!   messages and the newest entries, so a store needs no transaction.
//! - A row is written only after a confirmed record has contained the row's value, and only into a
//!   space that this record names.
//! - A durable message is sent only after its record is confirmed, and only under a valid lease.
//! - Damaged or unknown bytes cause an error or `None`, and never a panic.
//!
//! # The host promises
//!
//! - A lease ends before the next holder of its name can begin, and its epoch is higher than all
//!   earlier ones.
//! - The host's stores keep the rules of [`StateStore`](crate::durable::StateStore) and
//!   [`RowStore`], and refuse the writes of an older epoch.
//! - The host changes a record without its actor only while no incarnation and no courier uses the
//!   store. It does so through the functions here, and never reads the packed bytes itself.
//! - The host deletes the rows of a space only when the saved record cannot name that space any
//!   more.
//! - If a store says that it wakes its actor, the host starts the actor for its next reminder, and
//!   delivers the outbox while the actor does not run.
//! - A [`RefName`] stands for the same actor on all nodes, and for ever.
//! - The host's callbacks neither block nor keep their system alive.
//! - In a simulation (see [`is_simulated`]), the host starts no thread. It waits for disks through
//!   [`spawn_disk_work`].
//!
//! # Hidden methods
//!
//! A method cannot be re-exported apart from its type, so the following methods belong to this
//! interface although they are not in this module. Each has `#[doc(hidden)]`.
//!
//! ```text
//! Actor, Storable      the methods that other nodes may call; the schema of a stored value
//! ActorAddress, Peer   an address that includes the actor's name; the ref for an address
//! ChildSpec, Spec      reading or setting an actor's store, name, policy, state lifetime,
//!                      eviction and state view; a `StartWatch` around each of its starts
//! Effect, EffectRun    the types of an effect's saved inputs; a type-erased effect
//! HandlerError         whether its text is only for operators
//! Lease, Validity      whether a lease was ended; pausing its actors for a backup, and whether
//!                      they are still at work; the admission of their calls
//! PeerCheck            what a peer may do, and when its session ends (`remote::SessionTerms`)
//! Redirector           while a ref looks for its actor: queueing casts, sending calls ahead,
//!                      failing calls as busy, denied or without an actor; refs that move together
//! Saving               the actor's system; type-erased messages and effects; checking that a
//!                      write can be saved
//! SchemaCheck          the stored types of a program
//! StateStore           the store's rows and indexes; whether it starts its actor for reminders;
//!                      the state's lifetime; the hold by which a restore blocks messages and
//!                      reminders; reports about the outbox
//! StoredState          describing a record for operators; copies of a record without some parts
//! System               the cluster that runs it; finding actors by name or key; asking how far a
//!                      receiver has handled durable messages; the methods that it has refused;
//!                      ending actors whose leases have expired; the functions of effects; the
//!                      node's logical clock
//! SystemBuilder        a schema file that is parsed already
//! WallClock            the earliest that the present time can be; the time at which this process
//!                      took over an actor's reminders
//! ```

mod arguments;
mod calls;
mod index_rows;
mod steps;
mod work;

// Actors that run, and the refs to them.
pub use self::work::{
    evict, is_busy, is_in_actor, is_in_stopping_actor, messages_of_idle, node_of, on_exit,
    open_work_deadline, set_evicted,
};
pub use crate::actor::refs::held_casts::CastLimits;
pub use crate::actor::refs::redirect::EarlyRedirector;
pub use crate::actor::refs::unsent_casts::held_casts_sent;
pub use crate::actor::start::watch::StartWatch;
pub use crate::durable::field::read_state;
pub use crate::durable::view::StateView;
pub use crate::header::confined::{hide_keys_of, hides_keys_of};
pub use crate::header::ref_name::RefName;
pub use crate::lease::freeze::Freeze;
pub use crate::lease::shared_log::SharedLog;
pub use crate::remote::by_key::{EarlyCalls, KeyAnswer};

// Admission.
pub use self::work::{admission_queue, deadline_of, refuse_as_busy};
pub use crate::admission::{
    AdmissionQueue, RetryBudget, SlotKind, StoreSlot, Throttle, unthrottled, with_short_wait,
};

// The rights of peers.
pub use self::work::{guard_of, read_from_caller, registered_name};
pub use crate::actor::request::FailedCall;
pub use crate::actor::request::guard::{AccessKind, ActorAccess, SessionGuard};

// The rows of a store.
pub use crate::storage::{
    ROW_KEY_BYTES_MAX, RowKey, RowPage, RowRange, RowSpace, RowStore, SpaceId,
};

// The format of records during an upgrade.
pub use crate::storage::RecordFormat;

// Indexes.
pub use self::index_rows::{
    BorrowedKey, decode_key, decode_value, encode_key, encode_value, index_types, row_schema,
};
pub use crate::storage::StateIndexes;

// Requests that change the record of another key.
pub use crate::actor::outputs::admit_request;

// Code that runs again for each repetition of a request.
pub use crate::actor::outputs::{ChangeCheck, with_change_check};

// Effects.
pub use crate::durable::effects::{EffectFunction, MovingEffects};
pub use crate::storage::{EFFECT_RECEIVER, EffectResults};

// Steps of workflows, whose types their actor does not know.
pub use self::arguments::SavedArguments;
pub use self::steps::{
    MessageOrigin, convert_any, note_premature, origin_of_turn, read_any, record_format, store_of,
    without_requests, workflow_types,
};
pub use crate::durable::autosave::Autosaved;
pub use crate::durable::effects::UnsavedEffect;
pub use crate::durable::sends::EncodedMessage;
pub use crate::message::schema::ValueDifference;
pub use crate::runtime::log_limiter::LogLimiter;
pub use crate::storage::{AnyAnswer, AnyValue, SavedTrace};

// Calls in JSON.
pub use self::calls::{
    ArchivedMethod, archive_value, call_by_name, methods_of, read_value, schema_of,
};
pub use crate::__private::HasMethods;
pub use crate::durable::once::{EncodedCall, with_kept_errors};
pub use crate::message::body::{Body, EncodeError};
#[cfg(feature = "from-json")]
pub use crate::message::schema::JsonError;
pub use crate::message::schema::{
    JsonStyle, Layout, OwnMethod, RustName, SchemaField, SchemaVariant,
};
pub use crate::storage::SuppliedArguments;

// Durable messages and reminders whose actor does not run.
pub use self::work::{deliver_unsent, pause_ended, reset_streaming_effects, retry_unsent};
pub use crate::storage::{
    CourierActivity, CourierPause, DurableAttempt, MarkHolder, MarkQuery, Released, WaitingKind,
    WaitingWork, drop_unsent, pause_after_death, read_mark, release_mark,
};

// The contents of records, for operators, backups and restores.
pub use crate::message::schema::{Schema, SchemaFile};
pub use crate::storage::{
    EntryContent, EntryFacts, EntryReader, Readability, ReminderFacts, ReplyFacts, RestoreHold,
    RestoredRecord, SavedEntries, SpaceEntries, SplitRecord, StoredTypes, UnsentFacts,
};

// The logical clock that orders saves for the cluster's archive, which keeps every save.
pub use crate::remote::tick::SharedTick;

// The machine, which may be a simulated one.
pub use crate::checked_file::{CheckedFile, DamagedPage};
pub use crate::runtime::erased::erased;
pub use crate::runtime::lock::{Mutex, RwLock};
pub use crate::runtime::machine::{is_simulated, parallelism, spawn_disk_work, trim_heap};
pub use crate::runtime::private_files::{create_private_dirs, private_file};

// Bounds and parts of public signatures that no program has to name.
pub use crate::actor::refs::raw_ref::RawRef;
pub use crate::actor::{ActorHandle, Addressable};
pub use crate::durable::callbacks::MethodTaking;
pub use crate::durable::field::Stateful;
pub use crate::durable::sends::DurableMessage;
pub use crate::header::policy::Policy;
pub use crate::remote::node_table::NodeFinder;
pub use crate::remote::refs::ActorAddress;
pub use crate::remote::transport::peer_check::SessionTerms;
#[cfg(feature = "test-util")]
pub use crate::remote::wire::{
    frame::{FrameHeader, HEADER_BYTES},
    handshake::Hello,
};
pub use crate::storage::{ClockFuture, WallClock};

// The texts of errors.
#[cfg(feature = "tls")]
pub use crate::remote::transport::tls::crypto_provider;
pub use crate::runtime::text::without_bom;

// Deliberate faults.
#[cfg(feature = "mutations")]
pub use crate::mutations::ActorMutation;
pub use crate::runtime::planted::is_planted;
#[cfg(feature = "mutations")]
pub use crate::runtime::planted::{PlantedFault, plant};

/// The simulated machines, on which a host builds its nodes for tests.
#[cfg(feature = "test-util")]
pub mod world {
    pub use crate::world::*;
}
