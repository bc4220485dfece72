//! Actors that save a part of their state, on one node.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use quorate::StartError;
use quorate::durable::{FileStore, MemoryStore};
use quorate::prelude::*;
use quorate::testing::{self, ActorWatch};
use tests::scripted_store::ScriptedStore;

/// The saved part of [`Invoices`].
#[message]
#[derive(Clone, Debug, Default)]
pub struct Book {
    last: u64,
    /// The orders that have a number.
    orders: BTreeMap<u64, u64>,
}

/// A state that only this module knows.
#[message]
#[derive(Default)]
struct Private(u64);

/// A public actor whose saved type is private.
#[actor]
pub struct Reserved(#[autosaved] Private);

#[actor]
impl Reserved {
    #[init]
    async fn open(#[autosaved] state: Private, cx: &mut Context<Self>) -> Result<Self, SaveError> {
        let state = Private(state.0 + 1);
        cx.save(&state).await?;
        Ok(Self(state))
    }

    /// Returns how often the actor was started.
    pub fn starts(&self) -> u64 {
        self.0.0
    }
}

#[tokio::test]
async fn a_start_can_save_and_fails_if_it_cannot() {
    let system = System::new("test");
    let store = ScriptedStore::default();
    for starts in 1..=2 {
        let spec = Reserved::spec().store(store.clone());
        let actor = system.spawn(spec).await.expect("it starts");
        assert_eq!(actor.starts().await, Ok(starts));
    }
    store.fail_all(Some(SaveError::InDoubt));
    let spec = Reserved::spec().store(store.clone());
    system.spawn(spec).await.expect_err("it cannot save");
}

/// Numbers invoices without gaps and duplicates.
#[actor]
pub struct Invoices {
    #[autosaved]
    book: Book,
    prefix: String,
}

#[actor]
impl Invoices {
    #[init]
    fn open(prefix: String, #[autosaved] book: Book) -> Self {
        Self { book, prefix }
    }

    /// Returns the number of an order's invoice.
    pub fn number(&mut self, order: u64) -> Result<u64, SaveError> {
        if let Some(number) = self.book.orders.get(&order) {
            return Ok(*number);
        }
        self.book.last += 1;
        self.book.orders.insert(order, self.book.last);
        Ok(self.book.last)
    }

    /// Begins to save, and does not wait for the end.
    pub async fn hurry(&mut self, cx: &mut Context<Self>) {
        self.book.last += 100;
        let save = cx.save(&self.book);
        drop(tokio::time::timeout(Duration::ZERO, save).await);
    }

    /// Returns the prefix and the last number.
    pub fn last(&self) -> String {
        format!("{}{}", self.prefix, self.book.last)
    }
}

fn invoices() -> ChildSpec<Invoices> {
    Invoices::spec("A-".to_owned())
}

#[tokio::test]
async fn a_file_with_a_state_of_another_type_starts_no_actor() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("book");
    std::fs::write(&path, [1; 12]).expect("a file is written");
    let system = System::new("test");
    let other = system.spawn(invoices().store(FileStore::new(&path))).await;
    let error = other.expect_err("the type is another one").to_string();
    assert!(error.contains("0101010101010101"), "{error}");
    assert!(error.contains("the saved state was not changed"), "{error}");
}

#[tokio::test]
async fn after_a_failed_save_the_actor_goes_on_from_the_last_saved_state() {
    let system = System::new("test");
    let mut store = ScriptedStore::default();
    store.delay = Duration::from_millis(1);
    let spec = invoices().store(store.clone());
    let invoices = system.spawn(spec.restart(Restart::Temporary)).await;
    let invoices = invoices.expect("it starts");
    assert_eq!(invoices.number(7).await, Ok(Ok(1)));
    store.fail_all(Some(SaveError::InDoubt));
    // More failures than restarts would be allowed, and a call that waits behind each.
    for _ in 0..20 {
        let (failed, waiting) = tokio::join!(async { invoices.number(8).await }, async {
            invoices.last().await
        });
        assert_eq!(failed, Err(CallError::NotSaved(SaveError::InDoubt)));
        assert!(waiting.is_err(), "it has seen the change that is lost");
        assert_eq!(invoices.last().await.as_deref(), Ok("A-1"));
    }
    store.fail_all(None);
    assert_eq!(invoices.number(8).await, Ok(Ok(2)));
}

