//! [`StateStore`], and the stores in memory and in a file.

use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::clock::{MachineClock, RuntimeClock, WallClock};
use super::{SaveError, StoredState};
use crate::runtime::sync::{Mutex, lock};

/// A step of a [`StateStore`].
pub type Storing<T> = Pin<Box<dyn Future<Output = Result<T, SaveError>> + Send>>;

/// Keeps the saved state of one actor. Implemented by [`MemoryStore`], by [`FileStore`], and by
/// code that runs actors on several nodes.
pub trait StateStore: Send + Sync + 'static {
    /// Returns the state for an instance that starts, or after a failed save;
    /// `None` if there is none.
    fn load(&self) -> Storing<Option<StoredState>>;

    /// Saves a state; `None` deletes it. After `Ok`, every later [`load`](Self::load) returns this
    /// state or a later one. After an error it may return this one or the one before.
    fn save(&self, state: Option<StoredState>) -> Storing<()>;

    /// Begins a save of a `#[pipelined]` method. The actor begins its next save when the outer
    /// future has completed, and the inner future has the result. The default completes only after
    /// [`save`](Self::save), so that the store gets one save at a time.
    ///
    /// A store that takes several at once completes the outer future as soon as this save has its
    /// place in the order: it must never overwrite a later save, nor take effect after a later
    /// [`load`](Self::load), even if its future is dropped. The inner futures are awaited one after
    /// the other, so the save should go on without being polled.
    fn begin_save(&self, state: Option<StoredState>) -> Storing<Storing<()>> {
        let saving = self.save(state);
        Box::pin(async move {
            saving
                .await
                .map(|()| Box::pin(std::future::ready(Ok(()))) as _)
        })
    }

    /// Returns the size of the largest state that the store takes. A `#[pipelined]` method that
    /// saves more gets [`SaveError::TooLarge`] at once, and no other call fails for it.
    fn bytes_max(&self) -> usize {
        usize::MAX
    }

    /// Notes that a save was dropped before its end, by a handler that may go on. A store for an
    /// actor with a lease ends the lease, so that no reply leaves which rests on this state.
    fn abandon(&self) {}

    /// Returns the clock by which reminders are due. The default is that of this machine.
    fn clock(&self) -> Arc<dyn WallClock> {
        Arc::new(MachineClock)
    }

    /// Returns whether the owner of the store starts the actor when its next reminder is due.
    /// Otherwise an actor with a reminder does not end by idleness.
    #[doc(hidden)]
    fn wakes_actor(&self) -> bool {
        false
    }
}

/// Keeps a state in memory, for tests. Clones share it. Its reminders follow tokio's clock, also
/// in virtual time.
#[derive(Clone, Debug, Default)]
pub struct MemoryStore(Arc<Mutex<Option<StoredState>>>, RuntimeClock);

impl StateStore for MemoryStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        let state = lock(&self.0).clone();
        Box::pin(std::future::ready(Ok(state)))
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        let kept = Arc::clone(&self.0);
        Box::pin(async move {
            *lock(&kept) = state;
            Ok(())
        })
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        Arc::new(self.1)
    }
}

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
