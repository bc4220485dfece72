//! The node on which a singleton runs: its home regions, its scope, hand-offs and fail-overs.

use std::sync::Arc;
use std::time::Instant;

use quorate::prelude::*;
use quorate_regions::operating::HandOffTarget;
use quorate_regions::testing::TestCluster;
use tests::three_regions::{ONE_NODE_EACH, REGIONS, until};
use tests::{PATIENCE, simulate};
use tokio::sync::Notify;

use super::counter::{COUNTER, Counter, program, start, with_home};
use crate::cluster::config_file;

#[test]
fn a_singleton_starts_at_home_is_handed_off_and_survives_its_node() {
    simulate(async || {
        let site = start(program).await;
        site.settle().await.expect("it settles");
        let [east, south, west] = REGIONS.map(|region| site.node(region, 0));

        let counter = south.singleton(COUNTER);
        let (total, first) = counter
            .add()
            .timeout(PATIENCE)
            .await
            .expect("a node runs the singleton");
        assert_eq!(total, 1);
        assert_eq!(
            east.singleton(COUNTER)
                .add()
                .await
                .map(|(total, epoch)| (total, epoch == first)),
            Ok((2, true))
        );

        let moved = south
            .cluster()
            .hand_off(
                "counter",
                HandOffTarget::Region("west".parse().expect("a name")),
            )
            .await
            .expect("west takes over");
        assert_eq!(moved.region.as_str(), "west");
        let (total, second) = counter.add().await.expect("it runs in west");
        assert_eq!((total, second), (1, moved.epoch.0));
        assert!(second > first);

        west.kill().await;
        // A call would fail in doubt until south has seen its connection close.
        tokio::time::sleep(Duration::from_millis(100)).await;
        let (total, third) = counter
            .add()
            .timeout(PATIENCE)
            .await
            .expect("east takes over");
        assert_eq!(total, 1);
        assert!(third > second);
        east.leave().await.expect("nothing is stuck");
        south.leave().await.expect("nothing is stuck");
    });
}

#[test]
fn the_status_tells_a_singleton_that_starts_from_one_that_runs() {
    simulate(async || {
        let (starting, may_start) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let signals = (Arc::clone(&starting), Arc::clone(&may_start));
        let slow = ChildSpec::new_async(move || {
            let (starting, may_start) = signals.clone();
            async move {
                starting.notify_one();
                may_start.notified().await;
                Counter::default()
            }
        });
        let site = start(move |node| match node.config().node.region.as_str() {
            "east" => node.singleton(COUNTER, slow.clone()),
            _ => node.follow(COUNTER),
        });
        let site = site.await;
        let east = site.node("east", 0).cluster();
        let holder = || async {
            let status = east.status().await.expect("east lives");
            status.singletons[0].holder.clone()
        };

        starting.notified().await;
        let starts = holder().await.expect("east holds the lease");
        assert!(!starts.is_running, "{starts:?}");
        may_start.notify_one();
        let (_, epoch) = east.singleton(COUNTER).add().await.expect("it has started");
        // The actor may answer before the node has noted its start.
        let running = async || holder().await.filter(|it| it.is_running);
        assert_eq!(until("a running holder", running).await.epoch.0, epoch);
    });
}

#[test]
fn a_name_with_two_scopes_runs_under_one_and_the_other_node_reports_it() {
    simulate(async || {
        let site = TestCluster::start(&ONE_NODE_EACH, |node| node).await;
        let site = site.expect("all join");
        let [east, south, west] = REGIONS.map(|region| site.node(region, 0));
        config_file::set(east, "singletons.counter.scope", "'region'");
        for node in [south, west] {
            config_file::set(node, "singletons.counter.home", "['west']");
        }
        let restarts = site.nodes().map(|node| node.restart_with(program));
        futures_util::future::try_join_all(restarts)
            .await
            .expect("all join");
        let (east, west) = (east.cluster(), west.cluster());

        let since = Instant::now();
        loop {
            let statuses = [
                east.status().await.expect("east lives"),
                west.status().await.expect("west lives"),
            ];
            let [east, west] = statuses.map(|status| status.singletons[0].clone());
            let is_held = [&east, &west].map(|singleton| singleton.holder.is_some());
            let differs = [&east, &west].map(|singleton| !singleton.scope_conflicts.is_empty());
            assert!(is_held != [true; 2], "{east:?} {west:?}");
            if is_held.contains(&true) && is_held == [differs[1], differs[0]] {
                return;
            }
            assert!(since.elapsed() < PATIENCE, "{east:?} {west:?}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    });
}

#[test]
fn a_regional_singleton_serves_its_own_region_and_runs_only_in_home_regions() {
    simulate(async || {
        // East is a home region, but its node cannot run the singleton. South's node can, but south
        // is not a home region.
        let site = TestCluster::start_with(
            &ONE_NODE_EACH,
            |config| with_home(config).set("singletons.counter.scope", "region"),
            |node| match node.config().node.region.as_str() {
                "east" => node.follow(COUNTER),
                "west" => node.singleton(COUNTER, Counter::spec().restart(Restart::Temporary)),
                _ => program(node),
            },
        );
        let site = site.await.expect("all join");
        let [east, south, west] = REGIONS.map(|region| site.node(region, 0).cluster());
        let counter = west.singleton(COUNTER);
        let call = || async { counter.add().timeout(PATIENCE).await };
        let (_, first) = call().await.expect("west has its own");
        let since = Instant::now();
        while west.status().await.expect("west lives").members.len() < REGIONS.len() {
            assert!(since.elapsed() < PATIENCE, "west does not see everyone");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }

        // West now knows all members. A node that starts a singleton reports its address to the
        // members that may call it, which must not include those of other regions here.
        counter.end().await.expect("it ends");
        let mut answer = call().await;
        while let Err(CallError::Exited(_)) = answer {
            // The call was in the mailbox when the instance stopped.
            answer = call().await;
        }
        let (_, second) = answer.expect("west starts a new instance");
        assert!(second > first);
        for elsewhere in [&east, &south] {
            let timeout = Duration::from_secs(2);
            let answer = elsewhere.singleton(COUNTER).add().timeout(timeout).await;
            assert_eq!(answer, Err(CallError::Timeout), "of {:?}", elsewhere.node());
        }
        assert_eq!(
            call().await,
            Ok((2, second)),
            "the calls from elsewhere did not reach it"
        );
    });
}
