//! Runs the real rules of recovery and settling, and stands in for the parts of the other regions
//! that a simulation leaves out.

use std::time::Duration;

use quorate_protocol::controller::{
    ControllerCommand, RecoveryAnswer, RegionRecovery, RegionSettling, ReplicaView,
};
use quorate_protocol::lease::{Acceptor, ConfigVote, Request, RequestKind, Time};
use quorate_protocol::records::{
    ImportAnswer, ImportTag, LogPosition, RecordAnswer, RecordOp, RecordReply, RecordRequest,
};

/// Returns the status of the leader of the region that has `acceptor`.
pub(crate) fn leader_of(acceptor: &Acceptor) -> ReplicaView {
    ReplicaView::of_leader(acceptor.binding().expect("it has formed").group)
}

/// Returns the next commands of a recovery, where no region has records.
pub(super) fn recover(
    recovery: &mut RegionRecovery,
    now: Time,
    view: &ReplicaView,
    acceptor: &Acceptor,
    elapsed: Duration,
) -> Vec<ControllerCommand> {
    without_imports(|asked| {
        for (tag, answer) in asked {
            recovery.handle_imported(now, tag, answer);
        }
        recovery.advance(now, view, acceptor, elapsed)
    })
}

/// Returns the next commands of a settling, where no region has records.
pub(super) fn settle(
    settling: &mut RegionSettling,
    now: Time,
    view: &ReplicaView,
    acceptor: &Acceptor,
) -> Vec<ControllerCommand> {
    without_imports(|asked| {
        for (tag, answer) in asked {
            settling.handle_imported(now, tag, answer);
        }
        settling.advance(now, view, acceptor)
    })
}

/// Returns the answer of a region that has no leases, no states and no vote.
pub(crate) fn empty_answer(request: Request) -> RecoveryAnswer {
    match request.kind {
        RequestKind::NoteBallot(ballot) => RecoveryAnswer::Noted(ballot),
        RequestKind::ListStates(after) => RecoveryAnswer::States(after, Vec::new()),
        RequestKind::ProposeConfig { ballot, .. } => {
            let vote = ConfigVote {
                promised: Some(ballot),
                accepted: None,
            };
            RecoveryAnswer::Voted(request.binding.config, vote)
        }
        other => panic!("a recovery does not ask {other:?}"),
    }
}

/// Returns the answer of a region that has no records.
fn no_records(request: &RecordRequest) -> ImportAnswer {
    let reply = |op: &RecordOp| match op {
        RecordOp::Barrier => RecordReply::Done,
        RecordOp::Shards(_) => RecordReply::Shards(Vec::new()),
        other => panic!("an import without shards does not ask {other:?}"),
    };
    ImportAnswer::Answered(RecordAnswer {
        position: LogPosition::default(),
        is_recovering: false,
        lacks_room: false,
        replies: Ok(request.ops.iter().map(reply).collect()),
    })
}

/// Calls `advance` with the answers to the import's last requests until it makes no more. Returns
/// the other commands, except those that only inform operators.
fn without_imports(
    mut advance: impl FnMut(Vec<(ImportTag, ImportAnswer)>) -> Vec<ControllerCommand>,
) -> Vec<ControllerCommand> {
    let (mut commands, mut asked) = (Vec::new(), Vec::new());
    loop {
        for command in advance(std::mem::take(&mut asked)) {
            match command {
                ControllerCommand::Import(_, request) => {
                    asked.push((request.tag, no_records(&request.request)));
                }
                ControllerCommand::Log(_) | ControllerCommand::ShowProgress(_) => {}
                command => commands.push(command),
            }
        }
        if asked.is_empty() {
            return commands;
        }
    }
}
