//! A key that was not created is 404 for each kind of route.

use quorate::durable::Table;
use quorate::streams::{Events, Position};
use quorate_regions::gateway::{Gateway, Routes};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use serde_json::json;
use tests::simulate;

use super::program::{User, own_wallet};
use super::{Browser, problem};

static TABS: Name<Tab> = Name::new("tabs");
static DRINKS: Table<u64, String> = Table::new("drinks");

#[actor]
struct Tab(#[autosaved] u64);

#[actor]
impl Tab {
    #[create]
    pub fn open(&mut self) {}

    pub fn add(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }

    pub fn total(&self) -> u64 {
        self.0
    }

    pub async fn drinks(&self, after: Position, cx: &mut Context<Self>) -> Events<String> {
        cx.events(DRINKS, after, 0).await
    }
}

#[test]
fn each_route_of_a_missing_key_gives_404_and_its_idempotency_key_works_later() {
    simulate(async || {
        let cluster = TestCluster::start(&[("east", 1)], |it| it.keyed(TABS, |_| Tab::spec()));
        let cluster = cluster.await.unwrap();
        cluster.settle().await.unwrap();
        let tab = Routes::keyed(TABS, "/tab", own_wallet)
            .post_once(|it| it.open)
            .post_once(|it| it.add)
            .get(|it| it.total)
            .events(|it| it.drinks);
        let gateway = Gateway::new()
            .routes(tab)
            .read("/total", async |bar: System, user: User| {
                Ok(bar.keyed(TABS).get(&user.name).total().await?)
            });
        let router = gateway.router(&cluster.node("east", 0).cluster()).unwrap();
        let ann = Browser {
            router,
            user: "ann",
        };

        assert_eq!(
            problem(ann.post("/tab/add", "k1", "{}").await),
            "404 not_found no"
        );
        for path in ["/tab/total", "/tab/drinks"] {
            assert_eq!(problem(ann.get(path).await), "404 not_found no");
        }
        assert_eq!(ann.get("/total").await.0, 404);
        assert_eq!(ann.post("/tab/open", "k2", "{}").await.0, 200);
        assert_eq!(ann.post("/tab/add", "k1", "{}").await, (200, json!(1)));
    });
}
