//! The settings that have no field, such as the section `[postgres]` and the key `store`.

use quorate_regions::config::StoreKind;
use quorate_regions::{Cluster, Config, JoinError};

use super::{problems_with, with_env};

#[test]
fn the_stores_are_part_of_a_configuration() {
    let config = with_env(&[
        ("QUORATE_POSTGRES_URL_FILE", "url"),
        ("QUORATE_SINGLETONS_BILLING_STORE", "postgres"),
    ]);
    let config = config.expect("valid");
    let stores = config.stores();
    assert_eq!(stores.names.get("billing"), Some(&StoreKind::Postgres));
    assert_eq!(stores.names.get("per_region"), None);
    assert_eq!(stores.postgres.as_ref().map(|it| it.connections), Some(8));

    let without = with_env(&[]).expect("valid");
    assert_eq!(config.clone(), config);
    assert_ne!(config, without);
    assert_eq!(config.cluster, without.cluster);
}

#[test]
fn a_store_must_be_known_and_have_its_section() {
    let problems = |line| problems_with("overrun = \"alarm\"", line);
    let unknown = problems("store = \"mysql\"");
    assert!(unknown.contains(r#""regions" or "postgres""#), "{unknown}");
    let missing = problems("store = \"postgres\"");
    assert!(
        missing.contains(r#"postgres-url" in [postgres]"#),
        "{missing}"
    );
}

#[test]
fn assigning_a_field_drops_no_setting_that_has_no_field() {
    let config = with_env(&[("QUORATE_POSTGRES_URL_FILE", "url")]).expect("valid");
    let assignments: [fn(&mut Config); 4] = [
        |it| it.cluster.name = "staging".parse().expect("a name"),
        |it| it.node.region = "north".parse().expect("a name"),
        |it| it.regions.clear(),
        |it| {
            it.cluster.name = "staging".parse().expect("a name");
            it.node.name = "n7".parse().expect("a name");
            it.node.region = "north".parse().expect("a name");
        },
    ];
    for assign in assignments {
        let mut changed = config.clone();
        assign(&mut changed);
        assert_eq!(changed.stores(), config.stores());
    }
}

#[tokio::test]
async fn a_node_does_not_start_with_parts_of_two_configurations_that_disagree() {
    let other = with_env(&[("QUORATE_CLUSTER_ACCESS_FILE", "missing.toml")]).expect("valid");
    let assignments: [fn(&mut Config, Config); 3] = [
        |it, other| it.cluster = other.cluster,
        |it, other| it.node = other.node,
        |it, other| it.regions = other.regions,
    ];
    for assign in assignments {
        let mut config = with_env(&[("QUORATE_CLUSTER_ACCESS_FILE", "lost.toml")]).expect("valid");
        assign(&mut config, other.clone());
        let joined = Cluster::builder(config).join().await;
        assert!(matches!(joined, Err(JoinError::Config(_))), "{joined:?}");
    }
}

#[tokio::test]
async fn a_node_with_another_cluster_name_still_reads_its_access_file() {
    let load = || with_env(&[("QUORATE_CLUSTER_ACCESS_FILE", "missing.toml")]).expect("valid");
    let mut config = load();
    config.cluster.name = "staging".parse().expect("a name");
    config.node = load().node;
    config.node.data_dir = "/dev/null/data".into();
    let joined = Cluster::builder(config).join().await;
    assert!(matches!(joined, Err(JoinError::Access(_))), "{joined:?}");
}
