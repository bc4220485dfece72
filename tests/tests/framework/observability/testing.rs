//! Test kit `quorate::testing`: probes, actor watches, logs, leases and virtual time, and their
//! messages when a test fails.

use std::panic::AssertUnwindSafe;

use quorate::prelude::*;
use quorate::testing::{self, ActorWatch, LOG_MAX, Log, PROBE_MAX, Probe, TestLease, WAIT_TIMEOUT};
use tokio::time::Instant;

/// Panics when it receives 0.
#[actor(mailbox = 2, restart = transient)]
#[derive(Default)]
struct Listener;

#[actor]
impl Listener {
    pub fn hear(&mut self, what: u64) {
        assert!(what > 0, "on request");
    }
}

/// Runs a test that fails. Returns its panic message.
fn panic_message(test: impl Future<Output = ()>) -> String {
    let failed = std::panic::catch_unwind(AssertUnwindSafe(|| testing::run(test)));
    let payload = failed.expect_err("it fails");
    payload
        .downcast_ref::<String>()
        .expect("it says something")
        .clone()
}

#[test]
fn a_probe_receives_messages_in_order_and_answers_no_call() {
    testing::run(async {
        let system = System::new("test");
        let mut probe = Probe::<Listener>::spawn(&system).await;
        let listener = probe.actor();
        listener.hear(1).cast().unwrap();
        assert_eq!(listener.hear(2).await, Err(CallError::NoReply));
        for n in 1..=2 {
            let ListenerMessage::Hear { what } = probe.next().await;
            assert_eq!(what, n);
        }
        let start = Instant::now();
        probe.expect_none(Duration::from_hours(1)).await;
        assert_eq!(start.elapsed(), Duration::from_hours(1));
    });
}

#[test]
fn a_probe_that_is_not_read_has_a_bounded_mailbox() {
    testing::run(async {
        let system = System::new("test");
        let probe = Probe::<Listener>::spawn(&system).await;
        let mut sent = 0;
        while probe.actor().hear(1).cast().is_ok() {
            sent += 1;
            testing::advance(Duration::from_millis(1)).await;
        }
        assert!((PROBE_MAX..PROBE_MAX + 4).contains(&sent), "{sent}");
    });
}

#[test]
fn probes_and_watches_explain_a_missing_or_unexpected_event() {
    let text = panic_message(async {
        Probe::<Listener>::spawn(&System::new("test"))
            .await
            .next()
            .await;
    });
    assert!(
        text.contains("no message came for the probe of `tests::Listener` within 60s"),
        "{text}"
    );
    let text = panic_message(async {
        let mut probe = Probe::<Listener>::spawn(&System::new("test")).await;
        probe.actor().hear(1).cast().unwrap();
        probe.expect_none(Duration::from_secs(1)).await;
    });
    assert!(text.contains("where none was expected for 1s"), "{text}");
    let text = panic_message(async {
        let listener = System::new("test").spawn(Listener::spec()).await.unwrap();
        ActorWatch::of(&listener).ended().await;
    });
    assert!(
        text.contains("`tests::Listener` did not end within 60s"),
        "{text}"
    );
}

#[test]
fn an_actor_watch_reports_each_incarnation_and_the_end() {
    testing::run(async {
        let system = System::new("test");
        let listener = system.spawn(Listener::spec()).await.unwrap();
        let mut watch = ActorWatch::of(&listener);
        for restarts in 1..=2 {
            assert!(listener.hear(0).await.is_err());
            assert!(matches!(watch.ended().await, ExitReason::Panic { .. }));
            watch.restarted().await;
            assert_eq!(watch.restarts(), restarts);
        }
        ActorRef::stop(&listener);
        assert_eq!(watch.ended().await, ExitReason::Normal);
        watch.gone().await;
    });
}

