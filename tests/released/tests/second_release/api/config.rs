//! The builder of configurations, and the keys for stores and for failback.

use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use quorate_regions::Config;
use quorate_regions::config::{
    ConfigBuilder, ConfigError, Failback, NameError, PostgresConfig, ResourceName, Setting,
    StoreKind, StoresConfig,
};
use released::{any, implements};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Every new key, and the port 0 for each listener.
const FILE: &str = r#"
cluster.name = "shop"
node = { name = "n2", region = "east", listen = "127.0.0.1:0", data_dir = "data" }
admin.listen = "127.0.0.1:0"

[regions]
east = { voters = 1, discovery = { method = "fixed", nodes = ["127.0.0.1:7400"] } }

[postgres]
url_file = "postgres-url"
ca = "postgres-ca.pem"
connections = 1024
timeout = "10m"

[singletons]
carts = { store = "postgres" }
orders = { store = "regions" }
billing = { failback = "auto", failback_after = "1s" }
invoices = { failback = "auto" }
"#;

#[test]
fn a_file_has_stores_and_failback() {
    let config = Config::parse(FILE, "regions.toml").unwrap();
    let postgres = config.stores().postgres.clone().unwrap();
    assert_eq!(postgres.url_file, Path::new("postgres-url"));
    assert_eq!(postgres.ca, Some("postgres-ca.pem".into()));
    assert_eq!(postgres.connections, 1024);
    assert_eq!(postgres.timeout, Duration::from_mins(10));
    let stores = &config.stores().names;
    let stores = stores.iter().map(|(name, it)| (name.as_str(), *it));
    let expected = [
        ("carts", StoreKind::Postgres),
        ("orders", StoreKind::Regions),
    ];
    assert_eq!(Vec::from_iter(stores), expected);

    assert_eq!(config.singleton("billing").failback, Failback::Auto);
    let after = ["billing", "invoices", "carts"].map(|name| config.failback_after(name));
    let (second, default) = (Duration::from_secs(1), Duration::from_mins(5));
    assert_eq!(after, [Some(second), Some(default), None]);
}

#[test]
fn variables_override_the_new_keys() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, FILE).unwrap();
    let variables = [
        ("QUORATE_POSTGRES_URL_FILE", "other-url"),
        ("QUORATE_POSTGRES_CA", "other-ca.pem"),
        ("QUORATE_POSTGRES_CONNECTIONS", "1"),
        ("QUORATE_POSTGRES_TIMEOUT", "100ms"),
        ("QUORATE_SINGLETONS_CARTS_STORE", "regions"),
        ("QUORATE_SINGLETONS_BILLING_FAILBACK_AFTER", "24h"),
    ];
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let config = Config::load_with_env(file.path(), variables.into_iter()).unwrap();
    let postgres = config.stores().postgres.clone().unwrap();
    assert_eq!(postgres.url_file, Path::new("other-url"));
    assert_eq!(postgres.ca, Some("other-ca.pem".into()));
    assert_eq!(postgres.connections, 1);
    assert_eq!(postgres.timeout, Duration::from_millis(100));
    let mut stores = config.stores().names.values();
    assert!(stores.all(|it| *it == StoreKind::Regions));
    let day = Duration::from_hours(24);
    assert_eq!(config.failback_after("billing"), Some(day));
}

fn config() {
    let _: ConfigBuilder = Config::builder(any::<&str>());
    let _: &StoresConfig = any::<&Config>().stores();
    let _: Option<Duration> = any::<&Config>().failback_after(any::<&str>());
}

fn config_builder<I: Into<Setting>>() {
    implements!(ConfigBuilder: Clone + Debug + Display + Send + Sync + Unpin);
    let _: ConfigBuilder = any::<ConfigBuilder>().set(any::<&str>(), any::<I>());
    let _: ConfigBuilder = any::<ConfigBuilder>().node(any::<&str>(), any::<&str>());
    let _: ConfigBuilder = any::<ConfigBuilder>().region(any::<&str>(), any::<u8>(), any::<I>());
    let _: Result<Config, ConfigError> = any::<&ConfigBuilder>().build();
}

fn postgres_config() {
    implements!(PostgresConfig: Clone + Debug + Eq + PartialEq + Send + Sync + Unpin);
    let _: PathBuf = any::<PostgresConfig>().url_file;
    let _: Option<PathBuf> = any::<PostgresConfig>().ca;
    let _: u16 = any::<PostgresConfig>().connections;
    let _: Duration = any::<PostgresConfig>().timeout;
}

fn setting<T: Into<Setting>, const N: usize>() {
    implements!(Setting: Clone + Debug + Send + Sync + Unpin);
    let _: &[Setting] = &[
        Setting::from(any::<&str>()),
        Setting::from(any::<String>()),
        Setting::from(any::<bool>()),
        Setting::from(any::<i64>()),
        // A literal needs no type as long as only one type of integers converts.
        Setting::from(5_000_000_000),
        Setting::from(any::<Duration>()),
        Setting::from(any::<SocketAddr>()),
        Setting::from(any::<&Path>()),
        Setting::from(any::<PathBuf>()),
        Setting::from(any::<Vec<T>>()),
        Setting::from(any::<[T; N]>()),
    ];
}

fn store_kind() {
    implements!(
        StoreKind:
            Clone + Copy + Debug + Default + DeserializeOwned + Display + Eq +
            FromStr<Err = NameError> + Ord + PartialEq + PartialOrd + Send + Serialize + Sync + Unpin
    );
    let _: &[StoreKind] = &[StoreKind::Regions, StoreKind::Postgres];
    let _: &'static str = any::<StoreKind>().as_str();
}

fn stores_config() {
    implements!(StoresConfig: Clone + Debug + Eq + PartialEq + Send + Sync + Unpin);
    let _: Option<PostgresConfig> = any::<StoresConfig>().postgres;
    let _: BTreeMap<ResourceName, StoreKind> = any::<StoresConfig>().names;
}
