//! The outputs of scripts, and an actor on each node that sees which of them leave their turns.

use std::cell::RefCell;
use std::collections::BTreeSet;

use quorate::StartError;
use quorate::durable::MemoryStore;
use quorate::prelude::*;

use super::model::{Output, Script};
use super::player::Player;
use crate::observer::violate;

static WITNESS: Name<Witness> = Name::new("witness");

thread_local! {
    /// The scripts whose outputs have arrived.
    static SEEN: RefCell<BTreeSet<u32>> = RefCell::default();
    static PORTS: RefCell<Vec<ReplyPort<()>>> = RefCell::default();
}

/// Has a saved state, so that a call of `see` would change it for good.
#[actor]
pub(super) struct Witness(#[autosaved] u32);

#[actor]
impl Witness {
    pub(super) fn see(&mut self, script: u32) {
        self.0 += 1;
        SEEN.with_borrow_mut(|it| it.insert(script));
    }

    pub(super) fn lend(&self, port: ReplyPort<()>) {
        PORTS.with_borrow_mut(|it| it.push(port));
    }

    pub(super) fn count(&self) -> u32 {
        self.0
    }
}

/// A child that reports its script if it lives for a second.
#[actor]
struct Child(u32);

#[actor]
impl Child {
    #[tick(every = "1s")]
    fn tick(&self, cx: &mut Context<Self>) {
        SEEN.with_borrow_mut(|it| it.insert(self.0));
        cx.stop();
    }
}

/// Returns the witness of a system, and starts it if there is none.
pub(super) async fn of(system: &System) -> Result<ActorRef<Witness>, StartError> {
    let spec = Witness::spec().store(MemoryStore::default()).name(WITNESS);
    let started = system.spawn(spec).await;
    started.or_else(|error| system.whereis(WITNESS).ok_or(error))
}

pub(super) fn has_seen(script: Script) -> bool {
    SEEN.with_borrow(|it| it.contains(&script.id))
}

/// Makes the output of a script.
pub(super) async fn tell(witness: &ActorRef<Witness>, script: Script, cx: &mut Context<Player>) {
    let (id, own) = (script.id, witness.clone());
    let see = witness.see(id);
    match script.output {
        Output::None => {}
        Output::Cast => drop(see.cast()),
        Output::CastWhenRoom => drop(see.cast_when_room().await),
        Output::DelayedCast => drop(see.after(Duration::ZERO)),
        Output::Task => drop(cx.spawn(async move { drop(own.see(id).cast()) })),
        Output::Pipe => {
            let work = async move { drop(own.see(id).cast()) };
            let _ = cx.pipe(work, |me, ()| me.echo());
        }
        Output::Forward => see.forward(open_port(own).await),
        Output::Item => {
            let (sender, mut items) = cx.channel(1);
            drop(sender.send(id).await);
            tokio::spawn(async move {
                if let Some(Ok(id)) = items.next().await {
                    SEEN.with_borrow_mut(|it| it.insert(id));
                }
            });
        }
        Output::Child => {
            let spec = Child::spec_with(move || Child(id)).restart(Restart::Temporary);
            drop(cx.system().spawn(spec).await);
        }
        Output::Call => check_refused(&see.await),
        Output::CastAndCall => {
            if see.cast().is_ok() {
                check_refused(&witness.count().await);
            }
        }
    }
}

/// Returns the port of a call that waits for its reply.
async fn open_port(witness: ActorRef<Witness>) -> ReplyPort<()> {
    tokio::spawn(async move { witness.lend().await });
    loop {
        match PORTS.with_borrow_mut(Vec::pop) {
            Some(port) => return port,
            None => tokio::task::yield_now().await,
        }
    }
}

fn check_refused<T>(called: &Result<T, CallError>) {
    if called.is_ok() {
        violate("a call has changed another actor before its turn is saved".to_owned());
    }
}
