//! Tests that the controller keeps no state from a replica that it has discarded.

use std::time::Duration;

use crate::controller::Role;
use crate::id::{Ballot, ConfigVersion, ProcessId, RaftGroupId, StartId, StoreGeneration};
use crate::lease::{Binding, Drift, Op, OpKind, RegionSet};

use super::*;

const TERM: Duration = Duration::from_secs(10);

fn controller() -> RegionController {
    let settings = ControllerSettings {
        node: RaftNode {
            name: "n0".parse().unwrap(),
            address: String::new(),
        },
        formation: FormationSettings::automatic(1),
        keeps_records: true,
        is_dual_stack: false,
        election_max: TERM,
        cluster: ClusterSettings {
            process: ProcessId(1),
            region: "east".parse().unwrap(),
            regions: ["east".parse().unwrap()].into(),
            lost_group: None,
            first_version: ConfigVersion::FIRST,
            drift: Drift::DEFAULT,
            term_max: TERM,
            poll_interval: TERM,
        },
    };
    let start = FormationStart {
        disk: DiskId(1),
        state: FormationState::default(),
        seed: 1,
    };
    RegionController::new(Time::default(), settings, start)
}

/// Returns a region whose highest known ballot is `highest`, and whose recovery began in its first
/// log entry.
fn recovering(group: RaftGroupId, highest: Ballot) -> Acceptor {
    let region: RegionName = "east".parse().unwrap();
    let config = RegionSet::local(region.clone(), group, Drift::DEFAULT, TERM);
    let (binding, process) = (
        Binding {
            config: config.version,
            group,
        },
        ProcessId(1),
    );
    let kinds = [
        OpKind::Form {
            region,
            config,
            generation: StoreGeneration(1),
        },
        OpKind::NoteBallot(highest),
        OpKind::Recover([StartId(1)].into()),
    ];
    let mut acceptor = Acceptor::default();
    acceptor.apply(
        1,
        &kinds.map(|kind| Op {
            binding,
            process,
            kind,
        }),
    );
    acceptor
}

#[test]
fn a_recovery_at_the_log_position_of_a_discarded_one_chooses_a_new_floor() {
    let (mut controller, mut now) = (controller(), Time::default());
    let replica = ReplicaView {
        raft_group: RaftGroupId(1),
        role: Role::Leader,
        is_led: true,
        is_contradicted: true,
        doubted: BTreeSet::new(),
    };
    for highest in [Ballot(1), Ballot(1 << 19)] {
        let acceptor = recovering(replica.raft_group, highest);
        let mut commands = (0..10).flat_map(|_| {
            now = now.after(TERM);
            controller
                .recovery
                .advance(now, &replica, &acceptor, 2 * TERM)
        });
        let floor = commands.find_map(|it| match it {
            ControllerCommand::Propose(Op {
                kind: OpKind::EndRecovery { floor, .. },
                ..
            }) => Some(floor),
            _ => None,
        });
        assert!(floor > Some(highest), "{floor:?} is not above {highest}");
        controller.discard_if_useless(now, &replica);
    }
}
