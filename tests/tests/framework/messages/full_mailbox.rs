//! A full mailbox keeps its bound, and a cast that waits for room keeps its receiver.

use std::panic::{AssertUnwindSafe, catch_unwind};

use quorate::prelude::*;
use quorate::sending::MAILBOX_MAX;
use quorate::testing::{self, advance, settle};

const SECOND: Duration = Duration::from_secs(1);

#[actor(inline_calls = off)]
#[derive(Default)]
struct Desk;

#[actor]
impl Desk {
    pub fn note(&mut self) {}

    pub async fn wait(&mut self) {
        advance(SECOND).await;
    }

    pub fn catch_panic(&mut self, reply: ReplyPort<()>) {
        let _ = catch_unwind(AssertUnwindSafe(move || {
            let _reply = reply;
            panic!("as the test wants");
        }));
    }

    #[stopped]
    async fn stopped(&mut self) {
        advance(SECOND).await;
    }
}

/// Fills the mailbox, and returns the number of messages that it took.
fn fill(desk: &ActorRef<Desk>) -> usize {
    let sent = (0..=MAILBOX_MAX).take_while(|_| desk.note().cast().is_ok());
    sent.count()
}

#[test]
fn the_largest_mailbox_keeps_its_bound_when_handlers_catch_their_panics() {
    testing::run(async {
        let spec = Desk::spec().mailbox(MAILBOX_MAX);
        let desk = System::new("test").spawn(spec).await.unwrap();
        let first = ActorRef::pin(&desk);
        desk.wait().cast().unwrap();
        for _ in 0..10 {
            let desk = desk.clone();
            tokio::spawn(async move { desk.catch_panic().await });
        }
        settle().await;
        desk.wait().cast().unwrap();
        assert_eq!(fill(&desk), MAILBOX_MAX - 11);
        advance(SECOND * 3 / 2).await;
        assert!(fill(&desk) <= 11);
        assert_eq!(first.note().await, Ok(()));
    });
}

#[test]
fn a_cast_that_waits_for_room_at_a_pinned_incarnation_is_gone_when_that_ends() {
    testing::run(async {
        for (is_redirected, is_killed) in [(true, true), (true, false), (false, false)] {
            let spec = Desk::spec().mailbox(1);
            let desk = System::new("test").spawn(spec).await.unwrap();
            let pinned = ActorRef::pin(&desk);
            let (redirector, redirected) = ActorRef::redirected();
            redirector.set(&pinned, 1);
            desk.wait().cast().unwrap();
            settle().await;
            fill(&desk);
            let to = if is_redirected { redirected } else { pinned };
            let cast = tokio::spawn(async move { to.note().cast_when_room().await });
            settle().await;
            if is_killed {
                ActorRef::kill(&desk);
            } else {
                ActorRef::stop(&desk);
            }
            let sent = cast.await.unwrap();
            assert!(matches!(sent, Err(CastError::Gone(_))), "{sent:?}");
        }
    });
}
