//! Ticks share their actor with messages and other ticks, and none is lost in silence.

use metrics_exporter_prometheus::PrometheusBuilder;
use quorate::prelude::*;
use quorate::testing::{self, Log, advance};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

const PERIOD: Duration = Duration::from_millis(100);

/// Has two ticks that each take this long.
#[actor(restart = transient)]
struct Poller(Duration, Log);

#[actor(local)]
impl Poller {
    #[tick(every = "100ms")]
    async fn first(&mut self) {
        self.1.add("first");
        advance(self.0).await;
    }

    #[tick(every = "100ms")]
    async fn second(&mut self) {
        self.1.add("second");
        advance(self.0).await;
    }

    pub fn ping(&mut self) {}

    pub async fn work(&mut self) {
        self.1.add("work");
        advance(PERIOD).await;
    }
}

async fn poller(tick: Duration, idle: Duration) -> (ActorRef<Poller>, Log) {
    let log = Log::default();
    let own = log.clone();
    let spec = Poller::spec_with(move || Poller(tick, own.clone())).stop_after_idle(idle);
    (System::new("test").spawn(spec).await.unwrap(), log)
}

#[test]
fn late_ticks_let_all_waiting_messages_and_each_other_run() {
    testing::run(async {
        let (poller, log) = poller(PERIOD * 2, Duration::MAX).await;
        advance(PERIOD * 10).await;
        for _ in 0..500 {
            poller.ping().cast().unwrap();
        }
        assert_eq!(poller.ping().timeout(PERIOD * 5).await, Ok(()));
        assert_eq!(log.take()[..4], ["first", "second", "first", "second"]);
    });
}

#[test]
fn late_ticks_and_a_backlog_of_messages_get_equal_time() {
    testing::run(async {
        let (poller, log) = poller(PERIOD, Duration::MAX).await;
        advance(PERIOD * 3 / 2).await;
        for _ in 0..100 {
            poller.work().cast().unwrap();
        }
        advance(PERIOD * 11).await;
        assert_eq!(log.take(), ["first", "second", "work", "work"].repeat(3));
    });
}

#[test]
fn a_late_tick_does_not_shift_the_later_ones() {
    testing::run(async {
        let (poller, log) = poller(Duration::ZERO, Duration::MAX).await;
        advance(PERIOD / 2).await;
        poller.work().await.unwrap();
        advance(PERIOD / 4).await;
        assert_eq!(log.take(), ["work", "first", "second"]);
        advance(PERIOD / 2).await;
        assert_eq!(log.take(), ["first", "second"]);
    });
}

#[test]
fn late_ticks_do_not_keep_an_idle_actor_alive() {
    testing::run(async {
        let (poller, _) = poller(PERIOD * 2, PERIOD * 10).await;
        let reason = testing::wait_for(ActorRef::gone(&poller)).await;
        assert_eq!(reason, ExitReason::Shutdown);
    });
}

#[test]
fn ticks_that_an_idle_end_loses_are_counted_and_logged() {
    if run_alone(ticks_that_an_idle_end_loses_are_counted_and_logged) {
        return;
    }
    let recorder = PrometheusBuilder::new().install_recorder().unwrap();
    let (lines, _guard) = LogCapture::install(Level::DEBUG);
    testing::run(async {
        let (poller, _) = poller(Duration::ZERO, PERIOD / 2).await;
        poller.ping().await.unwrap();
        advance(PERIOD * 2).await;
    });
    let (lines, metrics) = (lines.take(), recorder.render());
    let tells = |line: &&String| {
        ["DEBUG", "Poller", "ticks=2"]
            .iter()
            .all(|it| line.contains(it))
    };
    assert_eq!(lines.iter().filter(tells).count(), 1, "{lines:#?}");
    let lost = "quorate_lost_messages_total{actor=\"tests::Poller\",reason=\"idle_tick\"} 2\n";
    assert!(metrics.contains(lost), "{metrics}");
}
