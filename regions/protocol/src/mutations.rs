//! The deliberate faults of this crate and of `quorate-regions`. The simulations must detect each
//! fault, which shows that they check the rule that it breaks.
//!
//! A test switches a fault on (*plants* it) through `quorate::host`. A build without the feature
//! `mutations` has no faults.
//!
//! A code such as L11 is a rule in `docs/internals/`: L and M are in `lease-protocol.md`, and K is
//! in `record-protocol.md`. `docs/reference/glossary.md` defines all terms. These are the most
//! frequent:
//!
//! - A *label* is the epoch and the version number of a save. It decides which save is later.
//! - A *row* is what a region stores for one key. The row of a deleted key is a *tombstone*.
//! - A *bucket* is one of the 64 parts of a shard.
//! - A bucket's *floor* is a label: a key without a row counts as deleted with that label. A
//!   *sweep* drops tombstones by raising the floor.
//! - A *source* is a region that is known to be up to date in a bucket.
//! - A *page* is a batch of keys that are read or saved together.
//! - A *space* is the number under which one set of an actor's entries is stored. The *cleaner*
//!   deletes the spaces that are no longer used.
//! - A region *settles* after the set of regions has changed: it waits for the old leases to end,
//!   and copies the data that it lacks.

/// A deliberate fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mutation {
    /// The holder measures its lease from when a region's answer arrived, and not from when it sent
    /// the request (breaks L11).
    CountsFromArrival,
    /// The region waits for the holder's term, but adds no margin for clock drift (breaks L3).
    NoDriftStretch,
    /// A `Promise` operation clears a grant as expired, without checking that the grant is
    /// unchanged since it was seen to expire (breaks L5).
    NoEvidence,
    /// A `Promise` operation checks that an expired grant is unchanged, but not whether the holder
    /// has renewed it since (breaks L5).
    EvidenceWithoutRenewal,
    /// An answer to a renewal extends all leases of the holder, even if its digest shows that the
    /// region has granted other leases (breaks L7).
    RenewalExtendsEverything,
    /// The holder releases a grant that it has just won in an attempt that is still under way
    /// (breaks L7).
    ReleasesGrantsOfAttempts,
    /// The holder releases a lease before its actor has stopped (breaks L15).
    ReleasesBeforeStop,
    /// A grant counts as expired if the replica does not know when it applied that grant (breaks
    /// L2).
    UnknownApplyTimeIsExpired,
    /// A region ignores the recorded scope of a name, so that another scope replaces it (breaks
    /// L20).
    ScopeIsRewritten,
    /// A region that may have lost log entries goes on as if it had not (breaks L26).
    NeverRecovers,
    /// After a recovery, the only region of a cluster computes the lower limit of new ballots from
    /// its disk alone, without the time of day (breaks L26).
    FloorIgnoresTime,
    /// A replica whose disk may have been rolled back computes its Raft term from that disk alone,
    /// without the time (breaks L26).
    TermIgnoresTime,
    /// A holder keeps its lease although it cannot load the state to start from (breaks L35).
    AwaitsLostState,
    /// A process may save without a grant (breaks L29).
    SavesWithoutGrant,
    /// An instance starts before its start state is saved under its own epoch (breaks L31).
    StartsWithoutSaving,
    /// After an actor restarts under the same lease, its saves reuse the version numbers of saves
    /// that were not acknowledged (breaks L29).
    RepeatsVersions,
    /// The acknowledgement of a save counts although the lease has ended (breaks L32).
    SavesAfterLeaseEnd,
    /// An instance starts from the newest saved state, but one region is left out of the comparison
    /// (breaks L30).
    LoadsFromTooFew,
    /// A singleton moves to a node that cannot read its saved data (breaks M1).
    IgnoresShapes,
    /// The search for a target moves a singleton although its lease has ended meanwhile, or another
    /// move has begun (breaks M1).
    MovesLate,
    /// A lease is released when its actor is asked to stop (breaks M2).
    ReleasesAtShutDown,
    /// The requester of a hand-off gets the target's refusal, which means that nothing has changed,
    /// although the actor has already stopped (breaks M3).
    PassesRefusalOn,
    /// The target confirms a hand-off while its actor is still starting (breaks M4).
    ConfirmsBeforeStart,
    /// A node that drains starts the actor of a lease that it has just won (breaks M5).
    StartsWhileDraining,
    /// A drain ends while its targets have not answered (breaks M6).
    EndsDrainEarly,
    /// A delayed notice of a move points a ref back to an older holder (breaks M7).
    FollowsOlderHolder,
    /// A node spreads any number of shards at once (breaks M8).
    SpreadsAllAtOnce,
    /// A node spreads shards and fails back while too few regions can grant leases (breaks M8).
    MovesWhileRecovering,
    /// A node keeps its plan for spreading when the nodes change (breaks M9).
    KeepsOldRanks,
    /// A shard that has abandoned a move tries again without a growing pause (breaks M10).
    RetriesAtOnce,
    /// A node that leaves releases the lease of an actor that is stuck (breaks M2).
    ReleasesWhenStuck,
    /// A region saves records of an epoch below its fence (breaks K1).
    NoFence,
    /// A region replaces a record by one with an older label (breaks K2).
    IgnoresLabels,
    /// A region answers holders before it has imported the records of the others (breaks K5).
    ServesWhileRecovering,
    /// A region answers requests for records that name a different set of regions than its own
    /// (breaks K6).
    IgnoresBinding,
    /// A region drops tombstones without raising its floor (breaks K11).
    NoFloor,
    /// A region drops tombstones for a holder that does not know of its recovery (breaks K11).
    SweepsAfterRecovery,
    /// A holder raises the floor of a region that is not a source (breaks K11).
    SweepsAll,
    /// A holder raises the floor of a bucket while a save is under way (breaks K11).
    SweepsDuringSaves,
    /// A load prefers a row even if another region's floor shows that it is deleted (breaks K11).
    IgnoresFloors,
    /// An imported row counts like a saved one when regions are compared (breaks K4).
    CopiesAgree,
    /// A tombstone counts as equal to a missing row when regions are compared (breaks K8).
    TombstonesAgree,
    /// A region becomes a source although it has missed a save during the comparison (breaks K7).
    CountsLateOpens,
    /// A region accepts a delayed save that the holder had given up before it last opened the shard
    /// (breaks K3).
    TakesLateSaves,
    /// A load counts an answer that a region gave before it became a source (breaks K8).
    TrustsLaterSources,
    /// A holder runs the effects of a record that only an earlier holder has saved (breaks K8).
    RunsInheritedEffects,
    /// A shard without a marker chooses its database without waiting for a listed database that
    /// does not answer (breaks P4).
    SkipsSilentDatabase,
    /// A holder forgets a loaded record while an actor runs from it (breaks K9).
    PinsNothing,
    /// A holder forgets a save that no majority has confirmed (breaks K9).
    ForgetsFailedSaves,
    /// A region stays a source although it has missed a save (breaks K10).
    KeepsLaggingSources,
    /// A read counts although it comes from a replica that lags behind earlier answers of its
    /// region (breaks K10).
    ReadsStaleReplicas,
    /// A region stays a source, with its imported rows, although it has recovered (breaks K10).
    IgnoresGenerations,
    /// The time of the cluster stands still after its clocks have gone back (breaks K12).
    KeepsJumpedTime,
    /// A node that does not know the time of the cluster yet uses its own clock at once (breaks
    /// K12).
    TakesOwnTime,
    /// A node does not ask other nodes about a voter's clock that it cannot read itself (breaks
    /// K12).
    AsksNoHearsay,
    /// A node stops asking a region's contacts once it knows the region's time, although it knows
    /// none of the region's voters (breaks K12).
    AsksNoContacts,
    /// A record with an outbox is listed as due at a time that may not have passed (breaks D2).
    ListsOutboxLate,
    /// A listing of keys uses the answers of one region fewer than a majority (breaks K13).
    ListsFromTooFew,
    /// The answers to one operation count towards a majority however late they are (breaks K5).
    EndlessRounds,
    /// A recovering region imports records before its wait for old leases is over (breaks K5).
    ImportsEarly,
    /// A region ends its recovery without importing records (breaks K5).
    ImportsNothing,
    /// A region imports from the fewest possible regions, although those may be recovering too
    /// (breaks K5).
    ImportsFromTooFew,
    /// A region imports no fence (breaks K5).
    ImportsNoFence,
    /// A region takes over a fence only after it has compared its rows (breaks K5).
    ImportsFenceLate,
    /// A removed region that recovers imports records, into another region (breaks K5).
    ImportsWhenRemoved,
    /// A region imports no floors (breaks K5).
    ImportsNoFloors,
    /// A recovering region keeps its rows of deleted keys whose tombstones the other regions have
    /// dropped (breaks K5).
    KeepsOwnRows,
    /// A delete leaves nothing that hides the key in the old store, while records move between
    /// stores (breaks K14).
    DeletesWithoutBlank,
    /// Any set of regions may follow the current set (breaks L37).
    ChangesAnything,
    /// A vote about the next set of regions begins before the regions have settled (breaks L37).
    ChangesUnsettled,
    /// A majority of the old set of regions is enough to remove a region (breaks L37).
    OldMajorityRemoves,
    /// The old regions adopt a new set of regions before the added region does (breaks L38).
    OldRegionsAreFirst,
    /// An added region runs a recovery before it votes, instead of voting at once (breaks L38).
    NewRegionRecovers,
    /// A region settles before the leases under earlier sets of regions have ended (breaks L39).
    SettlesWithoutWaiting,
    /// In a cluster of two regions, a region begins its wait when it adopts the new set, however
    /// late the other region adopts it (breaks L39).
    OneOfTwoWaitsAlone,
    /// A region settles without copying the saved states of the other regions (breaks L39).
    CopiesNoStates,
    /// A region settles without copying the scopes of the other regions (breaks L39).
    CopiesNoScopes,
    /// A settling region copies from regions that still use an older set of regions (breaks L39).
    CopiesFromOldSets,
    /// A region can settle only if a majority of the new set of regions answers (breaks L39).
    NeedsTheNewMajority,
    /// A holder does not send its set of regions to a region that uses an older set (breaks L40).
    KeepsItsSet,
    /// A holder relies on a row that a source has merely imported while settling (breaks L39).
    TrustsCopies,
    /// A recovery ends without waiting for the import of records (breaks K5).
    EndsRecoveryEarly,
    /// A region settles without waiting for the import of records (breaks L39).
    SettlesEarly,
    /// A removed region ends before a majority of the others has settled (breaks L39).
    EndsRemovedEarly,
    /// The confirmation of a save counts for later saves that are under way (breaks K9 and L32).
    ConfirmsLaterSaves,
    /// A keyed actor's store confirms a save that it has only begun (breaks K3).
    RepliesBeforeSave,
    /// The cleaner deletes a space that the record of its owner names (breaks T8).
    CleansNamedSpace,
    /// The cleaner deletes the last row that refers to a space before the space's entries, so a
    /// crash leaves them behind (breaks T8).
    DropsSpaceRowEarly,
    /// A write leaves the old values of its rows in the node's cache (breaks T15).
    KeepsCachedEntries,
    /// A region reads its entries by key before it has ordered all of them (breaks K22).
    TrustsBegunOrder,
    /// A leader sends records to a spare follower only with the next entry about leases.
    ForgetsSpareFollower,
    /// A replica confirms a write to its log without a sync (breaks L25).
    SkipsSync,
    /// A replica reads the pages of its files without verifying their checksums.
    TrustsPages,
    /// A replica reads the blocks of its log without verifying their checksums.
    TrustsLogBlocks,
    /// A replica takes a damaged block of its log for one whose write was cut short.
    TakesDamageForTear,
    /// An erasure leaves the free blocks of the log as they are.
    KeepsFreedBlocks,
    /// A replica never scrubs its files, and so finds damage only in the pages that it needs.
    NeverScrubs,
    /// A damaged node discards its files before its Raft group has committed an entry without that
    /// node.
    RepairsWithoutProof,
    /// A node repairs itself although its files are damaged for the second time within a day.
    RepairsAgainAndAgain,
    /// A node deletes its damaged files before it has a new copy.
    DeletesDamagedFilesEarly,
    /// A read of many keys ignores the saves that were under way when it began (breaks K16).
    ReadsPastSaves,
    /// The holder's own region answers a read of many keys although it is not a source (breaks
    /// K16).
    ReadsAnyRegion,
    /// The result of a range goes beyond the shortest page that a region has returned (breaks K16).
    RangePassesEnd,
    /// The result of a range counts as the same in all regions although only some of them are
    /// sources (breaks K16).
    RangeIsEverywhere,
    /// A load asks the regions although a page with its key is being saved (breaks K15).
    LoadsPastPages,
    /// A floor rises above the label of a page that is still being saved (breaks K17).
    SweepsPastPages,
    /// After a region has become a source, a floor rises before the pages that were then being
    /// saved have ended (breaks K17).
    SweepsNewSources,
    /// A repair replaces a record that was saved after its labels were read (breaks K7).
    RepairsSavedKeys,
    /// Every settling region treats a row from a single region as if a majority had it (breaks K4).
    TrustsOneRegion,
    /// A replica without records becomes a voter (breaks K19).
    ThinReplicaVotes,
    /// A replica with records accepts messages that are meant for a replica without (breaks K19).
    TakesThinMessages,
    /// The index rows of a key stay after `KeyedActors::forget` (breaks X1).
    IndexesForgotten,
    /// The index rows of a key stay after the end of its lifetime (breaks X1).
    IndexesExpired,
    /// The indexes are not updated for a restored record (breaks X1).
    IndexesMissRestore,
    /// Index rows are written before they are in their actor's list of rows (breaks X3).
    ListsRowsLate,
    /// An actor's list of index rows gets the new values before the rows are written (breaks X3).
    ListsValuesEarly,
    /// Two updates change the index rows of one key at the same time (breaks X4).
    UpdatesWithoutLock,
    /// A reader of an index asks no shard a second time (breaks X6).
    AsksShardsOnce,
    /// An index counts as complete although another node, whose program may not update the index,
    /// has held the shard meanwhile (breaks X5).
    TrustsAnyFill,
    /// A backup snapshot does not keep the old value of a record that changes (breaks B2).
    SnapshotLosesRecords,
    /// A backup snapshot does not keep the old value of a row that changes (breaks B2).
    SnapshotLosesRows,
    /// The cleaner deletes rows while a backup snapshot is open (breaks B2).
    CleansUnderSnapshot,
    /// The snapshot for an exact backup is taken while handlers run (breaks B4).
    MarksBusyActors,
    /// Durable messages and reminders go on during a restore (breaks B13).
    HoldsNothing,
    /// The hold of a restore is only in the memory of its holder (breaks B14).
    SavesNoHold,
    /// A holder takes the writes of a restore whose hold has ended (breaks B16).
    RestoresWithoutHold,
    /// An exact backup includes a shard or singleton that is half restored (breaks B4).
    MarksHeldParts,
    /// Sessions do not carry ticks, the archive's logical time, so each node uses only its own time
    /// (breaks H1).
    CarriesNoTicks,
    /// The journal notes a record when it is saved, but not when it is loaded (breaks H2).
    NotesNoLoads,
    /// The journal does not note changes of rows (breaks H2).
    NotesNoRows,
    /// A page of the journal claims to have all saves of the present tick (breaks H3).
    ClaimsPresentTick,
    /// The archive assumes that it has all saves under a lease, although it has not seen the end of
    /// that lease (breaks H4).
    LinksAnyLease,
    /// A page of the journal claims to cover ticks whose saves the journal has dropped (breaks H5).
    HidesOverflow,
    /// A restore is not recorded as a gap in the archive (breaks H5).
    HidesRestore,
    /// A base, which is a full copy in the archive, is used to restore moments at which that copy
    /// was still being made (breaks H6).
    TrustsBaseEarly,
    /// A workflow goes on although its function no longer reaches a saved step (breaks Y2).
    MissesLostSteps,
    /// A workflow decides a race by which step began first, and not by which ended first (breaks
    /// Y3).
    RacesByBeginning,
    /// All effects of a workflow have the same key (breaks Y5).
    KeyLacksStep,
    /// A replay goes on although a saved step has other arguments (breaks Y2).
    IgnoresArguments,
    /// The function does not run a second time before new work is saved (breaks Y2).
    RunsOnlyOnce,
    /// An answer wins a race against a signal that has come before it (breaks Y3).
    AnswersWinRaces,
    /// A wait for one subject takes any signal of its kind (breaks Y6).
    TakesEachSubject,
    /// A signal is taken although the function has returned (breaks Y6).
    TakesLateSignals,
    /// A dropped effect is tried again, and a dropped child goes on (breaks Y7).
    RecallsNothing,
    /// A cancellation does not wait for a step that cannot be undone (breaks Y9).
    CancelsDuringStep,
    /// A child is cancelled with its parent, although it has a step that cannot be undone (breaks
    /// Y9).
    CancelsHalfDoneChild,
    /// A commit is not saved, so a function without it undoes the steps before it (breaks Y9).
    ForgetsCommit,
    /// After a rollback, a function goes on although it may repeat a guarded step (breaks Y11).
    LeavesEachSection,
    /// The id of a deleted workflow can be started again at once (breaks Y12).
    FreesIds,
    /// A new holder does not replay the open workflows of its shard (breaks Y13).
    RechecksNothing,
    /// A workflow is resumed although a step has followed its failure (breaks Y14).
    ResumesAfterUndo,
    /// A start is admitted however many workflows run (breaks Y15).
    AdmitsEachStart,
    /// A signal stays for the next wait although an earlier wait has taken it (breaks Y6).
    WaitLeavesSignal,
    /// A step that the function has dropped is not undone (breaks Y7).
    KeepsDroppedSteps,
    /// Compensations run in the order of their steps, instead of in reverse (breaks Y8).
    UndoesForwards,
    /// A workflow is cancelled although it has committed (breaks Y9).
    CancelsAfterCommit,
    /// `changed` is true even for a workflow that had passed that point under earlier code (breaks
    /// Y11).
    TakesEachChange,
}

impl Mutation {
    /// Returns whether the code of this thread has this fault.
    #[inline]
    pub fn is_planted(self) -> bool {
        #[cfg(feature = "mutations")]
        return quorate::host::is_planted(&self);
        #[cfg(not(feature = "mutations"))]
        false
    }
}
