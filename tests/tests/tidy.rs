//! The rules of the house, over all sources of the workspace: what must never stand where.
//!
//! Each rule is shown to fail on lines that break it, so that none of them passes because it looks
//! at nothing. It reads text and knows no syntax: comments and the tests at the end of a file are
//! left out where a rule is about code.

#[path = "tidy/checks.rs"]
mod checks;
#[path = "tidy/layers.rs"]
mod layers;
#[path = "tidy/packages.rs"]
mod packages;
#[path = "tidy/past.rs"]
mod past;
#[path = "tidy/rules.rs"]
mod rules;
#[path = "tidy/seams.rs"]
mod seams;
#[path = "tidy/sources.rs"]
mod sources;
#[path = "tidy/staging.rs"]
mod staging;
#[path = "tidy/type_names.rs"]
mod type_names;

use sources::{Rule, allows, keeps, read, sources};

/// No file is longer.
const LINES_MAX: usize = 500;

/// Code that decides and takes `now`: files, or folders with all files in them.
const PURE: &[&str] = &[
    "framework/src/actor/outputs/gate",
    "framework/src/storage/entries/spaces",
    "framework/src/storage/entries/tail",
    "framework/src/storage/record",
    "framework/src/storage/outbox/queue",
    "framework/src/storage/outbox/room",
    "framework/src/storage/outbox/unsent",
    "framework/src/storage/tables/key",
    "framework/src/actor/stream/queue",
    "framework/src/durable/turn/verdict",
    "framework/src/supervision/pool/queue",
    "framework/src/supervision/intensity",
    "framework/src/supervision/state",
    "framework/src/remote/protocol",
    "framework/src/remote/wire",
    "framework/src/remote/streams/batch",
    "framework/src/remote/streams/window",
    "framework/src/message/schema",
    "framework/src/message/shape",
    "regions/protocol/src",
    "regions/src/access/revocations",
    "regions/src/admin/scope_plan",
    "regions/src/backup/client/selection",
    "regions/src/config/check",
    "regions/src/config/schema",
    "regions/src/config/values",
    "regions/src/discovery/cache",
    "regions/src/cluster_time/review",
    "regions/src/cluster_time/table",
    "regions/src/groups/table",
    "regions/src/sharding/keyed/schedule",
    "regions/src/persistence/migration/marker",
    "regions/src/report",
    "regions/src/singleton",
];

#[test]
fn the_framework_never_mentions_a_region() {
    let rule: Rule = |source| {
        let is_below = source.is_in("framework/src") || source.is_in("macros/src");
        source.lines_with(|line| is_below && line.to_ascii_lowercase().contains("region"))
    };
    keeps(
        rule,
        &[
            ("framework/src/x.rs", "use quorate_regions::Cluster;"),
            (
                "framework/src/remote/x.rs",
                "let a = 1;\nstruct RegionName;",
            ),
            ("macros/src/x.rs", "const REGIONS: u8 = 3;"),
        ],
    );
    allows(
        rule,
        &[
            ("framework/src/x.rs", "//! Never mentions a region."),
            ("regions/src/x.rs", "struct Region;"),
        ],
    );
}

#[test]
fn what_decides_reads_no_clock_and_does_nothing() {
    let rule: Rule = |source| {
        let is_pure = PURE.iter().any(|place| source.is_in(place))
            // For tests of upgrades, it reads a variable.
            && !source.is_in("regions/protocol/src/format")
            && !source.is_in("regions/src/singleton/driver")
            && source.is_published_code();
        let acts = [
            "Instant::now",
            "SystemTime::now",
            "clock_gettime",
            ".elapsed()",
            "tokio::",
            "std::fs",
            "std::net::Tcp",
            "std::net::Udp",
            "std::env",
            "std::thread",
            "getrandom",
            "random::",
            "async ",
            ".await",
        ];
        source.lines_with(|line| {
            // The type of an instant alone does nothing.
            let line = line.replace("tokio::time::Instant;", "");
            is_pure && acts.iter().any(|act| line.contains(act))
        })
    };
    keeps(
        rule,
        &[
            (
                "regions/protocol/src/lease/holder/x.rs",
                "let now = now;\nlet now = Instant::now();",
            ),
            (
                "regions/protocol/src/placement/rank.rs",
                "let now = SystemTime::now();",
            ),
            (
                "framework/src/supervision/state.rs",
                "use tokio::time::sleep;",
            ),
            (
                "framework/src/supervision/state.rs",
                "let now = tokio::time::Instant::now();",
            ),
            (
                "framework/src/remote/protocol/session.rs",
                "async fn send() {}",
            ),
            (
                "regions/protocol/src/formation/cluster.rs",
                "let id = random::u128();",
            ),
        ],
    );
    allows(
        rule,
        &[
            (
                "framework/src/supervision/state.rs",
                "use tokio::time::Instant;",
            ),
            ("regions/src/os/clock.rs", "clock_gettime(clock)"),
            (
                "regions/protocol/src/placement/campaign.rs",
                "#[cfg(test)]\nmod tests {\n    Instant::now();\n}",
            ),
        ],
    );
    let all = sources();
    for place in PURE {
        assert!(
            all.iter().any(|source| source.is_in(place)),
            "{place} is no longer there: correct the list"
        );
    }
}

