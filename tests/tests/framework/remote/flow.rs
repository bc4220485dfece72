//! A full mailbox on another node slows its own senders down, and nothing else (W23, W48 to W51).

pub(crate) mod nodes;

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

use quorate::prelude::*;
use quorate::testing::wait_for;
use tests::PATIENCE;
use tokio::sync::Semaphore;

use self::nodes::{Client, Desk, Link, NEIGHBOUR, Server, Work, open_session};

const MIB: usize = 1 << 20;

/// Polls a future once, and expects that it has to wait.
async fn begin<F: IntoFuture>(future: F) -> Pin<Box<F::IntoFuture>> {
    let mut future = Box::pin(future.into_future());
    // A task that has spent its budget would only yield.
    tokio::task::yield_now().await;
    let first = poll_fn(|cx| Poll::Ready(future.as_mut().poll(cx))).await;
    assert!(first.is_pending());
    future
}

#[tokio::test]
async fn calls_lookups_downs_and_the_goodbye_pass_the_messages_of_a_full_mailbox() {
    let server = Server::start().await;
    let client = server.client().await;
    let exited = begin(ActorRef::exited(&client.neighbour)).await;
    (0..2_000).for_each(|number| client.desk.note(number).cast().unwrap());
    client.round_trip().await;
    client.peer.lookup(NEIGHBOUR).await.unwrap();
    ActorRef::stop(&server.system.whereis(NEIGHBOUR).unwrap());
    assert!(wait_for(exited).await.is_expected());
    client.system.shutdown().await.unwrap();

    server.work.allow(2_000);
    server.work.expect(2_000).await;
}

#[tokio::test]
async fn a_cast_to_a_full_mailbox_is_full_and_waiting_senders_keep_their_order() {
    let server = Server::start().await;
    let client = server.client().await;
    let sent = client.fill(&client.desk).await;
    client.neighbour.ping().cast().unwrap();
    let short = client.desk.note(0).timeout(Duration::from_millis(10));
    assert!(matches!(
        short.cast_when_room().await,
        Err(CastError::Full(_))
    ));
    let cast = |number| client.desk.note(number).timeout(PATIENCE).cast_when_room();
    let (first, dropped) = (begin(cast(sent)).await, begin(cast(0)).await);
    let second = begin(cast(sent + 1)).await;
    drop(dropped);

    // The senders get room as the desk works, long before it has caught up.
    server.work.allow(1_000);
    server.work.expect(1_000).await;
    client.round_trip().await;
    let overtaking = client.desk.note(0).cast();
    assert!(matches!(overtaking, Err(CastError::Full(_))));
    let (second, first) = tokio::join!(biased; second, first);
    assert!(first.is_ok() && second.is_ok());

    server.work.allow(sent);
    client.desk.note(sent + 2).timeout(PATIENCE).await.unwrap();
    server.work.expect(sent + 3).await;
    client.round_trip().await;
    (0..20_000).for_each(|_| client.desk.ping().cast().unwrap());
}

#[tokio::test]
async fn a_call_waits_for_room_and_is_not_handled_after_its_deadline() {
    let server = Server::start().await;
    let client = server.client().await;
    (0..10).for_each(|number| client.desk.note(number).cast().unwrap());
    let deadline = Duration::from_millis(10);
    let late = begin(client.desk.note(99).timeout(deadline)).await;
    let patient = begin(client.desk.note(10).timeout(PATIENCE)).await;
    client.round_trip().await;
    // The server counts the deadline from the arrival.
    tokio::time::sleep(deadline).await;
    assert_eq!(late.await, Err(CallError::Timeout));
    server.work.allow(100);
    assert_eq!(patient.await, Ok(()));
    server.work.expect(11).await;
}

#[tokio::test]
async fn the_streams_of_several_nodes_to_one_small_mailbox_arrive_whole_and_in_order() {
    const EACH: u32 = 6_000;
    let server = Server::start().await;
    let mut streams = Vec::new();
    for node in 0..3 {
        let client = server.client().await;
        streams.push(tokio::spawn(async move {
            for number in node * EACH..(node + 1) * EACH {
                let note = client.desk.note(number).timeout(PATIENCE);
                note.cast_when_room().await.unwrap();
            }
            client.desk.ping().timeout(PATIENCE).await.unwrap();
        }));
    }
    server.work.allow(3 * EACH);
    for stream in streams {
        stream.await.unwrap();
    }
    let mut notes = server.work.notes();
    notes.sort_by_key(|number| number / EACH);
    assert!(notes.into_iter().eq(0..3 * EACH));
}

