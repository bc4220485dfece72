//! Hand-offs and drains: the answer says what has happened, and a refusal has changed nothing.

use std::sync::Arc;

use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::cli::Exit;
use quorate_regions::operating::{HandOffError, HandOffTarget};
use quorate_regions::testing::TestCluster;
use tests::counter::Counter;
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, until};
use tokio::sync::Notify;

use super::admin::get;
use super::{COUNTER, COUNTERS, ask, holders, quorate_at, start, until_it_says};

/// Only the first node of `east` can run the singleton. `west` does not know it.
fn only_in_east(node: ClusterBuilder) -> ClusterBuilder {
    let own = &node.config().node;
    match (own.region.as_str(), own.name.as_str()) {
        ("east", "n0") => node.singleton(COUNTER, Counter::spec()),
        ("west", _) => node,
        _ => node.follow(COUNTER),
    }
}

#[test]
fn a_hand_off_to_a_region_that_cannot_run_the_singleton_stops_nothing() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH, only_in_east).await;
        let south = cluster.node("south", 0).cluster();
        let before = south.singleton(COUNTER).count().await.unwrap();
        for region in ["south", "west"] {
            let target = HandOffTarget::Region(region.parse().unwrap());
            let refused = south.hand_off("counter", target).await;
            assert_eq!(refused, Err(HandOffError::NoTarget(region.to_owned())));
        }
        assert_eq!(south.singleton(COUNTER).count().await, Ok(before + 1));
    });
}

#[test]
fn a_drain_that_would_end_a_singleton_needs_force_and_shows_in_the_status() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH, only_in_east).await;
        let (west, counter) = (
            cluster.node("west", 0),
            cluster.node("south", 0).singleton(COUNTER),
        );
        let before = counter.count().await.unwrap();
        let (outcome, text) = ask(west, "drain east/n0").await;
        assert_eq!(outcome, Exit::Problem, "{text}");
        assert!(
            text.contains("global/counter") && text.contains("--force"),
            "{text}"
        );
        assert_eq!(counter.count().await, Ok(before + 1));

        let (outcome, text) = ask(west, "drain east/n0 --force").await;
        assert_eq!(outcome, Exit::Well, "{text}");
        assert!(text.contains("global/counter"), "{text}");
        let (_, text) = ask(cluster.node("east", 0), "status").await;
        assert!(!text.contains("All is well"), "{text}");
        let cause = "east/n0: global/counter does not run: this node is drained";
        assert_eq!(until_it_says(west, "status", cause).await, Exit::Problem);
    });
}

#[tokio::test]
async fn the_last_node_that_has_a_retired_name_may_stop() {
    let cluster = TestCluster::start_with(
        &[("east", 2)],
        |config| config.set("admin.listen", "127.0.0.1:0"),
        |node| match node.config().node.name.as_str() {
            "n1" => node.keyed(COUNTERS, |_| Counter::spec()),
            _ => node,
        },
    );
    let cluster = cluster.await.unwrap();
    cluster.settle().await.unwrap();
    let old = cluster.node("east", 1);
    let admin = old.cluster().admin_addr().unwrap();
    let (code, text) = get(admin, "/may-stop", None).await.unwrap();
    assert_eq!(code, 503);
    assert_eq!(
        text.matches("`quorate retire counters`").count(),
        1,
        "{text}"
    );

    let (outcome, text) = ask(old, "retire countres").await;
    assert_eq!(outcome, Exit::Problem);
    assert!(text.contains("did you mean \"counters\""), "{text}");
    let (outcome, text) = ask(old, "retire counters").await;
    assert_eq!(outcome, Exit::Well, "{text}");
    let may_stop = async || get(admin, "/may-stop", None).await.filter(|it| it.0 == 200);
    until("the node may stop", may_stop).await;
    assert_eq!(ask(old, "drain east/n1").await.0, Exit::Well);
    assert_eq!(ask(old, "history counters").await.0, Exit::Well);
}

