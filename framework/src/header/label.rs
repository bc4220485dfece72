//! [`Label`]: the name of one actor in reports, when it is not the name of its type.

use std::fmt;
use std::sync::Arc;

/// The name of one actor in reports.
#[derive(Clone)]
pub(crate) enum Label {
    /// The registered name, or a fixed one such as that of the root.
    Name(&'static str),
    /// The child's id under its supervisor.
    Id(Arc<str>),
}

impl Label {
    /// Returns the label of a child with this id.
    pub(crate) fn id(id: &str) -> Self {
        Self::Id(id.into())
    }

    pub(crate) fn as_str(&self) -> &str {
        match self {
            Self::Name(text) => text,
            Self::Id(id) => id,
        }
    }

    /// Returns the registered name, if this is one.
    pub(crate) fn name(&self) -> Option<&'static str> {
        match self {
            Self::Name(name) => Some(name),
            Self::Id(_) => None,
        }
    }

    pub(crate) fn to_shared(&self) -> Arc<str> {
        match self {
            Self::Name(text) => (*text).into(),
            Self::Id(id) => Arc::clone(id),
        }
    }
}

impl fmt::Debug for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().fmt(f)
    }
}
