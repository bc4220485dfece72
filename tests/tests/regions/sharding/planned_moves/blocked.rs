//! A handler that does not end keeps its lease on its node, and harms no other key.

use std::time::Duration;

use quorate::lifecycle::Shutdown;
use quorate::{CallError, Error};
use quorate_regions::ClusterBuilder;
use quorate_regions::keyed::ForgetError;
use quorate_regions::operating::{HandOffError, HandOffTarget};
use quorate_regions::testing::TestCluster;
use tests::three_regions::until;
use tests::{PATIENCE, simulate};

use super::{
    ACCOUNTS, Account, BANK, Events, TwoNodes, credit, long_leases, neighbours, place, program,
    within,
};

const IMPATIENT: Shutdown = Shutdown::After(Duration::from_millis(100));

#[tokio::test]
async fn a_shard_whose_key_does_not_yield_serves_its_other_keys_and_moves_when_the_key_has_ended() {
    let (nodes, [blocked, other]) = (TwoNodes::start(IMPATIENT).await, neighbours());
    let (account, before) = (nodes.account(&blocked), place(&nodes.account(&other)).await);
    credit(&account).await;
    let blocker = nodes.events.blocker();
    account.block().cast().expect("it is accepted");
    nodes.events.until(&format!("{blocked} blocks")).await;
    let meanwhile = async {
        nodes.events.until(&format!("{other} stops")).await;
        let accounts = nodes.cluster.node("east", 0).keyed(ACCOUNTS);
        let forgotten = accounts.forget(&blocked).await;
        let is_refused = |why: &str| why.contains("a handler or a hook does not end");
        assert!(
            matches!(&forgotten, Err(ForgetError::Store(why)) if is_refused(why)),
            "{forgotten:?}"
        );
        let called = account.place().timeout(PATIENCE).await;
        assert!(
            matches!(&called, Err(CallError::Exited(why)) if is_refused(&why.to_string())),
            "{called:?}"
        );
        assert_eq!(place(&nodes.account(&other)).await, before);
        drop(blocker);
    };
    tokio::join!(nodes.drain(), meanwhile);
    assert_eq!(
        (credit(&account).await, &*place(&account).await.0),
        (2, "n1")
    );
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn children_run_again_beside_one_without_a_time_limit_and_none_loses_its_state() {
    simulate(async || {
        let (nodes, [slow, other]) = (TwoNodes::start(Shutdown::Infinity).await, neighbours());
        let children = [nodes.child(&slow).await, nodes.child(&other).await];
        for child in &children {
            credit(child).await;
        }
        children[0].wait().cast().expect("it is accepted");
        nodes.events.until(&format!("child {slow} waits")).await;
        let meanwhile = async {
            let (start, seen) = (format!("child {other} starts"), &nodes.events.seen);
            let starts = || seen.borrow().iter().filter(|it| **it == start).count();
            until("a start without a call", async || {
                (starts() == 2).then_some(())
            })
            .await;
            assert_eq!(place(&children[1]).await.0, "n0");
            nodes.events.note("go");
        };
        tokio::join!(nodes.drain(), meanwhile);
        for child in &children {
            assert_eq!((credit(child).await, &*place(child).await.0), (2, "n1"));
        }
    });
}

#[tokio::test]
async fn a_singleton_that_does_not_yield_keeps_its_lease_and_the_hand_off_and_the_status_say_so() {
    let (events, regions) = (Events::default(), [("east", 1), ("south", 1), ("west", 1)]);
    let shared = events.clone();
    let program = move |node: ClusterBuilder| {
        let region = node.config().node.region.to_string();
        let spec = Account::spec("bank".to_owned(), region, shared.clone());
        node.singleton(BANK, spec.shutdown(IMPATIENT))
    };
    let cluster = TestCluster::start_with(&regions, long_leases, program).await;
    let cluster = cluster.expect("it starts");
    cluster.settle().await.expect("it settles");
    let (south, blocker) = (cluster.node("south", 0).cluster(), events.blocker());
    let bank = south.singleton(BANK);
    let (region, epoch) = place(&bank).await;
    bank.block().cast().expect("it is accepted");
    events.until("bank blocks").await;
    let target = if region == "west" { "east" } else { "west" };
    let target = HandOffTarget::Region(target.parse().expect("a name"));
    let handed = within("the hand-off", south.hand_off("bank", target)).await;
    assert_eq!(handed, Err(HandOffError::Stuck));
    let status = until("the problem", async || {
        let status = south.status().await?;
        let mut problems = status.members.iter().flat_map(|it| &it.problems);
        problems
            .any(|it| it.starts_with("global/bank") && it.contains("does not end"))
            .then_some(status)
    });
    let holder = status.await.singletons.remove(0).holder;
    assert_eq!(holder.map(|it| it.epoch.0), epoch);
    drop(blocker);
    assert!(place(&bank).await.1 > epoch);
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_node_leaves_although_a_key_does_not_yield_and_stops_the_other_keys_in_order() {
    let (events, [blocked, other]) = (Events::default(), neighbours());
    let cluster = TestCluster::start_with(&[("east", 1)], long_leases, program(&events, IMPATIENT));
    let (cluster, _blocker) = (cluster.await.expect("it starts"), events.blocker());
    let node = cluster.node("east", 0);
    credit(&node.keyed(ACCOUNTS).get(&other)).await;
    let account = node.keyed(ACCOUNTS).get(&blocked);
    account.block().cast().expect("it is accepted");
    events.until(&format!("{blocked} blocks")).await;
    let left = within("the node's end", node.leave()).await;
    assert!(matches!(left, Err(Error::Stuck(_))), "{left:?}");
    events.until(&format!("{other} stops")).await;
}
