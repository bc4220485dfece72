//! The failures of a request to the database. No message includes the URL, because it may contain a
//! password.

use std::error::Error as _;

use quorate::durable::SaveError;
use tokio_postgres::error::Severity;

use crate::config::StoreName;

/// The reason why a request has failed.
#[derive(Debug, Clone)]
pub(super) enum DatabaseError {
    /// The connection or the server has failed. A write that was sent may still be committed.
    Interrupted(String),
    /// No connection could be made, or its server cannot run the statement. Nothing has changed.
    Unavailable(String),
    /// The server has rolled the statement back, and may run it next time. Nothing has changed.
    Aborted(String),
    /// The shard's row is not as the statement expects. Nothing has changed.
    Mismatch,
    /// The server does not accept a value of the statement. Nothing has changed.
    Rejected(String),
    /// The server lacks a feature that the statement uses. Nothing has changed.
    Unsupported(String),
    /// The server's disk is full. Nothing has changed.
    Full,
    /// This holder must not use this database. Nothing has changed. The text says what to do.
    Unusable(String),
}

impl DatabaseError {
    pub(super) fn timeout() -> Self {
        Self::Interrupted("no answer within the `timeout`".into())
    }

    /// Joins the failures of all servers that were tried. No write of a request was sent to them.
    pub(super) fn of_connecting(errors: Vec<Self>) -> Self {
        let mut reasons = Vec::new();
        for error in errors {
            let why = match error {
                Self::Interrupted(why)
                | Self::Unavailable(why)
                | Self::Aborted(why)
                | Self::Rejected(why) => why,
                Self::Mismatch | Self::Unsupported(_) | Self::Full | Self::Unusable(_) => {
                    return error;
                }
            };
            if !reasons.contains(&why) {
                reasons.push(why);
            }
        }
        Self::Unavailable(reasons.join("; at another address: "))
    }

    /// Returns the sentence for an operator.
    pub(super) fn describe(&self, database: &StoreName) -> String {
        let section = database.section();
        let sentence = match self {
            Self::Interrupted(why) | Self::Unavailable(why) | Self::Aborted(why) => format!(
                "PostgreSQL is unavailable: {why}; check the server and the section [{section}]"
            ),
            Self::Mismatch => {
                format!("PostgreSQL does not have the expected records; check {section}.url_file")
            }
            Self::Rejected(why) => format!("PostgreSQL rejects the record: {why}"),
            Self::Unsupported(why) => format!(
                "the server does not support a statement: {why}; see `quorate check-database`"
            ),
            Self::Full => "the disk of PostgreSQL is full; make room on it".to_owned(),
            Self::Unusable(why) => why.clone(),
        };
        about(database, sentence)
    }

    pub(super) fn for_caller(&self, database: &StoreName) -> SaveError {
        match self {
            Self::Full => SaveError::Full,
            error => SaveError::Failed(error.describe(database)),
        }
    }

    /// Returns whether the fault is in the server or the network, and so may end by itself.
    pub(super) fn is_outage(&self) -> bool {
        matches!(
            self,
            Self::Interrupted(_) | Self::Unavailable(_) | Self::Aborted(_)
        )
    }
}

impl From<tokio_postgres::Error> for DatabaseError {
    fn from(error: tokio_postgres::Error) -> Self {
        let Some(reported) = error.as_db_error() else {
            let cause = error.source().map(|cause| format!(": {cause}"));
            return Self::Interrupted(format!("{error}{}", cause.unwrap_or_default()));
        };
        // The details are left out, because they may quote a whole row.
        let text = reported.message().to_owned();
        let code = reported.code().code();
        match (code, code.get(..2).unwrap_or_default()) {
            // A server that stops writes to avoid a wraparound of transaction ids reports an
            // exceeded limit. That is an outage, and not a fault of the record.
            ("54000", _) if reported.routine() == Some("GetNewTransactionId") => {
                Self::Unavailable(text)
            }
            // Invalid data, a constraint, a limit, and an exception of a trigger.
            (_, "22" | "23" | "54" | "P0") => Self::Rejected(text),
            // After a `FATAL` or a `PANIC`, the commit may be on disk.
            _ if reported.parsed_severity() != Some(Severity::Error) => Self::Interrupted(text),
            // A standby refuses the level `SERIALIZABLE` with the code of a missing feature.
            ("0A000", _) if reported.routine() == Some("GetSerializableTransactionSnapshot") => {
                Self::Unavailable(text)
            }
            (_, "0A") => Self::Unsupported(text),
            ("53100", _) => Self::Full,
            // A serialization failure, a deadlock, a lock timeout, and a statement timeout.
            ("40001" | "40P01" | "55P03" | "57014", _) => Self::Aborted(text),
            // A read-only server, a missing schema, right or table, and a lack of resources.
            (_, "25" | "3F" | "42" | "53") => Self::Unavailable(text),
            // Any other code may come from a pooler that has lost its server, so the outcome is
            // unknown.
            _ => Self::Interrupted(text),
        }
    }
}

/// Prefixes a message with the database's name. The database of `[postgres]` has no name.
fn about(database: &StoreName, sentence: String) -> String {
    match database {
        StoreName::Named(name) => format!("in the database {name}, {sentence}"),
        _ => sentence,
    }
}
