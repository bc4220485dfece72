//! Generated clients repeat payments, and a browser follows them, all behind nginx. The nodes
//! have three versions of the program. Each is killed, one is shut down, and then all are killed at
//! once. At last, schemathesis sends whatever the document allows, and what it forbids.

use std::fs::read_to_string;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use rigs::Outcome;
use rigs::live_page::browser::Browser;
use rustix::process::Signal;
use serde_json::json;

use crate::nginx::Nginx;
use crate::node::{Node, command};
use crate::{PATIENCE, until};

/// The user of each client, and its command.
const CLIENTS: [(&str, &[&str]); 4] = [
    ("typescript", &["node", "pay.js"]),
    ("python", &["python", "pay.py"]),
    ("java", &["java", "Pay"]),
    ("go", &["./pay"]),
];
/// Several times the pause after which an `EventSource` connects again.
const OUTAGE: Duration = Duration::from_secs(5);
/// Follows the payments with the guide's function, by the browser's own class and by the polyfill.
/// Then makes a payment, which needs a preflight. `PROXY` and `GUIDE` are defined in front of it.
const FOLLOW: &str = "
    window.seen = [[], []];
    [EventSource, EventSourcePolyfill].forEach((source, index) => {
        const follow = new Function('EventSource', GUIDE + '; return follow')(source);
        const url = new URL('/wallet/payments?access_token=python&after=last-100000', PROXY);
        follow(url, (receipt) => window.seen[index].push(receipt.number));
    });
    const headers = { Authorization: 'Bearer browser', 'Content-Type': 'application/json', 'Idempotency-Key': 'k' };
    fetch(PROXY + '/wallet/pay', { method: 'POST', headers, body: '{\"cents\":1}' })
        .then((answer) => (window.paid = answer.ok));";

pub(crate) fn run(dir: &Path, folder: &Path) -> Outcome {
    let mut nodes = Node::start_all(dir, &["east", "south", "west"])?;
    let (origin, guide) = (
        format!("http://{}", nodes[0].http),
        read_to_string(folder.join("nginx.conf"))?,
    );
    let nginx = Nginx::start(dir, &guide, &nodes, &origin)?;
    let url = format!("http://{}", nginx.http);
    let browser = Browser::start()?;
    browser.open(&format!("{origin}/ready"))?;
    let polyfill = folder.join("node_modules/event-source-polyfill/src/eventsource.js");
    browser.run(&read_to_string(polyfill)?)?;
    let constants = json!([url, read_to_string(folder.join("follow.js"))?]);
    browser.run(&format!("const [PROXY, GUIDE] = {constants}; {FOLLOW}"))?;
    let wait_for = |condition: &str| -> Outcome {
        let waited = browser.wait_until(condition, PATIENCE)?;
        Ok(waited
            .map(drop)
            .ok_or(format!("the browser has waited in vain for {condition}"))?)
    };
    wait_for("window.paid === true")?;

    let start = |(_, words): (_, &[&str])| {
        let mut client = command(words[0]);
        client.args(&words[1..]).arg(&url).current_dir(folder);
        client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()
    };
    let clients = CLIENTS.map(start).into_iter();
    let clients: Vec<Child> = clients.collect::<Result<_, _>>()?;
    // A proxy that holds events back would show none for a long time.
    wait_for("window.seen.every((it) => it.length > 0)")?;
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
        nodes[index].wait_until_ready()?;
    }
    // Only the proxy answers now, and its errors make an `EventSource` give up.
    nodes.iter_mut().try_for_each(|it| it.end(Signal::KILL))?;
    std::thread::sleep(OUTAGE);
    nodes.iter_mut().try_for_each(Node::restart)?;
    await_payments(&nodes[0])?;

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
    wait_for(&format!("window.seen.every((it) => it.length >= {paid})"))?;
    let seen = browser.run("return window.seen")?;
    let all: Vec<_> = (1..=paid).collect();
    if seen != json!([all, all]) {
        return Err(format!("the browser has not got each of {paid} events once: {seen}").into());
    }
    println!("the browser and the polyfill: {paid} events each");
    fuzz(folder, &origin)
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
    // These routes would keep each of their requests open.
    fuzzer.args([
        "--exclude-path",
        "/wallet/payments",
        "--exclude-path",
        "/wallet/babble",
        "--header",
        "Authorization: Bearer fuzzer",
    ]);
    let status = fuzzer.current_dir(folder).status()?;
    Ok((status.success().then_some(())).ok_or("schemathesis has found a fault")?)
}
