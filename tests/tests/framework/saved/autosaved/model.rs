//! Random scripts, with and without an idempotency key, against a model of the manual's rules.

use std::collections::BTreeMap;

use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use quorate::HandlerError;
use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

use super::account::Step::{self, *};
use super::account::{Bank, Notes, SECOND};

#[derive(Clone, Default)]
struct Data {
    cents: u64,
    notes: BTreeMap<u8, String>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Value(u64),
    Error,
    NotSaved,
    Exited,
}

/// One turn as the manual describes it.
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
struct ModelTurn {
    saved: Data,
    now: Data,
    has_staged: bool,
    forgets: bool,
    is_refused: bool,
    has_checkpoint: bool,
    held: Vec<u64>,
    seen: Vec<u64>,
    /// `None` in a turn that is refused, which may see its staged entries or not.
    reads: Vec<Option<Notes>>,
}

impl ModelTurn {
    fn play(&mut self, steps: &[Step]) -> Outcome {
        let mut has_failed = false;
        for step in steps {
            match *step {
                Error => return Outcome::Error,
                Panic => return Outcome::Exited,
                Fail => has_failed = true,
                step => self.take(step),
            }
        }
        if has_failed {
            return Outcome::Exited;
        }
        let is_changed = ![0, self.saved.cents].contains(&self.now.cents);
        if self.is_refused || (self.forgets && is_changed) {
            return Outcome::NotSaved;
        }
        let reply = self.now.cents;
        if self.forgets {
            self.now.cents = 0;
        }
        self.save();
        Outcome::Value(reply)
    }

    fn take(&mut self, step: Step) {
        self.has_staged |= matches!(step, Put(_) | AwaitPut(_) | Remove(_) | Forget);
        match step {
            Add(cents) => self.now.cents += cents,
            Put(key) | AwaitPut(key) => {
                self.now.notes.insert(key, self.now.cents.to_string());
            }
            Remove(key) => drop(self.now.notes.remove(&key)),
            RemoveAll if !self.has_checkpoint => self.now.notes.clear(),
            RemoveAll if self.has_staged || self.is_refused => self.is_refused = true,
            RemoveAll => (self.now.notes, self.saved.notes) = Default::default(),
            Forget => (self.now.notes, self.forgets) = (BTreeMap::new(), true),
            Checkpoint if self.is_refused => {}
            Checkpoint
                if self.forgets && self.now.cents == self.saved.cents && self.now.cents > 0 =>
            {
                self.is_refused = true;
            }
            Checkpoint => {
                self.save();
                self.has_checkpoint = true;
            }
            Cast(number) => self.held.push(number),
            Call(number) => self.seen.extend(self.held.drain(..).chain([number])),
            Read => self
                .reads
                .push((!self.is_refused).then(|| self.now.listed())),
            DropSaving | PutTooMuch => self.is_refused = true,
            _ => unreachable!("no script has {step:?}"),
        }
    }

    fn save(&mut self) {
        self.saved = self.now.clone();
        self.seen.append(&mut self.held);
        (self.has_staged, self.forgets) = (false, false);
    }
}

impl Data {
    fn listed(&self) -> Notes {
        self.notes.clone().into_iter().collect()
    }
}

fn script(random: &mut TestRng) -> Vec<Step> {
    let mut steps: Vec<_> = (0..random.random_range(0..8))
        .map(|_| {
            let (key, number) = (random.random_range(0..8), random.random_range(1..1_000));
            let common = [
                Add(number),
                Put(key),
                AwaitPut(key),
                Remove(key),
                Cast(number),
                Read,
            ];
            let rare = [
                RemoveAll,
                Forget,
                Checkpoint,
                Checkpoint,
                Call(number),
                DropSaving,
            ];
            match random.random_range(0..100) {
                0 => PutTooMuch,
                1..25 => rare[random.random_range(0..rare.len())],
                _ => common[random.random_range(0..common.len())],
            }
        })
        .collect();
    steps.extend([Error, Error, Fail, Panic].get(random.random_range(0..12)));
    steps
}

fn outcome(answer: &Result<Result<u64, HandlerError>, CallError>) -> Option<Outcome> {
    Some(match answer {
        Ok(Ok(cents)) => Outcome::Value(*cents),
        Ok(Err(_)) => Outcome::Error,
        Err(CallError::NotSaved(_)) => Outcome::NotSaved,
        Err(CallError::Exited(_)) => Outcome::Exited,
        Err(_) => return None,
    })
}

#[tokio::test(start_paused = true)]
pub(super) async fn random_turns_do_what_the_manual_says() {
    for seed in 0..40 {
        let (mut random, store) = (
            TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]),
            ScriptedStore::default(),
        );
        let bank = match seed % 2 {
            0 => Bank::with(store.clone(), store.clone()).await,
            _ => Bank::with(store.clone(), store.memory.clone()).await,
        };
        let mut saved = Data::default();
        for number in 0..40 {
            let steps = script(&mut random);
            let mut turn = ModelTurn {
                now: saved.clone(),
                saved,
                ..ModelTurn::default()
            };
            let (expected, place) = (
                turn.play(&steps),
                format!("seed {seed}, {number}: {steps:?}"),
            );
            let is_final = matches!(expected, Outcome::Value(_) | Outcome::Error);
            let once = async || {
                bank.account
                    .play(steps.clone())
                    .once(number.to_string())
                    .await
            };
            if random.random() || !(is_final || turn.has_checkpoint) {
                assert_eq!(outcome(&bank.play(&steps).await), Some(expected), "{place}");
            } else if is_final {
                assert_eq!(outcome(&once().await), Some(expected), "{place}");
                assert_eq!(outcome(&once().await), Some(expected), "repeated, {place}");
            } else {
                assert!(once().await.is_err() && once().await.is_err(), "{place}");
            }
            // Long enough for the supervisor to forget a restart.
            sleep(10 * SECOND).await;
            assert_eq!(bank.seen.take(), turn.seen, "{place}");
            let reads = bank.reads.take();
            assert_eq!(reads.len(), turn.reads.len(), "{place}");
            for (read, expected) in reads.iter().zip(turn.reads) {
                assert!(expected.is_none_or(|it| it == *read), "{read:?}, {place}");
            }
            saved = turn.saved;
            assert_eq!(bank.account.cents().await, Ok(saved.cents), "{place}");
            assert_eq!(bank.account.notes().await, Ok(saved.listed()), "{place}");
        }
        assert_eq!(
            bank.saved().await,
            (saved.cents, saved.listed()),
            "seed {seed}"
        );
    }
}
