//! The shop in three regions inside of this process, with real clocks and a provider over HTTP.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use shop::cart::{ARCHIVE, CARTS, Cart, OPEN_ORDERS, Stage};
use shop::provider::{Ledger, Provider};

const PATIENCE: Duration = Duration::from_mins(2);

type Outcome = Result<(), MainError>;

async fn start(provider: Provider) -> Result<TestCluster, MainError> {
    let cluster = TestCluster::start_with(
        &[("east", 1), ("west", 1), ("south", 1)],
        |config| config.set("singletons.carts.places.east", ["east", "west"]),
        move |node| shop::actors(node, provider.clone()),
    );
    Ok(cluster.await?)
}

#[test]
fn the_types_are_compatible_with_earlier_versions() {
    quorate_regions::testing::schema_check(|node| shop::actors(node, Provider::at(String::new())))
        .table::<Cart>(ARCHIVE)
        .run("quorate.schema");
}

#[tokio::test]
async fn an_order_is_billed_once_although_it_is_repeated_and_a_region_dies() -> Outcome {
    let cluster = start(Provider::stand_in(Ledger::default()).await?).await?;
    for region in ["east", "west"] {
        let cart = cluster.node(region, 0).keyed(CARTS).at("east").get("ann");
        let items = cart.add("tea".into()).once("a").timeout(PATIENCE).await?;
        let order = cart.check_out(None).once("b").timeout(PATIENCE).await?;
        assert_eq!((items, order), (1, Some(0)));
        cluster.kill("east").await;
    }
    let cart = cluster.node("south", 0).keyed(CARTS).at("east").get("ann");
    let is_done = async || {
        cart.contents()
            .await
            .is_ok_and(|it| it.orders[0].invoice == Some(1))
    };
    Ok(cluster.until(is_done).await?)
}

#[tokio::test]
async fn an_order_is_open_while_the_provider_is_away_and_is_refunded_if_it_cannot_be_shipped()
-> Outcome {
    let cluster = start(Provider::at("no provider".to_owned())).await?;
    let carts = cluster.node("south", 0).keyed(CARTS).at("east");
    let cart = carts.get("ann");
    cart.add("glass".into()).once("a").timeout(PATIENCE).await?;
    cart.check_out(None).once("b").timeout(PATIENCE).await?;
    let are_open = async |stages: &[Stage]| {
        let rows = carts.index(OPEN_ORDERS).await;
        rows.is_ok_and(|rows| rows.iter().map(|it| &it.value).eq(stages))
    };
    cluster
        .until(async || are_open(&[Stage::Paying]).await)
        .await?;

    let ledger = Ledger::default();
    let provider = Provider::stand_in(ledger.clone()).await?;
    cluster.kill("east").await;
    let program = move |node| shop::actors(node, provider.clone());
    cluster.node("west", 0).restart_with(program).await?;
    cluster.until(async || are_open(&[]).await).await?;
    let contents = cart.contents().timeout(PATIENCE).await?;
    assert_eq!(contents.orders[0].stage, Some(Stage::Refunded));
    let steps = Vec::from_iter(ledger.lock().expect("no holder panics").clone());
    assert_eq!(steps, ["payments ann/0@east -", "refunds ann/0@east -"]);
    Ok(())
}
