//! Explores all interleavings of the two ends with loom.

use std::sync::Arc as StdArc;
use std::task::Wake;

use loom::future::block_on;
use loom::sync::Arc;
use loom::thread;

use super::*;

/// The value: loom's own pointer, which reports a missing or a second drop.
type Held = Arc<u64>;

fn channel() -> (Sender<Held>, Receiver<Held>) {
    super::channel(Instant::now())
}

async fn receive(receiver: &mut Receiver<Held>) -> Option<u64> {
    let value = std::future::poll_fn(|cx| receiver.poll(cx)).await;
    value.map(|value| *value)
}

/// A waker with loom's pointer, which reports a missing or a second drop.
struct Tracked(Arc<()>);

impl Wake for Tracked {
    fn wake(self: StdArc<Self>) {
        let _ = &self.0;
    }
}

fn waker() -> Waker {
    Waker::from(StdArc::new(Tracked(Arc::new(()))))
}

fn poll(receiver: &mut Receiver<Held>, waker: &Waker) -> Poll<Option<u64>> {
    let polled = receiver.poll(&mut Context::from_waker(waker));
    polled.map(|value| value.map(|value| *value))
}

#[test]
fn loom_a_reply_reaches_a_waiting_receiver() {
    loom::model(|| {
        let (sender, mut receiver) = channel();
        let actor = thread::spawn(move || sender.send(Held::new(7)));
        assert_eq!(block_on(receive(&mut receiver)), Some(7));
        actor.join().unwrap();
    });
}

#[test]
fn loom_a_dropped_sender_wakes_the_receiver() {
    loom::model(|| {
        let (sender, mut receiver) = channel();
        let actor = thread::spawn(move || drop(sender));
        assert_eq!(block_on(receive(&mut receiver)), None);
        actor.join().unwrap();
    });
}

#[test]
fn loom_a_reply_is_sent_while_the_receiver_is_dropped() {
    for polls in 0..3 {
        loom::model(move || {
            let (sender, mut receiver) = channel();
            let actor = thread::spawn(move || {
                let _ = sender.is_closed();
                sender.send(Held::new(7));
            });
            let waker = waker();
            let mut answers = (0..polls).map(|_| poll(&mut receiver, &waker));
            if let Some(Poll::Ready(value)) = answers.find(Poll::is_ready) {
                assert_eq!(value, Some(7));
            }
            drop(receiver);
            actor.join().unwrap();
        });
    }
}

#[test]
fn loom_both_ends_are_dropped_at_once() {
    for waits in [false, true] {
        loom::model(move || {
            let (sender, mut receiver) = channel();
            let actor = thread::spawn(move || drop(sender));
            if waits && let Poll::Ready(value) = poll(&mut receiver, &waker()) {
                assert_eq!(value, None);
            }
            drop(receiver);
            actor.join().unwrap();
        });
    }
}

#[test]
fn loom_a_reply_is_sent_while_the_receiver_stores_another_waker() {
    loom::model(|| {
        let (sender, mut receiver) = channel();
        let actor = thread::spawn(move || sender.send(Held::new(7)));
        let mut value = poll(&mut receiver, &waker());
        if value.is_pending() {
            value = poll(&mut receiver, &waker());
        }
        let value = match value {
            Poll::Ready(value) => value,
            // The last waker is woken.
            Poll::Pending => block_on(receive(&mut receiver)),
        };
        assert_eq!(value, Some(7));
        actor.join().unwrap();
    });
}

#[test]
fn loom_the_ends_may_move_between_threads() {
    loom::model(|| {
        let (sender, mut receiver) = channel();
        let caller = thread::spawn(move || {
            if poll(&mut receiver, &waker()).is_pending() {
                return Some(receiver);
            }
            None
        });
        let actor = thread::spawn(move || sender.send(Held::new(7)));
        let receiver = caller.join().unwrap();
        drop(receiver);
        actor.join().unwrap();
    });
}
