//! The size of the log has a bound.

use std::os::unix::fs::MetadataExt;

use quorate_protocol::id::Epoch;
use quorate_protocol::lease::{OpKind, SaveLabel, State};

use super::region::{
    Region, TIMEOUT, acceptor, claim, fast_timing, op, resource, wait_until_caught_up,
};

const ENTRIES: u64 = 160;
const ENTRY_BYTES: u64 = 1_000_000;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn large_entries_do_not_fill_the_disk_even_while_a_voter_is_away() {
    write_without_a_voter(false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn large_entries_do_not_fill_the_disk_even_while_calls_to_a_voter_hang() {
    write_without_a_voter(true).await;
}

async fn write_without_a_voter(calls_hang: bool) {
    let mut region = Region::of_three(fast_timing()).await;
    let leader = region.leader().await;
    let away = region.name_of(&region.others(&leader)[0]);
    if calls_hang {
        region.network.cut(&region.name_of(&leader), &away);
    }
    region.stop(&away).await;
    leader.propose(vec![claim(1, "x")], TIMEOUT).await.unwrap();
    let state = State {
        shape: 0,
        bytes: vec![7; ENTRY_BYTES as usize].into(),
    };
    for version in 1..=ENTRIES {
        let epoch = Epoch(1);
        let save = OpKind::Save {
            resource: resource("x"),
            label: SaveLabel { epoch, version },
            state: Some(state.clone()),
        };
        // On a busy machine the leader may change.
        let ops = vec![op(1, save)];
        while region
            .leader()
            .await
            .propose(ops.clone(), TIMEOUT)
            .await
            .is_err()
        {}
    }
    for name in region.stores.keys() {
        let file = region.path(name).join("quorate.redb");
        let bytes = file.metadata().unwrap().blocks() * 512;
        assert!(
            bytes < ENTRIES * ENTRY_BYTES * 7 / 8,
            "{name}: {bytes} bytes"
        );
    }
    region.network.heal();
    let (back, leader) = (region.start(&away).await, region.leader().await);
    wait_until_caught_up(&back, &leader).await;
    assert!(acceptor(&back) == acceptor(&leader));
}
