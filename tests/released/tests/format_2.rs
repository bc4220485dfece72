//! Opens data of format 2 with the present crates: records, reminders and lifetimes.

use std::fs::{self, File};

use tokio::task::JoinSet;

mod common;
/// The program that stored the data. Its actors read them here.
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../data/format_2.rs"]
mod stored;

use common::{PATIENCE, becomes};
use stored::{BOARD, BUSY_SAVES, IMPORTERS, KEYS, LARGE_BYTES, NOTES};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_reminders_and_lifetimes_of_killed_regions_open() {
    // All data have the same addresses, so their nodes run one after another.
    let lock = File::create(std::env::temp_dir().join("quorate-released-data.lock"));
    let lock = lock.expect("a file can be created");
    lock.lock().expect("the file can be locked");
    let (dir, mut joining) = (tempfile::tempdir().expect("a directory"), JoinSet::new());
    for node in 0..3 {
        let to = dir.path().join(format!("n{node}"));
        fs::create_dir(&to).expect("a directory");
        for file in ["quorate.redb", "records.redb"] {
            let from = format!(
                "{}/data/format_2/n{node}/{file}",
                env!("CARGO_MANIFEST_DIR")
            );
            fs::copy(from, to.join(file)).expect("the data are copied");
        }
        joining.spawn(stored::join(dir.path().to_owned(), node));
    }
    let nodes = tokio::time::timeout(PATIENCE, joining.join_all()).await;
    let nodes = nodes.expect("the nodes join in time");
    let notes = nodes[0].keyed(NOTES);

    // No call starts these actors.
    let saved = async |key| notes.saved::<String>(key).await.ok();
    becomes(Some("rung".to_owned()), async || saved("reminded").await).await;
    becomes(None, async || saved("guest").await).await;
    let board = nodes[0].singleton(BOARD);
    becomes("rung".to_owned(), async || board.text().await.ok()).await;

    let plain = (0..KEYS).flat_map(|it| [format!("early-{it}"), format!("late-{it}")]);
    let mut texts: Vec<_> = plain.map(|key| (key.clone(), key)).collect();
    texts.push(("busy".into(), BUSY_SAVES.to_string()));
    texts.push(("large".into(), "x".repeat(LARGE_BYTES)));
    texts.push(("reminded".into(), "rung".into()));
    texts.sort();
    let all = async || {
        let (mut cursor, mut found) = (notes.keys_after(""), Vec::new());
        while let Some(key) = cursor.next().await.ok()? {
            let text = notes.get(&key).text().await.ok()?;
            found.push((key, text));
        }
        Some(found)
    };
    becomes(texts, all).await;
    let importer = nodes[0].supervisor(IMPORTERS).get("feed");
    let progress = ("https://feed.example".to_owned(), 7);
    becomes(progress, async || importer.progress().await.ok()).await;
}
