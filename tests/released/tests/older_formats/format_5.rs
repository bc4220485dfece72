//! Opens data of format 5 with the present crates: effects, answers, indexes and expiring entries.

use std::cell::RefCell;
use std::ffi::OsString;
use std::fs;
use std::path::Path;

use quorate_regions::cli::{self, Exit};
use quorate_regions::keyed::IndexQuery;
use quorate_regions::prelude::*;
use tempfile::TempDir;
use tokio::time::timeout;

use crate::common::{PATIENCE, becomes};
use crate::files::{copy_all, lock};
use crate::stored::format_5::shops::{BY_SOLD, ODD, Outside, Report, SHOPS, Shop, find};
use crate::stored::format_5::{
    FILE, IDLE, PENDING, RENAMED, SETTLED, WAITING, config, format, join, open_file,
};

#[test]
fn effects_answers_indexes_and_expiring_entries_open() {
    let (_lock, copy) = (lock("format-5"), copy_of_data());
    let (dir, outside) = (copy.path(), Outside::new(copy.path(), Duration::ZERO));
    // The runtime is dropped before the lock, so the next test finds the nodes' addresses free.
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let start = async |number| {
            let node = timeout(PATIENCE, join(dir, number, &outside, |_| {})).await;
            node.expect("it joins in time").expect("it joins")
        };
        // No node without records has asked to join yet, so this format comes from the data.
        let voter = start(0).await;
        becomes(true, async || Some(format(&voter).await? >= 5)).await;
        let thin = start(1).await;

        // No call has started the keyed shops, so their holder must find all that waits.
        retry_effects(dir).await;
        indexes_catch_up(&thin).await;
        queries_find_their_rows(&thin).await;

        for (name, orders) in WAITING.into_iter().chain([(IDLE, SETTLED)]) {
            let report = settled(&find(thin.system(), name), &outside, orders).await;
            answers_have_waited(&report, &outside, orders);
        }
        only_lasting_entries_stay(dir).await;
    });
}

#[tokio::test(start_paused = true)]
async fn a_state_file_opens_with_its_effects_answers_and_expiring_entries() {
    let (copy, (name, orders)) = (copy_of_data(), FILE);
    let outside = Outside::new(copy.path(), Duration::ZERO);
    let (system, shop) = open_file(copy.path(), &outside).await.expect("it starts");
    // Virtual time skips the pause of the stored effects, which lasts up to a minute. Reminders
    // and entries of a `FileStore` follow the machine's clock, so the rest needs real time.
    tokio::time::sleep(Duration::from_mins(2)).await;
    tokio::time::resume();
    answers_have_waited(&settled(&shop, &outside, orders).await, &outside, orders);

    // The feed would ignore a further item whose sequence number is not above the stored ones.
    assert_eq!(shop.sell(name.into(), orders + 1).await, Ok(Ok(orders + 1)));
    settled(&shop, &outside, orders + 1).await;
    system.terminate(&shop).await;
}

#[tokio::test]
async fn the_checksum_of_a_state_file_shows_a_changed_bit() {
    let copy = copy_of_data();
    let path = copy.path().join(FILE.0);
    let mut bytes = fs::read(&path).expect("the file can be read");
    // The checksum has the four bytes before the last mark. The state itself stays readable.
    let mark = bytes.len() - 8;
    assert!(bytes[mark..].starts_with(b"\xffQsum"));
    bytes[mark - 1] ^= 1;
    fs::write(&path, &bytes).expect("the file can be written");

    let opened = open_file(copy.path(), &Outside::new(copy.path(), Duration::ZERO)).await;
    assert!(opened.is_err());
    assert_eq!(fs::read(&path).expect("the file stays"), bytes);
}

/// Waits until exactly so many orders of a shop are settled, and returns its data.
async fn settled(shop: &ActorRef<Shop>, outside: &Outside, orders: u64) -> Report {
    let last = RefCell::new(None);
    becomes(true, async || {
        let report = shop.report().await.ok()?.ok()?;
        Some(outside.is_settled(last.borrow_mut().insert(report), orders))
    })
    .await;
    let report = last.take().expect("the shop has answered");
    assert_eq!((report.books.sold, report.books.answered), (orders, orders));
    report
}

