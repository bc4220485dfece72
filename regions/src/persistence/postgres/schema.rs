//! Creates the tables, and checks their version. A change of `schema.sql` needs a new version.

use tokio_postgres::error::SqlState;

use super::connection::DatabaseConnection;
use super::error::DatabaseError;

/// The version that the last statement of `schema.sql` writes.
const VERSION: i64 = 1;
/// An ordered index for servers that hash their primary keys, because nearly every statement reads
/// a range of ids.
const ORDERED_IDS: &str = "CREATE INDEX IF NOT EXISTS quorate_ids ON quorate_records (id ASC)";

/// Finds a rule that would give other roles access to new tables in the schema `public`. Some
/// providers have such rules for the roles under which they serve that schema over HTTP.
const SHARES_PUBLIC: &str = "
    SELECT 1 FROM pg_default_acl d
      JOIN pg_namespace n ON n.oid = d.defaclnamespace JOIN pg_roles r ON r.oid = d.defaclrole
    WHERE n.nspname = 'public' AND current_schema() = 'public' AND r.rolname = current_user
      AND d.defaclobjtype = 'r'";

/// Makes sure that the database has the tables of this version, and that it accepts writes.
pub(super) async fn ensure(connection: &DatabaseConnection) -> Result<(), DatabaseError> {
    let version = connection.query("SELECT max(version) FROM quorate_schema", &[]);
    let version = match version.await {
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => None,
        rows => rows?.first().map_or(Ok(None), |row| row.try_get(0))?,
    };
    match version {
        None => create(connection).await,
        Some(VERSION) => {
            // Test with an empty write. A pooler could send a query that asks whether the session
            // is read-only to a standby, but it sends every write to the primary.
            let write = "UPDATE quorate_shards SET turn = turn WHERE false";
            Ok(connection.query(write, &[]).await.map(drop)?)
        }
        Some(other) => Err(DatabaseError::Unusable(format!(
            "the tables in PostgreSQL have version {other}, and this node knows version \
             {VERSION}; run a later release of Quorate"
        ))),
    }
}

/// Runs the statements one by one: not every server can change its schema in a transaction.
async fn create(connection: &DatabaseConnection) -> Result<(), DatabaseError> {
    if !connection.query(SHARES_PUBLIC, &[]).await?.is_empty() {
        return Err(DatabaseError::Unusable(
            "PostgreSQL would give other roles access to new tables in the schema `public`; give the \
             user a schema of its own, with CREATE SCHEMA AUTHORIZATION CURRENT_USER"
                .to_owned(),
        ));
    }
    let mut statements: Vec<_> = include_str!("schema.sql")
        .trim()
        .split_terminator(';')
        .collect();
    let is_yugabyte = "SELECT 1 WHERE version() LIKE '%-YB-%'";
    if !connection.query(is_yugabyte, &[]).await?.is_empty() {
        statements.insert(statements.len() - 1, ORDERED_IDS);
    }
    for statement in statements {
        // `IF NOT EXISTS` fails if another session creates the object at the same time. The object
        // exists after that failure.
        if connection.query(statement, &[]).await.is_err() {
            connection.query(statement, &[]).await?;
        }
    }
    Ok(())
}
