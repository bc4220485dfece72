//! Generated clients repeat payments, and a browser follows them, while each node is killed and one
//! is shut down. Then schemathesis sends whatever the document allows, and what it forbids.

use std::path::Path;
use std::process::{Child, Stdio};

use rigs::Outcome;
use rigs::live_page::browser::Browser;
use rustix::process::Signal;
use serde_json::json;

use crate::node::{Node, command};
use crate::{PATIENCE, until};

/// The user of each client, its interpreter and its program.
const CLIENTS: [(&str, &str, &str); 2] = [
    ("typescript", "node", "pay.js"),
    ("python", "python", "pay.py"),
];
const FOLLOW: &str = "window.seen = []; window.connections = 0;
    const source = new EventSource('/wallet/payments?access_token=python');
    source.addEventListener('begin', () => window.connections++);
    source.onmessage = event => window.seen.push(JSON.parse(event.data).number);";

pub(crate) fn run(dir: &Path, folder: &Path) -> Outcome {
    let mut nodes = Node::start_all(dir, &["east", "south", "west"])?;
    let urls: Vec<_> = nodes
        .iter()
        .map(|it| format!("http://{}", it.http))
        .collect();
    let browser = Browser::start()?;
    browser.open(&format!("{}/ready", urls[0]))?;
    browser.run(FOLLOW)?;
    let wait_for = |condition: &str| -> Outcome {
        let waited = browser.wait_until(condition, PATIENCE)?;
        Ok(waited
            .map(drop)
            .ok_or(format!("the browser has waited in vain for {condition}"))?)
    };
    wait_for("window.connections == 1")?;

    let start = |(_, interpreter, program)| {
        let mut client = command(interpreter);
        client.arg(program).args(&urls).current_dir(folder);
        client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()
    };
    let clients = CLIENTS.map(start).into_iter();
    let clients: Vec<Child> = clients.collect::<Result<_, _>>()?;
    let faults = [
        (0, Signal::KILL),
        (1, Signal::KILL),
        (0, Signal::TERM),
        (2, Signal::KILL),
    ];
    for (index, signal) in faults {
        await_payments(&nodes[index])?;
        nodes[index].end(signal)?;
        await_payments(&nodes[(index + 1) % 3])?;
        nodes[index].restart()?;
        if index == 0 {
            wait_for(&format!(
                "window.connections >= {}",
                2 + u8::from(signal == Signal::TERM)
            ))?;
        }
    }

    for ((user, ..), client) in CLIENTS.into_iter().zip(clients) {
        // A client ends when its input is closed, and prints its payments and its failed requests.
        let output = client.wait_with_output()?;
        let (paid, failures): (u64, u64) = serde_json::from_slice(&output.stdout)?;
        let counted = nodes[0].payments(user);
        println!(
            "{user}: {paid} payments and {failures} failed requests; the wallet has {counted:?}"
        );
        if !output.status.success() || counted != Some(paid) || failures == 0 {
            return Err(
                format!("the payments of {user} are wrong, or no fault has met one").into(),
            );
        }
    }
    let paid = nodes[0].payments("python").ok_or("no balance")?;
    wait_for(&format!("window.seen.length >= {paid}"))?;
    let seen = browser.run("return window.seen")?;
    if seen != json!((1..=paid).collect::<Vec<_>>()) {
        return Err(format!("the browser has not got each of {paid} events once: {seen}").into());
    }
    println!(
        "the browser: {paid} events in {} connections",
        browser.run("return window.connections")?
    );
    fuzz(folder, &urls[0])
}

/// Waits until each client has made a few more payments.
fn await_payments(node: &Node) -> Outcome {
    CLIENTS.iter().try_for_each(|(user, ..)| {
        let mut first = None;
        until("further payments", || {
            let now = node.payments(user);
            now.is_some_and(|now| now >= *first.get_or_insert(now) + 5)
        })
    })
}

fn fuzz(folder: &Path, url: &str) -> Outcome {
    let checks = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance";
    let mut fuzzer = command("schemathesis");
    fuzzer.args([
        "run",
        "bank.json",
        "--url",
        url,
        "--checks",
        checks,
        "--max-examples",
        "50",
    ]);
    // A subscription would keep each of its requests open for five minutes.
    fuzzer.args([
        "--exclude-path",
        "/wallet/payments",
        "--header",
        "Authorization: Bearer fuzzer",
    ]);
    let status = fuzzer.current_dir(folder).status()?;
    Ok((status.success().then_some(())).ok_or("schemathesis has found a fault")?)
}
