//! L20: a name has one scope in all regions, whatever the nodes' files say.

use std::time::Duration;

use quorate_protocol::id::{RegionName, ResourceId, ResourceName, SingletonScope};
use quorate_protocol::lease::{
    Acceptor, Answer, AttemptResult, Binding, Candidate, CandidateCommand, NameScope, Op, OpKind,
    Outcome, Refusal, Reply, RequestKind,
};
use quorate_protocol::mutations::Mutation;

use super::super::scenario::{Link, Scenario, ScriptedProcess, TIMING, global};

use Link::{Cut, Open};
use SingletonScope::{Global, Regional};

fn name() -> ResourceName {
    ResourceName::new("billing").unwrap()
}

fn regional(region: &str) -> ResourceId {
    ResourceId::regional(RegionName::new(region).unwrap(), name())
}

fn request(
    scenario: &mut Scenario,
    process: &mut ScriptedProcess,
    at: usize,
    kind: RequestKind,
) -> Reply {
    let request = process.holder.request(&scenario.name(at), kind).unwrap();
    let Answer { reply, .. } = scenario.exchange(at, &request);
    reply
}

fn name_scope(kind: SingletonScope, chosen: bool) -> Reply {
    Reply::Outcome(Outcome::NameScope(NameScope { kind, chosen }))
}

fn known(scenario: &Scenario) -> [Option<(SingletonScope, bool)>; 3] {
    [0, 1, 2].map(|at| {
        let name_scope = scenario.acceptor(at).name_scope(&name());
        name_scope.map(|it| (it.kind, it.chosen))
    })
}

#[test]
fn l20_a_scope_is_written_once() {
    let mut scenario = Scenario::new(None);
    let mut node = scenario.process(1, [Open; 3]);
    assert_eq!(
        request(
            &mut scenario,
            &mut node,
            0,
            RequestKind::DeclareScope(name(), Regional)
        ),
        name_scope(Regional, false)
    );
    for _ in 0..2 {
        let answer = request(
            &mut scenario,
            &mut node,
            0,
            RequestKind::DeclareScope(name(), Global),
        );
        assert_eq!(answer, name_scope(Regional, false));
    }
    let (resource, ballot) = (
        global("billing"),
        scenario.acceptor(0).promised(&global("billing")).next(),
    );
    assert_eq!(
        request(
            &mut scenario,
            &mut node,
            0,
            RequestKind::Prepare { resource, ballot }
        ),
        Reply::Outcome(Outcome::Refused(Refusal::ScopeConflict(Regional)))
    );
    // A region that lost a race learns the majority's scope. A chosen scope stays.
    assert_eq!(
        request(
            &mut scenario,
            &mut node,
            0,
            RequestKind::LearnScope(name(), Global)
        ),
        name_scope(Global, true)
    );
    assert_eq!(
        request(
            &mut scenario,
            &mut node,
            0,
            RequestKind::LearnScope(name(), Regional)
        ),
        Reply::Outcome(Outcome::Refused(Refusal::ScopeConflict(Global)))
    );
}

#[test]
fn l20_a_name_that_is_global_in_a_majority_is_never_held_regionally() {
    let play = |mutation| {
        let mut scenario = Scenario::new(mutation);
        let mut everywhere = scenario.process(1, [Open, Open, Cut]);
        assert!(scenario.attempt(&mut everywhere, &global("billing")));
        let mut here = scenario.process(2, [Open; 3]);
        let won = scenario.attempt(&mut here, &regional("c"));
        (scenario, everywhere, won)
    };
    let (mut scenario, mut everywhere, won) = play(None);
    assert!(!won);
    let global = Some((Global, false));
    assert_eq!(known(&scenario), [global, global, Some((Regional, false))]);
    // Region c recorded the scope that lost. The valid lease proves that a majority has the other
    // one, so region c learns it and grants the lease too.
    everywhere.links = [Open; 3];
    scenario.pass(30, &mut [&mut everywhere]);
    assert_eq!(known(&scenario), [global, global, Some((Global, true))]);
    assert!(
        scenario
            .acceptor(2)
            .grant(&super::super::scenario::global("billing"))
            .is_some()
    );

    assert!(play(Some(Mutation::ScopeIsRewritten)).2);
}

#[test]
fn l20_a_name_that_is_regional_in_a_majority_is_never_held_globally() {
    let mut scenario = Scenario::new(None);
    let mut here = scenario.process(1, [Open, Open, Cut]);
    assert!(scenario.attempt(&mut here, &regional("a")));
    let mut everywhere = scenario.process(2, [Open; 3]);
    assert!(!scenario.attempt(&mut everywhere, &global("billing")));
    assert_eq!(
        known(&scenario),
        [Some((Regional, true)), Some((Regional, false)), None]
    );
    // Each region has an instance of its own.
    let mut there = scenario.process(3, [Open; 3]);
    assert!(scenario.attempt(&mut there, &regional("c")));
}

