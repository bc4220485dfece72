//! Random scripts reach a singleton, keys and children while machines fail and regions change.
//!
//! A fault may repeat a message, or lose a change that was never saved. So the model gives the
//! least and the most that a script may have counted in the end.

use std::cell::RefCell;

use futures_util::future::join_all;
use quorate::host::ActorMutation;
use quorate::testing::{Simulation, SimulationError, note, random_below};
use quorate_regions::operating::HandOffTarget;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;

use super::model::{End, Next, Output, Reply, Save, Script, Way};
use super::player::{IS_SLOW, POISON, Player, RUNS, send, watch_panics};
use super::store::Connection;
use super::{problems, seconds, witness};
use crate::planted::is_found;
use crate::sweeps::{REGIONS, pause, replace_first_region, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

/// The player 0 is a singleton. The others are all keys, or all children.
const PLAYERS: u64 = 8;
/// A further player, which only sends a message that never arrives. Its state is in the regions.
const POISONER: u64 = PLAYERS;
/// The most scripts of a run. Each durable one may hold up its successors for a minute.
const SCRIPTS_MAX: usize = 400;

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn scripts_count_as_the_table_says() {
    Simulation::new().seeds(4).run(scripts);
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn scripts_lose_nothing_at_orderly_ends() {
    Simulation::new().seeds(4).run(orderly_ends);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_move_that_drops_accepted_casts() {
    is_found(ActorMutation::DropsAcceptedCasts, orderly_ends, "is lost");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_change_that_outlasts_an_early_exit() {
    finds(
        ActorMutation::SavesAfterEarlyExit,
        "times | has left | no child with this id",
    );
}

fn finds(fault: ActorMutation, reason: &str) {
    is_found(fault, scripts, reason);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_stop_after_a_failed_write() {
    finds(
        ActorMutation::StopsAfterFailedWrite,
        "no child with this id",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_failure_that_counts_as_a_delivery() {
    finds(ActorMutation::DeliversFailed, "end: Fail } is lost");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_dropped_save_that_costs_the_lease() {
    finds(ActorMutation::AbandonsDropped, "costs the lease");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_failed_read_that_is_final() {
    finds(
        ActorMutation::KeepsFailedRead,
        // None of these saves outlasts the error of its method.
        "fails_read: true, save: None | fails_read: true, save: Dropped | \
         fails_read: true, save: Refused | fails_read: true, save: Large",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_turn_that_leaves_its_reminder() {
    finds(ActorMutation::TurnKeepsReminder, "times");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_reminder_that_ends_without_its_write() {
    finds(ActorMutation::EndsFailedReminder, "is lost");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_reply_that_leaves_at_a_full_tail() {
    finds(ActorMutation::FullTailReleasesReply, "is lost | has left");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_undo_that_keeps_the_field() {
    finds(ActorMutation::UndoKeepsField, "times | in part");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_undo_that_keeps_staged_changes() {
    finds(ActorMutation::UndoKeepsStaged, "in part | is lost");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_awaited_entry_that_is_written_alone() {
    finds(
        ActorMutation::WritesAwaited,
        "in part | is lost | changed another actor",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_checkpoint_that_leaves_its_message() {
    finds(ActorMutation::CheckpointKeepsMessage, "times");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_reply_that_leaves_at_a_call() {
    finds(
        ActorMutation::CallReleasesOutputs,
        "is lost | has left | changed another actor",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_call_that_outlasts_its_turn() {
    finds(
        ActorMutation::AllowsChangingCall,
        "has left | changed another actor",
    );
}

struct Game {
    cluster: TestCluster,
    has_children: bool,
    has_database: bool,
    sent: RefCell<Vec<Sent>>,
}

#[derive(Clone, Copy)]
struct Sent {
    script: Script,
    from: u64,
    to: u64,
    /// The answers that came from the method, or from its idempotency key.
    answers: u32,
    /// Whether a reply has said that the script is saved.
    is_confirmed: bool,
}

async fn scripts() -> Outcome {
    let sizes = one_of(&[&[1][..], &[3], &[1, 1, 1], &[1, 1, 1]]);
    let mut game = Game::start(sizes, 1_000).await?;
    let changes_regions = sizes.len() == 1 && random_below(2) == 0;
    if changes_regions {
        game.cluster.prepare_regions(&[("south", 1), ("west", 1)])?;
    }
    set_distances(
        &game.cluster,
        &REGIONS[..if changes_regions { 3 } else { sizes.len() }],
    );
    let has_poison = random_below(3) == 0 && game.poison().await;
    let caller = async |_| loop {
        join_all((0..one_of(&[1, 1, 4])).map(|_| game.step())).await;
        pause(1).await;
    };
    let faults = async {
        if changes_regions {
            return replace_first_region(&game.cluster).await;
        }
        let faults = game.cluster.disturb(some_faults());
        seconds(40).await;
        Ok(faults.end().await?)
    };
    tokio::select! {
        _ = join_all((0..10).map(caller)) => {}
        ended = faults => ended?,
    }
    game.check_in_the_end(has_poison).await
}

/// Fills the mailboxes with casts, and then ends actors in order while other scripts arrive. No
/// script fails its actor, so each one counts exactly as the model says.
async fn orderly_ends() -> Outcome {
    // There are several nodes, because a cast needs a next holder.
    let sizes = one_of(&[&[3][..], &[1, 1, 1], &[1, 1, 1]]);
    let game = Game::start(sizes, one_of(&[2, 1_000])).await?;
    set_distances(&game.cluster, &REGIONS[..sizes.len()]);
    IS_SLOW.set(true);
    let harmless = |way| Script {
        way,
        save: one_of(&[
            Save::None,
            Save::Checkpoint,
            Save::Checkpoint,
            Save::Refused,
        ]),
        reply: one_of(&[Reply::Value, Reply::Value, Reply::Error, Reply::EarlyExit]),
        end: End::None,
        fails_read: false,
        ..game.draw()
    };
    for _ in 0..6 {
        for number in 0..PLAYERS {
            // A node that is full of actors may refuse the call.
            drop(game.players([number]).await[0].echo().await);
        }
        join_all((0..50).map(|_| game.send_new(harmless(Way::Cast)))).await;
        let ways = [
            Way::Call,
            Way::Cast,
            Way::Cast,
            Way::Once,
            Way::Reminder,
            Way::Durable,
        ];
        let others = (0..16).map(async |_| {
            tokio::time::sleep(Duration::from_millis(random_below(100))).await;
            game.send_new(harmless(one_of(&ways))).await;
        });
        tokio::join!(end_in_order(&game.cluster), join_all(others)).0?;
        game.cluster.settle().await?;
    }
    for sent in game
        .sent
        .borrow_mut()
        .iter_mut()
        .filter(|it| it.script.way == Way::Cast)
    {
        sent.is_confirmed = sent.answers > 0 && sent.script.promise().is_saved;
    }
    game.check_in_the_end(false).await
}

async fn end_in_order(cluster: &TestCluster) -> Outcome {
    let node = one_of(&cluster.nodes().collect::<Vec<_>>());
    match one_of(&["hand-off", "drain", "shutdown", "idle stop"]) {
        "hand-off" => {
            let target = HandOffTarget::Region(one_of(&REGIONS[..3]).parse()?);
            drop(node.cluster().hand_off("first", target).await);
        }
        "idle stop" => seconds(3).await,
        how => {
            if how == "drain" {
                node.cluster().drain().await;
            }
            node.leave().await?;
            node.restart().await?;
        }
    }
    Ok(())
}

impl Game {
    const FIRST: Name<Player> = Name::new("first");
    const KEYS: Name<Player> = Name::new("players");
    const CHILDREN: Name<ClusterSupervisor<Player, ()>> = Name::new("players");

    async fn start(sizes: &[usize], actors_max: i64) -> Result<Self, SimulationError> {
        watch_panics();
        let (has_children, has_database) = (random_below(2) == 0, random_below(3) == 0);
        note(format_args!(
            "starts regions of {sizes:?} nodes; children: {has_children}; database: {has_database}"
        ));
        let stores: Vec<_> = (0..PLAYERS).map(|_| Connection::default()).collect();
        let spec = move |key: &str| match stores
            .get(key.parse::<usize>().unwrap())
            .map(Connection::another)
        {
            Some(store) if has_database => Player::spec(store.clone()).store(store),
            _ => Player::spec(Connection::default()),
        };
        let program = move |node: ClusterBuilder| {
            let (node, spec) = (node.singleton(Self::FIRST, spec("0")), spec.clone());
            if has_children {
                return node.supervisor(Self::CHILDREN, move |id, ()| {
                    spec(id).restart(Restart::Transient)
                });
            }
            node.keyed(Self::KEYS, move |key| {
                spec(key).stop_after_idle(Duration::from_secs(1))
            })
        };
        let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
        let cluster = TestCluster::start_with(
            &regions,
            |it| {
                it.set("timings.lease_max", "3s")
                    .set("node.actors_max", actors_max)
            },
            program,
        )
        .await?;
        cluster.settle().await?;
        let game = Self {
            cluster,
            has_children,
            has_database,
            sent: RefCell::default(),
        };
        for number in 0..=POISONER {
            if has_children && number > 0 {
                let children = game.cluster.node("east", 0).supervisor(Self::CHILDREN);
                children.start(&number.to_string(), ()).await?;
            }
            game.players([number]).await[0].fill().await?;
        }
        Ok(game)
    }

    async fn poison(&self) -> bool {
        let script = Script {
            id: POISON,
            way: Way::Durable,
            save: one_of(&[Save::None, Save::Dropped, Save::Refused]),
            reply: one_of(&[Reply::Error, Reply::NestedError, Reply::PortError]),
            end: one_of(&[End::None, End::Fail, End::Panic]),
            ..self.draw()
        };
        let to = one_of(&[0, 1, POISONER]);
        note(format_args!("poisons {to} with {script:?}"));
        let [from, to] = self.players([POISONER, to]).await;
        send(&from, &to, script).await == Ok(Ok(false))
    }

    fn draw(&self) -> Script {
        let mut script = Script::numbered(random_below(Script::COUNT.into()) as u32);
        script.save = one_of(&[script.save, script.save, Save::None]);
        if !self.has_database && matches!(script.save, Save::FailsCheckpoint | Save::FailsLarge) {
            script.save = Save::Checkpoint;
        }
        // A child that stops in order is deleted.
        if random_below(2) == 0 || (self.has_children && script.promise().next == Next::Stops) {
            script.end = End::None;
        }
        script
    }

    async fn step(&self) {
        self.send_new(self.draw()).await;
    }

    async fn send_new(&self, script: Script) {
        let index = self.sent.borrow().len();
        if index < SCRIPTS_MAX {
            self.sent.borrow_mut().push(Sent {
                script: Script {
                    id: index as u32,
                    ..script
                },
                from: random_below(PLAYERS),
                to: random_below(PLAYERS),
                answers: 0,
                is_confirmed: false,
            });
            self.send(index).await;
        }
    }

    async fn check_in_the_end(&self, has_poison: bool) -> Outcome {
        note(format_args!("checks {} scripts", self.sent.borrow().len()));
        let mut open = Ok(());
        for _ in 0..60 {
            seconds(10).await;
            open = self.check(has_poison).await;
            observer::check()?;
            if open.is_ok() {
                break;
            }
        }
        Ok(open?)
    }

    async fn send(&self, index: usize) {
        let sent = self.sent.borrow()[index];
        let [from, to] = self.players([sent.from, sent.to]).await;
        let answer = send(&from, &to, sent.script).await;
        let sent = &mut self.sent.borrow_mut()[index];
        sent.answers += u32::from(matches!(answer, Ok(_) | Err(CallError::AlreadyHandled)));
        sent.is_confirmed |= answer == Ok(Ok(true));
    }

    /// Repeats the calls with a key, and compares the books with the model. An error may pass.
    async fn check(&self, has_poison: bool) -> Result<(), String> {
        let is_open =
            |it: &&Sent| !matches!(it.script.way, Way::Call | Way::Cast) && it.answers < 2;
        let sent = self.sent.borrow().clone();
        join_all(
            sent.iter()
                .filter(is_open)
                .map(|it| self.send(it.script.id as usize)),
        )
        .await;
        let books = join_all((0..PLAYERS).map(async |it| self.players([it]).await[0].show().await));
        let books: Result<Vec<_>, _> = books.await.into_iter().collect();
        let books = books.map_err(|error| format!("a player does not answer: {error}"))?;
        for sent in &sent {
            let count = books[sent.to as usize].0.get(&sent.script.id);
            sent.check(count.copied().unwrap_or(0))?;
        }
        if let Some(open) = sent.iter().find(is_open) {
            return Err(format!("{:?} gets no answer", open.script));
        }
        let problems = problems(&self.cluster).await;
        let names_poison = problems.contains(&format!(
            "the key \"{POISONER}\" of global/players keeps a message"
        ));
        if names_poison != has_poison
            || problems
                .lines()
                .filter(|it| it.contains("keeps a message"))
                .count()
                > has_poison.into()
        {
            return Err(format!("the status is wrong: {problems}"));
        }
        Ok(())
    }

    async fn players<const N: usize>(&self, numbers: [u64; N]) -> [ActorRef<Player>; N] {
        let node = self.cluster.any_node().await;
        numbers.map(|number| match number {
            0 => node.singleton(Self::FIRST),
            _ if self.has_children => node.supervisor(Self::CHILDREN).get(&number.to_string()),
            _ => node.keyed(Self::KEYS).get(&number.to_string()),
        })
    }
}

impl Sent {
    fn check(&self, count: u32) -> Result<(), String> {
        let must_run = !matches!(self.script.way, Way::Call | Way::Cast);
        let runs = RUNS.with_borrow(|it| it.get(&self.script.id).copied());
        let (runs, script) = runs.unwrap_or((0, self.script));
        let promise = script.promise();
        let most = if must_run && runs > 1 {
            1
        } else {
            promise.count
        };
        assert!(count <= most, "{script:?} counts {count} times");
        // A child starts at once, and may outlive a write that is slow to fail.
        let has_left = witness::has_seen(script) && script.output != Output::Child;
        assert!(
            !has_left || promise.is_seen != Some(false),
            "the output of {script:?} has left"
        );
        let must_count = must_run && (runs != 1 || promise.is_saved || promise.runs_again);
        if count == 0 && (self.is_confirmed || has_left || must_count) {
            return Err(format!(
                "{script:?} is lost at {}, after {runs} runs",
                self.to
            ));
        }
        Ok(())
    }
}
