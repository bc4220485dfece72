//! The keys for places and for restores.

use quorate_regions::Config;

/// Every new key.
const FILE: &str = r#"
cluster = { name = "shop", allow_restore = false }

[node]
name = "n1"
region = "east"
listen = "127.0.0.1:7400"
data_dir = "data"
paused = ["carts", "orders"]

[regions]
east = { voters = 1, discovery = { method = "fixed", nodes = ["127.0.0.1:7400"] } }
south = { voters = 1, discovery = { method = "fixed", nodes = ["127.0.0.1:7401"] } }
west = { voters = 1, discovery = { method = "fixed", nodes = ["127.0.0.1:7402"] } }

[singletons.carts]
places = { eu = ["east", "south"], us = ["west", "east"] }
unplaced = true
"#;

/// The new keys have no accessors, so this test compares whole configurations.
#[test]
fn each_new_key_is_read_from_the_file_and_from_its_variable() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let load = |text: &str, variable: Option<(&str, &str)>| {
        std::fs::write(&file, text).unwrap();
        let variable = variable.map(|(name, value)| (format!("QUORATE_{name}"), value.to_owned()));
        Config::load_with_env(file.path(), variable.into_iter()).unwrap()
    };
    for (name, value, old, new) in [
        ("CLUSTER_ALLOW_RESTORE", "true", "false", "true"),
        ("NODE_PAUSED", "*", r#""carts", "orders""#, r#""*""#),
        (
            "SINGLETONS_CARTS_PLACES_EU",
            "east,west",
            r#""south""#,
            r#""west""#,
        ),
        ("SINGLETONS_CARTS_UNPLACED", "false", "true", "false"),
    ] {
        let changed = load(&FILE.replace(old, new), None);
        assert_ne!(changed, load(FILE, None), "{name}");
        assert_eq!(changed, load(FILE, Some((name, value))), "{name}");
    }
}