/// Checks that each stored answer has kept the count of its failures, and that its effect has not
/// run again. Each third payment had no answer yet.
fn answers_have_waited(report: &Report, outside: &Outside, orders: u64) {
    let name = &report.books.name;
    let attempts = outside.journal(name, "pay");
    for number in (SETTLED + 1..=orders).filter(|it| it % 3 != 0) {
        let own = Vec::from_iter(attempts.iter().filter(|it| it.0 == number));
        assert_eq!(own.len(), 1, "the payments of the order {number} of {name}");
        let answer = report.answers.iter().find(|it| it.key == own[0].1);
        assert!(answer.is_some_and(|it| it.attempt > 1), "{answer:?}");
    }
}

/// Ends the pauses of the stored effects, which would last up to a minute.
async fn retry_effects(dir: &Path) {
    for name in ["shops", "stall-0"] {
        becomes(true, async || {
            let listed = quorate(dir, &["messages", name, "--retry"]).await?;
            Some(listed.contains("messages: 0;"))
        })
        .await;
    }
}

/// Waits until the indexes show all answers, and the change that was pending.
async fn indexes_catch_up(node: &Cluster) {
    let keyed = [
        ("busy", 0),
        (IDLE, SETTLED),
        (PENDING, SETTLED),
        WAITING[0],
        WAITING[1],
    ];
    let rows = keyed.map(|(name, orders)| (name.to_owned(), orders, orders));
    becomes(rows.to_vec(), async || {
        let rows = node.keyed(SHOPS).index(BY_SOLD).await.ok()?.into_iter();
        Some(rows.map(|it| (it.actor, it.key, it.value)).collect())
    })
    .await;

    // The stored rows of the renamed shop have the letters of its key, and must be replaced.
    let letters = |name: &str, key: &str| {
        Vec::from_iter(name.chars().map(|it| (it.to_string(), key.to_owned())))
    };
    let mut rows = [letters(IDLE, IDLE), letters(RENAMED, PENDING)].concat();
    rows.sort();
    becomes(rows, async || {
        let rows = node.keyed(SHOPS).index(ODD).await.ok()?;
        Some(rows.into_iter().map(|it| (it.key, it.actor)).collect())
    })
    .await;
}

async fn queries_find_their_rows(node: &Cluster) {
    let by_sold = || node.keyed(SHOPS).index(BY_SOLD);
    let finds = async |query: &dyn Fn() -> IndexQuery<u64, u64>, actors: &[&str]| {
        let found = async || Some(query().await.ok()?.into_iter().map(|it| it.actor).collect());
        becomes(
            Vec::from_iter(actors.iter().map(ToString::to_string)),
            found,
        )
        .await;
    };
    finds(&|| by_sold().get(&SETTLED), &[IDLE, PENDING]).await;
    finds(&|| by_sold().range(4..).rev(), &["large", "small"]).await;
    finds(&|| by_sold().after(&SETTLED, IDLE).limit(1), &[PENDING]).await;
}

/// Waits until the stored reminders have removed the expired entries, in a record and in rows.
async fn only_lasting_entries_stay(dir: &Path) {
    let offer = "0".repeat(100);
    let parts = [
        "Payed",
        "quorate.expiry.answers",
        &offer,
        "quorate.expiry.offers",
    ];
    for key in [IDLE, "large"] {
        becomes([true, true, false, false], async || {
            let state = quorate(dir, &["state", "shops", key]).await?;
            Some(parts.map(|it| state.contains(it)))
        })
        .await;
    }
}

/// Runs the command against the stored cluster, and returns its output if it has succeeded.
async fn quorate(dir: &Path, arguments: &[&str]) -> Option<String> {
    let file = dir.join("regions.toml");
    fs::write(&file, config(dir, 0).to_string()).expect("a file");
    let command = ["quorate", "--config", file.to_str()?];
    let command = command.iter().chain(arguments).map(OsString::from);
    let mut output = Vec::new();
    let exit = cli::run(command, &mut output, false).await;
    (exit == Exit::Well).then(|| String::from_utf8_lossy(&output).into_owned())
}

fn copy_of_data() -> TempDir {
    let copy = TempDir::new().expect("a directory");
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/format_5");
    copy_all(&data, copy.path()).expect("the data are copied");
    copy
}
