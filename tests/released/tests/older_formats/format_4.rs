//! Opens data of format 4 with the present crates: tables, idempotency keys and unsent messages.

use std::ffi::OsString;
use std::fs;
use std::path::Path;

use quorate_regions::cli::{self, Exit};
use quorate_regions::prelude::*;
use tempfile::TempDir;
use tokio::time::timeout;

use crate::common::{PATIENCE, becomes};
use crate::files::{copy_all, lock};
use crate::stored::format_4::ledgers::{line, padded};
use crate::stored::format_4::{FILE, NEVER, Node, SENDERS, STRUCK, config};

#[test]
fn tables_idempotency_keys_and_unsent_messages_open() {
    with_stored_node(NEVER, async |node, dir| {
        for (from, to, lines) in SENDERS {
            repeats_no_call(node, from, to, lines).await;
            let kept = (1..=lines).filter(|it| *it != STRUCK).map(line).collect();
            let sender = node.ledger(from);
            let posted = async || sender.posted(to.into()).await.ok()?.ok();
            becomes(kept, posted).await;
            if from != FILE {
                // The receiver has saved the first message, and may confirm it at any time.
                let later = Vec::from_iter(2..=lines);
                becomes(later.clone(), async || unsent(dir, from, &later).await).await;
            }
        }
    });
}

#[test]
#[ignore = "old messages wait up to a minute for their next attempt: .ci/run old-data"]
fn each_unsent_message_arrives_once() {
    with_stored_node(Duration::ZERO, async |node, _| {
        // No call has started the keyed senders yet, so the holder must find their messages.
        for (_, to, lines) in SENDERS {
            receives(node, to, lines).await;
        }
        // Messages keep their order, so a duplicate would arrive before this further line.
        for (from, to, lines) in SENDERS {
            repeats_no_call(node, from, to, lines).await;
            let sender = node.ledger(from);
            let further = sender.post(to.into()).once("further").timeout(PATIENCE);
            assert_eq!(further.await, Ok(Ok(lines + 1)), "{from}");
        }
        for (_, to, lines) in SENDERS {
            receives(node, to, lines + 1).await;
        }
    });
}

/// Repeats each call of a sender. A call that ran again would return a higher number.
async fn repeats_no_call(node: &Node, from: &str, to: &str, lines: u64) {
    let sender = node.ledger(from);
    for number in 1..=lines {
        let post = sender.post(to.into()).once(padded(number));
        assert_eq!(post.timeout(PATIENCE).await, Ok(Ok(number)), "{from}");
    }
    for (number, error) in [
        (STRUCK, CallError::AlreadyHandled),
        (1, CallError::KeyReused),
    ] {
        let strike = sender.strike(to.into(), number).once("strike");
        assert_eq!(strike.timeout(PATIENCE).await, Err(error), "{from}");
    }
}

/// Waits until a ledger has received exactly the lines up to this number, in their order.
async fn receives(node: &Node, name: &str, lines: u64) {
    let receiver = node.ledger(name);
    let received = async || receiver.received().await.ok()?.ok();
    becomes((1..=lines).map(line).collect(), received).await;
}

/// Returns those of `numbers` whose lines `quorate state` lists as unsent messages of a sender.
async fn unsent(dir: &Path, from: &str, numbers: &[u64]) -> Option<Vec<u64>> {
    let file = dir.join("regions.toml");
    fs::write(&file, config(dir).to_string()).expect("a file");
    let mut command = vec!["quorate", "--config", file.to_str()?, "state"];
    command.extend((!from.starts_with("office")).then_some("ledgers"));
    command.push(from);
    let mut output = Vec::new();
    let exit = cli::run(command.into_iter().map(OsString::from), &mut output, false).await;
    let output = String::from_utf8_lossy(&output);
    let is_unsent = |number: &u64| {
        let mut unsent = output.lines().filter(|it| it.starts_with("unsent"));
        unsent.any(|it| it.contains(&padded(*number)))
    };
    (exit == Exit::Well).then(|| numbers.iter().copied().filter(is_unsent).collect())
}

/// Runs a test with a node on a copy of the data. Its ledgers confirm messages after this delay.
fn with_stored_node(delay: Duration, test: impl AsyncFnOnce(&Node, &Path)) {
    let (_lock, copy) = (lock("format-4"), TempDir::new().expect("a directory"));
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/format_4");
    copy_all(&data, copy.path()).expect("the data are copied");
    // The runtime is dropped before the lock, so the next test finds the node's address free.
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let node = timeout(PATIENCE, Node::start(copy.path(), delay)).await;
        let node = node.expect("it joins in time").expect("it joins");
        test(&node, copy.path()).await;
    });
}
