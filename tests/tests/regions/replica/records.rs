//! Records in a region's store: checkpoints, snapshots, and a `records.redb` that does not fit.

use std::fs;
use std::ops::Range;

use quorate_protocol::id::Epoch;
use quorate_protocol::lease::State;
use quorate_protocol::records::{
    Order, Record, RecordOp, RecordReply, RecordRequest, ShardOp, ShardRead,
};
use quorate_regions::replica::{Admission, DataDir, OpenError, RaftTiming, Replica};

use super::group::join;
use super::region::{
    Region, TIMEOUT, binding, fast_timing, node, owner, raft_node, resource, wait_until_caught_up,
    within_timeout,
};

const KEYS: u64 = 40;

fn request(ops: Vec<RecordOp>) -> RecordRequest {
    RecordRequest {
        binding: binding(),
        ops,
    }
}

fn key(version: u64) -> String {
    format!("{:02}", version % KEYS)
}

/// Every seventh save deletes its key. All keys together fill two pages of a snapshot.
fn record(version: u64) -> Option<Record> {
    let bytes = vec![version as u8; 40_000].into();
    let state = Some(State {
        shape: version,
        bytes,
    });
    (!version.is_multiple_of(7)).then(|| Record {
        state,
        ..Record::default()
    })
}

async fn ask(region: &Region, op: RecordOp) -> RecordReply {
    within_timeout("an answer", async {
        // On a busy machine the leader may change.
        loop {
            let (leader, request) = (region.leader().await, request(vec![op.clone()]));
            if let Ok(answer) = leader.handle_records(request, TIMEOUT).await {
                return answer.replies.unwrap().remove(0);
            }
        }
    })
    .await
}

async fn save(region: &Region, versions: Range<u64>) {
    for version in versions {
        let (key, record) = (key(version), record(version));
        let op = RecordOp::Write(
            resource("x"),
            Epoch(1),
            ShardOp::Save {
                key,
                version,
                record,
            },
        );
        assert_eq!(ask(region, op).await, RecordReply::Done);
    }
}

/// Checks that the leader loads and lists the last saves before the version `end`.
async fn assert_saved(region: &Region, end: u64) {
    let read = |question| ask(region, RecordOp::Read(resource("x"), None, question));
    let RecordReply::Heads(page) = read(ShardRead::Heads(Order::Keys, None, 100)).await else {
        panic!("no list");
    };
    assert_eq!(page.heads.len() as u64, KEYS);
    for version in end - KEYS..end {
        let RecordReply::Loaded(row) = read(ShardRead::Load(key(version))).await else {
            panic!("no record");
        };
        assert_eq!(row.record, record(version));
        assert_eq!(
            page.heads[(version % KEYS) as usize],
            (key(version), row.head)
        );
    }
}

async fn region() -> Region {
    Region::of_three(RaftTiming {
        snapshot_every: 16,
        ..fast_timing()
    })
    .await
}

async fn admit(region: &Region, store: &Replica) {
    let node = raft_node(&region.name_of(store));
    within_timeout("a seat", async {
        loop {
            let leader = region.leader().await;
            if leader.admit(store.id(), node.clone(), 3, TIMEOUT).await == Ok(Admission::Voter) {
                return;
            }
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn records_outlive_the_loss_of_each_disk_in_turn_and_a_restart() {
    let (mut region, mut end) = (region().await, 100);
    save(&region, 1..end).await;
    for name in ["a", "b", "c"].map(node) {
        region.wipe(&name).await;
        let leader = region.leader().await;
        let (_, new) = join(&mut region, &leader, &name).await;
        tokio::join!(admit(&region, &new), save(&region, end..end + 5));
        end += 5;
    }
    assert_saved(&region, end).await;
    for name in ["a", "b", "c"].map(node) {
        region.stop(&name).await;
        region.start(&name).await;
    }
    assert_saved(&region, end).await;

    within_timeout("an answer through a follower", async {
        loop {
            let follower = region.others(&region.leader().await).remove(0);
            let shards = request(vec![RecordOp::Shards(None)]);
            if let Ok(answer) = follower.relay_records(shards, TIMEOUT).await {
                assert_eq!(
                    answer.replies,
                    Ok(vec![RecordReply::Shards(vec![resource("x")])])
                );
                return;
            }
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: .ci/run scenarios"]
async fn a_file_of_records_that_does_not_fit_the_log_is_never_taken_for_empty() {
    let mut region = region().await;
    let [a, b] = ["a", "b"].map(node);
    let dir = region.path(&a);
    let (records, log) = (dir.join("records.redb"), dir.join("quorate.redb"));
    assert!(!records.exists(), "a region without records needs no file");
    let mut copies = Vec::new();
    for versions in [1..100, 100..200] {
        save(&region, versions).await;
        wait_until_caught_up(&region.stores[&a], &region.leader().await).await;
        region.stop(&a).await;
        copies.push([&records, &log].map(|file| fs::read(file).unwrap()));
        region.start(&a).await;
    }
    region.stop(&a).await;
    let ([older, older_log], [newer, _]) = (&copies[0], &copies[1]);
    let refusal = || match DataDir::open(&dir, owner(&a)).err() {
        Some(OpenError::Damaged { what, .. }) => what,
        other => panic!("{other:?}"),
    };
    fs::remove_file(&records).unwrap();
    assert_eq!(refusal(), "records.redb is missing");
    region.stop(&b).await;
    let foreign = fs::read(region.path(&b).join("records.redb")).unwrap();
    region.start(&b).await;
    for (bytes, text) in [
        (&older[..], "is older"),
        (&foreign, "another quorate.redb"),
        (&newer[..newer.len() / 8], "records.redb: "),
        (&[], "records.redb: "),
    ] {
        fs::write(&records, bytes).unwrap();
        assert!(refusal().contains(text), "{}", refusal());
    }

    // A crash during a snapshot leaves a part of a file, or a file that is ahead of the log.
    fs::write(&records, newer).unwrap();
    fs::write(&log, older_log).unwrap();
    fs::write(dir.join("records.redb.new-1"), "a part").unwrap();
    region.network.isolate(&a);
    let store = region.start(&a).await;
    assert!(*store.watch_applied().borrow() > 150);
    store.discard().await.unwrap().close().await;
    let left = fs::read_dir(&dir).unwrap().map(|it| it.unwrap().path());
    assert_eq!(left.collect::<Vec<_>>(), [log]);
}
