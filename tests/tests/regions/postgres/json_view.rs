//! `json_view()` shows the fields of a state to SQL.

use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use tests::three_regions::until;

use super::server::Server;
use super::{ONE_NODE, in_postgres, quorate, start, views};

static BASKETS: Name<Basket> = Name::new("carts");

#[message]
#[derive(Default)]
struct Contents {
    cents: u64,
    note: String,
}

#[actor]
struct Basket(#[autosaved] Contents);

#[actor]
impl Basket {
    pub fn fill(&mut self, note: String) {
        self.0 = Contents {
            cents: u64::MAX,
            note,
        };
    }
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(BASKETS, |_| Basket::spec().json_view())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn sql_finds_a_state_by_a_field_and_a_rejected_view_loses_no_save() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    for (key, note) in [("ann", "a \"gift\""), ("bob", "soon"), ("bob", "a\0b")] {
        let basket = node.keyed(BASKETS).get(key);
        until("a save", async || basket.fill(note.into()).await.ok()).await;
    }
    let gifts = r#"SELECT view->>'cents' FROM quorate_records WHERE view->>'note' = 'a "gift"'"#;
    assert_eq!(server.sql(gifts).await, [u64::MAX.to_string()]);

    // The type jsonb cannot hold U+0000. The view of the earlier state must not stay.
    assert_eq!(views(&server, "bob").await, ["NULL"]);
    let (_, text) = quorate(node, "state carts bob").await;
    assert!(text.contains(r#""note":"a\u0000b""#), "{text}");
}
