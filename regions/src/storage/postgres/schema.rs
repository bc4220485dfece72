//! Creates the tables, and checks their version. A change of `schema.sql` needs a new version.

use tokio_postgres::Client;
use tokio_postgres::error::SqlState;

use super::error::DatabaseError;

/// The version that the last statement of `schema.sql` writes.
const VERSION: i64 = 1;

/// Makes sure that the database has the tables of this version.
pub(super) async fn ensure(client: &Client) -> Result<(), DatabaseError> {
    let version = client.query_one("SELECT max(version) FROM quorate_schema", &[]);
    let version = match version.await {
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => None,
        row => row?.try_get(0)?,
    };
    match version {
        None => create(client).await,
        Some(VERSION) => Ok(()),
        Some(other) => Err(DatabaseError::Unusable(format!(
            "the tables in PostgreSQL have version {other}, and this node knows version \
             {VERSION}; run a later release of Quorate"
        ))),
    }
}

/// Runs the statements one by one: not every server can change its schema in a transaction.
async fn create(client: &Client) -> Result<(), DatabaseError> {
    for statement in include_str!("schema.sql").trim().split_terminator(';') {
        // `IF NOT EXISTS` fails if another session creates the object at the same time. The object
        // exists after that failure.
        if client.batch_execute(statement).await.is_err() {
            client.batch_execute(statement).await?;
        }
    }
    Ok(())
}
