//! Sessions under a load of calls: they poll their sockets, and sleep again afterwards.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use quorate::testing::wait_for;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

const ECHO: Name<Echo> = Name::new("echo");
const CALLS: u64 = 100;

#[actor]
#[derive(Default)]
struct Echo;

#[actor]
impl Echo {
    pub fn echo(&mut self, number: u64) -> u64 {
        std::hint::black_box(self);
        number
    }
}

/// A client with one thread, whose server runs on other threads.
struct Client {
    echo: ActorRef<Echo>,
    /// How often the client's thread has gone to sleep.
    sleeps: Arc<AtomicU64>,
}

impl Client {
    fn run(busy_poll: Duration, test: impl AsyncFnOnce(Self)) {
        let server = Runtime::new().unwrap();
        let listener = server.block_on(async {
            let system = System::new("server");
            system.spawn(Echo::spec().name(ECHO)).await.unwrap();
            let (any_port, options) = ((Ipv4Addr::LOCALHOST, 0), ListenOptions::cluster("shop"));
            let listener = Listener::bind_with(any_port.into(), options).await.unwrap();
            listener.serve("app", &system).unwrap();
            listener
        });
        let sleeps = Arc::new(AtomicU64::new(0));
        let counted = Arc::clone(&sleeps);
        let mut client = Builder::new_current_thread();
        client.enable_all().on_thread_park(move || {
            counted.fetch_add(1, Ordering::Relaxed);
        });
        client.build().unwrap().block_on(async {
            let system = System::new("client");
            system.set_busy_poll(busy_poll);
            let options = ConnectOptions::new("shop", "app");
            let peer = system.connect(listener.local_addr(), options).await;
            let echo = peer.unwrap().lookup(ECHO).await.unwrap();
            wait_for(test(Self { echo, sleeps })).await;
        });
    }

    async fn sleeps_during(&self, work: impl Future<Output = ()>) -> u64 {
        let before = self.sleeps.load(Ordering::Relaxed);
        work.await;
        self.sleeps.load(Ordering::Relaxed) - before
    }
}

/// Makes [`CALLS`] calls, one after the other.
async fn calls(echo: ActorRef<Echo>, first: u64) {
    for number in first..first + CALLS {
        let echoed = echo.echo(number).timeout(Duration::from_mins(1)).await;
        assert_eq!(echoed, Ok(number));
    }
}

#[test]
fn a_caller_does_not_sleep_between_close_calls_and_sleeps_after_the_last() {
    Client::run(Duration::from_millis(10), async |client| {
        // A busy machine may hold the server up, and then polls pause for a while.
        while client.sleeps_during(calls(client.echo.clone(), 0)).await > CALLS / 4 {}
        let pause = || tokio::time::sleep(Duration::from_millis(1));
        while client.sleeps_during(pause()).await == 0 {}
    });
}

#[test]
fn without_polls_a_caller_sleeps_until_its_reply() {
    Client::run(Duration::ZERO, async |client| {
        let sleeps = client.sleeps_during(calls(client.echo.clone(), 0)).await;
        assert!(sleeps > CALLS / 2, "{sleeps}");
    });
}

#[test]
fn each_of_many_callers_gets_its_own_replies() {
    Client::run(quorate::remote::BUSY_POLL, async |client| {
        let callers = (0..64).map(|caller| calls(client.echo.clone(), caller * CALLS));
        callers.collect::<JoinSet<()>>().join_all().await;
    });
}