#[test]
fn a_failed_save_fires_the_monitors_of_its_actor_and_ends_no_incarnation() {
    testing::run(async {
        let store = ScriptedStore::default();
        let spec = invoices().store(store.clone());
        let invoices = System::new("test").spawn(spec).await.expect("it starts");
        let watch = ActorWatch::of(&invoices);
        store.fail_all(Some(SaveError::InDoubt));
        for _ in 0..2 {
            let exited = testing::wait_for(ActorRef::exited(&invoices));
            let (reason, _) = tokio::join!(biased; exited, invoices.number(8));
            assert!(reason.to_string().contains("not saved"), "{reason}");
        }
        assert_eq!(watch.restarts(), 0);
        ActorRef::kill(&invoices);
        assert_eq!(watch.ended().await, ExitReason::Killed);
    });
}

#[tokio::test]
async fn a_save_that_is_dropped_before_its_end_reinitialises_the_actor() {
    let system = System::new("test");
    let store = ScriptedStore::default();
    let invoices = system.spawn(invoices().store(store.clone())).await;
    let invoices = invoices.expect("it starts");
    store.hold();
    invoices.hurry().await.expect_err("it is in doubt");
    store.end_oldest(Err(SaveError::InDoubt)).await;
    assert_eq!(invoices.last().await.as_deref(), Ok("A-0"));
}

#[tokio::test]
async fn an_actor_with_saved_state_does_not_start_without_a_store() {
    let system = System::new("test");
    let error = system.spawn(invoices()).await.expect_err("it has no store");
    assert!(matches!(error, StartError::Failed(_)), "{error:?}");
    assert!(error.to_string().contains("`store`"), "{error}");
}

/// The saved type of the next version of [`Invoices`].
#[message]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Ledger {
    orders: HashMap<u64, Invoice>,
    paid: HashSet<u64>,
    open: BTreeSet<(u64, String)>,
}

/// An entry of the [`Ledger`].
#[message]
#[derive(Clone, Debug, PartialEq)]
pub struct Invoice {
    number: u64,
    notes: Vec<String>,
}

impl From<Book> for Ledger {
    fn from(book: Book) -> Self {
        let invoice = |number| Invoice {
            number,
            notes: vec!["imported".to_owned()],
        };
        let orders = book.orders.into_iter();
        Self {
            orders: orders
                .map(|(order, number)| (order, invoice(number)))
                .collect(),
            paid: HashSet::from([7]),
            open: BTreeSet::from([(8, "due".to_owned())]),
        }
    }
}

impl From<u64> for Ledger {
    fn from(last: u64) -> Self {
        Self::from(Book {
            last,
            orders: BTreeMap::from([(0, last)]),
        })
    }
}

/// The next version of [`Invoices`].
#[actor]
pub struct Accounts(#[autosaved(from = Book, from = u64)] Ledger);

#[actor]
impl Accounts {
    /// Returns the whole ledger.
    pub fn ledger(&self) -> Ledger {
        self.0.clone()
    }

    /// Changes the ledger, so that it is saved.
    pub fn pay(&mut self, order: u64) {
        self.0.paid.insert(order);
    }
}

#[tokio::test]
async fn a_new_version_reads_what_the_versions_before_it_saved() {
    let system = System::new("test");
    let store = MemoryStore::default();
    let old = system.spawn(invoices().store(store.clone())).await;
    let old = old.expect("it starts");
    assert_eq!(old.number(7).await, Ok(Ok(1)));
    assert_eq!(old.number(8).await, Ok(Ok(2)));

    let new = system.spawn(Accounts::spec().store(store.clone())).await;
    let new = new.expect("it starts");
    new.pay(8).await.expect("it is saved");
    let ledger = new.ledger().await.expect("it answers");
    assert_eq!((ledger.orders.len(), ledger.orders[&8].number), (2, 2));

    let again = system.spawn(Accounts::spec().store(store.clone())).await;
    assert_eq!(again.expect("it starts").ledger().await, Ok(ledger));
    let old = system.spawn(invoices().store(store)).await;
    old.expect_err("an old version cannot read a newer state");
}
