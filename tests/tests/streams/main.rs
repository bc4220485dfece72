//! Streams, pipes and subscriptions. Most tests run with a near caller, and with a far one.
//!
//! - `replies`, `nodes`: streams, and their way between nodes.
//! - `pipes`: slow work and stops. `subscriptions`: events after a position.

mod nodes;

mod pipes;
mod replies;
mod room;
mod subscriptions;

use std::sync::Arc;

use futures_util::StreamExt as _;
use quorate::durable::Lease;
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use quorate::streams::{ReplyStream, StreamError};
use quorate::testing::TestLease;

use self::room::{Outside, Room};

quorate::testing::simulation_hooks!();

const SECOND: Duration = Duration::from_secs(1);

/// A room, and a caller of it.
struct World {
    home: System,
    listener: Listener,
    lease: TestLease,
    room_lease: Lease,
    outside: Arc<Outside>,
    local: ActorRef<Room>,
    caller: System,
    room: ActorRef<Room>,
}

impl World {
    async fn start(is_far: bool) -> Self {
        let (home, lease, outside) = (
            System::new("home"),
            TestLease::new(),
            Arc::<Outside>::default(),
        );
        let room_lease = lease.lease("room", 1);
        let spec = Room::spec(outside.clone())
            .store(outside.store.clone())
            .lease(room_lease.clone());
        let local = home.spawn(spec.name(Name::new("room"))).await.unwrap();
        let listener =
            Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("shop"))
                .await
                .unwrap();
        listener.serve("app", &home).unwrap();
        let mut world = Self {
            caller: home.clone(),
            room: local.clone(),
            home,
            listener,
            lease,
            room_lease,
            outside,
            local,
        };
        if is_far {
            (world.caller, world.room) = world.connect().await;
        }
        world
    }

    async fn connect<A: Actor>(&self) -> (System, ActorRef<A>) {
        let system = System::new("far");
        let peer = system
            .connect(
                self.listener.local_addr(),
                ConnectOptions::new("shop", "app"),
            )
            .await;
        let room = peer.unwrap().lookup(Name::new("room")).await.unwrap();
        (system, room)
    }
}

#[track_caller]
fn near_and_far(test: impl AsyncFn(World) + Sync) {
    tests::simulate(async || {
        for is_far in [false, true] {
            let test = tokio::time::timeout(600 * SECOND, test(World::start(is_far).await));
            test.await.expect("the test ends");
        }
    });
}

async fn rest<T>(stream: ReplyStream<T>) -> Vec<Result<T, StreamError>> {
    stream.collect().await
}

/// Returns whether a future is still waiting after a second of virtual time.
async fn waits(future: impl Future) -> bool {
    tokio::time::timeout(SECOND, future).await.is_err()
}
