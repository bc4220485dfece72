//! The modules of the crates depend on each other in one direction.

use std::sync::LazyLock;

use crate::sources::{Rule, Source, allows, keeps, read};

/// A folder, and the layer of each of its modules.
struct Room(String, Vec<(String, usize)>);

/// The lists of the contributors' map.
static ROOMS: LazyLock<Vec<Room>> = LazyLock::new(|| {
    let map = read("docs/internals/map.md");
    let lists = map
        .split("```text")
        .nth(1)
        .and_then(|it| it.split("```").next());
    let (mut rooms, mut layer, mut is_shared) = (Vec::new(), 0, false);
    for word in lists.expect("the map has lists").split_whitespace() {
        if let Some(folder) = word.strip_suffix(':') {
            rooms.push(Room(format!("{folder}/"), Vec::new()));
            continue;
        }
        layer += usize::from(!is_shared);
        is_shared = (is_shared || word.starts_with('(')) && !word.ends_with(')');
        let Room(_, modules) = rooms.last_mut().expect("a list begins with its folder");
        modules.push((word.trim_matches(['(', ')']).to_owned(), layer));
    }
    rooms
});

impl Room {
    /// Returns the layer of a path within this folder. An item that the folder re-exports counts
    /// where it comes from.
    fn layer(&self, path: &str) -> Option<usize> {
        let listed = |path: &str| {
            let is_in =
                |it: &&(String, usize)| format!("{path}/").starts_with(&format!("{}/", it.0));
            self.1.iter().filter(is_in).map(|it| it.1).max()
        };
        listed(path).or_else(|| {
            let file = if self.0.ends_with("/src/") {
                "lib"
            } else {
                "mod"
            };
            let file = format!("{}{file}.rs", self.0);
            let item = format!("/{}", path.split('/').next()?);
            let mut exports = used_paths(&Source::new(&file, &read(&file))).into_iter();
            listed(
                exports
                    .find(|it| it.1.ends_with(&item))?
                    .1
                    .strip_prefix(&self.0)?,
            )
        })
    }
}

fn module_of(file: &str) -> &str {
    file.trim_end_matches(".rs")
        .trim_end_matches("/mod")
        .trim_end_matches("/lib")
}

/// Returns the paths in its own crate that a source names, in the form of files, with their lines.
fn used_paths(source: &Source) -> Vec<(usize, String)> {
    let root = format!(
        "{}/src",
        source.path.split("/src/").next().unwrap_or_default()
    );
    let (mut found, mut path, mut groups) = (Vec::new(), None::<String>, Vec::new());
    for (number, line) in source.code() {
        let line = line.replace("pub(super)", "").replace("(in ", "(in_");
        let mut rest = line.trim_start();
        while let Some(first) = rest.chars().next() {
            let length = rest.find(|it: char| !it.is_alphanumeric() && it != '_');
            let (token, after) = rest.split_at(length.unwrap_or(rest.len()).max(first.len_utf8()));
            let goes_on = after.starts_with("::");
            rest = after.trim_start_matches("::").trim_start();
            let above = |path: &str| path.rsplit_once('/').map(|it| it.0.to_owned());
            path = match (token, path.take()) {
                ("{", Some(path)) => {
                    groups.push(path);
                    groups.last().cloned()
                }
                (",", _) => groups.last().cloned(),
                ("}", _) => groups.pop().and(None),
                ("crate", None) if goes_on => Some(root.clone()),
                ("self", None) if goes_on => Some(module_of(&source.path).to_owned()),
                ("super", None) if goes_on => above(module_of(&source.path)),
                ("super", Some(path)) => above(&path),
                (_, Some(path)) if goes_on => Some(format!("{path}/{token}")),
                (_, Some(path)) => {
                    found.push((number, format!("{path}/{token}")));
                    None
                }
                (_, None) => None,
            };
        }
    }
    found
}

