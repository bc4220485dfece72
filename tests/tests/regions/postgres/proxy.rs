//! A proxy between the nodes and their database, which cuts connections or silences them.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// The message with which the server ends a transaction: `ReadyForQuery`, idle.
const READY: &[u8] = b"Z\0\0\0\x05I";

#[derive(Clone)]
pub(super) struct Proxy {
    pub(super) port: u16,
    state: Arc<Mutex<ProxyState>>,
}

#[derive(Default)]
struct ProxyState {
    target: Option<u16>,
    connections: JoinSet<io::Result<()>>,
    accepted: usize,
    /// The connections with a lower number carry nothing any more.
    silent_below: usize,
    word: Option<&'static str>,
    held: Vec<(TcpStream, Vec<u8>)>,
}

impl Proxy {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let proxy = Self {
            port,
            state: Arc::default(),
        };
        let shared = proxy.clone();
        tokio::spawn(async move {
            while let Ok((node, _)) = listener.accept().await {
                let mut state = shared.state();
                let forward = shared.clone().forward(node, state.accepted);
                state.accepted += 1;
                state.connections.spawn(forward);
            }
        });
        proxy
    }

    pub(super) fn lead_to(&self, port: Option<u16>) {
        self.state().target = port;
    }

    pub(super) fn target(&self) -> Option<u16> {
        self.state().target
    }

    pub(super) fn cut(&self) {
        self.state().connections.abort_all();
    }

    /// Drops all bytes of the present connections, as a firewall does that has forgotten them.
    pub(super) fn silence(&self) {
        let mut state = self.state();
        state.silent_below = state.accepted;
    }

    /// Returns the number of connections so far.
    pub(super) fn accepted(&self) -> usize {
        self.state().accepted
    }

    /// Holds back each statement with this word, and closes only the node's side of its connection.
    pub(super) fn hold(&self, word: Option<&'static str>) {
        self.state().word = word;
    }

    pub(super) fn is_holding(&self) -> bool {
        !self.state().held.is_empty()
    }

    /// Delivers the statements that were held back, and waits until the server has run them.
    pub(super) async fn deliver(&self) {
        let held = std::mem::take(&mut self.state().held);
        assert!(!held.is_empty(), "no statement was held back");
        for (mut server, statement) in held {
            server.write_all(&statement).await.expect("it is open");
            let mut answer = Vec::new();
            while !answer.ends_with(READY) {
                answer.push(server.read_u8().await.expect("an answer"));
            }
            assert!(contains(&answer, "SELECT"), "{}", answer.escape_ascii());
        }
    }

    async fn forward(self, mut node: TcpStream, number: usize) -> io::Result<()> {
        let port = self.target().ok_or(io::ErrorKind::NotConnected)?;
        let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
        node.set_nodelay(true)?;
        server.set_nodelay(true)?;
        let (mut request, mut answer) = (vec![0; 1 << 16], vec![0; 1 << 16]);
        loop {
            let (to, bytes) = tokio::select! {
                read = server.read(&mut answer) => (&mut node, &answer[..read?]),
                read = node.read(&mut request) => {
                    let (bytes, mut state) = (&request[..read?], self.state());
                    if state.word.is_some_and(|word| contains(bytes, word)) {
                        state.held.push((server, bytes.to_vec()));
                        return Ok(());
                    }
                    (&mut server, bytes)
                }
            };
            if bytes.is_empty() {
                return Ok(());
            }
            if number >= self.state().silent_below {
                to.write_all(bytes).await?;
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, ProxyState> {
        self.state.lock().expect("no panic")
    }
}

pub(super) fn contains(bytes: &[u8], word: &str) -> bool {
    bytes.windows(word.len()).any(|it| it == word.as_bytes())
}
