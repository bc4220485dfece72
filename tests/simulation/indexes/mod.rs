//! Indexes keep the rules of `docs/internals/indexes.md`.
//!
//! - `sweep`: random saves under all faults and with changing programs.
//! - `reads`: keys, ranges, pages, places and the delay at a distance.
//! - `changes`: all that changes rows beside a plain save: fills, deletions, restores and crashes.
//! - `conversions`: the same for a state whose type has changed, and `functions` for a function.

mod changes;
mod conversions;
mod functions;
mod reads;
#[cfg(feature = "slow")]
mod sweep;

use std::cell::Cell;

use futures_util::future::try_join_all;
use quorate::testing::{Simulation, SimulationError};
use quorate_regions::keyed::{Index, IndexError};
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};

use crate::one_node::one_node;
use crate::{Outcome, observer};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
/// The lifetime of the keys that begin with "brief".
const LIFETIME: Duration = Duration::from_secs(20);

static PHOTOS: Name<Photo> = Name::new("photos");
/// Each tag, with the number of the edit that has set it.
static BY_TAG: Index<u8, u32> = Index::new("by-tag");
static TAGGED: Index<u8> = Index::new("tagged");

thread_local! {
    static STARTS: Cell<usize> = const { Cell::new(0) };
}

#[message]
#[derive(Clone, Debug, Default)]
struct Details {
    tags: Vec<u8>,
    /// The numbers of all edits since the last `forget`.
    edits: Vec<u32>,
}

#[actor]
struct Photo(#[autosaved] Details);

#[actor]
impl Photo {
    #[init]
    fn open(#[autosaved] details: Details) -> Self {
        STARTS.set(STARTS.get() + 1);
        Self(details)
    }

    pub fn tag(&mut self, edit: u32, tags: Vec<u8>) {
        self.0.tags = tags;
        self.0.edits.push(edit);
    }

    pub async fn clear(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = Details::default();
        cx.forget().await
    }

    pub fn leave(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }

    pub fn details(&self) -> Details {
        self.0.clone()
    }
}

fn rows(details: &Details) -> Vec<(u8, u32)> {
    let edit = details.edits.last().copied().unwrap_or_default();
    details.tags.iter().map(|tag| (*tag, edit)).collect()
}

fn without_indexes(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(PHOTOS, |key| {
        let spec = Photo::spec().stop_after_idle(SECOND);
        if key.starts_with("brief") {
            spec.forget_after(LIFETIME)
        } else {
            spec
        }
    })
}

fn with_indexes(node: ClusterBuilder) -> ClusterBuilder {
    let tags = |it: &Details| it.tags.iter().map(|tag| (*tag, ())).collect::<Vec<_>>();
    without_indexes(node)
        .index(PHOTOS, BY_TAG, rows)
        .index(PHOTOS, TAGGED, tags)
}

fn run(scenario: impl AsyncFn() -> Outcome + Sync) {
    Simulation::new().replays(0).run(scenario);
}

/// Starts three regions with round trips of 60, 90 and 150 ms. The photos run in the first.
async fn far_regions(
    program: fn(ClusterBuilder) -> ClusterBuilder,
) -> Result<TestCluster, SimulationError> {
    observer::watch_panics();
    let [a, b, c] = crate::sweeps::REGIONS;
    let cluster = TestCluster::start_apart(
        &[(a, 1), (b, 1), (c, 1)],
        &[(a, b, 60 * MS), (a, c, 90 * MS), (b, c, 150 * MS)],
        |config| config.set("singletons.photos.home", vec![a]),
        program,
    )
    .await?;
    cluster.settle().await?;
    Ok(cluster)
}

async fn tag(node: &TestNode, key: &str, tags: &[u8]) -> Outcome {
    Ok(node.keyed(PHOTOS).get(key).tag(1, tags.to_vec()).await?)
}

/// Gives the photos "000", "001" and so on the last digit of their number as a tag.
async fn tag_many(node: &TestNode, count: usize) -> Outcome {
    let photos = (0..count).map(async |it| tag(node, &format!("{it:03}"), &[it as u8 % 10]).await);
    try_join_all(photos).await.map(drop)
}

/// Returns the tag and the photo of each row.
async fn tagged(node: &TestNode) -> Result<Vec<(u8, String)>, IndexError> {
    let rows = node.keyed(PHOTOS).index(TAGGED).await?;
    Ok(rows.into_iter().map(|it| (it.key, it.actor)).collect())
}

/// Compares both indexes with the states of these keys, which must be all that exist.
async fn compare(node: &TestNode, keys: &[String]) -> Outcome {
    let photos = node.keyed(PHOTOS);
    let indexed = photos.index(BY_TAG).await?.into_iter();
    let indexed: Vec<_> = indexed.map(|it| (it.key, it.actor, it.value)).collect();
    let tagged = tagged(node).await?;
    let states = try_join_all(keys.iter().map(async |key| photos.get(key).details().await)).await?;
    let mut scanned = Vec::new();
    for (key, state) in keys.iter().zip(&states) {
        scanned.extend(
            rows(state)
                .into_iter()
                .map(|(tag, edit)| (tag, key.clone(), edit)),
        );
    }
    scanned.sort();
    let tags = scanned.iter().map(|(tag, key, _)| (*tag, key.clone()));
    if !indexed.iter().eq(&scanned) || !tagged.iter().cloned().eq(tags) {
        let found = format!("the indexes have {indexed:?} and {tagged:?}");
        return Err(format!("{found}, which differs from the states: {scanned:?}").into());
    }
    Ok(())
}
