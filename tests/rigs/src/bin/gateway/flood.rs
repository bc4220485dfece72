//! The answers of a node to requests that arrive at several times its capacity.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rigs::Outcome;
use rigs::figures::figure;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::node::Node;

const SECOND: Duration = Duration::from_secs(1);
const USERS: u32 = 1_000;
/// The callers with which the capacity is measured.
const CALLERS: u32 = 64;
/// The seconds in which a flood finds its level, and those in which that level is measured.
const ONSET: u32 = 4;
const STEADY: u32 = 16;

/// Opens a connection whenever all others wait for an answer, as a proxy does.
struct Client {
    address: SocketAddr,
    idle: Mutex<Vec<BufReader<TcpStream>>>,
    requests: AtomicU32,
}

pub(crate) fn run(dir: &Path) -> Outcome {
    let node = &Node::start_all(dir, &["east"])?[0];
    let client = Arc::new(Client {
        address: node.http,
        idle: Mutex::default(),
        requests: AtomicU32::new(0),
    });
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let capacity = capacity(&client).await?;
        for factor in [3, 10] {
            sleep(3 * SECOND).await;
            flood(&client, capacity, factor).await?;
        }
        Ok(())
    })
}

/// Returns the answers in a second to callers that wait for them.
async fn capacity(client: &Arc<Client>) -> Outcome<u32> {
    let (end, mut callers) = (Instant::now() + STEADY * SECOND, JoinSet::new());
    for _ in 0..CALLERS {
        let client = Arc::clone(client);
        callers.spawn(async move {
            let mut answers = 0;
            while Instant::now() < end {
                answers += u32::from(client.send().await? == 200);
            }
            std::io::Result::Ok(answers)
        });
    }
    let answers = callers.join_all().await.into_iter();
    Ok(answers.sum::<Result<u32, _>>()? / STEADY)
}

async fn flood(client: &Arc<Client>, capacity: u32, factor: u32) -> Outcome {
    let (rate, began, mut requests) = (capacity * factor, Instant::now(), JoinSet::new());
    for number in 0..rate * (ONSET + STEADY) {
        let (client, due) = (Arc::clone(client), began + SECOND * number / rate);
        sleep_until(due).await;
        requests.spawn(async move { (number / rate, client.send().await, due.elapsed()) });
    }
    let (mut seconds, mut failed) = (vec![Vec::new(); (ONSET + STEADY) as usize], 0);
    for (second, status, time) in requests.join_all().await {
        match status? {
            200 => seconds[second as usize].push(time),
            status => failed += u32::from(status != 503),
        }
    }
    let steady = &mut seconds[ONSET as usize..];
    let answered = u32::try_from(steady.iter().flatten().count())?;
    let medians = steady.iter_mut().filter_map(|times| {
        times.sort();
        times.get(times.len() / 2).copied()
    });
    let (row, worst) = (format!("{factor} times"), medians.max().unwrap_or_default());
    figure(&row, "Capacity", format_args!("{capacity}/s"));
    let share = 100 * answered / (capacity * STEADY);
    figure(&row, "Answered", format_args!("{share} %"));
    figure(
        &row,
        "Median in the worst second",
        format_args!("{} ms", worst.as_millis()),
    );
    figure(
        &row,
        "Neither answered nor refused",
        format_args!("{failed}"),
    );
    Ok(())
}

impl Client {
    /// Sends a request with a new idempotency key, and returns the status of its answer.
    async fn send(&self) -> std::io::Result<u16> {
        let idle = self.idle.lock().expect("nothing panics").pop();
        let mut connection = match idle {
            Some(connection) => connection,
            None => BufReader::new(TcpStream::connect(self.address).await?),
        };
        let number = self.requests.fetch_add(1, Ordering::Relaxed);
        let request = format!(
            "POST /wallet/audit HTTP/1.1\r\nHost: bank\r\nAuthorization: Bearer {}\r\n\
             Idempotency-Key: {number}\r\nContent-Type: application/json\r\n\r\n",
            number % USERS
        );
        connection.write_all(request.as_bytes()).await?;
        let mut head = String::new();
        while connection.read_line(&mut head).await? > "\r\n".len() {}
        let field = |name| head.lines().find_map(|it| it.strip_prefix(name));
        let status = field("HTTP/1.1 ").and_then(|it| it.get(..3)?.parse().ok());
        let length = field("content-length: ").and_then(|it| it.parse().ok());
        let (status, length) = status.zip(length).ok_or(std::io::ErrorKind::InvalidData)?;
        connection.read_exact(&mut vec![0; length]).await?;
        self.idle.lock().expect("nothing panics").push(connection);
        Ok(status)
    }
}
