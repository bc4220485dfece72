//! The items of an effect change their actor once and in order, and a cancellation ends them (F12
//! to F14). Their table numbers its own entries (T14).

use std::cell::Cell;
use std::collections::BTreeMap;

use futures_util::future::join_all;
use quorate::durable::{Effect, EffectError, GaveUp, Progress, StreamingEffect, Table};
use quorate::host::ActorMutation;
use quorate::streams::{Events, Position};
use quorate::testing::{Simulation, SimulationError, random_below};
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::{sleep, timeout};

use super::directed::run;
use super::shop::{MS, SECOND};
use crate::one_node::{command, one_node, problems};
use crate::planted::is_found;
use crate::sweeps::{REGIONS, pause, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

static WRITERS: Name<Writer> = Name::new("writers");
static AUTHOR: Name<Writer> = Name::new("author");
/// Takes the number of words, and returns it.
static WRITE: StreamingEffect<u64, Word, u64> = Effect::new("write").timeout(SECOND).streaming();
static PAGE: Table<u64, (u32, Said)> = Table::new("page");

thread_local! {
    static ATTEMPTS: Cell<u32> = const { Cell::new(0) };
    static WORDS_SENT: Cell<u64> = const { Cell::new(0) };
    static MISBEHAVES: Cell<bool> = const { Cell::new(false) };
}

/// Like that of a model, each word differs from attempt to attempt, and follows from the last one.
#[message]
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Word {
    after: u64,
    own: u64,
}

#[message]
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Said {
    Word(Word),
    End(u64),
    Cancelled,
}

#[actor]
pub(super) struct Writer(#[autosaved] u32);

#[actor]
impl Writer {
    pub(super) fn write(&mut self, text: u32, words: u64, cx: &mut Context<Self>) {
        self.0 += 1;
        let effect = WRITE
            .with(words)
            .items_with(text, Self::said)
            .then_with(text, Self::ended);
        cx.run(effect.named(text.to_string())).stage();
    }

    pub(super) fn stop(&mut self, text: u32, cx: &mut Context<Self>) {
        cx.cancel_effect(&text.to_string()).stage();
    }

    pub(super) fn regret(&mut self, text: u32, cx: &mut Context<Self>) {
        self.write(text, 1, cx);
        self.stop(text, cx);
    }

    pub(super) fn said(
        &mut self,
        text: u32,
        words: Vec<Word>,
        cx: &mut Context<Self>,
    ) -> Result<(), String> {
        for word in words {
            cx.append(PAGE, &(text, Said::Word(word))).stage();
        }
        (!misbehaves(20))
            .then_some(())
            .ok_or_else(|| "not now".to_owned())
    }

    pub(super) fn ended(&mut self, text: u32, answer: Result<u64, GaveUp>, cx: &mut Context<Self>) {
        assert!(
            answer.as_ref().err().is_none_or(GaveUp::is_cancelled),
            "{answer:?}"
        );
        self.0 -= 1;
        cx.append(PAGE, &(text, answer.map_or(Said::Cancelled, Said::End)))
            .stage();
    }

    pub(super) fn open_texts(&self) -> u32 {
        self.0
    }

    pub(super) fn put(&mut self, number: u64, cx: &mut Context<Self>) {
        cx.put(PAGE, &number, &(0, Said::Cancelled)).stage();
    }

    pub(super) fn put_and_append(&mut self, number: u64, cx: &mut Context<Self>) {
        self.put(number, cx);
        cx.append(PAGE, &(0, Said::Cancelled)).stage();
    }

    pub(super) fn clear(&mut self, cx: &mut Context<Self>) {
        cx.forget().stage();
    }

    pub(super) fn leave(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }

    pub(super) fn last(&self, cx: &mut Context<Self>) -> u64 {
        cx.last_number(PAGE)
    }

    pub(super) async fn page(
        &self,
        after: Position,
        cx: &mut Context<Self>,
    ) -> Events<(u32, Said)> {
        cx.events(PAGE, after, cx.last_number(PAGE)).await
    }
}

fn misbehaves(one_in: u64) -> bool {
    MISBEHAVES.get() && random_below(one_in) == 0
}

async fn model(words: u64, progress: Progress<Word>) -> Result<u64, EffectError> {
    ATTEMPTS.set(ATTEMPTS.get() + 1);
    let mut after = progress.saved().last().map_or(0, |it| it.own);
    for _ in progress.saved().len() as u64..words {
        sleep(if misbehaves(150) { 2 * SECOND } else { 20 * MS }).await;
        if misbehaves(100) {
            return Err(EffectError::transient("the model has failed"));
        }
        let own = random_below(u64::MAX);
        progress.send(Word { after, own }).await?;
        WORDS_SENT.set(WORDS_SENT.get() + 1);
        after = own;
    }
    Ok(words)
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(WRITERS, |_| Writer::spec().stop_after_idle(SECOND))
        .streaming_effect(WRITE, |_, words, progress| model(words, progress))
}

/// Waits for the end of all texts of a writer, and returns the words and the end of each.
async fn read(node: &TestNode, key: &str) -> Result<Vec<(u64, Said)>, SimulationError> {
    read_from(node, &node.keyed(WRITERS).get(key)).await
}

async fn read_from(
    node: &TestNode,
    writer: &ActorRef<Writer>,
) -> Result<Vec<(u64, Said)>, SimulationError> {
    let system = node.cluster().system().clone();
    let ended = async {
        while writer.open_texts().await != Ok(0) {
            sleep(SECOND).await;
        }
    };
    timeout(400 * SECOND, ended)
        .await
        .map_err(|_| "a text has not ended")?;
    let mut page = system
        .subscribe(writer, Position::START, |it, at| it.page(at))
        .await?;
    let (mut open, mut ends) = (BTreeMap::new(), Vec::new());
    for _ in 0..writer.last().await? {
        let (_, (text, said)) = page.next().await.ok_or("the page is short")??;
        let (count, last) = open.entry(text).or_insert((0, Some(0)));
        assert!(last.is_some(), "the text {text} goes on after its end");
        if let Said::Word(word) = said {
            assert_eq!(
                Some(word.after),
                *last,
                "a word does not follow the one before"
            );
            (*count, *last) = (*count + 1, Some(word.own));
        } else {
            assert!(
                said == Said::Cancelled || said == Said::End(*count),
                "{count} words before {said:?}"
            );
            ends.push((*count, said));
            *last = None;
        }
    }
    Ok(ends)
}

#[test]
fn a_new_attempt_goes_on_after_the_saved_items() {
    run(interrupted);
}

async fn interrupted() -> Outcome {
    let cluster = one_node(program).await?;
    let node = cluster.node("east", 0);
    node.keyed(WRITERS).get("ann").write(1, 200).await?;
    sleep(SECOND).await;
    // Neither the end of the actor nor the timeout ends an attempt that makes progress.
    node.keyed(WRITERS).get("ann").leave().await?;
    sleep(SECOND).await;
    node.kill().await;
    node.restart().await?;
    assert_eq!(read(node, "ann").await?, [(200, Said::End(200))]);
    assert_eq!(ATTEMPTS.get(), 2);
    assert!(
        WORDS_SENT.get() < 210,
        "{} words were made",
        WORDS_SENT.get()
    );
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_text_that_is_restored_to_its_middle_is_written_to_its_end_again() {
    run(restored);
}

async fn restored() -> Outcome {
    let cluster = one_node(|it| program(it).singleton(AUTHOR, Writer::spec())).await?;
    let node = cluster.node("east", 0);
    let [ann, bob, eve] = ["ann", "bob", "eve"].map(|it| node.keyed(WRITERS).get(it));
    // The restore finds a text that has ended, one that is deleted, and one that is under way.
    let texts = [
        (node.singleton(AUTHOR), 60),
        (ann, 60),
        (bob, 60),
        (eve, 250),
    ];
    for (writer, words) in &texts {
        writer.write(1, *words).await?;
    }
    sleep(300 * MS).await;
    let file = node.config_file().with_file_name("backup.jsonl");
    let file = file.display();
    // A backup of one moment takes longer than the short texts.
    command(node, &format!("backup --any-moment {file}")).await;
    assert_eq!(read(node, "bob").await?, [(60, Said::End(60))]);
    node.keyed(WRITERS).forget("bob").await?;
    let restore = format!("restore {file} --all --replace --prune --any-moment --undo {file}.undo");
    command(node, &restore).await;
    for (writer, words) in texts {
        assert_eq!(read_from(node, &writer).await?, [(words, Said::End(words))]);
    }
    assert_eq!(ATTEMPTS.get(), 8);
    Ok(())
}

#[test]
fn a_cancellation_drops_the_attempt_and_leaves_other_effects_alone() {
    run(async || {
        let cluster = one_node(program).await?;
        let node = cluster.node("east", 0);
        let ann = node.keyed(WRITERS).get("ann");
        ann.regret(0).await?;
        ann.write(1, 10_000).await?;
        ann.write(2, 100).await?;
        sleep(SECOND).await;
        ann.stop(1).await?;
        let ends = read(node, "ann").await?;
        assert!(
            matches!(
                ends[..],
                [
                    (0, Said::Cancelled),
                    (40..=55, Said::Cancelled),
                    (100, Said::End(_))
                ]
            ),
            "{ends:?}"
        );
        sleep(30 * SECOND).await;
        assert!(WORDS_SENT.get() < 160 && ATTEMPTS.get() == 2);
        assert_eq!(problems(node).await, [""; 0]);
        Ok(())
    });
}

#[test]
fn a_table_that_numbers_its_entries_takes_no_new_key_by_hand() {
    run(async || {
        let cluster = one_node(program).await?;
        let writers = cluster.node("east", 0).keyed(WRITERS);
        let (ann, bob) = (writers.get("ann"), writers.get("bob"));
        let is_refused =
            |it: Result<(), CallError>| it.is_err_and(|it| it.to_string().contains("`append`"));
        ann.write(0, 50).await?;
        sleep(200 * MS).await;
        ann.put(1).await?;
        assert!(is_refused(ann.put(1_000).await));
        // The items for a state that has ended do not bring it back.
        ann.clear().await?;
        sleep(5 * SECOND).await;
        assert_eq!(ann.last().await?, 0);

        for number in [1, 5] {
            assert!(is_refused(bob.put_and_append(number).await));
        }
        bob.put(1).await?;
        assert!(is_refused(
            bob.said(0, vec![Word { after: 0, own: 1 }]).await.map(drop)
        ));
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn texts_are_whole_under_all_faults() {
    Simulation::new().seeds(2).run(async || {
        observer::watch_panics();
        let sizes = one_of(&[&[1][..], &[3], &[1, 1, 1], &[2, 1, 1]]);
        let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
        let cluster =
            TestCluster::start_with(&regions, |it| it.set("timings.lease_max", "3s"), program)
                .await?;
        cluster.settle().await?;
        set_distances(&cluster, &REGIONS[..sizes.len()]);
        MISBEHAVES.set(true);
        let (faults, keys) = (cluster.disturb(some_faults()), ["ann", "bob", "eve"]);
        let user = async |key| {
            for text in 0.. {
                let writer = cluster.any_node().await.keyed(WRITERS).get(key);
                drop(writer.write(text, random_below(200)).await);
                pause(4).await;
                match random_below(5) {
                    0 => drop(writer.stop(text).await),
                    1 => drop(writer.leave().await),
                    _ => {}
                }
            }
        };
        drop(timeout(30 * SECOND, join_all(keys.map(user))).await);
        faults.end().await?;
        MISBEHAVES.set(false);
        for key in keys {
            read(cluster.any_node().await, key).await?;
        }
        Ok(observer::check()?)
    });
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_items_that_a_new_attempt_repeats() {
    is_found(ActorMutation::LoadsNoItems, interrupted, "does not follow");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_text_that_a_restore_cuts_short() {
    is_found(ActorMutation::RestoreKeepsStreams, restored, "words before");
}
