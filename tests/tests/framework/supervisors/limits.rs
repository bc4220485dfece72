//! Too many restarts: the limit can be set, the program is told, and a pool comes back.

use quorate::pools::PoolError;
use quorate::prelude::*;
use quorate::supervision::DEFAULT_PERIOD;
use quorate::testing::{self, advance, settle};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

static TILL: Name<Till> = Name::new("till");

#[actor]
#[derive(Default)]
struct Till(u64);

#[actor]
impl Till {
    pub fn count(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }

    pub fn fail(&mut self, cx: &mut Context<Self>) {
        cx.fail("a bad request");
    }
}

async fn fail(till: &ActorRef<Till>, times: u32) {
    for _ in 0..times {
        till.fail().await.unwrap();
        settle().await;
    }
}

#[test]
fn an_actor_that_is_given_up_is_logged_once_with_its_name_and_the_reason() {
    if run_alone(an_actor_that_is_given_up_is_logged_once_with_its_name_and_the_reason) {
        return;
    }
    testing::run(async {
        let (lines, _guard) = LogCapture::install(Level::ERROR);
        let system = System::new("test");
        fail(&system.spawn(Till::spec().name(TILL)).await.unwrap(), 4).await;
        let mut lines = lines.take();
        lines.retain(|line| line.contains("given up"));
        assert_eq!(lines.len(), 1, "{lines:#?}");
        for part in ["\"till\"", "too many restarts", "a bad request", "spawn"] {
            assert!(lines[0].contains(part), "{lines:#?}");
        }
    });
}

#[test]
fn a_pool_with_too_many_restarts_has_no_workers_for_a_pause_and_then_serves_again() {
    testing::run(async {
        let system = System::new("test");
        let pool = system.spawn(Pool::spec(4, Till::spec())).await.unwrap();
        for _ in 0..3 {
            let worker = pool.checkout().await.unwrap();
            fail(&worker, 16).await;
            assert_eq!((pool.status().idle, pool.status().busy), (0, 0));
            drop(worker);
            assert_eq!(pool.checkout().await.err(), Some(PoolError::Gone));
            advance(DEFAULT_PERIOD).await;
            assert_eq!(pool.status().idle, 4);
        }
    });
}

#[test]
fn a_program_that_watches_is_told_of_each_actor_that_is_given_up_and_can_spawn_it_again() {
    testing::run(async {
        let system = System::new("test");
        let mut watch = system.watch_given_up();
        for _ in 0..2 {
            let till = system.spawn(Till::spec().name(TILL)).await.unwrap();
            fail(&till, 4).await;
            let event = testing::wait_for(watch.next()).await.unwrap();
            assert_eq!((event.id, &*event.path), (ActorRef::id(&till), "till"));
            assert_eq!(event.reason, ExitReason::error("a bad request"));
        }
        let spec = DynamicSupervisor::<Till>::spec().restart(Restart::Transient);
        let tills = system.spawn(spec).await.unwrap();
        fail(&tills.start(Till::spec()).await.unwrap(), 4).await;
        let event = testing::wait_for(watch.next()).await.unwrap();
        assert_eq!(event.id, ActorRef::id(&tills));

        fail(&system.spawn(Till::spec()).await.unwrap(), 3).await;
        system.shutdown().await.unwrap();
        assert_eq!(testing::wait_for(watch.next()).await, None);
    });
}

#[supervisor]
struct Shop {
    #[child(max_children = 100, intensity = 10, period = "1m")]
    tills: DynamicSupervisor<Till>,
    #[child(intensity = 10, period = "1m")]
    parts: PartitionSupervisor<Till>,
}

#[test]
fn the_annotation_of_a_child_sets_its_intensity_and_period() {
    testing::run(async {
        let spec = Shop::spec(PartitionSupervisor::partitions(2, Till::spec()));
        let shop = System::new("test").spawn(spec).await.unwrap();
        let start = async || shop.tills.start(Till::spec()).await.unwrap();
        for children in [&[start().await, start().await][..], shop.parts.all()] {
            let other = ActorRef::pin(&children[1]);
            fail(&children[0], 10).await;
            assert_eq!(other.count().await, Ok(1));
            advance(DEFAULT_PERIOD * 2).await;
            fail(&children[0], 1).await;
            assert_eq!(other.count().await, Err(CallError::Gone));
        }
    });
}