#[test]
fn modules_use_only_lower_ones() {
    let rule: Rule = |source| {
        let mut broken = Vec::new();
        for room in ROOMS.iter().filter(|_| source.is_published_code()) {
            let Some(own) = module_of(&source.path).strip_prefix(&room.0) else {
                continue;
            };
            // A new module needs a place in the map.
            let Some(own) = room
                .layer(own)
                .or(own.starts_with("bin/").then_some(usize::MAX))
            else {
                return vec![1];
            };
            let is_higher =
                |it: &str| it.strip_prefix(&room.0).and_then(|it| room.layer(it)) > Some(own);
            broken.extend(
                used_paths(source)
                    .iter()
                    .filter(|it| is_higher(&it.1))
                    .map(|it| it.0),
            );
        }
        broken.dedup();
        broken
    };
    let header = "framework/src/header/x.rs";
    keeps(
        rule,
        &[
            (header, "use crate::id::Key;\nuse crate::actor::Actor;"),
            (header, "use crate::Actor;"),
            (header, "use crate::{\n    id, actor,"),
            (header, "super::super::actor::run();"),
            (
                "framework/src/storage/stored.rs",
                "use crate::actor::Actor;",
            ),
            (
                "framework/src/storage/record/x.rs",
                "use crate::storage::OpenRecord;",
            ),
            (
                "framework/src/remote/wire/x.rs",
                "use crate::remote::driver::reader::Reader;",
            ),
            ("framework/src/new.rs", "//! A module without a layer."),
            (
                "regions/src/backup/node/x.rs",
                "use crate::admin::AdminNode;",
            ),
            (
                "regions/src/backup/format/x.rs",
                "use crate::backup::client::take;",
            ),
            ("regions/src/admin/x.rs", "use crate::backup::client::take;"),
        ],
    );
    allows(
        rule,
        &[
            (header, "use super::Header;\nuse crate::lease::Lease;"),
            (header, "/// See [`Actor`](crate::Actor)."),
            (
                "framework/src/storage/record/x.rs",
                "use crate::storage::entries::Spaces;",
            ),
            (
                "regions/src/backup/client/x.rs",
                "use crate::admin::Inspector;",
            ),
        ],
    );
}

#[test]
fn the_regions_reach_the_framework_only_through_its_api_and_host() {
    let rule: Rule =
        |source| source.lines_with(|it| source.is_in("regions") && it.contains("__private"));
    keeps(
        rule,
        &[("regions/src/x.rs", "use quorate::__private::Port;")],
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
        let Some(inner) = source.path.strip_prefix("regions/protocol/src/lease/") else {
            return Vec::new();
        };
        // How many modules `super` may go up without leaving the lease.
        let depth = inner.matches('/').count() + usize::from(!inner.ends_with("mod.rs"));
        let beyond = "super::".repeat(depth + 1);
        source.lines_with(|line| {
            let strange = line.match_indices("crate::").any(|(at, found)| {
                let module = line[at + found.len()..]
                    .split(|c: char| !c.is_alphanumeric() && c != '_')
                    .next();
                !matches!(module, Some("id" | "mutations" | "lease"))
            });
            strange || line.contains(&beyond)
        })
    };
    keeps(
        rule,
        &[
            (
                "regions/protocol/src/lease/x.rs",
                "use crate::id::ProcessId;\nuse crate::replica::Role;",
            ),
            (
                "regions/protocol/src/lease/x.rs",
                "use crate::{config, id};",
            ),
            (
                "regions/protocol/src/lease/x.rs",
                "use super::super::config::Config;",
            ),
            (
                "regions/protocol/src/lease/mod.rs",
                "use super::config::Config;",
            ),
            (
                "regions/protocol/src/lease/holder/x.rs",
                "use super::super::super::config::Config;",
            ),
        ],
    );
    allows(
        rule,
        &[
            (
                "regions/protocol/src/lease/x.rs",
                "use crate::id::ProcessId;\nuse super::time::Time;",
            ),
            (
                "regions/protocol/src/lease/holder/x.rs",
                "use super::super::time::Time;",
            ),
            (
                "regions/src/singleton/manager.rs",
                "use crate::replica::Role;",
            ),
        ],
    );
}
