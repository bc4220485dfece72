//! An actor that follows scripts, in both forms of a state that is saved by hand.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use quorate::durable::Table;
use quorate::host::Stateful;
use quorate::prelude::*;

use super::model::{End, Promise, Reply, Save, Script, Way};
use super::store::Connection;
use crate::observer::{self, violate};

pub(super) static NOTES: Table<String, Vec<u8>> = Table::new("notes");
/// The id of a script that misbehaves in each run.
pub(super) const POISON: u32 = u32::MAX;

/// The number of times that each script is counted.
pub(super) type Book = BTreeMap<u32, u32>;
/// `Ok(true)` says that the method has saved.
pub(super) type Played = Result<bool, String>;

thread_local! {
    /// The number of runs of each script, and the first run as it really went.
    pub(super) static RUNS: RefCell<BTreeMap<u32, (u32, Script)>> = RefCell::default();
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
pub(super) async fn begin<A: Actor>(
    book: &mut Book,
    store: &Connection,
    mut script: Script,
    cx: &mut Context<A>,
) -> Script {
    *book.entry(script.id).or_default() += 1;
    if script.id != POISON && RUNS.with_borrow(|it| it.contains_key(&script.id)) {
        (script.save, script.reply, script.end) = (Save::WithReply, Reply::Value, End::None);
    } else if script.fails_read {
        store.own.fails_reads.store(true, Relaxed);
        script.fails_read = cx.get(NOTES, "other").await.is_err();
        store.own.fails_reads.store(false, Relaxed);
    }
    RUNS.with_borrow_mut(|it| it.entry(script.id).or_insert((0, script)).0 += 1);
    script
}

pub(super) async fn end<A: Actor>(end: End, cx: &mut Context<A>) {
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

/// Does all steps before the reply. Returns the kind of reply, and whether the method has saved.
async fn steps<A: Stateful<Book>>(
    book: &mut Book,
    store: &Connection,
    script: Script,
    cx: &mut Context<A>,
) -> (Reply, bool) {
    let script = begin(book, store, script, cx).await;
    if matches!(script.save, Save::Fails | Save::FailsWithReply) {
        store.own.fails_writes.store(true, Relaxed);
    }
    let has_saved = match script.save {
        Save::None => false,
        Save::Dropped => {
            let had_lease = cx.may_act();
            drop(cx.save(book).remove(NOTES, "large"));
            if had_lease && !cx.may_act() {
                violate("a dropped save costs the lease".to_owned());
            }
            false
        }
        Save::Refused => cx
            .save(book)
            .put(NOTES, &"long".repeat(200), &vec![])
            .await
            .is_ok(),
        Save::Plain | Save::Fails => cx.save(book).done().await.is_ok(),
        Save::WithReply | Save::FailsWithReply => cx.save_with_reply(book).done().await.is_ok(),
    };
    end(script.end, cx).await;
    (script.reply, has_saved)
}

/// Evaluates `$send` with `$request`, which makes the request for the method of a script.
macro_rules! with_method {
    ($script:ident, |$request:ident| $send:expr) => {
        match (
            matches!($script.reply, Reply::Value | Reply::Error),
            $script.is_pipelined,
        ) {
            (true, false) => with_method!(play, $script, $request, $send),
            (true, true) => with_method!(play_pipelined, $script, $request, $send),
            (false, false) => with_method!(by_port, $script, $request, $send),
            (false, true) => with_method!(by_port_pipelined, $script, $request, $send),
        }
    };
    ($method:ident, $script:ident, $request:ident, $send:expr) => {{
        let $request = maker(|to: &ActorRef<Self>| to.$method($script));
        $send
    }};
}

/// Gives a closure the lifetime that the compiler does not infer.
pub(super) fn maker<
    M: quorate::sending::Method,
    F: FnOnce(&ActorRef<M::Actor>) -> quorate::Request<'_, M>,
>(
    make: F,
) -> F {
    make
}

/// The part of all players that tests use.
pub(super) trait Plays: Stateful<Book> {
    fn promise(script: Script) -> Promise;
    fn with(store: Connection) -> ChildSpec<Self>;
    /// Sends a script in its way. `from` is the sender of a durable message.
    async fn send(
        from: &ActorRef<Self>,
        to: &ActorRef<Self>,
        script: Script,
    ) -> Result<Played, CallError>;
    async fn prepare(player: &ActorRef<Self>) -> bool;
    /// Returns the book in memory, and whether `#[init]` has run since the preparation.
    async fn look(player: &ActorRef<Self>) -> Result<(Book, bool), CallError>;
}

macro_rules! player {
    ($name:ident, $has_field:literal, [$($field:tt)*], [$($saved:tt)*]) => {
        #[actor]
        pub(super) struct $name {
            $($field)*
            book: Book,
            store: Connection,
            ports: Vec<ReplyPort<Played>>,
            is_fresh: bool,
        }

        #[actor]
        impl $name {
            #[init]
            fn open(store: Connection, #[saved] book: $($saved)*) -> Self {
                let book = Option::from(book).unwrap_or_default();
                Self { book, store, ports: Vec::new(), is_fresh: true }
            }

            pub(super) async fn play(&mut self, script: Script, cx: &mut Context<Self>) -> Played {
                match steps(&mut self.book, &self.store, script, cx).await {
                    (Reply::Error, _) => Err("scripted".to_owned()),
                    (_, has_saved) => Ok(has_saved),
                }
            }

            pub(super) async fn by_port(
                &mut self,
                script: Script,
                port: ReplyPort<Played>,
                cx: &mut Context<Self>,
            ) {
                match steps(&mut self.book, &self.store, script, cx).await {
                    (Reply::PortError, _) => port.send(Err("scripted".to_owned())),
                    (Reply::OpenPort, _) => self.ports.push(port),
                    (Reply::Pipe, has_saved) => {
                        let wait = tokio::time::sleep(Duration::from_millis(100));
                        cx.pipe_reply(wait, port, move |me, ()| me.echo(has_saved)).unwrap();
                    }
                    (_, has_saved) => port.send(Ok(has_saved)),
                }
            }

            #[pipelined]
            pub(super) async fn play_pipelined(
                &mut self,
                script: Script,
                cx: &mut Context<Self>,
            ) -> Played {
                self.play(script, cx).await
            }

            #[pipelined]
            pub(super) async fn by_port_pipelined(
                &mut self,
                script: Script,
                port: ReplyPort<Played>,
                cx: &mut Context<Self>,
            ) {
                self.by_port(script, port, cx).await;
            }

            pub(super) fn echo(&self, has_saved: bool) -> Played {
                Ok(has_saved)
            }

            /// Saves a script as a reminder, or as a durable message.
            #[pipelined]
            pub(super) async fn plan(
                &self,
                to: Option<ActorRef<Self>>,
                script: Script,
                cx: &mut Context<Self>,
            ) -> Played {
                let (name, soon) = (script.id.to_string(), Duration::from_millis(50));
                let saving = match to {
                    Some(to) => with_method!(script, |request| cx.send(request(&to))),
                    None => with_method!(script, |request| cx.remind(&name, request, soon)),
                };
                saving.await.map(|()| false).map_err(|it| it.to_string())
            }

            /// Gives the table rows, so that a read needs the store.
            pub(super) async fn fill(&mut self, cx: &mut Context<Self>) -> bool {
                self.is_fresh = false;
                cx.put(NOTES, "large", &vec![0; 4_200]).await.is_ok()
            }

            pub(super) fn show(&self) -> (Book, bool) {
                (self.book.clone(), self.is_fresh)
            }
        }

        impl Plays for $name {
            fn promise(script: Script) -> Promise {
                script.promise($has_field)
            }

            fn with(store: Connection) -> ChildSpec<Self> {
                Self::spec(store)
            }

            async fn send(
                from: &ActorRef<Self>,
                to: &ActorRef<Self>,
                script: Script,
            ) -> Result<Played, CallError> {
                let (key, limit) = (script.id.to_string(), Duration::from_secs(3));
                match script.way {
                    Way::Call => with_method!(script, |it| it(to).timeout(limit).await),
                    Way::Once => with_method!(script, |it| it(to).timeout(limit).once(key).await),
                    Way::Reminder => to.plan(None, script).once(key).await,
                    Way::Durable => from.plan(Some(to.clone()), script).once(key).await,
                    Way::Cast => {
                        with_method!(script, |it| drop(it(to).cast()));
                        Ok(Ok(false))
                    }
                }
            }

            async fn prepare(player: &ActorRef<Self>) -> bool {
                player.fill().await == Ok(true)
            }

            async fn look(player: &ActorRef<Self>) -> Result<(Book, bool), CallError> {
                player.show().await
            }
        }
    };
}

player!(Player, true, [#[saved]], [Book]);
player!(PlayerWithoutField, false, [], [Option<Book>]);
