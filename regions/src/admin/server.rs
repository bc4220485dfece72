//! The operator's HTTP server: accepts a bounded number of connections, and finds the role of each
//! request.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use quorate::host::erased;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio_rustls::TlsAcceptor;

use crate::access::{ANONYMOUS, AccessRole, AuditedAction, RoleGrant, WatchedAccess};
use crate::config::AdminConfig;

use super::http::routes;
use super::node::{AdminNode, DRAIN_TIMEOUT};
use super::tls;

/// The most open connections. A further connection closes the oldest one, so that idle clients
/// cannot block a health probe.
const CONNECTIONS_MAX: usize = 64;
/// Time limit for a connection, from its start to the end of the answer. Draining takes longest.
const CONNECTION_TIMEOUT: Duration = DRAIN_TIMEOUT.saturating_add(Duration::from_secs(10));
/// The longest request line with headers, in bytes.
const REQUEST_BYTES_MAX: usize = 16 << 10;
/// The pause after an error, such as when the process has no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Finds the role of each request.
#[derive(Clone)]
struct Tokens {
    access: WatchedAccess,
    /// The role of each request from this machine, if no token is required.
    local_role: Option<AccessRole>,
}

/// Starts the server, and returns its address and its tasks. Dropping the tasks stops the server.
/// `tls` has the paths of a certificate and of its key.
///
/// # Errors
///
/// The address, the certificate or the file with the token cannot be used.
pub(crate) async fn serve(
    config: &AdminConfig,
    access: WatchedAccess,
    node: AdminNode,
) -> io::Result<(SocketAddr, JoinSet<()>)> {
    if let Some(path) = &config.token_file
        && tokio::fs::read_to_string(path).await?.trim().is_empty()
    {
        let why = "the file with the token is empty";
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    let mut tasks = JoinSet::new();
    let tls = match config.tls_files() {
        Some((cert, key)) => {
            Some(tls::watch((cert.clone(), key.clone()), access.clone(), &mut tasks).await?)
        }
        None => None,
    };
    let is_required = config.token_file.is_some() || access.file().is_some();
    let local_role = if config.write {
        AccessRole::Tokenless
    } else {
        AccessRole::ReadOnly
    };
    let local_role = (!is_required).then_some(local_role);
    let tokens = Tokens { access, local_role };
    let (open, guarded) = routes();
    let guarded = guarded.route_layer(middleware::from_fn_with_state(tokens, check_token));
    let router = open.merge(guarded).with_state(node);
    let listener = TcpListener::bind(config.listen).await?;
    let address = listener.local_addr()?;
    tasks.spawn(erased(accept(listener, tls, router)));
    Ok((address, tasks))
}

/// Accepts connections. All of them end when this is dropped.
async fn accept(listener: TcpListener, tls: Option<watch::Receiver<TlsAcceptor>>, router: Router) {
    let (mut connections, mut open) = (JoinSet::new(), VecDeque::<AbortHandle>::new());
    loop {
        let Ok((stream, from)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        while connections.try_join_next().is_some() {}
        open.retain(|connection| !connection.is_finished());
        if open.len() >= CONNECTIONS_MAX
            && let Some(oldest) = open.pop_front()
        {
            oldest.abort();
        }
        let tls = tls.as_ref().map(|it| it.borrow().clone());
        let answering = answer(stream, tls, router.clone().layer(Extension(from)));
        let answering = tokio::time::timeout(CONNECTION_TIMEOUT, answering);
        open.push_back(connections.spawn(erased(async move { drop(answering.await) })));
    }
}

/// Answers the request of one connection. Nobody needs to know why a connection has failed.
async fn answer(stream: TcpStream, tls: Option<TlsAcceptor>, router: Router) -> Option<()> {
    let stream: Box<dyn Stream> = match tls {
        Some(tls) => Box::new(tls.accept(stream).await.ok()?),
        None => Box::new(stream),
    };
    // No timeout for the headers, because `accept` limits the time of the whole connection.
    let answering = http1::Builder::new()
        .keep_alive(false)
        .max_buf_size(REQUEST_BYTES_MAX)
        .header_read_timeout(None)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(router));
    answering.await.ok()
}

/// A connection with or without TLS, so that hyper is compiled only once.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Returns whether the `Host` header names this machine. With any other host, the request may come
/// from a web page whose domain was pointed here (DNS rebinding), which must not read the answers.
fn is_local(request: &Request) -> bool {
    let host = request.headers().get(header::HOST);
    let Some(host) = host.and_then(|host| host.to_str().ok()?.parse::<Authority>().ok()) else {
        return false;
    };
    let host = host.host().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Gives a request its [`Principal`](crate::access::Principal), or refuses it.
async fn check_token(
    State(Tokens { access, local_role }): State<Tokens>,
    Extension(from): Extension<SocketAddr>,
    mut request: Request,
    next: Next,
) -> Response {
    let given = request.headers().get(header::AUTHORIZATION);
    let found = match local_role {
        None => given.and_then(|it| access.token(bearer_token(it.as_bytes())?)),
        Some(role) => is_local(&request).then(|| (ANONYMOUS.to_owned(), role)),
    };
    if let Some((name, role)) = found {
        let principal = access.principal(name, Some(RoleGrant::of(role)), from);
        request.extensions_mut().insert(principal);
        return next.run(request).await;
    }
    let (stranger, path) = (
        access.principal(ANONYMOUS.to_owned(), None, from),
        request.uri().path(),
    );
    let refuse =
        |why: &str| stranger.refuse(&AuditedAction::new("http", path), why.to_owned()) + "\n";
    if local_role.is_some() {
        let help =
            refuse("ask for localhost or a loopback address, or set a token_file in [admin]");
        return (StatusCode::FORBIDDEN, help).into_response();
    }
    let help = refuse(
        "send the header `Authorization: Bearer TOKEN`, with a token that this node accepts",
    );
    let challenge = [(header::WWW_AUTHENTICATE, "Bearer realm=\"quorate\"")];
    (StatusCode::UNAUTHORIZED, challenge, help).into_response()
}

/// Returns the token of a header `Authorization`. The scheme may have any case (RFC 9110, 11.1).
fn bearer_token(header: &[u8]) -> Option<&[u8]> {
    const SCHEME: &[u8] = b"Bearer ";
    let (scheme, token) = header.split_at_checked(SCHEME.len())?;
    scheme
        .eq_ignore_ascii_case(SCHEME)
        .then(|| token.trim_ascii())
}
