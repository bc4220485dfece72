//! A value of `set` may change between the repetitions of a request.

use std::sync::atomic::{AtomicU64, Ordering};

use axum::extract::Path;
use quorate::durable::MemoryStore;
use quorate::host::SuppliedArguments;
use quorate::{CallError, Name, System};
use quorate_regions::ClusterBuilder;
use quorate_regions::gateway::{Gateway, Routes, Target};
use quorate_regions::testing::{TestCluster, TestNode};
use serde_json::json;
use tests::simulate;
use tests::three_regions::ONE_NODE_EACH;

use super::program::{APPROVAL, LOANS, TREASURY, User, WALLETS, own_wallet};
use super::{Browser, one_node, problem, start};

/// Returns a function that gives each request a new number.
fn numbers<X>() -> impl Fn(&X) -> u64 {
    let last = AtomicU64::new(0);
    move |_| last.fetch_add(1, Ordering::Relaxed) + 1
}

fn browser(node: &TestNode, user: &'static str) -> Browser {
    type InShop = (User, Path<String>);

    let (visit, input, verdict) = (numbers(), numbers(), numbers());
    let wallet = Routes::keyed(WALLETS, "/shops/{shop}", |it: &InShop| own_wallet(&it.0))
        .post_once(|it| it.pay)
        .set("payer", move |it| format!("{} {}", it.1.0, visit(it)));
    let loans = Routes::workflows(LOANS, "/loan", |it: &User| {
        Target::new(&it.name, [&it.name])
    })
    .start()
    .set("input", input)
    .signal(APPROVAL)
    .set("value", move |it| verdict(it) == 1);
    let gateway = Gateway::new().routes(wallet).routes(loans);
    let router = gateway.router(&node.cluster()).unwrap();
    Browser { router, user }
}

#[test]
fn a_repetition_gets_the_first_reply_unless_the_client_has_changed_its_request() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH).await;
        // The actors of these keys are spread over the nodes.
        for name in ["ann", "bob", "eve", "joe", "sue"] {
            let user = browser(cluster.node("west", 0), name);
            let first = (200, json!({"total": 5, "payer": "tea 1"}));
            for json in [r#"{"cents":5}"#, r#"{"cents":5}"#, r#"{ "cents": "5" }"#] {
                assert_eq!(user.post("/shops/tea/pay", "k", json).await, first);
            }
            assert_eq!(
                user.post("/shops/t%65a/pay", "k", r#"{"cents":5}"#).await,
                first
            );
            for (shop, cents) in [("tea", 6), ("coal", 5)] {
                let (path, json) = (format!("/shops/{shop}/pay"), json!({ "cents": cents }));
                let other = user.post(&path, "k", &json.to_string()).await;
                assert_eq!(problem(other), "422 key_reused no");
            }
        }
    });
}

#[test]
fn a_key_that_was_saved_with_all_its_arguments_is_still_recognised() {
    simulate(async || {
        let (cluster, ann) = one_node().await;
        let saved = "http:bcba5ca838f932b82b783a74e0d5891781854c3f31264cbf81e3d4dd0c03cdb8";
        let treasury = cluster.node("east", 0).singleton(TREASURY);
        assert!(treasury.pay("ann", 5).once(saved).await.is_ok());
        let repeated = ann.post("/treasury/pay", "k\"1", r#"{"cents":5}"#).await;
        assert_eq!(repeated, (200, json!({"total": 5, "payer": "ann"})));
    });
}

mod before {
    use quorate_regions::prelude::*;

    #[actor]
    pub(super) struct Till(#[autosaved] u64);

    #[actor(name = "tests::Till")]
    impl Till {
        pub(super) fn pay(&mut self, cents: u64) -> u64 {
            self.0 += cents;
            self.0
        }
    }
}

mod after {
    use quorate_regions::prelude::*;

    #[actor]
    pub(super) struct Till(#[autosaved] u64);

    #[actor(name = "tests::Till")]
    impl Till {
        pub(super) fn pay(&mut self, cents: u64, visit: Option<u64>) -> u64 {
            self.0 += cents + visit.map_or(0, |_| 100);
            self.0
        }
    }
}

#[test]
fn a_repetition_is_recognised_after_a_deploy_has_added_or_removed_a_supplied_argument() {
    simulate(async || {
        let (system, store) = (System::new("shop"), MemoryStore::default());
        let visit = || SuppliedArguments {
            indexes: vec![1],
            origin: "tea".to_owned(),
        };
        let till = system.spawn(before::Till::spec().store(store.clone()));
        let till = till.await.unwrap();
        assert_eq!(till.pay(5).once("old").await, Ok(5));

        let till = system.spawn(after::Till::spec().store(store.clone()));
        let till = till.await.unwrap();
        let pay = |cents, key: &str| till.pay(cents, Some(1)).once(key).supplied(visit());
        assert_eq!(pay(5, "old").await, Ok(5));
        assert_eq!(pay(6, "old").await, Err(CallError::KeyReused));
        assert_eq!(pay(5, "new").await, Ok(110));

        let till = system.spawn(before::Till::spec().store(store));
        let till = till.await.unwrap();
        let pay = |origin: &str| {
            let (indexes, origin) = (Vec::new(), origin.to_owned());
            (till.pay(5).once("new")).supplied(SuppliedArguments { indexes, origin })
        };
        assert_eq!(pay("tea").await, Ok(110));
        assert_eq!(pay("coal").await, Err(CallError::KeyReused));
    });
}

#[test]
fn a_route_without_a_set_recognises_a_request_that_had_one() {
    static TILLS: Name<after::Till> = Name::new("tills");

    simulate(async || {
        let program = |node: ClusterBuilder| node.keyed(TILLS, |_| after::Till::spec());
        let cluster = TestCluster::start(&[("east", 1)], program).await.unwrap();
        cluster.settle().await.unwrap();
        let pay = || Routes::keyed(TILLS, "/shops/{shop}", own_wallet).post_once(|it| it.pay);
        for routes in [pay().set("visit", |_| Some(1u64)), pay()] {
            let gateway = Gateway::new().routes(routes);
            let router = gateway.router(&cluster.node("east", 0).cluster()).unwrap();
            let ann = Browser {
                router,
                user: "ann",
            };
            let paid = ann.post("/shops/tea/pay", "k", r#"{"cents":5}"#).await;
            assert_eq!(paid, (200, json!(105)));
        }
    });
}

#[test]
fn the_start_and_the_signal_of_a_workflow_may_be_repeated_with_other_supplied_values() {
    simulate(async || {
        let (cluster, _) = one_node().await;
        let ann = browser(cluster.node("east", 0), "ann");
        assert_eq!(ann.post("/loan/start", "", "").await, (200, json!(true)));
        assert_eq!(ann.post("/loan/start", "", "").await, (200, json!(false)));
        for _ in 0..2 {
            let signalled = ann.post("/loan/signal/approval", "k", "").await;
            assert_eq!(signalled, (200, json!(true)));
        }
    });
}
