//! The server with real sockets, and with clients that misbehave.

use tokio::io::{AsyncBufReadExt, BufReader};

use super::*;

/// Longer than any test, so that no heartbeat comes.
const NEVER: Duration = Duration::from_hours(1);

struct Client(BufReader<TcpStream>);

impl Client {
    async fn connect(address: SocketAddr) -> Self {
        Self(BufReader::new(TcpStream::connect(address).await.unwrap()))
    }

    /// Returns the next line, which is empty at the end.
    async fn read(&mut self) -> String {
        let mut line = String::new();
        let read = timeout(Duration::from_mins(2), self.0.read_line(&mut line)).await;
        read.expect("the server answers or closes").unwrap();
        line
    }

    async fn is_served(&mut self) -> bool {
        self.0.write_all(b"hello\n").await.unwrap();
        self.read().await == "HELLO\n"
    }
}

async fn serve(beat: Duration) -> (System, SocketAddr) {
    let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (system, address) = (System::new("tcp"), port.local_addr().unwrap());
    let server = Server::spec(Arc::new(port), beat);
    system.spawn(server).await.unwrap();
    (system, address)
}

async fn until_connections(system: &System, count: usize) {
    let reached = async {
        while system.tree().await.children[0].children.len() != count {
            sleep(Duration::from_millis(5)).await;
        }
    };
    let reached = timeout(Duration::from_mins(2), reached).await;
    reached.expect("each actor ends with its connection");
}

#[tokio::test]
async fn a_shutdown_says_goodbye_to_each_client() {
    let (system, address) = serve(NEVER).await;
    let mut clients = [
        Client::connect(address).await,
        Client::connect(address).await,
    ];
    for client in &mut clients {
        assert!(client.is_served().await);
    }
    let report = system.shutdown_report().await;
    assert!(
        report.killed.is_empty() && report.stuck.is_empty(),
        "{report:?}"
    );
    for client in &mut clients {
        assert_eq!([client.read().await, client.read().await], ["bye\n", ""]);
    }
}

#[tokio::test]
async fn a_client_that_never_reads_is_dropped_while_others_are_served() {
    let (system, address) = serve(NEVER).await;
    let (mut deaf, mut other) = (
        Client::connect(address).await,
        Client::connect(address).await,
    );
    let line = format!("{}\n", "x".repeat(4_000));
    let flood = async { while deaf.0.write_all(line.as_bytes()).await.is_ok() {} };
    let calls = async {
        while other.is_served().await {
            sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        flood = timeout(Duration::from_mins(2), flood) => flood.expect("the server closes"),
        () = calls => panic!("another client is not served"),
    }
    until_connections(&system, 1).await;
}

#[tokio::test]
async fn a_client_that_vanishes_without_a_word_is_dropped_after_two_pings() {
    let (system, address) = serve(Duration::from_millis(20)).await;
    let mut silent = Client::connect(address).await;
    let lines = [
        silent.read().await,
        silent.read().await,
        silent.read().await,
    ];
    assert_eq!(lines, ["ping\n", "ping\n", ""]);
    until_connections(&system, 0).await;
}

#[tokio::test]
async fn a_connection_that_is_reset_leaves_no_actor() {
    let (system, address) = serve(NEVER).await;
    let mut client = Client::connect(address).await;
    assert!(client.is_served().await);
    until_connections(&system, 1).await;
    client.0.get_ref().set_zero_linger().unwrap();
    drop(client);
    until_connections(&system, 0).await;
}
