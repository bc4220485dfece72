//! An actor that follows scripts. Each turn also stages its count in a table, which must always
//! agree with the field.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use quorate::durable::Table;
use quorate::prelude::*;

use super::model::{End, Output, Reply, Save, Script, Way};
use super::store::{Connection, LARGE_BYTES};
use super::witness::{self, Witness};
use crate::observer::{self, violate};

static COUNTS: Table<u32, u32> = Table::new("counts");
static NOTES: Table<String, Vec<u8>> = Table::new("notes");
/// The id of a script that misbehaves in each run.
pub(super) const POISON: u32 = u32::MAX;

/// The number of times that each script is counted.
pub(super) type Book = BTreeMap<u32, u32>;
/// `Ok(true)` says that the method has saved.
pub(super) type Played = Result<bool, String>;

thread_local! {
    /// The number of runs of each script, and the first run as it really went.
    pub(super) static RUNS: RefCell<BTreeMap<u32, (u32, Script)>> = RefCell::default();
    /// Makes each script take 50 ms, so that messages wait in the mailboxes.
    pub(super) static IS_SLOW: Cell<bool> = const { Cell::new(false) };
}

/// Makes each panic a violation, except for those of scripts.
pub(crate) fn watch_panics() {
    observer::watch_panics();
    let watch = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if panic.payload_as_str() != Some("scripted") {
            watch(panic);
        }
    }));
}

/// Counts the script and makes its read. Returns the script of this run.
async fn begin(
    book: &mut Book,
    store: &Connection,
    mut script: Script,
    cx: &mut Context<Player>,
) -> Script {
    if IS_SLOW.get() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    *book.entry(script.id).or_default() += 1;
    if script.id != POISON && RUNS.with_borrow(|it| it.contains_key(&script.id)) {
        (script.save, script.reply, script.end) = (Save::Large, Reply::Value, End::None);
        script.output = Output::None;
    } else if script.fails_read {
        store.own.fails_reads.store(true, Relaxed);
        script.fails_read = cx.get(NOTES, "other").await.is_err();
        store.own.fails_reads.store(false, Relaxed);
    }
    RUNS.with_borrow_mut(|it| it.entry(script.id).or_insert((0, script)).0 += 1);
    script
}

async fn end(end: End, cx: &mut Context<Player>) {
    match end {
        End::None => {}
        End::Stop => cx.stop(),
        End::Fail => cx.fail("scripted"),
        End::Panic => panic!("scripted"),
        End::Kill => {
            ActorRef::kill(&cx.me());
            std::future::pending::<()>().await;
        }
    }
}

/// Gives a closure the lifetime that the compiler does not infer.
fn maker<M, F>(make: F) -> F
where
    M: quorate::sending::Method,
    F: FnOnce(&ActorRef<M::Actor>) -> quorate::Request<'_, M>,
{
    make
}

#[actor]
pub(super) struct Player {
    #[autosaved]
    book: Book,
    store: Connection,
    witness: ActorRef<Witness>,
    ports: Vec<ReplyPort<Played>>,
    is_fresh: bool,
}

/// Evaluates `$send` with `$request`, which makes the request for the method of a script.
macro_rules! with_method {
    ($script:ident, |$request:ident| $send:expr) => {
        match $script.reply {
            Reply::Value | Reply::Error => {
                let $request = maker(|to: &ActorRef<Player>| to.play($script));
                $send
            }
            Reply::NestedError => {
                let $request = maker(|to: &ActorRef<Player>| to.play_nested($script));
                $send
            }
            Reply::EarlyExit => {
                let $request = maker(|to: &ActorRef<Player>| to.play_optional($script));
                $send
            }
            Reply::PortValue | Reply::PortError | Reply::OpenPort | Reply::Pipe => {
                let $request = maker(|to: &ActorRef<Player>| to.by_port($script));
                $send
            }
        }
    };
}

#[actor]
impl Player {
    #[init]
    async fn open(store: Connection, cx: &mut Context<Self>) -> Result<Self, quorate::StartError> {
        Ok(Self {
            witness: witness::of(cx.system()).await?,
            book: Book::new(),
            store,
            ports: Vec::new(),
            is_fresh: true,
        })
    }

    pub(super) async fn play(&mut self, script: Script, cx: &mut Context<Self>) -> Played {
        match self.steps(script, cx).await {
            Reply::Error => Err("scripted".to_owned()),
            _ => Ok(true),
        }
    }

    pub(super) async fn play_nested(
        &mut self,
        script: Script,
        cx: &mut Context<Self>,
    ) -> Result<Played, ()> {
        Ok(match self.steps(script, cx).await {
            Reply::NestedError => Err("scripted".to_owned()),
            _ => Ok(true),
        })
    }

