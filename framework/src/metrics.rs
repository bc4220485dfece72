//! The metrics that the framework reports to the program's recorder, through the crate `metrics`.
//!
//! Without a recorder they cost nearly nothing: most of them change only when something goes wrong,
//! and the others are measured for [few messages](crate::actor::cell::sampler).
//! `docs/reference/metrics.md` describes each metric.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ::metrics::{
    Counter, Gauge, Histogram, Key, Label, Level, Metadata, Recorder, Unit, counter,
    describe_counter, describe_gauge, describe_histogram, gauge, histogram, with_recorder,
};

use crate::id::ActorType;
use crate::runtime::lock::Mutex;

const MESSAGES: &str = "quorate_messages_total";
const HANDLER: &str = "quorate_handler_seconds";
const SLOW_HANDLER: &str = "quorate_slow_handler_seconds";
const MAILBOX_WAIT: &str = "quorate_mailbox_wait_seconds";
const MAILBOX: &str = "quorate_mailbox_messages";
const MAILBOX_FULL: &str = "quorate_mailbox_full_total";
const GATE_WAITS: &str = "quorate_gate_waits_total";
const CALL_ERRORS: &str = "quorate_call_errors_total";
const LOST: &str = "quorate_lost_messages_total";
const EXITS: &str = "quorate_failed_actors_total";
const RESTARTS: &str = "quorate_restarts_total";
const STREAMS: &str = "quorate_streams_open";
const STREAM_ITEMS: &str = "quorate_stream_items_total";
const STREAM_ENDS: &str = "quorate_stream_ends_total";
const SENT: &str = "quorate_session_sent_bytes_total";
const RECEIVED: &str = "quorate_session_received_bytes_total";
const QUEUED: &str = "quorate_session_queued_bytes";
const ROUND_TRIP: &str = "quorate_session_round_trip_seconds";

/// The value of the label `method` when a tick, a reminder or another hook runs.
pub(crate) const HOOK: &str = "(hook)";

/// The labels of all [`CallError`](crate::CallError)s.
const ERRORS: &[&str] = &[
    "timeout",
    "deadlock",
    "gone",
    "exited",
    "full",
    "overloaded",
    "node_down",
    "unknown_message",
    "schema_mismatch",
    "malformed",
    "self_call",
    "not_found",
    "no_reply",
    "lease_expired",
    "too_long",
    "reply_too_long",
    "unencodable",
    "request_key",
    "not_saved",
    "busy",
    "denied",
];
/// The labels of the [`ExitReason`](crate::ExitReason)s that are failures.
const FAILURES: &[&str] = &[
    "killed",
    "panic",
    "error",
    "lease_expired",
    "stuck",
    "node_down",
    "gone",
    "monitors_full",
];
/// The reasons for which a cast is lost on the node of its actor.
const LOSSES: &[&str] = &[
    "gone",
    "exited",
    "lease_expired",
    "superseded",
    "delayed",
    "sender_ended",
    "idle_tick",
    "pipelined",
    "pipe",
    "source",
    "task",
];
/// The ways in which a stream ends at its actor.
const ENDS: &[&str] = &[
    "complete",
    "cancelled",
    "interrupted",
    "abandoned",
    "too_many",
];
/// The reasons for which another node refuses a cast.
const REMOTE_LOSSES: &[&str] = &[
    "gone",
    "full",
    "unknown_message",
    "schema_mismatch",
    "malformed",
];
/// The value of the label `actor` for casts that another node has refused. The actor's type cannot
/// be used, because a refusal does not name it.
pub(crate) const REMOTE: &str = "remote";

/// The greatest number of distinct values of the label `node`. Further nodes are counted together,
/// as `*`.
const NODE_LABELS_MAX: usize = 32;

