//! The player with an `#[autosaved]` field, and the rules of `docs/how-to/saved-state.md` as code.
//!
//! It takes the same scripts as the others, and reads them so:
//!
//! - Each turn also stages its count in a table, which must always agree with the field.
//! - `Plain` and `Fails` are checkpoints. `WithReply` stages a large entry, which may have to wait
//!   for room. So does `FailsWithReply`, whose write at the end of the turn then fails.
//! - `is_pipelined` waits for the gate as a call does: in the middle of the turn, and after a port
//!   has got its answer.

use std::sync::atomic::Ordering::Relaxed;

use quorate::durable::Table;
use quorate::prelude::*;

use super::model::{Answer, End, Next, Promise, Reply, Save, Script, Way};
use super::player::{Book, NOTES, Played, Plays, begin, end};
use super::store::{Connection, LARGE_BYTES};
use crate::observer::violate;

static COUNTS: Table<u32, u32> = Table::new("counts");

#[actor]
pub(super) struct AutosavedPlayer {
    #[autosaved]
    book: Book,
    store: Connection,
    ports: Vec<ReplyPort<Played>>,
    is_fresh: bool,
}

/// Evaluates `$send` with `$request`, which makes the request for the method of a script.
macro_rules! with_method {
    ($script:ident, |$request:ident| $send:expr) => {
        if matches!($script.reply, Reply::Value | Reply::Error) {
            let $request = super::player::maker(|to: &ActorRef<Self>| to.play($script));
            $send
        } else {
            let $request = super::player::maker(|to: &ActorRef<Self>| to.by_port($script));
            $send
        }
    };
}

#[actor]
impl AutosavedPlayer {
    #[init]
    fn open(store: Connection) -> Self {
        Self {
            book: Book::new(),
            store,
            ports: Vec::new(),
            is_fresh: true,
        }
    }

    pub(super) async fn play(&mut self, script: Script, cx: &mut Context<Self>) -> Played {
        match self.steps(script, cx).await {
            Reply::Error => Err("scripted".to_owned()),
            _ => Ok(true),
        }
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
        wait_as_a_call(script, cx).await;
        if script.loses_write() {
            self.store.own.fails_writes.store(true, Relaxed);
        }
        match script.save {
            Save::None => {}
            Save::Dropped => drop(cx.remove(NOTES, "large")),
            Save::Refused => cx.put(NOTES, &"long".repeat(200), &vec![]).stage(),
            Save::Plain | Save::Fails => drop(cx.save(&self.book).await),
            Save::WithReply | Save::FailsWithReply => cx
                .put(NOTES, &script.id.to_string(), &vec![0; LARGE_BYTES])
                .stage(),
        }
        end(script.end, cx).await;
        script.reply
    }
}

async fn wait_as_a_call(script: Script, cx: &mut Context<AutosavedPlayer>) {
    if script.is_pipelined {
        drop(cx.me().echo().cast_when_room().await);
    }
}

impl Script {
    /// Returns whether the turn is undone before its write.
    fn is_undone(self) -> bool {
        self.is_error() || !matches!(self.end, End::None | End::Stop) || self.is_refused()
    }

    fn is_refused(self) -> bool {
        matches!(self.save, Save::Dropped | Save::Refused)
    }

    fn loses_write(self) -> bool {
        self.save == Save::Fails || (self.save == Save::FailsWithReply && !self.is_undone())
    }
}

impl Plays for AutosavedPlayer {
    fn promise(script: Script) -> Promise {
        let is_saved = script.save == Save::Plain || !(script.is_undone() || script.loses_write());
        let is_lost = script.loses_write() || (script.is_refused() && !script.is_error());
        let has_final_error = script.is_error()
            && !(script.fails_read || script.loses_write())
            && matches!(script.end, End::None | End::Stop);
        let runs_again = match script.way {
            Way::Call | Way::Cast => false,
            Way::Once => !is_saved && !has_final_error,
            Way::Reminder | Way::Durable => !is_saved,
        };
        let next = match script.end {
            End::None if script.loses_write() => Next::Reinitialised,
            End::None => Next::GoesOn,
            End::Stop if !is_lost => Next::Stops,
            _ => Next::Fails,
        };
        let is_once = script.way == Way::Once;
        let answer = match (script.end, script.reply) {
            // A `once` call repeats itself after a kill.
            (End::Kill, _) if is_once && is_saved => Answer::Missing,
            (End::Kill, _) if is_once => Answer::Value,
            (End::Kill | End::Panic, _) => Answer::Exited,
            (_, Reply::OpenPort) => Answer::Missing,
            (_, Reply::Pipe) if next != Next::GoesOn || is_lost => Answer::Missing,
            _ if script.loses_write() => Answer::NotSaved,
            (End::Fail, _) if !script.is_error() || (is_once && !is_saved) => Answer::Exited,
            _ if is_lost => Answer::NotSaved,
            _ if script.is_error() => Answer::Error,
            _ => Answer::Value,
        };
        let count = u32::from(is_saved || runs_again);
        Promise {
            is_saved,
            runs_again,
            count,
            next,
            answer,
        }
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
        player.fill().await.is_ok()
    }

    async fn look(player: &ActorRef<Self>) -> Result<(Book, bool), CallError> {
        player.show().await
    }
}
