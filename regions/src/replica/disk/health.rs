//! [`DiskHealth`]: the findings about a replica's files that an operator or a repair needs.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use quorate::host::{DamagedPage, Mutex};
use tokio::sync::watch;

use quorate_protocol::controller::StopCause;

use super::log::DamagedBlock;

const EXPOSED: &str =
    "all users of its machine can read its data; run `chmod -R o=` on its data directory";

/// Damage that a running replica has found in one of its files.
#[derive(Debug, Clone)]
pub(crate) struct Damage {
    /// The file, and the part of it that is damaged.
    pub(crate) what: Arc<str>,
    /// Whether a page has failed its check. If so, a check of the closed files tells whether the
    /// page is still in use. That check cannot find the other kind of damage: a value that was
    /// already wrong when its page was written.
    pub(crate) is_in_page: bool,
}

impl Damage {
    /// Returns the damage as the cause of its replica's stop.
    pub(crate) fn stop_cause(&self) -> StopCause {
        StopCause::Damaged(format!("the data directory is damaged ({})", self.what).into())
    }
}

/// The problems of the files of one open data directory, shared by all their readers and writers.
pub(in super::super) struct DiskHealth {
    /// The first damage that was found. The replica stops as soon as this is set.
    damage: watch::Sender<Option<Damage>>,
    /// The reason why the bytes of deleted keys are not erased in time.
    overdue_erasure: Mutex<Option<String>>,
    /// The message about an open file that has been removed from the directory.
    missing_file: Mutex<Option<String>>,
    /// Whether all users of the machine can read the files.
    is_exposed: AtomicBool,
    /// The time at which the last check of all pages ended.
    checked_at: Mutex<Instant>,
}

impl DiskHealth {
    /// Creates the health of files that were checked just now.
    pub(super) fn new() -> Self {
        Self {
            damage: watch::Sender::default(),
            overdue_erasure: Mutex::default(),
            missing_file: Mutex::default(),
            is_exposed: AtomicBool::new(false),
            checked_at: Mutex::new(Instant::now()),
        }
    }

    /// Records `error`, which an access to `file` has returned, if it shows that the file is
    /// damaged.
    pub(in super::super) fn review(&self, file: &str, error: &io::Error) {
        if error.kind() != io::ErrorKind::InvalidData {
            return;
        }
        self.damage.send_modify(|first| {
            first.get_or_insert_with(|| Damage {
                what: format!("{file}: {error}").into(),
                is_in_page: DamagedPage::has_caused(error) || DamagedBlock::has_caused(error),
            });
        });
    }

    pub(in super::super) fn damage(&self) -> Option<Damage> {
        self.damage.borrow().clone()
    }

    /// Waits until damage is found.
    pub(in super::super) async fn damaged(&self) {
        drop(self.damage.subscribe().wait_for(Option::is_some).await);
    }

    /// Returns a sentence for each problem that does not stop the replica.
    pub(in super::super) fn problems(&self) -> Vec<String> {
        let problems = [&self.missing_file, &self.overdue_erasure].map(|it| it.lock().clone());
        let exposure = (self.is_exposed.load(Ordering::Relaxed)).then(|| EXPOSED.to_owned());
        problems.into_iter().flatten().chain(exposure).collect()
    }

    /// Notes whether all users of the machine can read the files, and logs when that begins.
    pub(in super::super) fn set_exposed(&self, is_exposed: bool) {
        if !self.is_exposed.swap(is_exposed, Ordering::Relaxed) && is_exposed {
            tracing::warn!("{EXPOSED}");
        }
    }

    /// Sets or clears the message about a missing file. Returns the previous message.
    pub(in super::super) fn set_missing_file(&self, problem: Option<String>) -> Option<String> {
        std::mem::replace(&mut self.missing_file.lock(), problem)
    }

    /// Sets or clears the message about an overdue erasure. Returns the previous message.
    pub(in super::super) fn set_overdue_erasure(&self, problem: Option<String>) -> Option<String> {
        std::mem::replace(&mut self.overdue_erasure.lock(), problem)
    }

    /// Returns the time since all pages were last found intact.
    #[cfg(feature = "admin")]
    pub(in super::super) fn unchecked_for(&self) -> std::time::Duration {
        self.checked_at.lock().elapsed()
    }

    pub(in super::super) fn note_checked(&self) {
        *self.checked_at.lock() = Instant::now();
    }
}