#[tokio::test]
async fn each_of_many_full_mailboxes_on_one_session_gets_its_own_messages() {
    let server = Server::start().await;
    let client = server.client().await;
    let mut desks = Vec::new();
    for number in 0..200 {
        let (name, work) = (Name::new(format!("desk {number}").leak()), Work::new());
        server.system.spawn(work.spec().name(name)).await.unwrap();
        desks.push((client.peer.lookup::<Desk>(name).await.unwrap(), work));
    }
    for number in 0..20 {
        for (desk, _) in &desks {
            desk.note(number).cast().unwrap();
        }
    }
    client.round_trip().await;
    for (_, work) in desks.iter().rev() {
        work.allow(20);
        work.expect(20).await;
    }
}

#[tokio::test]
async fn messages_that_wait_for_room_go_to_the_next_incarnation() {
    let server = Server::start().await;
    let client = server.client().await;
    (0..100).for_each(|number| client.desk.note(number).cast().unwrap());
    client.round_trip().await;
    let exited = begin(ActorRef::exited(&server.desk)).await;
    ActorRef::kill(&server.desk);
    wait_for(exited).await;
    server.work.allow(100);
    client.desk.ping().timeout(PATIENCE).await.unwrap();
    // The first incarnation takes the running message and those of its mailbox with it.
    let notes = server.work.notes();
    assert!(notes[0] <= 10 && notes.iter().copied().eq(notes[0]..100));
}

#[tokio::test]
async fn senders_that_wait_for_room_follow_an_actor_that_moves() {
    for shuts_down in [false, true] {
        let (old, new) = (Server::start().await, Server::start().await);
        let client = old.client().await;
        let (redirector, desk) = ActorRef::redirected();
        redirector.set(&client.desk, 1);
        client.fill(&desk).await;
        let call = begin(desk.ping().timeout(PATIENCE)).await;
        let cast = begin(desk.note(0).timeout(PATIENCE).cast_when_room()).await;
        client.round_trip().await;
        redirector.set(&new.client().await.desk, 2);
        // The desk ends after its present note.
        ActorRef::stop(&old.desk);
        old.work.allow(1);
        if shuts_down {
            old.system.shutdown().await.unwrap();
        }
        assert_eq!(call.await, Ok(()));
        assert!(cast.await.is_ok());
        new.work.allow(1);
        new.work.expect(1).await;
    }
}

#[tokio::test]
async fn a_sender_fills_a_long_link_before_any_answer_and_then_waits_for_credit() {
    let server = Server::start().await;
    let (link, client) = Link::open(&server).await;
    link.back.hold(true);
    server.work.allow(100);
    let text = "x".repeat(MIB);
    for number in 0..32 {
        let file = client.desk.file(number, text.clone()).timeout(PATIENCE);
        file.cast_when_room().await.unwrap();
    }
    server.work.expect(32).await;
    let beyond = client.desk.note(32).cast();
    assert!(matches!(beyond, Err(CastError::Overloaded(_))));
    let ready = begin(client.peer.ready()).await;
    link.back.hold(false);
    wait_for(ready).await;
    client.desk.note(32).cast().unwrap();
    server.work.expect(33).await;
}

/// Takes notes like a desk, and notes the end of a monitored actor as the next number.
#[actor(mailbox = 4)]
struct Collector(Work);

#[actor]
impl Collector {
    pub fn watch(&mut self, worker: ActorRef<Desk>, cx: &mut Context<Self>) -> u64 {
        cx.monitor(&worker);
        self.0.notes().len() as u64
    }

    pub async fn note(&mut self, number: u32) {
        self.0.take(number).await;
    }

    #[down]
    async fn down(&mut self, _: Down) {
        self.0.take(100).await;
    }
}

#[tokio::test]
async fn a_down_does_not_overtake_the_casts_that_wait_for_its_recipient() {
    down_follows_casts(async |client, worker| {
        client.system.terminate(worker).await;
        client.round_trip().await;
    })
    .await;
}

#[tokio::test]
async fn the_down_of_a_closed_session_does_not_overtake_its_casts() {
    down_follows_casts(async |client, _| {
        client.peer.close();
        client.system.shutdown().await.unwrap();
    })
    .await;
}

