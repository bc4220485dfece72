//! The processor time of a node for one call, through the gateway and through a route by hand.

use std::path::Path;
use std::time::{Duration, Instant};

use rigs::Outcome;
use rigs::figures::figure;
use serde_json::json;

use crate::node::{Connection, Node};

const CONNECTIONS: usize = 8;
/// The two routes take turns, so that a slow second of the machine meets both.
const ROUNDS: usize = 40;
const ROUND: Duration = Duration::from_millis(250);
/// The microseconds in a tick of `/proc/PID/stat`.
const TICK: f64 = 10_000.0;

pub(crate) fn run(dir: &Path) -> Outcome {
    let node = &Node::start_all(dir, &["east"])?[0];
    let quote = |count| {
        let lines = (0..count).map(|it| json!({ "sku": format!("green-tea-{it}"), "count": it }));
        json!({ "lines": lines.collect::<Vec<_>>() }).to_string()
    };
    for (row, verb, method, json) in [
        ("A read", "GET", "balance", String::new()),
        (
            "A call with 3 lines, and as many in its reply",
            "POST",
            "quote",
            quote(3),
        ),
        ("The same with 100 lines", "POST", "quote", quote(100)),
        (
            "A payment with an idempotency key",
            "POST",
            "pay",
            r#"{"cents":5}"#.to_owned(),
        ),
    ] {
        let mut sums = [(0.0, 0.0); 2];
        for round in 0..2 * ROUNDS {
            let line = format!("{verb} /{}/{method}", ["manual", "wallet"][round % 2]);
            let (before, calls) = (ticks(node)?, load(node, round, &line, &json)?);
            sums[round % 2].0 += (ticks(node)? - before) * TICK;
            sums[round % 2].1 += f64::from(calls);
        }
        let [by_hand, gateway] = sums.map(|(micros, calls)| micros / calls);
        figure(row, "By hand", format_args!("{by_hand:.0} µs"));
        figure(row, "Gateway", format_args!("{gateway:.0} µs"));
        figure(row, "Ratio", format_args!("{:.2}", gateway / by_hand));
    }
    Ok(())
}

/// Sends requests for one round, and returns their number.
fn load(node: &Node, round: usize, line: &str, json: &str) -> Outcome<u32> {
    let (address, end) = (node.http, Instant::now() + ROUND);
    let send = |user: usize| -> Outcome<u32> {
        let (mut connection, mut calls) = (Connection::open(address)?, 0);
        while Instant::now() < end {
            let key = line
                .ends_with("pay")
                .then(|| format!("Idempotency-Key: {calls}\r\n"));
            let headers = format!(
                "Authorization: Bearer {round}-{user}\r\n{}",
                key.unwrap_or_default()
            );
            connection.send(line, &headers, json)?;
            calls += 1;
        }
        Ok(calls)
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..CONNECTIONS)
            .map(|it| scope.spawn(move || send(it)))
            .collect();
        threads
            .into_iter()
            .map(|it| it.join().expect("no sender panics"))
            .sum()
    })
}

/// Returns the processor time of the node so far.
fn ticks(node: &Node) -> Outcome<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", node.process.id()))?;
    let times = stat.rsplit(") ").next().unwrap_or_default().split(' ');
    Ok(times
        .skip(11)
        .take(2)
        .map(str::parse::<f64>)
        .sum::<Result<_, _>>()?)
}
