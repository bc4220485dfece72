//! Workflows through the gateway.

use serde_json::{Value, json};
use tests::{simulate, until};

use super::{Browser, one_node, problem};

async fn outcome(user: &Browser, id: &str) -> Value {
    let ask = async || Some(user.get(&format!("/loans/{id}/outcome")).await.1);
    until("an outcome", async || {
        ask().await.filter(|it| !it.is_null())
    })
    .await
}

#[test]
fn a_user_starts_signals_and_follows_only_their_own_workflows() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let start = async |id, cents| {
            ann.post(
                &format!("/loans/{id}/start"),
                "",
                &format!(r#"{{"input":{cents}}}"#),
            )
            .await
        };
        assert_eq!(start("car", 500).await, (200, json!(true)));
        assert_eq!(start("car", 500).await, (200, json!(false)));
        assert_eq!(problem(start("car", 501).await), "409 refused yes");
        let waiting = |steps: &[&str]| (200, json!({ "stage": "Waiting", "open_steps": steps }));
        assert_eq!(ann.get("/loans/car/status").await, waiting(&[]));
        assert_eq!(ann.get("/staff/car/status").await, waiting(&["approval"]));
        assert_eq!(ann.get("/loans/car/outcome").await, (200, Value::Null));

        let (bob, approval, yes) = (
            ann.of("bob"),
            "/loans/car/signal/approval",
            r#"{"value":true}"#,
        );
        assert_eq!(
            problem(bob.get("/loans/car/status").await),
            "404 refused no"
        );
        assert_eq!(
            problem(bob.post(approval, "k", yes).await),
            "404 refused no"
        );
        for _ in 0..2 {
            assert_eq!(ann.post(approval, "k", yes).await, (200, json!(true)));
        }
        assert_eq!(
            outcome(&ann, "car").await,
            json!({ "Done": { "total": 500, "payer": "bank" } })
        );

        // An id is decoded exactly once, so each of these is another workflow.
        for id in [
            "car%3Fa",
            "car%253Fa",
            "car+a",
            "car%20a",
            "Car",
            "c%C3%A4r",
        ] {
            assert_eq!(start(id, 1).await, (200, json!(true)), "{id}");
        }
        assert_eq!(start("c%61r", 500).await, (200, json!(false)));
        assert_eq!(problem(start("", 1).await), "400 invalid_key no");

        start("boat", 1).await;
        ann.post("/loans/boat/signal/approval", "k", r#"{"value":false}"#)
            .await;
        assert_eq!(
            outcome(&ann, "boat").await,
            json!({ "Failed": "not approved" })
        );
        start("house", 1).await;
        assert_eq!(
            ann.post("/loans/house/cancel", "", "").await,
            (200, json!(true))
        );
        assert_eq!(outcome(&ann, "house").await, "Cancelled");
    });
}
