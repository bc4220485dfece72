//! Starts are admitted by the backlog of the workflows that have begun (Y15).

use futures_util::future::join_all;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::workflows::Steps;
use tokio::time::{Instant, sleep};

use super::script::{Ending, FLAW, Flaw, SCRIPTS, SECOND, WALLETS, act, only, run, start};
use crate::one_node::problems;

/// Starts so many workflows at this interval, and returns how many were accepted.
async fn accepted(cluster: &TestCluster, count: u32, interval: Duration) -> usize {
    let starts = (0..count).map(async |number| {
        sleep(number * interval).await;
        let script = only(cluster).workflows(SCRIPTS).get(&number.to_string());
        script.start(0).await == Ok(Ok(true))
    });
    join_all(starts).await.iter().filter(|it| **it).count()
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn after_ten_times_the_capacity_in_starts_a_participant_answers_within_a_second() {
    run(flood);
}

/// The wallet takes 10 calls a second.
pub(super) async fn flood() -> crate::Outcome {
    let (cluster, _) = start(async |w| {
        let _ = act(&w, "check", 10).await;
        w.call("book", w.keyed(WALLETS).get("till").work(100)).await;
        Ok(String::new())
    })
    .await?;
    let count = accepted(&cluster, 12 * 100, SECOND / 100).await;
    let (began, till) = (Instant::now(), only(&cluster).keyed(WALLETS).get("till"));
    till.balance().timeout(200 * SECOND).await?;
    let time = began.elapsed();
    assert!(time < SECOND, "the call has waited for {time:?}");
    assert!(count >= 12 * 10, "only {count} starts were accepted");
    let named = problems(only(&cluster)).await.concat();
    assert!(named.contains("scripts is overloaded"), "{named}");
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_burst_a_slow_method_or_a_receiver_that_is_down_refuses_no_start() {
    async fn order(w: Steps, millis: u64) -> Ending {
        let wallet = w.keyed(WALLETS).get(w.id());
        w.call("work", wallet.work(millis * (w.id().len() as u64 - 1)))
            .await;
        let _ = w.call("flawed", wallet.flawed()).await;
        Ok(String::new())
    }
    run(async || {
        let (cluster, _) = start(async |w| order(w, 0).await).await?;
        assert_eq!(accepted(&cluster, 400, Duration::ZERO).await, 400);
        Ok(())
    });
    run(async || {
        let (cluster, _) = start(async |w| order(w, 1_500).await).await?;
        assert_eq!(accepted(&cluster, 300, SECOND / 60).await, 300);
        Ok(())
    });
    run(async || {
        FLAW.set(Flaw::Status(503));
        let (cluster, _) = start(async |w| order(w, 0).await).await?;
        assert_eq!(accepted(&cluster, 300, SECOND / 60).await, 300);
        Ok(())
    });
}
