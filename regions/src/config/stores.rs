//! The settings that say where records are kept.
//!
//! Programs for version 0.1 build [`Config`] and its sections with struct literals, so these
//! structs can get no field. The settings are therefore attached to the cluster's name, an opaque
//! value that every configuration has. Only this file knows that.

use std::collections::BTreeMap;

use super::checked::Config;
use super::schema::PostgresConfig;
use super::words::StoreKind;
use crate::id::ResourceName;

/// The stores of keyed actors and cluster supervisors; see [`postgres`](crate::docs::postgres).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoresConfig {
    /// `[postgres]`: a database for records.
    pub postgres: Option<PostgresConfig>,
    /// `store` in `[singletons.NAME]`, for the names that have this key.
    ///
    /// The store that the regions have agreed on first stays in force, until `quorate move-records`
    /// changes it. A node with another one in its file does not run the name. Without the key, a
    /// node uses the agreed store, and a new name gets `"regions"`.
    pub names: BTreeMap<ResourceName, StoreKind>,
}

static UNSET: StoresConfig = StoresConfig {
    postgres: None,
    names: BTreeMap::new(),
};

impl Config {
    /// Returns the section `[postgres]`, and the key `store` of each name.
    ///
    /// They are kept with `cluster.name`: a program that assigns another name to that field removes
    /// them. [`Config::builder`] sets both in Rust.
    pub fn stores(&self) -> &StoresConfig {
        self.cluster.name.1.get().unwrap_or(&UNSET)
    }

    pub(super) fn set_stores(&mut self, stores: StoresConfig) {
        self.cluster.name.1.set(stores);
    }
}
