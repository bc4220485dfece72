//! [`ExitReason`]: why an actor ended, and which ends count as failures.

use std::fmt;
use std::sync::Arc;

use crate::runtime::private_text::{PrivateText, TextKind, note};

/// Why an incarnation of an actor ended. Supervisors, monitors, links and callers get it.
///
/// [`Normal`](Self::Normal), [`Shutdown`](Self::Shutdown) and [`ShutdownWith`](Self::ShutdownWith)
/// are expected ends (OTP: `normal`, `shutdown`, `{shutdown, Reason}`). After them a transient
/// child is not restarted, and nothing is logged. All others are failures.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ExitReason {
    /// The actor ended by itself, or was asked to by [`ActorRef::stop`](crate::ActorRef::stop).
    Normal,
    /// The supervisor or the system stopped the actor.
    Shutdown,
    /// The actor ended as expected, with a text that says why. See
    /// [`Context::stop_with`](crate::Context::stop_with).
    ShutdownWith(Arc<str>),
    /// The actor was killed: by [`ActorRef::kill`](crate::ActorRef::kill), or by its supervisor
    /// after the shutdown timeout.
    Killed,
    /// A handler or a hook panicked.
    Panic {
        /// The panic's message, or a placeholder when the payload is no text.
        message: Arc<str>,
        /// `file:line:column` of the panic.
        location: Arc<str>,
    },
    /// The actor ended itself with [`Context::fail`](crate::Context::fail), or its start returned
    /// an error.
    Error(Arc<str>),
    /// The actor's lease has expired. Another instance of the singleton may run now.
    LeaseExpired,
    /// A handler did not yield within the shutdown timeout, and not after the kill either. The
    /// handler still runs, but the framework has given the actor up.
    Stuck {
        /// The message method that did not yield, or `init`.
        handler: Arc<str>,
    },
    /// The session to the actor's node was lost. The actor may still run.
    NodeDown,
    /// There was no running actor to monitor or to link (OTP: noproc).
    Gone,
    /// The monitor was not set, because the session to the actor's node already holds 65,536
    /// monitors. The actor may still run.
    MonitorsFull,
}

impl ExitReason {
    /// Returns whether this end is expected: a transient child is not restarted, and nothing is
    /// logged.
    pub fn is_expected(&self) -> bool {
        matches!(self, Self::Normal | Self::Shutdown | Self::ShutdownWith(_))
    }

    /// Returns the name of this reason in metrics.
    pub(crate) fn label(&self) -> &'static str {
        match self {
            Self::Normal => "normal",
            Self::Shutdown | Self::ShutdownWith(_) => "shutdown",
            Self::Killed => "killed",
            Self::Panic { .. } => "panic",
            Self::Error(_) => "error",
            Self::LeaseExpired => "lease_expired",
            Self::Stuck { .. } => "stuck",
            Self::NodeDown => "node_down",
            Self::Gone => "gone",
            Self::MonitorsFull => "monitors_full",
        }
    }

    /// Returns [`ShutdownWith`](Self::ShutdownWith) with the text of `why`.
    pub fn shutdown_with(why: impl fmt::Display) -> Self {
        Self::ShutdownWith(why.to_string().into())
    }

    /// Returns [`Error`](Self::Error) with the text of `error`.
    pub fn error(error: impl fmt::Display) -> Self {
        Self::Error(error.to_string().into())
    }
}

impl fmt::Display for ExitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Normal => f.write_str("stopped"),
            Self::Shutdown => f.write_str("was shut down"),
            Self::ShutdownWith(why) => write!(f, "was shut down: {why}"),
            Self::Killed => f.write_str("was killed"),
            Self::Panic { message, location } => {
                note(TextKind::Panic);
                write!(f, "panicked at {location}: {message}")
            }
            Self::Error(text) => write!(f, "failed: {}", PrivateText(text)),
            Self::LeaseExpired => f.write_str("lost its lease"),
            Self::Stuck { handler } => write!(f, "is stuck in `{handler}`"),
            Self::NodeDown => f.write_str("is out of reach: its node is down"),
            Self::Gone => f.write_str("was not there"),
            Self::MonitorsFull => f.write_str(
                "is not monitored: the session to its node holds 65536 monitors, the most that it may",
            ),
        }
    }
}

/// Logs a failure of the actor with this header, in its [shared log](crate::lease::shared_log) if
/// it has one.
macro_rules! log_failure {
    ($header:expr, $level:ident, $message:literal, $($fields:tt)+) => {{
        let header: &$crate::header::Header = $header;
        let actor = header.type_name();
        if let Some(log) = header.lease().and_then(|lease| lease.log.as_deref()) {
            let (name, key) = (log.shared.name(), log.key.as_deref());
            if let Some(last_10s) = log.count($message) {
                tracing::event!(target: "quorate::exit", tracing::Level::$level, { last_10s, name, key, actor, $($fields)+ }, $message);
            } else {
                tracing::event!(target: "quorate::exit", tracing::Level::DEBUG, { name, key, actor, $($fields)+ }, $message);
            }
        } else {
            tracing::event!(target: "quorate::exit", tracing::Level::$level, { name = header.name(), actor, $($fields)+ }, $message);
        }
    }};
}

pub(crate) use log_failure;
