//! Clients that follow the gateway's rules, while the cluster behind it has all kinds of faults.

use std::time::Duration;

use quorate::testing::Simulation;
use quorate_regions::testing::Faults;
use tests::three_regions::ONE_NODE_EACH;
use tokio::time::{sleep, timeout};

use super::{Browser, start};

const PAYMENTS: u64 = 12;
/// The time after which a client gives a connection up, because its node may be dead.
const SILENCE: Duration = Duration::from_secs(25);

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn sweep_counts_each_payment_and_each_event_once() {
    Simulation::new().run(async || {
        let cluster = start(&ONE_NODE_EACH).await;
        let browser = async || Browser::at(cluster.any_node().await, "ann");
        let faults = cluster.disturb(Faults::all());
        let pay = async {
            for number in 1..=PAYMENTS {
                loop {
                    sleep(Duration::from_secs(2)).await;
                    let (ann, key) = (browser().await, number.to_string());
                    match timeout(SILENCE, ann.post("/wallet/pay", &key, r#"{"cents":1}"#)).await {
                        Ok((200, receipt)) => break assert_eq!(receipt["total"], number),
                        Ok((503 | 504, problem)) if problem["handled"] != "yes" => {}
                        Ok(answer) => panic!("a client would give up after {answer:?}"),
                        Err(_silence) => {}
                    }
                }
            }
        };
        let follow = async {
            let (mut seen, mut last_id) = (0, String::new());
            while seen < PAYMENTS {
                sleep(Duration::from_secs(1)).await;
                let ann = browser().await;
                let Ok(mut events) =
                    timeout(SILENCE, ann.subscribe("?after=last-99", &last_id)).await
                else {
                    continue;
                };
                while let Ok(Some((name, data))) = timeout(SILENCE, events.next()).await {
                    if name.is_empty() {
                        seen += 1;
                        assert_eq!(data["total"], seen);
                    }
                }
                last_id = events.last_id;
            }
        };
        let both = timeout(Duration::from_hours(1), async { tokio::join!(pay, follow) });
        both.await.expect("the clients make progress");
        faults.end().await?;
        assert_eq!(browser().await.get("/wallet/total").await.1, PAYMENTS);
        Ok(())
    });
}
