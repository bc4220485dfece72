//! Opens data of format 2 with the present crates: records, reminders and lifetimes.

use std::path::Path;

use tokio::task::JoinSet;

use crate::common::{PATIENCE, becomes};
use crate::files::{copy_all, lock};
use crate::stored::format_2::{
    self as stored, BOARD, BUSY_SAVES, IMPORTERS, KEYS, LARGE_BYTES, NOTES,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_reminders_and_lifetimes_of_killed_regions_open() {
    let _lock = lock("data");
    let (dir, mut joining) = (tempfile::tempdir().expect("a directory"), JoinSet::new());
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/format_2");
    copy_all(&data, dir.path()).expect("the data are copied");
    for node in 0..3 {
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
