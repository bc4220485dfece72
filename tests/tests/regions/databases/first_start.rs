//! A name or a place that has never run starts neither empty beside its data, nor abroad.

use std::convert::identity;
use std::fs;

use futures_util::future::try_join_all;
use quorate::durable::Table;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;

use super::clinic::{Books, Gate, Patient};
use super::moves::{COUNTERS, Counter};
use super::{
    REGIONS, SECOND, confined, edit_files, file_without, restart_all, simulate, status_with,
};

static TALLIES: Name<Counter> = Name::new("tallies");
static GUESTS: Name<Patient> = Name::new("guests");

static LINES: Table<u64, u32> = Table::new("lines");

/// A [`Counter`] after a deploy that has widened its number.
#[actor]
struct WideCounter(#[autosaved] u64);

#[actor]
impl WideCounter {
    pub fn add(&mut self) {
        self.0 += 1;
    }
}

/// An actor that has a table, and no state.
#[actor]
#[derive(Default)]
struct Log;

#[actor]
impl Log {
    pub fn add(&self, cx: &mut Context<Self>) {
        cx.append(LINES, &1).stage();
    }
}

fn counters(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(COUNTERS, |_| Counter::spec())
}

#[test]
fn a_new_cluster_has_the_newest_format_when_its_nodes_have_joined() {
    simulate(async || {
        let cluster = TestCluster::start(&REGIONS, identity).await?;
        for node in cluster.nodes() {
            let format = node.cluster().status().await.and_then(|it| it.format);
            assert_eq!(format.map(|it| it.to_string()).as_deref(), Some("7"));
        }
        Ok(())
    });
}

#[test]
fn a_renamed_name_does_not_start_in_a_rolling_deploy_until_the_old_one_is_retired() {
    simulate(async || {
        let cluster = TestCluster::start(&[("east", 2)], counters).await?;
        let [old, new] = [0, 1].map(|it| cluster.node("east", it));
        old.keyed(COUNTERS).get("ann").add().await?;
        new.leave().await?;
        new.restart_with(|node| {
            node.keyed(TALLIES, |_| Counter::spec())
                .keyed(GUESTS, |_| Patient::spec(Gate::default()))
        })
        .await?;
        let tally = new.keyed(TALLIES).get("ann");
        let added = tally.add().timeout(30 * SECOND);
        let refusal = format!("{:?}", added.await.expect_err("it does not start"));
        assert!(refusal.contains("this program lacks counters"), "{refusal}");
        status_with(old, "tallies has no data yet").await;
        // A name with another type of state is no suspect.
        new.keyed(GUESTS).get("ann").audit().await??;

        edit_files(&cluster, "node.retired", "node.retired = ['counters']")?;
        restart_all(&cluster).await?;
        Ok(new.keyed(TALLIES).get("ann").add().await?)
    });
}

#[test]
fn a_renamed_name_does_not_start_although_the_type_of_its_state_has_changed_too() {
    simulate(async || {
        let cluster = TestCluster::start(&REGIONS[..1], counters).await?;
        let (node, wide) = (cluster.any_node().await, Name::<WideCounter>::new("wide"));
        node.keyed(COUNTERS).get("ann").add().await?;
        node.restart_with(move |it| it.keyed(wide, |_| WideCounter::spec()))
            .await?;
        assert!(node.keyed(wide).get("ann").add().await.is_err());
        status_with(node, "this program lacks counters").await;
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn renamed_actors_that_have_only_tables_do_not_start() {
    simulate(async || {
        let program = |one, many| {
            move |node: ClusterBuilder| {
                node.singleton(one, Log::spec())
                    .keyed(many, |_| Log::spec())
            }
        };
        let [log, logs, diary, diaries] = ["log", "logs", "diary", "diaries"].map(Name::new);
        let cluster = TestCluster::start(&REGIONS[..1], program(log, logs)).await?;
        let node = cluster.any_node().await;
        node.singleton(log).add().await?;
        node.keyed(logs).get("ann").add().await?;
        node.restart_with(program(diary, diaries)).await?;
        assert!(node.singleton(diary).add().await.is_err());
        assert!(node.keyed(diaries).get("ann").add().await.is_err());
        status_with(node, "this program lacks log and logs").await;
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_renamed_singleton_does_not_start() {
    simulate(async || {
        let program = |name| move |node: ClusterBuilder| node.singleton(name, Counter::spec());
        let cluster = TestCluster::start(&REGIONS[..1], program(COUNTERS)).await?;
        let node = cluster.any_node().await;
        node.singleton(COUNTERS).add().await?;
        node.restart_with(program(TALLIES)).await?;
        assert!(node.singleton(TALLIES).add().await.is_err());
        status_with(node, "this program lacks counters").await;
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_renamed_place_in_a_database_does_not_start() {
    simulate(async || {
        let configure = |config: ConfigBuilder| {
            config
                .set("databases.a.url_file", "a")
                .set("singletons.counters.databases", ["a"])
                .set("singletons.counters.places.eu", ["eu-a"])
        };
        let cluster = TestCluster::start_with(&REGIONS[..1], configure, counters).await?;
        let node = cluster.any_node().await;
        node.keyed(COUNTERS).at("eu").get("ann").add().await?;
        let places = "singletons.counters.places";
        edit_files(&cluster, places, &format!("{places}.europe = ['eu-a']"))?;
        restart_all(&cluster).await?;
        status_with(node, "this program lacks counters@eu,").await;
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_place_starts_while_one_file_lacks_its_confinement() {
    simulate(async || {
        let configure = |it| confined(it, "patients");
        let cluster = TestCluster::start_with(&REGIONS, configure, identity).await?;
        let (careless, us) = (cluster.node("eu-a", 0), cluster.node("us", 0));
        let whole = fs::read_to_string(careless.config_file())?;
        let without = file_without(careless, &["singletons.patients.databases"])?;
        fs::write(careless.config_file(), without)?;
        let program = Gate::default().program();
        try_join_all(cluster.nodes().map(|it| it.restart_with(program.clone()))).await?;

        status_with(us, "disagree about the confinement of patients@eu").await;
        let books = Books::new(Some("eu"), "zebra", 8);
        let patient = books.on(us).get(&books.key(0));
        assert!(patient.audit().await.is_err());

        fs::write(careless.config_file(), whole)?;
        restart_all(&cluster).await?;
        books.fill(us, 1).await?;
        assert!(!cluster.dump_database("eu").is_empty());
        status_with(us, "All is well").await;
        Ok(())
    });
}
