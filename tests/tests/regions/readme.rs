//! The README and the pages that it links to are true: configurations are read, commands name
//! programs that exist, links lead to files, and the errors in the text exist.
//!
//! Their Rust programs are compiled, and run where they can be, as documentation tests of this
//! package and of `quorate-regions`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate::{CallError, CastError, ExitReason};
use quorate_regions::Config;

const README: &str = include_str!("../../../README.md");
const BENCHMARKS: &str = include_str!("../../../benches/README.md");
const PROGRAM: &str = include_str!("../../../docs/how-to/program.md");
const PARTITIONS: &str = include_str!("../../../docs/concepts/partitions.md");
/// Runs the SQL of the page on fencing.
const FENCING_EXAMPLE: &str =
    include_str!("../../../examples/databases/examples/fencing_postgres.rs");

/// Each page, and its folder, which its links start from.
const PAGES: [(&str, &str); 7] = [
    ("", README),
    (".github", include_str!("../../../.github/CONTRIBUTING.md")),
    ("benches", BENCHMARKS),
    ("regions/src/docs", PROGRAM),
    ("regions/src/docs", PARTITIONS),
    (
        "regions/src/docs",
        include_str!("../../../docs/how-to/fencing.md"),
    ),
    (
        "regions/src/docs",
        include_str!("../../../docs/concepts/guarantees.md"),
    ),
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// A fenced block of code.
struct Block<'a> {
    /// The text after the opening fence.
    kind: &'a str,
    lines: Vec<&'a str>,
}

fn blocks(text: &str) -> Vec<Block<'_>> {
    let mut blocks = Vec::new();
    let mut open: Option<Block<'_>> = None;
    for line in text.lines() {
        match (line.strip_prefix("```"), &mut open) {
            (Some(kind), None) => {
                open = Some(Block {
                    kind,
                    lines: Vec::new(),
                });
            }
            (Some(_), Some(_)) => blocks.extend(open.take()),
            (None, Some(block)) => block.lines.push(line),
            (None, None) => {}
        }
    }
    assert!(open.is_none(), "a block is not closed");
    blocks
}

/// Returns the mistake in a block, if there is one: invalid configuration, a command that does not
/// exist, SQL that no example runs, or a kind that no test checks.
fn mistake(block: &Block<'_>) -> Option<String> {
    match block.kind {
        // Rustdoc compiles these.
        "rust" | "rust,no_run" => None,
        "toml" => Config::parse(&block.lines.join("\n"), "regions.toml")
            .err()
            .map(|error| error.to_string()),
        "sh" => block
            .lines
            .iter()
            .find(|line| !is_command(line))
            .map(|line| format!("`{line}` is not a command of this workspace")),
        "sql" => block
            .lines
            .iter()
            .find(|line| !FENCING_EXAMPLE.contains(*line))
            .map(|line| format!("`{line}` is not in the example")),
        other => Some(format!("no test checks a block of the kind {other:?}")),
    }
}

fn is_command(line: &str) -> bool {
    // A loop of the shell around commands.
    if line == "done" || line.starts_with("for ") && line.ends_with("; do") {
        return true;
    }
    // A dependency on a package of a clone, beside the reader's own project.
    if let Some(added) = line.strip_prefix("cargo add ") {
        let path = added.split_once(" --path ../quorate/");
        return path.is_none_or(|(_, folder)| root().join(folder).join("Cargo.toml").is_file());
    }
    let line = line.trim_start();
    let line = match line.split_once(' ') {
        Some((first, rest)) if first.starts_with("CRITERION_HOME=") => rest,
        _ => line,
    };
    if let Some(rest) = line.strip_prefix("cargo run --release --manifest-path ") {
        let manifest = rest.split_once(" -- ").map_or(rest, |(path, _)| path);
        return root().join(manifest).is_file();
    }
    // The ways to run a program, each with the folder of its source.
    let runners = [
        ("cargo run --example ", "examples/examples"),
        ("cargo run --release --example ", "examples/examples"),
        ("cargo run --bin ", "tests/rigs/src/bin"),
        ("cargo run --release --bin ", "tests/rigs/src/bin"),
        ("cargo run --release --bin ", "benches/src/bin"),
        ("cargo run --release -p benches --bin ", "benches/src/bin"),
        (
            "cargo run --release -p benches --features peers --bin ",
            "benches/src/bin",
        ),
        (
            "cargo bench -p benches --features peers --bench ",
            "benches/benches",
        ),
        (
            "cargo bench -p benches --features regions --bench ",
            "benches/benches",
        ),
    ];
    let is_program = |(start, folder): &(&str, &str)| {
        let command = line.split_once(" -- ").map_or(line, |(command, _)| command);
        let name = command.strip_prefix(start);
        name.map(|name| root().join(folder).join(name))
            .is_some_and(|program| {
                program.with_extension("rs").is_file() || program.join("main.rs").is_file()
            })
    };
    runners.iter().any(is_program)
        || line == "cargo test --workspace"
        || line == "cargo bench"
        || line.starts_with("cargo bench -- --")
}

