//! The shards of one name in several databases (P1 to P4).

use std::cell::Cell;

use futures_util::future::join_all;
use quorate::host::plant;
use quorate::testing::{Simulation, random_below};
use quorate_protocol::mutations::Mutation;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::{Faults, TestCluster};
use tokio::time::sleep;

use super::clinic::{Books, Chart, Gate};
use super::{
    Outcome, REGIONS, SECOND, assert_refused, edit_files, quorate, restart_all, simulate,
    status_with,
};

const ALL: [&str; 3] = ["a", "b", "c"];
const LIST: &str = "singletons.patients.databases";

fn with_sections(config: ConfigBuilder) -> ConfigBuilder {
    let add = |config: ConfigBuilder, name| config.set(&format!("databases.{name}.url_file"), name);
    ALL.into_iter().fold(config, add)
}

async fn start(regions: &[(&str, usize)], listed: &[&str]) -> Outcome<(TestCluster, Books)> {
    let configure = |it| {
        with_sections(it)
            .set(LIST, listed.to_vec())
            .set("timings.lease_max", "3s")
    };
    let cluster = TestCluster::start_with(regions, configure, Gate::default().program()).await?;
    cluster.settle().await?;
    let books = Books::new(None, "w", 24);
    books.fill(cluster.any_node().await, 3).await?;
    Ok((cluster, books))
}

async fn form_anew(cluster: &TestCluster, listed: &[&str]) -> Outcome {
    for node in cluster.nodes() {
        node.lose_disk().await;
    }
    for name in ALL {
        cluster.release_database(name);
    }
    edit_files(cluster, LIST, &format!("{LIST} = {listed:?}"))?;
    restart_all(cluster).await
}

fn one_of<T: Copy>(items: &[T]) -> T {
    items[random_below(items.len() as u64) as usize]
}

