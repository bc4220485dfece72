//! Groups: the members on all nodes, as each node sees them.

#![expect(clippy::mutable_key_type, reason = "the hash of a ref never changes")]

use std::collections::{BTreeSet, HashSet};

use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::{GroupEvent, GroupEvents};
use tests::three_regions::{ONE_NODE_EACH, until};
use tests::{PATIENCE, simulate};

static WORKERS: GroupName<Worker> = GroupName::new("workers");

#[actor]
struct Worker {
    name: String,
    heard: u64,
}

#[actor]
impl Worker {
    #[init]
    fn new(name: String) -> Self {
        Self { name, heard: 0 }
    }

    pub fn name(&mut self) -> String {
        self.name.clone()
    }

    pub fn hear(&mut self) -> u64 {
        self.heard += 1;
        self.heard
    }
}

#[actor]
#[derive(Default)]
struct Stranger;

#[actor]
impl Stranger {}

async fn hire(node: &TestNode, name: &str) -> ActorRef<Worker> {
    let system = node.cluster().system().clone();
    let spec = Worker::spec(name.to_owned()).group(WORKERS);
    system.spawn(spec).await.expect("it starts")
}

async fn until_names(group: &Group<Worker>, expected: &[&str]) {
    until("the members", async || {
        let mut names = Vec::new();
        for member in group.each() {
            names.push(member.name().await.ok()?);
        }
        names.sort();
        (names == expected).then_some(())
    })
    .await;
}

/// Follows the events until so many members are known. A loss must be of a known member.
async fn follow(
    events: &mut GroupEvents<Worker>,
    known: &mut HashSet<ActorRef<Worker>>,
    count: usize,
) {
    while known.len() != count {
        match tokio::time::timeout(PATIENCE, events.next()).await {
            Ok(Some(GroupEvent::Joined(member))) => assert!(known.insert(member)),
            Ok(Some(GroupEvent::Left(member))) => assert!(known.remove(&member)),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn members_come_and_go_with_their_actors_their_nodes_and_the_network() {
    simulate(async || {
        let site = TestCluster::start(&ONE_NODE_EACH, |node| node)
            .await
            .unwrap();
        let [east, south, west] = ["east", "south", "west"].map(|it| site.node(it, 0));
        let group = east.group(WORKERS);
        let own = hire(east, "east").await;
        let (mut events, mut known) = (group.events(), HashSet::new());
        let (brief, crashing) = (hire(south, "brief").await, hire(south, "south").await);
        hire(west, "west").await;
        let system = south.cluster().system().clone();
        let stranger = Stranger::spec().group(GroupName::new("workers"));
        system.spawn(stranger).await.unwrap();
        follow(&mut events, &mut known, 4).await;
        assert!(known.contains(&own));

        ActorRef::kill(&crashing);
        system.terminate(&brief).await;
        until_names(&group, &["east", "south", "west"]).await;
        assert_eq!(group.cast_all(|it| it.hear()), 3);
        for member in group.each() {
            assert_eq!(member.hear().await, Ok(2));
        }

        site.cut("west");
        follow(&mut events, &mut known, 2).await;
        hire(west, "west too").await;
        site.heal();
        until_names(&group, &["east", "south", "west", "west too"]).await;
        follow(&mut events, &mut known, 4).await;

        drop(system);
        south.restart().await.unwrap();
        until_names(&south.group(WORKERS), &["east", "west", "west too"]).await;
        follow(&mut events, &mut known, 3).await;
        east.leave().await.unwrap();
        assert!(events.next().await.is_none());
        until_names(&west.group(WORKERS), &["west", "west too"]).await;
    });
}

#[test]
fn any_member_is_of_the_nearest_region_and_a_call_waits_for_one() {
    simulate(async || {
        let regions = [("east", 2), ("south", 1), ("west", 1)];
        let site = TestCluster::start(&regions, |node| node).await.unwrap();
        let [caller, neighbour] = [0, 1].map(|it| site.node("east", it));
        let group = caller.group(WORKERS);
        let any = group.any();
        assert!(group.is_empty() && any.hear().cast().is_err());
        let (name, _) = tokio::join!(
            any.name().timeout(PATIENCE),
            hire(site.node("west", 0), "far")
        );
        assert_eq!(name.as_deref(), Ok("far"));

        let own = hire(caller, "own").await;
        hire(neighbour, "near").await;
        until_names(&group, &["far", "near", "own"]).await;
        let mut chosen = BTreeSet::new();
        for _ in 0..64 {
            chosen.insert(group.any().name().timeout(PATIENCE).await.unwrap());
        }
        assert_eq!(Vec::from_iter(chosen), ["near", "own"]);

        let kept: Vec<_> = (0..16).map(|_| group.any()).collect();
        let system = caller.cluster().system().clone();
        system.terminate(&own).await;
        neighbour.leave().await.unwrap();
        until_names(&group, &["far"]).await;
        for any in kept {
            assert_eq!(
                until("a member", async || any.name().await.ok()).await,
                "far"
            );
        }
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn thousands_of_members_that_come_and_go_leave_the_right_view() {
    simulate(async || {
        let site = TestCluster::start(&[("solo", 2)], |node| node)
            .await
            .unwrap();
        let [near, far] = [0, 1].map(|it| site.node("solo", it));
        let (group, system) = (near.group(WORKERS), far.cluster().system().clone());
        let (mut slow, mut known) = (group.events(), HashSet::new());
        let mut staying = Vec::new();
        for number in 0..4_500 {
            let name = format!("{number:04}");
            let worker = hire(far, &name).await;
            if number % 3 == 0 {
                staying.push(name);
            } else {
                system.terminate(&worker).await;
            }
        }
        until_names(
            &group,
            &staying.iter().map(String::as_str).collect::<Vec<_>>(),
        )
        .await;
        follow(&mut slow, &mut known, staying.len()).await;
        assert_eq!(known, HashSet::from_iter(group.each()));
    });
}

#[test]
fn the_program_of_a_node_spawns_its_members_at_each_start() {
    simulate(async || {
        static FIRST: Name<Worker> = Name::new("first");
        let spec = || Worker::spec("own".to_owned()).group(WORKERS);
        let program = move |node: ClusterBuilder| node.spawn(spec().name(FIRST)).spawn(spec());
        let site = TestCluster::start(&[("solo", 1)], program).await.unwrap();
        let node = site.node("solo", 0);
        let twice = move |node| program(node).spawn(spec().name(FIRST));
        let error = node.restart_with(twice).await.unwrap_err().to_string();
        assert!(
            error.contains("an actor of the program did not start"),
            "{error}"
        );
        node.restart_with(program).await.unwrap();
        assert_eq!(node.group(WORKERS).len(), 2);
    });
}
