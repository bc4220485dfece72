//! How a node reacts to the attempts and groups of other nodes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_protocol::formation::{
    Command, DiskId, FormationProblem, FormationRequest, FormationSettings, FormationState,
    FormedGroup, Identity, NodeStatus,
};
use quorate_protocol::id::{RaftGroupId, RaftId};

use super::node::{Node, contacts, free, identity, name, promise, promised, remembers, voters};

#[test]
fn a_node_without_the_lowest_name_waits_for_the_candidate() {
    let mut node = Node::new(
        FormationSettings::automatic(3),
        "b",
        FormationState::default(),
    );
    node.show(&["a", "b", "c"]);
    for _ in 0..30 {
        node.hear_all_free(&["a", "b", "c"]);
        node.wait(500);
    }
    assert_eq!(node.formation.status(), free("b"));

    let voters = ["a", "b", "c"].map(identity).into();
    let (commands, status) = node.asked_by(FormationRequest::Promise {
        attempt: promise("a", 5),
        voters,
    });
    assert_eq!(
        remembers(&commands).and_then(|state| state.promised.clone()),
        Some(promise("a", 5))
    );
    assert_eq!(status.promised, Some(promise("a", 5)));
}

#[test]
fn a_node_promises_itself_once_and_keeps_it_across_a_restart() {
    let voters: BTreeSet<_> = ["a", "b", "c"].map(identity).into();
    let state = FormationState {
        promised: Some(promise("a", 5)),
        formed: None,
    };
    let mut node = Node::new(FormationSettings::automatic(3), "c", state);
    let (commands, status) = node.asked_by(FormationRequest::Promise {
        attempt: promise("b", 6),
        voters,
    });
    assert_eq!(commands, []);
    assert_eq!(status.promised, Some(promise("a", 5)));
}

#[test]
fn a_promise_ends_only_after_a_newer_answer_of_a_candidate_that_gave_up() {
    let voters: BTreeSet<_> = ["a", "b", "c"].map(identity).into();
    let mut node = Node::new(
        FormationSettings::automatic(3),
        "c",
        FormationState::default(),
    );
    node.show(&["a", "b", "c"]);
    let before = node.asked["a:1"];
    node.asked_by(FormationRequest::Promise {
        attempt: promise("a", 5),
        voters,
    });
    // An answer from before the promise arrives late. It says nothing about the attempt.
    node.formation
        .handle_response(node.now, "a:1", before, free("a"));
    assert_eq!(node.commands(), []);
    node.wait(500);
    assert_eq!(
        node.hear("b", free("b")),
        [],
        "what others say is nothing either"
    );
    assert_eq!(
        node.hear("a", promised("a", &promise("a", 5))),
        [],
        "the candidate stands by it"
    );
    node.wait(500);
    assert_eq!(
        node.hear("a", free("a")),
        [Command::Persist(FormationState::default())]
    );
}

#[test]
fn a_promise_to_a_node_whose_disk_was_wiped_ends() {
    let state = FormationState {
        promised: Some(promise("a", 5)),
        formed: None,
    };
    let mut node = Node::new(FormationSettings::automatic(3), "c", state);
    node.show(&["a", "b", "c"]);
    let wiped = NodeStatus {
        identity: Identity {
            name: name("a"),
            disk: DiskId(1),
        },
        ..free("a")
    };
    assert_eq!(
        node.hear("a", wiped),
        [Command::Persist(FormationState::default())]
    );
}

#[test]
fn a_silent_candidate_is_reported() {
    let state = FormationState {
        promised: Some(promise("a", 5)),
        formed: None,
    };
    let mut node = Node::new(FormationSettings::automatic(3), "c", state);
    node.show(&["a", "b", "c"]);
    let mut said = Vec::new();
    for _ in 0..30 {
        said.append(&mut node.hear_all_free(&["b", "c"]));
        said.append(&mut node.wait(500));
    }
    assert_eq!(
        said,
        [Command::Report(FormationProblem::CandidateSilent {
            candidate: name("a")
        })]
    );
}

