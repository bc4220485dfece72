//! Saved state: the part of an actor's state that outlives its instances, and the stores that keep
//! it.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{self, Poll};

use crate::actor::Actor;
use crate::actor::context::Context;
use crate::header::Header;
use crate::header::exit::{ExitReason, log_failure};
use crate::message::{Archive, Body, DecodeError, Message, fingerprint, shape};
use crate::runtime::sync::{Mutex, lock};

/// An actor that saves a part of its state, of the type `S`. `#[actor]` implements this when
/// `#[init]` has a parameter with `#[saved]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` saves no state of this type",
    label = "this actor does not save that",
    note = "let its `#[init]` take the saved state, `#[saved] state: Option<State>`, and save a `&State`"
)]
pub trait Stateful<S: Message>: Actor {
    /// Reads a state that was saved with an earlier type. `None` if its type is not known.
    #[doc(hidden)]
    fn read_older(saved: &StoredState) -> Option<Result<S, DecodeError>> {
        let _ = saved;
        None
    }
}

/// A state in its encoded form, as a [`StateStore`] keeps it.
#[derive(Clone, PartialEq, Eq)]
pub struct StoredState {
    /// Identifies the structure of the state's type.
    pub shape: u64,
    /// The encoded value.
    pub bytes: Vec<u8>,
}

impl StoredState {
    /// Returns the [`shape`](Self::shape) of states whose type has this [`Message::SHAPE`].
    #[doc(hidden)]
    pub fn shape_for(type_shape: u64) -> u64 {
        shape::number(type_shape, fingerprint::format().into())
    }

    /// Encodes a state.
    pub fn of<T: Message>(state: &T) -> Self {
        Self {
            shape: shape_of::<T>(),
            bytes: Archive::of(state).as_bytes().to_vec(),
        }
    }

    /// Reads a state that was saved as a `T`. `None` if the type has another structure.
    ///
    /// # Errors
    /// The bytes are damaged, or they have a ref and this runs outside of
    /// [`System::read_saved`](crate::System::read_saved).
    pub fn read<T: Message>(&self) -> Option<Result<T, DecodeError>> {
        if self.shape != shape_of::<T>() {
            return None;
        }
        let archive = Archive::<T>::validate(Body::new(self.bytes.clone().into()));
        Some(archive.and_then(|archive| archive.to_owned()))
    }
}

impl fmt::Debug for StoredState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { shape, bytes } = self;
        write!(f, "StoredState({shape:016x}, {} bytes)", bytes.len())
    }
}

/// The structure of the type, and the archive format of this build.
fn shape_of<T: Message>() -> u64 {
    StoredState::shape_for(T::SHAPE)
}

/// Reason why a state was not saved. It can be a reply, also to another node.
#[quorate::message]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaveError {
    /// The store did not confirm the state in time. Nobody knows whether it has it.
    InDoubt,
    /// The state is larger than this number of bytes.
    TooLarge(u64),
    /// The store is full.
    Full,
    /// The store failed, for this reason.
    Failed(String),
}

impl fmt::Display for SaveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InDoubt => f.write_str("nobody knows whether the state was saved"),
            Self::TooLarge(bytes_max) => {
                write!(
                    f,
                    "the state was not saved: it is larger than {bytes_max} bytes"
                )
            }
            Self::Full => f.write_str("the state was not saved: the store is full"),
            Self::Failed(why) => write!(f, "the state was not saved: {why}"),
        }
    }
}

impl std::error::Error for SaveError {}

/// A step of a [`StateStore`].
pub type Storing<T> = Pin<Box<dyn Future<Output = Result<T, SaveError>> + Send>>;

/// Keeps the saved state of one actor. Implemented by [`MemoryStore`], by [`FileStore`], and by
/// code that runs actors on several nodes.
pub trait StateStore: Send + Sync + 'static {
    /// Returns the state for an instance that starts; `None` if there is none.
    fn load(&self) -> Storing<Option<StoredState>>;

    /// Saves a state; `None` deletes it. After `Ok`, every later [`load`](Self::load) returns this
    /// state or a later one. After an error it may return this one or the one before.
    fn save(&self, state: Option<StoredState>) -> Storing<()>;

    /// Notes that a save was dropped before its end, by a handler that may go on. A store for an
    /// actor with a lease ends the lease, so that no reply leaves which rests on this state.
    fn abandon(&self) {}
}

/// Keeps a state in memory, for tests. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct MemoryStore(Arc<Mutex<Option<StoredState>>>);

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

