//! [`RowFolder`]: the folder in which a `FileStore` has one file for each space. All calls block.
//!
//! A file is named `SPACE.redb`, and `SPACE.new` until it is complete. redb opens a file only once,
//! so all stores of this process with the same path share one `RowFolder`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::{fs, io};

use tokio::sync::{Semaphore, SemaphorePermit};

use super::file::{directory_of, remove_file, sync_directory_of};
use super::space_file::{SpaceFile, SpaceRows};
use super::{SpaceId, save_number};
use crate::checked_file::CheckedFile;
use crate::runtime::lock::Mutex;
use crate::runtime::panics;
use crate::runtime::private_files::create_private_dirs;

/// The most files that stay open in this process. Any further one is opened for each use, so that
/// many actors do not use up the file descriptors.
const OPEN_FILES_MAX: usize = 64;

static OPEN_FILES: Semaphore = Semaphore::const_new(OPEN_FILES_MAX);
static FOLDERS: Mutex<BTreeMap<PathBuf, Weak<Mutex<RowFolder>>>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
pub(super) struct RowFolder {
    path: PathBuf,
    open: BTreeMap<SpaceId, (SpaceFile, SemaphorePermit<'static>)>,
    /// The checksums of the files that have passed their check, and have had no error since.
    checked: BTreeMap<SpaceId, CheckedFile>,
    /// The number of the last operation that has begun to change a file.
    pub(super) last: u64,
}

impl RowFolder {
    /// Returns the folder at `path`, which need not exist.
    pub(super) fn shared(path: &Path) -> io::Result<Arc<Mutex<Self>>> {
        let name = path.file_name().unwrap_or_default();
        let path = directory_of(path).canonicalize()?.join(name);
        let mut folders = FOLDERS.lock();
        let known = folders.entry(path.clone()).or_default();
        let new = || Self {
            path,
            open: BTreeMap::new(),
            checked: BTreeMap::new(),
            last: 0,
        };
        let folder = known
            .upgrade()
            .unwrap_or_else(|| Arc::new(Mutex::new(new())));
        *known = Arc::downgrade(&folder);
        Ok(folder)
    }

    /// Returns the spaces that have a file in the folder at `path`, as far as it can be read.
    pub(super) fn list(path: &Path) -> Vec<SpaceId> {
        let files = fs::read_dir(path)
            .into_iter()
            .flatten()
            .map_while(Result::ok);
        let id =
            |file: fs::DirEntry| u128::from_str_radix(file.path().file_stem()?.to_str()?, 16).ok();
        let has_rows = |file: &fs::DirEntry| file.path().extension().is_none_or(|it| it != "save");
        files.filter(has_rows).filter_map(id).map(SpaceId).collect()
    }

    /// Creates the file of a space, unless it exists.
    pub(super) fn create(&self, space: SpaceId) -> io::Result<()> {
        let path = self.path_of(space);
        if !path.try_exists()? {
            create_private_dirs(&self.path)?;
            let new = path.with_extension("new");
            SpaceFile::create(&new).map_err(|error| failed(&new, &error))?;
            fs::rename(new, &path)?;
        }
        sync_directory_of(&path)?;
        sync_directory_of(&self.path)
    }

    /// Runs `work` on the rows of a space. A file that cannot stay open is opened only for reading,
    /// because redb otherwise writes and syncs when it opens and closes the file.
    pub(super) fn read<T>(
        &mut self,
        space: SpaceId,
        work: impl Fn(&SpaceRows) -> Result<T, redb::Error>,
    ) -> io::Result<T> {
        if !self.open.contains_key(&space)
            && OPEN_FILES.available_permits() == 0
            && let Some(checks) = self.checked.get(&space)
        {
            let path = self.path_of(space);
            if let Ok(Ok(done)) = panics::caught(|| SpaceFile::read_closed(&path, checks, &work)) {
                return Ok(done);
            }
            // Falls back to a full check, which repairs a file that was not closed cleanly, and
            // reports any other failure.
            self.checked.remove(&space);
        }
        self.with_file(space, |file| work(&file.rows()?))
    }

    /// Returns whether a space certainly has no row. An unreadable file may have some.
    pub(super) fn is_empty(&mut self, space: SpaceId) -> bool {
        matches!(self.path_of(space).try_exists(), Ok(false))
            || self.read(space, SpaceRows::is_empty).unwrap_or(false)
    }

    /// Runs `work` on the file of a space. A failure closes the file, because redb refuses all
    /// further work after an error of the disk. redb may also panic on a damaged file.
    pub(super) fn with_file<T>(
        &mut self,
        space: SpaceId,
        work: impl FnOnce(&SpaceFile) -> Result<T, redb::Error>,
    ) -> io::Result<T> {
        let path = self.path_of(space);
        let mut checks = self.checked.remove(&space);
        let done = panics::caught(|| {
            let (file, permit) = match self.open.remove(&space) {
                Some((file, permit)) => (file, Some(permit)),
                None => (open(&path, &mut checks)?, OPEN_FILES.try_acquire().ok()),
            };
            let done = work(&file)?;
            self.checked.extend(checks.map(|checks| (space, checks)));
            self.open
                .extend(permit.map(|permit| (space, (file, permit))));
            Ok(done)
        });
        done.unwrap_or_else(|_| Err(io::Error::other("the file is damaged").into()))
            .map_err(|error| failed(&path, &error))
    }

    /// Deletes the files of a space, and also the folder if that is then empty.
    pub(super) fn delete(&mut self, space: SpaceId) -> io::Result<()> {
        self.checked.remove(&space);
        drop(panics::caught(|| drop(self.open.remove(&space))));
        let path = self.path_of(space);
        remove_file(&path.with_extension("new"))?;
        remove_file(&save_number::path_of(&self.path, space))?;
        remove_file(&path)?;
        drop(fs::remove_dir(&self.path));
        Ok(())
    }

    /// Closes all files until their next use.
    pub(super) fn close(&mut self) {
        while let Some(file) = self.open.pop_first() {
            drop(panics::caught(|| drop(file)));
        }
    }

    fn path_of(&self, space: SpaceId) -> PathBuf {
        self.path.join(format!("{space}.redb"))
    }
}

/// Opens a file, using its known checksums. Checks the whole file if there are no checksums, or if
/// they do not match, because the file may have been restored from a copy.
fn open(path: &Path, checks: &mut Option<CheckedFile>) -> Result<SpaceFile, redb::Error> {
    match checks.as_ref().map(|it| SpaceFile::open(path, it)) {
        Some(Ok(file)) => Ok(file),
        _ => SpaceFile::open(path, checks.insert(CheckedFile::default())),
    }
}

fn failed(path: &Path, error: &redb::Error) -> io::Error {
    io::Error::other(format!(
        "the entries in {} cannot be used: {error}",
        path.display()
    ))
}

impl Drop for RowFolder {
    fn drop(&mut self) {
        let mut folders = FOLDERS.lock();
        if folders
            .get(&self.path)
            .is_some_and(|it| it.strong_count() == 0)
        {
            folders.remove(&self.path);
        }
    }
}
