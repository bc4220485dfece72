//! The timing of a region's Raft group, and the settings of its engine, openraft.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

/// The default number of log entries between two snapshots.
pub const SNAPSHOT_EVERY: u64 = 1_000;
/// The number of entries that stay in the log after a snapshot. A replica that was away briefly
/// catches up from them, without a snapshot.
const LOG_KEPT: u64 = 200;
/// The most log entries in one message between replicas.
pub(super) const ENTRIES_PER_RPC_MAX: u64 = 64;
/// Time limit for one part of a snapshot. The whole transfer has no time limit.
const SNAPSHOT_TIMEOUT_MS: u64 = 10_000;

/// The timing of a Raft group: how soon a lost leader is replaced, and how often the log is
/// shortened.
///
/// Followers start an election only after the lost leader's Raft lease has ended, which lasts
/// `election_max`. Electing the next leader takes between `election_max + election_min` and
/// `2 * election_max`, plus two rounds of calls. By default that is at most about 2.5 s.
///
/// An election must take less than the time that an actor's lease has left. If the leader is lost
/// when a renewal is due, the lease has `3/4 * term - stop budget` left: 2.6 s at a term of 4 s. A
/// shorter term needs a shorter `election_max`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RaftTiming {
    /// Time between two heartbeats of the leader. Default: 200 ms.
    pub heartbeat: Duration,
    /// The shortest election timeout: how long a follower waits for a heartbeat before it starts an
    /// election. Default: 600 ms.
    pub election_min: Duration,
    /// The longest election timeout. Default: 1150 ms.
    pub election_max: Duration,
    /// How long a voter may be silent before another replica may replace it. Default: 10 min.
    pub replace_after: Duration,
    /// The number of log entries between two snapshots. Default: [`SNAPSHOT_EVERY`]. A log of 64
    /// MiB is shortened earlier. Once the region has records, the interval is ten times as long.
    pub snapshot_every: u64,
}

impl Default for RaftTiming {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(200),
            election_min: Duration::from_millis(600),
            election_max: Duration::from_millis(1_150),
            replace_after: Duration::from_mins(10),
            snapshot_every: SNAPSHOT_EVERY,
        }
    }
}

impl RaftTiming {
    /// Checks that the values are valid together.
    ///
    /// # Errors
    ///
    /// [`RaftTimingError`] names the value that is not valid.
    pub fn check(&self) -> Result<(), RaftTimingError> {
        let Self {
            heartbeat,
            election_min,
            election_max,
            snapshot_every,
            ..
        } = *self;
        if heartbeat < Duration::from_millis(10) {
            return Err(RaftTimingError::HeartbeatTooShort(heartbeat));
        }
        if election_min < 2 * heartbeat {
            return Err(RaftTimingError::ElectionTooShort {
                heartbeat,
                election_min,
            });
        }
        if election_max <= election_min {
            return Err(RaftTimingError::ElectionEmpty {
                election_min,
                election_max,
            });
        }
        if snapshot_every == 0 {
            return Err(RaftTimingError::NoSnapshots);
        }
        Ok(())
    }

    /// Returns the number of entries that stay in the log although a snapshot includes them.
    pub(super) fn entries_kept(&self) -> u64 {
        LOG_KEPT.min(self.snapshot_every)
    }

    pub(super) fn config(&self, group: String) -> Result<Config, RaftTimingError> {
        self.check()?;
        // A follower that has just confirmed an entry needs no heartbeat. Skipping one may leave it
        // without a message for two intervals, so skip only if the election timeout is well above
        // that.
        let pause = self.heartbeat * 5 / 2 < self.election_min;
        let config = Config {
            cluster_name: group,
            heartbeat_interval: millis(self.heartbeat),
            heartbeat_min_interval: pause.then(|| millis(self.heartbeat)),
            election_timeout_min: millis(self.election_min),
            election_timeout_max: millis(self.election_max),
            install_snapshot_timeout: SNAPSHOT_TIMEOUT_MS,
            max_payload_entries: ENTRIES_PER_RPC_MAX,
            // `compaction` asks for snapshots, so the engine takes none by itself.
            snapshot_policy: SnapshotPolicy::Never,
            replication_lag_threshold: self.snapshot_every.saturating_add(LOG_KEPT),
            // The engine purges nothing by itself; `compaction` does.
            max_in_snapshot_log_to_keep: u64::MAX,
            purge_batch_size: 1,
            enable_pre_vote: Some(true),
            // A replica whose disk was rolled back gets the lost entries again. The promises that
            // it may have forgotten are dealt with by the region's recovery (L26).
            allow_log_reversion: Some(true),
            // A restarted leader counts all grants as applied at its restart, so it gains nothing
            // from leading again at once. It takes part in an election like every other voter.
            enable_leader_restore: Some(false),
            ..Config::default()
        };
        config
            .validate()
            .map_err(|error| RaftTimingError::Engine(error.to_string()))
    }
}

fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

/// Reasons why a Raft timing is not valid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RaftTimingError {
    /// The heartbeat interval is shorter than 10 ms.
    #[error("a Raft heartbeat of {0:?} is too short; use at least 10ms")]
    HeartbeatTooShort(Duration),
    /// One lost heartbeat would start an election.
    #[error(
        "a Raft election timeout of {election_min:?} is too short for a heartbeat of \
         {heartbeat:?}; use at least twice the heartbeat"
    )]
    ElectionTooShort {
        /// The heartbeat interval.
        heartbeat: Duration,
        /// The shortest election timeout.
        election_min: Duration,
    },
    /// The longest election timeout is not above the shortest.
    #[error(
        "the longest Raft election timeout, {election_max:?}, must be above the shortest, \
         {election_min:?}"
    )]
    ElectionEmpty {
        /// The shortest election timeout.
        election_min: Duration,
        /// The longest election timeout.
        election_max: Duration,
    },
    /// The number of entries between two snapshots is 0.
    #[error("the number of entries between two Raft snapshots is 0; use at least 1")]
    NoSnapshots,
    /// The engine refuses the timing for this reason.
    #[error("the Raft timing is not valid: {0}")]
    Engine(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_fit_together() {
        let config = RaftTiming::default()
            .config("group".into())
            .expect("the defaults are valid");
        assert_eq!(
            (
                config.heartbeat_interval,
                config.election_timeout_min,
                config.election_timeout_max
            ),
            (200, 600, 1_150)
        );
        assert_eq!(config.enable_pre_vote, Some(true));
    }

    #[test]
    fn timing_that_cannot_work_is_refused() {
        let ok = RaftTiming::default();
        let refusal = [
            RaftTiming {
                heartbeat: Duration::from_millis(1),
                ..ok
            },
            RaftTiming {
                election_min: Duration::from_millis(150),
                ..ok
            },
            RaftTiming {
                election_max: ok.election_min,
                ..ok
            },
            RaftTiming {
                snapshot_every: 0,
                ..ok
            },
        ];
        assert!(
            refusal
                .iter()
                .all(|timing| timing.config("group".into()).is_err())
        );
    }
}
