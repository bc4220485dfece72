//! When a node becomes a candidate, and how its attempt ends.

use quorate_protocol::formation::{
    Command, DiskId, FormationProblem, FormationRequest, FormationSettings, FormationState,
    FormedGroup, Identity, NoAnswer, NodeStatus, Promise,
};
use quorate_protocol::id::{RaftGroupId, RaftId};

use super::node::{Node, free, identity, name, promise, promised, remembers, voters};

/// Returns the node with the lowest name of three, which has just become a candidate.
fn candidate() -> (Node, Promise) {
    let mut node = Node::new(
        FormationSettings::automatic(3),
        "a",
        FormationState::default(),
    );
    node.show(&["a", "b", "c"]);
    node.wait(4_800);
    assert_eq!(node.hear_all_free(&["a", "b", "c"]), []);
    let commands = node.wait(200);
    let promised = remembers(&commands)
        .and_then(|state| state.promised.clone())
        .expect("it promises itself");
    assert_eq!(promised.candidate, identity("a"));
    let asks = commands.iter().filter(|command| {
        matches!(
            command,
            Command::Send {
                request: FormationRequest::Promise { .. },
                ..
            }
        )
    });
    assert_eq!(asks.count(), 2, "both others are asked at once");
    (node, promised)
}

#[test]
fn the_node_with_the_lowest_name_forms_the_region_when_all_have_promised() {
    let (mut node, promise) = candidate();
    assert_eq!(node.hear("b", promised("b", &promise)), []);
    let commands = node.hear("c", promised("c", &promise));
    let formed = FormedGroup {
        group: promise.group,
        id: RaftId::initial(0),
        voters: voters(&["a", "b", "c"]),
    };
    let state = FormationState {
        promised: None,
        formed: Some(formed.clone()),
    };
    assert_eq!(
        commands[..2],
        [Command::Persist(state), Command::Start(formed.clone())]
    );
    let voters_max: Vec<_> = commands[2..]
        .iter()
        .map(|command| match command {
            Command::Send {
                contact,
                request: FormationRequest::Commit(formed),
                ..
            } => (contact.as_str(), formed.id),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(
        voters_max,
        [("b:1", RaftId::initial(1)), ("c:1", RaftId::initial(2))]
    );
    assert_eq!(
        formed.bootstrap_voters().map(|voters| voters.len()),
        Some(3)
    );
}

#[test]
fn no_node_becomes_a_candidate_before_the_stable_margin_has_passed() {
    let mut node = Node::new(
        FormationSettings::automatic(3),
        "a",
        FormationState::default(),
    );
    node.show(&["a", "b", "c"]);
    node.hear_all_free(&["a", "b", "c"]);
    node.wait(4_000);
    assert_eq!(node.hear_all_free(&["a", "b", "c"]), []);
    // A change of the contacts starts the margin again.
    node.show(&["a", "b", "d"]);
    node.wait(4_000);
    assert_eq!(node.hear_all_free(&["a", "b", "d"]), []);
    node.wait(900);
    assert_eq!(node.hear_all_free(&["a", "b", "d"]), []);
    node.wait(200);
    assert!(node.formation.status().promised.is_some());
}

#[test]
fn a_region_does_not_form_while_a_node_is_promised_or_formed() {
    let group = NodeStatus {
        formed: Some(RaftGroupId(9)),
        ..free("c")
    };
    let other = promised("c", &promise("b", 9));
    let same_name = NodeStatus {
        identity: Identity {
            name: name("b"),
            disk: DiskId(1),
        },
        ..free("c")
    };
    for (what, third) in [
        ("a group", Some(group)),
        ("a promise", Some(other)),
        ("one name", Some(same_name)),
        ("silence", None),
    ] {
        let mut node = Node::new(
            FormationSettings::automatic(3),
            "a",
            FormationState::default(),
        );
        node.show(&["a", "b", "c"]);
        for _ in 0..30 {
            node.hear_all_free(&["a", "b"]);
            if let Some(third) = &third {
                node.hear("c", third.clone());
            }
            node.wait(500);
            assert_eq!(node.formation.status(), free("a"), "{what}");
        }
    }
}

#[test]
fn neither_more_nor_fewer_contacts_than_voters_form_a_region() {
    for names in [&["a", "b"][..], &["a", "b", "c", "d"]] {
        let mut node = Node::new(
            FormationSettings::automatic(3),
            "a",
            FormationState::default(),
        );
        let mut said = node.show(names);
        for _ in 0..30 {
            said.append(&mut node.hear_all_free(names));
            said.append(&mut node.wait(500));
        }
        assert_eq!(node.formation.status(), free("a"));
        let too_many = Command::Report(FormationProblem::TooManyContacts {
            found: 4,
            voters: 3,
        });
        let said: Vec<_> = said
            .into_iter()
            .filter(|command| matches!(command, Command::Report(_)))
            .collect();
        assert_eq!(
            said,
            if names.len() > 3 {
                vec![too_many]
            } else {
                vec![]
            },
            "said once"
        );
    }
}

#[test]
fn a_program_of_another_region_is_reported_once_and_not_counted() {
    let mut node = Node::new(
        FormationSettings::automatic(3),
        "a",
        FormationState::default(),
    );
    let mut said = node.show(&["a", "b", "c", "x"]);
    for _ in 0..12 {
        let reason = NoAnswer::Stranger("it belongs to west".into());
        let seq = node.asked["x:1"];
        node.formation
            .handle_no_response(node.now, "x:1", seq, reason);
        said.append(&mut node.hear_all_free(&["a", "b", "c"]));
        said.append(&mut node.wait(500));
    }
    let reports = said.iter().filter_map(|command| match command {
        Command::Report(problem) => Some(problem.to_string()),
        _ => None,
    });
    let reports: Vec<_> = reports.collect();
    assert_eq!(reports.len(), 1, "{reports:?}");
    assert!(
        reports[0].contains("x:1") && reports[0].contains("it belongs to west"),
        "{reports:?}"
    );
    assert!(node.formation.status().promised.is_some(), "three are left");
}

#[test]
fn a_region_says_what_it_lacks() {
    let mut node = Node::new(
        FormationSettings::automatic(3),
        "a",
        FormationState::default(),
    );
    assert!(
        node.formation
            .missing(node.now)
            .contains("Discovery shows no node")
    );
    node.show(&["a", "b"]);
    node.hear_all_free(&["a"]);
    let reason = NoAnswer::Silent("connection refused".into());
    let seq = node.asked["b:1"];
    node.formation
        .handle_no_response(node.now, "b:1", seq, reason);
    let missing = node.formation.missing(node.now);
    for part in [
        "3 needed, 2 shown by discovery, 1 answering",
        "a:1 answers; b:1 does not answer: connection refused",
    ] {
        assert!(missing.contains(part), "{part}: {missing}");
    }

    let settings = FormationSettings::literal(["a", "b", "c"].map(name));
    let mut node = Node::new(settings, "a", FormationState::default());
    node.show(&["a"]);
    node.hear_all_free(&["a"]);
    let missing = node.formation.missing(node.now);
    assert!(missing.contains("b, c are missing"), "{missing}");
}

#[test]
fn nodes_that_may_not_form_a_region_wait_for_one_and_say_so() {
    for settings in [
        FormationSettings::automatic(3),
        FormationSettings::literal(["a", "b", "c"].map(name)),
    ] {
        let settings = FormationSettings {
            may_form: false,
            ..settings
        };
        let mut node = Node::new(settings, "a", FormationState::default());
        node.show(&["a", "b", "c"]);
        for _ in 0..20 {
            assert_eq!(node.hear_all_free(&["a", "b", "c"]), []);
            assert_eq!(node.wait(500), []);
        }
        let attempt = FormationRequest::Promise {
            attempt: promise("b", 7),
            voters: ["a", "b", "c"].map(identity).into(),
        };
        let (_, status) = node.asked_by(attempt);
        assert_eq!(status.promised, None);
        let missing = node.formation.missing(node.now);
        assert!(missing.contains("`quorate form`"), "{missing}");
    }
}

#[test]
fn named_voters_must_all_answer_and_need_no_stable_margin() {
    let settings = FormationSettings::literal(["b", "a"].map(name));
    let mut node = Node::new(settings.clone(), "a", FormationState::default());
    node.show(&["a", "b", "c"]);
    node.hear_all_free(&["a", "c"]);
    assert_eq!(node.formation.status(), free("a"));
    node.hear("b", free("b"));
    assert!(node.formation.status().promised.is_some(), "both answered");

    let mut outsider = Node::new(settings, "c", FormationState::default());
    let voters = ["a", "b", "c"].map(identity).into();
    let (commands, status) = outsider.asked_by(FormationRequest::Promise {
        attempt: promise("a", 5),
        voters,
    });
    assert_eq!(
        commands,
        [Command::Report(FormationProblem::VotersDiffer {
            candidate: name("a")
        })]
    );
    assert_eq!(status, free("c"));
}

#[test]
fn a_refused_attempt_never_forms_and_the_next_one_has_another_group() {
    let (mut node, first) = candidate();
    let commands = node.hear("b", promised("b", &promise("x", 5)));
    assert_eq!(remembers(&commands), Some(&FormationState::default()));
    // The last promise arrives too late.
    node.hear("c", promised("c", &first));
    assert_eq!(node.formation.formed(), None);
    let second = loop {
        node.wait(500);
        node.hear_all_free(&["a", "b", "c"]);
        if let Some(promise) = node.formation.status().promised {
            break promise;
        }
    };
    assert_ne!(second.group, first.group);
}

#[test]
fn an_attempt_that_is_not_answered_ends() {
    let (mut node, _) = candidate();
    for _ in 0..9 {
        node.wait(500);
        assert!(node.formation.status().promised.is_some());
    }
    assert!(remembers(&node.wait(500)).is_some_and(|state| state.promised.is_none()));
}

#[test]
fn a_candidate_that_restarts_gives_its_attempt_up() {
    let state = FormationState {
        promised: Some(promise("a", 5)),
        formed: None,
    };
    let mut node = Node::new(FormationSettings::automatic(3), "a", state);
    assert_eq!(
        node.commands(),
        [Command::Persist(FormationState::default())]
    );
}

#[test]
fn a_group_of_one_forms_alone() {
    let mut node = Node::new(
        FormationSettings::automatic(1),
        "a",
        FormationState::default(),
    );
    node.show(&["a"]);
    node.wait(4_800);
    node.hear_all_free(&["a"]);
    let commands = node.wait(300);
    assert!(
        commands
            .iter()
            .any(|command| matches!(command, Command::Start(_))),
        "{commands:?}"
    );
}

#[test]
fn a_silent_address_counts_as_a_node_unless_it_can_be_the_second_of_another() {
    let forms = |is_dual_stack, silent: &[&str]| {
        let mut node = Node::new(
            FormationSettings::automatic(1),
            "a",
            FormationState::default(),
        );
        node.formation.set_dual_stack(is_dual_stack);
        node.show(&[&["192.0.2.1"], silent].concat());
        node.wait(6_000);
        node.hear("192.0.2.1", free("a"));
        node.formation.formed().is_some()
    };
    assert!(forms(true, &["[2001:db8::1]"]));
    assert!(!forms(false, &["[2001:db8::1]"]));
    assert!(!forms(true, &["[2001:db8::1]", "[2001:db8::2]"]));
    assert!(!forms(true, &["192.0.2.2"]));
    assert!(!forms(true, &["b"]));
}
