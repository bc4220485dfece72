//! Opens data of format 3 that has idempotency keys, and adds more than that format could hold.

use std::path::Path;
use std::sync::Arc;

use quorate::durable::{FileStore, StateStore, StoredState, Storing};
use quorate::host::{RowStore, WallClock};
use quorate_regions::prelude::*;
use tokio::time::timeout;

use crate::common::PATIENCE;
use crate::files::{copy_all, lock};
use crate::stored::format_3::accounts::{ACCOUNTS, Account, SOON};
use crate::stored::format_3::{FileAt, Folder, start, stored_at};

/// The deposits of each stored account.
const DEPOSITS: u64 = 2;
/// More keys than an actor of format 3 takes.
const MANY_KEYS: u64 = 1_010;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stored_keyed_actor_takes_more_than_a_thousand_keys() {
    let (_lock, copy) = (lock("changed"), tempfile::tempdir().expect("a directory"));
    copy_files("changed/n1", &copy.path().join("n1"));
    let (dir, name) = (copy.path().to_owned(), "changed".to_owned());
    let config = Folder { dir, name }.config(1, 1..2);
    let config = config.set("singletons.scoped.scope", "region");
    for known in [0, MANY_KEYS] {
        let joined = timeout(PATIENCE, start(config.clone())).await;
        let node = joined
            .expect("in time")
            .expect("no panic")
            .expect("it joins");
        go_on(node.keyed(ACCOUNTS).get("account-0"), known).await;
        node.leave().await.expect("it leaves");
    }
}

/// The stored keys have expired in the clusters, but the clock of this file stands still.
#[tokio::test]
async fn a_file_keeps_its_stored_keys_among_more_than_a_thousand() {
    let copy = tempfile::tempdir().expect("a directory");
    copy_files("file", copy.path());
    for known in [0, MANY_KEYS] {
        let file = FileStore::new(copy.path().join("account"));
        let store = WithRows(FileAt(file, stored_at() + SOON));
        let (system, spec) = (System::new("stored"), Account::spec("ann".to_owned()));
        let account = system.spawn(spec.store(store)).await.expect("it starts");
        go_on(account.clone(), known).await;

        let first = account.deposit(SOON.as_secs()).once("first");
        assert_eq!(first.await, Ok(Ok(1)));
        let other = account.deposit(0).once("first");
        assert_eq!(other.await, Err(CallError::KeyReused));
        let note = account.note("filled".into()).once("note");
        assert_eq!(note.await, Err(CallError::AlreadyHandled));
        system.shutdown().await.expect("it ends");
    }
}

/// Repeats the keys that an earlier run has added, and adds further ones. A key that is lost, or
/// that runs twice, changes the number of a deposit.
async fn go_on(account: ActorRef<Account>, known: u64) {
    for number in 1..=MANY_KEYS.max(known + 1) {
        let key = format!("{number:0250}");
        let deposit = account.deposit(0).once(&key).timeout(PATIENCE);
        assert_eq!(deposit.await, Ok(Ok(DEPOSITS + number)), "the key {number}");
    }
}

fn copy_files(folder: &str, to: &Path) {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/format_3");
    copy_all(&data.join(folder), to).expect("the data are copied");
}

/// Passes on the rows of the file too. [`FileAt`] alone is a user's own store, which has none.
struct WithRows(FileAt);

impl StateStore for WithRows {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.0.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.0.save(state)
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        self.0.clock()
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        Some(self.0.0.rows().expect("a file has rows"))
    }
}
