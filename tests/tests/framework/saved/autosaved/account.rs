//! An autosaved actor whose methods and hooks follow scripts.

use quorate::HandlerError;
use quorate::durable::{StateStore, Table};
use quorate::prelude::*;
use quorate::testing::Log;
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

pub(super) const SECOND: Duration = Duration::from_secs(1);

static NOTES: Table<u8, String> = Table::new("notes");

#[message]
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Step {
    Add(u64),
    /// Stages a note with the present balance.
    Put(u8),
    AwaitPut(u8),
    Remove(u8),
    RemoveAll,
    Forget,
    Checkpoint,
    /// Tells the witness of a number: by a cast, by a call, or from a task.
    Cast(u64),
    Call(u64),
    Spawn(u64),
    /// Answers the port that `wait` has left.
    Answer,
    /// Logs the notes as this turn sees them.
    Read,
    Sleep,
    DropSaving,
    PutTooMuch,
    Stop,
    Error,
    Fail,
    Panic,
}

#[actor]
pub(super) struct Witness(Log<u64>);

#[actor]
impl Witness {
    pub fn see(&mut self, number: u64) {
        self.0.add(number);
    }
}

pub(super) type Verdict = Result<Result<(), u8>, u8>;
pub(super) type Notes = Vec<(u8, String)>;

#[actor]
pub(super) struct Account {
    #[autosaved]
    cents: u64,
    witness: ActorRef<Witness>,
    reads: Log<Notes>,
    waiting: Option<ReplyPort<u64>>,
    of_hooks: Vec<Step>,
}

#[actor]
impl Account {
    #[init]
    fn open(witness: ActorRef<Witness>, reads: Log<Notes>) -> Self {
        Self {
            cents: 0,
            witness,
            reads,
            waiting: None,
            of_hooks: Vec::new(),
        }
    }

    pub async fn play(
        &mut self,
        steps: Vec<Step>,
        cx: &mut Context<Self>,
    ) -> Result<u64, HandlerError> {
        for step in steps {
            match step {
                Step::Add(cents) => self.cents += cents,
                Step::Put(key) => cx.put(NOTES, &key, &self.cents.to_string()).stage(),
                // The method goes on after an error, which must not save half of the turn.
                Step::AwaitPut(key) => drop(cx.put(NOTES, &key, &self.cents.to_string()).await),
                Step::Remove(key) => cx.remove(NOTES, &key).stage(),
                Step::RemoveAll => drop(cx.remove_range(NOTES, ..).await),
                Step::Forget => cx.forget().stage(),
                Step::Checkpoint => drop(cx.save(&self.cents).await),
                Step::Cast(number) => self.witness.see(number).cast()?,
                Step::Call(number) => self.witness.see(number).await?,
                Step::Spawn(number) => {
                    let witness = self.witness.clone();
                    cx.spawn(async move { drop(witness.see(number).await) })
                        .unwrap();
                }
                Step::Answer => self.waiting.take().unwrap().send(self.cents),
                Step::Read => self.reads.add(self.notes(cx).await),
                Step::Sleep => sleep(SECOND).await,
                Step::DropSaving => drop(cx.put(NOTES, &0, &String::new())),
                Step::PutTooMuch => {
                    (0..5).for_each(|key| cx.put(NOTES, &key, &"x".repeat(60_000)).stage());
                }
                Step::Stop => cx.stop(),
                Step::Error => return Err(HandlerError::new(409, "on purpose")),
                Step::Fail => cx.fail("on purpose"),
                Step::Panic => panic!("on purpose"),
            }
        }
        Ok(self.cents)
    }

    /// Adds cents, and refuses by an `Err` within so many `Ok`s.
    pub fn refuse(&mut self, oks: u8) -> Result<Result<Verdict, u8>, u8> {
        self.cents += 1;
        match oks {
            0 => Err(0),
            1 => Ok(Err(1)),
            2 => Ok(Ok(Err(2))),
            3 => Ok(Ok(Ok(Err(3)))),
            _ => Ok(Ok(Ok(Ok(())))),
        }
    }