/// Gives the recorder a description of each metric. Called when a system starts.
pub(crate) fn describe() {
    let (seconds, bytes, count) = (Unit::Seconds, Unit::Bytes, Unit::Count);
    describe_counter!(
        MESSAGES,
        count,
        "Messages that were handled, by actor type."
    );
    describe_counter!(
        GATE_WAITS,
        count,
        "Times that an actor waited for the writes of its earlier turns, by actor type and the method that waited."
    );
    describe_histogram!(
        HANDLER,
        seconds,
        "Time to handle a message, waits included, by actor type and method. Of busy actors, one message in 64 is measured."
    );
    describe_histogram!(
        SLOW_HANDLER,
        seconds,
        "Time of each handler that has waited for 20 ms or longer, by actor type and method."
    );
    describe_histogram!(
        MAILBOX_WAIT,
        seconds,
        "Time between the sending of a message and its handling, for some messages, by actor type."
    );
    describe_histogram!(
        MAILBOX,
        count,
        "Messages that a new one found before it in the mailbox, for some messages, by actor type."
    );
    describe_counter!(
        MAILBOX_FULL,
        count,
        "Messages that found a full mailbox, by actor type."
    );
    describe_counter!(
        CALL_ERRORS,
        count,
        "Calls without a reply, by actor type, method and error."
    );
    describe_counter!(
        LOST,
        count,
        "Casts, ticks, pipes and tasks that were accepted or planned, and not handled, by actor type and reason."
    );
    describe_counter!(
        EXITS,
        count,
        "Actors that have failed, by actor type and reason."
    );
    describe_counter!(RESTARTS, count, "Restarts by a supervisor, by actor type.");
    describe_gauge!(STREAMS, count, "Streams that take items, by actor type.");
    describe_counter!(
        STREAM_ITEMS,
        count,
        "Items that have left for their readers, by actor type."
    );
    describe_counter!(
        STREAM_ENDS,
        count,
        "Streams that have ended, by actor type and end."
    );
    describe_counter!(SENT, bytes, "Bytes that were written to another node.");
    describe_counter!(RECEIVED, bytes, "Bytes that came from another node.");
    describe_gauge!(
        QUEUED,
        bytes,
        "Bytes that wait to be written to another node."
    );
    describe_histogram!(
        ROUND_TRIP,
        seconds,
        "Time until another node answers a ping, which is sent after 1 s of silence."
    );
    for &reason in REMOTE_LOSSES {
        counter!(LOST, "actor" => REMOTE, "reason" => reason).increment(0);
    }
}

/// Creates the counters of an actor type with the value 0, when this process first runs or
/// addresses that type. Otherwise a series would begin at 1, and Prometheus would miss the first
/// increase.
#[inline]
pub(crate) fn register(actor: &'static ActorType) {
    thread_local! {
        /// A direct-mapped cache of the addresses of registered types, so a spawn takes no lock.
        static SEEN: [Cell<usize>; 64] = const { [const { Cell::new(0) }; 64] };
    }
    let address = std::ptr::from_ref(actor).addr();
    let slot = address / size_of::<ActorType>();
    if SEEN.with(|seen| seen[slot % seen.len()].replace(address)) != address {
        register_once(actor.name, actor.methods);
    }
}

