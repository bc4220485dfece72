//! The policy of an actor: how it is restarted and stopped. The annotation on the struct writes it
//! as a constant, and a [`ChildSpec`](crate::ChildSpec) may override it.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use crate::runtime::inline::InlineCalls;

/// The default limit of a mailbox, in messages.
pub(crate) const DEFAULT_MAILBOX: usize = 1024;

/// The default shutdown timeout of a worker (OTP: 5 s).
pub(crate) const DEFAULT_SHUTDOWN: Duration = Duration::from_secs(5);

/// Which ends of a child are followed by a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Restart {
    /// Restarts the child after every end, unless its lease has expired. The default.
    #[default]
    Permanent,
    /// Restarts the child after failures only, see
    /// [`ExitReason::is_expected`](crate::ExitReason::is_expected).
    Transient,
    /// Never restarts the child.
    Temporary,
}

/// How a supervisor stops a child.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// Kills the child at once. Its `#[stopped]` hook does not run.
    Kill,
    /// Asks the child to stop, and kills it after this timeout. The default is 5 s.
    ///
    /// The time for which the actor has waited for [pipes](crate::Context::pipe) and other open
    /// work is added to the timeout, if the actor has a `#[stopped]` hook.
    After(Duration),
    /// Asks the child to stop, and waits without a timeout. The default of supervisors.
    Infinity,
}

impl Default for Shutdown {
    fn default() -> Self {
        Self::After(DEFAULT_SHUTDOWN)
    }
}

/// The wait before a restart.
///
/// The wait doubles from `min` to `max` with each restart within the supervisor's period. Jitter
/// shortens it by a random amount, so that children that failed together do not restart together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Backoff {
    /// The wait before the first restart.
    pub min: Duration,
    /// The longest wait.
    pub max: Duration,
    /// The greatest part of a wait that is cut at random, in percent. The default is 0, and more
    /// than 100 counts as 100.
    pub jitter: u8,
}

impl Backoff {
    /// Creates a back-off without jitter.
    pub const fn new(min: Duration, max: Duration) -> Self {
        Self {
            min,
            max,
            jitter: 0,
        }
    }

    /// Cuts up to this many percent of each wait, at random.
    #[must_use]
    pub const fn jitter(self, percent: u8) -> Self {
        Self {
            jitter: percent,
            ..self
        }
    }

    /// Returns the wait before restart number `restarts` of the period, from 1. `dice` is a random
    /// number.
    pub(crate) fn delay(self, restarts: u32, dice: u64) -> Duration {
        let factor = 1_u32
            .checked_shl(restarts.saturating_sub(1))
            .unwrap_or(u32::MAX);
        let delay = self.min.saturating_mul(factor).min(self.max);
        let jitter =
            f64::from(self.jitter.min(100)) / 100.0 * ((dice >> 11) as f64 / (1_u64 << 53) as f64);
        // The longest duration may be rounded up to more than a `Duration` can hold.
        let cut = Duration::try_from_secs_f64(delay.as_secs_f64() * jitter).unwrap_or(delay);
        delay.saturating_sub(cut)
    }
}

/// The settings of an actor, as `#[actor(...)]` on the struct writes them.
///
/// The page of [`actor`](macro@crate::actor) explains each key. `significant` is a key of
/// `#[child]` only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Which ends are followed by a restart.
    pub restart: Restart,
    /// How the supervisor stops the actor.
    pub shutdown: Shutdown,
    /// The greatest number of waiting messages, from 1 to
    /// [`MAILBOX_MAX`](crate::sending::MAILBOX_MAX).
    pub mailbox: usize,
    /// The wait before a restart. The default is none, as in OTP.
    pub backoff: Option<Backoff>,
    /// Whether a caller may run the actor's methods on its own thread.
    pub inline_calls: InlineCalls,
    /// The time after which an idle actor hibernates (OTP: `hibernate_after`): memory that is kept
    /// for later messages goes back to the allocator. The default is never.
    ///
    /// The next message is slower, so this does not pay for an actor that is often idle for a short
    /// time.
    pub hibernate_after: Option<Duration>,
    /// The time without a message after which the actor ends with
    /// [`ExitReason::Shutdown`](crate::ExitReason). The default is never.
    ///
    /// This end counts as no restart. A transient or temporary actor is gone then. A permanent one
    /// is dormant: it starts again at its next message. Monitors, links and pins that are made
    /// meanwhile are for that next incarnation.
    ///
    /// Ticks do not keep the actor alive, and are lost when it ends. A pending
    /// [reminder](crate::Context::remind) keeps the actor alive, unless it is a keyed actor, which
    /// is started again when the reminder is due. An open stream, a pipe or a pending delayed cast
    /// keeps any actor alive.
    pub stop_after_idle: Option<Duration>,
    /// Whether the end of the actor may end its supervisor, see
    /// [`AutoShutdown`](crate::supervision::AutoShutdown).
    pub significant: bool,
}

impl Policy {
    /// The defaults: a permanent child, 5 s to stop, 1024 messages, no back-off, no hibernation.
    pub const DEFAULT: Self = Self {
        restart: Restart::Permanent,
        shutdown: Shutdown::After(DEFAULT_SHUTDOWN),
        mailbox: DEFAULT_MAILBOX,
        backoff: None,
        inline_calls: InlineCalls::Auto,
        hibernate_after: None,
        stop_after_idle: None,
        significant: false,
    };
}

impl Default for Policy {
    fn default() -> Self {
        Self::DEFAULT
    }
}

/// The part of a child's policy that decides about its restarts and its stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ChildPolicy {
    pub(crate) restart: Restart,
    pub(crate) shutdown: Shutdown,
    pub(crate) backoff: Option<Backoff>,
    pub(crate) is_significant: bool,
    /// If true, a root supervisor answers too many restarts by pausing the child for one period,
    /// instead of giving it up.
    pub(crate) pauses: bool,
}

impl ChildPolicy {
    /// Returns the part of a policy that a supervisor needs.
    pub(crate) const fn of(policy: &Policy) -> Self {
        Self {
            restart: policy.restart,
            shutdown: policy.shutdown,
            backoff: policy.backoff,
            is_significant: policy.significant,
            pauses: false,
        }
    }
}

/// A policy that all actors of a type share, or that one child has alone.
#[derive(Clone, Debug)]
pub(crate) enum SharedPolicy {
    Type(&'static ChildPolicy),
    Own(Arc<ChildPolicy>),
}

impl Deref for SharedPolicy {
    type Target = ChildPolicy;

    fn deref(&self) -> &ChildPolicy {
        match self {
            Self::Type(policy) => policy,
            Self::Own(policy) => policy,
        }
    }
}

impl From<ChildPolicy> for SharedPolicy {
    fn from(policy: ChildPolicy) -> Self {
        Self::Own(Arc::new(policy))
    }
}
