//! A node's pool of connections to one database, and the retries of its requests.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::SaveError;
use quorate::host::{Mutex, erased};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;

use super::connection::{DatabaseConnection, SqlValues};
use super::endpoint::{DatabaseEndpoint, ServerAddress};
use super::error::DatabaseError;
use super::health::DatabaseHealth;
use super::saves::SharedSaves;
use crate::backoff::Backoff;
use crate::config::{PostgresConfig, StoreName};

/// The pauses between the attempts of a request.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));
/// The time after a failure during which requests return that failure's error instead of
/// connecting. It doubles with each failure in a row.
const RECONNECT_BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(1));
/// The idle time after which a connection is tested before it is used.
const PING_AFTER: Duration = Duration::from_secs(1);
/// The time after which a waiting request is reported as a problem, however long its `timeout` is.
const REPORT_AFTER: Duration = Duration::from_secs(5);

/// Up to `postgres.connections` connections, made when they are needed.
pub(super) struct ConnectionPool {
    pub(super) name: StoreName,
    section: PostgresConfig,
    /// One permit for each statement that may run.
    statements: Semaphore,
    /// One permit for each connection, also for one whose statement is being cancelled.
    sessions: Arc<Semaphore>,
    /// The server that has worked last. It is locked while a connection is being made.
    server: Arc<tokio::sync::Mutex<ServerAddress>>,
    state: Mutex<PoolState>,
    pub(super) saves: SharedSaves,
    pub(super) health: DatabaseHealth,
}

#[derive(Default)]
struct PoolState {
    /// The idle connections, each with the time of its last answer.
    idle: Vec<(DatabaseConnection, Instant)>,
    /// The digest of the URL of the newest connection. A connection with another URL is not used
    /// again, because a check of one database must not be followed by a save in another.
    url_digest: u64,
    /// The last failure since a connection was made.
    failure: Option<ServerFailure>,
    /// Whether all statements set their own isolation level, which begins after the first
    /// serialization failure. At `SERIALIZABLE`, a scan of the small table of shards locks all its
    /// rows, so the writes of different shards abort each other. The level is not set from the
    /// start, because that needs explicit transactions, which a pooler may not send to a standby.
    sets_isolation: bool,
    /// Whether a session has lacked its prepared statement, as happens behind a pooler that looks
    /// like a direct connection. No later statement is then prepared.
    has_lost_prepared: bool,
}

struct ServerFailure {
    error: DatabaseError,
    at: Instant,
    delay: Duration,
    /// The delays after further failures.
    backoff: Backoff,
}

/// The attempts of one request, which end at its deadline.
#[derive(Clone)]
pub(super) struct Retries {
    deadline: Instant,
    backoff: Backoff,
    /// The error to return at the deadline: the last known cause says more than the lack of time.
    cause: DatabaseError,
}

impl ConnectionPool {
    pub(super) fn new(name: StoreName, section: PostgresConfig) -> Self {
        Self {
            health: DatabaseHealth::new(name.clone()),
            name,
            statements: Semaphore::new(section.connections.into()),
            sessions: Arc::new(Semaphore::new(section.connections.into())),
            server: Arc::default(),
            state: Mutex::default(),
            saves: SharedSaves::default(),
            section,
        }
    }

    /// Starts the time limit of a request.
    pub(super) fn retries(&self) -> Retries {
        let limit = self.section.timeout;
        let failure = self.state.lock().failure_within(limit);
        Retries {
            deadline: Instant::now() + limit,
            backoff: BACKOFF,
            cause: failure.unwrap_or_else(DatabaseError::timeout),
        }
    }

    /// Makes the attempts of a request until one of them has a final result.
    pub(super) async fn request<T, F>(&self, attempt: impl Fn() -> F) -> Result<T, SaveError>
    where
        F: Future<Output = Result<T, DatabaseError>>,
    {
        let mut retries = self.retries();
        let attempts = pin!(async {
            loop {
                if let Some(result) = retries.attempt(attempt()).await {
                    return result.map_err(|it| it.for_caller(&self.name));
                }
            }
        });
        self.report_while_waiting(attempts).await
    }

    /// Runs a request, and reports a problem of the database for as long as the request is overdue.
    pub(super) async fn report_while_waiting<T>(
        &self,
        mut request: impl Future<Output = T> + Unpin,
    ) -> T {
        let mut _problem = None;
        loop {
            if let Ok(result) = timeout(REPORT_AFTER, &mut request).await {
                return result;
            }
            let failure = self.state.lock().failure_within(REPORT_AFTER);
            let silence = || unavailable(format!("no answer within {REPORT_AFTER:?}"));
            _problem = Some(self.health.report(&failure.unwrap_or_else(silence)));
        }
    }

    /// Runs a statement. The caller limits the time: dropping the future cancels the statement.
    pub(super) async fn query(
        self: &Arc<Self>,
        sql: &str,
        values: &SqlValues<'_>,
    ) -> Result<Vec<Row>, DatabaseError> {
        self.run(sql, values, false).await
    }

    /// As [`query`](Self::query), for a statement that runs many times a second.
    pub(super) async fn query_prepared(
        self: &Arc<Self>,
        sql: &str,
        values: &SqlValues<'_>,
    ) -> Result<Vec<Row>, DatabaseError> {
        let prepares = !self.state.lock().has_lost_prepared;
        self.run(sql, values, prepares).await
    }

