//! One connection to the database.
//!
//! Each statement is a transaction of its own. Behind a *pooler*, a proxy that shares server
//! sessions among its clients, nothing is kept in the session. So the pooler may run each statement
//! in a different session, and share sessions with other programs. A direct connection keeps the
//! statement for saves prepared, because planning is most of that statement's cost.
//!
//! Dropping a connection cancels its statement. A server does not notice a closed socket while it
//! waits for a lock or a synchronous standby, so abandoned statements would use up its sessions.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join3};
use quorate::host::{Mutex, erased};
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio::time::{Instant, timeout};
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::tls::{MakeTlsConnect, TlsConnect};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Config, Row, Socket, Statement};

/// The time in which the statement of a dropped connection may end by itself.
const CANCEL_DELAY: Duration = Duration::from_millis(100);
/// The longest time for which a cancelled statement keeps its session permit. Without this limit, a
/// dead connection, which never answers, would delay its replacement.
const CANCELLED_SESSION_TIME: Duration = Duration::from_millis(300);
/// The time after which the socket of a cancelled statement is closed without an answer.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);
/// Begins a transaction. The timeout frees its locks if the node is lost just before the `COMMIT`.
const BEGIN_READ_COMMITTED: &str =
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = '5s'";

/// Returns a row if there is no pooler. It tests whether the server received the application name
/// `$1` when the session began. A pooler begins its sessions without knowing their clients, and
/// sets that name later or never.
const IS_DIRECT: &str = "
    SELECT 1 FROM pg_settings
    WHERE name = 'application_name' AND source = 'client' AND setting = $1";
/// The time after which a statement is prepared anew. A statement that was planned while its table
/// was small may scan the whole table. That gets slow as the table grows, and the server would keep
/// the plan until it next analyses the table.
const PREPARED_LIFETIME: Duration = Duration::from_secs(2);

/// The values of a statement.
pub(super) type SqlValues<'a> = [&'a dyn SqlValue];

/// A value that knows its type in SQL, so that no round trip must ask the server for it.
pub(super) trait SqlValue: Sync {
    fn typed(&self) -> (&(dyn ToSql + Sync), Type);
}

/// A connection, whose socket belongs to a task.
pub(super) struct DatabaseConnection {
    /// The digest of the URL with which the connection was made.
    pub(super) url_digest: u64,
    client: Client,
    is_direct: bool,
    prepared: Mutex<Option<PreparedStatement>>,
    /// Dropping this sender tells the socket's task to cancel any running statement and end.
    _in_use: oneshot::Sender<()>,
}

#[derive(Clone)]
struct PreparedStatement {
    sql: Arc<str>,
    statement: Statement,
    made_at: Instant,
}

impl DatabaseConnection {
    /// Connects to the one server of `config`. The permit is kept while the session lasts.
    pub(super) async fn open<T>(
        config: &Config,
        url_digest: u64,
        tls: T,
        session: Arc<OwnedSemaphorePermit>,
    ) -> Result<Self, tokio_postgres::Error>
    where
        T: MakeTlsConnect<Socket, Stream: Send, TlsConnect: Send> + Clone + Send + 'static,
        <T::TlsConnect as TlsConnect<Socket>>::Future: Send,
    {
        let (client, mut socket) = config.connect(tls.clone()).await?;
        let (in_use, dropped) = oneshot::channel();
        let token = client.cancel_token();
        tokio::spawn(erased(async move {
            tokio::select! {
                _ = &mut socket => return,
                _ = dropped => {}
            }
            // Without its client, the socket ends as soon as no answer is outstanding.
            if timeout(CANCEL_DELAY, &mut socket).await.is_ok() {
                return;
            }
            // The answer is discarded, because a cancelled commit reports success even if the
            // synchronous standby does not have it.
            let mut ended = Box::pin(async { tokio::join!(token.cancel_query(tls), socket) });
            if timeout(CANCELLED_SESSION_TIME, &mut ended).await.is_err() {
                drop(session);
                let _ = timeout(CANCEL_TIMEOUT, ended).await;
            }
        }));
        let name = config.get_application_name();
        let is_direct = match client.query_typed(IS_DIRECT, &[(&name, Type::TEXT)]).await {
            // A server that is only compatible with PostgreSQL may lack `pg_settings`.
            Err(error) if is_of_statement(&error) => false,
            rows => !rows?.is_empty(),
        };
        Ok(Self {
            url_digest,
            client,
            is_direct,
            prepared: Mutex::default(),
            _in_use: in_use,
        })
    }

