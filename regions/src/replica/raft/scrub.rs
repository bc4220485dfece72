//! Reads a replica's files slowly and again and again, to find damage in pages that nobody reads.
//!
//! Such damage would otherwise stay unnoticed until a second disk fails and the data is needed.
//! After a repair, the first pass also verifies the replica's new copy of the data, and then
//! deletes the damaged files that the repair has set aside.

use std::io;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use quorate::host::{CheckedFile, spawn_disk_work};
use tokio::time::sleep;

use crate::mutations::Mutation;
use crate::os::disk::{drop_cached, is_readable_by_all};

use super::super::disk::{
    FILE, LOG_FILE, RECORDS_FILE, Upkeep, Writer, delete_set_aside, has_set_aside,
};
use super::Raft;

/// The bytes that one step reads.
const STEP_BYTES: u64 = 256 << 10;
/// The pause after a step. A pass reads 1 MiB a second, or 84 GiB a day.
const STEP_PAUSE: Duration = Duration::from_millis(250);
/// The pause between two passes.
const PASS_PAUSE: Duration = Duration::from_mins(1);
/// The interval at which the scrub checks that the files are still in the directory.
const NAMES_INTERVAL: Duration = Duration::from_secs(10);

/// The task that scrubs the files of one replica.
pub(in super::super) struct Scrub {
    pub(in super::super) raft: Raft,
    pub(in super::super) writer: Writer,
}

impl Scrub {
    /// Runs until the scrub or any other read finds damage, and then stops openraft.
    pub(in super::super) async fn run(self) {
        tokio::select! {
            () = self.writer.health().damaged() => {}
            () = self.passes() => {}
            () = self.watch_names() => {}
        }
        drop(self.raft.shutdown().await);
    }

    /// Reports a file that was deleted while it is open. The replica keeps running, because the
    /// file may be the only copy of the data, and closing it would destroy it. Also reports files
    /// that all users of the machine can read.
    async fn watch_names(&self) {
        loop {
            sleep(NAMES_INTERVAL).await;
            let records = self.writer.records().clone();
            let has_log_file = self.writer.has_log_file().await.unwrap_or(false);
            let found = spawn_disk_work(move || {
                let open = [
                    Some(FILE),
                    has_log_file.then_some(LOG_FILE),
                    records.checksums().map(|_| RECORDS_FILE),
                ];
                let is_missing =
                    |it: &&str| matches!(records.dir().join(it).try_exists(), Ok(false));
                let missing = open.into_iter().flatten().find(is_missing);
                (missing, is_readable_by_all(records.dir()))
            });
            let (missing, is_exposed) = found.await.unwrap_or_default();
            self.writer.health().set_exposed(is_exposed);
            let problem = missing.map(|file| {
                format!("{file} has left the data directory, so its data ends with this process; if a majority of the region's voters runs without this node, restart the node, and otherwise take a backup now")
            });
            let earlier = self.writer.health().set_missing_file(problem.clone());
            if let Some(problem) = problem.filter(|_| earlier.is_none()) {
                tracing::error!("{problem}");
            }
        }
    }

    async fn passes(&self) {
        self.complete_repair().await;
        loop {
            sleep(PASS_PAUSE).await;
            if !Mutation::NeverScrubs.is_planted() {
                self.pass(STEP_PAUSE).await;
            }
        }
    }

    /// Deletes the files that were set aside, once this replica has a verified copy.
    async fn complete_repair(&self) {
        let dir = || self.writer.records().dir().to_owned();
        if !has_set_aside(&dir()) {
            return;
        }
        if !Mutation::DeletesDamagedFilesEarly.is_planted() {
            while !(self.has_caught_up() && self.pass(Duration::ZERO).await) {
                sleep(STEP_PAUSE).await;
            }
        }
        let dir = dir();
        match spawn_disk_work(move || delete_set_aside(&dir)).await {
            Ok(Ok(())) => tracing::info!(
                "this node has a verified copy of its region again, and has deleted its damaged files"
            ),
            Ok(Err(error)) => {
                tracing::warn!(
                    error = error.to_string(),
                    "this node has a verified copy of its region again, but cannot delete its files *.damaged; delete them, because they may have deleted keys"
                );
            }
            // The runtime shuts down.
            Err(_) => {}
        }
    }

    /// Returns whether this replica has applied the entry that has made it a member again after the
    /// repair. That entry is later than every entry in the damaged files.
    fn has_caught_up(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let members = &metrics.membership_config;
        members.membership().get_node(&metrics.id).is_some()
            && metrics.last_applied >= *members.log_id()
    }

    /// Reads all files. Returns whether they are intact and were not replaced or closed meanwhile.
    async fn pass(&self, pause: Duration) -> bool {
        let records = self.writer.records().clone();
        let passed = async {
            self.read(FILE, self.writer.checksums(), pause).await?;
            self.read_log(pause).await?;
            match spawn_disk_work(move || records.checksums()).await? {
                Some(file) => self.read(RECORDS_FILE, file, pause).await,
                None => Ok(()),
            }
        };
        let is_whole = passed.await.is_ok();
        if is_whole {
            self.writer.health().note_checked();
        }
        is_whole
    }

    async fn read_log(&self, pause: Duration) -> io::Result<()> {
        for slot in 0.. {
            match self.writer.scrub_log(slot).await? {
                Upkeep::Worked => sleep(pause).await,
                Upkeep::Skipped => {}
                Upkeep::Ended => break,
            }
        }
        Ok(())
    }

    async fn read(&self, name: &str, file: CheckedFile, pause: Duration) -> io::Result<()> {
        for start in (0..file.end()).step_by(STEP_BYTES as usize) {
            let (file, path) = (file.clone(), self.writer.records().dir().join(name));
            let read = spawn_disk_work(move || {
                drop_cached(&path, start..start + STEP_BYTES);
                file.scrub(start..start + STEP_BYTES)
            });
            let review = |error: &_| self.writer.health().review(name, error);
            read.await?.inspect_err(review)?;
            sleep(pause).await;
        }
        Ok(())
    }
}
