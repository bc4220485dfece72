//! [`FileStore`]: the store of an actor that always runs on one machine.
//!
//! An operation whose future was dropped may still run. So each operation takes a number when it is
//! called, and changes nothing if a later operation has already begun. The state and the rows are
//! ordered and locked separately, so that a save does not wait for the writes of rows.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock};
use std::time::Duration;

use bytes::Bytes;

use super::file_claim::FileClaim;
use super::row_folder::RowFolder;
use super::{
    RowKey, RowPage, RowRange, RowSpace, RowStore, SpaceId, StateStore, StoreClaim, Storing,
    checksum, save_number,
};
use crate::runtime::lock::Mutex;
use crate::runtime::private_files::private_file;
use crate::storage::{SaveError, StoredState};

/// How often a start tries to claim the file, and the pause between two tries. An actor or a
/// process that has just ended may still have its claim.
const CLAIM_TRIES: usize = 20;
const CLAIM_PAUSE: Duration = Duration::from_millis(100);

/// Keeps a state in a file, for an actor that always runs on this machine. While that actor runs, a
/// second one with the same file fails to start.
///
/// Once the actor's [tables](crate::durable::Table) or [idempotency keys](crate::Request::once)
/// exceed 4 KiB, they are stored in a folder beside the file, with `.rows` at the end of its name.
/// Copy, move and restore the file and the folder only together, and while the actor does not run.
/// If the file is missing beside the folder, or is older than the folder, the start fails and
/// changes nothing. A store reads each file of the folder once, at its first use, to check it.
///
/// All files have checksums. An actor whose state file is damaged does not start, and a read of
/// damaged entries fails.
#[derive(Clone, Debug)]
pub struct FileStore {
    file: Arc<StateFile>,
    is_shared: bool,
}

#[derive(Debug)]
struct StateFile {
    path: PathBuf,
    /// The number of the last load or save that began. Locked while the file is used.
    last: Mutex<u64>,
    /// The [number](save_number) of the last confirmed state. Relaxed ordering is enough, because
    /// no other memory is published through it.
    confirmed: AtomicU64,
    /// The spaces that have a file, or are about to get one.
    spaces: Mutex<BTreeSet<SpaceId>>,
    /// Set at the first use of rows.
    folder: OnceLock<Arc<Mutex<RowFolder>>>,
}

/// The rows of a [`FileStore`].
struct FileRows(Arc<StateFile>);

impl FileStore {
    /// Uses the file at `path`, which need not exist. Its directory must. While a state is saved,
    /// there is a second file with `.new` at the end of its name, and while it is deleted, one with
    /// `.deleted`. An empty file with `.lock` stays.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        let file = Arc::new(StateFile {
            path: path.into(),
            last: Mutex::new(0),
            confirmed: AtomicU64::new(0),
            spaces: Mutex::default(),
            folder: OnceLock::new(),
        });
        Self {
            file,
            is_shared: false,
        }
    }

    /// Declares that each node which may run the actor has the same file at this path, as on a
    /// network volume. A singleton, a keyed actor or the child of a cluster supervisor refuses any
    /// other `FileStore`, because it would start empty after a move.
    #[must_use]
    pub fn shared(mut self) -> Self {
        self.is_shared = true;
        self
    }
}

