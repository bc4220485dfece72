//! The keys for roles, for TLS in `[admin]`, and for the work of a node.

use quorate_regions::Config;

/// Every new key.
const FILE: &str = r#"
cluster = { name = "shop", access_file = "access.toml" }
tls = { secret_file = "secret", credential_file = "web.pem" }
admin = { listen = "127.0.0.1:7401", cert = "admin.pem", key = "admin.key" }

[node]
name = "n1"
region = "east"
listen = "127.0.0.1:7400"
data_dir = "data"
retired = ["carts", "orders"]
actors_max = 1000000000
records = false
weight = 250

[regions]
east = { voters = 1, discovery = { method = "fixed", nodes = ["127.0.0.1:7400"] } }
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
    for (name, old, new) in [
        ("ADMIN_CERT", "admin.pem", "other.pem"),
        ("ADMIN_KEY", "admin.key", "other.key"),
        ("CLUSTER_ACCESS_FILE", "access.toml", "other.toml"),
        ("NODE_ACTORS_MAX", "1000000000", "1"),
        ("NODE_RECORDS", "false", "true"),
        ("NODE_RETIRED", r#"carts", "orders"#, "billing"),
        ("NODE_WEIGHT", "250", "0"),
        ("TLS_CREDENTIAL_FILE", "web.pem", "other.pem"),
    ] {
        let changed = load(&FILE.replace(old, new), None);
        assert_ne!(changed, load(FILE, None), "{name}");
        assert_eq!(changed, load(FILE, Some((name, new))), "{name}");
    }
}
