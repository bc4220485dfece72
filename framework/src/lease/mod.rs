//! [`Lease`]: the right of one instance of a singleton to have *outputs*, which are its actions
//! that others can see.
//!
//! The framework checks the lease before the start of its actor, before each message, and before
//! each output: a reply, a request, a timer, a monitor, a spawn. Granting, renewing and timing
//! leases is the business of the code that provides the [`Validity`].
//!
//! ```text
//! fencing      the token on each message of a holder, and the table that rejects earlier holders
//! freeze       pauses all actors under a lease, so that a backup sees them at one moment
//! shared_log   limits the log lines of many actors with one name, such as all carts
//! ```

pub(crate) mod fencing;
pub(crate) mod freeze;
pub(crate) mod shared_log;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering, fence};

use crate::admission::AdmissionQueue;
use crate::lease::fencing::FencingToken;
use crate::lease::shared_log::{KeyLog, SharedLog};

/// Tells whether a lease is still valid. Implemented by the code that grants or renews leases.
pub trait Validity: Send + Sync + 'static {
    /// Returns false from the first instant at which the actor must have no more outputs, and never
    /// returns true again after that.
    ///
    /// Called before every message and every output of the actor. So it must be cheap, and must
    /// neither block nor panic.
    fn is_valid(&self) -> bool;

    /// Returns true when the lease was ended explicitly. An implementation need not read a clock.
    /// So for a lease whose time has merely run out, it may return false, provided that the actor
    /// will be [told](crate::ActorRef::expire_lease) of the expiry.
    #[doc(hidden)]
    fn was_ended(&self) -> bool {
        !self.is_valid()
    }
}

/// The right of one instance of a singleton to have outputs, such as replies and requests, for as
/// long as the lease is valid.
///
/// At most one instance of a singleton should hold a valid lease at a time; the code that grants
/// leases ensures that. If an old holder does not notice that its lease has ended, the epoch
/// protects others from that holder: once a system has heard from a higher epoch, it handles no
/// message and accepts no reply from a lower epoch.
///
/// Give the lease to an actor with [`ChildSpec::lease`](crate::ChildSpec::lease). The actor notices
/// the end of the lease at its next message or output, or at once by
/// [`ActorRef::expire_lease`](crate::ActorRef::expire_lease).
///
/// # Examples
///
/// ```
/// use std::sync::Arc;
/// use std::sync::atomic::{AtomicBool, Ordering};
///
/// use quorate::durable::{Lease, Validity};
///
/// /// Valid until it is revoked.
/// struct Revocable(AtomicBool);
///
/// impl Validity for Revocable {
///     fn is_valid(&self) -> bool {
///         !self.0.load(Ordering::Acquire)
///     }
/// }
///
/// let validity = Arc::new(Revocable(AtomicBool::new(false)));
/// let lease = Lease::new("billing", 7, validity);
/// assert_eq!(lease.epoch(), 7);
/// ```
#[derive(Clone)]
pub struct Lease {
    pub(crate) token: FencingToken,
    validity: Arc<dyn Validity>,
    /// The number of threads that run code under this lease.
    running: Arc<AtomicUsize>,
    pub(crate) freeze: Option<Arc<freeze::FreezeState>>,
    /// `None` for an actor that admits all calls.
    pub(crate) admission: Option<Arc<AdmissionQueue>>,
    /// `None` for an actor that writes its own log lines.
    pub(crate) log: Option<Arc<KeyLog>>,
    /// Whether a message starts the actor when it does not run, as it does a keyed actor.
    pub(crate) starts_on_demand: bool,
}

/// Counts a thread that runs code under a lease, until this is dropped.
pub(crate) struct Running<'a>(&'a AtomicUsize);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        // Release: what the code did is visible to the reader that finds no code running.
        self.0.fetch_sub(1, Ordering::Release);
    }
}

impl Lease {
    /// Creates the lease of one epoch of `singleton`.
    ///
    /// The epoch is the fencing token: each new holder of the singleton must have a higher one than
    /// all holders before it, and none may have 0. Epochs of different singletons are never
    /// compared.
    pub fn new(singleton: &str, epoch: u64, validity: Arc<dyn Validity>) -> Self {
        Self {
            token: FencingToken::new(singleton, epoch),
            validity,
            running: Arc::default(),
            freeze: Some(Arc::default()),
            admission: None,
            log: None,
            starts_on_demand: false,
        }
    }

