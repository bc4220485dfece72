//! The lease protocol: which process may run a singleton, and until when.
//!
//! A majority of regions grants a lease, and each region is a Raft group that counts as one voter.
//! The rules (`L1` and so on) and the invariants (`I1` and so on) are in
//! `docs/internals/lease-protocol.md`.
//!
//! All types here are pure state machines. They take `now` as an argument and answer with commands,
//! which a *driver* (the code that does the I/O) carries out. They use no module but
//! [`id`](crate::id), and no clock, socket or random source.
//!
//! A *resource* is anything that can be leased: a singleton, a shard, or a node's membership. A
//! *grant* is one region's part of a lease. The *configuration* is the versioned set of regions
//! that vote.
//!
//! ```text
//!   a node                                         each region
//!   ------                                         -----------
//!   Candidate  -- Probe, Prepare, Accept ------->  ApplyTimes::decide   has the grant expired?
//!      | won                                           | Op, with evidence
//!      v                                               v
//!   Holder     -- Renew, List, Release --------->  the region's log
//!      |                                               | committed
//!      v                                               v
//!   Acquired, Expired, Released                    Acceptor::apply      is the evidence unchanged?
//! ```
//!
//! Probe, Prepare and Accept are the steps of an attempt, as in Paxos: ask whether the resource is
//! free, have a ballot (the number of the attempt) promised, and ask for the grant. List is a
//! renewal whose answer names all grants. Acquired, Expired and Released are the holder's reports
//! to the driver. An `Op` is an operation in the log; its evidence is explained below.
//!
//! * [`Candidate`] tries to win one resource.
//! * [`Holder`] renews and releases all leases of one process.
//! * [`Acceptor`] is the replicated state of a region.
//! * [`ApplyTimes`] notes when one replica applied each entry. It is not replicated.
//! * [`Recovery`] lets a region grant leases again after it may have lost log entries.
//! * [`VoteRecovery`] lets such a region vote on the next configuration again.
//! * [`Settling`] makes a region ready for the next change of the set of regions.
//! * [`Fence`] protects a store outside the cluster: it refuses an epoch below the highest one that
//!   it has seen.
//!
//! `Mutation` switches on deliberate faults for tests. A release build contains no such faults.
//!
//! Only the replica that proposes a log entry reads a clock to decide that a grant has expired. It
//! adds *evidence* to the entry: the log positions of the grant and of its last renewal. Applying
//! the entry only checks that these positions are unchanged (L2 to L5). So a renewal that reaches
//! the log before a Promise makes that Promise fail, even if the proposer had found the grant
//! expired. (A Promise is the log operation for a Prepare.)

mod acceptor;
mod apply_times;
mod attempt;
mod candidate;
mod change;
mod change_decisions;
mod clock;
mod digest;
mod distance;
mod fence;
mod holder;
mod members_digest;
mod message;
mod op;
mod recovery;
mod region_set;
mod saved;
mod saver;
mod settling;
mod time;
mod timing;
mod validity;
mod vote_recovery;

pub use acceptor::ChangeState;
pub use acceptor::{Acceptor, Grant, HolderState, ResourceState, SettleAttempt};
pub use apply_times::{ApplyTimes, Decision};
pub use attempt::{AttemptResult, LostAttempt, WonAttempt};
pub use candidate::{Candidate, CandidateCommand};
pub use change::{
    ChangeOp, ChangeReply, ChangeRequest, CopyCursor, CopyPage, INTRODUCED_MAX, Introduction,
    Introductions, NameReport, RegionReport, SECTION_BYTES_MAX, SettleProgress,
};
pub use change_decisions::ChangeDecision;
pub use clock::{ClockDisagreement, ClockReadings, ClockRole, LeaseClock};
pub use digest::GrantsDigest;
pub use distance::Distance;
pub use fence::{Fence, Fenced};
pub use holder::{BeginError, Holder, HolderCommand};
pub use members_digest::members_digest;
pub use message::{
    Answer, HolderRow, LiveGrant, MemberRow, PROBED_MAX, ProbeResult, Reply, Request, RequestKind,
    Seq, VoterRow,
};
pub use op::{
    BALLOT_GAP_MAX, Binding, ExpiryEvidence, GrantTerms, LOCK_DELAY_MAX, MemberRecord, NAMES_MAX,
    NameScope, OPS_MAX, Op, OpIndex, OpKind, Outcome, RECORD_BYTES_MAX, RESOURCES_MAX, Refusal,
};
pub use recovery::{Recovery, RecoveryCommand};
pub use region_set::{ConfigBallot, ConfigVote, RegionSet, majority};
pub use saved::{STATE_BYTES_MAX, STATES_BYTES_MAX, SaveFailure, SaveLabel, SavedState, State};
pub use saver::{Saver, SaverCommand};
pub use settling::{PageCopy, SettleCommand, Settling};
pub use time::{Drift, DriftTooLarge, Time};
pub use timing::{Timing, TimingError};
pub use validity::{ValidityPeriod, valid_until};
pub use vote_recovery::{VoteProposal, VoteRecovery};
