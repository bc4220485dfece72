//! The settings that have no field, such as the section `[postgres]` and the key `store`.

use quorate_regions::config::sections::StoreKind;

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
