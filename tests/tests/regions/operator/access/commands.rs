//! Each role against each subcommand.

use std::collections::BTreeSet;

use quorate::prelude::*;
use quorate_regions::cli::Exit;
use quorate_regions::generate_secret;
use quorate_regions::workflows::{Steps, Workflow};
use tests::three_regions::until;

use super::{DENIED, PURSES, ROLES, Site, is_denied};

const VIEW: &str = "viewer backup operator";
const READ: &str = "backup operator";
const CALL: &str = "client operator";
const CHANGE: &str = "operator";

/// The commands that ask a cluster, and the roles that may. `ROLE` stands for the one that asks.
const DECISIONS: [(&str, &str); 37] = [
    ("discover @regions.toml", "client viewer backup operator"),
    // The cluster exists, so the command orders nothing. `internal` tries the order.
    ("form", VIEW),
    ("status", VIEW),
    ("nodes", VIEW),
    ("history lobby", VIEW),
    ("plan --without east", VIEW),
    ("tree east/n0", READ),
    ("keys purses", READ),
    ("state purses ann", READ),
    ("state vault", READ),
    ("state purses ann --table orders", READ),
    ("methods purses", CALL),
    ("call vault total", CALL),
    ("messages purses ann", READ),
    ("workflows naps", READ),
    ("workflows naps first", READ),
    ("workflows naps first --cancel", CHANGE),
    ("backup @ROLE.backup --name purses", READ),
    ("backup @ROLE.exact --name purses --exact", READ),
    ("archive run", READ),
    (
        "restore @first --name purses --replace --undo @ROLE.undo",
        CHANGE,
    ),
    ("restore @first --name purses", CHANGE),
    ("drop-message purses ann 1", CHANGE),
    ("drop-message vault 1", CHANGE),
    ("restart purses ann", CHANGE),
    ("cancel-reminder purses ann none", CHANGE),
    ("forget purses ann --yes", CHANGE),
    ("hand-off lobby east", CHANGE),
    ("move-records purses --to regions", CHANGE),
    ("set-scope none region", CHANGE),
    ("add-region east", CHANGE),
    ("remove-region east", CHANGE),
    ("retire none", CHANGE),
    ("unrevoke none", CHANGE),
    ("accept-loss none", CHANGE),
    ("drain east/n0", CHANGE),
    ("drain east/n0 --force", CHANGE),
];
/// The commands that ask no cluster.
const LOCAL: [&str; 7] = [
    "check",
    "check-database",
    "issue",
    "verify",
    "export",
    "completions",
    "help",
];

static NAPS: Workflow<(), ()> = Workflow::new("naps");

async fn nap(w: Steps, (): ()) -> Result<(), String> {
    w.sleep("nap", Duration::from_hours(1)).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_role_may_use_its_commands_and_no_others() {
    let site = Site::new();
    let start = site.start_with(|node| node.workflow(NAPS, nap));
    let (cluster, ()) = tokio::join!(start, site.issue_roles());
    let (client, viewer) = (site.client("client").await, site.client("viewer").await);
    let nap = client.workflows(NAPS).get("first");
    until("a start", async || nap.start(()).once("a").await.ok()?.ok()).await;
    assert!(is_denied(
        &viewer.workflows(NAPS).get("first").cancel().await
    ));
    // The node keeps no journal, so `archive run` ends for each role.
    let (folder, key) = (site.path(""), site.write("key", &generate_secret()));
    let site = site.with(|it| it.set("archive.url", folder).set("archive.key_file", key));
    let (exit, output) = site.run("", "backup @first --name purses").await;
    assert_eq!(exit, Exit::Well, "{output}");
    for (command, roles) in DECISIONS {
        for role in ROLES {
            let (exit, output) = site.run(role, &command.replace("ROLE", role)).await;
            let (is_allowed, seen) = (roles.contains(role), format!("{role}: {command}: {output}"));
            assert_eq!(!output.contains(DENIED), is_allowed, "{seen}");
            assert!(
                exit == Exit::Problem || (is_allowed && exit == Exit::Well),
                "{seen}"
            );
            if command.ends_with("--cancel") {
                let status = nap.status().await.expect("a reply").expect("it exists");
                assert_eq!(status.stage.has_ended(), is_allowed, "{seen}");
            }
            if command.starts_with("forget") {
                let saved = cluster.keyed(PURSES).saved::<u64>("ann").await;
                assert_eq!(saved, Ok((!is_allowed).then_some(4711)), "{seen}");
            }
        }
    }
}

#[tokio::test]
async fn each_command_has_a_decision() {
    let (_, help) = Site::plain().run("", "--help").await;
    let (_, list) = help.split_once("Commands:\n").expect("a list");
    let commands = list.lines().map_while(|it| it.split_whitespace().next());
    let decided = DECISIONS.iter().filter_map(|it| it.0.split(' ').next());
    assert_eq!(
        commands.collect::<BTreeSet<_>>(),
        decided.chain(LOCAL).collect()
    );
}

static FAULTY: Name<Faulty> = Name::new("faulty");

#[actor]
struct Faulty;

#[actor]
impl Faulty {
    #[init]
    fn new() -> Result<Self, String> {
        Err("private-detail".to_owned())
    }

    pub fn greet(&self) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_viewer_sees_that_a_key_has_a_problem_but_neither_the_key_nor_the_error() {
    let site = Site::new();
    let start = site.start_with(|node| node.keyed(FAULTY, |_| Faulty::spec()));
    let (cluster, ()) = tokio::join!(start, site.issue_roles());
    until("the problem", async || {
        drop(cluster.keyed(FAULTY).get("broken-key").greet().await);
        let (_, status) = site.run("operator", "status").await;
        (status.contains("broken-key") && status.contains("private-detail")).then_some(())
    })
    .await;
    for command in ["status", "status --json"] {
        let (exit, status) = site.run("viewer", command).await;
        assert!(status.contains("of global/faulty cannot start"), "{status}");
        assert!(
            !status.contains("broken-key") && !status.contains("private-detail"),
            "{status}"
        );
        assert_eq!(exit, Exit::Problem);
    }
}