#[test]
fn only_the_command_and_the_clock_of_the_regions_read_a_wall_clock() {
    let rule: Rule = |source| {
        let readers = [
            "archive",
            "backup/client",
            "certificates/peers",
            "cli",
            "os/wall_clock",
            "rpc/voter",
            "cluster_time",
            "testing",
        ];
        let may_read = |place| source.is_in(&format!("regions/src/{place}"));
        let is_bound = source.is_in("regions/src") && !readers.into_iter().any(may_read);
        let reads = ["SystemTime::now", "ClockId::Realtime", "wall_clock::"];
        source.lines_with(|line| is_bound && reads.iter().any(|it| line.contains(it)))
    };
    keeps(
        rule,
        &[
            ("regions/src/os/clock.rs", "SystemTime::now()"),
            ("regions/src/os/clock.rs", "nanos(ClockId::Realtime)"),
            ("regions/src/node/guard.rs", "wall_clock::now()"),
        ],
    );
}

#[test]
fn only_one_type_knows_of_poisoned_locks() {
    let rule: Rule = |source| {
        let is_bound = source.is_published_code() && !source.is_in("framework/src/runtime/lock");
        source.lines_with(|line| is_bound && line.contains("PoisonError"))
    };
    keeps(rule, &[("regions/src/x.rs", "use std::sync::PoisonError;")]);
}

#[test]
fn no_message_advises_the_attribute_for_saving_by_hand() {
    let rule: Rule = |source| {
        let is_code = source.is_published_code() && !source.path.contains("/upgrade/");
        source.lines_with(|line| is_code && line.contains("#[saved"))
    };
    keeps(
        rule,
        &[("regions/src/x.rs", "\"add `#[saved(from = A)]`\"")],
    );
}

#[test]
fn every_queue_has_a_bound() {
    let rule: Rule = |source| {
        let is_code = source.is_published_code();
        // The open end of a range is no queue.
        let words = |line: &str| line.replace("Bound::Unbounded", "").to_ascii_lowercase();
        source.lines_with(|line| is_code && words(line).contains("unbounded"))
    };
    keeps(
        rule,
        &[
            (
                "regions/src/x.rs",
                "let (a, b) = mpsc::unbounded_channel();",
            ),
            ("framework/src/x.rs", "UnboundedSender"),
        ],
    );
}

#[test]
fn published_code_unwraps_nothing() {
    let rule: Rule = |source| {
        let is_code = source.is_published_code();
        // `JoinSet::join_all` unwraps too: it panics when a runtime cancels its tasks at shutdown.
        let unwraps = [".unwrap()", ".expect(\"\")", ".join_all()"];
        source.lines_with(|line| is_code && unwraps.iter().any(|it| line.contains(it)))
    };
    keeps(
        rule,
        &[
            ("macros/src/x.rs", "let a = b.unwrap();"),
            ("regions/src/x.rs", "tasks.join_all().await;"),
            ("regions/src/x.rs", "b.expect(\"\");"),
        ],
    );
    allows(
        rule,
        &[
            (
                "regions/src/x.rs",
                "a();\n#[cfg(test)]\nmod tests {\n    b.unwrap();\n}",
            ),
            ("framework/src/message/tests.rs", "b.unwrap();"),
            ("tests/tests/x.rs", "b.unwrap();"),
        ],
    );
}

#[test]
fn unsafe_code_answers_its_contract() {
    let rule: Rule = |source| {
        let lines: Vec<&str> = source.text.lines().collect();
        let is_answered = |number: usize| {
            // The comments and attributes directly above belong to the line, however many.
            let above = lines[..number - 1].iter().rev();
            let documented = above.take_while(|line| line.trim_start().starts_with(['/', '#']));
            lines[number.saturating_sub(9)..number]
                .iter()
                .chain(documented)
                .any(|line| line.contains("SAFETY:") || line.contains("# Safety"))
        };
        let unsafe_lines = source.lines_with(|line| {
            ["unsafe {", "unsafe fn", "unsafe impl"]
                .iter()
                .any(|word| line.contains(word))
        });
        let is_code = source.is_published_code();
        unsafe_lines
            .into_iter()
            .filter(|number| is_code && !is_answered(*number))
            .collect()
    };
    keeps(
        rule,
        &[
            ("framework/src/x.rs", "let a = 1;\nunsafe { f() }"),
            ("framework/src/x.rs", "unsafe impl Send for A {}"),
            ("framework/src/x.rs", "unsafe fn f() {}"),
        ],
    );
    allows(
        rule,
        &[
            (
                "framework/src/x.rs",
                "// SAFETY: `f` asks for nothing.\nunsafe { f() }",
            ),
            (
                "framework/src/x.rs",
                "/// # Safety\n///\n/// Called once.\nunsafe fn f() {}",
            ),
        ],
    );
    for package in ["macros", "regions", "regions/protocol"] {
        assert!(
            read(&format!("{package}/src/lib.rs")).contains("\n#![forbid(unsafe_code)]\n"),
            "{package}"
        );
    }
}