    pub fn refuse_by_port(&mut self, reply: ReplyPort<Verdict>) {
        self.cents += 1;
        reply.send(Ok(Err(1)));
    }

    pub fn cents(&self) -> u64 {
        self.cents
    }

    /// Reads the notes in all three ways, which must agree.
    pub async fn notes(&self, cx: &mut Context<Self>) -> Notes {
        let notes = cx.range(NOTES, ..).collect().await.unwrap();
        let mut reversed = cx.range(NOTES, ..).rev().collect().await.unwrap();
        reversed.reverse();
        assert_eq!(notes, reversed);
        for key in 0..8 {
            let listed = notes.iter().find(|it| it.0 == key).map(|it| it.1.clone());
            assert_eq!(cx.get(NOTES, &key).await.unwrap(), listed);
        }
        notes
    }

    pub fn wait(&mut self, reply: ReplyPort<u64>) {
        self.waiting = Some(reply);
    }

    /// Answers from a task after a second.
    pub fn answer_later(&self, reply: ReplyPort<u64>, cx: &mut Context<Self>) {
        let task = async {
            sleep(SECOND / 2).await;
            reply.send(7);
        };
        cx.spawn(task).unwrap();
    }

    pub fn refuse_at_port(&mut self, reply: ReplyPort<Result<u64, String>>) {
        self.cents += 1;
        reply.send(Err("on purpose".to_owned()));
    }

    pub fn play_later(&self, steps: Vec<Step>, cx: &mut Context<Self>) {
        cx.remind("later", |me| me.play(steps), SECOND).stage();
    }

    /// Sets the script of the hooks, and starts `#[continued]` if it is asked to.
    pub fn prepare(&mut self, steps: Vec<Step>, goes_on: bool, cx: &mut Context<Self>) {
        self.of_hooks = steps;
        if goes_on {
            cx.go_on();
        }
    }

    #[continued]
    async fn continued(&mut self, cx: &mut Context<Self>) {
        let steps = std::mem::take(&mut self.of_hooks);
        drop(self.play(steps, cx).await);
    }

    #[stopped]
    async fn stopped(&mut self, cx: &mut Context<Self>) {
        let steps = std::mem::take(&mut self.of_hooks);
        drop(self.play(steps, cx).await);
    }
}

pub(super) struct Bank {
    pub(super) system: System,
    pub(super) account: ActorRef<Account>,
    pub(super) store: ScriptedStore,
    pub(super) seen: Log<u64>,
    pub(super) reads: Log<Notes>,
}

impl Bank {
    pub(super) async fn open() -> Self {
        let store = ScriptedStore::default();
        Self::with(store.clone(), store).await
    }

    /// Starts an account with the store `used`, which may be the memory of `store`.
    pub(super) async fn with(store: ScriptedStore, used: impl StateStore) -> Self {
        let (system, seen, reads) = (System::new("bank"), Log::default(), Log::default());
        let witness = system.spawn(ChildSpec::from_value(Witness(seen.clone())));
        let spec = Account::spec(witness.await.unwrap(), reads.clone()).store(used);
        let account = system.spawn(spec).await.unwrap();
        Self {
            system,
            account,
            store,
            seen,
            reads,
        }
    }

    pub(super) async fn play(
        &self,
        steps: &[Step],
    ) -> Result<Result<u64, HandlerError>, CallError> {
        self.account.play(steps.to_vec()).await
    }

    /// Returns the balance and the notes of a new actor that starts from the store.
    pub(super) async fn saved(&self) -> (u64, Notes) {
        self.system.shutdown().await.unwrap();
        let next = Self::with(self.store.clone(), self.store.memory.clone()).await;
        (
            next.account.cents().await.unwrap(),
            next.account.notes().await.unwrap(),
        )
    }
}

pub(super) fn notes(notes: &[(u8, u64)]) -> Notes {
    notes
        .iter()
        .map(|(key, it)| (*key, it.to_string()))
        .collect()
}
