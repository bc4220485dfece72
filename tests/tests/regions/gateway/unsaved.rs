//! A turn that can never be saved gets a final answer, which says whether a part of it stays.

use quorate::durable::{REMINDERS_MAX, Table};
use quorate_regions::gateway::{Gateway, Routes};
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::three_regions::ONE_NODE_EACH;
use tests::{simulate, until};

use super::program::{User, own_wallet};
use super::{Browser, problem};
use crate::operator::ask;

static DESKS: Name<Desk> = Name::new("desks");
static SHELVES: Name<Shelf> = Name::new("shelves");
static DRAWERS: Name<Drawer> = Name::new("drawers");
static NOTES: Table<String, u8> = Table::new("notes");

/// The actors of these keys are spread over the nodes.
const USERS: [&str; 3] = ["ann", "bob", "eve"];

#[message]
#[derive(Clone, Copy, Debug)]
pub enum Mistake {
    ReminderName,
    ReceiverKey,
    MessageSize,
    TableKey,
    StateSize,
    /// This is noticed only when the turn is written.
    ReminderCount,
}

/// The part of a method before its mistake.
#[message]
#[derive(Clone, Copy, Debug)]
pub enum Before {
    Nothing,
    Read,
    Checkpoint,
    OnceCall,
    EarlierCaller,
    ForwardOfEarlierCaller,
}

/// The place to which a method hands its reply port.
#[message]
#[derive(Clone, Copy, Debug)]
pub enum Helper {
    Pipe,
    Task,
    OtherActor,
}

#[actor]
struct Desk {
    #[autosaved]
    text: String,
    waiting: Option<ReplyPort<()>>,
}

#[actor]
impl Desk {
    pub async fn err(&mut self, before: Before, mistake: Mistake, cx: &mut Context<Self>) {
        let other = cx.keyed(DESKS).get("other");
        self.text.push('x');
        match before {
            Before::Nothing => {}
            Before::Read => drop(other.length().await.unwrap()),
            Before::Checkpoint => cx.save(&self.text).await.unwrap(),
            Before::OnceCall => other.add("x".to_owned()).once("k").await.unwrap(),
            Before::EarlierCaller => self.waiting.take().unwrap().send(()),
            Before::ForwardOfEarlierCaller => other.rest().forward(self.waiting.take().unwrap()),
        }
        self.make(mistake, cx);
    }

    pub fn hand_on(
        &mut self,
        helper: Helper,
        mistake: Mistake,
        reply: ReplyPort<()>,
        cx: &mut Context<Self>,
    ) {
        match helper {
            Helper::Pipe => (cx.pipe_reply(async {}, reply, |me, ()| me.rest())).unwrap(),
            Helper::Task => cx.spawn(async { reply.send(()) }).unwrap(),
            Helper::OtherActor => cx.keyed(DESKS).get("other").rest().forward(reply),
        }
        self.make(mistake, cx);
    }

    /// Saves a change, and leaves the rest to a turn that is refused.
    pub fn begin(&mut self, helper: Helper, reply: ReplyPort<()>, cx: &mut Context<Self>) {
        self.text.push('b');
        let rest = async move { helper };
        (cx.pipe_reply(rest, reply, |me, it| me.hand_on(it, Mistake::TableKey))).unwrap();
    }

    /// Forwards to a method whose turn is refused.
    pub fn delegate(&mut self, reply: ReplyPort<()>, cx: &mut Context<Self>) {
        let other = cx.keyed(DESKS).get("other");
        other.err(Before::Nothing, Mistake::TableKey).forward(reply);
    }

    pub fn rest(&self) {}

    fn make(&mut self, mistake: Mistake, cx: &mut Context<Self>) {
        let (other, long) = (cx.keyed(DESKS).get("other"), |bytes| "x".repeat(bytes));
        match mistake {
            Mistake::ReminderName => {
                (cx.remind(&long(257), |me| me.length(), Duration::ZERO)).stage();
            }
            Mistake::ReceiverKey => {
                let receiver = cx.keyed(DESKS).get(&long(1_025));
                cx.send(receiver.add(long(1))).stage();
            }
            Mistake::MessageSize => cx.send(other.add(long(70_000))).stage(),
            Mistake::TableKey => cx.put(NOTES, &long(600), &1).stage(),
            Mistake::ReminderCount => {
                for name in (0..=REMINDERS_MAX).map(|it| it.to_string()) {
                    (cx.remind(&name, |me| me.length(), Duration::from_hours(1))).stage();
                }
            }
            Mistake::StateSize => self.text = long(9 << 20),
        }
    }

    pub async fn note(&mut self, key: String, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.put(NOTES, &key, &1).await
    }

    /// Sends more than the outbox takes, to a receiver that never handles it.
    pub fn spam(&mut self, cx: &mut Context<Self>) {
        let (receiver, text) = (cx.keyed(DESKS).get("other"), "x".repeat(60_000));
        for _ in 0..4 {
            cx.send(receiver.reject(text.clone())).stage();
        }
    }

