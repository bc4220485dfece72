//! The failures of a request to the database. No text has the URL, which may have a password.

use std::error::Error as _;
use std::fmt;

use quorate::SaveError;
use tokio_postgres::error::SqlState;

/// The reason why a request has failed.
#[derive(Debug, Clone)]
pub(super) enum DatabaseError {
    /// The connection or the server has failed. A write that was sent may still be committed.
    Unavailable(String),
    /// The shard's row is not as the statement expects. Nothing has changed.
    Mismatch,
    /// The server does not accept a value of the statement. Nothing has changed.
    Rejected(String),
    /// The server's disk is full. Nothing has changed.
    Full,
    /// This holder must not use this database. Nothing has changed. The text says what to do.
    Unusable(String),
}

impl DatabaseError {
    pub(super) fn timeout() -> Self {
        Self::Unavailable("no answer within postgres.timeout".into())
    }

    /// Returns whether another attempt may succeed without an operator.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self, Self::Unavailable(_) | Self::Mismatch)
    }
}

impl From<tokio_postgres::Error> for DatabaseError {
    fn from(error: tokio_postgres::Error) -> Self {
        let Some(reported) = error.as_db_error() else {
            let cause = error.source().map(|cause| format!(": {cause}"));
            return Self::Unavailable(format!("{error}{}", cause.unwrap_or_default()));
        };
        // The details are left out, because they may quote a whole row.
        let text = reported.message().to_owned();
        // After a `FATAL` or a `PANIC`, the commit may be on disk.
        let is_rolled_back =
            reported.parsed_severity() == Some(tokio_postgres::error::Severity::Error);
        match reported.code().code().get(..2) {
            // Invalid data, a constraint, a limit, and an exception of a trigger.
            Some("22" | "23" | "54" | "P0") => Self::Rejected(text),
            _ if is_rolled_back && *reported.code() == SqlState::DISK_FULL => Self::Full,
            _ => Self::Unavailable(text),
        }
    }
}

impl From<DatabaseError> for SaveError {
    fn from(error: DatabaseError) -> Self {
        match error {
            DatabaseError::Full => Self::Full,
            error => Self::Failed(error.to_string()),
        }
    }
}

impl fmt::Display for DatabaseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unavailable(why) => write!(
                f,
                "PostgreSQL is unavailable: {why}; check the server and the section [postgres]"
            ),
            Self::Mismatch => f.write_str(
                "PostgreSQL does not have the expected records; check postgres.url_file",
            ),
            Self::Rejected(why) => write!(f, "PostgreSQL rejects the record: {why}"),
            Self::Full => f.write_str("the disk of PostgreSQL is full; make room on it"),
            Self::Unusable(why) => f.write_str(why),
        }
    }
}
