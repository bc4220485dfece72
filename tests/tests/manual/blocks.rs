//! Each block of code is checked here, or is known to be checked elsewhere.
//!
//! Rust blocks are documentation tests of this package. `.ci/tutorial` builds and runs the files of
//! the tutorial, and `.ci/guides` those of the deployment guides.

use std::process::Command;

use quorate_regions::{Config, cli};
use toml::{Table, Value};

use crate::page::{Block, Page, files, pages, read, root};

fn check(page: &str, Block { kind, text }: &Block) -> Result<(), String> {
    match kind.as_str() {
        "rust" | "rust,no_run" | "rust,test_harness" => check_rust(page, text),
        "toml" => check_toml(text),
        "sh" => check_shell(text),
        "sql" => check_sql(text),
        "dockerfile" | "ini" | "yaml" => {
            let name = text.lines().next().and_then(|it| it.strip_prefix('#'));
            require(
                name.is_some_and(|it| read(".ci/guides").contains(it)),
                ".ci/guides does not use this file",
            )
        }
        "python" | "ts" | "js" | "nginx" => require(
            read(".ci/gateway").contains(page),
            ".ci/gateway does not run this page",
        ),
        // Output or a drawing.
        "text" => Ok(()),
        _ => Err(format!("no test checks a block of the kind {kind:?}")),
    }
}

fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    holds.then_some(()).ok_or_else(|| otherwise.to_owned())
}

fn check_rust(page: &str, text: &str) -> Result<(), String> {
    let hides = text
        .lines()
        .any(|it| it.split_whitespace().next() == Some("#"));
    require(!hides, "GitHub shows the lines that rustdoc hides")?;
    let is_chapter = page
        .strip_prefix("docs/start/")
        .is_some_and(|it| it.starts_with(char::is_numeric));
    require(
        is_chapter || read("tests/src/manual.rs").contains(&format!("\"../../{page}\"")),
        "tests/src/manual.rs does not list this page",
    )
}

/// Parses a configuration. A part of one is laid over the manual's file for three regions.
fn check_toml(text: &str) -> Result<(), String> {
    let mut file: Table = text.parse().map_err(|error| format!("{error}"))?;
    if text.starts_with("# Cargo.toml") {
        return Ok(());
    }
    if text.starts_with("# access.toml") {
        return check_access_file(text);
    }
    let program = Page::read("docs/how-to/program.md").blocks;
    let mut base: Table = program
        .iter()
        .rfind(|it| it.kind == "toml")
        .unwrap()
        .text
        .parse()
        .unwrap();
    base.remove("singletons");
    base["regions"]["eu-central"]["witness"] = false.into();
    // The file of a guide leaves only the node's own keys to the environment.
    if let (Some(_), Some(Value::Table(regions))) = (file.get("cluster"), file.get("regions")) {
        base["node"]["region"] = regions.keys().next().unwrap().as_str().into();
        base.retain(|section, _| section == "node");
    }
    for (name, mut section) in base {
        if let (Value::Table(section), Some(Value::Table(own))) = (&mut section, file.remove(&name))
        {
            // The two forms of this section exclude each other.
            if name == "tls" {
                section.clear();
            }
            for (key, value) in own {
                // A page may show only some keys of a region.
                match (section.get_mut(&key), value) {
                    (Some(Value::Table(base)), Value::Table(own))
                        if !own.contains_key("voters") =>
                    {
                        base.extend(own);
                    }
                    (_, value) => drop(section.insert(key, value)),
                }
            }
        }
        file.insert(name, section);
    }
    Config::parse(&file.to_string(), "regions.toml")
        .map(drop)
        .map_err(|error| error.to_string())
}

fn check_access_file(text: &str) -> Result<(), String> {
    let dir = tempfile::tempdir().unwrap();
    let (file, access) = (
        dir.path().join("regions.toml"),
        dir.path().join("access.toml"),
    );
    let config = Config::builder("shop")
        .node("east", "a")
        .region("east", 1, ["127.0.0.1:7400"]);
    let config = config
        .set("node.listen", "127.0.0.1:7400")
        .set("node.data_dir", "data");
    std::fs::write(&access, text).unwrap();
    std::fs::write(&file, config.set("cluster.access_file", access).to_string()).unwrap();
    let (line, mut output) = (["quorate".into(), "check".into(), file.into()], Vec::new());
    let exit = quorate::testing::run(cli::run(line, &mut output, false));
    require(exit == cli::Exit::Well, &String::from_utf8_lossy(&output))
}

