//! [`Gathering`]: lets a leader send fewer and larger messages about entries with records.
//!
//! Each message costs both sides a wake-up, and each one with entries costs a sync. So two kinds of
//! messages wait, until [`DELAY_MAX`] after the last one:
//!
//! - The news of a commit waits for the next entry, whose message carries that news too.
//! - Entries wait if their receiver is *spare*: a majority confirmed the last entries earlier.
//!
//! If the faster replica stalls, the spare one confirms an entry first, and so is no longer spare.
//! Nothing waits while the receiver lacks an entry about leases or members, or the news of its
//! commit.

use std::time::Duration;

use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::{Batch, LogEntry, Types};
use crate::mutations::Mutation;

/// The longest time by which a message is delayed.
const DELAY_MAX: Duration = Duration::from_millis(10);

/// The newest entries of a log. Clones share them.
#[derive(Clone, Default)]
pub(in super::super) struct Gathering {
    last: watch::Sender<u64>,
    /// The index of the last entry that has no records.
    last_pressing: watch::Sender<u64>,
}

/// A message after which the next one may wait.
#[derive(Clone, Copy)]
pub(super) struct SentEntries {
    at: Instant,
    last: u64,
    /// The last entry that the receiver knows to be committed.
    committed: u64,
}

impl SentEntries {
    /// Describes a message that is sent now. Returns `None` if it has no entries, or if its
    /// receiver is catching up.
    pub(super) fn of(request: &AppendEntriesRequest<Types>) -> Option<Self> {
        let (last, committed) = (
            request.entries.last()?.log_id.index,
            request.leader_commit?.index,
        );
        (last >= committed).then(|| Self {
            at: Instant::now(),
            last,
            committed,
        })
    }
}

impl Gathering {
    pub(super) fn note(&self, entry: &LogEntry) {
        let has_records = matches!(entry.payload, EntryPayload::Normal(Batch::Records(_)));
        if !has_records {
            self.last_pressing.send_replace(entry.log_id.index);
        }
        self.last.send_replace(entry.log_id.index);
    }

    /// Waits until the message after `sent` is due.
    pub(super) async fn wait(&self, sent: SentEntries, is_spare: bool) {
        if *self.last_pressing.borrow() > sent.committed {
            return;
        }
        let (mut indexes, known) = if is_spare {
            (self.last_pressing.subscribe(), sent.committed)
        } else {
            (self.last.subscribe(), sent.last)
        };
        let news = indexes.wait_for(|it| *it > known);
        if is_spare && Mutation::ForgetsSpareFollower.is_planted() {
            return drop(news.await);
        }
        let _ = timeout_at(sent.at + DELAY_MAX, news).await;
    }
}
