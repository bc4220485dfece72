//! The [deliberate faults](crate::runtime::planted) of this crate. Each variant describes the wrong
//! behaviour that it switches on. A code such as T3 names the rule that it breaks.
//!
//! A *record* is the value that each save of an actor writes. *Entries* are the keys and values of
//! the actor's tables. A changed entry stays in the record's *tail* until it is *written back* as a
//! *row*, outside of the record. A *space* is one set of rows. A *checkpoint* is a save in the
//! middle of a turn.
//!
//! An *outbox* has an actor's unfinished durable messages and effects, and a *courier* is the task
//! that delivers it. A receiver's *mark* says how far it has handled the durable messages of one
//! sender. The *hold* of a restore blocks a restored actor's messages and reminders.

/// A fault that breaks one rule of `docs/internals/tables.md`, `durable-sends.md`, `effects.md`,
/// `indexes.md`, `backup.md`, `admission.md` or `streams.md`, or one of
/// `docs/concepts/failing-methods.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "mutations"), allow(unreachable_pub))]
pub enum ActorMutation {
    /// The field keeps its changes when a turn is undone.
    UndoKeepsField,
    /// The staged changes of a turn are written although it is undone.
    UndoKeepsStaged,
    /// The write of an autosaved turn does not remove the reminder that is being handled.
    TurnKeepsReminder,
    /// A checkpoint does not mark its message as handled.
    CheckpointKeepsMessage,
    /// An autosaved actor writes a `Saving` as soon as it is awaited.
    WritesAwaited,
    /// When a turn makes a call, all of its outputs leave, although it has saved nothing yet (G13).
    CallReleasesOutputs,
    /// A turn that may be undone can change another saved actor by a plain call (G13).
    AllowsChangingCall,
    /// A child keeps running after the turn that has started it is undone (G12).
    UndoKeepsChild,
    /// A method that leaves by `?` on an `Option` saves the changes that it has made (G12).
    SavesAfterEarlyExit,
    /// The `#[init]` does not run again after an undo (G17).
    KeepsDerivedFields,
    /// An `#[init]` that runs again plans its delayed casts a second time (G17).
    InitDoublesCasts,
    /// `remind` in an `#[init]` replaces a saved reminder.
    InitPostponesReminder,
    /// The state of a new key is not saved while it equals the default (G11).
    OmitsDefault,
    /// An actor without a saved state runs its `#[init]` before any `#[create]` method (G18).
    InitsAbsent,
    /// A `#[create]` method that fails leaves the value from the `#[init]` saved (G18).
    CreatesDespiteUndo,
    /// A durable message counts as delivered although its receiver is absent (G18).
    DropsForAbsent,
    /// A planned end does not handle the casts in the mailbox (S12).
    DropsAcceptedCasts,
    /// A planned end does not wait for the casts that are on their way (S12).
    EndsAmidCasts,
    /// An actor ends while its own casts still wait in their refs (S12).
    EndsBeforeOwnCasts,
    /// An actor that stops itself drops the casts that its next instance could handle (S12).
    StopDropsCasts,
    /// A cast in a mailbox is refused because its sender has moved meanwhile (W21).
    FencesArrivedCasts,
    /// An actor ends as idle although a delayed cast of its own is pending (S12).
    IdlesAmidDelayedCast,
    /// A turn that waits for room in a full tail releases its reply early.
    FullTailReleasesReply,
    /// The first write of an autosaved actor lacks the changes of its `#[init]`.
    OmitsStart,
    /// An autosaved field keeps its value after `forget`.
    ForgetKeepsField,
    /// The `#[stopped]` of an autosaved actor saves after a failure too (G16).
    SavesAfterFailure,
    /// A reminder is removed although the write of its autosaved turn has failed.
    EndsFailedReminder,
    /// A record also contains the changes of later saves (T1).
    WritesLaterChanges,
    /// Changed entries are written back as rows before their record is confirmed (T2).
    WritesBackEarly,
    /// A change is removed from the tail although the write of its row has failed (T3).
    LeavesUnconfirmed,
    /// When a change has been written back, a later change of the same entry is removed from the
    /// tail too (T3).
    LeavesWithLaterChanges,
    /// A range read looks at the tail only after the rows have arrived from the store (T4).
    ReadsTailLate,
    /// Rows are written into a space that the store has not created (T7).
    CreatesNoSpace,
    /// The prefetched lookup of an idempotency key is still used after that key was saved, although
    /// the lookup is then out of date (T9).
    KeepsLookups,
    /// An idempotency key expires too early, because its age is measured with the upper bound of
    /// the uncertain present time instead of the lower bound (T9).
    ExpiresByLatestTime,
    /// Two messages of one millisecond get the same number (D1).
    RepeatsNumbers,
    /// A message is sent before its record is confirmed (D2).
    SendsEarly,
    /// A record with an outbox is not listed as having due work, so a new holder of the lease does
    /// not find its unsent messages (D2).
    WakesNoSender,
    /// A receiver runs a durable message even if its mark shows that the message was handled (D3).
    IgnoresMark,
    /// A receiver runs a message whose predecessor is missing (D4).
    IgnoresOrder,
    /// The checkpoint of a reminder or a durable message is written at once (G14).
    WritesCheckpointOfMessage,
    /// A load misses the items that an effect has reported, so its next attempt repeats them (F12).
    LoadsNoItems,
    /// A restored effect takes the result of an attempt whose items the restore has undone (F14).
    RestoreKeepsStreams,
    /// A withdrawn effect is given up as not done, although it may have happened (F16).
    WithdrawsInDoubt,
    /// The reply to a workflow's call never says that the turn has changed nothing (Y8).
    EachTurnChanges,
    /// A message whose attempt has failed counts as delivered (D5).
    DropsFailed,
    /// A sender tells its receiver to release its mark before the removal of the messages is
    /// confirmed (D6).
    ReleasesEarly,
    /// A receiver runs an attempt of any age (D7).
    TakesLateAttempts,
    /// `forget` deletes the marks (D8).
    ForgetsMarks,
    /// An actor stops in order although its last write has failed.
    StopsAfterFailedWrite,
    /// A message counts as handled although its method has called `fail` before any save.
    DeliversFailed,
    /// Dropping a save that was never polled makes the actor lose its lease.
    AbandonsDropped,
    /// The error of a failed read is the final reply of a `once` call.
    KeepsFailedRead,
    /// A courier sends during the hold of a restore (B13).
    SendsUnderHold,
    /// A receiver takes attempts during the hold of a restore (B13).
    AcceptsUnderHold,
    /// A running actor gets its reminders during the hold of a restore (B13).
    RemindsUnderHold,
    /// A call changes an actor that a restore is replacing (B13).
    SavesCallsUnderHold,
    /// A receiver takes an attempt that was sent before the end of its hold (B15).
    TakesAttemptsFromBeforeHold,
    /// An effect that was loaded from the store is treated as if no attempt of it had begun (F4).
    TrustsLoadedEffects,
    /// Each new courier attempts an effect again, instead of waiting for the attempt that is
    /// already running (F5).
    RepeatsAtEachStart,
    /// The sequence number of an ordered effect is taken from the clock alone, so it may not exceed
    /// that of the previous effect (F6).
    NumbersByClock,
    /// The answer of an effect is delivered to the new state that a key has after `forget` (F7).
    AnswersForgotten,
    /// A failed batch of effects is tried again as a whole (F8).
    RepeatsWholeBatch,
    /// A planned move neither waits for attempts, nor saves their results (F10).
    MovesAmidAttempts,
    /// A courier does not tell its store of the work that waits (F11).
    WaitsInSilence,
    /// A scan for expired entries forgets those that were put meanwhile into the part of the table
    /// that it has already scanned (T12).
    SweepMissesPuts,
    /// A change of the indexes is lost when the courier that was delivering it ends (X2).
    ForgetsIndexChange,
    /// A node refuses no call, and lets none wait in its queue (A1, A4).
    AdmitsAll,
    /// An item of an attached stream is handled after a cancel, a restart or a reinitialisation
    /// (S18).
    HandlesVoidItems,
    /// An owner ends without waiting for its children (S20).
    LeavesChildren,
    /// The requests of tasks and children reach any incarnation of their actor (S19).
    PinsNoDependent,
}

impl ActorMutation {
    pub(crate) fn is_planted(self) -> bool {
        crate::runtime::planted::is_planted(&self)
    }
}
