//! Disks that go back in time: the group notices it, and no promise is made twice (L26).

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use quorate_protocol::id::{Ballot, NodeName, ResourceId, ResourceName};
use quorate_protocol::lease::{OpKind, Outcome, Refusal, Reply, Request, RequestKind, Seq};
use quorate_protocol::records::RecordRequest;
use quorate_regions::replica::{DataDir, ProposeError, Replica};

use super::region::{
    GROUP, Region, TIMEOUT, acceptor, binding, claim, east, fast_timing, node, op, owner, resource,
    wait_until_caught_up, within_timeout,
};
use quorate_protocol::id::ProcessId;

/// Returns a request for the promise of a regional singleton.
fn prepare() -> Request {
    let name = ResourceName::new("till").unwrap();
    Request {
        binding: binding(),
        process: ProcessId(1),
        seq: Seq(1),
        kind: RequestKind::Prepare {
            resource: ResourceId::regional(east(), name),
            ballot: Ballot(5),
        },
    }
}

fn copy_file(from: &Path, to: &Path) {
    std::fs::copy(from, to).unwrap();
}

/// Runs `change` while the replica of `name` is stopped, and starts the replica again.
async fn restart(region: &mut Region, name: &NodeName, change: impl FnOnce(&Path)) -> Replica {
    region.stop(name).await;
    change(&region.path(name).join("quorate.redb"));
    region.start(name).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_was_only_restarted_raises_no_doubt() {
    let mut region = Region::of_three(fast_timing()).await;
    for name in ["a", "b", "c"].map(node) {
        restart(&mut region, &name, |_| {}).await;
    }
    let leader = region.leader().await;
    assert_eq!(leader.doubted_starts(), BTreeSet::new());
    leader.handle_request(&prepare(), TIMEOUT).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_that_lost_an_entry_notices_it_before_it_promises_anything() {
    let mut region = Region::of_three(fast_timing()).await;
    let [a, b, c] = ["a", "b", "c"].map(node);
    let home = tempfile::tempdir().unwrap();
    let copy = home.path().join("copy");
    restart(&mut region, &b, |file| copy_file(file, &copy)).await;

    // The entry is on the disks of a and b, and b's disk goes back. So c and b can elect a leader
    // that has never heard of it.
    region.stop(&c).await;
    let leader = region.leader().await;
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    let (on_a, on_b) = (region.stores[&a].clone(), region.stores[&b].clone());
    wait_until_caught_up(&on_a, &leader).await;
    wait_until_caught_up(&on_b, &leader).await;
    region.network.isolate(&a);
    region.network.cut(&a, &c);
    region.network.cut(&c, &a);
    restart(&mut region, &b, |file| copy_file(&copy, file)).await;
    region.start(&c).await;
    let stores = vec![region.stores[&b].clone(), region.stores[&c].clone()];
    let leader = Region::leader_of(stores).await;
    assert!(
        acceptor(&leader).grant(&resource("x")).is_none(),
        "the entry is lost"
    );
    assert!(leader.status().term > 1 << 20, "above the lost terms");
    let refused = leader.handle_request(&prepare(), TIMEOUT).await;
    assert_eq!(refused, Err(ProposeError::Doubtful));
    let probe = RecordRequest {
        binding: binding(),
        ops: Vec::new(),
    };
    let refused = leader.handle_records(probe, TIMEOUT).await;
    assert_eq!(refused, Err(ProposeError::Doubtful));

    // Once the region has begun to recover, it answers, but still promises nothing.
    let recover = op(1, OpKind::Recover(leader.doubted_starts()));
    leader.propose(vec![recover], TIMEOUT).await.unwrap();
    assert_eq!(leader.doubted_starts(), BTreeSet::new());
    let answer = leader.handle_request(&prepare(), TIMEOUT).await.unwrap();
    assert!(
        matches!(
            answer.reply,
            Reply::Outcome(Outcome::Refused(Refusal::Recovering { .. }))
        ),
        "{answer:?}"
    );

    // Replica a has applied the lost entry. It notices that the group lacks it, and begins anew.
    region.network.heal();
    leader.propose(vec![claim(2, "y")], TIMEOUT).await.unwrap();
    within_timeout("the contradiction", async {
        while !on_a.is_contradicted() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    let dir = on_a.discard().await.unwrap();
    assert_eq!(dir.formation_state().formed, None);
    dir.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_copy_of_a_disk_is_doubted_until_it_is_proved() {
    let mut region = Region::of_three(fast_timing()).await;
    let name = node("a");
    let home = tempfile::tempdir().unwrap();
    let copy = home.path().join("copy");
    restart(&mut region, &name, |file| copy_file(file, &copy)).await;
    let leader = region.leader().await;
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    wait_until_caught_up(&region.stores[&name].clone(), &leader).await;
    region.stop(&name).await;
    let file = region.path(&name).join("quorate.redb");
    copy_file(&copy, &file);

    let open = || DataDir::open(region.path(&name), owner(&name)).unwrap();
    for _ in 0..2 {
        let dir = open();
        assert!(dir.doubted_start().is_some(), "a restart proves nothing");
        dir.close().await;
    }
    let mut dir = open();
    dir.prove();
    dir.save_formation(dir.formation_state().clone())
        .await
        .unwrap();
    dir.close().await;
    let dir = open();
    assert_eq!(dir.doubted_start(), None);
    dir.close().await;
    assert_eq!(leader.group(), GROUP);
}

#[tokio::test]
async fn the_next_process_of_a_directory_learns_which_one_is_dead() {
    let home = tempfile::tempdir().unwrap();
    let name = node("a");
    let open = |process| DataDir::open_as(ProcessId(process), home.path(), owner(&name)).unwrap();
    let first = open(7);
    let mark = Path::new("/dev/shm").join(format!("quorate-{}", first.disk()));
    let marked = std::fs::read(&mark).unwrap();
    first.close().await;
    let second = open(8);
    assert_eq!(second.dead_process(), None, "it may still run");
    second.close().await;

    // A process that is killed leaves its mark as it was.
    std::fs::write(&mark, marked).unwrap();
    let mut third = open(9);
    assert_eq!(third.dead_process(), Some(ProcessId(7)));

    // So does a process that is killed between a commit and its mark.
    let marked = std::fs::read(&mark).unwrap();
    let formation = third.formation_state().clone();
    third.save_formation(formation).await.unwrap();
    third.close().await;
    std::fs::write(&mark, marked).unwrap();
    let after_commit = open(11);
    assert_eq!(after_commit.dead_process(), Some(ProcessId(9)));
    after_commit.close().await;

    // Another machine had the directory meanwhile. Its process may still run.
    std::fs::remove_file(mark).unwrap();
    let fourth = open(10);
    assert_eq!(fourth.dead_process(), None);
    fourth.close().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn a_voter_that_remembers_the_lost_time_does_not_undo_what_followed() {
    let mut region = Region::of_three(fast_timing()).await;
    let [a, b, c] = ["a", "b", "c"].map(node);
    let home = tempfile::tempdir().unwrap();
    let copy = |name: &NodeName| home.path().join(name.as_str());
    for name in [&a, &b] {
        restart(&mut region, name, |file| copy_file(file, &copy(name))).await;
    }
    // The lost time has a newer leader, whose entries all three voters have.
    let former = region.leader().await;
    former.hand_over_lead().await;
    let leader = Region::leader_of(region.others(&former)).await;
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    for store in region.others(&leader) {
        wait_until_caught_up(&store, &leader).await;
    }
    for name in [&a, &b, &c] {
        region.stop(name).await;
    }

    for name in [&a, &b] {
        copy_file(&copy(name), &region.path(name).join("quorate.redb"));
        region.start(name).await;
    }
    let leader = region.leader().await;
    let recover = op(1, OpKind::Recover(leader.doubted_starts()));
    let granted = leader.propose(vec![recover, claim(2, "x")], TIMEOUT).await;
    granted.unwrap();

    let returned = region.start(&c).await;
    within_timeout("an end of the lost time", async {
        loop {
            let holder = acceptor(&returned)
                .grant(&resource("x"))
                .map(|it| it.process);
            if returned.is_contradicted() || holder == Some(ProcessId(2)) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    for name in [&a, &b] {
        let grant = acceptor(&region.stores[name])
            .grant(&resource("x"))
            .copied();
        assert_eq!(grant.map(|it| it.process), Some(ProcessId(2)), "{name}");
    }
}