impl StateStore for FileStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.file.run(|file, number| {
            let mut last = file.last.lock();
            begin(&mut last, number)?;
            // Lists the spaces (sets of rows) before reading the state. Otherwise a space that is
            // newer than the state could be listed, and be wrongly deleted as unused.
            let found = file.find_spaces();
            let mut state = read_file(&file.path)?;
            if state.is_none() {
                file.check_is_unused(&found)?;
            }
            let named = state
                .as_ref()
                .map(StoredState::row_spaces)
                .unwrap_or_default();
            if !found.is_empty() || !named.is_empty() {
                // The last save may have ended before its sync. A loss of power must not bring an
                // earlier state back after rows were written back or deleted for this one (T2).
                sync_directory_of(&file.path)?;
                // Closes the row files, because they may have been restored together with the
                // state.
                file.folder()?.close();
            }
            file.check_age(state.as_mut().and_then(save_number::take), &named)?;
            // A state that does not match the row files may be damaged. Unused files are then
            // deleted only by the next save, and not now.
            let fits = !named.is_empty() && named.iter().all(|it| found.contains(&it.id));
            if state.is_none() || fits {
                file.clean(state.as_ref(), number);
            }
            Ok(state)
        })
    }

    fn save(&self, mut state: Option<StoredState>) -> Storing<()> {
        self.file.run(move |file, number| {
            let mut last = file.last.lock();
            if *last == 0 {
                let written_back =
                    save_number::written_back(&file.rows_path(), file.find_spaces().into_iter());
                file.confirmed.store(written_back, Ordering::Relaxed);
            }
            begin(&mut last, number)?;
            let next = file.confirmed.load(Ordering::Relaxed).saturating_add(1);
            if let Some(state) = &mut state {
                save_number::add(state, next);
            }
            match &state {
                Some(state) => write_file(&file.path, state)?,
                None => file.delete()?,
            }
            file.confirmed.store(next, Ordering::Relaxed);
            file.clean(state.as_ref(), number);
            Ok(())
        })
    }

    fn claim(&self) -> Option<Storing<StoreClaim>> {
        let file = Arc::clone(&self.file);
        Some(Box::pin(async move {
            for _ in 0..CLAIM_TRIES {
                if let Some(claim) = file.run(|it, _| FileClaim::take(&it.path)).await? {
                    return Ok(Box::new(claim) as StoreClaim);
                }
                tokio::time::sleep(CLAIM_PAUSE).await;
            }
            Err(SaveError::Failed(format!(
                "another actor uses the file {}; stop that actor, or give each its own path",
                file.path.display()
            )))
        }))
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        Some(Arc::new(FileRows(Arc::clone(&self.file))))
    }

    fn is_local(&self) -> bool {
        !self.is_shared
    }
}

impl RowStore for FileRows {
    fn create(&self, space: RowSpace) -> Storing<()> {
        self.0.spaces.lock().insert(space.id);
        self.0.run(move |file, number| {
            let mut folder = file.folder()?;
            begin(&mut folder.last, number)?;
            folder.create(space.id)
        })
    }

    fn write(&self, rows: Vec<(RowKey, Option<Bytes>)>) -> Storing<()> {
        self.0.run(move |file, number| {
            let mut spaces = BTreeMap::<_, Vec<_>>::new();
            for ((space, key), value) in rows {
                spaces.entry(space).or_default().push((key, value));
            }
            let mut folder = file.folder()?;
            begin(&mut folder.last, number)?;
            spaces.iter().try_for_each(|(space, rows)| {
                folder.with_file(*space, |it| {
                    save_number::note_written_back(
                        &file.rows_path(),
                        *space,
                        file.confirmed.load(Ordering::Relaxed),
                    );
                    it.write(rows)
                })
            })
        })
    }

    fn get(&self, keys: Vec<RowKey>) -> Storing<Vec<Option<Bytes>>> {
        self.0.run(move |file, _| {
            let (mut folder, mut values) = (file.folder()?, Vec::new());
            for keys in keys.chunk_by(|a, b| a.0 == b.0) {
                values.append(&mut folder.read(keys[0].0, |it| {
                    keys.iter().map(|(_, key)| it.get(key)).collect()
                })?);
            }
            Ok(values)
        })
    }

    fn range(&self, space: SpaceId, range: RowRange) -> Storing<RowPage> {
        self.0
            .run(move |file, _| file.folder()?.read(space, |it| it.range(&range)))
    }
}

