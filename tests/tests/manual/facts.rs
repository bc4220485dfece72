//! The names and numbers in the text are those of the code.

use std::collections::BTreeSet;

use quorate::{CallError, CastError, ExitReason};
use quorate_regions::{Config, cli};

use crate::page::{Page, read};

#[test]
fn the_configuration_places_billing_as_the_text_says() {
    let files = Page::read("docs/how-to/program.md")
        .blocks
        .into_iter()
        .filter(|it| it.kind == "toml");
    let files = files.map(|it| Config::parse(&it.text, "regions.toml"));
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
    let timing = quorate_protocol::lease::Timing::DEFAULT;
    assert_eq!(timing.term, config.timings.lease);
    assert_eq!(timing.renew_interval(), config.timings.lease / 4);
    assert_eq!(quorate::sending::DEFAULT_CALL_TIMEOUT.as_secs(), 5);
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
        ("README.md", "cargo run --example three_regions"),
        ("README.md", "cargo test --workspace"),
        ("benches/README.md", "cargo bench"),
    ] {
        assert!(read(page).lines().any(|line| line == command), "{command}");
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
    let named: BTreeSet<String> = read("docs/concepts/partitions.md")
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(|code| code.starts_with(char::is_uppercase))
        .map(str::to_owned)
        .collect();
    assert_eq!(named, known);
}

#[test]
fn the_reference_has_every_key_of_the_configuration() {
    let (schema, page) = (
        read("regions/src/config/schema.rs"),
        read("docs/reference/configuration.md"),
    );
    let rows = schema
        .lines()
        .filter(|it| it.contains(" = {") && !it.contains("//"));
    let keys: Vec<_> = rows
        .filter_map(|it| Some(it.trim().split_once(": ")?.0))
        .collect();
    assert!(keys.len() > 30, "{keys:?}");
    for key in keys {
        assert!(page.contains(&format!("`{key}`")), "{key}");
    }
}

#[tokio::test]
async fn the_reference_has_every_subcommand() {
    let mut help = Vec::new();
    cli::run(["quorate".into(), "--help".into()], &mut help, false).await;
    let (help, page) = (
        String::from_utf8(help).unwrap(),
        read("docs/reference/command.md"),
    );
    let (_, list) = help.split_once("Commands:\n").unwrap();
    for command in list.lines().map_while(|it| it.split_whitespace().next()) {
        assert!(
            command == "help"
                || [' ', '`']
                    .iter()
                    .any(|end| page.contains(&format!("### `{command}{end}"))),
            "{command}"
        );
    }
}
