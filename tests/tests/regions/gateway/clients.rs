//! Clients that are older than their server, and requests as other languages write them.

use quorate_regions::cli::Exit;
use serde_json::json;
use tests::simulate;

use super::program::gateway;
use super::{one_node, problem};
use crate::operator::ask;

const FIVE_CENTS: &str = r#"{"cents":5}"#;

#[test]
fn a_route_that_has_become_safe_to_repeat_still_takes_requests_without_a_key() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        for (path, body) in [("/wallet/deposit", FIVE_CENTS), ("/give", "5")] {
            for (key, total) in [("", 5), ("", 10), ("k", 15), ("k", 15)] {
                assert_eq!(
                    ann.post(path, key, body).await,
                    (200, json!(total)),
                    "{path}"
                );
            }
        }
        let keyless = ann.post("/wallet/pay", "", FIVE_CENTS).await;
        assert_eq!(problem(keyless), "400 invalid_idempotency_key no");
    });
    let paths = &gateway().openapi("bank", "1").unwrap()["paths"];
    let is_required = |path: &str| paths[path]["post"]["parameters"][0]["required"].as_bool();
    assert_eq!(
        ["/wallet/pay", "/wallet/deposit"].map(is_required),
        [Some(true), Some(false)]
    );
}

#[test]
fn a_renamed_method_answers_to_both_names_with_the_same_keys() {
    simulate(async || {
        let (cluster, ann) = one_node().await;
        for name in ["top_up", "deposit"] {
            let answer = ann.post(&format!("/wallet/{name}"), "k", FIVE_CENTS).await;
            assert_eq!(answer, (200, json!(5)), "{name}");
            let call = format!("call wallets bob {name} {FIVE_CENTS} --once k");
            let answer = ask(cluster.node("east", 0), &call).await;
            assert_eq!(answer, (Exit::Well, "5\n".to_owned()), "{name}");
        }
    });
}

#[test]
fn a_query_that_is_not_utf_8_is_refused_with_that_cause() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let (status, answer) = ann.get("/wallet/total?access_token=caf%E9").await;
        assert_eq!(
            (status, &answer["detail"]),
            (400, &json!("the query must be encoded as UTF-8"))
        );
        assert_eq!(ann.get("/wallet/total?access_token=caf%C3%A9").await.0, 200);
    });
}
