//! The shop in three regions inside of this process, with real clocks and a provider over HTTP.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use shop::cart::{ARCHIVE, CARTS, Cart, OPEN_ORDERS, Stage};
use shop::product::STOCK;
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

/// A change of the document is a change for all clients, so it must show in a review.
#[test]
fn the_committed_document_is_that_of_the_routes() -> Outcome {
    let document = shop::document()?;
    if std::env::var_os("UPDATE_OPENAPI").is_some() {
        std::fs::write("openapi.json", format!("{document:#}\n"))?;
    }
    let committed: serde_json::Value = std::fs::read_to_string("openapi.json")?.parse()?;
    assert!(committed == document, "run the tests with UPDATE_OPENAPI=1");
    Ok(())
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
async fn an_order_keeps_its_stock_while_the_provider_is_away_and_is_undone_if_refused() -> Outcome {
    let cluster = start(Provider::at("no provider".to_owned())).await?;
    let south = cluster.node("south", 0);
    let (carts, stock) = (south.keyed(CARTS).at("east"), south.keyed(STOCK));
    let (cart, glass) = (carts.get("zoë"), stock.get("glass"));
    glass.set(1).once("a").timeout(PATIENCE).await?;
    for id in ["b", "c"] {
        cart.add("glass".into())
            .once(format!("item {id}"))
            .timeout(PATIENCE)
            .await?;
        cart.check_out(None).once(id).timeout(PATIENCE).await?;
    }
    let has = async |stage| {
        let orders = cart.contents().await.map(|it| it.orders);
        orders.is_ok_and(|it| it.iter().any(|it| it.stage == Some(stage)))
    };
    // There is only one glass for the two orders.
    cluster.until(async || has(Stage::Declined).await).await?;
    let is_one_open = async || {
        let rows = carts.index(OPEN_ORDERS).await;
        rows.is_ok_and(|rows| rows.iter().map(|it| it.value).eq([Stage::Paying]))
    };
    cluster.until(is_one_open).await?;

    let ledger = Ledger::default();
    let provider = Provider::stand_in(ledger.clone()).await?;
    cluster.kill("east").await;
    let program = move |node| shop::actors(node, provider.clone());
    cluster.node("west", 0).restart_with(program).await?;
    cluster.until(async || has(Stage::Refunded).await).await?;
    let is_back = async || matches!(stock.saved("glass").await, Ok(Some(Some(1_u32))));
    cluster.until(is_back).await?;
    let steps = Vec::from_iter(ledger.lock().expect("no holder panics").clone());
    let paths = steps.iter().filter_map(|it| it.split(' ').next());
    assert!(paths.eq(["payments", "refunds"]), "{steps:?}");
    Ok(())
}
