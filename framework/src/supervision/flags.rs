//! [`Flags`]: the settings of a supervisor, which its attribute writes.

use std::time::Duration;

use super::{DEFAULT_INTENSITY, DEFAULT_PERIOD};

/// The children that a supervisor restarts when one of them ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Strategy {
    /// Restarts the child that ended. The default.
    #[default]
    OneForOne,
    /// Restarts all children: they stop in reverse order, then start in order.
    OneForAll,
    /// Restarts the child that ended and those declared after it: they stop in reverse order, then
    /// start in order.
    RestForOne,
}

/// Whether the end of significant children ends the supervisor (OTP: auto_shutdown).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum AutoShutdown {
    /// Never, and no child may be significant. The default.
    #[default]
    Never,
    /// The supervisor ends when any significant child has ended by itself and is not restarted.
    AnySignificant,
    /// The supervisor ends when the last significant child has ended by itself and is not
    /// restarted.
    AllSignificant,
}

/// The settings of a supervisor, as `#[supervisor(...)]` writes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flags {
    /// The children to restart when one of them ends.
    pub strategy: Strategy,
    /// The number of restarts allowed within the period. One more ends the supervisor.
    pub intensity: u32,
    /// The period of the intensity, more than zero.
    pub period: Duration,
    /// Whether the end of significant children ends the supervisor.
    pub auto_shutdown: AutoShutdown,
}

impl Flags {
    /// one_for_one, 3 restarts in 5 s, no automatic shutdown.
    pub const DEFAULT: Self = Self {
        strategy: Strategy::OneForOne,
        intensity: DEFAULT_INTENSITY,
        period: DEFAULT_PERIOD,
        auto_shutdown: AutoShutdown::Never,
    };
}

impl Default for Flags {
    fn default() -> Self {
        Self::DEFAULT
    }
}
