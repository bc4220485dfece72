//! A scripted actor with attachments, tasks and children, which checks all that it gets from them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, StreamExt as _};
use quorate::ActorId;
use quorate::background::Attachment;
use quorate::prelude::*;
use quorate::testing::random_below;

use super::pause;
use crate::observer::violate;

thread_local! {
    pub(super) static SEEN: RefCell<Seen> = RefCell::default();
}

#[derive(Default)]
pub(super) struct Seen {
    last_number: u64,
    /// A ref to each incarnation of a host. Its position is the number of that incarnation.
    incarnations: Vec<ActorRef<Host>>,
    /// The number of children whose state exists, by their owner.
    pub(super) children: BTreeMap<ActorId, u32>,
    pub(super) items: u64,
    /// The casts of `mark` that were handled.
    pub(super) marks: BTreeSet<u64>,
}

pub(super) fn next_number() -> u64 {
    SEEN.with_borrow_mut(|it| {
        it.last_number += 1;
        it.last_number
    })
}

#[message]
#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Attach,
    Every,
    Cancel,
    Task,
    Child,
    Stall,
    Save,
    Panic,
    Stop,
    Kill,
}

#[actor]
pub(super) struct Host {
    #[autosaved]
    saves: u64,
    incarnation: u64,
    /// The attachments of this state that may still send, each with the number of its items so far.
    feeds: BTreeMap<u64, (Attachment, u64)>,
    children: BTreeSet<ActorId>,
}

#[actor]
impl Host {
    #[init]
    fn new(#[autosaved] saves: u64, cx: &mut Context<Self>) -> Self {
        let me = ActorRef::pin(&cx.me());
        let (incarnation, orphans) = SEEN.with_borrow_mut(|seen| {
            if !seen.incarnations.contains(&me) {
                seen.incarnations.push(me.clone());
            }
            let incarnation = seen.incarnations.iter().position(|it| *it == me);
            (incarnation, seen.children.remove(&ActorRef::id(&me)))
        });
        if orphans.is_some_and(|it| it > 0) {
            violate("a child has outlived its parent".to_owned());
        }
        Self {
            saves,
            incarnation: incarnation.expect("it was added") as u64,
            feeds: BTreeMap::new(),
            children: BTreeSet::new(),
        }
    }

    pub(super) async fn play(&mut self, step: Step, cx: &mut Context<Self>) {
        let (id, me, incarnation) = (next_number(), cx.me(), self.incarnation);
        match step {
            Step::Attach => {
                let is_slow = random_below(2) == 0;
                let items = stream::iter(0..random_below(80)).then(move |it| async move {
                    pause(if is_slow { 20 } else { 0 }).await;
                    it
                });
                let feed = cx.attach(items, move |me, it| me.item(id, it));
                self.feeds.extend(feed.map(|it| (id, (it, 0))));
            }
            Step::Every => {
                let period = Duration::from_millis(20 + random_below(100));
                let feed = cx.every(period, move |me| me.tick(id));
                self.feeds.extend(feed.map(|it| (id, (it, 0))));
            }
            Step::Cancel => {
                if let Some((_, (feed, _))) = self.feeds.pop_first() {
                    feed.cancel();
                }
            }
            Step::Task => _ = cx.spawn(report_to(me, incarnation)),
            Step::Child => {
                let child = cx.spawn_child(Child::spec(me, incarnation)).await;
                self.children.extend(child.map(|it| ActorRef::id(&it)));
            }
            Step::Stall => pause(200).await,
            Step::Save => {
                self.saves += 1;
                pause(20).await;
                drop(cx.save(&self.saves).await);
            }
            Step::Panic => panic!("scripted"),
            Step::Stop => {
                cx.stop();
                pause(50).await;
            }
            Step::Kill => ActorRef::kill(&me),
        }
    }

    pub(super) fn item(&mut self, feed: u64, item: Option<u64>) {
        SEEN.with_borrow_mut(|it| it.items += 1);
        match (self.feeds.get_mut(&feed), item) {
            (None, _) => violate(format!("an item of the old attachment {feed} is handled")),
            (Some((_, next)), Some(item)) if *next == item => *next += 1,
            (Some(_), Some(item)) => violate(format!("item {item} of {feed} is out of order")),
            (Some(_), None) => drop(self.feeds.remove(&feed)),
        }
    }

    pub(super) fn tick(&mut self, feed: u64) {
        if !self.feeds.contains_key(&feed) {
            violate(format!("a tick of the old attachment {feed} is handled"));
        }
    }

    pub(super) fn report(&mut self, incarnation: u64) {
        if incarnation != self.incarnation {
            violate("the message of a dependent has reached a successor".to_owned());
        }
    }

    pub(super) fn mark(&mut self, number: u64) {
        SEEN.with_borrow_mut(|it| it.marks.insert(number));
    }

    #[down]
    fn down(&mut self, down: Down) {
        if !self.children.remove(&down.actor) || down.reason == ExitReason::Gone {
            violate(format!("a false `Down`: {down:?}"));
        }
    }

    #[stopped]
    async fn stopped(&mut self) {
        pause(50).await;
    }
}

async fn report_to(host: ActorRef<Host>, incarnation: u64) {
    for _ in 0..random_below(40) {
        drop(host.report(incarnation).cast());
        drop(host.report(incarnation).await);
        pause(20).await;
    }
}

/// Talks to its parent until its end, which it sometimes brings about itself.
#[actor]
struct Child {
    parent: ActorRef<Host>,
    incarnation: u64,
}

#[actor(local)]
impl Child {
    #[init]
    fn new(parent: ActorRef<Host>, incarnation: u64, cx: &mut Context<Self>) -> Self {
        SEEN.with_borrow_mut(|it| *it.children.entry(ActorRef::id(&parent)).or_default() += 1);
        cx.go_on();
        Self {
            parent,
            incarnation,
        }
    }

    #[continued]
    async fn talk(&mut self, cx: &mut Context<Self>) {
        report_to(self.parent.clone(), self.incarnation).await;
        match random_below(4) {
            0 => cx.stop(),
            1 => cx.fail("scripted"),
            _ => {}
        }
    }

    #[stopped]
    async fn stopped(&mut self) {
        drop(self.parent.report(self.incarnation).await);
        pause(100).await;
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        let _ = SEEN.try_with(|seen| {
            let mut seen = seen.borrow_mut();
            let count = seen.children.get_mut(&ActorRef::id(&self.parent));
            count.map(|it| *it = it.saturating_sub(1))
        });
    }
}
