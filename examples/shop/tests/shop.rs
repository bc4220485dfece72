//! The shop in three regions, inside of this process.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use shop::cart::{ABANDONED_AFTER, CARTS};
use shop::importer::IMPORTERS;
use shop::product::PRODUCTS;

const PATIENCE: Duration = Duration::from_mins(2);

type Outcome = Result<(), MainError>;

async fn start() -> Result<TestCluster, MainError> {
    Ok(TestCluster::start(&[("east", 1), ("west", 1), ("south", 1)], shop::actors).await?)
}

/// Waits for the effect of a reminder or of a child.
async fn until(is_met: impl AsyncFn() -> bool) -> Outcome {
    let waiting = async {
        while !is_met().await {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    Ok(tokio::time::timeout(PATIENCE, waiting).await?)
}

#[tokio::test]
async fn an_order_is_billed_once_although_it_is_repeated_and_a_region_dies() -> Outcome {
    let cluster = start().await?;
    for region in ["east", "west"] {
        let cart = cluster.node(region, 0).keyed(CARTS).get("ann");
        assert_eq!(
            cart.add("tea".into()).once("a").timeout(PATIENCE).await??,
            1
        );
        assert_eq!(
            cart.check_out().once("b").timeout(PATIENCE).await??,
            Some(0)
        );
        cluster.kill("east").await;
    }
    let cart = cluster.node("south", 0).keyed(CARTS).get("ann");
    until(async || {
        cart.contents()
            .await
            .is_ok_and(|it| it.orders[0].invoice == Some(1))
    })
    .await
}

#[tokio::test]
async fn an_abandoned_cart_is_emptied() -> Outcome {
    let cluster = start().await?;
    let cart = cluster.node("east", 0).keyed(CARTS).get("bob");
    cart.add("tea".into()).once("a").timeout(PATIENCE).await??;
    cluster.pass(2 * ABANDONED_AFTER).await;
    until(async || cart.contents().await.is_ok_and(|it| it.items.is_empty())).await
}

#[tokio::test]
async fn an_import_outlives_a_region() -> Outcome {
    let cluster = start().await?;
    cluster.settle().await?;
    let west = cluster.node("west", 0);
    let prices = (1..=50).map(|it| (format!("tea {it}"), it)).collect();
    west.supervisor(IMPORTERS).start("teas", prices).await?;
    cluster.kill("east").await;
    let last = west.keyed(PRODUCTS).get("tea 50");
    until(async || last.price().await == Ok(Some(50))).await
}
