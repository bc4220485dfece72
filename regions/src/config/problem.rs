//! Problems in a configuration, with their positions.
//!
//! A [`ConfigError`] has every problem, in the order of the file, so that all can be fixed at once.
//! Each is printed as one line: `origin: key.path: problem; write instead: ...`.

use std::cell::RefCell;
use std::fmt;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;

use super::problem_kind::ProblemKind;

/// The configuration cannot be used. Nothing was started.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The file could not be read.
    Read {
        /// Path of the file.
        path: PathBuf,
        /// Reason of the failure.
        source: io::Error,
    },
    /// The file or the environment has problems. The list is sorted by position and never empty.
    Invalid(Vec<Problem>),
}

impl ConfigError {
    /// Returns all problems. The list is empty if the file could not be read.
    pub fn problems(&self) -> &[Problem] {
        match self {
            Self::Read { .. } => &[],
            Self::Invalid(problems) => problems,
        }
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read { path, source } => {
                let remedy = match source.kind() {
                    io::ErrorKind::InvalidData => "save it as UTF-8",
                    _ => "write instead: the path of a readable file",
                };
                write!(f, "{}: cannot be read: {source}; {remedy}", path.display())
            }
            Self::Invalid(problems) => {
                let mut lines = problems.iter();
                if let Some(first) = lines.next() {
                    write!(f, "{first}")?;
                }
                lines.try_for_each(|problem| write!(f, "\n{problem}"))
            }
        }
    }
}

/// One problem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Position of the wrong value.
    pub origin: Origin,
    /// Path of the key, such as `regions.us-east.voters`. Empty for a syntax error and for an
    /// unknown variable.
    pub key: String,
    /// Kind of the problem.
    pub kind: ProblemKind,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.origin)?;
        if !self.key.is_empty() {
            write!(f, "{}: ", self.key)?;
        }
        write!(f, "{}", self.kind)
    }
}

/// Source of a value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Origin {
    /// A position in the file.
    File {
        /// Name of the file, as passed to this module.
        file: std::sync::Arc<str>,
        /// Line, from 1.
        line: usize,
        /// Column in characters, from 1.
        column: usize,
    },
    /// An environment variable.
    Variable(String),
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { file, line, column } => write!(f, "{file}:{line}:{column}"),
            Self::Variable(name) => f.write_str(name),
        }
    }
}

/// Collects problems while reading continues. Clones share the list.
#[derive(Clone, Debug, Default)]
pub(super) struct Problems(Rc<RefCell<Vec<Problem>>>);

impl Problems {
    pub(super) fn report(&self, origin: &Origin, key: &str, kind: ProblemKind) {
        self.0.borrow_mut().push(Problem {
            origin: origin.clone(),
            key: key.to_owned(),
            kind,
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    pub(super) fn to_error(&self) -> ConfigError {
        let mut problems = self.0.borrow().clone();
        problems.sort_by(|a, b| a.origin.cmp(&b.origin));
        ConfigError::Invalid(problems)
    }
}