#[test]
fn every_block_is_compiled_or_read() {
    let blocks: Vec<_> = PAGES.iter().flat_map(|(_, page)| blocks(page)).collect();
    for kind in ["rust", "rust,no_run", "toml", "sh"] {
        assert!(
            blocks.iter().any(|block| block.kind == kind),
            "no block of {kind}"
        );
    }
    let mistakes: Vec<_> = blocks.iter().filter_map(mistake).collect();
    assert!(mistakes.is_empty(), "{mistakes:#?}");
}

#[test]
fn rustdoc_compiles_the_programs() {
    let helpers = include_str!("../../src/lib.rs");
    assert!(
        helpers.contains("#[cfg(all(doctest, feature = \"regions\"))]\n#[doc = include_str!(\"../../README.md\")]\npub struct")
    );
    let manual = include_str!("../../../regions/src/docs/mod.rs");
    assert!(manual.contains("#[doc = include_str!(\"program.md\")]\npub mod"));
}

#[test]
fn a_mistake_in_a_block_is_found() {
    for text in [
        "```\nfn main() {}\n```",
        "```rust,ignore\nfn main() {}\n```",
        "```toml\n[cluster]\nnmae = \"shop\"\n```",
        "```sh\ncargo run --release --example no_such\n```",
        "```sh\ncargo run --release --bin no_such\n```",
        "```sh\ncargo bench -p benches --features peers --bench no_such\n```",
        "```sh\ncargo run --release --bin no_such -- target\n```",
        "```sh\nfor run in 1 2; do\n  CRITERION_HOME=$PWD/run-$run cargo bench --bench no_such\ndone\n```",
        "```sh\ncargo run --release --manifest-path no_such/Cargo.toml\n```",
        "```sh\ncargo test\n```",
        "```sql\nDELETE FROM epochs\n```",
        "```sh\ncargo add quorate --path ../quorate/no_such\n```",
    ] {
        let blocks = blocks(text);
        assert_eq!(blocks.len(), 1);
        assert!(
            blocks.iter().all(|block| mistake(block).is_some()),
            "{text}"
        );
    }
}

#[test]
fn the_configuration_places_billing_as_the_text_says() {
    let files = blocks(PROGRAM).into_iter().filter(|it| it.kind == "toml");
    let files = files.map(|it| Config::parse(&it.lines.join("\n"), "regions.toml"));
    let files: Vec<_> = files.map(|it| it.expect("it is good")).collect();
    let [first, config] = &files[..] else {
        panic!("the page has one node, and then three regions");
    };
    assert_eq!(first.node.region, config.node.region);
    let home: Vec<_> = config
        .singleton("billing")
        .home
        .iter()
        .map(ToString::to_string)
        .collect();
    assert_eq!(home, ["us-east", "us-west"]);
    // The times in the text.
    assert_eq!(config.timings.lease.as_secs(), 4);
    assert_eq!(config.timings.stop_budget.as_millis(), 400);
    let timing = quorate_regions::lease::Timing::DEFAULT;
    assert_eq!(timing.term, config.timings.lease);
    assert_eq!(timing.renew_interval(), config.timings.lease / 4);
    assert_eq!(quorate::DEFAULT_CALL_TIMEOUT.as_secs(), 5);
    assert_eq!(
        quorate::remote::session::Heartbeat::default()
            .dead_after
            .as_secs(),
        5
    );
}

#[test]
fn the_main_commands_stand_on_lines_of_their_own() {
    for (page, command) in [
        (README, "cargo run --example three_regions"),
        (README, "cargo test --workspace"),
        (BENCHMARKS, "cargo bench"),
    ] {
        assert!(page.lines().any(|line| line == command), "{command}");
    }
}

#[test]
fn every_link_leads_to_a_file_of_the_repository() {
    let links = |page: &'static str| {
        let after = page.split("](").skip(1);
        after.filter_map(|rest| rest.split(')').next())
    };
    assert!(links(README).count() > 5);
    for (folder, page) in PAGES {
        for link in links(page) {
            assert!(root().join(folder).join(link).exists(), "{folder}: {link}");
        }
    }
}

#[test]
fn the_errors_in_the_page_on_partitions_exist() {
    let known: BTreeSet<String> = [
        format!("{:?}", CallError::Timeout),
        format!("{:?}", CallError::NodeDown),
        format!("{:?}", CallError::LeaseExpired),
        format!("{:?}", CallError::Exited(ExitReason::LeaseExpired)),
        format!("{:?}", CallError::Exited(ExitReason::Killed)),
        format!("{:?}", CastError::Gone(())),
    ]
    .into();
    let named: BTreeSet<String> = PARTITIONS
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(|code| code.starts_with(char::is_uppercase))
        .map(str::to_owned)
        .collect();
    assert_eq!(named, known);
}