/// Replaces the file as a whole, or removes it. The change is on disk when this returns.
fn write_file(path: &Path, state: Option<&StoredState>) -> io::Result<()> {
    if let Some(state) = state {
        let mut new = path.as_os_str().to_owned();
        new.push(".new");
        let mut file = std::fs::File::create(&new)?;
        io::Write::write_all(&mut file, &state.shape.to_le_bytes())?;
        io::Write::write_all(&mut file, &state.bytes)?;
        file.sync_all()?;
        std::fs::rename(&new, path)?;
    } else if let Err(error) = std::fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        return Err(error);
    }
    let directory = path.parent().filter(|path| !path.as_os_str().is_empty());
    std::fs::File::open(directory.unwrap_or(Path::new(".")))?.sync_all()
}

fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Storing<T> {
    Box::pin(async move {
        let done = tokio::task::spawn_blocking(work).await;
        let done = done.unwrap_or_else(|error| Err(io::Error::other(error)));
        done.map_err(|error| SaveError::Failed(error.to_string()))
    })
}

impl<A: Actor> Context<A> {
    /// Saves the state of this actor. When this returns `Ok`, the state outlives the actor: later
    /// instances start from this state or a later one.
    ///
    /// Save before you answer: then a caller never hears of a change that is lost later.
    ///
    /// A singleton of `quorate-regions` saves in a majority of the regions, within a lease term.
    ///
    /// A saved [ref](crate::ActorRef) to a singleton, a keyed actor or a child of a cluster
    /// supervisor works again in later instances. A ref to any other actor is `Gone` there.
    ///
    /// # Errors
    /// The state may be saved or not. Return the error to the caller. Before its next message, the
    /// actor is made anew by its `#[init]`, from the last saved state. This is no restart for its
    /// supervisor: the messages in its mailbox, its links and its delayed casts stay. Its tasks,
    /// monitors and registrations end.
    ///
    /// # Cancel safety
    /// Do not drop this future before its end. An actor with a lease loses it then, so that it
    /// cannot answer; any other is made anew.
    pub fn save<S: Message>(&mut self, state: &S) -> Saving<'_, A>
    where
        A: Stateful<S>,
    {
        Saving::new(self, Some(StoredState::of(state)))
    }

    /// Deletes the saved state. Otherwise like [`save`](Self::save).
    ///
    /// # Errors
    /// As for [`save`](Self::save).
    ///
    /// # Cancel safety
    /// As for [`save`](Self::save).
    pub fn forget(&mut self) -> Saving<'_, A> {
        Saving::new(self, None)
    }
}

/// The future of [`Context::save`].
#[must_use = "a state is saved by `.await`"]
pub struct Saving<'c, A: Actor> {
    cx: &'c mut Context<A>,
    /// `None` when it is done.
    saving: Option<Storing<()>>,
}

impl<'c, A: Actor> Saving<'c, A> {
    fn new(cx: &'c mut Context<A>, state: Option<StoredState>) -> Self {
        let saving = cx.store().map(|store| store.save(state));
        let saving = saving.unwrap_or_else(|| {
            let why = "the actor has no store, or could not be made anew".to_owned();
            Box::pin(std::future::ready(Err(SaveError::Failed(why))))
        });
        let saving = Some(saving);
        Self { cx, saving }
    }
}

impl<A: Actor> Future for Saving<'_, A> {
    type Output = Result<(), SaveError>;

    fn poll(mut self: Pin<&mut Self>, task: &mut task::Context<'_>) -> Poll<Self::Output> {
        let saving = self.saving.as_mut().expect("not polled after its end");
        let saved = task::ready!(saving.as_mut().poll(task));
        self.saving = None;
        if let Err(error) = &saved {
            log_not_saved(self.cx.header(), error);
            self.cx.start_anew();
        }
        Poll::Ready(saved)
    }
}

fn log_not_saved(header: &Header, error: &SaveError) {
    log_failure!(header, WARN, "an actor starts again from its last saved state", %error);
}

impl<A: Actor> Drop for Saving<'_, A> {
    fn drop(&mut self) {
        if self.saving.is_some() {
            self.cx.start_anew();
            if let Some(store) = self.cx.store() {
                store.abandon();
            }
        }
    }
}

impl<A: Actor> fmt::Debug for Saving<'_, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Saving")
    }
}

/// Decodes a state that was loaded for an instance that starts.
pub(crate) fn decode<A, S>(saved: Option<StoredState>) -> Result<Option<S>, ExitReason>
where
    A: Stateful<S>,
    S: Message,
{
    let Some(saved) = saved else {
        return Ok(None);
    };
    match saved.read().or_else(|| A::read_older(&saved)) {
        Some(Ok(state)) => Ok(Some(state)),
        Some(Err(error)) => Err(ExitReason::error(format_args!(
            "its saved state is damaged: {error}"
        ))),
        None => Err(ExitReason::error(format_args!(
            "its saved state has another structure ({:016x}) than the type that it is read as ({:016x}); \
             the saved state was not changed; `#[saved(from = OldState)]` reads older types",
            saved.shape,
            shape_of::<S>()
        ))),
    }
}