impl StateFile {
    /// Runs `work` with its number, on a thread that may block.
    fn run<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self, u64) -> io::Result<T> + Send + 'static,
    ) -> Storing<T> {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        let (file, number) = (Arc::clone(self), NEXT.fetch_add(1, Ordering::Relaxed));
        Box::pin(async move {
            let done = crate::runtime::machine::spawn_disk_work(move || work(&file, number)).await;
            let done = done.unwrap_or_else(|error| Err(io::Error::other(error)));
            done.map_err(|error| SaveError::Failed(error.to_string()))
        })
    }

    fn folder(&self) -> io::Result<MutexGuard<'_, RowFolder>> {
        if let Some(folder) = self.folder.get() {
            return Ok(folder.lock());
        }
        let folder = RowFolder::shared(&self.rows_path())?;
        Ok(self.folder.get_or_init(|| folder).lock())
    }

    fn rows_path(&self) -> PathBuf {
        with_suffix(&self.path, ".rows")
    }

    /// Returns the name that the file has from its deletion until its rows are deleted too.
    fn deleted_path(&self) -> PathBuf {
        with_suffix(&self.path, ".deleted")
    }

    /// Deletes the state. The file is only renamed, so that a load after a crash can tell rows that
    /// await their deletion from rows whose file is lost.
    fn delete(&self) -> io::Result<()> {
        match std::fs::rename(&self.path, self.deleted_path()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => sync_directory_of(&self.path),
        }
    }

    /// Fails if these spaces have rows although the file is missing and was not deleted. A crash
    /// before the first save leaves only empty spaces, because rows follow a confirmed state.
    fn check_is_unused(&self, spaces: &[SpaceId]) -> io::Result<()> {
        if spaces.is_empty() || self.deleted_path().try_exists()? {
            return Ok(());
        }
        let mut folder = self.folder()?;
        if spaces.iter().all(|it| folder.is_empty(*it)) {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "the file {} is missing, but {} has its tables; nothing was changed; put the file \
             back, or delete that folder to begin anew",
            self.path.display(),
            self.rows_path().display()
        )))
    }

    /// Fails if the state with this save number is older than the rows of its spaces. A state from
    /// an earlier release has no number, and is accepted.
    fn check_age(&self, number: Option<u64>, named: &[RowSpace]) -> io::Result<()> {
        let written_back =
            save_number::written_back(&self.rows_path(), named.iter().map(|it| it.id));
        if number.is_some_and(|it| it < written_back) {
            return Err(io::Error::other(format!(
                "the state file is older than the entries in {}; restore both from the same copy, \
                 or delete the `.save` files in that folder to use them as they are",
                self.rows_path().display()
            )));
        }
        self.confirmed
            .store(number.unwrap_or(written_back), Ordering::Relaxed);
        Ok(())
    }

    /// Notes and returns the spaces that have a file.
    fn find_spaces(&self) -> Vec<SpaceId> {
        let found = RowFolder::list(&self.rows_path());
        self.spaces.lock().extend(&found);
        found
    }

    /// Deletes the spaces that a confirmed state does not name (T8). The next save repeats a
    /// deletion that fails.
    fn clean(&self, state: Option<&StoredState>, number: u64) {
        let spaces = self.spaces.lock().clone();
        for space in spaces {
            if !state.is_some_and(|it| it.may_name(space))
                && let Ok(mut folder) = self.folder()
            {
                folder.last = folder.last.max(number);
                if folder.delete(space).is_ok() {
                    self.spaces.lock().remove(&space);
                }
            }
        }
        if state.is_some() || self.spaces.lock().is_empty() {
            drop(remove_file(&self.deleted_path()));
        }
    }
}

impl Drop for StateFile {
    fn drop(&mut self) {
        // Closes the files while the folder is still registered as shared. Otherwise a new store
        // for the same path could find them locked.
        if let Some(folder) = self.folder.get() {
            folder.lock().close();
        }
    }
}

/// Notes that an operation begins, unless a later one has begun before it.
fn begin(last: &mut u64, number: u64) -> io::Result<()> {
    if number < *last {
        return Err(io::Error::other("the actor has gone on without it"));
    }
    *last = number;
    Ok(())
}

fn read_file(path: &Path) -> io::Result<Option<StoredState>> {
    let file = match std::fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file?,
    };
    checksum::decode(&file).map(Some).ok_or_else(|| {
        io::Error::other(format!(
            "the file {} is damaged; restore it from a copy, together with its folder `.rows` if \
             it has one",
            path.display()
        ))
    })
}

/// Replaces the file as a whole. On Unix, the change is on disk afterwards.
fn write_file(path: &Path, state: &StoredState) -> io::Result<()> {
    let new = with_suffix(path, ".new");
    let mut file = private_file().truncate(true).open(&new)?;
    io::Write::write_all(&mut file, &checksum::encode(state))?;
    file.sync_all()?;
    drop(file);
    std::fs::rename(&new, path)?;
    sync_directory_of(path)
}

/// Removes a file, if it exists.
pub(super) fn remove_file(path: &Path) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

pub(super) fn sync_directory_of(path: &Path) -> io::Result<()> {
    if cfg!(windows) {
        // Windows refuses to open a directory as a file, so the directory cannot be synced.
        return Ok(());
    }
    std::fs::File::open(directory_of(path))?.sync_all()
}

pub(super) fn directory_of(path: &Path) -> &Path {
    let directory = path.parent().filter(|path| !path.as_os_str().is_empty());
    directory.unwrap_or(Path::new("."))
}

pub(super) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}