#[cold]
fn register_once(actor: &'static str, methods: &'static [&'static str]) {
    static KNOWN: Mutex<BTreeSet<(&str, &[&str])>> = Mutex::new(BTreeSet::new());
    let mut known = KNOWN.lock();
    if !known.insert((actor, methods)) {
        return;
    }
    drop(known);
    for name in [MESSAGES, MAILBOX_FULL, RESTARTS] {
        counter!(name, "actor" => actor).increment(0);
    }
    for (name, reasons) in [(EXITS, FAILURES), (LOST, LOSSES)] {
        for &reason in reasons {
            counter!(name, "actor" => actor, "reason" => reason).increment(0);
        }
    }
    for &method in methods {
        for &error in ERRORS {
            counter!(CALL_ERRORS, "actor" => actor, "method" => method, "error" => error)
                .increment(0);
        }
    }
}

/// The name of a metric, the actor type, and the method (empty if the metric has no such label).
type KeyTexts = (&'static str, &'static str, &'static str);

/// A hash of the addresses and lengths of a key's texts, which is stable because they are static.
#[derive(PartialEq, Eq, Hash)]
struct KeyId(usize);

impl KeyId {
    fn of((name, actor, method): KeyTexts) -> Self {
        let id = |text: &str| text.as_ptr().addr().wrapping_add(text.len());
        let mixed = |id: usize, next: usize| id.rotate_left(21).wrapping_mul(MIXER) ^ next;
        Self([actor, method].map(id).into_iter().fold(id(name), mixed))
    }
}

const MIXER: usize = 0x9E37_79B9_7F4A_7C15_u64 as usize;

/// A hasher that returns a [`KeyId`] unchanged, since the id is already a hash.
#[derive(Default)]
struct IdHasher(u64);

impl Hasher for IdHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, _: &[u8]) {}

    fn write_usize(&mut self, id: usize) {
        self.0 = id as u64;
    }
}

type KeyCache = HashMap<KeyId, (KeyTexts, Key), BuildHasherDefault<IdHasher>>;

thread_local! {
    /// A cache of the keys of the metrics that are updated per message, because building a key
    /// allocates.
    static KEYS: RefCell<KeyCache> = RefCell::default();
}

static METADATA: Metadata<'static> = Metadata::new("quorate", Level::INFO, None);

