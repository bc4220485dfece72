//! The status, the plan, the history, the log and the metrics say what is so, and say it once.

use std::io;

use quorate::prelude::*;
use quorate_regions::cli::Exit;
use quorate_regions::testing::TestCluster;
use tests::counter::Counter;
use tests::log_capture::LogCapture;
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, until};

use super::admin::get;
use super::{COUNTER, COUNTERS, ask, program, start, until_it_says};

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn plan_and_history_know_the_singletons_of_other_programs() {
    simulate(async || {
        let cluster = TestCluster::start_with(
            &[("east", 2), ("south", 1), ("west", 1)],
            |config| config.set("singletons.counter.scope", "region"),
            |node| match node.config().node.name.as_str() {
                "n1" => program(node),
                _ => node,
            },
        );
        let cluster = cluster.await.unwrap();
        cluster.settle().await.unwrap();
        let asked = cluster.node("west", 0);
        let (outcome, text) = ask(asked, "plan --without east/n1").await;
        assert_eq!(outcome, Exit::Problem, "{text}");
        assert_eq!(
            text.matches("\tstops").count(),
            2,
            "one line a name: {text}"
        );
        // The only voter runs nothing, but the regional singleton of the other node needs it.
        let (_, text) = ask(asked, "plan --without east/n0").await;
        assert!(text.contains("/counter\teast/n1\tstops"), "{text}");
        assert!(!text.contains("counters"), "{text}");

        let (outcome, text) = ask(asked, "history counter").await;
        assert!(outcome == Exit::Well && text.contains("east/n1"), "{text}");
        let (outcome, text) = ask(asked, "history cuonter").await;
        assert_eq!(outcome, Exit::Problem, "{text}");
        assert!(text.contains("did you mean \"counter\""), "{text}");
    });
}

#[test]
fn a_name_that_does_not_run_is_a_problem_with_its_cause() {
    simulate(async || {
        let cluster = TestCluster::start(&[("east", 1)], |node| {
            let failing = ChildSpec::new(|| Err::<Counter, _>(io::Error::other("no database")));
            node.singleton(COUNTER, failing).follow_keyed(COUNTERS)
        });
        let cluster = cluster.await.unwrap();
        let node = cluster.node("east", 0);
        let (_, text) = ask(node, "status").await;
        assert!(!text.contains("All is well"), "{text}");
        for cause in [
            "no database",
            "global/counters does not run: this node only calls it",
        ] {
            assert_eq!(until_it_says(node, "status", cause).await, Exit::Problem);
        }
    });
}

#[test]
fn shards_that_move_together_are_one_line_of_the_log() {
    simulate(async || {
        let (log, _guard) = LogCapture::install(tracing::Level::INFO);
        let cluster = start(&ONE_NODE_EACH, |node| {
            node.keyed(COUNTERS, |_| Counter::spec())
        })
        .await;
        cluster.node("east", 0).leave().await.unwrap();
        let mut lines = log.take();
        lines.retain(|line| line.contains("global/counters"));
        // Each node may have moved some shards to better nodes before.
        assert!((1..=6).contains(&lines.len()), "{lines:#?}");
        assert!(
            lines.iter().all(|line| line.contains("shards=")),
            "{lines:#?}"
        );
    });
}

#[tokio::test]
async fn counters_are_0_before_their_first_event() {
    let cluster = TestCluster::start_with(
        &[("quiet", 1)],
        |config| config.set("admin.listen", "127.0.0.1:0"),
        |node| node.follow(Name::<Counter>::new("unmoved")),
    );
    let cluster = cluster.await.unwrap();
    let admin = cluster.node("quiet", 0).cluster().admin_addr().unwrap();
    let (_, metrics) = until("metrics", async || get(admin, "/metrics", None).await).await;
    for series in [
        r#"quorate_region_silence_total{region="quiet"} "#,
        r#"quorate_leases_expired_total{name="global/unmoved"} 0"#,
        r#"quorate_moves_total{name="global/unmoved",cause="drain"} 0"#,
    ] {
        assert!(metrics.contains(series), "{series} in {metrics}");
    }
}
