//! Each script, example, program and ignored test belongs to a check in the table `.ci/checks`.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::sync::LazyLock;

use serde_json::Value;

use crate::sources::{Rule, Source, allows, keeps, read, root};

/// The commands of each check, followed by those of the scripts that it names.
static CHECKS: LazyLock<BTreeMap<String, String>> = LazyLock::new(|| {
    let (table, mut checks, mut name) = (read(".ci/checks"), BTreeMap::new(), "");
    for line in code(&table) {
        if !line.starts_with(' ') {
            name = line.split_whitespace().nth(1).expect(line);
            assert!(!checks.contains_key(name), "two checks are called {name}");
            continue;
        }
        let scripts = line.split(' ').filter(|it| it.starts_with(".ci/"));
        let commands: &mut String = checks.entry(name.to_owned()).or_default();
        for text in scripts.map(read).chain([line.to_owned()]) {
            commands.extend(code(&text.replace("\\\n", "")).flat_map(|it| [it, "\n"]));
        }
    }
    checks
});

fn code(script: &str) -> impl Iterator<Item = &str> {
    let is_code = |line: &&str| !line.is_empty() && !line.trim_start().starts_with('#');
    script.lines().filter(is_code)
}

/// Returns whether one command has all of these words.
fn is_named(words: &[&str]) -> bool {
    let mut lines = CHECKS.values().flat_map(|it| it.lines());
    lines.any(|line| {
        let has = |word: &&str| line.split([' ', ';']).any(|it| it == *word);
        words.iter().all(has)
    })
}

#[test]
fn each_script_belongs_to_a_check() {
    assert!(!is_named(&[".ci/no-such"]));
    for entry in fs::read_dir(root().join(".ci")).unwrap() {
        let path = format!(".ci/{}", entry.unwrap().file_name().display());
        let is_runner = [".ci/run", ".ci/checks"].contains(&path.as_str());
        assert!(is_runner || is_named(&[&path]), "no check runs {path}");
    }
}

#[test]
fn each_target_that_the_test_command_does_not_run_belongs_to_a_check() {
    let (mut count, mut missing) = (0, Vec::new());
    for manifest in ["Cargo.toml", "benches/remote_peers/Cargo.toml"] {
        let output = Command::new(env!("CARGO"))
            .args(["metadata", "--no-deps", "--format-version=1"])
            .args(["--manifest-path", manifest])
            .current_dir(root())
            .output();
        let metadata: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
        let packages = metadata["packages"].as_array().unwrap().iter();
        for target in packages.flat_map(|it| it["targets"].as_array().unwrap()) {
            let [kind, name] = [&target["kind"][0], &target["name"]].map(|it| it.as_str().unwrap());
            let is_slow = target["required-features"][0] == "slow";
            let belongs = match kind {
                "test" if target["test"] == true && !is_slow => true,
                "bin" if name.starts_with("released_") => CHECKS["upgrade"].contains(name),
                "bin" | "example" | "bench" | "test" => is_named(&[&format!("--{kind}"), name]),
                _ => true,
            };
            count += 1;
            missing.extend((!belongs).then(|| format!("--{kind} {name}")));
        }
    }
    assert!(count > 40, "only {count} targets were found");
    assert!(missing.is_empty(), "no check has {missing:?}");
}

#[test]
fn each_ignored_test_is_selected_by_the_check_that_its_reason_names() {
    let rule: Rule = |source| {
        let lines: Vec<&str> = source.text.lines().map(str::trim).collect();
        // The check `portable` leaves out tests that all other builds run.
        let is_ignored = |at: usize| {
            let before = lines[at.saturating_sub(1)];
            lines[at].starts_with("#[ignore")
                || (lines[at].starts_with("#[cfg_attr(not(") && lines[at].contains(" ignore"))
                || (lines[at].starts_with("ignore") && before.starts_with("not("))
        };
        let unselected = (0..lines.len())
            .filter(|at| is_ignored(*at))
            .filter_map(|at| {
                let function = (at..lines.len()).find(|it| lines[*it].contains("fn "))?;
                (is_selected(source, lines[at], lines[function]) != Some(true))
                    .then_some(function + 1)
            });
        unselected.collect()
    };
    let test = |reason: &str| format!("#[ignore{reason}]\nfn a() {{}}");
    let [bare, unknown, postgres, scenarios] = [
        "",
        " = \"slow: .ci/run no-such\"",
        " = \"slow: .ci/run postgres\"",
        " = \"slow: .ci/run scenarios\"",
    ]
    .map(test);
    keeps(
        rule,
        &[
            ("tests/tests/regions/x.rs", &bare),
            ("tests/tests/regions/x.rs", &unknown),
            ("tests/tests/regions/x.rs", &postgres),
            ("tests/tests/regions/postgres/x.rs", &scenarios),
            ("tests/tests/framework/x.rs", &scenarios),
            ("regions/src/x.rs", &scenarios),
        ],
    );
    allows(
        rule,
        &[
            ("tests/tests/regions/x.rs", &scenarios),
            ("tests/tests/regions/postgres/mod.rs", &postgres),
        ],
    );
}

/// Applies the filters of a check to an ignored test, as the test program would.
fn is_selected(source: &Source, attribute: &str, function: &str) -> Option<bool> {
    let check = CHECKS.get(attribute.split_once(".ci/run ")?.1.split('"').next()?)?;
    let path = source.path.rsplit_once("tests/")?.1.strip_suffix(".rs")?;
    let mut modules = path.split('/').filter(|it| !["mod", "main"].contains(it));
    let program = format!("--test {} ", modules.next()?);
    let function = function.split_once("fn ")?.1.split('(').next()?;
    let name = modules.chain([function]).collect::<Vec<_>>().join("::");
    let lines = check.lines().filter(|it| it.contains(&program));
    let mut arguments = lines.filter_map(|it| Some(it.split_once(" -- ")?.1.split_whitespace()));
    Some(arguments.any(|words| {
        let (options, filters): (Vec<_>, Vec<_>) = words.partition(|it| it.starts_with('-'));
        let mut skipped = options.iter().filter_map(|it| it.strip_prefix("--skip="));
        options.iter().any(|it| it.ends_with("-ignored"))
            && (filters.is_empty() || filters.iter().any(|it| name.contains(it)))
            && !skipped.any(|it| name.contains(it))
    }))
}

#[test]
fn the_workflow_runs_each_group() {
    let (table, workflow) = (read(".ci/checks"), read(".github/workflows/ci.yml"));
    let groups = code(&table).filter_map(|it| it.split(' ').next());
    for group in groups.filter(|it| !it.is_empty()) {
        assert!(workflow.contains(&format!("\"{group}\"")), "{group}");
    }
}
