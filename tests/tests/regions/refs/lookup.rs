//! Nodes and clients find the named actors of any node, and can use the refs that these pass on.

use quorate::prelude::*;
use quorate::remote::LookupError;
use quorate_regions::operating::{HandOffTarget, MemberStatus};
use quorate_regions::{ClientError, Cluster, FindError};
use tests::three_regions::{REGIONS, until};
use tests::{PATIENCE, simulate};

use crate::cluster::config_file;
use crate::singletons::counter::{COUNTER, Counter, program, start};

/// Returns the members as soon as this node knows all three. It hears of the others soon after its
/// start.
async fn known_members(node: &Cluster) -> Vec<MemberStatus> {
    until("three nodes are members", async || {
        let members = node.members().await;
        let reachable = members.iter().filter(|it| it.address.is_some()).count();
        (reachable == 3).then_some(members)
    })
    .await
}

#[test]
fn a_named_actor_of_any_node_is_found() {
    simulate(async || {
        let site = start(|node| node.follow(COUNTER)).await;
        let [east, west] = ["east", "west"].map(|region| site.node(region, 0).cluster());
        assert!(east.is_ready() && west.is_ready());
        let counter = west.system().spawn(Counter::spec().name(COUNTER)).await;
        counter
            .expect("the name is free")
            .add()
            .await
            .expect("it runs");

        let members = until("both list the same members", async || {
            let members = known_members(&east).await;
            (known_members(&west).await == members).then_some(members)
        })
        .await;
        let names: Vec<_> = members
            .iter()
            .map(|member| format!("{}/{}", member.region, member.node))
            .collect();
        assert_eq!(names, ["east/n0", "south/n0", "west/n0"]);

        for from in [&east, &west] {
            let counter = from.lookup(("west", "n0"), COUNTER).await;
            let total = counter.expect("west has the actor").add().await;
            assert!(total.expect("it runs").0 > 1);
            let missing = from.lookup(("east", "n0"), COUNTER).await;
            assert!(
                matches!(
                    missing,
                    Err(FindError::Lookup(LookupError::NotFound { .. }))
                ),
                "{missing:?}"
            );
        }
        let stranger = east.lookup(("west", "n9"), COUNTER).await;
        assert!(matches!(stranger, Err(FindError::NoMember(node)) if node == "west/n9"));
    });
}

/// Keeps refs for others.
#[actor]
#[derive(Default)]
pub struct Board {
    counters: Vec<ActorRef<Counter>>,
}

#[actor]
impl Board {
    /// Adds a ref.
    pub fn pin(&mut self, counter: ActorRef<Counter>) {
        self.counters.push(counter);
    }

    /// Returns all refs.
    pub fn counters(&mut self) -> Vec<ActorRef<Counter>> {
        self.counters.clone()
    }
}

static BOARD: Name<Board> = Name::new("board");

#[test]
fn a_ref_in_a_message_works_at_a_third_node_and_outside_of_the_cluster() {
    simulate(async || {
        let site = start(|node| node).await;
        let [east, south, west] = REGIONS.map(|region| site.node(region, 0).cluster());
        for node in [&east, &west, &south] {
            known_members(node).await;
        }

        let board = west.system().spawn(Board::spec().name(BOARD)).await;
        let counter = east.system().spawn(Counter::spec()).await;
        let (board, counter) = (board.expect("it starts"), counter.expect("it starts"));
        let from_east = east.lookup(("west", "n0"), BOARD).await;
        let pinned = from_east.expect("it is there").pin(counter.clone()).await;
        pinned.expect("the ref is read");

        let from_south = south.lookup(("west", "n0"), BOARD).await;
        let counters = from_south.expect("it is there").counters().await;
        let client = config_file::connect(site.node("east", 0)).await;
        let client = client.expect("three nodes answer");
        let from_client = client.lookup(("west", "n0"), BOARD).await;
        let seen_outside = from_client.expect("it is there").counters().await;
        for (total, counters) in [
            (1, counters),
            (2, seen_outside),
            (3, board.counters().await),
            (4, Ok(vec![counter])),
        ] {
            let counters = counters.expect("the refs are read");
            assert_eq!(counters[0].add().await, Ok((total, 0)));
        }
    });
}

#[test]
fn a_program_outside_follows_a_singleton_and_finds_named_actors() {
    simulate(async || {
        let site = start(program).await;
        site.settle().await.expect("it settles");
        let [east, south, west] = REGIONS.map(|region| site.node(region, 0));

        let client = config_file::connect(east).await;
        let client = client.expect("three nodes answer");
        let counter = client.singleton(COUNTER);
        let (total, first) = counter.add().timeout(PATIENCE).await.expect("it runs");
        assert_eq!(total, 1);
        let target = HandOffTarget::Region("west".parse().expect("a name"));
        let moved = east.cluster().hand_off("counter", target).await;
        moved.expect("west takes over");
        let (total, second) = counter
            .add()
            .timeout(PATIENCE)
            .await
            .expect("it runs again");
        assert!(
            total == 1 && second > first,
            "a new instance: {total}, {second}"
        );
        assert_eq!(client.members().await.len(), 3);
        let found = client.lookup(("west", "n0"), COUNTER).await;
        assert_eq!(
            found
                .expect("it runs there")
                .add()
                .await
                .map(|(total, _)| total),
            Ok(2)
        );

        for node in [west, south, east] {
            node.leave().await.expect("the node leaves");
        }
        let nobody = config_file::connect(east).await;
        assert!(matches!(nobody, Err(ClientError::NoNode(_))), "{nobody:?}");
    });
}
