//! [`Backlogs`]: the messages of one session that wait for room in full mailboxes, and the credit
//! that their sender gets.
//!
//! ```text
//!          a message finds no room           longer than SHORT_BYTES_MAX
//!   none --------------------------> short -----------------------------> limited
//!    ^                                 | empty                               | empty
//!    +---------------------------------+-------------------------------------+ Credit::Lifted
//! ```
//! The messages that wait for one actor are its *backlog*, whose states the diagram shows. A
//! *limited* actor gets casts only as far as it has given their sender *credit*, in bytes. It earns
//! credit as messages leave its backlog. While the backlog is long, it earns only half their cost,
//! so that the backlog shrinks and the senders still make progress.
//!
//! A message's *cost* is the size of its *archive* (its encoded arguments) plus a fixed overhead.
//! Archives are copied, because one short message would keep a whole receive buffer alive. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use rkyv::util::AlignedVec;

use super::{Credit, UNREAD_BYTES_MAX, cost};
use crate::remote::wire::SERIES_BYTES;
use crate::remote::wire::frame::RequestHead;
use crate::remote::wire::header::u32_at;

/// The limit on the total cost of one session's waiting casts. Its calls have the same limit.
const SESSION_BYTES_MAX: i64 = 128 << 20;
/// The limit on the total cost of the calls that wait for one actor.
const BACKLOG_BYTES_MAX: i64 = 32 << 20;
/// An actor whose backlog exceeds this size becomes limited. The short casts from one read of the
/// socket stay below this size. So no cast is refused merely because its actor had to wait a moment
/// for a thread.
const SHORT_BYTES_MAX: i64 = 256 << 10;
/// The least credit that is sent for the session.
const SESSION_STEP: i64 = 1 << 20;
/// An actor's earned credit is sent once it reaches `ACTOR_STEP`, or after `ACTOR_STEP_TIME`.
const ACTOR_STEP: i64 = 16 << 10;
const ACTOR_STEP_TIME: Duration = Duration::from_millis(20);
/// The least time between two searches for calls whose deadlines have passed.
const EXPIRE_EVERY: Duration = Duration::from_secs(1);
/// Bytes of the length before each archive of a [`Run`].
const LENGTH_BYTES: usize = 4;

/// The result of [`Backlogs::park`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Parked {
    /// The message begins a backlog. The driver must wait for room in the mailbox.
    First,
    Behind,
    /// A bound is reached, and the message must be refused.
    No,
}

/// The backlogs of the receiving end.
pub(crate) struct Backlogs {
    by_target: BTreeMap<u64, Backlog>,
    load: Load,
    /// The peer's credit for the session, less the casts that were read.
    session_credit: i64,
    unsent: Vec<Credit>,
    expired_at: Option<Instant>,
}

/// The cost of the messages that wait. Calls need no credit, so they have bounds of their own.
#[derive(Default)]
struct Load {
    casts: i64,
    calls: i64,
}

impl Load {
    fn of(&mut self, head: &RequestHead) -> &mut i64 {
        match head.request {
            0 => &mut self.casts,
            _ => &mut self.calls,
        }
    }

    fn total(&self) -> i64 {
        self.casts + self.calls
    }
}

/// The messages that wait for one actor.
#[derive(Default)]
struct Backlog {
    runs: VecDeque<Run>,
    load: Load,
    /// The total cost of all casts that have left the backlog so far.
    casts_left: i64,
    limit: Option<Limit>,
}

#[derive(Default)]
struct Limit {
    /// The credit that was not sent yet.
    earned: i64,
    sent_at: Option<Instant>,
}

/// One call, or consecutive casts with the same head (target, method and other fixed fields).
struct Run {
    head: RequestHead,
    arrived: Instant,
    /// Each archive follows its length.
    archives: Vec<u8>,
    /// The offset of the first message that has not left.
    start: usize,
}

