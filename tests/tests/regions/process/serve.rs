//! A node beside a server: the order in which both stop.

use std::future::ready;
use std::pin::pin;

use quorate::testing::wait_for;
use quorate_regions::prelude::*;
use quorate_regions::serving::{ServeError, Stopping};
use quorate_regions::testing::TestCluster;
use tests::test_process::{Signal, run_alone, signal};
use tests::{PATIENCE, simulate};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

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

#[test]
fn the_node_leaves_only_when_guarded_work_has_ended() {
    if run_alone(the_node_leaves_only_when_guarded_work_has_ended) {
        return;
    }
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        for is_signalled in [true, false] {
            let dir = tempfile::tempdir().unwrap();
            let cluster = join(&dir).await;
            let (till, mut stopping) = (cluster.singleton(TILL), cluster.stopping());
            till.charge().timeout(PATIENCE).await.unwrap();
            let (guard, readiness) = (stopping.guard(), cluster.readiness());
            let server = async |stopping: Stopping| {
                if is_signalled {
                    signal(std::process::id(), Signal::TERM);
                    stopping.await;
                }
                Ok::<(), CallError>(())
            };
            let mut serving = pin!(cluster.serve(server));
            let work = async {
                (&mut stopping).await;
                assert!(!readiness.is_ready());
                // Long enough for a node that does not wait to take the actor away.
                tokio::time::sleep(Duration::from_millis(300)).await;
                till.charge().timeout(PATIENCE).await
            };
            tokio::select! {
                served = &mut serving => panic!("the node has left under its work: {served:?}"),
                charged = work => assert_eq!(charged, Ok(())),
            }
            drop(guard);
            serving.await.expect("it leaves");
            assert!(!ActorRef::is_alive(&till));
            wait_for(stopping.clone()).await;
            wait_for(stopping).await;
        }
    });
}

#[test]
fn stopping_also_completes_when_the_node_leaves_without_a_server() {
    simulate(async || {
        let site = TestCluster::start(&[("east", 1)], |node| node.singleton(TILL, Till::spec()));
        let site = site.await.expect("it starts");
        let node = site.node("east", 0);
        let mut stopping = node.cluster().stopping();
        assert!(timeout(Duration::ZERO, &mut stopping).await.is_err());
        let _ignored = stopping.guard();
        wait_for(node.leave()).await.expect("it leaves");
        wait_for(stopping).await;
    });
}