#[test]
fn a_promised_node_commits_to_its_own_replica_id_only() {
    let formed = |id| FormedGroup {
        group: RaftGroupId(5),
        id: RaftId::initial(id),
        voters: voters(&["a", "b", "c"]),
    };
    let state = FormationState {
        promised: Some(promise("a", 5)),
        formed: None,
    };
    let mut node = Node::new(FormationSettings::automatic(3), "c", state);
    let strange = FormedGroup {
        group: RaftGroupId(6),
        ..formed(2)
    };
    for wrong in [strange, formed(1)] {
        assert_eq!(node.asked_by(FormationRequest::Commit(wrong)).0, []);
    }
    let (commands, status) = node.asked_by(FormationRequest::Commit(formed(2)));
    let state = FormationState {
        promised: None,
        formed: Some(formed(2)),
    };
    assert_eq!(
        commands,
        [Command::Persist(state), Command::Start(formed(2))]
    );
    assert_eq!(status.formed, Some(RaftGroupId(5)));
    assert_eq!(
        formed(2).bootstrap_voters(),
        None,
        "the first voter begins the group"
    );
}

#[test]
fn a_formed_node_that_restarts_starts_its_replica_and_never_forms_again() {
    let formed = FormedGroup {
        group: RaftGroupId(5),
        id: RaftId::initial(0),
        voters: voters(&["a", "b", "c"]),
    };
    let state = FormationState {
        promised: None,
        formed: Some(formed.clone()),
    };
    let mut node = Node::new(FormationSettings::automatic(3), "a", state);
    assert_eq!(node.commands(), [Command::Start(formed)]);
    node.show(&["a", "b", "c"]);
    for _ in 0..30 {
        node.hear_all_free(&["a", "b", "c"]);
        assert_eq!(node.wait(500), []);
    }
    let voters = ["a", "b", "c"].map(identity).into();
    assert_eq!(
        node.asked_by(FormationRequest::Promise {
            attempt: promise("b", 6),
            voters
        })
        .0,
        []
    );
}

#[test]
fn a_node_that_finds_a_group_joins_it() {
    let mut node = Node::new(
        FormationSettings::automatic(3),
        "d",
        FormationState::default(),
    );
    node.show(&["a", "b", "c", "d"]);
    let member = |text| NodeStatus {
        formed: Some(RaftGroupId(5)),
        ..free(text)
    };
    node.hear("a", member("a"));
    node.hear("b", member("b"));
    let join = Command::Join {
        group: RaftGroupId(5),
        contacts: contacts(&["a", "b"]),
    };
    assert_eq!(node.wait(500), [join]);
    node.hear("a", member("a"));
    assert_eq!(node.wait(500), [], "once in a while");

    node.formation
        .handle_joined(node.now, RaftGroupId(5), RaftId(77));
    let formed = FormedGroup {
        group: RaftGroupId(5),
        id: RaftId(77),
        voters: BTreeMap::new(),
    };
    let state = FormationState {
        promised: None,
        formed: Some(formed.clone()),
    };
    assert_eq!(
        node.commands(),
        [Command::Persist(state), Command::Start(formed)]
    );
}

#[test]
fn two_groups_of_one_region_are_reported_and_none_is_joined() {
    let mut node = Node::new(
        FormationSettings::automatic(3),
        "d",
        FormationState::default(),
    );
    node.show(&["a", "b"]);
    node.hear(
        "a",
        NodeStatus {
            formed: Some(RaftGroupId(5)),
            ..free("a")
        },
    );
    node.hear(
        "b",
        NodeStatus {
            formed: Some(RaftGroupId(6)),
            ..free("b")
        },
    );
    let problem = FormationProblem::TwoGroups {
        one: RaftGroupId(5),
        other: RaftGroupId(6),
        contact: "b:1".into(),
    };
    assert_eq!(node.wait(500), [Command::Report(problem)]);
    node.hear(
        "a",
        NodeStatus {
            formed: Some(RaftGroupId(5)),
            ..free("a")
        },
    );
    node.hear(
        "b",
        NodeStatus {
            formed: Some(RaftGroupId(6)),
            ..free("b")
        },
    );
    assert_eq!(node.wait(500), [], "said once");
}
