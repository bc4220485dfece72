//! Supervisor whose log subscriber panics.

use std::time::Duration;

use quorate::CallError;
use quorate::lifecycle::Backoff;
use quorate::prelude::*;
use quorate::supervision::DynamicSupervisor;
use quorate::testing::{self, Log};
use tests::test_process::run_alone;
use tests::workers::{Worker, plans, settle_restarts};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

/// Panics at each warning of a supervisor.
struct PanickingSubscriber;

impl Subscriber for PanickingSubscriber {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == "quorate::supervision" && *metadata.level() <= Level::WARN
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, _: &Event<'_>) {
        panic!("on request");
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

#[test]
fn the_children_of_a_supervisor_whose_subscriber_panics_are_gone() {
    if run_alone(the_children_of_a_supervisor_whose_subscriber_panics_are_gone) {
        return;
    }
    testing::run(async {
        let _guard = tracing::subscriber::set_default(PanickingSubscriber);
        let (system, log) = (System::new("test"), Log::default());
        let workers = system
            .spawn(DynamicSupervisor::<Worker>::spec())
            .await
            .unwrap();
        let [waiting_plan, running_plan, _] = plans(&log);
        let minute = Backoff::new(Duration::from_mins(1), Duration::from_mins(1));
        let waiting = workers
            .start(waiting_plan.spec().backoff(minute))
            .await
            .unwrap();
        let running = workers.start(running_plan.spec()).await.unwrap();
        waiting.fail().await.unwrap();
        settle_restarts().await;
        // The kill of the running child is logged, and the subscriber panics there.
        ActorRef::kill(&workers);
        settle_restarts().await;
        for worker in [running, waiting] {
            let answer = worker.ping().timeout(Duration::from_secs(1)).await;
            assert_eq!(answer, Err(CallError::Gone));
        }
    });
}