#[test]
fn a_drain_names_the_singleton_that_its_next_node_fails_to_start() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH, |node| {
            let failing =
                ChildSpec::new(|| Err::<Counter, _>(std::io::Error::other("no database")));
            let is_east = node.config().node.region.as_str() == "east";
            node.singleton(COUNTER, if is_east { Counter::spec() } else { failing })
        });
        let cluster = cluster.await;
        let (outcome, text) = ask(cluster.node("west", 0), "drain east/n0").await;
        assert_eq!(outcome, Exit::Problem, "{text}");
        assert!(text.contains("no node runs global/counter"), "{text}");
    });
}

/// Stops only when it is allowed to.
#[actor(shutdown = "2m")]
struct Slow(Arc<Notify>);

#[actor]
impl Slow {
    #[init]
    fn open(may_stop: Arc<Notify>) -> Self {
        Self(may_stop)
    }

    #[stopped]
    async fn stopped(&mut self) {
        self.0.notified().await;
    }
}

/// A terminal that lets the actor stop when the command has twice shown that it waits.
struct Terminal(String, Arc<Notify>);

impl std::io::Write for Terminal {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0 += &String::from_utf8_lossy(bytes);
        if self.0.matches("waiting").count() == 2 {
            self.1.notify_one();
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_hand_off_waits_for_a_slow_actor_and_shows_that_it_waits() {
    simulate(async || {
        static SLOW: Name<Slow> = Name::new("slow");
        let mut terminal = Terminal(String::new(), Arc::default());
        let spec = Slow::spec(Arc::clone(&terminal.1));
        let cluster = start(&ONE_NODE_EACH, move |node| {
            node.singleton(SLOW, spec.clone())
        })
        .await;
        let (file, arguments) = (
            cluster.node("south", 0).config_file(),
            ["hand-off", "slow", "west"],
        );
        let outcome = quorate_at(file, &arguments, &mut terminal, true).await;
        let Terminal(text, _) = terminal;
        assert_eq!(outcome, Exit::Well, "{text}");
        assert!(
            text.contains("waiting") && text.contains("west/n0"),
            "{text}"
        );
    });
}

#[test]
fn a_singleton_goes_back_to_its_preferred_region_only_if_its_file_says_so() {
    simulate(async || {
        static STAYS: Name<Counter> = Name::new("stays");
        let configure = |config: quorate_regions::config::ConfigBuilder| {
            config
                .set("singletons.counter.failback", "auto")
                .set("singletons.counter.failback_after", "2s")
        };
        let program = |node: ClusterBuilder| {
            node.singleton(COUNTER, Counter::spec())
                .singleton(STAYS, Counter::spec())
        };
        let cluster = TestCluster::start_with(&ONE_NODE_EACH, configure, program).await;
        let cluster = cluster.expect("it starts");
        // Otherwise east could be back before the others have missed it.
        cluster.settle().await.expect("both run in east");
        cluster.kill("east").await;
        cluster.settle().await.expect("both run elsewhere");
        let west = cluster.node("west", 0);
        let begun = std::time::Instant::now();
        cluster.restart("east").await.expect("it starts");
        until_it_says(west, "history counter", "went back to a preferred region").await;
        assert!(begun.elapsed() >= Duration::from_secs(2));
        // The command may ask a node that has not heard of the move yet.
        let is_home = |(name, place): &(String, String)| (name.clone(), place == "east/n0");
        let has_moved = async || {
            let places = holders(west.config_file()).await?;
            places.iter().any(|it| is_home(it).1).then_some(places)
        };
        let places = until("a holder in east", has_moved).await;
        let expected = [
            ("global/counter".to_owned(), true),
            ("global/stays".to_owned(), false),
        ];
        assert_eq!(places.iter().map(is_home).collect::<Vec<_>>(), expected);
    });
}
