//! An actor that shows its state in many ways, and a store that takes several writes at once.

use std::sync::{Arc, Mutex};

use quorate::durable::{StateStore, StoredState, Storing};
use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;

pub(super) const LEDGER: Name<Ledger> = Name::new("ledger");

/// The numbers that have left the ledger in any other way than a reply.
pub(super) type Seen = Arc<Mutex<Vec<u64>>>;

#[actor(mailbox = 2)]
pub(super) struct Audit(pub(super) Seen);

#[actor]
impl Audit {
    pub fn note(&mut self, count: u64) -> u64 {
        self.0.lock().unwrap().push(count);
        count
    }

    pub async fn stall(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }
}

/// A way in which a method tells others of its state.
#[message]
#[derive(Clone, Copy, Debug)]
pub(super) enum Way {
    Cast,
    Send,
    Delayed,
    Task,
    Call,
    CastWhenRoom,
}

#[actor]
pub(super) struct Ledger {
    #[autosaved]
    entries: Vec<u8>,
    audit: ActorRef<Audit>,
    seen: Seen,
    watcher: Option<ReplyPort<u64>>,
}

#[actor]
impl Ledger {
    #[init]
    pub(super) fn open(#[autosaved] entries: Vec<u8>, audit: ActorRef<Audit>, seen: Seen) -> Self {
        Self {
            entries,
            audit,
            seen,
            watcher: None,
        }
    }

    pub fn add(&mut self, count: u64) -> u64 {
        self.entries.extend(vec![0; count as usize]);
        if let Some(watcher) = self.watcher.take() {
            watcher.send(self.read());
        }
        assert_ne!(count, 13, "an unlucky entry");
        self.read()
    }

    pub async fn add_and_tell(&mut self, way: Way, cx: &mut Context<Self>) {
        let (count, seen) = (self.add(1), self.seen.clone());
        let (note, see) = (self.audit.note(count), move || {
            Audit(seen.clone()).note(count)
        });
        match way {
            Way::Cast => note.cast().unwrap(),
            Way::Send => ActorRef::send(&self.audit, AuditMessage::Note { count }).unwrap(),
            Way::Delayed => drop(note.after(Duration::ZERO)),
            Way::Task => cx
                .spawn(async move {
                    see();
                })
                .unwrap(),
            Way::Call if cx.save(&self.entries).await.is_ok() => drop(note.await),
            Way::Call => {}
            Way::CastWhenRoom => note.cast_when_room().await.unwrap(),
        }
    }

    pub fn add_and_forward(&mut self, reply: ReplyPort<u64>) {
        self.audit.note(self.read() + 1).forward(reply);
        self.add(1);
    }

    pub fn forward_and_cast(&mut self, reply: ReplyPort<u64>) {
        self.audit.note(1).forward(reply);
        self.audit.note(2).cast().unwrap();
    }

    pub async fn remind(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("report", |me| me.report(), Duration::ZERO).await
    }

    /// Returns the number of casts that were accepted.
    pub fn flood(&self, casts: u64) -> u64 {
        (0..casts)
            .filter(|it| self.audit.note(*it).cast().is_ok())
            .count() as u64
    }

    pub fn flood_itself(&self, casts: u64, cx: &mut Context<Self>) {
        (0..casts).for_each(|_| cx.me().report().cast().unwrap());
    }

    pub fn read(&self) -> u64 {
        self.entries.len() as u64
    }

    pub fn report(&self) {
        self.seen.lock().unwrap().push(self.read());
    }

    /// Reports after a call, which waits until all earlier outputs have left.
    pub async fn report_later(&self, cx: &mut Context<Self>) {
        drop(cx.me().read().timeout(Duration::from_mins(2)).await);
        self.report();
    }

    /// Answers within the next `add`.
    pub fn watch(&mut self, reply: ReplyPort<u64>) {
        self.watcher = Some(reply);
    }

    #[stopped]
    fn stopped(&mut self) {
        self.report();
    }
}

/// Opts in to several writes at once. The scripted store itself keeps the default of `begin_save`,
/// so that the other tests cover that default.
pub(super) struct Overlapping(pub(super) ScriptedStore);

impl StateStore for Overlapping {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.0.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.0.save(state)
    }

    fn begin_save(&self, state: Option<StoredState>) -> Storing<Storing<()>> {
        Box::pin(std::future::ready(Ok(self.save(state))))
    }
}

/// Lets all tasks run until they wait. Virtual time passes only then.
pub(super) async fn settle() {
    tokio::time::sleep(Duration::from_millis(10)).await;
}