#[test]
fn every_source_says_what_it_is() {
    let rule: Rule = |source| {
        // The files in `tests/compile_errors/ui` are programs of users, with their mistakes.
        let is_silent =
            !source.is_in("tests/compile_errors/ui") && !source.text.starts_with("//! ");
        if is_silent { vec![1] } else { Vec::new() }
    };
    keeps(
        rule,
        &[
            ("regions/src/x.rs", "use std::fmt;"),
            ("tests/tests/x.rs", "// A test."),
        ],
    );
    allows(
        rule,
        &[
            ("tests/compile_errors/ui/x.rs", "use quorate::prelude::*;"),
            ("regions/src/x.rs", "//! A thing."),
        ],
    );
}

#[test]
fn comments_are_narrow_and_begin_with_a_verb_or_a_noun() {
    let rule: Rule = |source| {
        let openings = ["What", "Who", "Whoever", "Of", "That"];
        let mut in_comment = false;
        let mut broken = Vec::new();
        for (line, number) in source.text.lines().zip(1..) {
            let comment = line.trim_start().strip_prefix("//");
            let text = comment.map(|text| text.trim_start_matches(['/', '!']).trim());
            let opening = text.and_then(|text| text.split([' ', ',']).next());
            let is_riddle = !in_comment && opening.is_some_and(|word| openings.contains(&word));
            // A row of a table cannot be broken.
            let is_row = text.is_some_and(|text| text.starts_with('|'));
            let is_wide = comment.is_some() && !is_row && line.chars().count() > 100;
            if !source.is_in("tests/compile_errors/ui") && (is_riddle || is_wide) {
                broken.push(number);
            }
            in_comment = text.is_some_and(|text| !text.is_empty());
        }
        broken
    };
    let wide = format!("// {}", "x".repeat(98));
    keeps(
        rule,
        &[
            ("macros/src/x.rs", "let a = 1;\n/// What it is."),
            ("regions/src/x.rs", "//! A thing.\n//!\n//! Who uses it."),
            ("tests/tests/x.rs", &wide),
        ],
    );
    allows(
        rule,
        &[
            (
                "macros/src/x.rs",
                "/// Says\n/// What it is.\n/// Offline, too.",
            ),
            ("tests/tests/x.rs", &wide[..100]),
        ],
    );
}

#[test]
fn no_file_is_long() {
    let rule: Rule = |source| {
        let lines = source.text.lines().count();
        if lines > LINES_MAX {
            vec![lines]
        } else {
            Vec::new()
        }
    };
    let path = "regions/src/x.rs";
    keeps(rule, &[(path, &"//\n".repeat(LINES_MAX + 1))]);
    allows(rule, &[(path, &"//\n".repeat(LINES_MAX))]);
}

#[test]
fn nothing_is_left_for_later_in_the_code() {
    let rule: Rule = |source| {
        let marks = [
            concat!("TO", "DO"),
            concat!("FIX", "ME"),
            concat!("X", "XX"),
            concat!("todo", "!("),
            concat!("dbg", "!("),
        ];
        let lines = source.text.lines().zip(1..);
        lines
            .filter(|(line, _)| marks.iter().any(|mark| line.contains(mark)))
            .map(|(_, number)| number)
            .collect()
    };
    keeps(
        rule,
        &[
            ("tests/tests/x.rs", concat!("a();\n// TO", "DO: b")),
            ("macros/src/x.rs", concat!("dbg", "!(a);")),
        ],
    );
}

/// A field with `%` reaches the log as it is, so a line break in it would forge a line. A string is
/// quoted and escaped. The values that are listed here have types that cannot hold a user's text.
#[test]
fn no_free_text_is_logged_raw() {
    let rule: Rule = |source| {
        const CHECKED: &str = "by.address epoch file.display first formed.group formed.id from \
            group header.id name next.name node path.display raft_group region \
            region_set.version resource self.group self.incarnation.cell self.inner.id self.peer \
            self.session.peer session.peer shard source target to";
        let is_raw = |after: &str| {
            let in_path = |it: char| it.is_ascii_lowercase() || it == '_' || it == '.';
            let value = after.split(|it| !in_path(it)).next().unwrap_or_default();
            !value.is_empty() && !CHECKED.split_whitespace().any(|it| it == value)
        };
        source.lines_with(|line| {
            let fields = line.split(" %").skip(1).chain(line.split("(%").skip(1));
            source.is_published_code() && fields.into_iter().any(is_raw)
        })
    };
    let path = "regions/src/x.rs";
    keeps(rule, &[(path, "warn!(%error)"), (path, "why = %it.text,")]);
    allows(rule, &[(path, "warn!(%region, error = a % b)")]);
}
