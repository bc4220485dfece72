//! Large requests are bounded, and a flood of failures is logged in a few lines.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_regions::gateway::Gateway;
use tests::simulate;
use tokio::time::{Instant, sleep};

use super::program::User;
use super::{Browser, one_node, problem};

#[test]
fn large_requests_share_a_bound_that_outlasts_their_clients_and_spares_small_ones() {
    simulate(async || {
        let (cluster, _) = one_node().await;
        let keep = async |_, _: User, text: String| {
            sleep(Duration::from_secs(10)).await;
            Ok(text.len() as u64)
        };
        let gateway = Gateway::new().write("/keep", keep);
        let router = gateway.router(&cluster.node("east", 0).cluster()).unwrap();
        let ann = Browser {
            router,
            user: "ann",
        };
        // The estimate takes each of these signs for an object, so two such requests do not fit.
        let large = format!("{:?}", "{".repeat(120_000));
        let abandoned = tokio::time::timeout(Duration::from_secs(1), ann.post("/keep", "", &large));
        assert!(abandoned.await.is_err());

        let began = Instant::now();
        let refused = async {
            (
                problem(ann.post("/keep", "", &large).await),
                began.elapsed(),
            )
        };
        let (refused, small) = tokio::join!(refused, ann.post("/keep", "", r#""tea""#));
        assert_eq!(
            (&*refused.0, refused.1.as_secs()),
            ("503 unavailable no", 1)
        );
        assert_eq!(small.0, 200);
        assert_eq!(ann.post("/keep", "", &large).await.0, 200);
    });
}

#[test]
fn a_flood_of_failures_is_logged_in_a_few_lines_and_hides_no_other_failure() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let is_logged = async |status: u16| {
            let body = format!(r#"{{"status":{status},"calls":false}}"#);
            let (own, answer) = ann.post("/plain/fail", "", &body).await;
            assert_eq!(own, status);
            answer["instance"].is_string()
        };
        let flood = join_all((0..200).map(|_| is_logged(503))).await;
        assert_eq!(flood.iter().filter(|it| **it).count(), 12);
        assert!(is_logged(500).await);
    });
}
