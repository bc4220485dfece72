//! Opens data of format 3 with the present crates, also from the middle of a change of regions.

use std::fs::File;
use std::path::Path;

use quorate::durable::FileStore;
use quorate_regions::cli::Exit;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::joining::JoinError;
use quorate_regions::prelude::*;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::common::{PATIENCE, becomes};
use crate::files::{copy_all, lock};
use crate::stored::format_3::accounts::{ACCOUNTS, Account, Balance, GUEST, LOANS, SOON, TILLS};
use crate::stored::format_3::{
    BOOKMARK, FileAt, Folder, KEYS, LARGE_BYTES, SCOPED, quorate, start, stored_at,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_that_have_changed_their_region_and_their_scope_open() {
    let (folder, _held) = copy_of("changed");
    let removed = timeout(PATIENCE, start(folder.config(0, 0..2))).await;
    let removed = removed.expect("it ends in time").expect("no panic");
    assert!(
        matches!(&removed, Err(JoinError::Removed(_, version)) if version.0 == 3),
        "{removed:?}"
    );

    let global = folder.config(1, 1..2);
    let regional = global.clone().set("singletons.scoped.scope", "region");
    let n1 = joined(start(regional)).await;
    has_everything(&n1, &global).await;
    has_note(&n1.singleton(SCOPED), "regional").await;

    // The state of the former scope is still saved.
    n1.leave().await.expect("it leaves");
    let n1 = joined(start(global.clone())).await;
    succeeds(&global, "set-scope scoped global").await;
    has_note(&n1.singleton(SCOPED), "global").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_addition_of_regions_goes_on_after_all_nodes_were_killed() {
    let (folder, _held) = copy_of("adding");
    // The first node still has its old file, so it knows the others only from its data.
    let n0 = start(folder.config(0, 0..1));
    let [n1, n2] = [1, 2].map(|node| start(folder.config(node, 0..3)));
    let n0 = joined(n0).await;
    has_regions(&n0, 2, &["r0", "r1"]).await;

    let config = folder.config(1, 0..3);
    succeeds(&config, "add-region r1 r2").await;
    let (_n1, n2) = (joined(n1).await, joined(n2).await);
    has_regions(&n2, 3, &["r0", "r1", "r2"]).await;
    // Only the first region had the data, so the others must answer without it.
    n0.leave().await.expect("it leaves");
    has_everything(&n2, &config).await;
    has_note(&n2.singleton(SCOPED), "global").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removal_of_a_region_ends_after_all_nodes_were_killed() {
    let (folder, _held) = copy_of("removing");
    let [n0, n1, n2] = [0, 1, 2].map(|node| start(folder.config(node, 0..3)));
    // The removed node may learn of its end before it has joined.
    let n0 = tokio::spawn(async {
        match n0.await.expect("no panic") {
            Ok(n0) => n0.run().await.expect("it leaves"),
            Err(error) => assert!(matches!(error, JoinError::Removed(..)), "{error}"),
        }
    });
    let (_n1, n2) = (joined(n1).await, joined(n2).await);
    has_regions(&n2, 2, &["r1", "r2"]).await;

    succeeds(&folder.config(1, 0..3), "remove-region r0 --two").await;
    let ended = timeout(PATIENCE, n0).await;
    ended.expect("the removed node ends").expect("no panic");
    has_everything(&n2, &folder.config(2, 1..3)).await;
    has_note(&n2.singleton(SCOPED), "global").await;
}

#[tokio::test]
async fn a_file_opens_with_its_reminders_and_idempotency_keys() {
    let (folder, _held) = copy_of("file");
    let file = FileStore::new(folder.dir.join("account"));
    let spec = Account::spec("ann".to_owned()).store(FileAt(file, stored_at() + SOON));
    let system = System::new("stored");
    let account = system.spawn(spec).await.expect("it starts");

    let first = account.deposit(SOON.as_secs()).once("first");
    assert_eq!(first.timeout(PATIENCE).await, Ok(Ok(1)));
    let other = account.deposit(0).once("first").timeout(PATIENCE);
    assert_eq!(other.await, Err(CallError::KeyReused));
    let note = account.note("filled".into()).once("note").timeout(PATIENCE);
    assert_eq!(note.await, Err(CallError::AlreadyHandled));
    becomes(filled(), async || account.balance().await.ok()).await;
}

/// Returns the state of an account that the program has filled, after its first reminder.
fn filled() -> Balance {
    Balance {
        deposits: 2,
        booked: vec![1],
        note: "filled".to_owned(),
    }
}

/// Looks for all that the program has stored.
async fn has_everything(node: &Cluster, config: &ConfigBuilder) {
    let (keyed, loans) = (node.keyed(ACCOUNTS), node.supervisor(LOANS));
    let mut keys: Vec<_> = (0..KEYS).map(|key| format!("account-{key}")).collect();

    // No call starts these actors: a reminder comes by itself, and so does the end of a lifetime.
    let saved = async |key: &str| keyed.saved::<Balance>(key).await.ok();
    becomes(None, async || saved(GUEST).await).await;
    for key in &keys {
        becomes(Some(filled()), async || saved(key).await).await;
    }
    let record = succeeds(config, "state accounts account-0").await;
    let is_later = |line: &str| line.contains("book-2") && line.contains("2226-");
    assert!(record.lines().any(is_later), "{record}");

    let singles = [node.singleton(TILLS[0]), loans.get("kept")];
    for account in keys.iter().map(|key| keyed.get(key)).chain(singles) {
        makes_no_deposit_twice(&account).await;
        becomes(filled(), async || account.balance().await.ok()).await;
    }
    has_note(&keyed.get("large"), &"x".repeat(LARGE_BYTES)).await;

    keys.push("large".to_owned());
    let listed = async || {
        let (mut cursor, mut found) = (keyed.keys_after(""), Vec::new());
        while let Some(key) = cursor.next().await.ok()? {
            found.push(key);
        }
        Some(found)
    };
    becomes(keys, listed).await;

    let children = async || {
        let children = loans.children().await.ok()?;
        Some(Vec::from_iter(children.into_iter().map(|it| it.id)))
    };
    becomes(vec!["kept".to_owned()], children).await;
    let loan = loans.get("kept");
    becomes("ann".to_owned(), async || loan.owner().await.ok()).await;

    let marked = async || {
        let account = node.singleton(BOOKMARK).account().await.ok()??;
        account.owner().await.ok()
    };
    becomes("account-0".to_owned(), marked).await;
}

/// Repeats the first deposit. Its key gives the first reply for a day; later it is too old.
async fn makes_no_deposit_twice(account: &ActorRef<Account>) {
    let first = account.deposit(SOON.as_secs()).once("first");
    let reply = first.first_attempt(stored_at()).timeout(PATIENCE).await;
    let age = stored_at().elapsed().unwrap_or_default();
    let has_expired = reply == Err(CallError::TooOld) && age > Duration::from_hours(24);
    assert!(reply == Ok(Ok(1)) || has_expired, "{reply:?}");
}

async fn has_note(account: &ActorRef<Account>, note: &str) {
    let found = async || Some(account.balance().await.ok()?.note);
    becomes(note.to_owned(), found).await;
}

async fn has_regions(node: &Cluster, version: u32, regions: &[&str]) {
    let found = async || {
        let status = node.status().await?;
        let names = status.regions.iter().map(|it| it.region.as_str());
        Some((status.config.0, Vec::from_iter(names).join(" ")))
    };
    becomes((version, regions.join(" ")), found).await;
}

/// Repeats a command until it succeeds, and returns its output. Nodes that start may refuse it.
async fn succeeds(config: &ConfigBuilder, command: &str) -> String {
    let succeeded = async {
        loop {
            let mut output = Vec::new();
            let exit = quorate(config, command, &mut output).await;
            let output = String::from_utf8_lossy(&output).into_owned();
            if exit == Exit::Well {
                return output;
            }
            println!("{command}: {exit:?}\n{output}");
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    };
    let succeeded = timeout(PATIENCE, succeeded).await;
    succeeded.expect("the command succeeds in time")
}

async fn joined(node: JoinHandle<Result<Cluster, JoinError>>) -> Cluster {
    let joined = timeout(PATIENCE, node).await.expect("it joins in time");
    joined.expect("no panic").expect("it joins")
}

/// Copies a folder of `format_3`. The second value holds the copy, and the addresses of its nodes.
fn copy_of(name: &str) -> (Folder, (TempDir, File)) {
    let (copy, lock) = (TempDir::new().expect("a directory"), lock(name));
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/format_3");
    copy_all(&data.join(name), copy.path()).expect("the data are copied");
    let (dir, name) = (copy.path().to_owned(), name.to_owned());
    (Folder { dir, name }, (copy, lock))
}