impl Run {
    fn first(&self) -> &[u8] {
        let length = u32_at(&self.archives, self.start) as usize;
        &self.archives[self.start + LENGTH_BYTES..][..length]
    }

    fn time_left(&self, now: Instant) -> Option<Duration> {
        let waited = now.saturating_duration_since(self.arrived);
        self.head.timeout.map(|it| it.saturating_sub(waited))
    }
}

impl Backlogs {
    pub(in crate::remote) fn new() -> Self {
        Self {
            by_target: BTreeMap::new(),
            load: Load::default(),
            session_credit: UNREAD_BYTES_MAX,
            unsent: Vec::new(),
            expired_at: None,
        }
    }

    /// Returns whether the messages for this actor must be parked, to keep their order.
    #[inline]
    pub(in crate::remote) fn has(&self, target: u64) -> bool {
        self.by_target.contains_key(&target)
    }

    /// Returns a position in the actor's backlog that lies behind all casts that wait now. Returns
    /// `None` if no cast waits.
    pub(in crate::remote) fn place_behind_casts(&self, target: u64) -> Option<i64> {
        let backlog = self.by_target.get(&target)?;
        (backlog.load.casts > 0).then_some(backlog.casts_left + backlog.load.casts)
    }

    /// Returns whether the casts before a [place](Self::place_behind_casts) have left.
    pub(in crate::remote) fn has_reached(&self, target: u64, place: i64) -> bool {
        (self.by_target.get(&target)).is_none_or(|it| it.casts_left >= place)
    }

    /// Returns the actors that have a backlog.
    pub(in crate::remote) fn targets(&self) -> Vec<u64> {
        self.by_target.keys().copied().collect()
    }

    /// Returns the cost of all messages that wait.
    pub(in crate::remote) fn bytes(&self) -> usize {
        self.load.total().unsigned_abs() as usize
    }

    /// Notes a cast that was read, whatever becomes of it.
    #[inline]
    pub(in crate::remote) fn count_cast(&mut self, archive_bytes: usize) {
        self.session_credit -= cost(archive_bytes);
    }

    /// Begins an empty backlog, for an actor that must not get messages yet.
    pub(in crate::remote) fn begin(&mut self, target: u64) {
        self.by_target.entry(target).or_default();
    }

    /// Keeps a message until its actor has room.
    pub(in crate::remote) fn park(
        &mut self,
        now: Instant,
        head: &RequestHead,
        archive: &[u8],
    ) -> Parked {
        if *self.load.of(head) >= SESSION_BYTES_MAX {
            return Parked::No;
        }
        let target = head.target;
        let is_first = !self.has(target);
        let backlog = self.by_target.entry(target).or_default();
        if head.request > 0 && backlog.load.calls >= BACKLOG_BYTES_MAX {
            return Parked::No;
        }
        backlog.push(now, head, archive);
        *self.load.of(head) += cost(archive.len());
        if backlog.limit.is_none() && backlog.load.total() > SHORT_BYTES_MAX {
            backlog.limit = Some(Limit::default());
            self.unsent.push(Credit::Actor { target, bytes: 0 });
        }
        if is_first {
            Parked::First
        } else {
            Parked::Behind
        }
    }

    /// Returns a copy of an actor's next message, with the time that is left to its deadline.
    pub(in crate::remote) fn first(
        &self,
        now: Instant,
        target: u64,
    ) -> Option<(RequestHead, AlignedVec<16>)> {
        let run = self.by_target.get(&target)?.runs.front()?;
        let mut archive = AlignedVec::with_capacity(run.first().len());
        archive.extend_from_slice(run.first());
        let timeout = run.time_left(now);
        Some((
            RequestHead {
                timeout,
                ..run.head
            },
            archive,
        ))
    }

