//! Streams and subscriptions as server-sent events.

use std::time::Duration;

use serde_json::json;
use tests::simulate;
use tokio::time::Instant;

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
