//! A node beside a server: the order in which both stop.

use std::future::ready;

use quorate_regions::ServeError;
use quorate_regions::prelude::*;
use tests::PATIENCE;
use tests::test_process::{Signal, run_alone, signal};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

static TILL: Name<Till> = Name::new("till");

#[actor]
#[derive(Default)]
struct Till;

#[actor]
impl Till {
    pub fn charge(&mut self) {}
}

async fn join(dir: &tempfile::TempDir) -> Cluster {
    let free = std::net::TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
    let address = free.expect("a free port");
    let config = Config::builder("serve")
        .region("east", 1, [address])
        .node("east", "a")
        .set("node.listen", address)
        .set("node.data_dir", dir.path())
        .set("formation.stable_margin", "200ms")
        .set("admin.listen", "127.0.0.1:0");
    let node = Cluster::builder(config.build().expect("it is valid"));
    node.singleton(TILL, Till::spec())
        .join()
        .await
        .expect("it joins")
}

async fn ask_ready(address: std::net::SocketAddr) -> String {
    let (mut socket, mut answer) = (TcpStream::connect(address).await.unwrap(), String::new());
    let request = "GET /ready HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    socket.write_all(request.as_bytes()).await.unwrap();
    socket.read_to_string(&mut answer).await.unwrap();
    answer
}

#[test]
fn a_signal_ends_readiness_then_the_server_and_only_then_the_actors() {
    if run_alone(a_signal_ends_readiness_then_the_server_and_only_then_the_actors) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let cluster = join(&dir).await;
        let (till, readiness) = (cluster.singleton(TILL), cluster.readiness());
        let admin = cluster.admin_addr().unwrap();
        let server = async |stopping| {
            till.charge().timeout(PATIENCE).await?;
            assert!(readiness.is_ready() && ask_ready(admin).await.contains("200 OK"));
            signal(std::process::id(), Signal::TERM);
            stopping.await;
            assert!(!readiness.is_ready());
            assert!(ask_ready(admin).await.contains("this node is stopping"));
            till.charge().timeout(PATIENCE).await
        };
        cluster
            .serve::<_, (), CallError>(server)
            .await
            .expect("the last request is answered");
        assert!(!ActorRef::is_alive(&till));
    });
}

#[test]
fn a_node_leaves_when_its_server_fails_or_outlasts_a_second_signal() {
    if run_alone(a_node_leaves_when_its_server_fails_or_outlasts_a_second_signal) {
        return;
    }
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let failed = join(&dirs[0])
            .await
            .serve(|_| ready(Err::<(), _>("no port")))
            .await;
        assert!(matches!(failed, Err(ServeError::Server("no port"))));

        let cluster = join(&dirs[1]).await;
        let system = cluster.system().clone();
        let stubborn = async |_| -> Result<(), CallError> {
            loop {
                signal(std::process::id(), Signal::TERM);
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        cluster.serve(stubborn).await.expect("it leaves");
        assert!(system.is_shutting_down());
    });
}
