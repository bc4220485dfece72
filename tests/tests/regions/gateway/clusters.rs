//! Calls in JSON in clusters that are distant, full, confined or changing.

use futures_util::future::join_all;
use quorate_regions::cli::Exit;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::log_capture::LogCapture;
use tests::three_regions::ONE_NODE_EACH;
use tests::{simulate, until};
use tokio::time::Instant;
use tracing::Level;

use super::program::{TREASURY, Wallet, actors};
use super::{Browser, problem, start};
use crate::databases::{REGIONS, confined};
use crate::operator::ask;

const PAYMENT: &str = r#"pay {"payer":"me","cents":1}"#;

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_payment_takes_no_more_round_trips_than_a_typed_call() {
    const ROUND_TRIP: Duration = Duration::from_millis(150);
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH).await;
        for (a, b) in [(0, 1), (0, 2), (1, 2)] {
            cluster.set_round_trip(ONE_NODE_EACH[a].0, ONE_NODE_EACH[b].0, ROUND_TRIP);
        }
        for (region, _) in ONE_NODE_EACH {
            let node = cluster.node(region, 0);
            let (treasury, ann) = (node.singleton(TREASURY), Browser::at(node, "ann"));
            treasury.total(None).await?;
            let since = Instant::now();
            assert!(treasury.pay("ann", 1).once(region).await?.is_ok());
            let (typed, since) = (since.elapsed(), Instant::now());
            let (status, _) = ann.post("/treasury/pay", region, r#"{"cents":1}"#).await;
            assert_eq!(status, 200);
            assert!(since.elapsed() < typed + ROUND_TRIP / 2, "{region}");
        }
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_full_node_asks_for_a_repetition_and_keeps_the_key_free() {
    simulate(async || {
        let configure = |it: ConfigBuilder| it.set("node.actors_max", 1);
        let cluster = TestCluster::start_with(&[("east", 1)], configure, actors).await?;
        let ann = Browser::at(cluster.node("east", 0), "ann");
        // An actor with a subscriber does not stop to make room.
        let (events, bob) = (ann.subscribe("", "").await, ann.of("bob"));
        let pay = || bob.post("/wallet/pay", "k", r#"{"cents":1}"#);
        assert_eq!(
            problem(bob.get("/wallet/total").await),
            "503 unavailable no"
        );
        assert_eq!(problem(pay().await), "503 unavailable no");
        drop(events);
        let total = until("room", async || pay().await.1["total"].as_u64()).await;
        assert_eq!(total, 1);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_error_of_a_confined_actor_stays_out_of_the_log() {
    simulate(async || {
        let configure = |it| confined(it, "wallets");
        let cluster = TestCluster::start_with(&REGIONS, configure, actors).await?;
        cluster.settle().await?;
        let ann = Browser::at(cluster.node("us", 0), "ann@eu");
        let (log, _guard) = LogCapture::install(Level::WARN);
        let failed = ann.post("/plain/fail", "", r#"{"status":502,"calls":false}"#);
        assert_eq!(problem(failed.await), "500 internal yes");
        let log = log.take().join("\n");
        assert!(
            log.contains("(confined)") && !log.contains("secret"),
            "{log}"
        );
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_command_calls_a_child_and_the_instance_of_one_region() {
    static TILLS: Name<ClusterSupervisor<Wallet, ()>> = Name::new("tills");
    simulate(async || {
        let configure = |it: ConfigBuilder| it.set("singletons.treasury.scope", "region");
        let program = |it| actors(it).supervisor(TILLS, |_, ()| Wallet::spec());
        let cluster = TestCluster::start_with(&ONE_NODE_EACH, configure, program).await?;
        cluster.settle().await?;
        let node = cluster.node("west", 0);
        node.cluster().supervisor(TILLS).start("front", ()).await?;
        for (command, expected, words) in [
            (format!("tills front {PAYMENT}"), Exit::Well, r#""total":1"#),
            (
                format!("tills back {PAYMENT}"),
                Exit::Problem,
                "has not run",
            ),
            (
                format!("treasury@east {PAYMENT}"),
                Exit::Well,
                r#""total":1"#,
            ),
            (
                format!("treasury@west {PAYMENT}"),
                Exit::Well,
                r#""total":1"#,
            ),
            (format!("treasury {PAYMENT}"), Exit::Problem, "has not run"),
        ] {
            let (exit, output) = ask(node, &format!("call {command}")).await;
            assert!(
                exit == expected && output.contains(words),
                "{command}: {output}"
            );
        }
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_command_follows_actors_that_are_evicted_and_handed_off() {
    simulate(async || {
        let configure = |it: ConfigBuilder| it.set("node.actors_max", 4);
        let cluster = TestCluster::start_with(&ONE_NODE_EACH, configure, actors).await?;
        cluster.settle().await?;
        let pay = async |caller: u32| {
            for step in 0..30 {
                let command = format!("call wallets {caller}-{} {PAYMENT}", step % 10);
                let (_, output) = ask(cluster.node("west", 0), &command).await;
                let total = format!(r#"{{"total":{},"#, step / 10 + 1);
                assert!(output.starts_with(&total), "{command}: {output}");
            }
        };
        let leave = async {
            cluster.pass(Duration::from_millis(300)).await;
            cluster.node("east", 0).leave().await
        };
        tokio::join!(leave, join_all((0..2).map(pay))).0?;
        Ok(())
    });
}
