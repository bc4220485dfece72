//! Mailbox: its bound, its order, and the messages that it holds when the actor ends.

use std::sync::Mutex;
use std::time::Duration;

use quorate::prelude::*;
use quorate::testing::{self, Log, settle};
use tokio::time::Instant;

/// Timeout that no wait for room reaches.
const TIMEOUT: Duration = Duration::from_mins(1);

static UNDELIVERED: Mutex<Vec<u64>> = Mutex::new(Vec::new());

/// Records the numbers that it receives.
#[actor(mailbox = 4)]
pub struct Recorder {
    recorded: Log<u64>,
}

#[actor(local)]
impl Recorder {
    #[init]
    fn new(recorded: Log<u64>) -> Self {
        Self { recorded }
    }

    /// Records `n`.
    pub fn record(&mut self, n: u64) -> u64 {
        self.recorded.add(n);
        n
    }

    /// Keeps the handler waiting for this long.
    pub async fn sleep(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// Panics after this time.
    pub async fn crash_after(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
        panic!("crashed");
    }

    #[undelivered]
    fn undelivered(message: RecorderMessage) {
        if let RecorderMessage::Record { n } = message {
            UNDELIVERED.lock().unwrap().push(n);
        }
    }
}

async fn recorder(recorded: &Log<u64>) -> ActorRef<Recorder> {
    let spec = Recorder::spec(recorded.clone());
    System::new("test").spawn(spec).await.unwrap()
}

#[test]
fn a_cast_to_a_full_mailbox_gives_the_message_back() {
    testing::run(async {
        let recorded = Log::default();
        let recorder = recorder(&recorded).await;
        recorder.sleep(Duration::from_secs(1)).cast().unwrap();
        settle().await;
        for n in 0..4 {
            recorder.record(n).cast().unwrap();
        }
        let Err(CastError::Full(RecorderMessage::Record { n: 4 })) = recorder.record(4).cast()
        else {
            panic!("expected the message back")
        };
        recorder.record(5).await.unwrap();
        assert_eq!(recorded.all(), [0, 1, 2, 3, 5]);
    });
}

#[test]
fn a_call_to_a_full_mailbox_waits_for_room_until_its_deadline() {
    testing::run(async {
        let recorded = Log::default();
        let recorder = recorder(&recorded).await;
        recorder.sleep(Duration::from_secs(3)).cast().unwrap();
        settle().await;
        for n in 0..4 {
            recorder.record(n).cast().unwrap();
        }
        let start = Instant::now();
        let (short, long) = tokio::join!(
            recorder.record(4).timeout(Duration::from_secs(1)),
            recorder.record(5)
        );
        assert_eq!(short, Err(CallError::Timeout));
        assert_eq!(long, Ok(5));
        assert_eq!(start.elapsed(), Duration::from_millis(2999));
        assert_eq!(recorded.all(), [0, 1, 2, 3, 5]);
    });
}

#[test]
fn a_cast_that_waits_for_room_is_sent_in_order_or_returned_at_its_deadline() {
    testing::run(async {
        let recorded = Log::default();
        let recorder = recorder(&recorded).await;
        recorder.sleep(Duration::from_secs(3)).cast().unwrap();
        settle().await;
        for n in 0..4 {
            recorder.record(n).cast_when_room().await.unwrap();
        }
        let start = Instant::now();
        let short = async {
            let given_up = recorder
                .record(4)
                .timeout(Duration::from_secs(1))
                .cast_when_room()
                .await;
            (given_up, start.elapsed())
        };
        let ((short, after), long, last) = tokio::join!(
            short,
            recorder.record(5).cast_when_room(),
            recorder.record(6).cast_when_room()
        );
        assert!(
            matches!(
                short,
                Err(CastError::Full(RecorderMessage::Record { n: 4 }))
            ),
            "{short:?}"
        );
        assert_eq!(after, Duration::from_secs(1));
        assert!(long.is_ok() && last.is_ok());
        recorder.record(7).await.unwrap();
        let mut recorded = recorded.all();
        // Room is given in the order of waiting, but a sender that has room sends at its own time.
        recorded[4..6].sort_unstable();
        assert_eq!(recorded, [0, 1, 2, 3, 5, 6, 7]);
    });
}

#[test]
fn a_cast_that_waits_for_room_is_returned_when_the_actor_ends_for_good() {
    testing::run(async {
        let system = System::new("test");
        let spec = Recorder::spec(Log::default()).restart(Restart::Temporary);
        let recorder = system.spawn(spec).await.unwrap();
        recorder.crash_after(Duration::from_secs(1)).cast().unwrap();
        settle().await;
        for n in 70..74 {
            recorder.record(n).cast().unwrap();
        }
        let waited = recorder.record(74).cast_when_room().await;
        assert!(
            matches!(
                waited,
                Err(CastError::Gone(RecorderMessage::Record { n: 74 }))
            ),
            "{waited:?}"
        );
    });
}

#[test]
fn a_thousand_waiting_senders_get_room_in_order_and_cancelled_ones_block_no_other() {
    const SENDERS: u64 = 1000;
    testing::run(async {
        let recorded = Log::default();
        let recorder = recorder(&recorded).await;
        recorder.sleep(Duration::from_secs(10)).cast().unwrap();
        settle().await;
        let mut waiting = tokio::task::JoinSet::new();
        let mut cancelled = Vec::new();
        for n in 0..SENDERS {
            let sender = recorder.clone();
            let task = waiting.spawn(async move {
                sender
                    .record(n)
                    .timeout(TIMEOUT)
                    .cast_when_room()
                    .await
                    .unwrap();
            });
            // Senders beyond the bound wait, each behind those before it.
            settle().await;
            if n > 4 && n % 10 == 0 {
                cancelled.push(task);
            }
        }
        cancelled.iter().for_each(tokio::task::AbortHandle::abort);
        while let Some(sent) = waiting.join_next().await {
            assert!(sent.is_ok() || sent.unwrap_err().is_cancelled());
        }
        recorder.record(SENDERS).await.unwrap();
        let expected: Vec<u64> = (0..=SENDERS)
            .filter(|n| *n <= 4 || n % 10 != 0 || *n == SENDERS)
            .collect();
        assert_eq!(recorded.all(), expected);
    });
}

#[test]
fn a_restart_begins_with_an_empty_mailbox() {
    testing::run(async {
        let recorded = Log::default();
        let recorder = recorder(&recorded).await;
        recorder.crash_after(Duration::from_secs(1)).cast().unwrap();
        settle().await;
        recorder.record(41).cast().unwrap();
        let queued = recorder.record(42).await;
        assert!(
            matches!(queued, Err(CallError::Exited(ExitReason::Panic { .. }))),
            "{queued:?}"
        );
        assert_eq!(
            recorder.record(43).await,
            Ok(43),
            "the ref leads to the next incarnation"
        );
        assert_eq!(recorded.all(), [43]);
        assert!(UNDELIVERED.lock().unwrap().contains(&41));
    });
}

#[test]
fn messages_sent_between_an_end_and_the_restart_wait_for_the_restart() {
    testing::run(async {
        let recorded = Log::default();
        let system = System::new("test");
        let backoff =
            quorate::lifecycle::Backoff::new(Duration::from_secs(2), Duration::from_secs(2));
        let recorder = system
            .spawn(Recorder::spec(recorded.clone()).backoff(backoff))
            .await
            .unwrap();
        let start = Instant::now();
        assert!(recorder.crash_after(Duration::ZERO).await.is_err());
        recorder.record(1).cast().unwrap();
        assert_eq!(
            recorder.record(2).timeout(Duration::from_secs(1)).await,
            Err(CallError::Timeout)
        );
        assert_eq!(recorder.record(3).await, Ok(3));
        assert_eq!(start.elapsed(), Duration::from_secs(2));
        assert_eq!(
            recorded.all(),
            [1, 3],
            "within the bound and their deadlines"
        );
    });
}

#[test]
fn a_call_that_waits_for_a_restart_fails_when_the_actor_is_terminated() {
    testing::run(async {
        let recorded = Log::default();
        let system = System::new("test");
        let backoff =
            quorate::lifecycle::Backoff::new(Duration::from_secs(2), Duration::from_secs(2));
        let recorder = system
            .spawn(Recorder::spec(recorded.clone()).backoff(backoff))
            .await
            .unwrap();
        assert!(recorder.crash_after(Duration::ZERO).await.is_err());
        let (waiting, ()) = tokio::join!(recorder.record(1), async {
            settle().await;
            system.terminate(&recorder).await;
        });
        assert_eq!(waiting, Err(CallError::Gone));
        assert_eq!(recorder.record(2).await, Err(CallError::Gone));
    });
}

#[test]
fn the_messages_of_each_sender_are_handled_in_order() {
    testing::run(async {
        let recorded = Log::default();
        let recorder = recorder(&recorded).await;
        let senders: Vec<_> = (0..8_u64)
            .map(|sender| {
                let recorder = recorder.clone();
                tokio::spawn(async move {
                    for n in 0..50 {
                        recorder.record(sender * 1000 + n).await.unwrap();
                    }
                })
            })
            .collect();
        for sender in senders {
            sender.await.unwrap();
        }
        for sender in 0..8 {
            let own: Vec<_> = recorded
                .all()
                .into_iter()
                .filter(|n| n / 1000 == sender)
                .collect();
            assert_eq!(own, (0..50).map(|n| sender * 1000 + n).collect::<Vec<_>>());
        }
    });
}
