//! The settings that are one of a few words.

/// `survive`: the greatest loss after which every singleton still runs, or starts again elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SurvivalGoal {
    /// `"node"`: any one node.
    Node,
    /// `"region"`: any one region with all its nodes. Singletons with `scope = "region"` end with
    /// their region.
    Region,
}

impl SurvivalGoal {
    /// Returns the word of the configuration file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Region => "region",
        }
    }
}

/// `failback`: whether a singleton returns to a preferred region that has recovered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Failback {
    /// `"manual"`: the singleton stays until a hand-off is requested.
    #[default]
    Manual,
}

/// `overrun`: reaction to an actor that still runs after its lease and stop budget have ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Overrun {
    /// `"abort-process"`: the process aborts, so that two instances never run at the same time.
    #[default]
    AbortProcess,
    /// `"alarm"`: the overrun is only reported. Then only a fence protects the data (L17).
    Alarm,
}