/// Casts to a collector that monitors a worker, and expects the `Down` of `end` after these casts.
async fn down_follows_casts(end: impl AsyncFnOnce(&Client, &ActorRef<Desk>)) {
    let watch = Watch::begin().await;
    cast_notes(&watch.collector);
    end(&watch.client, &watch.worker).await;
    watch.expect_notes_and_down().await;
}

#[tokio::test]
async fn a_down_waits_for_the_casts_in_a_second_session() {
    let watch = Watch::begin().await;
    let (link, address, _) = Link::to(&watch.server).await;
    let second = open_session(&watch.client.system, address).await;
    let collector = second.lookup(COLLECTOR).await.unwrap();
    link.forth.hold(true);
    (0..4).for_each(|number| collector.note(number).cast().unwrap());
    watch.end_worker().await;
    link.forth.hold(false);
    watch.work.allow(5);
    assert_eq!(watch.work.first_notes(5).await, [0, 1, 2, 3, 100]);
}

#[tokio::test]
async fn a_down_is_not_lost_with_a_second_session_for_which_it_waits() {
    let watch = Watch::begin().await;
    let (link, address, forwarding) = Link::to(&watch.server).await;
    let second = open_session(&watch.client.system, address).await;
    second.lookup(COLLECTOR).await.unwrap();
    link.forth.hold(true);
    cast_notes(&watch.collector);
    watch.end_worker().await;
    forwarding.abort();
    watch.expect_notes_and_down().await;
}

const COLLECTOR: Name<Collector> = Name::new("collector");

/// A collector on a server, which monitors a worker on a client.
struct Watch {
    server: Server,
    client: Client,
    work: Work,
    worker: ActorRef<Desk>,
    collector: ActorRef<Collector>,
}

impl Watch {
    async fn begin() -> Self {
        let (server, work) = (Server::start().await, Work::new());
        let shared = work.clone();
        let spec = ChildSpec::new(move || Collector(shared.clone())).name(COLLECTOR);
        server.system.spawn(spec).await.unwrap();
        let client = server.client().await;
        let worker = client.system.spawn(Work::new().spec()).await.unwrap();
        let collector = client.peer.lookup(COLLECTOR).await.unwrap();
        let watching = collector.watch(worker.clone()).timeout(PATIENCE);
        assert_eq!(watching.await, Ok(0));
        Self {
            server,
            client,
            work,
            worker,
            collector,
        }
    }

    /// Ends the worker, and waits until the server has read its `Down`.
    async fn end_worker(&self) {
        self.client.system.terminate(&self.worker).await;
        self.client.round_trip().await;
    }

    async fn expect_notes_and_down(&self) {
        self.work.allow(101);
        self.work.expect(101).await;
    }
}

fn cast_notes(collector: &ActorRef<Collector>) {
    (0..100).for_each(|number| collector.note(number).cast().unwrap());
}

/// Gets a permit for each cast that no [`Sleeper`] has handled.
static UNDELIVERED: Semaphore = Semaphore::const_new(0);

#[actor(mailbox = 4, restart = temporary)]
#[derive(Default)]
struct Sleeper;

#[actor]
impl Sleeper {
    pub async fn sleep(&mut self) {
        std::future::pending::<()>().await;
    }

    pub fn wake(&mut self) {}

    #[undelivered]
    fn lost(message: SleeperMessage) {
        UNDELIVERED.add_permits(matches!(message, SleeperMessage::Wake).into());
    }
}

#[tokio::test]
async fn casts_that_wait_for_room_are_undelivered_when_their_actor_ends() {
    const SLEEPER: Name<Sleeper> = Name::new("sleeper");
    let server = Server::start().await;
    let local = server.system.spawn(Sleeper::spec().name(SLEEPER)).await;
    let client = server.client().await;
    let sleeper = client.peer.lookup(SLEEPER).await.unwrap();
    sleeper.sleep().cast().unwrap();
    (0..100).for_each(|_| sleeper.wake().cast().unwrap());
    client.round_trip().await;
    ActorRef::kill(&local.unwrap());
    let _all = wait_for(UNDELIVERED.acquire_many(100)).await;
    client.round_trip().await;
    assert_eq!(UNDELIVERED.available_permits(), 0);
}
