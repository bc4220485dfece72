//! Monitors: one `Down` for each end, after the messages of the ended actor, and none after
//! `demonitor`.

use std::time::Duration;

use quorate::prelude::*;
use quorate::testing::{self, Log, settle};

/// Ends on request.
#[actor(restart = temporary)]
#[derive(Default)]
pub struct Worker;

#[actor(local)]
impl Worker {
    /// Ends this incarnation as failed.
    pub fn fail(&mut self, cx: &mut Context<Self>) {
        cx.fail("cannot go on");
    }

    /// Sends three reports, then stops.
    pub fn report_and_stop(&mut self, observer: ActorRef<Observer>, cx: &mut Context<Self>) {
        for n in 0..3 {
            observer.report(n).cast().unwrap();
        }
        cx.stop();
    }
}

/// Monitors workers and logs what it receives.
#[actor(mailbox = 4)]
pub struct Observer {
    log: Log,
    monitors: Vec<MonitorId>,
}

#[actor(local)]
impl Observer {
    #[init]
    fn new(log: Log) -> Self {
        Self {
            log,
            monitors: Vec::new(),
        }
    }

    /// Begins to monitor the worker.
    pub fn monitor(&mut self, worker: ActorRef<Worker>, cx: &mut Context<Self>) {
        self.monitors.push(cx.monitor(&worker));
    }

    /// Sleeps, then ends all its monitors.
    pub async fn demonitor_all(&mut self, after: Duration, cx: &mut Context<Self>) {
        tokio::time::sleep(after).await;
        for monitor in self.monitors.drain(..) {
            cx.demonitor(monitor);
        }
    }

    /// Logs the number of a report.
    pub fn report(&mut self, n: u64) {
        self.log.add(format!("report {n}"));
    }

    /// Keeps the handler waiting for this long.
    pub async fn sleep(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    #[down]
    fn down(&mut self, down: Down) {
        assert!(self.monitors.contains(&down.monitor));
        self.log.add(format!("down: it {}", down.reason));
    }
}

async fn worker(system: &System) -> ActorRef<Worker> {
    system.spawn(Worker::spec()).await.unwrap()
}

async fn observer(system: &System) -> (ActorRef<Observer>, Log) {
    let log = Log::default();
    (
        system.spawn(Observer::spec(log.clone())).await.unwrap(),
        log,
    )
}

#[test]
fn a_monitor_reports_the_exit_reason_once() {
    testing::run(async {
        let system = System::new("test");
        let (worker, (observer, log)) = (worker(&system).await, observer(&system).await);
        observer.monitor(worker.clone()).await.unwrap();
        assert!(worker.fail().await.is_ok());
        settle().await;
        assert_eq!(log.all(), ["down: it failed: cannot go on"]);
    });
}

#[test]
fn a_down_arrives_after_all_messages_of_the_ended_actor() {
    testing::run(async {
        let system = System::new("test");
        let (worker, (observer, log)) = (worker(&system).await, observer(&system).await);
        observer.monitor(worker.clone()).await.unwrap();
        worker.report_and_stop(observer.clone()).await.unwrap();
        settle().await;
        assert_eq!(
            log.all(),
            ["report 0", "report 1", "report 2", "down: it stopped"]
        );
    });
}

#[test]
fn a_down_waits_for_room_in_a_full_mailbox() {
    testing::run(async {
        let system = System::new("test");
        let (worker, (observer, log)) = (worker(&system).await, observer(&system).await);
        observer.monitor(worker.clone()).await.unwrap();
        observer.sleep(Duration::from_secs(1)).cast().unwrap();
        settle().await;
        while observer.report(9).cast().is_ok() {}
        ActorRef::kill(&worker);
        assert_eq!(ActorRef::exited(&worker).await, ExitReason::Killed);
        testing::advance(Duration::from_secs(2)).await;
        assert_eq!(
            log.all(),
            [
                "report 9",
                "report 9",
                "report 9",
                "report 9",
                "down: it was killed"
            ]
        );
    });
}

#[test]
fn r42_a_monitor_of_an_ended_actor_reports_at_once() {
    testing::run(async {
        let system = System::new("test");
        let (worker, (observer, log)) = (worker(&system).await, observer(&system).await);
        ActorRef::stop(&worker);
        ActorRef::exited(&worker).await;
        observer.monitor(worker).await.unwrap();
        settle().await;
        assert_eq!(log.all(), ["down: it was not there"]);
    });
}

#[test]
fn demonitor_discards_a_down_that_is_already_in_the_mailbox() {
    testing::run(async {
        let system = System::new("test");
        let (worker, (observer, log)) = (worker(&system).await, observer(&system).await);
        observer.monitor(worker.clone()).await.unwrap();
        observer
            .demonitor_all(Duration::from_secs(1))
            .cast()
            .unwrap();
        settle().await;
        ActorRef::kill(&worker);
        ActorRef::exited(&worker).await;
        testing::advance(Duration::from_secs(2)).await;
        assert_eq!(log.all(), Vec::<String>::new());
    });
}
