//! Tests of both ends, one after the other. `loom_tests` has them run concurrently.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::task::Wake;
use std::thread;

use super::*;

/// Counts how often it is woken.
#[derive(Default)]
struct WakeCounter(AtomicUsize);

impl Wake for WakeCounter {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

fn poll<T>(receiver: &mut Receiver<T>, waker: &Arc<WakeCounter>) -> Poll<Option<T>> {
    receiver.poll(&mut Context::from_waker(&Waker::from(Arc::clone(waker))))
}

fn wakes(waker: &WakeCounter) -> usize {
    waker.0.load(Ordering::SeqCst)
}

#[test]
fn the_memory_for_a_number_is_one_cache_line() {
    assert_eq!(size_of::<Shared<Result<u64, Box<u8>>>>(), 56);
    assert_eq!(size_of::<Option<Sender<u64>>>(), size_of::<usize>());
}

#[test]
fn a_receiver_that_does_not_wait_yet_is_not_woken_and_finds_the_value() {
    let (sender, mut receiver) = channel(Instant::now());
    let waker = Arc::default();
    sender.send(7);
    assert_eq!(poll(&mut receiver, &waker), Poll::Ready(Some(7)));
    assert_eq!(wakes(&waker), 0);
    assert_eq!(
        poll(&mut receiver, &waker),
        Poll::Ready(None),
        "received once"
    );
}

#[test]
fn a_waiting_receiver_is_woken_once_by_its_last_waker() {
    let (sender, mut receiver) = channel(Instant::now());
    let (first, last) = (Arc::default(), Arc::default());
    for waker in [&first, &last, &last] {
        assert!(poll(&mut receiver, waker).is_pending());
    }
    assert_eq!(Arc::strong_count(&first), 1, "the first waker is dropped");
    sender.send(7);
    assert_eq!((wakes(&first), wakes(&last)), (0, 1));
    assert_eq!(poll(&mut receiver, &last), Poll::Ready(Some(7)));
    assert_eq!(Arc::strong_count(&last), 1);
}

#[test]
fn a_sender_that_is_dropped_wakes_the_receiver() {
    let (sender, mut receiver) = channel::<u64>(Instant::now());
    let waker = Arc::default();
    assert!(poll(&mut receiver, &waker).is_pending());
    drop(sender);
    assert_eq!(wakes(&waker), 1);
    assert_eq!(poll(&mut receiver, &waker), Poll::Ready(None));
}

#[test]
fn a_sender_knows_the_deadline_and_whether_the_receiver_is_gone() {
    let deadline = Instant::now();
    let (sender, mut receiver) = channel::<u64>(deadline);
    assert_eq!((sender.is_closed(), sender.deadline()), (false, deadline));
    let waker = Arc::default();
    assert!(poll(&mut receiver, &waker).is_pending());
    assert!(!sender.is_closed());
    drop(receiver);
    assert!(sender.is_closed());
    assert_eq!(
        Arc::strong_count(&waker),
        1,
        "the waker is dropped with the receiver"
    );
}

#[test]
fn a_value_is_dropped_once_whether_or_not_it_is_received() {
    let held = Arc::new(());
    let (waker, count) = (Arc::default(), || Arc::strong_count(&held));
    let (sender, receiver) = channel(Instant::now());
    drop(receiver);
    sender.send(Arc::clone(&held));
    assert_eq!(count(), 1, "sent too late");
    for waits in [false, true] {
        let (sender, mut receiver) = channel(Instant::now());
        assert!(!waits || poll(&mut receiver, &waker).is_pending());
        sender.send(Arc::clone(&held));
        assert_eq!(count(), 2);
        drop(receiver);
        assert_eq!(count(), 1, "not received");
    }
    let (sender, mut receiver) = channel(Instant::now());
    sender.send(Arc::clone(&held));
    drop(poll(&mut receiver, &waker));
    assert_eq!(count(), 1, "received");
}

#[test]
fn a_value_whose_drop_panics_is_dropped_once() {
    struct PanicOnDrop(Arc<()>);

    impl Drop for PanicOnDrop {
        fn drop(&mut self) {
            panic!("{} hold it, as the test wants", Arc::strong_count(&self.0));
        }
    }

    let held = Arc::new(());
    for late in [false, true] {
        let (sender, receiver) = channel(Instant::now());
        let value = PanicOnDrop(Arc::clone(&held));
        let ended = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            if late {
                drop(receiver);
                sender.send(value);
            } else {
                sender.send(value);
                drop(receiver);
            }
        }));
        assert!(ended.is_err());
        assert_eq!(Arc::strong_count(&held), 1);
    }
}

#[test]
fn all_replies_from_another_thread_arrive() {
    const REPLIES: u64 = 20_000;
    let (to_actor, calls) = std::sync::mpsc::sync_channel::<Sender<u64>>(8);
    let actor = thread::spawn(move || (0..REPLIES).zip(calls).for_each(|(n, call)| call.send(n)));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    for n in 0..REPLIES {
        let (sender, mut receiver) = channel(Instant::now());
        to_actor.send(sender).unwrap();
        if n % 3 > 0 {
            let value = runtime.block_on(std::future::poll_fn(|cx| receiver.poll(cx)));
            assert_eq!(value, Some(n));
        }
    }
    actor.join().unwrap();
}
