//! Memory of a quiet session, in bytes. A voter among 100 nodes has 600 of them.

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use tests::PATIENCE;
use tests::test_process::run_alone;

use super::in_use;

const SESSIONS: usize = 100;
/// Upper bound for both ends of a session.
const BYTES_MAX: usize = 16 << 10;

static TABLE: Name<Table> = Name::new("table");

#[actor]
#[derive(Default)]
struct Table;

#[actor]
impl Table {
    pub(crate) fn read(&mut self, bytes: u64) -> Vec<u8> {
        vec![7; bytes as usize]
    }
}

#[tokio::test]
async fn a_quiet_session_takes_few_bytes_also_after_a_large_reply() {
    if run_alone(a_quiet_session_takes_few_bytes_also_after_a_large_reply) {
        return;
    }
    let server = System::new("server");
    server.spawn(Table::spec().name(TABLE)).await.unwrap();
    let options = ListenOptions::cluster("shop");
    let listener = Listener::bind_with("127.0.0.1:0".parse().unwrap(), options);
    let listener = listener.await.unwrap();
    listener.serve("app", &server).unwrap();
    let client = System::new("client");
    let (mut tables, before) = (Vec::new(), in_use());
    for _ in 0..SESSIONS {
        let peer = client.connect(listener.local_addr(), ConnectOptions::new("shop", "app"));
        let peer = peer.await.unwrap();
        tables.push((peer.lookup(TABLE).await.unwrap(), peer));
    }
    let opened = in_use().saturating_sub(before) / SESSIONS;
    for (table, _) in &tables {
        for bytes in [100_000].into_iter().chain([10; 10]) {
            let reply = table.read(bytes).timeout(PATIENCE).await;
            assert_eq!(reply.unwrap().len() as u64, bytes);
        }
    }
    let used = in_use().saturating_sub(before) / SESSIONS;
    println!("{opened} bytes for both ends of a session, {used} after a large reply");
    assert!(opened <= BYTES_MAX && used <= BYTES_MAX);
}
