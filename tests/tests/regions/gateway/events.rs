//! Streams and subscriptions as server-sent events.

use std::time::Duration;

use axum::body::to_bytes;
use axum::response::Response;
use futures_util::StreamExt as _;
use serde_json::json;
use tests::simulate;
use tokio::time::{Instant, sleep};

use super::program::WALLETS;
use super::{Browser, EventReader, one_node, problem, read};

async fn pay(user: &Browser, key: &str) {
    assert_eq!(user.post("/wallet/pay", key, r#"{"cents":1}"#).await.0, 200);
}

async fn next_total(events: &mut EventReader) -> u64 {
    loop {
        let (name, data) = events.next().await.expect("an event");
        if name != "begin" {
            return data["total"].as_u64().expect("a receipt");
        }
    }
}

#[test]
fn a_subscription_resumes_after_its_last_event_or_its_beginning() {
    simulate(async || {
        let (cluster, ann) = one_node().await;
        pay(&ann, "a").await;
        let mut early = ann.subscribe("", "").await;
        assert_eq!(
            early.next().await,
            Some(("begin".to_owned(), json!(early.last_id)))
        );
        let begun = early.last_id.clone();
        drop(early);
        pay(&ann, "b").await;
        pay(&ann.of("bob"), "a").await;

        // The header of a reconnection takes the place of the query.
        let (mut events, since) = (ann.subscribe("?after=last-9", &begun).await, Instant::now());
        pay(&ann, "c").await;
        assert_eq!(
            [next_total(&mut events).await, next_total(&mut events).await],
            [2, 3]
        );
        assert_eq!(
            next_total(&mut ann.subscribe("?after=last-9", "").await).await,
            1
        );
        let polyfill = format!("?after=last-9&lastEventId={begun}");
        assert_eq!(next_total(&mut ann.subscribe(&polyfill, "").await).await, 2);
        assert_eq!(events.next().await, None);
        assert_eq!(since.elapsed().as_secs() / 60, 5);

        let prune = || ann.post("/wallet/prune", "p", r#"{"number":2,"length":300000}"#);
        assert_eq!(prune().await.0, 200);
        assert_eq!(problem(prune().await), "409 already_handled yes");
        let pruned = ann.get(&format!("/wallet/payments?after={begun}")).await;
        assert_eq!(problem(pruned), "410 pruned yes");

        let wrong = ann.get("/wallet/payments?after=soon").await;
        assert_eq!(problem(wrong), "400 invalid_input no");
        assert_eq!(ann.of("outage").subscribe("", "").await.next().await, None);
        let node = cluster.node("east", 0);
        node.keyed(WALLETS)
            .forget("ann")
            .await
            .expect("it is deleted");
        let replaced = ann
            .get(&format!("/wallet/payments?after={}", events.last_id))
            .await;
        assert_eq!(problem(replaced), "410 replaced yes");

        let (mut events, since) = (ann.subscribe("", "").await, Instant::now());
        let to_end = async { while events.next().await.is_some() {} };
        tokio::join!(node.leave(), to_end).0.expect("it leaves");
        assert!(since.elapsed() < Duration::from_mins(1));
    });
}

#[test]
fn a_stream_ends_with_an_event_that_says_whether_it_is_complete() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let count = async |to: u8| {
            let json = [("content-type", "application/json; charset=utf-8")];
            ann.send("POST /wallet/count", &json, &format!(r#"{{"to":{to}}}"#))
                .await
        };
        for (to, last) in [(2, "end"), (9, "problem")] {
            let mut events = EventReader::new(count(to).await);
            for number in [1, 2] {
                assert_eq!(events.next().await, Some((String::new(), json!(number))));
            }
            let (name, data) = events.next().await.expect("a last event");
            assert_eq!((&*name, data["error"] == "too far"), (last, to == 9));
            assert_eq!(events.next().await, None);
        }
        assert_eq!(problem(read(count(0).await).await), "400 refused yes");
    });
}

async fn open_stream(user: &Browser, method: &str, json: &str) -> Response {
    let headers = [("content-type", "application/json")];
    user.send(&format!("POST /wallet/{method}"), &headers, json)
        .await
}

#[test]
fn a_proxy_is_told_not_to_hold_events_back_and_a_client_how_long_to_pause() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let subscription = ann.send("GET /wallet/payments", &[], "").await;
        for answer in [subscription, open_stream(&ann, "tick", "").await] {
            assert_eq!(answer.headers()["x-accel-buffering"], "no");
        }
        let limited = ann.of("hasty").send("GET /wallet/payments", &[], "").await;
        assert_eq!(
            to_bytes(limited.into_body(), 100).await.unwrap(),
            "retry: 60000\n\n"
        );
    });
}

#[test]
fn a_planned_stop_ends_a_stream_at_once_with_a_problem() {
    simulate(async || {
        let (cluster, ann) = one_node().await;
        let mut events = EventReader::new(open_stream(&ann, "tick", "").await);
        let last = async {
            loop {
                match events.next().await.expect("a last event") {
                    (name, _) if name.is_empty() => sleep(Duration::from_millis(10)).await,
                    (name, data) => return (name, data["detail"].clone()),
                }
            }
        };
        let (last, left) = tokio::join!(last, cluster.node("east", 0).leave());
        left.expect("it leaves");
        let why = json!("the stream is cut off, because its node stops");
        assert_eq!(last, ("problem".to_owned(), why));
    });
}

#[test]
fn a_client_that_stops_reading_is_dropped_but_a_reader_may_collect_all_events() {
    simulate(async || {
        let (_cluster, ann) = one_node().await;
        let endless = async || {
            open_stream(&ann, "tick", "")
                .await
                .into_body()
                .into_data_stream()
        };
        // A server keeps each piece that it cannot write.
        let (since, unwritten) = (Instant::now(), endless().await.skip(1).take(100));
        let unwritten: Vec<_> = unwritten.collect().await;
        assert!(unwritten.last().is_some_and(Result::is_err));
        assert_eq!((unwritten.len(), since.elapsed().as_secs()), (9, 30));

        let collected: Vec<_> = endless().await.take(100).collect().await;
        assert_eq!(collected.iter().flatten().count(), 100);
    });
}