fn check_shell(text: &str) -> Result<(), String> {
    let parsed = Command::new("bash")
        .args(["-n", "-c", text])
        .output()
        .unwrap();
    require(
        parsed.status.success(),
        &String::from_utf8_lossy(&parsed.stderr),
    )?;
    for line in text.replace("\\\n", "").lines() {
        let words = line.split_whitespace().skip_while(|it| it.contains('='));
        let words: Vec<_> = words
            .take_while(|it| !it.starts_with(['#', '|', '>', '&']) && *it != "--")
            .collect();
        let exists = match words.first() {
            Some(&"cargo") => words.windows(2).all(|it| cargo_finds(it[0], it[1])),
            Some(&"quorate") => quorate_accepts(&words),
            _ => true,
        };
        require(
            exists,
            &format!("`{line}` names something that does not exist"),
        )?;
    }
    Ok(())
}

fn cargo_finds(flag: &str, value: &str) -> bool {
    let folders: &[&str] = match flag {
        "--example" => &["examples/examples", "examples/databases/examples"],
        "--bin" => &[
            "tests/rigs/src/bin",
            "benches/src/bin",
            "benches/remote_peers/src/bin",
            "regions/src/bin",
            "examples",
        ],
        "--bench" => &["benches/benches"],
        "--path" | "--manifest-path" => &[""],
        _ => return true,
    };
    folders.iter().any(|folder| {
        let path = root()
            .join(folder)
            .join(value.trim_start_matches("../quorate/"));
        path.exists() || path.with_extension("rs").exists()
    })
}

fn quorate_accepts(words: &[&str]) -> bool {
    // With `--help` at its end, the command checks the words before it, and does nothing.
    let line = words.iter().chain(&["--help"]).map(Into::into);
    quorate::testing::run(cli::run(line, &mut std::io::sink(), false)) == cli::Exit::Well
}

fn check_sql(text: &str) -> Result<(), String> {
    let example = read("examples/databases/examples/fencing_postgres.rs");
    let is_run_by = |test: &String| {
        let source = read(test);
        let mut uses = source.split("from_the_manual(\"").skip(1);
        uses.any(|it| {
            it.split_once('"')
                .is_some_and(|(start, _)| text.starts_with(start))
        })
    };
    let is_run = text == read("regions/src/persistence/postgres/schema.sql")
        || text.lines().all(|line| example.contains(line))
        || files("tests/tests/regions/postgres", "rs")
            .iter()
            .any(is_run_by);
    require(is_run, "no test or example runs this SQL")
}

fn mistakes(page: &Page) -> Vec<String> {
    let found = page.blocks.iter().filter_map(|block| {
        let mistake = check(&page.path, block).err()?;
        Some(format!("{}: {mistake}\n{:.120}", page.path, block.text))
    });
    found.collect()
}

#[test]
fn every_block_is_compiled_parsed_or_run() {
    let mistakes: Vec<_> = pages().iter().flat_map(mistakes).collect();
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}

#[test]
fn a_mistake_in_a_block_is_found() {
    for block in [
        "\nfn main() {}",
        "rust,ignore\nfn main() {}",
        "rust\n# fn main() {}",
        "toml\n[cluster]\nnmae = \"shop\"",
        "sh\nfor run in 1 2; do",
        "sh\ncargo run --release --example no_such",
        "sh\ncargo run --bin no_such -- target",
        "sh\nCRITERION_HOME=run cargo bench --bench no_such",
        "sh\ncargo add quorate --path ../quorate/no_such",
        "sh\nquorate no-such",
        "sh\nquorate status --no-such",
        "sql\nDELETE FROM epochs",
        "yaml\n# no_such.yaml",
    ] {
        let page = Page::parse("README.md", &format!("```{block}\n```"));
        assert_eq!(mistakes(&page).len(), 1, "{block}");
    }
    assert!(check_rust("docs/unlisted.md", "fn main() {}").is_err());
}
