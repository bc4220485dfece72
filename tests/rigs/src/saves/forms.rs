//! The same actor in each form of saved state: the cost of a save, and the memory of an idle key.

use std::path::Path;

use quorate_regions::prelude::*;

use super::cluster::{Layout, PATIENCE, RunningCluster};
use super::cost::{call_all, value};
use crate::Outcome;
use crate::figures::figure;

static BY_HAND: Name<HandCart> = Name::new("by-hand");
static PIPELINED: Name<PipelinedCart> = Name::new("pipelined");
static AUTOSAVED: Name<AutosavedCart> = Name::new("autosaved");

const FORMS: [&str; 3] = ["`cx.save`", "`#[pipelined]`", "`#[autosaved]`"];
const KEYS: u64 = 10_000;
const CALLERS: u64 = 64;
/// The forms take short turns, so that each meets the same changes of the machine's speed.
const ROUNDS: u64 = 30;

#[actor]
struct HandCart(#[saved] Vec<u8>);

#[actor]
impl HandCart {
    pub async fn put(
        &mut self,
        contents: Vec<u8>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.0 = contents;
        cx.save(&self.0).await
    }
}

#[actor]
struct PipelinedCart(#[saved] Vec<u8>);

#[actor]
impl PipelinedCart {
    #[pipelined]
    pub async fn put(
        &mut self,
        contents: Vec<u8>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.0 = contents;
        cx.save(&self.0).await
    }
}

#[actor]
struct AutosavedCart(#[autosaved] Vec<u8>);

#[actor]
impl AutosavedCart {
    pub fn put(&mut self, contents: Vec<u8>) {
        self.0 = contents;
    }
}

pub(super) fn register(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(BY_HAND, |_| HandCart::spec())
        .keyed(PIPELINED, |_| PipelinedCart::spec())
        .keyed(AUTOSAVED, |_| AutosavedCart::spec())
}

pub(super) async fn run(dir: &Path) -> Outcome {
    let layout = Layout {
        program: "forms",
        ..Layout::THREE_VOTERS
    };
    for (form, name) in FORMS.into_iter().enumerate() {
        let one_node = Layout {
            name,
            voters: 1,
            ..layout
        };
        let mut cluster = RunningCluster::start(dir, one_node).await?;
        // The first keys also pay for the buffers of the node.
        save(&cluster, form, 0, 0).await?;
        let before = cluster.memory("RssAnon:")?;
        save(&cluster, form, KEYS, 0).await?;
        let each = (cluster.memory("RssAnon:")? - before) as f64 / KEYS as f64;
        figure(
            "Memory of a further key",
            name,
            format!("{:.1} kB", each / 1e3),
        );
        cluster.stop().await?;
    }
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let (servers, mut micros) = (cluster.servers(), [0.0; 3]);
    for round in 0..=ROUNDS {
        for form in [0, 1, 2].map(|it| (it + round as usize) % FORMS.len()) {
            let before = servers.usage_at_rest().await[0];
            save(&cluster, form, 0, round).await?;
            // The first round starts the actors.
            if round > 0 {
                micros[form] += servers.usage_at_rest().await[0] - before;
            }
        }
    }
    for (name, own) in FORMS.into_iter().zip(micros) {
        let each = own / (ROUNDS * KEYS) as f64;
        figure("A save on 3 voters", name, format!("{each:.0} µs"));
        let ratio = format!("{:.2}", own / micros[1]);
        figure(
            "A save on 3 voters … relative to `#[pipelined]`",
            name,
            ratio,
        );
    }
    cluster.stop().await
}

/// Gives [`KEYS`] keys from `first` on a value that they have in no other round.
async fn save(cluster: &RunningCluster, form: usize, first: u64, round: u64) -> Outcome {
    let client = &cluster.client;
    let carts = (
        client.keyed(BY_HAND),
        client.keyed(PIPELINED),
        client.keyed(AUTOSAVED),
    );
    let put = move |number: u64| {
        let (key, contents) = (
            format!("cart-{}", first + number),
            value(round * KEYS + number),
        );
        let carts = carts.clone();
        async move {
            match form {
                0 => carts.0.get(&key).put(contents).timeout(PATIENCE).await??,
                1 => carts.1.get(&key).put(contents).timeout(PATIENCE).await??,
                _ => carts.2.get(&key).put(contents).timeout(PATIENCE).await?,
            }
            Ok(())
        }
    };
    call_all(KEYS, CALLERS, put).await
}
