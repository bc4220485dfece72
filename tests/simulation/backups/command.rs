//! Runs `quorate` on the machine of a node, because the test's own has no distance to any region.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Write};
use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use quorate::testing::note;
use quorate_regions::ClusterBuilder;
use quorate_regions::cli::{self, Exit};
use quorate_regions::testing::TestNode;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

thread_local! {
    /// The runtime of the last start of each node.
    static RUNTIMES: RefCell<BTreeMap<String, Handle>> = RefCell::default();
}

/// The output of a command, which can be watched while the command runs.
struct Terminal(watch::Sender<String>);

/// Must be called by the program of each node.
pub(crate) fn note_runtime(node: &ClusterBuilder) {
    let node = &node.config().node;
    let name = format!("{}/{}", node.region, node.name);
    RUNTIMES.with_borrow_mut(|it| it.insert(name, Handle::current()));
}

/// Returns the output of a command, which dies with its node. An exact backup stalls after its
/// pause, as with a slow pipe, so that the data changes under its snapshots.
pub(super) async fn run(
    node: &TestNode,
    command: &str,
    file: &Path,
    stall: Duration,
) -> Result<String, String> {
    // The folder differs between two runs of one seed, whose notes must be equal.
    let folder = file.with_file_name("").display().to_string();
    let shown = command.replace(&folder, "");
    note(format_args!("`{shown}` begins on {}", node.name()));
    let mut words = words_for(node, command);
    words.push(file.into());
    let runtime = RUNTIMES.with_borrow(|it| it[node.name()].clone());
    let task = runtime.spawn(async move {
        let mut terminal = Terminal(watch::Sender::default());
        let mut output = terminal.0.subscribe();
        let mut running = pin!(cli::run(words, &mut terminal, true));
        let is_marked = |it: &String| it.contains("the moment is marked");
        let marked = async { drop(output.wait_for(is_marked).await) };
        let exit = tokio::select! {
            exit = &mut running => exit,
            () = marked => {
                sleep(stall).await;
                running.await
            }
        };
        let output = output.borrow().clone();
        if exit == Exit::Well {
            Ok(output)
        } else {
            Err(output)
        }
    });
    let outcome = task
        .await
        .unwrap_or_else(|_| Err("the command has died".to_owned()));
    let (Ok(output) | Err(output)) = &outcome;
    let hidden = ["\x1b[31m", "\x1b[32m", "\x1b[0m", &folder];
    let output = hidden
        .iter()
        .fold(output.clone(), |text, it| text.replace(it, ""));
    for line in output.lines().filter(|it| !it.starts_with("read ")) {
        note(format_args!("`{shown}` on {}: {line}", node.name()));
    }
    outcome
}

/// Starts a command that dies with its node, or when the result is dropped.
pub(crate) fn spawn(node: &TestNode, command: &str) -> JoinSet<Result<String, String>> {
    let (mut task, runtime) = (
        JoinSet::new(),
        RUNTIMES.with_borrow(|it| it[node.name()].clone()),
    );
    task.spawn_on(output_of(words_for(node, command)), &runtime);
    task
}

/// Runs a command with the file of a node, on the machine of the test.
pub(super) async fn run_here(node: &TestNode, command: &str) -> Result<String, String> {
    output_of(words_for(node, command)).await
}

/// Returns the output of a command that needs no cluster.
pub(super) async fn read(command: &str, file: &Path) -> String {
    let output = output_of(vec!["quorate".into(), command.into(), file.into()]).await;
    output.unwrap_or_else(|output| panic!("`{command}` has failed: {output}"))
}

fn words_for(node: &TestNode, command: &str) -> Vec<OsString> {
    let mut words = vec![
        "quorate".into(),
        "--config".into(),
        node.config_file().into(),
    ];
    words.extend(command.split(' ').map(OsString::from));
    words
}

async fn output_of(words: Vec<OsString>) -> Result<String, String> {
    let mut output = Vec::new();
    let exit = cli::run(words, &mut output, false).await;
    let output = String::from_utf8(output).unwrap();
    if exit == Exit::Well {
        Ok(output)
    } else {
        Err(output)
    }
}

impl Write for Terminal {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .send_modify(|it| it.push_str(&String::from_utf8_lossy(bytes)));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
