//! Under all faults, no read shows a state that was lost, and at rest the indexes equal a scan.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;
use quorate::testing::{Simulation, note, random_below};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::sleep;

use super::{BY_TAG, Details, LIFETIME, PHOTOS, SECOND, compare, with_indexes, without_indexes};
use crate::sweeps::{REGIONS, pause, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn indexes_equal_the_states() {
    Simulation::new().seeds(4).run(edits);
}

struct Album {
    cluster: TestCluster,
    keys: Vec<String>,
    last_edit: Cell<u32>,
    /// The edits that a read has shown, of the photos that are never deleted.
    shown: RefCell<BTreeSet<(String, u32)>>,
}

async fn edits() -> Outcome {
    observer::watch_panics();
    let sizes = one_of(&[&[1][..], &[3], &[1, 1, 1], &[1, 1, 1], &[2, 1, 1]]);
    let is_upgrade = random_below(3) == 0;
    note(format_args!(
        "starts regions of {sizes:?} nodes; in an upgrade: {is_upgrade}"
    ));
    let is_mixed = Arc::new(AtomicBool::new(is_upgrade));
    let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
    let program = any_program(Arc::clone(&is_mixed));
    let cluster =
        TestCluster::start_with(&regions, |it| it.set("timings.lease_max", "3s"), program).await?;
    cluster.settle().await?;
    set_distances(&cluster, &REGIONS[..sizes.len()]);
    let kinds = ["kept", "kept", "deleted", "brief"];
    let album = Album {
        cluster,
        keys: (0..24)
            .map(|it| format!("{}-{it}", kinds[it % 4]))
            .collect(),
        last_edit: Cell::new(0),
        shown: RefCell::default(),
    };
    let users = || join_all((0..5).map(|_| album.use_for_ever()));

    let faults = album.cluster.disturb(some_faults());
    tokio::select! {
        _ = users() => {}
        () = sleep(40 * SECOND) => {}
    }
    faults.end().await?;
    if is_mixed.swap(false, Ordering::Relaxed) {
        tokio::select! {
            _ = users() => {}
            upgraded = upgrade(&album.cluster) => upgraded?,
        }
    }
    sleep(2 * LIFETIME).await;
    album.check().await
}

/// Gives a node that starts no indexes, an earlier version of one, or those of today.
fn any_program(
    is_mixed: Arc<AtomicBool>,
) -> impl Fn(ClusterBuilder) -> ClusterBuilder + Send + Sync {
    move |node| match is_mixed.load(Ordering::Relaxed).then(|| random_below(3)) {
        Some(0) => without_indexes(node),
        Some(1) => without_indexes(node).index(PHOTOS, BY_TAG.version(0), |_: &Details| [(0, 0)]),
        _ => with_indexes(node),
    }
}

async fn upgrade(cluster: &TestCluster) -> Outcome {
    for node in cluster.nodes() {
        node.restart().await?;
        pause(5).await;
    }
    Ok(())
}

impl Album {
    async fn use_for_ever(&self) {
        loop {
            self.step().await;
            pause(1).await;
        }
    }

    async fn step(&self) {
        let (photos, key) = (
            self.cluster.any_node().await.keyed(PHOTOS),
            one_of(&self.keys),
        );
        let photo = photos.get(&key);
        let edit = async || {
            self.last_edit.update(|it| it + 1);
            let tags = (0..random_below(4)).map(|_| random_below(5) as u8);
            drop(photo.tag(self.last_edit.get(), tags.collect()).await);
        };
        match random_below(12) {
            0 | 1 if key.starts_with("deleted") => drop(photo.clear().await),
            2 | 3 if key.starts_with("deleted") => drop(photos.forget(&key).await),
            4 => {
                let rows = photos.index(BY_TAG).even_if_incomplete().await;
                let kept = rows
                    .into_iter()
                    .flatten()
                    .filter(|it| it.actor.starts_with("kept"));
                self.shown
                    .borrow_mut()
                    .extend(kept.map(|it| (it.actor, it.value)));
            }
            5 | 6 => drop(tokio::join!(edit(), edit(), photo.leave())),
            _ => edit().await,
        }
    }

    async fn check(&self) -> Outcome {
        let node = self.cluster.any_node().await;
        let mut compared = compare(node, &self.keys).await;
        for _ in 0..30 {
            if compared.is_err() {
                sleep(10 * SECOND).await;
                compared = compare(node, &self.keys).await;
            }
        }
        compared?;
        note(format_args!(
            "checks {} rows that were read",
            self.shown.borrow().len()
        ));
        for (key, edit) in self.shown.take() {
            let edits = node.keyed(PHOTOS).get(&key).details().await?.edits;
            assert!(
                edits.contains(&edit),
                "an index has shown the lost edit {edit} of {key}"
            );
        }
        Ok(observer::check()?)
    }
}