async fn pause(seconds_max: u64) {
    sleep(Duration::from_millis(random_below(seconds_max * 1_000))).await;
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn sweep_of_moves_under_all_faults_loses_and_doubles_nothing() {
    Simulation::new().seeds(2).run(async || {
        let (cluster, books) = start(one_of(&[&REGIONS[..], &[("eu-a", 3)]]), &["a"]).await?;
        let move_to = async |to: &str| {
            let command = format!("move-records patients --to {to}");
            quorate(cluster.any_node().await, &command).await
        };
        let visits = join_all((0..4).map(async |_| {
            loop {
                drop(tokio::time::timeout(5 * SECOND, books.visit(cluster.any_node().await)).await);
                pause(1).await;
            }
        }));
        let moves = async {
            loop {
                let to = one_of(&["a,b,c", "a,b,c", "b,c", "a", "c", "regions"]);
                // The operator may change the plan before a move has ended.
                drop(tokio::time::timeout(one_of(&[1, 10]) * SECOND, move_to(to)).await);
                pause(2).await;
            }
        };
        let outages = async {
            for _ in 0..8 {
                let name = one_of(&ALL);
                pause(10).await;
                cluster.stop_database(name);
                pause(one_of(&[1, 8])).await;
                cluster.start_database(name);
            }
        };
        let faults = cluster.disturb(Faults::all());
        tokio::select! {
            _ = visits => {}
            () = moves => {}
            () = outages => {}
        }
        faults.end().await?;
        move_to("b,c").await?;
        assert_eq!(cluster.dump_database("a"), []);
        if random_below(2) == 0 {
            form_anew(&cluster, &["c", "a", "b"]).await?;
        }
        books.check(cluster.any_node().await).await
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_move_evens_the_shards_out_and_the_status_asks_for_the_new_list() {
    simulate(async || {
        let (cluster, books) = start(&REGIONS[..1], &["a"]).await?;
        let node = cluster.any_node().await;
        for (to, reason) in [
            ("a,d", "no section [databases.d]"),
            ("a,a", "a is listed twice"),
            ("a,regions", "cannot share"),
        ] {
            assert_refused(node, &format!("move-records patients --to {to}"), reason).await;
        }
        let said = quorate(node, "move-records patients --to a,b,c").await?;
        assert!(said.contains(r#"must list ["a", "b", "c"]"#), "{said}");
        status_with(node, "a (22), b (21), c (21)").await;
        status_with(
            node,
            "which `databases` of [singletons.patients] does not list",
        )
        .await;
        form_anew(&cluster, &["a"]).await?;
        status_with(node, "`databases` does not list it").await;
        edit_files(&cluster, LIST, &format!("{LIST} = {ALL:?}"))?;
        restart_all(&cluster).await?;
        books.check(node).await?;
        status_with(node, "All is well").await;
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_cluster_that_is_formed_anew_waits_for_a_silent_database() {
    simulate(async || {
        let (cluster, books) = start(&REGIONS[..1], &ALL).await?;
        cluster.stop_database("b");
        form_anew(&cluster, &["b", "c", "a"]).await?;
        sleep(10 * SECOND).await;
        let status = quorate(cluster.any_node().await, "status").await;
        cluster.start_database("b");
        books.check(cluster.any_node().await).await?;
        assert!(status.is_err_and(|it| it.contains("the database b is unavailable")));
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_cluster_that_is_formed_anew_refuses_a_shard_that_two_databases_have() {
    simulate(async || {
        let (cluster, _) = start(&REGIONS[..1], &["a"]).await?;
        let node = cluster.any_node().await;
        let has_begun = async {
            // A shard's own rows arrive before its first record.
            let is_record = |it: &(_, String, _)| it.1.starts_with("key-");
            while !cluster.dump_database("b").iter().any(is_record) {
                sleep(SECOND / 1_000).await;
            }
        };
        tokio::select! {
            moved = quorate(node, "move-records patients --to b") => panic!("{moved:?}"),
            () = has_begun => form_anew(&cluster, &ALL).await?,
        }
        status_with(node, "the databases a and b both have records of the shard").await;
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_cluster_that_is_formed_anew_starts_no_key_empty_whose_database_is_not_listed() {
    let scenario = async |listed| {
        let (cluster, books) = start(&REGIONS[..1], &["a"]).await?;
        let node = cluster.any_node().await;
        cluster.stop_database("a");
        form_anew(&cluster, &[listed]).await?;
        sleep(10 * SECOND).await;
        cluster.start_database("a");
        let loaded = books.on(node).saved::<Chart>(&books.key(0)).await;
        assert!(!matches!(loaded, Ok(None)), "the chart is lost");
        status_with(node, "the database a has records of the shard").await;
        edit_files(&cluster, LIST, &format!("{LIST} = ['a']"))?;
        restart_all(&cluster).await?;
        books.check(node).await
    };
    for listed in ["regions", "b"] {
        simulate(async || scenario(listed).await);
    }
    let failure = Simulation::new()
        .seeds(1)
        .replays(0)
        .find_failure(async || {
            let _fault = plant(Some(Mutation::SkipsSilentDatabase));
            scenario("b").await
        });
    assert!(failure.is_some_and(|it| it.reason().contains("is lost")));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_cluster_that_is_formed_anew_starts_no_key_empty_whose_database_has_no_section() {
    simulate(async || {
        let (cluster, books) = start(&REGIONS[..1], &["a"]).await?;
        let node = cluster.any_node().await;
        quorate(node, "move-records patients --to a,b").await?;
        edit_files(&cluster, "databases.b", "")?;
        form_anew(&cluster, &["a"]).await?;
        status_with(node, "knows of shards in the database b").await;
        edit_files(&cluster, "databases.b", "databases.b.url_file = 'b'")?;
        edit_files(&cluster, LIST, &format!("{LIST} = ['a', 'b']"))?;
        restart_all(&cluster).await?;
        books.check(node).await
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_database_that_went_back_while_all_nodes_were_dead_is_refused_until_the_loss_is_accepted() {
    simulate(async || {
        let (cluster, books) = start(&REGIONS, &["a", "b"]).await?;
        let node = cluster.any_node().await;
        books.check(node).await?;
        let said = quorate(node, "accept-loss patients").await?;
        assert!(said.contains("has left: 0"), "{said}");
        cluster.back_up_database("b");
        books.fill(node, 1).await?;
        sleep(15 * SECOND).await;
        for node in cluster.nodes() {
            node.kill().await;
        }
        cluster.roll_back_database("b");
        restart_all(&cluster).await?;
        let visits = async |id| {
            let chart = books.on(node).saved::<Chart>(&books.key(id)).await;
            chart.map(|it| it.expect("a chart").visits.len())
        };
        let found = join_all((0..24).map(visits)).await;
        assert!(found.iter().flatten().all(|it| *it == 4), "{found:?}");
        let lost = found.iter().position(Result::is_err).ok_or("no refusal")?;
        assert!(format!("{:?}", found[lost]).contains("has lost commits"));

        quorate(node, "accept-loss patients").await?;
        while join_all((0..24).map(visits))
            .await
            .iter()
            .any(Result::is_err)
        {
            sleep(SECOND).await;
        }
        let found = join_all((0..24).map(visits)).await;
        assert!(found.iter().flatten().any(|it| *it == 3), "{found:?}");
        books.fill(node, 1).await
    });
}

pub(super) static COUNTERS: Name<Counter> = Name::new("counters");

#[actor]
pub(super) struct Counter(#[autosaved] u32);

#[actor]
impl Counter {
    pub fn add(&mut self) {
        self.0 += 1;
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn calls_that_wait_for_a_lost_database_hold_no_other_shard_up() {
    simulate(async || {
        let configure = |it| with_sections(it).set("singletons.counters.databases", ALL);
        let program = |it: ClusterBuilder| it.keyed(COUNTERS, |_| Counter::spec());
        let cluster = TestCluster::start_with(&REGIONS[..1], configure, program).await?;
        let node = cluster.any_node().await;
        let counters = node.keyed(COUNTERS);
        for key in 0..10 {
            counters.get(&key.to_string()).add().await?;
        }
        let healthy = counters.get(&cluster.dump_database("a")[0].1);
        cluster.stop_database("b");
        cluster.stop_database("c");
        let failed = Cell::new(0);
        // Two thirds of these calls wait for 4 s, which would fill the window of the name.
        let flood = join_all((10..6_000).map(async |key| {
            sleep(key * SECOND / 2_000).await;
            let has_failed = counters.get(&key.to_string()).add().await.is_err();
            failed.update(|it| it + u32::from(has_failed));
        }));
        let probes = async {
            for _ in 0..60 {
                healthy.add().timeout(SECOND / 10).await?;
                sleep(SECOND / 10).await;
            }
            Outcome::Ok(())
        };
        tokio::join!(flood, probes).1?;
        assert!((3_700..4_200).contains(&failed.get()), "{failed:?}");
        status_with(node, "the database b is unavailable").await;
        Ok(())
    });
}