    pub(super) async fn play_optional(
        &mut self,
        script: Script,
        cx: &mut Context<Self>,
    ) -> Option<bool> {
        let goes_on = self.steps(script, cx).await != Reply::EarlyExit;
        goes_on.then_some(())?;
        Some(true)
    }

    pub(super) async fn by_port(
        &mut self,
        script: Script,
        port: ReplyPort<Played>,
        cx: &mut Context<Self>,
    ) {
        match self.steps(script, cx).await {
            Reply::PortError => port.send(Err("scripted".to_owned())),
            Reply::OpenPort => self.ports.push(port),
            Reply::Pipe => {
                let wait = tokio::time::sleep(Duration::from_millis(100));
                cx.pipe_reply(wait, port, |me, ()| me.echo()).unwrap();
            }
            _ => port.send(Ok(true)),
        }
        wait_as_a_call(script, cx).await;
    }

    pub(super) fn echo(&self) -> Played {
        Ok(true)
    }

    /// Stages a script as a reminder, or as a durable message.
    pub(super) fn plan(
        &self,
        to: Option<ActorRef<Self>>,
        script: Script,
        cx: &mut Context<Self>,
    ) -> Played {
        let (name, soon) = (script.id.to_string(), Duration::from_millis(50));
        match to {
            Some(to) => with_method!(script, |request| cx.send(request(&to)).stage()),
            None => with_method!(script, |request| cx.remind(&name, request, soon).stage()),
        }
        Ok(false)
    }

    /// Gives the table rows, so that a read needs the store.
    pub(super) fn fill(&mut self, cx: &mut Context<Self>) {
        self.is_fresh = false;
        cx.put(NOTES, "large", &vec![0; 4_200]).stage();
    }

    pub(super) async fn show(&self, cx: &mut Context<Self>) -> (Book, bool) {
        if let Ok(counts) = cx.range(COUNTS, ..).collect().await
            && Book::from_iter(counts) != self.book
        {
            violate("a turn is saved in part".to_owned());
        }
        (self.book.clone(), self.is_fresh)
    }

    async fn steps(&mut self, script: Script, cx: &mut Context<Self>) -> Reply {
        let script = begin(&mut self.book, &self.store, script, cx).await;
        let count = cx.put(COUNTS, &script.id, &self.book[&script.id]);
        if script.id.is_multiple_of(3) {
            drop(count.await);
        } else {
            count.stage();
        }
        witness::tell(&self.witness, script, cx).await;
        wait_as_a_call(script, cx).await;
        if script.loses_write() {
            self.store.own.fails_writes.store(true, Relaxed);
        }
        match script.save {
            Save::None => {}
            Save::Dropped => {
                let had_lease = cx.may_act();
                drop(cx.remove(NOTES, "large"));
                if had_lease && !cx.may_act() {
                    violate("a dropped save costs the lease".to_owned());
                }
            }
            Save::Refused => cx.put(NOTES, &"long".repeat(200), &vec![]).stage(),
            Save::Checkpoint | Save::FailsCheckpoint => drop(cx.save(&self.book).await),
            Save::Large | Save::FailsLarge => cx
                .put(NOTES, &script.id.to_string(), &vec![0; LARGE_BYTES])
                .stage(),
        }
        end(script.end, cx).await;
        script.reply
    }
}

async fn wait_as_a_call(script: Script, cx: &mut Context<Player>) {
    if script.waits {
        // A call to itself fails, but only after it has passed the gate.
        drop(cx.me().echo().await);
    }
}

/// The reply of any method that plays scripts.
trait AnyReply {
    fn played(self) -> Played;
}

impl AnyReply for Played {
    fn played(self) -> Played {
        self
    }
}

impl AnyReply for Result<Played, ()> {
    fn played(self) -> Played {
        self.expect("the error is nested")
    }
}

impl AnyReply for Option<bool> {
    /// A `None` comes only from a turn that has changed nothing since its checkpoint.
    fn played(self) -> Played {
        Ok(true)
    }
}

/// Sends a script in its way. `from` is the sender of a durable message.
pub(super) async fn send(
    from: &ActorRef<Player>,
    to: &ActorRef<Player>,
    script: Script,
) -> Result<Played, CallError> {
    let (key, limit) = (script.id.to_string(), Duration::from_secs(3));
    match script.way {
        Way::Call => with_method!(script, |it| it(to)
            .timeout(limit)
            .await
            .map(AnyReply::played)),
        Way::Once => with_method!(script, |it| it(to)
            .timeout(limit)
            .once(key)
            .await
            .map(AnyReply::played)),
        Way::Reminder => to.plan(None, script).once(key).await,
        Way::Durable => from.plan(Some(to.clone()), script).once(key).await,
        Way::Cast => {
            let accepted = with_method!(script, |it| it(to).cast().map_err(|_| CallError::Gone));
            accepted.map(|()| Ok(false))
        }
    }
}
