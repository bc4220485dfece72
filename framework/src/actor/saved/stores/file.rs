//! [`FileStore`]: the store of an actor that always runs on one machine.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::{StateStore, Storing};
use crate::actor::saved::{SaveError, StoredState};
use crate::runtime::sync::{Mutex, lock};

/// Keeps a state in a file, for an actor that always runs on this machine. One actor at a time may
/// use the file.
#[derive(Clone, Debug)]
pub struct FileStore(Arc<StateFile>);

#[derive(Debug)]
struct StateFile {
    path: PathBuf,
    /// The number of the last operation that began. Locked while the file is used: an operation
    /// whose future was dropped may still run.
    last: Mutex<u64>,
    next: AtomicU64,
}

impl FileStore {
    /// Uses the file at `path`, which need not exist. Its directory must. While a state is saved,
    /// there is a second file with `.new` at the end of its name.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(Arc::new(StateFile {
            path: path.into(),
            last: Mutex::new(0),
            next: AtomicU64::new(1),
        }))
    }

    /// Runs `work` on the file, unless a later operation has begun before it.
    fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Storing<T> {
        let file = Arc::clone(&self.0);
        let number = file.next.fetch_add(1, Ordering::Relaxed);
        blocking(move || {
            let mut last = lock(&file.last);
            if number < *last {
                return Err(io::Error::other("the actor has gone on without it"));
            }
            *last = number;
            work(&file.path)
        })
    }
}

impl StateStore for FileStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.run(|path| match std::fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
            Ok(file) => {
                let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the file is damaged");
                let (shape, bytes) = file.split_first_chunk().ok_or_else(damaged)?;
                let (shape, bytes) = (u64::from_le_bytes(*shape), bytes.to_vec());
                Ok(Some(StoredState { shape, bytes }))
            }
        })
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.run(move |path| write_file(path, state.as_ref()))
    }
}

/// Replaces the file as a whole, or removes it. On Unix, the change is on disk afterwards.
fn write_file(path: &Path, state: Option<&StoredState>) -> io::Result<()> {
    if let Some(state) = state {
        let mut new = path.as_os_str().to_owned();
        new.push(".new");
        let mut file = std::fs::File::create(&new)?;
        io::Write::write_all(&mut file, &state.shape.to_le_bytes())?;
        io::Write::write_all(&mut file, &state.bytes)?;
        file.sync_all()?;
        drop(file);
        std::fs::rename(&new, path)?;
    } else if let Err(error) = std::fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(error);
    }
    if cfg!(windows) {
        // Windows refuses to open a directory as a file, so the directory cannot be synced.
        return Ok(());
    }
    let directory = path.parent().filter(|path| !path.as_os_str().is_empty());
    std::fs::File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
}

fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Storing<T> {
    Box::pin(async move {
        let done = crate::runtime::machine::spawn_disk_work(work).await;
        let done = done.unwrap_or_else(|error| Err(io::Error::other(error)));
        done.map_err(|error| SaveError::Failed(error.to_string()))
    })
}
