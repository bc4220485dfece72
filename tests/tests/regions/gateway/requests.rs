//! Calls through the gateway, and each of its errors.

use std::time::Duration;

use quorate::host::SuppliedArguments;
use quorate_regions::testing::TestCluster;
use serde_json::json;
use tests::log_capture::LogCapture;
use tests::simulate;
use tracing::Level;

use super::program::{TREASURY, WALLETS, actors, gateway};
use super::{Browser, one_node, problem, read};

#[test]
fn a_repeated_payment_counts_once_and_no_user_reads_the_reply_of_another() {
    simulate(async || {
        let (cluster, ann) = one_node().await;
        let (bob, first) = (ann.of("bob"), (200, json!({ "total": 5, "payer": "ann" })));
        assert_eq!(
            ann.post("/treasury/pay", "k\"1", r#"{"cents":5}"#).await,
            first
        );
        let again = ann.post("/treasury/pay", r#""k\"1""#, "\u{feff}{ \"cents\": \"5\" }");
        assert_eq!(again.await, first);
        let reused = ann.post("/treasury/pay", "k\"1", r#"{"cents":6}"#).await;
        assert_eq!(problem(reused), "422 key_reused no");
        let own = bob.post("/treasury/pay", "k\"1", r#"{"cents":5}"#).await;
        assert_eq!(own, (200, json!({ "total": 10, "payer": "bob" })));
        // The user and the key together are the same text as those of Ann.
        let joined = ann
            .of("an")
            .post("/treasury/pay", "nk\"1", r#"{"cents":5}"#)
            .await;
        assert_eq!(joined.1["total"], 15);

        // Later releases must find the keys that this one has saved.
        let treasury = cluster.node("east", 0).singleton(TREASURY);
        let saved = "http:bcba5ca838f932b82b783a74e0d5891781854c3f31264cbf81e3d4dd0c03cdb8";
        let repeated = treasury
            .pay("bob", 5)
            .once(saved)
            .supplied(SuppliedArguments {
                indexes: vec![0],
                origin: String::new(),
            });
        assert!(repeated.await.is_ok());
        assert_eq!(bob.get("/reserve?for=extractors").await, (200, json!(15)));

        // Each decoding of a `HashMap` has another order.
        let shares = (0..20).map(|it| format!(r#""{it}":1"#));
        for shares in [shares.clone().collect::<Vec<_>>(), shares.rev().collect()] {
            let json = format!(r#"{{"shares":{{{}}}}}"#, shares.join(","));
            assert_eq!(
                ann.post("/wallet/split", "k2", &json).await,
                (200, json!(20))
            );
        }
        assert_eq!(
            ann.get("/wallet/total?times=2&access_token=a").await,
            (200, json!(40))
        );
        assert_eq!(bob.get("/wallet/total").await, (200, json!(0)));
        for query in ["key=ann", "user=ann", "times=x", "times=1&times=2"] {
            let refused = bob.get(&format!("/wallet/total?{query}")).await;
            assert_eq!(problem(refused), "400 invalid_input no");
        }
        let forged = bob
            .post("/wallet/pay", "k3", r#"{"cents":1,"payer":"ann"}"#)
            .await;
        assert_eq!((forged.0, &forged.1["pointer"]), (400, &json!("/payer")));
        assert_eq!(bob.send("POST /wallet/refund", &[], "").await.status(), 404);
        assert_eq!(bob.send("GET /wallet/pay", &[], "").await.status(), 405);

        let router = gateway()
            .integers_as_strings()
            .router(&cluster.node("east", 0).cluster());
        let router = router.expect("it is valid");
        assert_eq!(Browser { router, ..ann }.get("/wallet/total").await.1, "20");
    });
}

#[test]
fn a_wrong_request_reaches_no_actor() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let large = format!(r#"{{"cents":1{}}}"#, " ".repeat(2 << 20));
        for (path, key, json, expected) in [
            (
                "/wallet/pay",
                "",
                r#"{"cents":1}"#,
                "400 invalid_idempotency_key no",
            ),
            (
                "/wallet/pay",
                "\"\"",
                r#"{"cents":1}"#,
                "400 invalid_idempotency_key no",
            ),
            (
                "/plain/fail",
                "k",
                r#"{"status":0,"calls":false}"#,
                "400 invalid_idempotency_key no",
            ),
            ("/wallet/pay", "k", "", "400 invalid_input no"),
            ("/wallet/pay", "k", &large, "413 too_large no"),
            (
                "/wallet/split",
                "k",
                r#"{"shares":{},"on":"+999999-01-01"}"#,
                "400 invalid_input no",
            ),
            (
                "/loans/a%2Fb/start",
                "",
                r#"{"input":1}"#,
                "400 invalid_key no",
            ),
            (
                &format!("/loans/{}/start", "a".repeat(1_024)),
                "",
                r#"{"input":1}"#,
                "400 invalid_key no",
            ),
        ] {
            assert_eq!(problem(ann.post(path, key, json).await), expected, "{path}");
        }
        let form = [("content-type", "text/plain"), ("idempotency-key", "k")];
        let form = ann.send("POST /wallet/pay", &form, r#"{"cents":1}"#).await;
        assert_eq!(problem(read(form).await), "415 unsupported_media_type no");

        let stranger = ann.of("").send("GET /wallet/total", &[], "").await;
        assert_eq!(stranger.headers()["www-authenticate"], "Bearer");
        let stranger = read(stranger).await;
        assert_eq!(stranger.1["detail"], "sign in");
        assert_eq!(problem(stranger), "401 rejected no");
        assert_eq!(
            problem(ann.of("outage").get("/wallet/total").await),
            "503 rejected no"
        );
        assert_eq!(ann.get("/wallet/total").await, (200, json!(0)));
    });
}

#[test]
fn an_error_says_whether_the_call_was_handled_and_keeps_its_secrets() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let (log, _guard) = LogCapture::install(Level::WARN);
        let declined = ann.post("/wallet/pay", "a", r#"{"cents":1000}"#).await;
        assert_eq!(
            declined.1["error"],
            json!({ "OverLimit": { "limit": 999 } })
        );
        assert_eq!(problem(declined), "409 error yes");
        let unsaved = ann.post("/wallet/pay", "b", r#"{"cents":13}"#).await;
        assert_eq!(unsaved.1["error"], json!({ "Unsaved": { "Failed": null } }));

        let fail = async |path, key, status: u16, calls: bool| {
            let json = json!({ "status": status, "calls": calls });
            ann.post(path, key, &json.to_string()).await
        };
        for (path, key, status, calls, expected) in [
            ("/wallet/fail", "c", 404, false, "404 refused yes"),
            ("/wallet/fail", "nested", 2, false, "409 error yes"),
            ("/wallet/fail", "d", 504, false, "500 internal yes"),
            ("/wallet/fail", "e", 200, false, "500 internal yes"),
            // The key is still free after each of these answers, so the next call may differ.
            ("/wallet/fail", "f", 503, false, "503 unavailable no"),
            ("/wallet/fail", "f", 429, false, "429 refused no"),
            ("/wallet/fail", "f", 503, true, "503 unavailable yes"),
            ("/wallet/fail", "f", 429, true, "422 key_reused no"),
            ("/plain/fail", "", 503, false, "503 unavailable yes"),
            ("/plain/fail", "", 0, false, "500 internal maybe"),
            ("/plain/fail", "", 1, false, "504 in_doubt maybe"),
        ] {
            assert_eq!(
                problem(fail(path, key, status, calls).await),
                expected,
                "{path} {status}"
            );
        }
        assert_eq!(
            fail("/plain/fail", "", 404, false).await.1["detail"],
            "a secret 404"
        );
        let (_, hidden) = fail("/plain/fail", "", 502, false).await;
        let id = hidden["instance"]
            .as_str()
            .and_then(|it| it.rsplit(':').next());
        let has_reason =
            |line: &String| line.contains(id.unwrap()) && line.contains("a secret 502");
        assert!(log.take().iter().any(has_reason));
    });
}

#[test]
fn a_function_that_runs_for_each_repetition_makes_no_change_without_a_key() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        for way in [r#""call""#, r#""cast""#, r#""later""#] {
            let answer = ann.post("/plainly", "a", way).await;
            assert_eq!(problem(answer), "500 internal maybe");
        }
        let answer = ann.post("/plainly", "a", r#""workflow""#).await;
        assert_eq!(answer, (200, json!(0)));
    });
}

#[test]
fn a_function_outlives_its_client_and_may_panic() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let dropped = tokio::time::timeout(Duration::from_millis(1), ann.post("/donate", "a", "7"));
        assert!(dropped.await.is_err());
        tests::until("the donation", async || {
            (ann.get("/reserve").await.1 == 7).then_some(())
        })
        .await;
        assert_eq!(ann.post("/donate", "a", "7").await, (200, json!(7)));
        assert_eq!(
            ann.of("bob").post("/donate", "a", "7").await,
            (200, json!(14))
        );
        assert_eq!(
            problem(ann.post("/donate", "b", "5000").await),
            "402 refused maybe"
        );
        assert_eq!(
            problem(ann.post("/donate", "c", "0").await),
            "500 internal maybe"
        );
    });
}

#[test]
fn a_name_with_places_or_regions_needs_one_in_its_target() {
    simulate(async || {
        let configure = |it: quorate_regions::config::ConfigBuilder| {
            it.set("singletons.wallets.places.eu", ["east"])
                .set("singletons.treasury.scope", "region")
        };
        let cluster = TestCluster::start_with(&[("east", 1)], configure, actors).await?;
        let node = cluster.node("east", 0);
        let ann = Browser::at(node, "ann@eu");
        assert_eq!(ann.post("/wallet/pay", "a", r#"{"cents":5}"#).await.0, 200);
        assert_eq!(
            node.keyed(WALLETS).at("eu").get("ann").total(None).await,
            Ok(5)
        );
        assert_eq!(
            problem(ann.of("ann@us").get("/wallet/total").await),
            "404 no_such_place no"
        );
        assert_eq!(
            problem(ann.of("ann").get("/wallet/total").await),
            "500 internal no"
        );
        let regional = ann.post("/treasury/pay", "a", r#"{"cents":5}"#).await;
        assert_eq!(problem(regional), "500 internal no");
        Ok(())
    });
}