    async fn run(
        self: &Arc<Self>,
        sql: &str,
        values: &SqlValues<'_>,
        prepares: bool,
    ) -> Result<Vec<Row>, DatabaseError> {
        let _permit = self.statements.acquire().await;
        let connection = self.live_connection().await?;
        let sets_isolation = self.state.lock().sets_isolation;
        let result = if sets_isolation {
            connection.query_read_committed(sql, values).await
        } else if prepares {
            connection.query_prepared(sql, values).await
        } else {
            connection.query(sql, values).await
        };
        match result.as_ref().err().and_then(tokio_postgres::Error::code) {
            Some(&SqlState::T_R_SERIALIZATION_FAILURE) => self.state.lock().sets_isolation = true,
            // The session has no prepared statement of that name, or has another program's
            // statement under that name.
            Some(&SqlState::INVALID_SQL_STATEMENT_NAME | &SqlState::PROTOCOL_VIOLATION) => {
                self.state.lock().has_lost_prepared |= prepares;
            }
            _ => {}
        }
        let result = result.map_err(DatabaseError::from);
        // After a failure of the server the connection is dropped, because a new connection may
        // lead to another server, as after a fail-over.
        match &result {
            Err(DatabaseError::Interrupted(_)) => {}
            Err(error @ DatabaseError::Unavailable(_)) => self.state.lock().fail(error),
            _ => self.state.lock().add_idle(connection),
        }
        result
    }

    /// Takes a connection that has answered lately.
    ///
    /// A connection that has been idle for longer must first answer a ping, early enough to leave
    /// the request time for a new connection. The statement itself cannot serve as that test,
    /// because a commit may be slow.
    pub(super) async fn live_connection(
        self: &Arc<Self>,
    ) -> Result<DatabaseConnection, DatabaseError> {
        loop {
            let idle =
                std::iter::from_fn(|| self.state.lock().idle.pop()).find(|it| !it.0.is_closed());
            let Some((connection, answered_at)) = idle else {
                self.grow().await?;
                continue;
            };
            let ping = || timeout(self.section.timeout / 3, connection.query("SELECT 1", &[]));
            if answered_at.elapsed() < PING_AFTER || matches!(ping().await, Ok(Ok(_))) {
                return Ok(connection);
            }
            // A firewall or a fail-over that has killed this connection has killed the others too.
            self.state.lock().idle.clear();
        }
    }

    /// Adds a connection unless one is idle. The attempt goes on after its request has timed out.
    /// Otherwise requests with little time left would abandon one handshake after another.
    async fn grow(self: &Arc<Self>) -> Result<(), DatabaseError> {
        let mut server = Arc::clone(&self.server).lock_owned().await;
        if !self.state.lock().idle.is_empty() {
            return Ok(());
        }
        if let Some(failure) = &self.state.lock().failure
            && failure.at.elapsed() < failure.delay
        {
            return Err(failure.error.clone());
        }
        let pool = Arc::clone(self);
        let attempt = tokio::spawn(erased(async move {
            let made = pool.connect(&mut server).await;
            let mut state = pool.state.lock();
            let connection = made.inspect_err(|error| state.fail(error))?;
            state.url_digest = connection.url_digest;
            state
                .idle
                .retain(|it| it.0.url_digest == connection.url_digest);
            state.add_idle(connection);
            state.failure = None;
            Ok(())
        }));
        attempt.await.map_err(unavailable)?
    }

    async fn connect(
        &self,
        server: &mut ServerAddress,
    ) -> Result<DatabaseConnection, DatabaseError> {
        let session = Arc::clone(&self.sessions).acquire_owned().await;
        let session = session.map_err(unavailable)?;
        let section = self.section.clone();
        let endpoint = spawn_blocking(move || DatabaseEndpoint::read(&section)).await;
        let endpoint = endpoint.map_err(unavailable)?.map_err(unavailable)?;
        let (connection, found) = endpoint.connect(*server, session).await?;
        *server = found;
        Ok(connection)
    }
}

impl PoolState {
    fn add_idle(&mut self, connection: DatabaseConnection) {
        if connection.url_digest == self.url_digest {
            self.idle.push((connection, Instant::now()));
        }
    }

    fn failure_within(&self, time: Duration) -> Option<DatabaseError> {
        let failure = self.failure.as_ref().filter(|it| it.at.elapsed() < time);
        failure.map(|it| it.error.clone())
    }

    fn fail(&mut self, error: &DatabaseError) {
        let last = self.failure.take();
        let mut backoff = last.map_or(RECONNECT_BACKOFF, |it| it.backoff);
        let delay = backoff.next_pause();
        self.failure = Some(ServerFailure {
            error: error.clone(),
            at: Instant::now(),
            delay,
            backoff,
        });
    }
}

impl Retries {
    /// Makes one attempt. Returns `None`, after a pause, if the caller should make another.
    pub(super) async fn attempt<T>(
        &mut self,
        attempt: impl Future<Output = Result<T, DatabaseError>>,
    ) -> Option<Result<T, DatabaseError>> {
        let result = timeout_at(self.deadline, attempt).await;
        let result = result.unwrap_or_else(|_| Err(self.cause.clone()));
        // Retry only if time is left for both the pause and the attempt, because an attempt that
        // the deadline cuts short would leave its write in doubt.
        let has_time = Instant::now() + 2 * self.backoff.peek() < self.deadline;
        match result {
            Err(DatabaseError::Mismatch) if has_time => {}
            Err(error) if has_time && error.is_outage() => self.cause = error,
            result => return Some(result),
        }
        sleep(self.backoff.next_pause()).await;
        None
    }
}

fn unavailable(why: impl std::fmt::Display) -> DatabaseError {
    DatabaseError::Unavailable(why.to_string())
}
