//! Lost casts leave few lines in the log.

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use quorate::testing::wait_for;
use tests::event_counter::EventCounter;
use tests::test_process::run_alone;

const ENDED: Name<Counter> = Name::new("ended");
const LIVES: Name<Counter> = Name::new("lives");

#[actor(mailbox = 65536)]
#[derive(Default)]
struct Counter {
    total: u64,
}

#[actor]
impl Counter {
    pub fn add(&mut self, n: u64) -> u64 {
        self.total += n;
        self.total
    }

    pub fn stop(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }

    pub fn fail(&mut self) -> Result<(), String> {
        Err("no disk".to_owned())
    }
}

#[tokio::test]
async fn a_flood_of_lost_casts_is_logged_in_few_lines() {
    if run_alone(a_flood_of_lost_casts_is_logged_in_few_lines) {
        return;
    }
    let (events, _guard) = EventCounter::install();
    let server = System::new("server");
    let ended = server
        .spawn(Counter::spec().name(ENDED).restart(Restart::Temporary))
        .await
        .expect("the name is free");
    let lives = server
        .spawn(Counter::spec().name(LIVES))
        .await
        .expect("the name is free");
    let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("shop"))
        .await
        .expect("a loopback address");
    listener.serve("app", &server).expect("the label is free");
    let peer = System::new("client")
        .connect(listener.local_addr(), ConnectOptions::new("shop", "app"))
        .await
        .expect("the nodes fit");
    let far = peer.lookup(ENDED).await.expect("it has not ended");
    let far_lives = peer.lookup(LIVES).await.expect("it has not ended");

    // Casts that lie in the mailbox when the actor ends.
    ended.stop().cast().expect("there is room");
    for _ in 0..10_000 {
        ended.add(1).cast().expect("there is room");
    }
    wait_for(ActorRef::exited(&ended)).await;
    assert!((1..=20).contains(&events.count("quorate::dead_letter")));

    // Casts to an actor on another node that has ended.
    let before = events.count("quorate::dead_letter");
    for _ in 0..10_000 {
        far.add(1).cast().expect("the session has room");
    }
    wait_for(far_lives.add(1))
        .await
        .expect("an answer, behind the refusals");
    let lines = events.count("quorate::dead_letter") - before;
    assert!((1..=20).contains(&lines), "{lines} lines");

    // Casts that end in an error.
    for _ in 0..10_000 {
        lives.fail().cast().expect("there is room");
    }
    wait_for(lives.add(1))
        .await
        .expect("an answer, behind the casts");
    assert!((1..=20).contains(&events.count("quorate::cast")));
}
