//! Calls, casts and replies: the promises to the sender of a message.

use std::time::Duration;

use quorate::prelude::*;
use quorate::testing;
use tokio::time::Instant;

/// Adds numbers, and has a method for each way in which an actor can reply.
#[actor(restart = temporary)]
#[derive(Default)]
pub struct Counter {
    total: u64,
    replies: Vec<ReplyPort<u64>>,
}

#[actor(local)]
impl Counter {
    /// Adds `n` and returns the total.
    pub fn add(&mut self, n: u64) -> u64 {
        self.total += n;
        self.total
    }

    /// Adds 1 after this time.
    pub async fn slow(&mut self, time: Duration) -> u64 {
        tokio::time::sleep(time).await;
        self.total += 1;
        self.total
    }

    /// Keeps the reply port until the next `send_replies`.
    pub fn reply_later(&mut self, reply: ReplyPort<u64>) {
        self.replies.push(reply);
    }

    /// Answers the kept calls with `n` and returns their number.
    pub fn send_replies(&mut self, n: u64) -> u64 {
        let answered = self.replies.drain(..).map(|reply| reply.send(n)).count();
        answered as u64
    }

    /// Drops its reply port without a reply.
    pub fn drop_reply_port(&mut self, reply: ReplyPort<u64>) {
        drop(reply);
    }

    /// Panics.
    pub fn crash(&mut self) -> u64 {
        panic!("no more {}", self.total)
    }

    /// Panics after a second.
    pub async fn crash_later(&mut self) {
        tokio::time::sleep(Duration::from_secs(1)).await;
        panic!("late");
    }

    /// Calls itself.
    pub async fn call_self(&mut self, cx: &mut Context<Self>) -> Result<u64, CallError> {
        cx.me().add(1).await
    }

    /// Returns an error of its own.
    pub fn return_error(&mut self) -> Result<u64, String> {
        Err("no".to_owned())
    }
}

async fn counter() -> ActorRef<Counter> {
    System::new("test")
        .spawn(Counter::spec())
        .await
        .expect("Counter starts")
}

#[test]
fn a_cast_is_handled_before_a_later_call_of_the_same_sender() {
    testing::run(async {
        let counter = counter().await;
        for n in 1..=10 {
            counter.add(n).cast().unwrap();
        }
        assert_eq!(counter.add(0).await, Ok(55));
    });
}

#[test]
fn a_request_that_is_never_polled_sends_nothing() {
    testing::run(async {
        let counter = counter().await;
        drop(counter.add(5));
        drop(counter.add(5).into_future());
        assert_eq!(counter.add(0).await, Ok(0));
    });
}

#[test]
fn r38_a_call_times_out_after_five_seconds_and_its_late_reply_is_dropped() {
    testing::run(async {
        let counter = counter().await;
        let start = Instant::now();
        assert_eq!(
            counter.slow(Duration::from_secs(6)).await,
            Err(CallError::Timeout)
        );
        assert_eq!(start.elapsed(), Duration::from_secs(5));
        assert_eq!(counter.add(1).await, Ok(2), "the server goes on");
    });
}

#[test]
fn a_call_ends_at_the_timeout_that_its_caller_sets() {
    testing::run(async {
        let counter = counter().await;
        let start = Instant::now();
        let call = counter
            .slow(Duration::from_mins(1))
            .timeout(Duration::from_millis(50));
        assert_eq!(call.await, Err(CallError::Timeout));
        assert_eq!(start.elapsed(), Duration::from_millis(50));
    });
}

#[test]
fn a_call_whose_deadline_has_passed_in_the_mailbox_is_not_handled() {
    testing::run(async {
        let counter = counter().await;
        counter.slow(Duration::from_secs(3)).cast().unwrap();
        assert_eq!(
            counter.add(100).timeout(Duration::from_secs(1)).await,
            Err(CallError::Timeout)
        );
        assert_eq!(counter.add(0).await, Ok(1));
    });
}

#[test]
fn a_call_that_is_dropped_after_it_was_sent_is_still_handled() {
    testing::run(async {
        let counter = counter().await;
        for wait in [0, 1, 500] {
            let call = counter.slow(Duration::from_secs(1)).into_future();
            let _ = tokio::time::timeout(Duration::from_millis(wait), call).await;
        }
        assert_eq!(counter.add(0).await, Ok(3), "what was sent was handled");
    });
}

