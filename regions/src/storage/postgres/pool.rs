//! The connections of a node. Each runs one statement at a time, as a transaction of its own.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, spawn_blocking};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, Row, Statement};

use crate::config::PostgresConfig;

use super::endpoint::DatabaseEndpoint;
use super::error::DatabaseError;
use super::schema;

/// The pause after a request's first failure. Each later pause is twice as long.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// The time after a failure to connect in which requests share its error.
const RECONNECT_DELAY: Duration = Duration::from_millis(200);

/// The values of a statement.
pub(super) type SqlValues<'a> = [&'a (dyn ToSql + Sync)];

/// Up to `postgres.connections` connections, made when they are needed.
pub(super) struct ConnectionPool {
    section: PostgresConfig,
    permits: Semaphore,
    idle: Mutex<Vec<PooledConnection>>,
    /// The last failure to connect. It is locked while a connection is being made.
    connecting: Arc<tokio::sync::Mutex<Option<(Instant, DatabaseError)>>>,
}

struct PooledConnection {
    client: Client,
    socket: AbortHandle,
    prepared: HashMap<&'static str, Statement>,
}

/// The attempts of one request, which end at its deadline.
#[derive(Clone)]
pub(super) struct Retries {
    deadline: Instant,
    pause: Duration,
}

impl ConnectionPool {
    pub(super) fn new(section: PostgresConfig) -> Self {
        Self {
            permits: Semaphore::new(section.connections.into()),
            idle: Mutex::default(),
            connecting: Arc::default(),
            section,
        }
    }

    /// Starts the time limit of a request.
    pub(super) fn retries(&self) -> Retries {
        Retries {
            deadline: Instant::now() + self.section.timeout,
            pause: PAUSE_MIN,
        }
    }

    /// Runs a statement, without a time limit. Dropping the future closes its connection.
    pub(super) async fn query(
        self: &Arc<Self>,
        sql: &'static str,
        values: &SqlValues<'_>,
    ) -> Result<Vec<Row>, DatabaseError> {
        let _permit = self.permits.acquire().await;
        let mut connection = loop {
            let idle = std::iter::from_fn(|| self.idle().pop()).find(|it| !it.client.is_closed());
            match idle {
                Some(connection) => break connection,
                None => self.grow().await?,
            }
        };
        let result = connection.query(sql, values).await;
        // After a fail-over, the connection may lead to a server that only reads.
        if !matches!(result, Err(DatabaseError::Unavailable(_))) {
            self.idle().push(connection);
        }
        result
    }

    /// Adds a connection unless one is idle. The attempt outlives its request: requests that have
    /// waited long would otherwise abandon one handshake after the other.
    async fn grow(self: &Arc<Self>) -> Result<(), DatabaseError> {
        let mut failure = Arc::clone(&self.connecting).lock_owned().await;
        if !self.idle().is_empty() {
            return Ok(());
        }
        if let Some((at, error)) = &*failure
            && at.elapsed() < RECONNECT_DELAY
        {
            return Err(error.clone());
        }
        let pool = Arc::clone(self);
        let attempt = tokio::spawn(async move {
            let made = timeout(pool.section.timeout, pool.connect()).await;
            let made = made.unwrap_or_else(|_| Err(DatabaseError::timeout()));
            *failure = made.as_ref().err().map(|it| (Instant::now(), it.clone()));
            made.map(|connection| pool.idle().push(connection))
        });
        let ended = attempt.await;
        ended.map_err(|error| DatabaseError::Unavailable(error.to_string()))?
    }

    async fn connect(&self) -> Result<PooledConnection, DatabaseError> {
        let section = self.section.clone();
        let endpoint = spawn_blocking(move || DatabaseEndpoint::read(&section)).await;
        let endpoint = endpoint.unwrap_or_else(|error| Err(error.to_string()));
        let endpoint = endpoint.map_err(DatabaseError::Unavailable)?;
        let (client, socket) = endpoint.connect().await?;
        let connection = PooledConnection {
            client,
            socket,
            prepared: HashMap::new(),
        };
        let client = &connection.client;
        // Otherwise abandoned statements that wait for a lock would use up the server's sessions.
        let limit = self.section.timeout.as_millis();
        client
            .batch_execute(&format!("SET statement_timeout = {limit}"))
            .await?;
        schema::ensure(client).await?;
        // A plan that was made for a small table must not scan it after it has grown. This is only
        // a hint, which other servers need not know.
        let _ = client
            .batch_execute("SET enable_seqscan = off; SET enable_bitmapscan = off")
            .await;
        Ok(connection)
    }

    fn idle(&self) -> MutexGuard<'_, Vec<PooledConnection>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PooledConnection {
    async fn query(
        &mut self,
        sql: &'static str,
        values: &SqlValues<'_>,
    ) -> Result<Vec<Row>, DatabaseError> {
        let statement = match self.prepared.entry(sql) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(self.client.prepare(sql).await?),
        };
        // This reads up to the end of the transaction, so a failed commit is an error.
        Ok(self.client.query(statement, values).await?)
    }
}

impl Drop for PooledConnection {
    fn drop(&mut self) {
        // The task would wait for the answers of a silent server.
        self.socket.abort();
    }
}

impl Retries {
    /// Makes one attempt. Returns `None`, after a pause, if the caller should make another.
    pub(super) async fn attempt<T>(
        &mut self,
        attempt: impl Future<Output = Result<T, DatabaseError>>,
    ) -> Option<Result<T, DatabaseError>> {
        let result = timeout_at(self.deadline, attempt).await;
        let result = result.unwrap_or_else(|_| Err(DatabaseError::timeout()));
        // An attempt needs time too. One that is cut short would hide the reason of the failure.
        let has_time = Instant::now() + 2 * self.pause < self.deadline;
        if !has_time || !result.as_ref().is_err_and(DatabaseError::is_transient) {
            return Some(result);
        }
        sleep(self.pause).await;
        self.pause = PAUSE_MAX.min(2 * self.pause);
        None
    }

    /// Makes attempts until one of them has a final result.
    pub(super) async fn run<T, F>(mut self, attempt: impl Fn() -> F) -> Result<T, DatabaseError>
    where
        F: Future<Output = Result<T, DatabaseError>>,
    {
        loop {
            if let Some(result) = self.attempt(attempt()).await {
                return result;
            }
        }
    }
}