/// Updates a metric that is labelled with an actor type and, unless it is empty, a method.
fn change(texts: KeyTexts, change: impl FnOnce(&dyn Recorder, &Key, &Metadata<'static>)) {
    let make = || {
        let (name, actor, method) = texts;
        let mut labels = vec![Label::from_static_parts("actor", actor)];
        if !method.is_empty() {
            labels.push(Label::from_static_parts("method", method));
        }
        (texts, Key::from_parts(name, labels).to_retained())
    };
    // Nothing is recorded while the thread ends, or when this is re-entered because the recorder
    // itself sends messages.
    let _ = KEYS.try_with(|keys| {
        let Ok(mut keys) = keys.try_borrow_mut() else {
            return;
        };
        let known = keys.entry(KeyId::of(texts)).or_insert_with(make);
        if known.0 != texts {
            // Two keys have the same id.
            *known = make();
        }
        with_recorder(|recorder| change(recorder, &known.1, &METADATA));
    });
}

fn record(texts: KeyTexts, value: f64) {
    change(texts, |recorder, key, metadata| {
        recorder.register_histogram(key, metadata).record(value);
    });
}

/// Counts messages that are handled.
pub(crate) fn count(actor: &'static str, messages: u64) {
    change((MESSAGES, actor, ""), |recorder, key, metadata| {
        recorder.register_counter(key, metadata).increment(messages);
    });
}

/// Records how long the handler of a sampled message took.
pub(crate) fn handled(actor: &'static str, method: &'static str, took: Duration) {
    record((HANDLER, actor, method), took.as_secs_f64());
}

/// Records the duration of a handler that has waited for a long time.
pub(crate) fn handled_slowly(actor: &'static str, method: &'static str, took: Duration) {
    record((SLOW_HANDLER, actor, method), took.as_secs_f64());
}

/// Notes the time that a message has waited in the mailbox.
pub(crate) fn waited(actor: &'static str, waited: Duration) {
    record((MAILBOX_WAIT, actor, ""), waited.as_secs_f64());
}

/// Notes the number of messages in the mailbox when another one was sent.
pub(crate) fn found_waiting(actor: &'static str, messages: usize) {
    record((MAILBOX, actor, ""), messages as f64);
}

/// Counts a message that found a full mailbox.
#[cold]
pub(crate) fn found_full(actor: &'static str) {
    counter!(MAILBOX_FULL, "actor" => actor).increment(1);
}

/// Counts that an actor had to wait for its gate: the queue in which its outputs wait until its
/// saves are confirmed.
#[cold]
pub(crate) fn waited_for_gate(actor: &'static str, method: &'static str) {
    counter!(GATE_WAITS, "actor" => actor, "method" => method).increment(1);
}

/// Counts a call without a reply.
#[cold]
pub(crate) fn call_failed(actor: &'static str, method: &'static str, error: &'static str) {
    debug_assert!(ERRORS.contains(&error), "add it to `ERRORS`");
    counter!(CALL_ERRORS, "actor" => actor, "method" => method, "error" => error).increment(1);
}

/// Counts a cast that was not handled.
#[cold]
pub(crate) fn lost(actor: &'static str, reason: &'static str) {
    lost_many(actor, reason, 1);
}

/// Counts casts that were not handled.
#[cold]
pub(crate) fn lost_many(actor: &'static str, reason: &'static str, casts: u64) {
    counter!(LOST, "actor" => actor, "reason" => reason).increment(casts);
}

/// Counts an actor that has failed.
#[cold]
pub(crate) fn failed(actor: &'static str, reason: &'static str) {
    counter!(EXITS, "actor" => actor, "reason" => reason).increment(1);
}

/// Counts a restart.
#[cold]
pub(crate) fn restarted(actor: &'static str) {
    counter!(RESTARTS, "actor" => actor).increment(1);
}

/// The metrics of the streams of one actor.
pub(crate) struct StreamMetrics {
    actor: &'static str,
    open: Gauge,
    pub(crate) items: Counter,
}

impl StreamMetrics {
    pub(crate) fn new(actor: &'static str) -> Self {
        for &end in ENDS {
            counter!(STREAM_ENDS, "actor" => actor, "end" => end).increment(0);
        }
        let (open, items) = (
            gauge!(STREAMS, "actor" => actor),
            counter!(STREAM_ITEMS, "actor" => actor),
        );
        Self { actor, open, items }
    }

    pub(crate) fn opened(&self) {
        self.open.increment(1);
    }

    pub(crate) fn ended(&self, end: &'static str) {
        self.open.decrement(1);
        counter!(STREAM_ENDS, "actor" => self.actor, "end" => end).increment(1);
    }
}

/// Returns the label of a node: `east/*` for `east/shop-1`, or its whole name if that has no `/`.
///
/// The labels are bounded, because a recorder never forgets a series, and each deployment may bring
/// new node names.
fn node_label(node: &str) -> String {
    static USED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let group = node.split_once('/').map(|(group, _)| format!("{group}/*"));
    let label = group.unwrap_or_else(|| node.to_owned());
    let mut used = USED.lock();
    if used.len() < NODE_LABELS_MAX {
        used.insert(label.clone());
    }
    used.get(&label).map_or("*", String::as_str).to_owned()
}

/// The metrics of the sessions with all nodes of one [label](node_label).
pub(crate) struct SessionMetrics {
    pub(crate) sent: Counter,
    pub(crate) received: Counter,
    pub(crate) round_trip: Histogram,
    queued: Gauge,
    /// This session's contribution to the gauge `queued`, which all sessions with the same label
    /// share.
    own_queued: AtomicUsize,
}

impl SessionMetrics {
    pub(crate) fn new(node: &str) -> Self {
        let label = node_label(node);
        let node = || label.clone();
        Self {
            sent: counter!(SENT, "node" => node()),
            received: counter!(RECEIVED, "node" => node()),
            round_trip: histogram!(ROUND_TRIP, "node" => node()),
            queued: gauge!(QUEUED, "node" => node()),
            own_queued: AtomicUsize::new(0),
        }
    }

    /// Sets the number of bytes that wait in this session. Call it under the lock of the buffer.
    pub(crate) fn set_queued(&self, bytes: usize) {
        let before = self.own_queued.swap(bytes, Ordering::Relaxed);
        self.queued.increment(bytes as f64 - before as f64);
    }
}

impl Drop for SessionMetrics {
    fn drop(&mut self) {
        self.set_queued(0);
    }
}
