//! The error of an instance that cannot use its data.

use std::error::Error;
use std::fmt;

use quorate::prelude::*;

/// Why the stock was not read or written.
#[message]
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StockError {
    /// A newer instance has taken over. Nothing was written.
    Replaced,
    /// The database has failed. If it failed during the commit, the data may have been written.
    Database(String),
}

impl fmt::Display for StockError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replaced => f.write_str("a newer instance has taken over"),
            Self::Database(error) => write!(f, "the database has failed: {error}"),
        }
    }
}

impl Error for StockError {}

impl rigs::fencing::DatabaseError for StockError {
    fn is_refusal(&self) -> bool {
        *self == Self::Replaced
    }
}

impl From<rusqlite::Error> for StockError {
    fn from(error: rusqlite::Error) -> Self {
        Self::Database(error.to_string())
    }
}

impl From<tokio_postgres::Error> for StockError {
    fn from(error: tokio_postgres::Error) -> Self {
        // The text of the error itself does not contain that of the server.
        let cause = error.source().map(|cause| format!(": {cause}"));
        Self::Database(format!("{error}{}", cause.unwrap_or_default()))
    }
}