#[test]
fn r39_an_actor_may_reply_later() {
    testing::run(async {
        let counter = counter().await;
        let (later, answered) = tokio::join!(counter.reply_later(), async {
            testing::advance(Duration::from_secs(1)).await;
            counter.send_replies(7).await
        });
        assert_eq!((later, answered), (Ok(7), Ok(1)));
    });
}

#[test]
fn a_dropped_reply_port_ends_the_call_at_once() {
    testing::run(async {
        let counter = counter().await;
        let start = Instant::now();
        assert_eq!(counter.drop_reply_port().await, Err(CallError::NoReply));
        assert_eq!(start.elapsed(), Duration::ZERO);
    });
}

#[test]
fn a_call_of_an_actor_to_itself_fails_at_once() {
    testing::run(async {
        let counter = counter().await;
        let start = Instant::now();
        assert_eq!(counter.call_self().await, Ok(Err(CallError::SelfCall)));
        assert_eq!(start.elapsed(), Duration::ZERO);
    });
}

#[test]
fn a_panic_reaches_the_caller_with_its_message_and_location() {
    testing::run(async {
        let counter = counter().await;
        let Err(CallError::Exited(ExitReason::Panic { message, location })) = counter.crash().await
        else {
            panic!("expected a panic as reason")
        };
        assert_eq!(&*message, "no more 0");
        assert!(location.contains("calls.rs:"), "{location}");
    });
}

#[test]
fn a_panic_ends_all_calls_that_wait_for_the_actor() {
    testing::run(async {
        let counter = counter().await;
        let (later, in_hand, queued) =
            tokio::join!(counter.reply_later(), counter.crash_later(), counter.add(1));
        for error in [
            later.unwrap_err(),
            in_hand.unwrap_err(),
            queued.unwrap_err(),
        ] {
            let CallError::Exited(ExitReason::Panic { message, .. }) = &error else {
                panic!("expected a panic as reason, not {error:?}")
            };
            assert_eq!(&**message, "late");
        }
    });
}

#[test]
fn r39_a_call_to_an_ended_actor_fails_at_once() {
    testing::run(async {
        let counter = counter().await;
        ActorRef::stop(&counter);
        assert_eq!(ActorRef::exited(&counter).await, ExitReason::Normal);
        let start = Instant::now();
        // The supervisor learns of the end a moment after `exited` returns. The call waits until
        // then.
        assert_eq!(counter.add(1).await, Err(CallError::Gone));
        let Err(CastError::Gone(message)) = counter.add(1).cast() else {
            panic!("expected Gone")
        };
        assert!(matches!(message, CounterMessage::Add { n: 1 }));
        assert_eq!(start.elapsed(), Duration::ZERO);
    });
}

#[test]
fn a_result_of_the_handler_is_nested_in_the_result_of_the_call() {
    testing::run(async {
        let counter = counter().await;
        assert_eq!(counter.return_error().await, Ok(Err("no".to_owned())));
        counter.return_error().cast().unwrap();
        assert_eq!(counter.add(1).await, Ok(1));
    });
}

#[test]
fn a_delayed_cast_arrives_after_its_delay_unless_it_is_cancelled() {
    testing::run(async {
        let counter = counter().await;
        let delayed = counter.add(1).after(Duration::from_secs(10));
        let cancelled = counter.add(10).after(Duration::from_secs(10));
        testing::advance(Duration::from_secs(9)).await;
        assert_eq!(counter.add(0).await, Ok(0));
        assert!(cancelled.cancel());
        testing::advance(Duration::from_secs(2)).await;
        assert_eq!(counter.add(0).await, Ok(1));
        assert!(!delayed.cancel(), "it has been sent");
    });
}

#[test]
fn a_value_of_the_message_enum_can_be_sent() {
    testing::run(async {
        let counter = counter().await;
        ActorRef::send(&counter, CounterMessage::Add { n: 4 }).unwrap();
        assert_eq!(counter.add(0).await, Ok(4));
    });
}

#[test]
fn refs_are_equal_when_they_lead_to_the_same_actor() {
    testing::run(async {
        let (one, other) = (counter().await, counter().await);
        assert_eq!(one, one.clone());
        assert_ne!(one, other);
        assert_eq!(ActorRef::id(&one), ActorRef::id(&one.clone()));
    });
}