    /// Runs a statement. It reads up to the end of the transaction, so a failed commit is an error.
    pub(super) async fn query(
        &self,
        sql: &str,
        values: &SqlValues<'_>,
    ) -> Result<Vec<Row>, tokio_postgres::Error> {
        let values: Vec<_> = values.iter().map(|it| SqlValue::typed(*it)).collect();
        self.client.query_typed(sql, &values).await
    }

    /// As [`query`](Self::query). A direct connection also prepares the statement for the next
    /// calls, within the same round trip. The preparation follows the commit, so its failure undoes
    /// nothing. Do not use this within an explicit transaction, where a failed preparation would
    /// roll the statement back unnoticed.
    pub(super) async fn query_prepared(
        &self,
        sql: &str,
        values: &SqlValues<'_>,
    ) -> Result<Vec<Row>, tokio_postgres::Error> {
        if !self.is_direct {
            return self.query(sql, values).await;
        }
        let typed = values.iter().map(|it| SqlValue::typed(*it));
        let (parameters, types): (Vec<_>, Vec<_>) = typed.unzip();
        let prepared = self.prepared.lock().clone();
        if let Some(it) = prepared
            && *it.sql == *sql
            && it.made_at.elapsed() < PREPARED_LIFETIME
        {
            return self.client.query(&it.statement, &parameters).await;
        }
        let preparing = self.client.prepare_typed(sql, &types);
        let (rows, statement) = join(self.query(sql, values), preparing).await;
        *self.prepared.lock() = statement.ok().map(|statement| PreparedStatement {
            sql: sql.into(),
            statement,
            made_at: Instant::now(),
        });
        rows
    }

    /// Runs a statement at the isolation level `READ COMMITTED`, also in one round trip.
    pub(super) async fn query_read_committed(
        &self,
        sql: &str,
        values: &SqlValues<'_>,
    ) -> Result<Vec<Row>, tokio_postgres::Error> {
        // The client sends each request when its future is first polled, and `join3` polls them in
        // this order.
        let (begun, rows, committed) = join3(
            self.client.batch_execute(BEGIN_READ_COMMITTED),
            self.query(sql, values),
            self.client.batch_execute("COMMIT"),
        )
        .await;
        match (begun, rows) {
            (Err(cause), Err(error))
                if error.code() == Some(&SqlState::IN_FAILED_SQL_TRANSACTION) =>
            {
                Err(cause)
            }
            // If `BEGIN` failed, the statement ran as a transaction of its own, so its result
            // counts.
            (_, rows) => rows.and_then(|rows| committed.map(|()| rows)),
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.client.is_closed()
    }
}

/// Returns whether an error has ended only its statement, and not the session.
fn is_of_statement(error: &tokio_postgres::Error) -> bool {
    let reported = error.as_db_error();
    reported.is_some_and(|it| it.parsed_severity() == Some(Severity::Error))
}

impl<T: ToSql + Sync> SqlValue for T {
    fn typed(&self) -> (&(dyn ToSql + Sync), Type) {
        let scalars = [Type::INT8, Type::TEXT, Type::BYTEA];
        let arrays = [Type::INT8_ARRAY, Type::TEXT_ARRAY, Type::BYTEA_ARRAY];
        let found = scalars.into_iter().chain(arrays).find(T::accepts);
        (self, found.unwrap_or(Type::UNKNOWN))
    }
}