    /// Removes the [first](Self::first) message of an actor: it was delivered or refused.
    pub(in crate::remote) fn pop(&mut self, now: Instant, target: u64) {
        if let Some(backlog) = self.by_target.get_mut(&target)
            && let Some((head, cost)) = backlog.pop()
        {
            *self.load.of(&head) -= cost;
            if head.request == 0 {
                backlog.casts_left += cost;
            }
            let earned = backlog.earn(now, cost);
            (self.unsent).extend(earned.map(|bytes| Credit::Actor { target, bytes }));
        }
    }

    /// Ends a backlog that has no [first](Self::first) message.
    pub(in crate::remote) fn end(&mut self, target: u64) {
        let ended = self.by_target.remove(&target);
        if ended.is_some_and(|it| it.limit.is_some()) {
            self.unsent.push(Credit::Lifted { target });
        }
    }

    /// Removes and returns the calls whose deadlines have passed. Otherwise the calls to a stuck
    /// actor would use up the room for calls to other actors.
    pub(in crate::remote) fn expire(&mut self, now: Instant) -> Vec<RequestHead> {
        let mut expired = Vec::new();
        if self.load.calls == 0 || self.expired_at.is_some_and(|at| now < at + EXPIRE_EVERY) {
            return expired;
        }
        self.expired_at = Some(now);
        for backlog in self.by_target.values_mut().filter(|it| it.load.calls > 0) {
            backlog.runs.retain(|run| {
                let is_late = run.head.request > 0 && run.time_left(now) == Some(Duration::ZERO);
                if is_late {
                    backlog.load.calls -= cost(run.first().len());
                    self.load.calls -= cost(run.first().len());
                    expired.push(run.head);
                }
                !is_late
            });
        }
        expired
    }

    /// Returns the credits to send, in their order.
    pub(in crate::remote) fn take_credits(&mut self) -> Vec<Credit> {
        let wanted = UNREAD_BYTES_MAX.min(SESSION_BYTES_MAX - self.load.casts);
        let bytes = wanted - self.session_credit;
        if bytes >= SESSION_STEP {
            self.session_credit = wanted;
            // Sent after the actors' credits, so that the peer learns of a new limit on an actor
            // before it can spend this credit on that actor.
            self.unsent.push(Credit::Session { bytes });
        }
        std::mem::take(&mut self.unsent)
    }
}

impl Backlog {
    fn push(&mut self, now: Instant, head: &RequestHead, archive: &[u8]) {
        *self.load.of(head) += cost(archive.len());
        let parts = [&(archive.len() as u32).to_le_bytes(), archive];
        let fits = |run: &Run| run.archives.len() + archive.len() < SERIES_BYTES;
        match self.runs.back_mut() {
            Some(run) if head.request == 0 && run.head == *head && fits(run) => {
                for part in parts {
                    run.archives.extend_from_slice(part);
                }
            }
            _ => self.runs.push_back(Run {
                head: *head,
                arrived: now,
                archives: parts.concat(),
                start: 0,
            }),
        }
    }

    /// Removes the first message, and returns its head and its cost.
    fn pop(&mut self) -> Option<(RequestHead, i64)> {
        let run = self.runs.front_mut()?;
        let (head, length) = (run.head, run.first().len());
        run.start += LENGTH_BYTES + length;
        if run.start == run.archives.len() {
            self.runs.pop_front();
            if self.runs.len() < self.runs.capacity() / 4 {
                self.runs.shrink_to(2 * self.runs.len());
            }
        }
        *self.load.of(&head) -= cost(length);
        Some((head, cost(length)))
    }

    /// Notes that a message with this cost has left. Returns the credit to send now.
    fn earn(&mut self, now: Instant, cost: i64) -> Option<i64> {
        let limit = self.limit.as_mut()?;
        let is_long = self.load.total() > SHORT_BYTES_MAX;
        limit.earned += if is_long { cost / 2 } else { cost };
        let is_time = limit.sent_at.is_none_or(|at| now >= at + ACTOR_STEP_TIME);
        (is_time || limit.earned >= ACTOR_STEP).then(|| {
            limit.sent_at = Some(now);
            std::mem::take(&mut limit.earned)
        })
    }
}
