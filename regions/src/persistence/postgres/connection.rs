//! One connection to the database.
//!
//! Each statement is sent as a whole, unnamed, and is a transaction of its own. Nothing is kept in
//! the session, so a pooler may give each statement another one and share it with other programs.
//!
//! Dropping a connection cancels its statement. A server does not notice a closed socket while it
//! waits for a lock or a synchronous standby, so abandoned statements would use up its sessions.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join3;
use quorate::host::erased;
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use tokio::time::timeout;
use tokio_postgres::error::SqlState;
use tokio_postgres::tls::{MakeTlsConnect, TlsConnect};
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Config, Row, Socket};

/// The time in which the statement of a dropped connection may end by itself.
const CANCEL_DELAY: Duration = Duration::from_millis(100);
/// The time for which a cancelled statement counts as a session. A dead connection never answers.
const CANCELLED_SESSION_TIME: Duration = Duration::from_millis(300);
/// The time after which the socket of a cancelled statement is closed without an answer.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);
/// Begins a transaction. The timeout frees its locks if the node is lost just before the `COMMIT`.
const BEGIN_READ_COMMITTED: &str =
    "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = '5s'";

/// The values of a statement.
pub(super) type SqlValues<'a> = [&'a dyn SqlValue];

/// A value that knows its type in SQL, so that no round trip must ask the server for it.
pub(super) trait SqlValue: Sync {
    fn typed(&self) -> (&(dyn ToSql + Sync), Type);
}

/// A connection, whose socket belongs to a task.
pub(super) struct DatabaseConnection {
    client: Client,
    /// Wakes the task when it is dropped.
    _in_use: oneshot::Sender<()>,
}

impl DatabaseConnection {
    /// Connects to the one server of `config`. The permit is kept while the session lasts.
    pub(super) async fn open<T>(
        config: &Config,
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
            // A cancelled commit succeeds without its standby, so nobody may read the answer.
            let mut ended = Box::pin(async { tokio::join!(token.cancel_query(tls), socket) });
            if timeout(CANCELLED_SESSION_TIME, &mut ended).await.is_err() {
                drop(session);
                let _ = timeout(CANCEL_TIMEOUT, ended).await;
            }
        }));
        Ok(Self {
            client,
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

    /// Runs a statement at the isolation level `READ COMMITTED`, also in one round trip.
    pub(super) async fn query_read_committed(
        &self,
        sql: &str,
        values: &SqlValues<'_>,
    ) -> Result<Vec<Row>, tokio_postgres::Error> {
        // The client sends each request at the first poll of its future, so in this order.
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
            // Without its `BEGIN`, the statement was a transaction of its own.
            (_, rows) => rows.and_then(|rows| committed.map(|()| rows)),
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.client.is_closed()
    }
}

impl<T: ToSql + Sync> SqlValue for T {
    fn typed(&self) -> (&(dyn ToSql + Sync), Type) {
        let scalars = [Type::INT8, Type::TEXT, Type::BYTEA];
        let arrays = [Type::INT8_ARRAY, Type::TEXT_ARRAY, Type::BYTEA_ARRAY];
        let found = scalars.into_iter().chain(arrays).find(T::accepts);
        (self, found.unwrap_or(Type::UNKNOWN))
    }
}
