//! Stores the folder `format_2`: `format_2 DIR`. Three regions of one node each are killed.

use std::error::Error;
use std::path::Path;

use quorate::prelude::*;
use quorate_regions::{Cluster, ClusterSupervisor};

#[path = "program.rs"]
pub mod program;

use program::{Feed, Importer};

/// Keyed actors with reminders and lifetimes.
pub static NOTES: Name<Note> = Name::new("notes");
/// A singleton with a reminder.
pub static BOARD: Name<Note> = Name::new("board");
/// Children of a cluster supervisor.
pub static IMPORTERS: Name<ClusterSupervisor<Importer, Feed>> = Name::new("importers");

/// The number of keys `early-N`, which a checkpoint has, and of keys `late-N`, which the log has.
pub const KEYS: u64 = 20;
/// The size of the text of the key `large`.
pub const LARGE_BYTES: usize = 5_000;
/// The saves of the key `busy`. Each is a log entry, and they are enough for a checkpoint.
pub const BUSY_SAVES: u64 = 1_100;
/// The time of reminders and lifetimes that end while the nodes are down.
const SOON: Duration = Duration::from_secs(20);

/// A text.
#[actor]
pub struct Note(#[autosaved] String);

#[actor]
impl Note {
    /// Replaces the text.
    pub fn write(&mut self, text: String) -> Result<(), SaveError> {
        self.0 = text;
        Ok(())
    }

    /// Replaces the text soon.
    pub async fn write_soon(
        &mut self,
        text: String,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.remind("write", |me| me.write(text), SOON).await
    }

    /// Returns the text.
    pub fn text(&mut self) -> String {
        self.0.clone()
    }
}

/// Joins as one of the three nodes.
pub async fn join(dir: std::path::PathBuf, node: usize) -> Cluster {
    let spec = |key: &str| match key {
        "guest" => Note::spec().forget_after(SOON),
        _ => Note::spec().forget_after(Duration::from_hours(24 * 365 * 200)),
    };
    let joined = Cluster::builder(program::config(&dir, 3, node))
        .singleton(BOARD, Note::spec())
        .keyed(NOTES, spec)
        .supervisor(IMPORTERS, |_id, feed| Importer::spec(feed))
        .join()
        .await;
    joined.unwrap_or_else(|error| panic!("{error}"))
}

async fn store(cluster: &Cluster) -> Result<(), Box<dyn Error>> {
    let notes = cluster.keyed(NOTES);
    let write = async |key: &str, text: &str| notes.get(key).write(text.to_owned()).await;
    for key in (0..KEYS)
        .map(|it| format!("early-{it}"))
        .chain(["deleted-early".into(), "deleted-late".into()])
    {
        write(&key, &key).await??;
    }
    write("large", &"x".repeat(LARGE_BYTES)).await??;
    notes.forget("deleted-early").await?;
    let url = "https://feed.example".to_owned();
    let importer = cluster
        .supervisor(IMPORTERS)
        .start("feed", Feed { url })
        .await?;
    importer.import(7).await??;
    for number in 1..=BUSY_SAVES {
        write("busy", &number.to_string()).await??;
    }
    for key in (0..KEYS)
        .map(|it| format!("late-{it}"))
        .chain(["guest".into()])
    {
        write(&key, &key).await??;
    }
    notes.get("reminded").write_soon("rung".into()).await??;
    cluster.singleton(BOARD).write_soon("rung".into()).await??;
    Ok(notes.forget("deleted-late").await?)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let dir = std::env::args().nth(1).ok_or("arguments: DIR")?;
    let mut nodes = tokio::task::JoinSet::new();
    for node in 0..3 {
        nodes.spawn(join(Path::new(&dir).to_owned(), node));
    }
    let nodes = nodes.join_all().await;
    // The shards spread, and get their markers.
    tokio::time::sleep(Duration::from_secs(10)).await;
    store(&nodes[0]).await?;
    let pid = std::process::id().to_string();
    std::process::Command::new("sh")
        .args(["-c", "kill -9 $0", &pid])
        .status()?;
    Ok(())
}
