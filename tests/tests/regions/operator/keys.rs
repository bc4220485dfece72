//! The status names a key or a method that fails, and an operator mends one key by a command.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex};

use quorate::durable::{FileStore, MemoryStore};
use quorate::prelude::*;
use quorate_regions::cli::Exit;
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::{Client, ClusterBuilder, ClusterSupervisor, Config};
use tests::PATIENCE;
use tests::simulate;
use tests::test_process::TestProcess;
use tests::three_regions::{ONE_NODE_EACH, until};

use super::admin::get;
use super::{ask, quorate, start, until_it_says};

static LAMPS: Name<Lamp> = Name::new("lamps");
static BEACON: Name<Lamp> = Name::new("beacon");
static FITTED: Name<ClusterSupervisor<Lamp, ()>> = Name::new("fitted");
const ONE_NODE: [(&str, usize); 1] = [("east", 1)];
const HOUR: Duration = Duration::from_hours(1);
const FILE_VAR: &str = "TEST_FORGET_FILE";

/// True while a handler is to block its thread.
static BLOCKS: (Mutex<bool>, Condvar) = (Mutex::new(false), Condvar::new());
static HAS_BLOCKED: AtomicBool = AtomicBool::new(false);

/// Has a saved level, and counts the reads of each instance.
#[actor]
struct Lamp {
    #[autosaved]
    level: u64,
    reads: u64,
}

#[actor(name = "tests::Lamp")]
impl Lamp {
    #[init]
    fn open(#[autosaved] level: u64, cx: &mut Context<Self>) -> Result<Self, String> {
        if cx.key() == Some("broken") {
            return Err("no bulb\x1b[2J".to_owned());
        }
        Ok(Self { level, reads: 0 })
    }

    pub fn read(&mut self) -> (u64, u64) {
        self.reads += 1;
        (self.level, self.reads)
    }

    /// Saves the level 7, with a reminder of this name in an hour.
    pub async fn set(&mut self, name: String, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.level = 7;
        let saving = cx.save(&self.level);
        match name.as_str() {
            "hangs" => saving.remind(&name, |me| me.hang(), HOUR).await,
            _ => saving.remind(&name, |me| me.fail(), HOUR).await,
        }
    }

    pub async fn hang(&mut self) {
        std::future::pending::<()>().await;
    }

    pub fn fail(&mut self) -> Result<(), String> {
        Err(format!("level {} is too bright", self.level))
    }

    pub fn burst(&mut self) {
        panic!("level {} is too bright", self.level);
    }

    /// Does not yield while [`BLOCKS`] says so.
    pub fn block(&mut self) {
        HAS_BLOCKED.store(true, Ordering::SeqCst);
        let blocks = BLOCKS.0.lock().unwrap();
        drop(BLOCKS.1.wait_timeout_while(blocks, PATIENCE, |it| *it));
    }
}

