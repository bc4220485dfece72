//! [`StartNotes`]: finds the singleton or child whose start has crashed this node's process, and
//! delays its next start. The delay grows with each further crash.
//!
//! A *step* is a stretch of an actor's start that runs without yielding. While a thread runs a
//! step, a file in the data directory has a *note* that identifies the start. The file is never
//! synced, because the kernel keeps what a crashed process has written. The next process finds the
//! notes of the steps that ran at the crash, at most one for each thread. It treats those starts as
//! *suspects*.
//!
//! Each node counts the crashes for itself, because a count that is stored in the regions would add
//! a round trip to each fail-over.
//!
//! ```text
//!   free --- a step begins ---> running --- the process dies ---> suspect
//!    ^                             |                                 |
//!    +------- the step ends -------+                                 |
//!    +------- the suspected start runs again ------------------------+
//! ```
//!
//! The diagram shows the states of one slot of the file, which has room for one note. When a
//! suspect starts again, its slot is freed, and its count of crashes moves into the notes of its
//! new steps.
//!
//! If a process ends while no step runs, the next process forgets all suspects. So a corrected
//! program starts at once.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::{Arc, MutexGuard, OnceLock};
use std::time::Duration;

use quorate::host::{Mutex, StartWatch, pause_after_death, private_file};
use tokio::time::Instant;

use crate::id::hash;

const FILE: &str = "starts";
/// The number of slots for notes in the file. A step that finds no free slot runs without a note.
const SLOTS: usize = 1_024;
/// The most suspects, so that slots stay free for running steps.
const SUSPECTS_MAX: usize = SLOTS / 2;
/// When this process has run for this long, it forgets the suspects that it has not started again.
const SUSPECT_LIFETIME: Duration = Duration::from_hours(2);

/// The notes of one node.
pub(crate) struct StartNotes {
    /// `None` if the file cannot be written.
    file: Option<File>,
    opened: Instant,
    table: Mutex<Table>,
}

struct Table {
    free: Vec<usize>,
    /// For each suspect, by its id: its slot in the file, and its number of crashes in a row.
    suspects: BTreeMap<u64, (usize, u32)>,
    /// A sentence for the status about each start that is being delayed. The future of the delay
    /// has a clone of the sentence, and the entry is removed once that clone is dropped.
    waiting: Vec<Arc<str>>,
}

/// One slot of the file.
#[derive(Clone, Copy, Default)]
struct Note {
    /// The hash of the name and the key. It is a hash so that the file does not keep the text of a
    /// key that has been deleted.
    id: u64,
    /// The number of crashes in a row. For a running step, it already includes the crash that the
    /// step may cause. It is 0 in a free slot.
    deaths: u32,
    is_running: bool,
}

/// The starts of one singleton or child under one lease.
pub(crate) struct NotedStart {
    notes: Arc<StartNotes>,
    id: u64,
    /// The crashes that earlier processes have counted. The first step takes this number out of the
    /// table of suspects.
    deaths: OnceLock<u32>,
}

impl StartNotes {
    /// Reads the notes of the last process. The caller has locked the directory. This call blocks.
    pub(crate) fn open(dir: &Path) -> Self {
        let mut notes = read(dir);
        if !notes.iter().any(|it| it.is_running) {
            notes.clear();
        }
        notes.sort_by_key(|it| !it.is_running);
        notes.truncate(SUSPECTS_MAX);
        let suspects = notes.iter().enumerate();
        let table = Table {
            free: (notes.len()..SLOTS).collect(),
            suspects: suspects.map(|(at, it)| (it.id, (at, it.deaths))).collect(),
            waiting: Vec::new(),
        };
        let file = create(dir, &notes).inspect_err(|error| {
            tracing::warn!(error = error.to_string(), "cannot write the file `{FILE}` in the data directory; a start that takes this process down will be repeated without a pause");
        });
        Self {
            file: file.ok(),
            opened: Instant::now(),
            table: Mutex::new(table),
        }
    }

    /// Returns whether the last process in this directory crashed during a start. This call blocks.
    pub(crate) fn has_died_in_start(dir: &Path) -> bool {
        read(dir).iter().any(|it| it.is_running)
    }

    /// Returns a sentence for each start that waits for the end of its pause.
    pub(crate) fn problems(&self) -> Vec<String> {
        let table = self.table();
        table.waiting.iter().map(ToString::to_string).collect()
    }

    /// Returns the `StartWatch` that writes the notes for the starts of a singleton, or of the
    /// child `key`.
    pub(crate) fn watch(self: &Arc<Self>, name: &str, key: Option<&str>) -> Arc<NotedStart> {
        Arc::new(NotedStart {
            notes: Arc::clone(self),
            id: id_of(name, key),
            deaths: OnceLock::new(),
        })
    }

    /// Returns a future that waits out the delay of a start, or `None` if the start is not a
    /// suspect. The status reports the delay as a problem until the future is dropped.
    pub(crate) fn pause(
        &self,
        name: &str,
        key: Option<&str>,
    ) -> Option<impl Future<Output = ()> + use<>> {
        let (_, deaths) = *self.table().suspects.get(&id_of(name, key))?;
        let pause = pause_after_death(deaths - 1);
        let hidden = key.filter(|_| quorate::host::hides_keys_of(name));
        let child = key
            .xor(hidden)
            .map_or_else(String::new, |key| format!(" (child {key:?})"));
        let problem: Arc<str> = Arc::from(format!(
            "{name}{child} was starting when this node's process died (deaths in a row: {deaths}), and waits {} s before it starts again; \
             if this repeats, correct its `#[init]`, `#[continued]` or `#[tick]`; a restart of the node ends the wait",
            pause.as_secs()
        ));
        tracing::warn!(child = hidden, "{problem}");
        self.table().waiting.push(Arc::clone(&problem));
        Some(async move {
            tokio::time::sleep(pause).await;
            drop(problem);
        })
    }