#[test]
fn an_actor_watch_reports_the_exit_of_the_incarnation_that_it_has_seen_last() {
    testing::run(async {
        let system = System::new("test");
        let listener = system.spawn(Listener::spec()).await.unwrap();
        let mut watch = ActorWatch::of(&listener);
        assert!(listener.hear(0).await.is_err());
        assert_eq!(listener.hear(1).await, Ok(()), "it has been restarted");
        ActorRef::kill(&listener);
        testing::settle().await;
        assert_eq!(watch.restarts(), 2);
        for _ in 0..2 {
            let ended = watch.ended().await;
            assert!(
                matches!(ended, ExitReason::Panic { .. }),
                "not the later incarnation's: {ended:?}"
            );
        }
        watch.restarted().await;
        assert!(system.terminate(&listener).await);
        assert_eq!(watch.ended().await, ExitReason::Shutdown);
        let late = ActorWatch::of(&listener);
        assert_eq!(
            late.ended().await,
            ExitReason::Shutdown,
            "the reason of the last incarnation"
        );
        late.gone().await;
    });
}

#[test]
fn the_clones_of_a_log_share_their_entries_and_take_empties_it() {
    let log = Log::<u64>::default();
    let other = log.clone();
    log.add(1_u32);
    other.add(2_u64);
    assert_eq!((log.all(), other.all()), (vec![1, 2], vec![1, 2]));
    assert_eq!(
        (format!("{log:?}"), log.take()),
        ("[1, 2]".to_owned(), vec![1, 2])
    );
    assert_eq!(other.take(), [0; 0]);
}

#[test]
fn a_log_beyond_its_bound_fails_the_test() {
    let log = Log::<u8>::default();
    for _ in 0..LOG_MAX {
        log.add(1);
    }
    let text = panic_message(async { log.add(1) });
    assert!(text.contains("a log has 1048576 entries already"), "{text}");
    assert_eq!(log.take().len(), LOG_MAX, "the entries can still be read");
}

#[test]
fn settle_runs_everything_that_is_ready_and_takes_a_millisecond() {
    testing::run(async {
        let system = System::new("test");
        let listener = system.spawn(Listener::spec()).await.unwrap();
        let watch = ActorWatch::of(&listener);
        listener.hear(0).cast().unwrap();
        let start = Instant::now();
        testing::settle().await;
        assert_eq!(start.elapsed(), Duration::from_millis(1));
        assert_eq!(
            watch.restarts(),
            1,
            "the message was handled, and the actor has been restarted"
        );
    });
}

#[test]
fn a_test_lease_expires_for_all_its_actors() {
    testing::run(async {
        let (system, lease) = (System::new("test"), TestLease::new());
        for epoch in 1..=2 {
            let bound = lease.clone().lease("listener", epoch);
            let listener = system.spawn(Listener::spec().lease(bound)).await;
            if epoch == 2 {
                let expired = quorate::StartError::Failed(ExitReason::LeaseExpired);
                assert_eq!(listener.err(), Some(expired));
                continue;
            }
            let listener = listener.unwrap();
            assert_eq!(listener.hear(1).await, Ok(()));
            let watch = ActorWatch::of(&listener);
            lease.expire();
            assert!(
                ActorRef::is_alive(&listener),
                "the actor does not notice at once"
            );
            let expired = CallError::Exited(ExitReason::LeaseExpired);
            assert_eq!(listener.hear(1).await, Err(expired));
            assert_eq!(watch.ended().await, ExitReason::LeaseExpired);
        }
    });
}

#[test]
fn wait_for_panics_with_the_place_of_the_caller() {
    testing::run(async { assert_eq!(testing::wait_for(std::future::ready(7)).await, 7) });
    let text = panic_message(async { testing::wait_for(std::future::pending()).await });
    let place = "the future awaited at tests/tests/framework/observability/testing.rs:";
    assert!(
        text.starts_with(place) && text.ends_with(" was not ready within 60s"),
        "{text}"
    );
}

#[test]
fn virtual_time_passes_at_once() {
    let start = std::time::Instant::now();
    testing::run(async { testing::advance(100 * WAIT_TIMEOUT).await });
    assert!(start.elapsed() < Duration::from_secs(10));
}
