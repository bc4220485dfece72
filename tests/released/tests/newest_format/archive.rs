//! Verifies, reads and restores the stored archive. It has three phases, each of which ends with a
//! save of the account `ann`.

use std::fs;

use quorate_regions::config::ConfigBuilder;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::site::{answer, copy_of, data, deliver, has_lines, join, keys, on_host};
use crate::stored::orders::{self, ACCOUNTS, Outside};
use crate::stored::{config, long_lines, quorate, with_archive};

/// The host of the cluster that takes the restore.
const HOST: u8 = 4;

#[tokio::test]
async fn an_archive_is_whole_and_has_the_history_of_each_key() {
    let (_copy, config) = archive();
    let verified = quorate(&config, "archive verify", &[]).await;
    let verified = verified.expect("the archive is whole");
    assert!(verified.contains("there are 1 erasures"), "{verified}");

    let ann = states(&config, "ann").await.expect("ann has states");
    assert_eq!(ann.iter().map(time_of).collect::<Vec<_>>(), moments());
    let totals = |lines| json!({ "lines": lines, "visits": 0 });
    let found: Vec<_> = ann.iter().map(|it| it["state"].clone()).collect();
    assert_eq!(found, [1, 2, 3].map(totals));

    let deleted = states(&config, "deleted").await.expect("it had a state");
    let found = deleted.iter().map(|it| json!([it["state"], it["deleted"]]));
    let expected = [json!([totals(1), null]), json!([null, true])];
    assert_eq!(found.collect::<Vec<_>>(), expected);

    let erased = states(&config, "erased").await;
    assert!(erased.is_err(), "{erased:?}");
}

#[tokio::test]
async fn the_bases_of_an_archive_have_its_first_moment() {
    let (copy, config) = archive();
    let file = copy.path().join("moment.jsonl");
    let extract = format!("archive extract --at {}", moments()[0]);
    let extracted = quorate(&config, &extract, &[&file]).await;
    extracted.expect("the moment is there");
    let exported = quorate(&config, "export", &[&file]).await;
    let lines = json_lines(&exported.expect("it is a backup"));

    let mut found: Vec<_> = lines.iter().map(summary).collect();
    let mut expected = Vec::new();
    let first = || vec!["first".to_owned()];
    for (key, lines) in [
        ("ann", first()),
        ("deleted", first()),
        ("large", long_lines()),
    ] {
        expected.push(json!([key, { "lines": lines.len(), "visits": 0 }, null, null]));
        let entries = lines.iter().zip(1..);
        expected.extend(entries.map(|(line, number)| json!([key, null, number, line])));
    }
    found.sort_by_key(Value::to_string);
    expected.sort_by_key(Value::to_string);
    assert_eq!(found, expected);
}

#[test]
fn a_moment_of_an_archive_is_restored_without_its_erased_key() {
    let (copy, command) = archive();
    on_host(HOST, async {
        let config = config(copy.path(), HOST);
        let node = join(&config, |it| orders::accounts(it, &Outside::now())).await;
        let options = "--name accounts --unsent run --overdue run";
        let restore = format!("restore --at {} {options}", moments()[1]);
        answer(async || quorate(&command, &restore, &[]).await).await;
        deliver(&config, "accounts").await;

        // The account `asking` had also saved a call to `erased`, which the erasure hides.
        let (accounts, mut large) = (node.keyed(ACCOUNTS), long_lines());
        large.splice(9.., [String::new(), "second".to_owned()]);
        has_lines(&accounts, "asking", &["reply of away: Ok(1)"]).await;
        has_lines(&accounts, "away", &["question of asking"]).await;
        has_lines(&accounts, "ann", &["first", "second"]).await;
        has_lines(&accounts, "large", &large).await;
        let keys = keys(&config, "accounts").await;
        assert_eq!(keys, ["ann", "asking", "away", "large"]);
    });
}

/// Returns a copy of the archive, and the configuration of a command that reads it.
fn archive() -> (TempDir, ConfigBuilder) {
    let copy = copy_of("archive");
    let config = with_archive(config(copy.path(), HOST), copy.path());
    (copy, config)
}

/// Returns the last moment of each phase, as the program saw it when it stored the archive.
fn moments() -> Vec<String> {
    let states = fs::read_to_string(data("archive/ann.jsonl")).expect("a file");
    json_lines(&states).iter().map(time_of).collect()
}

async fn states(config: &ConfigBuilder, key: &str) -> Result<Vec<Value>, String> {
    let states = quorate(config, &format!("archive states accounts {key}"), &[]).await?;
    Ok(json_lines(&states))
}

fn time_of(state: &Value) -> String {
    state["at"].as_str().expect("a time").to_owned()
}

/// Returns the key and the contents in a line of an export. A later release may add fields.
fn summary(line: &Value) -> Value {
    json!([line["key"], line["state"], line["entry"], line["value"]])
}

fn json_lines(text: &str) -> Vec<Value> {
    let lines = text.lines();
    lines
        .map(|it| serde_json::from_str(it).expect(it))
        .collect()
}
