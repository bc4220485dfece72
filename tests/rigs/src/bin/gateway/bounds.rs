//! No client makes a node run out of memory, keeps a connection without reading, or delays a stop.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rigs::Outcome;
use rustix::process::Signal;

use crate::node::{Connection, Node};

const USER: &str = "Authorization: Bearer ann\r\n";
const LARGE_REQUESTS: usize = 100;
const MEMORY_MAX_KIB: u64 = 512 << 10;
/// The time after which the gateway drops a client that does not read.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// The time in which a stream fills the buffers of the sockets.
const FILLING: Duration = Duration::from_secs(10);
/// Far more than the buffers of two sockets take.
const BUFFERED_BYTES_MAX: u64 = 100 << 20;

pub(crate) fn run(dir: &Path) -> Outcome {
    let mut nodes = Node::start_all(dir, &["east"])?;
    let node = &mut nodes[0];
    send_large_requests(node)?;

    let dropped = stop_reading(node)?;
    thread::sleep(WRITE_TIMEOUT);
    let _in_the_way = stop_reading(node)?;
    thread::sleep(FILLING);
    if !dropped.ends_within(BUFFERED_BYTES_MAX)? {
        return Err("a client that has stopped reading was not dropped".into());
    }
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

fn stop_reading(node: &Node) -> Outcome<Connection> {
    let mut connection = Connection::open(node.http)?;
    let head = connection.begin("POST /wallet/babble", USER, "")?;
    if !head.starts_with("HTTP/1.1 200") {
        return Err(format!("the stream has not begun: {head}").into());
    }
    Ok(connection)
}
