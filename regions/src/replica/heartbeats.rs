//! Heartbeats of a region's leader, and the clock of the engine.
//!
//! The engine's clock ticks five times a heartbeat, and each tick costs more than a heartbeat. On
//! an idle node that would be most of the work. So the clock runs only while an election may be
//! due, and a leader sends its heartbeats from here.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver as _;

use super::raft::Raft;
use super::raft::rpc_server::RpcServer;
use super::settings::RaftTiming;

/// Runs until the replica has stopped.
pub(super) async fn run(raft: Raft, rpc_server: Arc<RpcServer>, timing: RaftTiming) {
    let (mut metrics, mut heard) = (raft.server_metrics(), rpc_server.watch_heard());
    // The engine starts with a running clock.
    let mut is_ticking = true;
    loop {
        let state = metrics.borrow_watched().state;
        let ticks = needs_clock(state, &timing, |time| rpc_server.has_heard_within(time));
        if ticks != is_ticking {
            raft.runtime_config().tick(ticks);
            is_ticking = ticks;
        }
        let beaten = match state {
            ServerState::Leader => raft.trigger().heartbeat().await.is_ok(),
            state => state != ServerState::Shutdown,
        };
        if !beaten {
            return;
        }
        let pause = match state {
            ServerState::Leader => timing.heartbeat,
            state => silence_max(state, &timing),
        };
        // A follower's timer begins again with each message, so it wakes no thread by itself.
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            _ = heard.changed() => {}
            changed = metrics.changed() => if changed.is_err() {
                return;
            },
        }
    }
}

/// Returns whether an election may be due.
fn needs_clock(
    state: ServerState,
    timing: &RaftTiming,
    has_heard_within: impl Fn(Duration) -> bool,
) -> bool {
    match state {
        ServerState::Leader => false,
        ServerState::Follower | ServerState::Learner => {
            !has_heard_within(silence_max(state, timing))
        }
        ServerState::Candidate | ServerState::Shutdown => true,
    }
}

/// Returns how long a replica hears no leader before its clock runs. A learner gets
/// [fewer messages](super::raft::learners), and starts no election.
fn silence_max(state: ServerState, timing: &RaftTiming) -> Duration {
    match state {
        ServerState::Learner => 3 * timing.election_max,
        _ => timing.election_min,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_runs_when_no_leader_was_heard_for_long() {
        let timing = RaftTiming::default();
        let silent_for = |silence: Duration| move |time: Duration| silence < time;
        for (state, short, long) in [
            (ServerState::Follower, timing.heartbeat, timing.election_min),
            (
                ServerState::Learner,
                2 * timing.election_max,
                3 * timing.election_max,
            ),
        ] {
            assert!(!needs_clock(state, &timing, silent_for(short)));
            assert!(needs_clock(state, &timing, silent_for(long)));
            assert!(needs_clock(state, &timing, |_| false));
        }
        assert!(!needs_clock(ServerState::Leader, &timing, |_| false));
        assert!(needs_clock(ServerState::Candidate, &timing, |_| true));
    }
}
