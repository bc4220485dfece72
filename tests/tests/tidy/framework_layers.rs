//! The modules of the framework depend on each other in one direction.

use crate::sources::{Rule, allows, keeps, names_other_modules};

/// The modules of the framework, lowest first: each may use only itself and those before it.
const LAYERS: &[&str] = &[
    "world",
    "runtime",
    "mutations",
    "checked_file",
    "id",
    "message",
    "trace",
    "metrics",
    "lease",
    "header",
    "storage",
    "actor",
    "subscription",
    "registry",
    "supervision",
    "remote",
    "error",
    "system",
    "testing",
    "host",
    "__private",
    "prelude",
    "lib",
];

#[test]
fn modules_of_the_framework_use_only_lower_ones() {
    let rule: Rule = |source| {
        let path = source.path.strip_prefix("framework/src/");
        let Some(path) = path.filter(|_| source.is_published_code()) else {
            return Vec::new();
        };
        let module = path.split(['/', '.']).next();
        let Some(own) = LAYERS.iter().position(|layer| Some(*layer) == module) else {
            // A new module needs a place in `LAYERS`.
            return vec![1];
        };
        let depth = path.matches('/').count() + usize::from(!path.ends_with("mod.rs"));
        let to_root = format!("use {}", "super::".repeat(depth));
        source.lines_with(|line| {
            // An exported macro has no other path than the root of its crate.
            !line.contains("crate::__simulation_hooks")
                && names_other_modules(&line.replace(&to_root, "crate::"), &LAYERS[..=own])
        })
    };
    let path = "framework/src/header/x.rs";
    keeps(
        rule,
        &[
            (path, "use crate::id::Key;\nuse crate::actor::Actor;"),
            (path, "use crate::Actor;"),
            (path, "use crate::{actor, id};"),
            (path, "use super::super::actor::Actor;"),
            ("framework/src/runtime/x.rs", "use crate::id::Key;"),
            ("framework/src/new.rs", "//! A module without a layer."),
        ],
    );
    allows(
        rule,
        &[
            (path, "use super::Header;\nuse crate::lease::Lease;"),
            (path, "/// See [`Actor`](crate::Actor)."),
        ],
    );
}