/// The lamp of another program, whose state and whose `read` have other types.
#[actor]
struct OtherLamp(#[autosaved] String);

#[actor(name = "tests::Lamp")]
impl OtherLamp {
    pub fn read(&self) -> String {
        self.0.clone()
    }

    pub fn dim(&mut self) {
        self.0.clear();
    }
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    let spec = || {
        let spec = Lamp::spec().inline_calls(quorate::sending::InlineCalls::Off);
        spec.shutdown(Shutdown::After(Duration::from_millis(200)))
    };
    node.keyed(LAMPS, move |_| spec())
        .singleton(BEACON, spec())
        .supervisor(FITTED, move |_, ()| spec().restart(Restart::Transient))
}

async fn set(lamp: &ActorRef<Lamp>, reminder: &str) {
    until("a save", async || {
        lamp.set(reminder.into()).await.ok()?.ok()
    })
    .await;
}

async fn read(lamp: &ActorRef<Lamp>) -> (u64, u64) {
    lamp.read().timeout(PATIENCE).await.expect("it answers")
}

async fn succeeds(node: &TestNode, command: &str) {
    let (exit, text) = ask(node, command).await;
    assert_eq!(exit, Exit::Well, "{command}: {text}");
}

async fn is_refused(node: &TestNode, command: &str, why: &str) {
    let (exit, text) = ask(node, command).await;
    assert!(exit == Exit::Problem && text.contains(why), "{text}");
}

async fn until_problem(node: &TestNode, words: &'static str) {
    assert_eq!(until_it_says(node, "status", words).await, Exit::Problem);
}

/// Waits until the status has no problem. Allows a busy machine, which stays named for a minute.
async fn until_well(node: &TestNode) {
    until("the end of the problems", async || {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let (_, text) = ask(node, "status").await;
        let problems: Vec<_> = text.lines().filter(|it| it.starts_with("- ")).collect();
        let is_only_busy = matches!(problems[..], [it] if it.contains("too little processor time"));
        (text.contains("All is well") || is_only_busy).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hanging_reminder_is_named_on_all_nodes_until_it_is_cancelled() {
    let admin =
        |config: quorate_regions::config::ConfigBuilder| config.set("admin.listen", "127.0.0.1:0");
    let cluster = TestCluster::start_with(&ONE_NODE_EACH, admin, program).await;
    let cluster = cluster.expect("it starts");
    cluster.settle().await.expect("it settles");
    let node = cluster.node("west", 0);
    let lamp = node.keyed(LAMPS).get("ann");
    set(&lamp, "hangs").await;
    is_refused(node, "cancel-reminder lamps ann hnags", "no reminder").await;

    cluster.pass(2 * HOUR).await;
    let late = "the key \"ann\" of global/lamps did not finish the reminder \"hangs\"";
    let mut trees = String::new();
    for node in cluster.nodes() {
        until_problem(node, late).await;
        trees += &ask(node, &format!("tree {}", node.name())).await.1;
    }
    assert!(
        trees.contains("[tests::Lamp] running, key \"ann\""),
        "{trees}"
    );
    let admin = node.cluster().admin_addr().expect("it listens");
    let gauge = async |value: &str| {
        let line = "quorate_actor_problems{name=\"global/lamps\",kind=\"reminder_late\"}";
        let (_, metrics) = get(admin, "/metrics", None).await?;
        metrics.contains(&format!("{line} {value}\n")).then_some(())
    };
    until("a gauge of 1", async || gauge("1").await).await;

    succeeds(node, "cancel-reminder lamps ann hangs").await;
    assert_eq!(read(&lamp).await, (7, 1));
    assert!(!ask(node, "state lamps ann").await.1.contains("reminder"));
    until_well(node).await;
    until("a gauge of 0", async || gauge("0").await).await;
}

#[test]
fn the_reminders_of_singletons_and_children_are_named_too() {
    simulate(async || {
        let cluster = start(&ONE_NODE, program).await;
        let node = cluster.node("east", 0);
        let child = node.supervisor(FITTED).start("hall", ()).await;
        let child = child.expect("it starts");
        set(&child, "hangs").await;
        set(&node.singleton(BEACON), "hangs").await;
        cluster.pass(2 * HOUR).await;
        until_problem(node, "global/beacon did not finish the reminder").await;
        until_problem(node, "the key \"hall\" of global/fitted did not finish").await;

        succeeds(node, "cancel-reminder fitted hall hangs").await;
        assert_eq!(read(&child).await, (7, 1));
    });
}

#[test]
fn an_actor_of_a_cluster_refuses_a_store_that_would_not_move_with_it() {
    simulate(async || {
        let in_memory = || Lamp::spec().store(MemoryStore::default());
        let in_file = || Lamp::spec().store(FileStore::new("lamp.state"));
        let cluster = start(&ONE_NODE, move |node: ClusterBuilder| {
            node.keyed(LAMPS, move |_| in_memory())
                .supervisor(FITTED, move |_, ()| in_memory())
        })
        .await;
        let node = cluster.node("east", 0);
        let keyed = node.keyed(LAMPS).get("ann").read().await;
        let child = node.supervisor(FITTED).start("hall", ()).await;
        let singleton =
            node.restart_with(move |it: ClusterBuilder| it.singleton(BEACON, in_file()));
        for refusal in [
            keyed.expect_err("the key does not start").to_string(),
            child.expect_err("the child does not start").to_string(),
            singleton.await.expect_err("the node fails").to_string(),
        ] {
            assert!(refusal.contains("remove the store"), "{refusal}");
        }
    });
}

#[test]
fn a_node_does_not_join_with_a_conversion_of_arguments_that_never_runs() {
    simulate(async || {
        let converting = |node| program(node).arguments_from(FITTED, |(): ()| ());
        let refusal = TestCluster::start(&ONE_NODE, converting).await;
        let refusal = refusal.expect_err("the node fails").to_string();
        assert!(refusal.contains("never runs"), "{refusal}");
    });
}

#[test]
fn the_answer_of_an_effect_is_cancelled_only_by_force() {
    simulate(async || {
        let cluster = start(&ONE_NODE, program).await;
        let node = cluster.node("east", 0);
        set(&node.keyed(LAMPS).get("ann"), "later").await;
        let command = "cancel-reminder lamps ann quorate.answer.1";
        is_refused(node, command, "--force").await;
        is_refused(node, &format!("{command} --force"), "no reminder").await;
    });
}

/// Runs `forget` in a process whose input the test chooses.
#[test]
fn answers_the_question_of_forget() {
    let Ok(file) = std::env::var(FILE_VAR) else {
        return;
    };
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let (_, text) = runtime.block_on(quorate(file.as_ref(), &["forget", "lamps", "ann"]));
    println!("\nanswer: {}", text.replace('\n', " "));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reminder_that_keeps_failing_is_named_and_forget_asks_before_it_deletes() {
    let cluster = start(&ONE_NODE, program).await;
    let node = cluster.node("east", 0);
    let lamps = node.keyed(LAMPS);
    set(&lamps.get("ann"), "fails").await;
    until("five failures", async || {
        cluster.pass(HOUR).await;
        let problems = node.cluster().status().await?.problems().concat();
        let named = "the key \"ann\" of global/lamps failed 5 times or more in the reminder";
        problems.contains(named).then_some(())
    })
    .await;

    let types = async |answer: &str| {
        let launcher = ["sh", "-c", &format!("echo {answer} | \"$@\""), "sh"];
        let variables = [(FILE_VAR, node.config_file().to_str().expect("text"))];
        let mut command =
            TestProcess::start_by(&launcher, answers_the_question_of_forget, &variables);
        let answer = async || Some(command.next_line().await).filter(|it| it.starts_with("answer"));
        until("the command's answer", answer).await
    };
    assert!(types("no").await.contains("was not confirmed"));
    assert_eq!(lamps.saved::<u64>("ann").await, Ok(Some(7)));
    assert!(types("yes").await.contains("was deleted"));
    assert_eq!(lamps.saved::<u64>("ann").await, Ok(None));
    until_well(node).await;
}

#[test]
fn a_key_or_a_child_that_hangs_starts_anew_from_its_state_and_serves_waiting_calls() {
    simulate(async || {
        let cluster = start(&ONE_NODE, program).await;
        let node = cluster.node("east", 0);
        let fitted = node.supervisor(FITTED);
        let child = fitted.start("ann", ()).await.expect("it starts");
        for (name, lamp) in [("lamps", node.keyed(LAMPS).get("ann")), ("fitted", child)] {
            set(&lamp, "later").await;
            assert_eq!(read(&lamp).await, (7, 1));
            lamp.hang().cast().expect("it has room");
            let behind = lamp.read().timeout(Duration::from_millis(200)).await;
            assert_eq!(behind, Err(CallError::Timeout));
            let restart = format!("restart {name} ann");
            let (waiting, ()) = tokio::join!(read(&lamp), succeeds(node, &restart));
            assert_eq!(waiting, (7, 1));
        }
        for mistyped in ["restart lamps eve", "forget lamps eve --yes"] {
            is_refused(node, mistyped, "no record and no running actor").await;
        }
        is_refused(node, "restart fitted eve", "no child with this id").await;
        succeeds(node, "forget fitted ann --yes").await;
        assert!(fitted.children().await.expect("a list").is_empty());
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_key_whose_handler_does_not_yield_is_refused_named_and_keeps_its_record() {
    let cluster = start(&ONE_NODE, program).await;
    let node = cluster.node("east", 0);
    let lamp = node.keyed(LAMPS).get("ann");
    set(&lamp, "later").await;
    *BLOCKS.0.lock().unwrap() = true;
    lamp.block().cast().unwrap();
    let has_blocked = async || HAS_BLOCKED.load(Ordering::SeqCst).then_some(());
    until("the handler", has_blocked).await;
    for command in [
        "restart lamps ann",
        "cancel-reminder lamps ann later",
        "forget lamps ann --yes",
    ] {
        is_refused(node, command, "does not end").await;
    }
    until_problem(node, "the key \"ann\" of global/lamps cannot be stopped").await;

    *BLOCKS.0.lock().unwrap() = false;
    BLOCKS.1.notify_all();
    until_well(node).await;
    assert_eq!(read(&lamp).await, (7, 1));
    assert!(ask(node, "state lamps ann").await.1.contains("\"later\""));
}

#[test]
fn keys_that_fail_to_start_or_keep_crashing_are_named_for_a_while() {
    simulate(async || {
        let cluster = start(&ONE_NODE, program).await;
        let node = cluster.node("east", 0);
        let lamps = node.keyed(LAMPS);
        assert!(lamps.get("broken").read().await.is_err());
        until_problem(node, "the key \"broken\" of global/lamps cannot start").await;
        let (_, status) = ask(node, "status").await;
        assert!(status.contains("no bulb\\u{1b}[2J"), "{status}");
        until("a crash loop", async || {
            assert!(lamps.get("ann").burst().await.is_err());
            let problems = node.cluster().status().await?.problems().concat();
            let named = "the key \"ann\" of global/lamps failed too often";
            problems.contains(named).then_some(())
        })
        .await;
        until("the end of both problems", async || {
            cluster.pass(HOUR).await;
            let problems = node.cluster().status().await?.problems();
            problems.is_empty().then_some(())
        })
        .await;
    });
}

#[test]
fn a_key_with_a_state_of_an_unknown_type_is_named_until_it_is_deleted() {
    simulate(async || {
        let cluster = start(&ONE_NODE, program).await;
        let node = cluster.node("east", 0);
        set(&node.keyed(LAMPS).get("ann"), "later").await;
        node.leave().await.expect("it leaves");
        let others = Name::<OtherLamp>::new("lamps");
        let other = move |node: ClusterBuilder| node.keyed(others, |_| OtherLamp::spec());
        node.restart_with(other).await.expect("it joins");
        let lamp = node.keyed(others).get("ann");
        assert!(lamp.read().timeout(PATIENCE).await.is_err());

        cluster.pass(HOUR / 2).await;
        let named = "the key \"ann\" of global/lamps cannot start, because no node's program reads";
        until_problem(node, named).await;
        succeeds(node, "forget lamps ann --yes").await;
        until_well(node).await;
    });
}

#[test]
fn a_method_that_callers_have_with_other_types_is_named_while_they_call_it() {
    simulate(async || {
        let cluster = start(&ONE_NODE, program).await;
        let node = cluster.node("east", 0);
        let config = Config::load(node.config_file()).expect("a valid file");
        let client = Client::connect(config).await.expect("it connects");
        let beacon = client.singleton(Name::<OtherLamp>::new("beacon"));
        let read = beacon.read().timeout(PATIENCE).await;
        assert!(matches!(read, Err(CallError::SchemaMismatch { .. })));
        until_problem(
            node,
            "calls of `tests::Lamp::read` fail with SchemaMismatch",
        )
        .await;
        beacon.dim().cast().expect("it has room");
        until_problem(node, "calls of `tests::Lamp` fail with UnknownMessage").await;

        cluster.pass(HOUR).await;
        until_well(node).await;
    });
}