#[test]
fn l20_only_the_first_claim_of_a_regional_name_needs_a_majority_of_regions() {
    let mut scenario = Scenario::new(None);
    let mut node = scenario.process(1, [Open, Cut, Cut]);
    assert!(!scenario.attempt(&mut node, &regional("a")));
    node.links = [Open, Cut, Open];
    assert!(scenario.attempt(&mut node, &regional("a")));
    scenario.pass(50, &mut []);
    scenario.settle(&mut node);

    let mut restarted = scenario.process(2, [Open, Cut, Cut]);
    assert!(scenario.attempt(&mut restarted, &regional("a")));
}

#[test]
fn l20_a_region_that_lost_a_race_takes_the_scope_of_the_majority() {
    let mut scenario = Scenario::new(None);
    let mut node = scenario.process(1, [Open; 3]);
    request(
        &mut scenario,
        &mut node,
        0,
        RequestKind::DeclareScope(name(), Global),
    );
    assert!(scenario.attempt(&mut node, &regional("a")));
    assert_eq!(known(&scenario)[0], Some((Regional, true)));
}

#[test]
fn l20_without_a_majority_for_a_scope_attempts_fail_and_report_the_conflict() {
    let mut scenario = Scenario::new(None);
    let mut node = scenario.process(1, [Open; 3]);
    request(
        &mut scenario,
        &mut node,
        0,
        RequestKind::DeclareScope(name(), Regional),
    );
    request(
        &mut scenario,
        &mut node,
        1,
        RequestKind::DeclareScope(name(), Global),
    );
    for (resource, other) in [(regional("a"), "b"), (global("billing"), "a")] {
        let mut candidate = Candidate::new(
            node.holder.process(),
            resource.clone(),
            TIMING,
            Duration::ZERO,
        );
        let used = node.holder.begin_attempt(scenario.now, &resource).unwrap();
        candidate.start(scenario.now, &scenario.config, used, 0);
        let lost = loop {
            match candidate.poll_command() {
                Some(CandidateCommand::Send { region, request }) if region.as_str() != "c" => {
                    let at = usize::from(region.as_str() == "b");
                    let answer = scenario.exchange(at, &request);
                    candidate.handle_answer(scenario.now, &region, answer);
                }
                Some(CandidateCommand::Send { .. }) => {}
                Some(CandidateCommand::Finished(AttemptResult::Lost(lost))) => break lost,
                Some(CandidateCommand::Finished(AttemptResult::Won(won))) => panic!("{won:?}"),
                None => {
                    scenario.now = candidate.next_deadline().unwrap().max(scenario.now);
                    candidate.handle_timeout(scenario.now);
                }
            }
        };
        let scope_conflicts: Vec<_> = lost
            .scope_conflicts
            .iter()
            .map(RegionName::as_str)
            .collect();
        assert_eq!(scope_conflicts, [other]);
    }
}

#[test]
fn l20_removing_a_resource_frees_its_name() {
    let mut scenario = Scenario::new(None);
    let mut node = scenario.process(1, [Open; 3]);
    let billing = global("billing");
    assert!(scenario.attempt(&mut node, &billing));
    // The scope is deleted together with the grant, not before.
    request(
        &mut scenario,
        &mut node,
        0,
        RequestKind::Remove(billing.clone()),
    );
    assert_eq!(known(&scenario)[0], Some((Global, false)));
    let epoch = node.holder.validity(&billing).unwrap().epoch;
    node.holder.release(scenario.now, &billing, epoch);
    scenario.pass(1, &mut [&mut node]);
    assert_eq!(
        known(&scenario),
        [None, Some((Global, false)), Some((Global, false))]
    );
    // Removing a resource with the same name and another scope does not delete it.
    request(
        &mut scenario,
        &mut node,
        1,
        RequestKind::Remove(regional("b")),
    );
    assert_eq!(known(&scenario)[1], Some((Global, false)));
    request(&mut scenario, &mut node, 1, RequestKind::Remove(billing));
    assert_eq!(known(&scenario)[1], None);
}

#[test]
fn l20_scopes_need_the_common_configuration() {
    let mut acceptor = Acceptor::default();
    let scenario = Scenario::new(None);
    let (region, group) = scenario.config.regions.iter().next().unwrap();
    let own = quorate_protocol::lease::RegionSet::local(
        region.clone(),
        *group,
        scenario.config.drift,
        scenario.config.term_max,
    );
    let binding = Binding {
        config: own.version,
        group: *group,
    };
    let generation = quorate_protocol::id::StoreGeneration(1);
    let kinds = [
        OpKind::Form {
            region: region.clone(),
            config: own,
            generation,
        },
        OpKind::DeclareScope(name(), Regional),
        OpKind::LearnScope(name(), Regional),
    ];
    let process = quorate_protocol::id::ProcessId(1);
    let outcomes = acceptor.apply(
        1,
        &kinds.map(|kind| Op {
            binding,
            process,
            kind,
        }),
    );
    let inactive = Outcome::Refused(Refusal::NoCommonConfig);
    assert_eq!(outcomes[1..], [inactive.clone(), inactive]);
}
