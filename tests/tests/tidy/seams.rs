//! The code of a node starts threads only where a simulation can replace that, and tasks only in
//! a box.

use crate::sources::{Rule, keeps};

/// The seams, and the parts that no simulation runs.
const ALLOWED: &[&str] = &[
    "framework/src/actor/context/threads",
    "framework/src/runtime/machine",
    "framework/src/runtime/scheduler/stall_monitor",
    "framework/src/testing",
    "regions/src/admin/recorder",
    "regions/src/admin/server",
    "regions/src/certificates",
    "regions/src/cli",
    "regions/src/node/guard",
    "regions/src/os",
    "regions/src/persistence/postgres",
    "regions/src/replica/disk/writer",
    "regions/src/replica/raft/state/row_threads",
    "regions/src/testing",
];

#[test]
fn threads_start_only_in_the_seams() {
    let rule: Rule = |source| {
        let is_bound = source.is_published_code() && !ALLOWED.iter().any(|it| source.is_in(it));
        let starts = [
            "spawn_blocking(",
            "thread::spawn",
            "thread::Builder",
            "tokio::fs",
            "available_parallelism",
        ];
        source.lines_with(|line| is_bound && starts.iter().any(|it| line.contains(it)))
    };
    keeps(
        rule,
        &[
            (
                "regions/src/replica/x.rs",
                "tokio::task::spawn_blocking(work)",
            ),
            ("framework/src/x.rs", "tokio::fs::read(path)"),
        ],
    );
}

#[test]
fn an_async_block_is_boxed_before_it_is_spawned() {
    let rule: Rule = |source| {
        let is_code = source.is_published_code();
        let starts = [
            "tokio::spawn(async",
            "runtime.spawn(async",
            "().spawn(async",
        ];
        source.lines_with(|line| is_code && starts.iter().any(|it| line.contains(it)))
    };
    keeps(rule, &[("regions/src/x.rs", "tokio::spawn(async move {")]);
}
