//! Large requests are bounded, and a flood of failures is logged in a few lines.

use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::Request;
use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _};
use quorate_regions::gateway::Gateway;
use tests::simulate;
use tokio::time::{Instant, sleep};
use tower_service::Service as _;

use super::program::User;
use super::{Browser, one_node, problem, read};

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
fn unfinished_large_bodies_share_a_bound_until_their_clients_have_paused_too_long() {
    simulate(async || {
        let (cluster, _) = one_node().await;
        let count = async |_, _: User, text: String| Ok(text.len() as u64);
        let gateway = Gateway::new().write("/count", count);
        let router = gateway.router(&cluster.node("east", 0).cluster()).unwrap();
        let began = Instant::now();
        // Sends a text without its length, in two pieces with a pause between them.
        let upload = async |bytes: usize, start: u64, pause: u64| {
            sleep(Duration::from_secs(start)).await;
            let pieces = [
                (0, format!("\"{}", " ".repeat(bytes))),
                (pause, "\"".to_owned()),
            ];
            let pieces = stream::iter(pieces).then(async |(pause, text)| {
                sleep(Duration::from_secs(pause)).await;
                Ok::<_, std::io::Error>(Bytes::from(text))
            });
            let request = Request::post("/count")
                .header("authorization", "ann")
                .header("content-type", "application/json")
                .body(Body::from_stream(pieces));
            let answer = router.clone().call(request.unwrap()).await.unwrap();
            let (status, json) = read(answer).await;
            (status, json.as_u64(), began.elapsed().as_secs())
        };
        // Each of these counts with 2 MiB, so together they fill the bound.
        let paused = join_all((0..32).map(|_| upload(300_000, 0, 100)));
        let others = [(300_000, 5), (1_000, 5), (300_000, 40), (3_000_000, 40)];
        let others = join_all(others.map(|(bytes, start)| upload(bytes, start, 0)));
        let (paused, others) = tokio::join!(paused, others);
        assert_eq!(paused, [(503, None, 30); 32]);
        let expected = [
            (503, None, 6),
            (200, Some(1_000), 5),
            (200, Some(300_000), 40),
            (413, None, 40),
        ];
        assert_eq!(others, expected);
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
