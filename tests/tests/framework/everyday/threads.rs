//! Values on threads of their own.

use std::cell::Cell;
use std::convert::Infallible;
use std::rc::Rc;
use std::sync::mpsc;
use std::thread::{self, ThreadId};

use futures_util::future::join_all;
use quorate::background::OnThread;
use quorate::prelude::*;
use quorate::testing::{Log, TestLease};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::sync::oneshot;
use tracing::Level;

use super::puppet::{Puppet, script, stage, stage_with, within};

/// A value that is not `Send`, and is slow to close.
pub(super) struct Device {
    count: Rc<Cell<u64>>,
    thread: ThreadId,
    log: Log,
}

impl Device {
    pub(super) async fn open<A: Actor>(log: Log, cx: &mut Context<A>) -> OnThread<Self> {
        let open = cx.on_thread(move || {
            log.add("opened");
            let (count, thread) = (Rc::default(), thread::current().id());
            Ok::<_, Infallible>(Self { count, thread, log })
        });
        open.await.unwrap()
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        // Gives a successor that does not wait the time to show that.
        thread::sleep(Duration::from_millis(20));
        assert_eq!(self.thread, thread::current().id());
        self.log.add("closed");
    }
}

async fn device_of(puppet: &ActorRef<Puppet>) -> OnThread<Device> {
    within!(puppet, |me, cx| Device::open(me.log.clone(), cx).await)
}

#[tokio::test(start_paused = true)]
async fn jobs_run_in_order_on_the_values_thread_also_in_virtual_time() {
    let (_system, puppet, _) = stage().await;
    let device = device_of(&puppet).await;
    let counts = within!(puppet, |_, _| {
        let job = |device: &mut Device| {
            thread::sleep(Duration::from_millis(1));
            assert_eq!(device.thread, thread::current().id());
            device.count.replace(device.count.get() + 1)
        };
        join_all((0..10).map(|_| device.run(job))).await
    });
    assert_eq!(counts, (0..10).collect::<Vec<_>>());
}

#[tokio::test]
async fn the_panic_of_a_job_ends_the_actor_whose_successor_waits_for_the_drop() {
    let (_system, puppet, log) = stage().await;
    let device = device_of(&puppet).await;
    let job = script(move |_, _| Box::pin(async move { device.run(|_| panic!("no frame")).await }));
    let error = puppet.play(job).await.unwrap_err().to_string();
    assert!(
        error.contains("threads.rs") && error.contains("no frame"),
        "{error}"
    );
    puppet.item(None).await.unwrap();
    assert_eq!(log.take()[3..], ["puppet starts", "end"]);
}

#[tokio::test]
async fn a_handle_that_lives_on_does_not_keep_the_value_from_its_drop() {
    let (_system, puppet, log) = stage().await;
    let device = device_of(&puppet).await;
    ActorRef::stop(&puppet);
    ActorRef::exited(&puppet).await;
    assert_eq!(log.take()[..3], ["opened", "puppet has stopped", "closed"]);
    let late = tokio::spawn(async move { device.run(|_| ()).await });
    assert!(late.await.unwrap_err().is_panic());
}

#[tokio::test]
async fn a_device_that_is_opened_again_was_closed_before() {
    let (_system, puppet, log) = stage().await;
    drop(device_of(&puppet).await);
    let _again = device_of(&puppet).await;
    assert_eq!(log.take(), ["opened", "closed", "opened"]);
    let refused = within!(puppet, |_, cx| cx.on_thread(|| Err::<(), _>("busy")).await);
    assert_eq!(refused.unwrap_err(), "busy");
}

#[test]
fn a_kill_abandons_a_blocked_thread_with_a_warning() {
    if run_alone(a_kill_abandons_a_blocked_thread_with_a_warning) {
        return;
    }
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build().unwrap().block_on(async {
        let (lines, _guard) = LogCapture::install(Level::WARN);
        let (_system, puppet, log) = stage().await;
        let device = device_of(&puppet).await;
        let ((began, has_begun), (unblock, blocked)) = (oneshot::channel(), mpsc::channel::<()>());
        let job = move |_: &mut Device| _ = (began.send(()), blocked.recv());
        let job = script(move |_, _| Box::pin(async move { device.run(job).await }));
        puppet.play(job).cast().unwrap();
        has_begun.await.unwrap();
        let (reason, ()) =
            tokio::join!(biased; ActorRef::exited(&puppet), async { ActorRef::kill(&puppet) });
        assert_eq!(reason, ExitReason::Killed);
        assert!(
            lines
                .take()
                .iter()
                .any(|it| it.contains("abandoned a blocked thread"))
        );
        drop(unblock);
        let is_closed = async || log.all().contains(&"closed".to_owned()).then_some(());
        tests::until("the drop", is_closed).await;
    });
}

#[tokio::test]
async fn no_job_begins_after_the_lease_has_expired() {
    let lease = TestLease::new();
    let (_system, puppet, log) = stage_with(|spec| spec.lease(lease.lease("camera", 1))).await;
    let device = device_of(&puppet).await;
    let job = script(move |_, _| {
        Box::pin(async move {
            lease.expire();
            device.run(|it| it.log.add("a job")).await;
        })
    });
    puppet.play(job).await.unwrap_err();
    assert_eq!(ActorRef::gone(&puppet).await, ExitReason::LeaseExpired);
    assert_eq!(log.take(), ["opened", "closed"]);
}
