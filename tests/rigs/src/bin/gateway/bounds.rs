//! No client makes a node run out of memory, keeps a connection without reading, or delays a stop.

use std::path::Path;
use std::thread;
use std::time::Instant;

use rigs::Outcome;
use rustix::process::Signal;

use crate::node::{Connection, Node};
use crate::until;

const USER: &str = "Authorization: Bearer ann\r\n";
const LARGE_REQUESTS: usize = 100;
const MEMORY_MAX_KIB: u64 = 512 << 10;
/// The state of an open connection in `/proc/net/tcp`, and the timer of one whose peer has no room.
const ESTABLISHED: &str = "01";
const WINDOW_PROBE: &str = "04:";

pub(crate) fn run(dir: &Path) -> Outcome {
    let mut nodes = Node::start_all(dir, &["east"])?;
    let node = &mut nodes[0];
    send_large_requests(node)?;

    let dropped = stop_reading(node)?;
    until("the drop of a client that has stopped reading", || {
        far_end(&dropped).is_none_or(|(state, _)| state != ESTABLISHED)
    })?;
    let in_the_way = stop_reading(node)?;
    until("the buffers of a stream to fill", || {
        far_end(&in_the_way).is_some_and(|(_, timer)| timer.starts_with(WINDOW_PROBE))
    })?;
    let began = Instant::now();
    node.end(Signal::TERM)?;
    println!(
        "the stop beside a stream that nobody reads took {:.1?}",
        began.elapsed()
    );
    Ok(())
}

/// Sends bodies of 2 MB in the shape that takes the most memory.
fn send_large_requests(node: &Node) -> Outcome {
    let json = format!(r#"{{"list":[{}]}}"#, vec![r#"{"":0}"#; 285_000].join(","));
    let send = || -> Option<String> {
        let mut connection = Connection::open(node.http).ok()?;
        connection.begin("POST /wallet/weigh", USER, &json).ok()
    };
    let heads: Vec<_> = thread::scope(|scope| {
        let senders: Vec<_> = (0..LARGE_REQUESTS).map(|_| scope.spawn(send)).collect();
        senders
            .into_iter()
            .filter_map(|it| it.join().ok()?)
            .collect()
    });
    let count = |status| heads.iter().filter(|it| it.starts_with(status)).count();
    let (answered, refused) = (count("HTTP/1.1 200"), count("HTTP/1.1 503"));
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.process.id()))?;
    let peak = status.lines().find_map(|it| it.strip_prefix("VmHWM:"));
    let peak: u64 = peak
        .ok_or("no peak")?
        .trim_end_matches("kB")
        .trim()
        .parse()?;
    println!(
        "{answered} large requests were answered and {refused} refused, in {} MiB",
        peak >> 10
    );
    if answered == 0 || answered + refused < LARGE_REQUESTS || peak > MEMORY_MAX_KIB {
        return Err("the large requests were not all answered or refused within the bound".into());
    }
    Ok(())
}

/// Returns the state and the timer of the node's end of a connection, as the kernel lists them.
fn far_end(connection: &Connection) -> Option<(String, String)> {
    let ports = connection.ports().expect("the connection is open");
    let [own, far] = ports.map(|it| format!(":{it:04X}"));
    let table = std::fs::read_to_string("/proc/net/tcp").expect("Linux has this file");
    table.lines().find_map(|line| {
        let [_, local, remote, state, _, timer, ..] = *line.split_whitespace().collect::<Vec<_>>()
        else {
            return None;
        };
        (local.ends_with(&far) && remote.ends_with(&own)).then(|| (state.into(), timer.into()))
    })
}

fn stop_reading(node: &Node) -> Outcome<Connection> {
    let mut connection = Connection::open(node.http)?;
    let head = connection.begin("POST /wallet/babble", USER, "")?;
    if !head.starts_with("HTTP/1.1 200") {
        return Err(format!("the stream has not begun: {head}").into());
    }
    Ok(connection)
}
