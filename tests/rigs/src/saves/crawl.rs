//! Reads each of many keys once, while a few keys are in use.

use std::path::Path;
use std::time::Instant;

use super::cluster::{Layout, PATIENCE, RunningCluster};
use super::cost::call_all;
use crate::Outcome;
use crate::figures::{Grouped, RESULT, figure, whole};

/// The number of keys that are in use.
const BUSY_KEYS: u64 = 100;
/// One call in so many goes to a key in use.
const CALLS_A_BUSY_ONE: u64 = 20;

/// Fails if the node dies, a call fails, or the actor of a key in use is evicted.
pub(super) async fn run(dir: &Path, keys: u64, memory_max: Option<u64>) -> Outcome {
    let mut cluster = RunningCluster::start(
        dir,
        Layout {
            memory_max,
            ..Layout::ONE_NODE
        },
    )
    .await?;
    let (before, began, carts) = (
        cluster.memory("RssAnon:")?,
        Instant::now(),
        cluster.carts.clone(),
    );
    let read = move |number: u64| {
        let busy = number
            .is_multiple_of(CALLS_A_BUSY_ONE)
            .then_some(number / CALLS_A_BUSY_ONE);
        let busy = busy.map(|it| carts.get(&format!("busy-{}", it % BUSY_KEYS)));
        let cart = carts.get(&format!("cart-{number}"));
        async move {
            for cart in busy.into_iter().chain([cart]) {
                cart.count().timeout(PATIENCE).await?;
            }
            Ok(())
        }
    };
    call_all(keys, 64, read).await?;
    let rate = keys as f64 / began.elapsed().as_secs_f64();
    let (growth, peak) = (
        cluster.memory("RssAnon:")? - before,
        cluster.memory("VmHWM:")?,
    );
    if let Some(limit) = memory_max {
        let (keys, limit) = (Grouped(keys), Grouped(limit));
        let row = format!("Peak memory for {keys} keys, under a limit of {limit} MiB");
        figure(&row, RESULT, format!("{} MiB", peak >> 20));
        figure(format!("{row} … keys a second"), RESULT, whole(rate));
    } else {
        let each = format!("{:.1} kB", growth as f64 / keys as f64 / 1e3);
        figure("Memory of a running keyed actor", RESULT, each);
    }
    let mut counted = 0;
    for key in 0..BUSY_KEYS {
        counted += cluster.carts.get(&format!("busy-{key}")).count().await? - 1;
    }
    if counted != keys.div_ceil(CALLS_A_BUSY_ONE) {
        return Err("the actor of a key in use was evicted".into());
    }
    cluster.stop().await
}
