//! The folders of the regions depend on each other in one direction.

use crate::sources::{Rule, allows, keeps, read};

/// The folders of the regions, lowest first: each may use those before it, and never one after it.
const REGION_LAYERS: &[&str] = &[
    "id",
    "mutations",
    "format",
    "backoff",
    "lease",
    "records",
    "config",
    "discovery",
    "os",
    "formation",
    "replica",
    "placement",
    "rpc",
    "certificates",
    "cluster_time",
    "controller",
    "report",
    "hosting",
    "persistence",
    "sharding",
    "singleton",
    "groups",
    "terminal",
    "backup",
    "admin",
    "node",
    "backup/client",
    "cli",
    "testing",
];

#[test]
fn folders_of_the_regions_use_only_lower_ones() {
    let rule: Rule = |source| {
        let layer = |name: &str| REGION_LAYERS.iter().position(|layer| *layer == name);
        let own = source
            .path
            .strip_prefix("regions/src/")
            .and_then(|path| layer(path.split(['/', '.']).next()?));
        let Some(own) = own else {
            return Vec::new();
        };
        let is_code = source.is_published_code();
        source.lines_with(|line| {
            let mut used = line.match_indices("crate::").filter_map(|(at, found)| {
                let path = &line[at + found.len()..];
                layer(
                    path.split(|c: char| !c.is_alphanumeric() && c != '_')
                        .next()?,
                )
            });
            is_code && used.any(|used| used > own)
        })
    };
    keeps(
        rule,
        &[
            (
                "regions/src/placement/x.rs",
                "use crate::id::Epoch;\nuse crate::rpc::Voter;",
            ),
            ("regions/src/id.rs", "use crate::lease::Time;"),
        ],
    );
    allows(
        rule,
        &[
            ("regions/src/node/x.rs", "use crate::singleton::Status;"),
            ("regions/src/lib.rs", "pub use crate::node::Cluster;"),
        ],
    );
}

/// The order is that of the table in `singleton/mod.rs`.
#[test]
fn departments_of_the_manager_use_only_lower_ones_and_open_no_field() {
    let rule: Rule = |source| {
        let file = source.path.strip_prefix("regions/src/singleton/");
        let Some(file) = file.filter(|it| !it.contains('/') && *it != "mod.rs") else {
            return Vec::new();
        };
        let map = read("regions/src/singleton/mod.rs");
        let table = map.split("```").nth(1).expect("a table");
        let row = |name: &str| table.find(&format!("//! {name} "));
        let own = row(file.trim_end_matches(".rs"));
        source.lines_with(|line| {
            let used = line
                .split("super::")
                .nth(1)
                .and_then(|it| it.split("::").next());
            let is_field = line.starts_with("    pub(") && !line.contains(" fn ");
            is_field
                || line.contains("crate::singleton")
                || used.is_some_and(|used| row(used).is_none() || row(used) > own)
        })
    };
    let leases = "regions/src/singleton/leases.rs";
    keeps(
        rule,
        &[
            (leases, "use super::manager::SingletonManager;"),
            (leases, "use super::driver::Event;"),
            (leases, "    pub(super) epoch: Epoch,"),
        ],
    );
    allows(rule, &[(leases, "use super::context::ManagerContext;")]);
}

#[test]
fn the_lease_knows_no_module_but_id() {
    let rule: Rule = |source| {
        let Some(inner) = source.path.strip_prefix("regions/src/lease/") else {
            return Vec::new();
        };
        // How many modules `super` may go up without leaving the lease.
        let depth = inner.matches('/').count() + usize::from(!inner.ends_with("mod.rs"));
        let beyond = "super::".repeat(depth + 1);
        let outside = [
            "tokio",
            "tracing",
            "quorate",
            "rustix",
            "openraft",
            "redb",
            "getrandom",
        ];
        source.lines_with(|line| {
            let strange = line.match_indices("crate::").any(|(at, found)| {
                let module = line[at + found.len()..]
                    .split(|c: char| !c.is_alphanumeric() && c != '_')
                    .next();
                !matches!(module, Some("id" | "mutations" | "lease"))
            });
            strange
                || line.contains(&beyond)
                || outside
                    .iter()
                    .any(|name| line.contains(&format!("{name}::")))
        })
    };
    keeps(
        rule,
        &[
            (
                "regions/src/lease/x.rs",
                "use crate::id::ProcessId;\nuse crate::replica::Role;",
            ),
            ("regions/src/lease/x.rs", "use crate::{config, id};"),
            (
                "regions/src/lease/x.rs",
                "use super::super::config::Config;",
            ),
            ("regions/src/lease/mod.rs", "use super::config::Config;"),
            (
                "regions/src/lease/holder/x.rs",
                "use super::super::super::config::Config;",
            ),
            ("regions/src/lease/x.rs", "tracing::warn!(\"late\");"),
        ],
    );
    allows(
        rule,
        &[
            (
                "regions/src/lease/x.rs",
                "use crate::id::ProcessId;\nuse super::time::Time;",
            ),
            (
                "regions/src/lease/holder/x.rs",
                "use super::super::time::Time;",
            ),
            (
                "regions/src/singleton/manager.rs",
                "use crate::replica::Role;",
            ),
        ],
    );
}
