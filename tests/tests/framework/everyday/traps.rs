//! Mistakes that other frameworks invite leave a line in the log, or cost no time.

use std::sync::mpsc;

use quorate::prelude::*;
use quorate::sending::InlineCalls;
use tests::PATIENCE;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::time::Instant;
use tracing::Level;

use super::puppet::{Puppet, SECOND, script, stage, stage_with, within};

#[actor(restart = permanent)]
#[derive(Default)]
struct Recycled;

#[actor(local)]
impl Recycled {
    pub fn recycle(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }
}

#[supervisor]
struct Chosen {
    #[child(restart = permanent)]
    puppet: Puppet,
}

async fn stop_twice(puppet: &ActorRef<Puppet>) {
    for _ in 0..2 {
        within!(puppet, |_, cx| cx.stop());
        puppet.item(None).await.unwrap();
    }
}

#[test]
fn the_restart_of_a_stopped_actor_is_a_warning_unless_it_was_chosen() {
    if run_alone(the_restart_of_a_stopped_actor_is_a_warning_unless_it_was_chosen) {
        return;
    }
    quorate::testing::run(async {
        let (lines, _guard) = LogCapture::install(Level::WARN);
        stop_twice(&stage().await.1).await;
        let warnings = lines.take();
        assert!(
            matches!(&warnings[..], [one] if one.contains("restart = transient")),
            "{warnings:?}"
        );

        let (system, puppet, log) = stage_with(|spec| spec.restart(Restart::Permanent)).await;
        stop_twice(&puppet).await;
        let recycled = system.spawn(Recycled::spec()).await.unwrap();
        recycled.recycle().await.unwrap();
        recycled.recycle().await.unwrap();
        let chosen = Chosen::spec(Puppet::spec("chosen", log));
        stop_twice(&System::new("other").spawn(chosen).await.unwrap().puppet).await;
        assert_eq!(lines.take(), [""; 0]);
    });
}

#[test]
fn a_cast_that_finds_no_room_in_the_end_is_logged() {
    if run_alone(a_cast_that_finds_no_room_in_the_end_is_logged) {
        return;
    }
    quorate::testing::run(async {
        let (lines, _guard) = LogCapture::install(Level::WARN);
        let (_system, puppet, _) = stage_with(|spec| spec.mailbox(1)).await;
        for _ in 0..3 {
            puppet.slowly(None, SECOND).cast_when_room().await.unwrap();
        }
        assert_eq!(lines.take(), [""; 0], "a cast that has waited is no loss");
        puppet.item(None).cast().unwrap_err();
        puppet
            .item(None)
            .timeout(SECOND / 10)
            .cast_when_room()
            .await
            .unwrap_err();
        let warnings = lines.take();
        let is_told = |it: &String| it.contains("no room") && it.contains("method=\"item\"");
        assert!(
            warnings.len() == 2 && warnings.iter().all(is_told),
            "{warnings:?}"
        );
    });
}

#[tokio::test(start_paused = true)]
async fn a_handler_does_not_wait_for_room_in_its_own_mailbox() {
    let (_system, puppet, _) = stage_with(|spec| spec.mailbox(100)).await;
    let began = Instant::now();
    let sent = within!(puppet, |_, cx| {
        let (me, mut sent) = (cx.me(), 0);
        while me.item(None).cast_when_room().await.is_ok() {
            sent += 1;
        }
        sent
    });
    assert_eq!((sent, began.elapsed()), (100, Duration::ZERO));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn block_in_place_stalls_no_other_actor_of_a_single_worker() {
    let (system, puppet, log) = stage_with(|spec| spec.inline_calls(InlineCalls::Off)).await;
    let other = Puppet::spec("other", log).inline_calls(InlineCalls::Off);
    let other = system.spawn(other).await.unwrap();
    let (answer, answered) = mpsc::channel();
    let answer = script(move |_, _| Box::pin(async move { answer.send(()).unwrap() }));
    let result = within!(puppet, |_, _| {
        other.play(answer).cast().unwrap();
        tokio::task::block_in_place(|| answered.recv_timeout(PATIENCE / 2))
    });
    assert_eq!(result, Ok(()));
}
