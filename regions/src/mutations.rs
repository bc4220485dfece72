//! The deliberate faults of this crate, by which the simulations show that they check each rule.
//!
//! A test plants one through `quorate::host`. A build without the feature `mutations` has none.

/// A deliberate fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(not(feature = "mutations"), allow(dead_code, unreachable_pub))]
pub enum Mutation {
    /// The holder counts validity from the arrival of an answer, not from the sending of its
    /// request (breaks L11).
    CountsFromArrival,
    /// The region waits for the holder's term without the stretch for clock drift (breaks L3).
    NoDriftStretch,
    /// A Promise clears a grant without comparing the evidence (breaks L5).
    NoEvidence,
    /// A Promise compares the grant's log position, but not that of its holder's last renewal
    /// (breaks L5).
    EvidenceWithoutRenewal,
    /// An answer to a renewal extends all leases of the holder, whatever its digest (breaks L7).
    RenewalExtendsEverything,
    /// The holder releases a grant that its own attempt has just caused (breaks L7).
    ReleasesGrantsOfAttempts,
    /// The holder releases a lease before its actor has stopped (breaks L15).
    ReleasesBeforeStop,
    /// A grant without an apply time counts as expired (breaks L2).
    UnknownApplyTimeIsExpired,
    /// A region ignores the recorded scope of a name, so that another scope replaces it (breaks
    /// L20).
    ScopeIsRewritten,
    /// A region that may have lost log entries goes on as if it had not (breaks L26).
    NeverRecovers,
    /// The floor of a cluster's only region follows from its disk alone (breaks L26).
    FloorIgnoresTime,
    /// The Raft term of a doubted start follows from its disk alone (breaks L26).
    TermIgnoresTime,
    /// A holder keeps its lease although its start state is out of reach (breaks L35).
    AwaitsLostState,
    /// A process may save without a grant (breaks L29).
    SavesWithoutGrant,
    /// An instance starts before its start state is saved under its own epoch (breaks L31).
    StartsWithoutSaving,
    /// After a restart in place, versions begin after the last acknowledged one (breaks L29).
    RepeatsVersions,
    /// An acknowledgement counts although the lease has ended (breaks L32).
    SavesAfterLeaseEnd,
    /// The start state is the highest one of all regions but one (breaks L30).
    LoadsFromTooFew,
    /// A singleton moves to a node that cannot read its saved data (breaks M1).
    IgnoresShapes,
    /// A search moves a singleton although its lease has ended or is moving (breaks M1).
    MovesLate,
    /// A lease is released when its actor is asked to stop (breaks M2).
    ReleasesAtShutDown,
    /// The requester of a hand-off hears the target's refusal after the actor's end (breaks M3).
    PassesRefusalOn,
    /// The target confirms a hand-off while its actor is still starting (breaks M4).
    ConfirmsBeforeStart,
    /// A node that drains starts the actor of a lease that it has just won (breaks M5).
    StartsWhileDraining,
    /// A drain ends while its targets have not answered (breaks M6).
    EndsDrainEarly,
    /// A late notice leads a ref back to an older holder (breaks M7).
    FollowsOlderHolder,
    /// A node spreads any number of shards at once (breaks M8).
    SpreadsAllAtOnce,
    /// A node spreads shards and fails back while no quorum of regions grants (breaks M8).
    MovesWhileRecovering,
    /// A node keeps its plan for spreading when the nodes change (breaks M9).
    KeepsOldRanks,
    /// A shard that has given a move up tries again without a growing pause (breaks M10).
    RetriesAtOnce,
    /// A node that leaves releases the lease of an actor that is stuck (breaks M2).
    ReleasesWhenStuck,
    /// A region saves records of an epoch below its fence (breaks K1).
    NoFence,
    /// A region replaces a record by one with an older label (breaks K2).
    IgnoresLabels,
    /// A region answers holders before it has imported the records of the others (breaks K5).
    ServesWhileRecovering,
    /// A region answers about records under another configuration than its own (breaks K6).
    IgnoresBinding,
    /// A region drops tombstones and raises no floor (breaks K11).
    NoFloor,
    /// A region drops tombstones for a holder that does not know of its recovery (breaks K11).
    SweepsAfterRecovery,
    /// A holder raises the floor of a region that is no source (breaks K11).
    SweepsAll,
    /// A holder raises the floor of a bucket while a save is under way (breaks K11).
    SweepsDuringSaves,
    /// A load prefers any row to the floor of another region (breaks K11).
    IgnoresFloors,
    /// An imported row counts like a saved one when regions are compared (breaks K4).
    CopiesAgree,
    /// A tombstone agrees with a key that has no row (breaks K8).
    TombstonesAgree,
    /// A region becomes a source although it has missed a save during the comparison (breaks K7).
    CountsLateOpens,
    /// A region takes a save that the holder had given up before its last Open (breaks K3).
    TakesLateSaves,
    /// A load counts an answer that a region gave before it became a source (breaks K8).
    TrustsLaterSources,
    /// A holder runs the effects of a record that only an earlier holder has saved (breaks K8).
    RunsInheritedEffects,
    /// A shard without a marker does not wait for a listed database that is silent (breaks P4).
    SkipsSilentDatabase,
    /// A holder forgets a loaded record while an actor runs from it (breaks K9).
    PinsNothing,
    /// A holder forgets a save that no majority has confirmed (breaks K9).
    ForgetsFailedSaves,
    /// A region stays a source although it has missed a save (breaks K10).
    KeepsLaggingSources,
    /// A read counts from a replica that lags behind the answers of its region (breaks K10).
    ReadsStaleReplicas,
    /// A region stays a source, with its imported rows, although it has recovered (breaks K10).
    IgnoresGenerations,
    /// The time of the cluster stands still after its clocks have gone back (breaks K12).
    KeepsJumpedTime,
    /// A node that has not heard the time of the cluster takes its own at once (breaks K12).
    TakesOwnTime,
    /// A node does not ask others for a clock that it has never heard (breaks K12).
    AsksNoHearsay,
    /// A node that knows the time of a region, but none of its voters, stops asking (breaks K12).
    AsksNoContacts,
    /// An outbox is listed under a time that may not have passed (breaks D2).
    ListsOutboxLate,
    /// A list comes from one region fewer than a majority (breaks K13).
    ListsFromTooFew,
    /// Answers count together however late they are (breaks K5).
    EndlessRounds,
    /// A region imports records before its wait is over (breaks K5).
    ImportsEarly,
    /// A region ends its recovery without records (breaks K5).
    ImportsNothing,
    /// A region imports from just enough others, which may be recovering too (breaks K5).
    ImportsFromTooFew,
    /// A region imports no fence (breaks K5).
    ImportsNoFence,
    /// A region imports no floors (breaks K5).
    ImportsNoFloors,
    /// A region that recovers keeps its rows of keys that the others have swept (breaks K5).
    KeepsOwnRows,
    /// A delete leaves nothing that hides the key in the source of a move (breaks K14).
    DeletesWithoutBlank,
    /// Any set of regions may follow the current one (breaks L37).
    ChangesAnything,
    /// A vote about the next set begins before the regions have settled (breaks L37).
    ChangesUnsettled,
    /// A majority of the old set is enough to remove a region (breaks L37).
    OldMajorityRemoves,
    /// The old regions adopt a set before the new region does (breaks L38).
    OldRegionsAreFirst,
    /// A new region recovers before it votes (breaks L38).
    NewRegionRecovers,
    /// A region settles before the leases of earlier sets have ended (breaks L39).
    SettlesWithoutWaiting,
    /// One of two regions waits from its own adoption, however late the other adopts (breaks L39).
    OneOfTwoWaitsAlone,
    /// A region settles without the saved states of others (breaks L39).
    CopiesNoStates,
    /// A region settles without the scopes of others (breaks L39).
    CopiesNoScopes,
    /// A region that settles copies from regions with an older set (breaks L39).
    CopiesFromOldSets,
    /// A region settles only by a majority of the new set (breaks L39).
    NeedsTheNewMajority,
    /// A holder does not tell its set to a region with an older one (breaks L40).
    KeepsItsSet,
    /// A holder relies on a copy that a source has imported while it settles (breaks L39).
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
    /// The cleaner deletes the last row that leads to a space before its entries (breaks T8).
    DropsSpaceRowEarly,
    /// A replica confirms a write to its log without a sync (breaks L25).
    SkipsSync,
    /// A replica reads the pages of its files without a check.
    TrustsPages,
    /// A replica finds damage only in the pages that it needs.
    NeverScrubs,
    /// A damaged node gives its files up before its group has committed an entry without it.
    RepairsWithoutProof,
    /// A node repairs a second damage within a day.
    RepairsAgainAndAgain,
    /// A node deletes its damaged files before it has a new copy.
    DeletesDamagedFilesEarly,
    /// A read of many keys ignores the saves that were under way when it began (breaks K16).
    ReadsPastSaves,
    /// The own region answers a read of many keys although it is no source (breaks K16).
    ReadsAnyRegion,
    /// A range goes on beyond the end of its shortest page (breaks K16).
    RangePassesEnd,
    /// A range counts as being in all regions although only some are sources (breaks K16).
    RangeIsEverywhere,
    /// A load asks the regions although a page with its key is being saved (breaks K15).
    LoadsPastPages,
    /// A floor rises above a page that is being saved (breaks K17).
    SweepsPastPages,
    /// A floor rises in a new source before the pages of that time have ended (breaks K17).
    SweepsNewSources,
    /// A repair replaces a record that was saved after its labels were read (breaks K7).
    RepairsSavedKeys,
    /// Any region that settles takes the row of one region for proven (breaks K4).
    TrustsOneRegion,
    /// A replica without records becomes a voter (breaks K19).
    ThinReplicaVotes,
    /// A replica with records takes the messages for one without (breaks K19).
    TakesThinMessages,
    /// The rows of a key stay after `KeyedActors::forget` (breaks X1).
    IndexesForgotten,
    /// The rows of a key stay after the end of its lifetime (breaks X1).
    IndexesExpired,
    /// The indexes do not follow a restored record (breaks X1).
    IndexesMissRestore,
    /// Rows are written before the list of their key has them (breaks X3).
    ListsRowsLate,
    /// A list has the values of its rows before they are written (breaks X3).
    ListsValuesEarly,
    /// Two updates change the rows of one key at the same time (breaks X4).
    UpdatesWithoutLock,
    /// A reader of an index asks no shard a second time (breaks X6).
    AsksShardsOnce,
    /// An index counts as complete although another program has held its shard (breaks X5).
    TrustsAnyFill,
    /// A backup snapshot keeps no old records (breaks B2).
    SnapshotLosesRecords,
    /// A backup snapshot keeps no old rows (breaks B2).
    SnapshotLosesRows,
    /// The cleaner deletes rows while a backup snapshot is open (breaks B2).
    CleansUnderSnapshot,
    /// A backup snapshot of one moment is marked while handlers run (breaks B4).
    MarksBusyActors,
    /// Durable messages and reminders go on during a restore (breaks B13).
    HoldsNothing,
    /// The hold of a restore is only in the memory of its holder (breaks B14).
    SavesNoHold,
    /// A holder takes the writes of a restore whose hold has ended (breaks B16).
    RestoresWithoutHold,
    /// An exact backup takes a part that is half restored (breaks B4).
    MarksHeldParts,
    /// Sessions carry no ticks, so each node goes by its own time (breaks H1).
    CarriesNoTicks,
    /// The journal has only the records that their saves have confirmed (breaks H2).
    NotesNoLoads,
    /// The journal has no changes of rows (breaks H2).
    NotesNoRows,
    /// A page of the journal calls the present tick complete (breaks H3).
    ClaimsPresentTick,
    /// The notes of a lease count as complete although its end is not known (breaks H4).
    LinksAnyLease,
    /// A page of the journal claims the ticks that the journal has dropped (breaks H5).
    HidesOverflow,
    /// A restore opens no gap (breaks H5).
    HidesRestore,
    /// A base serves the moments at which it was still being read (breaks H6).
    TrustsBaseEarly,
    /// A workflow goes on although its function no longer reaches a saved step (breaks Y2).
    MissesLostSteps,
    /// Decides a race by the beginnings of the steps, and not by their ends (breaks Y3).
    RacesByBeginning,
    /// All effects of a workflow have the same key (breaks Y5).
    KeyLacksStep,
    /// A signal stays for the next wait although one has taken it (breaks Y6).
    WaitLeavesSignal,
    /// A step that the function has dropped is not undone (breaks Y7).
    KeepsDroppedSteps,
    /// Compensations run in the order of their steps (breaks Y8).
    UndoesForwards,
    /// A workflow is cancelled although it has committed (breaks Y9).
    CancelsAfterCommit,
    /// `changed` is also true for a workflow that earlier code has taken further (breaks Y11).
    TakesEachChange,
}

impl Mutation {
    pub(crate) fn is_planted(self) -> bool {
        quorate::host::is_planted(&self)
    }
}