    pub async fn post(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let receiver = cx.keyed(DESKS).get("other");
        cx.send(receiver.reject("x".repeat(60_000))).await
    }

    pub async fn refuse(
        &mut self,
        saves: bool,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        if saves {
            self.text.push('x');
            cx.save(&self.text).await?;
        }
        Err(HandlerError::new(503, "not now"))
    }

    pub fn reject(&self, text: String) -> Result<(), String> {
        Err(format!("{} bytes beside {}", text.len(), self.text.len()))
    }

    pub fn add(&mut self, text: String) {
        self.text += &text;
    }

    pub fn wait(&mut self, reply: ReplyPort<()>) {
        self.text.push('w');
        self.waiting = Some(reply);
    }

    pub fn length(&self) -> u64 {
        self.text.len() as u64
    }
}

/// An actor whose `#[init]` runs in the turn that creates it.
#[actor]
struct Shelf(#[autosaved] u64);

#[actor]
impl Shelf {
    #[init]
    fn new(cx: &mut Context<Self>) -> Self {
        cx.put(NOTES, &"x".repeat(600), &1).stage();
        Self(0)
    }

    #[create]
    pub fn open(&mut self) {
        self.0 += 1;
    }

    pub fn count(&self) -> u64 {
        self.0
    }
}

/// An actor that can never start.
#[actor]
struct Drawer(#[autosaved] u64);

#[actor]
impl Drawer {
    #[init]
    fn new(cx: &mut Context<Self>) -> Self {
        cx.put(NOTES, &"x".repeat(600), &1).stage();
        Self(0)
    }

    pub fn open(&mut self) {
        self.0 += 1;
    }
}

async fn start() -> TestCluster {
    let program = |node: ClusterBuilder| {
        node.keyed(DESKS, |_| Desk::spec())
            .keyed(SHELVES, |_| Shelf::spec())
            .keyed(DRAWERS, |_| Drawer::spec())
    };
    let cluster = TestCluster::start(&ONE_NODE_EACH, program).await.unwrap();
    cluster.settle().await.unwrap();
    cluster
}

fn browser(node: &TestNode, user: &'static str) -> Browser {
    let desk = Routes::keyed(DESKS, "/desk", own_wallet);
    let desk = desk
        .post(|it| it.spam)
        .post_once(|it| it.post)
        .post_once(|it| it.err)
        .allow_missing_key()
        .post_once(|it| it.hand_on)
        .allow_missing_key()
        .post_once(|it| it.delegate)
        .allow_missing_key();
    let shelf = Routes::keyed(SHELVES, "/shelf", own_wallet).post_once(|it| it.open);
    let drawer = Routes::keyed(DRAWERS, "/drawer", own_wallet).post_once(|it| it.open);
    let gateway = Gateway::new()
        .routes(desk.post_once(|it| it.note).allow_missing_key())
        .routes(shelf.allow_missing_key())
        .routes(drawer.allow_missing_key());
    let gateway = gateway.write_once("/refuse", |it: &User| it.name.clone(), refuse);
    let router = gateway.router(&node.cluster()).unwrap();
    Browser { router, user }
}

async fn refuse(system: System, user: User, key: String, saves: bool) -> Result<(), HandlerError> {
    let desk = system.keyed(DESKS).get(&user.name);
    desk.refuse(saves).once(key).await?
}

/// Returns the answer of the gateway, which is the same with and without an idempotency key.
async fn answer(user: &Browser, before: Before, mistake: Mistake) -> String {
    let json = format!(r#"{{"before":"{before:?}","mistake":"{mistake:?}"}}"#);
    let plain = problem(user.post("/desk/err", "", &json).await);
    assert_eq!(problem(user.post("/desk/err", &json, &json).await), plain);
    plain
}

#[test]
fn a_refused_turn_is_final_and_not_handled_for_each_kind_of_caller() {
    use Mistake::{MessageSize, ReceiverKey, ReminderCount, ReminderName, StateSize, TableKey};

    simulate(async || {
        let cluster = start().await;
        let node = cluster.node("west", 0);
        for name in USERS {
            let (user, desk) = (browser(node, name), node.keyed(DESKS).get(name));
            for mistake in [
                ReminderName,
                ReminderCount,
                ReceiverKey,
                MessageSize,
                TableKey,
            ] {
                let answer = answer(&user, Before::Read, mistake).await;
                assert_eq!(answer, "500 not_saved no", "{mistake:?}");
            }
            let too_large = answer(&user, Before::Nothing, StateSize).await;
            assert_eq!(too_large, "413 too_large no");

            let call = || desk.err(Before::Nothing, TableKey);
            for error in [call().await, call().once("k").await].map(Result::unwrap_err) {
                assert!(matches!(error, CallError::NotSaved(SaveError::Refused(_))));
                assert!(!error.may_have_been_handled());
                assert_eq!(HandlerError::from(error).status(), 500);
            }
            let json = r#"{"before":"Nothing","mistake":"TableKey"}"#;
            let (_, text) = ask(node, &format!("call desks {name} err {json} --once k")).await;
            assert!(
                text.contains("nothing was saved: a key of the table"),
                "{text}"
            );
            assert!(text.contains("a repetition would fail too"), "{text}");
            assert_eq!(desk.length().await, Ok(0));

            let json = format!(r#"{{"key":"{}"}}"#, "x".repeat(600));
            for key in ["", "k"] {
                let returned = problem(user.post("/desk/note", key, &json).await);
                assert_eq!(returned, "500 not_saved yes");
            }
        }
    });
}

#[test]
fn a_function_invites_no_repetition_of_an_error_that_its_actor_has_kept() {
    simulate(async || {
        let cluster = start().await;
        for name in USERS {
            let user = browser(cluster.node("west", 0), name);
            for _ in 0..2 {
                let passing = problem(user.post("/refuse", "a", "false").await);
                assert_eq!(passing, "503 unavailable maybe");
                let kept = problem(user.post("/refuse", "b", "true").await);
                assert_eq!(kept, "503 unavailable yes");
            }
        }
    });
}

#[test]
fn a_full_outbox_is_no_doubt() {
    simulate(async || {
        let cluster = start().await;
        let ann = browser(cluster.node("west", 0), "ann");
        let refusal = async || Some(ann.post("/desk/spam", "", "").await).filter(|it| it.0 != 200);
        let refusal = until("a full outbox", refusal).await;
        assert_eq!(problem(refusal), "503 unavailable no");

        let mut keys = (0..).map(|it| format!("k{it}"));
        let returned = loop {
            let answer = ann.post("/desk/post", &keys.next().unwrap(), "").await;
            if answer.0 != 200 {
                break answer;
            }
        };
        assert_eq!(problem(returned), "503 unavailable no");
    });
}

#[test]
fn a_caller_is_never_told_that_nothing_has_happened_if_a_part_of_its_call_stays() {
    simulate(async || {
        let cluster = start().await;
        let node = cluster.node("west", 0);
        for name in USERS {
            let (user, desk) = (browser(node, name), node.keyed(DESKS).get(name));
            for before in [Before::Checkpoint, Before::OnceCall] {
                for mistake in [
                    Mistake::TableKey,
                    Mistake::StateSize,
                    Mistake::ReminderCount,
                ] {
                    let answer = answer(&user, before, mistake).await;
                    assert_eq!(answer, "500 not_saved yes", "{before:?} {mistake:?}");
                }
            }
            for key in ["", "k"] {
                let forwarded = problem(user.post("/desk/delegate", key, "").await);
                assert_eq!(forwarded, "500 not_saved yes");
            }
            for (length, before) in [
                (7, Before::EarlierCaller),
                (8, Before::ForwardOfEarlierCaller),
            ] {
                let refused = async {
                    let has_saved = async || (desk.length().await == Ok(length)).then_some(());
                    until("the turn of the earlier caller", has_saved).await;
                    desk.err(before, Mistake::TableKey).await
                };
                let (earlier, _) = tokio::join!(async { desk.wait().await }, refused);
                assert!(earlier.unwrap_err().may_have_been_handled(), "{before:?}");
            }
            for helper in [Helper::Pipe, Helper::Task, Helper::OtherActor] {
                let error = desk.begin(helper).await.unwrap_err();
                assert!(error.may_have_been_handled(), "{helper:?}");
            }
        }
    });
}

#[test]
fn a_refused_turn_that_has_handed_its_port_on_is_not_handled() {
    simulate(async || {
        let cluster = start().await;
        let node = cluster.node("west", 0);
        for name in USERS {
            let (user, desk) = (browser(node, name), node.keyed(DESKS).get(name));
            for helper in [Helper::Pipe, Helper::Task, Helper::OtherActor] {
                for mistake in [Mistake::TableKey, Mistake::ReminderCount] {
                    let json = format!(r#"{{"helper":"{helper:?}","mistake":"{mistake:?}"}}"#);
                    for key in ["", &json] {
                        let answer = problem(user.post("/desk/hand_on", key, &json).await);
                        assert_eq!(answer, "500 not_saved no", "{json} {key}");
                    }
                    let error = desk.hand_on(helper, mistake).await.unwrap_err();
                    assert!(matches!(error, CallError::NotSaved(SaveError::Refused(_))));
                }
            }
        }
    });
}

#[test]
fn a_refused_change_of_an_init_is_final_and_not_handled() {
    simulate(async || {
        let cluster = start().await;
        let node = cluster.node("west", 0);
        for name in USERS {
            let user = browser(node, name);
            for key in ["", "k"] {
                let created = problem(user.post("/shelf/open", key, "").await);
                assert_eq!(created, "500 not_saved no");
                let started = problem(user.post("/drawer/open", key, "").await);
                assert_eq!(started, "500 internal no");
            }
            let shelf = node.keyed(SHELVES).get(name);
            assert!(!shelf.open().await.unwrap_err().may_have_been_handled());
            assert_eq!(shelf.count().await, Err(CallError::NotFound));
        }
    });
}
