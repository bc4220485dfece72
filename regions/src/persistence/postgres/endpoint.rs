//! Reads the files of `[postgres]`, and finds a server that accepts writes.
//!
//! Each address of each host is tried in order. A silent address delays the next attempt only
//! briefly, and its own attempt goes on meanwhile, as in RFC 8305. So a distant server still gets
//! the whole time limit.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::net::lookup_host;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_postgres::NoTls;
use tokio_postgres::config::{Host, LoadBalanceHosts, SslMode};

use crate::config::PostgresConfig;
use crate::os::random;

use super::connection::DatabaseConnection;
use super::error::DatabaseError;
use super::schema;
use super::tls::DatabaseTls;
use super::url::DatabaseUrl;

/// The servers of the database, and the means to connect to them.
pub(super) struct DatabaseEndpoint {
    url: DatabaseUrl,
    tls: Option<DatabaseTls>,
    timeout: Duration,
    url_digest: u64,
}

/// A host of the URL by its position, and one of its addresses. A Unix socket has no address.
#[derive(Clone, Copy, Default)]
pub(super) struct ServerAddress {
    host: usize,
    ip: Option<IpAddr>,
}

impl DatabaseEndpoint {
    /// Reads the URL and the certificates. It blocks.
    pub(super) fn read(section: &PostgresConfig) -> Result<Self, String> {
        let file = section.url_file.display();
        let text = std::fs::read_to_string(&section.url_file);
        let text = text.map_err(|error| format!("cannot read the url_file {file}: {error}"))?;
        let url = DatabaseUrl::parse(&text, section.ca.as_deref());
        let url = url.map_err(|why| format!("the URL in {file} {why}"))?;
        let tls = url.tls.as_ref().map(DatabaseTls::read).transpose()?;
        let timeout = section.timeout;
        Ok(Self {
            url,
            tls,
            timeout,
            url_digest: crate::id::hash(&[&text]),
        })
    }

    /// Connects within `postgres.timeout`. Tries `last`, the server that worked last, first.
    pub(super) async fn connect(
        &self,
        last: ServerAddress,
        session: OwnedSemaphorePermit,
    ) -> Result<(DatabaseConnection, ServerAddress), DatabaseError> {
        let (deadline, session) = (Instant::now() + self.timeout, &Arc::new(session));
        let hosts = self.in_order((0..self.url.hosts.len()).collect(), &last.host);
        self.first_success(hosts, |host| async move {
            let ips = within(deadline, self.resolve(host)).await?;
            self.first_success(self.in_order(ips, &last.ip), |ip| async move {
                let server = ServerAddress { host, ip };
                let connection = within(deadline, self.connect_to(server, session)).await?;
                Ok((connection, server))
            })
            .await
        })
        .await
    }

    async fn resolve(&self, host: usize) -> Result<Vec<Option<IpAddr>>, DatabaseError> {
        let host = &self.url.hosts[host];
        let (Host::Tcp(name), None) = (&host.name, host.address) else {
            return Ok(vec![host.address]);
        };
        match lookup_host((name.as_str(), host.port)).await {
            Ok(found) => Ok(found.map(|it| Some(it.ip())).collect()),
            Err(error) => Err(DatabaseError::Unavailable(error.to_string())),
        }
    }

    async fn connect_to(
        &self,
        server: ServerAddress,
        session: &Arc<OwnedSemaphorePermit>,
    ) -> Result<DatabaseConnection, DatabaseError> {
        let (mut config, host) = (self.url.shared.clone(), &self.url.hosts[server.host]);
        config.port(host.port);
        // As in libpq, a Unix socket is never encrypted.
        match &host.name {
            Host::Tcp(name) => config.host(name),
            Host::Unix(folder) => config.host_path(folder).ssl_mode(SslMode::Disable),
        };
        if let Some(ip) = server.ip {
            config.hostaddr(ip);
        }
        let session = Arc::clone(session);
        let connection = match self.tls.clone() {
            Some(tls) => DatabaseConnection::open(&config, self.url_digest, tls, session).await?,
            None => DatabaseConnection::open(&config, self.url_digest, NoTls, session).await?,
        };
        schema::ensure(&connection).await?;
        Ok(connection)
    }

    fn in_order<T: PartialEq>(&self, mut candidates: Vec<T>, last: &T) -> Vec<T> {
        if self.url.shared.get_load_balance_hosts() == LoadBalanceHosts::Random {
            candidates.sort_by_cached_key(|_| random::u64());
        } else {
            candidates.sort_by_key(|it| it != last);
        }
        candidates
    }

    /// Starts the attempts one after the other, all within the first half of the time limit.
    async fn first_success<C, T, F>(
        &self,
        candidates: Vec<C>,
        attempt: impl Fn(C) -> F,
    ) -> Result<T, DatabaseError>
    where
        F: Future<Output = Result<T, DatabaseError>>,
    {
        let delay = self.timeout / 2 / candidates.len().max(2) as u32;
        let mut candidates = candidates.into_iter();
        let (mut attempts, mut errors) = (FuturesUnordered::new(), Vec::new());
        loop {
            attempts.extend(candidates.next().map(&attempt));
            tokio::select! {
                result = attempts.next() => match result {
                    Some(Ok(success)) => return Ok(success),
                    Some(Err(error)) => errors.push(error),
                    None => return Err(DatabaseError::of_connecting(errors)),
                },
                () = sleep(delay), if candidates.len() > 0 => {}
            }
        }
    }
}

async fn within<T>(
    deadline: Instant,
    step: impl Future<Output = Result<T, DatabaseError>>,
) -> Result<T, DatabaseError> {
    let result = timeout_at(deadline, step).await;
    result.unwrap_or_else(|_| Err(DatabaseError::timeout()))
}