    /// Returns a lease of the same epoch that is valid only while both this lease and `validity`
    /// are valid.
    #[must_use]
    pub fn restricted(&self, validity: impl Validity) -> Self {
        Self {
            validity: Arc::new(Both(Arc::clone(&self.validity), validity)),
            ..self.clone()
        }
    }

    /// Returns this lease with the queue that decides on the admission of its actors' calls. With
    /// `None`, all calls are admitted.
    #[doc(hidden)]
    #[must_use]
    pub fn with_admission(self, admission: Option<Arc<AdmissionQueue>>) -> Self {
        Self { admission, ..self }
    }

    /// Returns this lease for an actor that a message starts, or does not start, when it does not
    /// run.
    #[doc(hidden)]
    #[must_use]
    pub fn with_start_on_demand(self, starts_on_demand: bool) -> Self {
        Self {
            starts_on_demand,
            ..self
        }
    }

    /// Returns this lease with another validity, which must end no later than this lease. The
    /// result is cheaper to check than a lease that was [restricted](Self::restricted) many times.
    #[doc(hidden)]
    #[must_use]
    pub fn with_validity(self, validity: Arc<dyn Validity>) -> Self {
        Self { validity, ..self }
    }

    /// Returns this lease for one of many actors, whose failures go to `log` with `key`. The caller
    /// logs the end of this lease, once for all actors.
    #[doc(hidden)]
    #[must_use]
    pub fn shared(&self, log: &Arc<SharedLog>, key: Option<&str>) -> Self {
        let log = KeyLog {
            shared: Arc::clone(log),
            key: key.map(Box::from),
            lease: Arc::clone(&self.validity),
        };
        Self {
            log: Some(Arc::new(log)),
            ..self.clone()
        }
    }

    /// Returns the epoch, which a database can use as a fencing token.
    pub fn epoch(&self) -> u64 {
        self.token.epoch
    }

    /// Returns whether a thread runs code of an actor under this lease, or of one of the actor's
    /// tasks. Code that waits at an `.await` does not run.
    ///
    /// Once the lease is invalid and this method has returned false, it keeps returning false,
    /// because the lease is checked before each poll of such code. So the caller knows that the
    /// instance no longer acts, even if the report of the actor's end is late.
    pub fn is_running_code(&self) -> bool {
        // Pairs with the fence in `begin_code`. Suppose that one thread begins to run the actor's
        // code while the caller ends the lease. Then either that thread sees the end and does not
        // run the code, or the caller sees that the code is running.
        fence(Ordering::SeqCst);
        self.running.load(Ordering::Acquire) > 0
    }

    /// Notes that this thread runs code under the lease from now on. `None` when the lease is not
    /// valid any more: then the thread runs none of the actor's code, and only ends the actor.
    ///
    /// The caller must then check that the lease [was not ended](Self::was_ended) meanwhile.
    pub(crate) fn begin_code(&self) -> Option<Running<'_>> {
        // A thread that only ends the actor is not counted. Otherwise, if that thread were paused,
        // `is_running_code` would go on reporting an actor that can no longer act.
        if !self.is_valid() {
            return None;
        }
        self.running.fetch_add(1, Ordering::Relaxed);
        fence(Ordering::SeqCst);
        Some(Running(&self.running))
    }

    /// Returns the key of an actor that [shares](Self::shared) this lease with others.
    pub(crate) fn key(&self) -> Option<&str> {
        self.log.as_deref()?.key.as_deref()
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.validity.is_valid()
    }

    /// See [`Validity::was_ended`].
    pub(crate) fn was_ended(&self) -> bool {
        self.validity.was_ended()
    }
}

/// Valid as long as both are.
struct Both<V>(Arc<dyn Validity>, V);

impl<V: Validity> Validity for Both<V> {
    fn is_valid(&self) -> bool {
        self.0.is_valid() && self.1.is_valid()
    }

    fn was_ended(&self) -> bool {
        self.0.was_ended() || self.1.was_ended()
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lease")
            .field("epoch", &self.epoch())
            .field("valid", &self.is_valid())
            .finish_non_exhaustive()
    }
}