    /// Returns the table without its outdated entries.
    fn table(&self) -> MutexGuard<'_, Table> {
        let mut table = self.table.lock();
        table.waiting.retain(|it| Arc::strong_count(it) > 1);
        while self.opened.elapsed() > SUSPECT_LIFETIME
            && let Some((_, (slot, _))) = table.suspects.pop_first()
        {
            self.write(slot, Note::default());
        }
        table
    }

    fn write(&self, slot: usize, note: Note) {
        if let Some(file) = &self.file {
            // The write needs no new disk space, because the file already has all slots. An error
            // is ignored here, because the node's store reports a failing disk.
            drop(file.write_all_at(&note.encode(), (slot * Note::BYTES) as u64));
        }
    }

    fn free(&self, slot: usize) {
        self.write(slot, Note::default());
        self.table().free.push(slot);
    }
}

impl StartWatch for NotedStart {
    fn run(&self, step: &mut dyn FnMut()) {
        /// Frees the slot when the step ends, even by a panic, because a panic does not crash the
        /// process.
        struct Running<'a>(&'a StartNotes, usize);

        impl Drop for Running<'_> {
            fn drop(&mut self) {
                self.0.free(self.1);
            }
        }

        // Take the start out of the suspects. From now on, its count survives only if the process
        // crashes during one of its steps. So an innocent start that merely ran at the same time as
        // the crashing start is delayed only once.
        let deaths = self.deaths.get_or_init(|| {
            let suspect = self.notes.table().suspects.remove(&self.id);
            suspect.map_or(0, |(slot, deaths)| {
                self.notes.free(slot);
                deaths
            })
        });
        let slot = self.notes.table().free.pop();
        let _running = slot.map(|slot| {
            let note = Note {
                id: self.id,
                deaths: deaths.saturating_add(1),
                is_running: true,
            };
            self.notes.write(slot, note);
            Running(&self.notes, slot)
        });
        step();
    }
}

impl Note {
    const BYTES: usize = 16;

    fn encode(self) -> [u8; Self::BYTES] {
        let (deaths, is_running) = (u128::from(self.deaths), u128::from(self.is_running));
        (u128::from(self.id) | deaths << 64 | is_running << 96).to_le_bytes()
    }

    fn decode(bytes: [u8; Self::BYTES]) -> Self {
        let bits = u128::from_le_bytes(bytes);
        Self {
            id: bits as u64,
            deaths: (bits >> 64) as u32,
            is_running: bits >> 96 == 1,
        }
    }
}

fn id_of(name: &str, key: Option<&str>) -> u64 {
    hash(&[name, "\0", key.unwrap_or_default()])
}

/// Returns the notes in the slots that are not free.
fn read(dir: &Path) -> Vec<Note> {
    let bytes = fs::read(dir.join(FILE)).unwrap_or_default();
    let notes = bytes.as_chunks().0.iter().copied().map(Note::decode);
    notes.filter(|it| it.deaths > 0).collect()
}

/// Writes all slots, with these suspects first, so that later writes need no room on the disk.
fn create(dir: &Path, suspects: &[Note]) -> io::Result<File> {
    let suspect = |note: &Note| Note {
        is_running: false,
        ..*note
    };
    let mut bytes: Vec<u8> = suspects
        .iter()
        .map(suspect)
        .flat_map(Note::encode)
        .collect();
    bytes.resize(SLOTS * Note::BYTES, 0);
    let file = private_file().open(dir.join(FILE))?;
    file.write_all_at(&bytes, 0)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a step of each child, nested so that all run at once, and simulates a crash in the
    /// innermost step. Returns the notes as the next process reads them.
    fn die_in(notes: &Arc<StartNotes>, dir: &Path, children: &[&str]) -> Arc<StartNotes> {
        let Some((child, others)) = children.split_first() else {
            return Arc::new(StartNotes::open(dir));
        };
        let (mut next, mut file) = (None, Vec::new());
        notes.watch("jobs", Some(child)).run(&mut || {
            next = Some(die_in(notes, dir, others));
            file = fs::read(dir.join(FILE)).expect("the file");
        });
        // A dead process does not free its slot.
        fs::write(dir.join(FILE), file).expect("the file");
        next.expect("the step has run")
    }

    fn deaths(notes: &StartNotes, child: &str) -> u32 {
        let suspect = notes
            .table()
            .suspects
            .get(&id_of("jobs", Some(child)))
            .copied();
        suspect.map_or(0, |(_, deaths)| deaths)
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_start_that_dies_again_keeps_its_count() {
        let dir = tempfile::tempdir().expect("a directory");
        let notes = Arc::new(StartNotes::open(dir.path()));
        notes.watch("jobs", Some("early")).run(&mut || {});
        let notes = die_in(&notes, dir.path(), &["beside", "waits", "bad"]);
        let children = ["early", "beside", "waits", "bad"];
        assert_eq!(children.map(|it| deaths(&notes, it)), [0, 1, 1, 1]);

        let pause = notes.pause("jobs", Some("beside")).expect("a suspect");
        assert!(notes.problems()[0].contains("jobs (child \"beside\")"));
        pause.await;
        assert!(notes.problems().is_empty());
        notes.watch("jobs", Some("beside")).run(&mut || {});
        let notes = die_in(&notes, dir.path(), &["bad"]);
        assert_eq!(children.map(|it| deaths(&notes, it)), [0, 0, 1, 2]);

        assert_eq!(deaths(&StartNotes::open(dir.path()), "bad"), 0);
        tokio::time::advance(2 * SUSPECT_LIFETIME).await;
        assert_eq!(deaths(&notes, "bad"), 0);
    }
}
