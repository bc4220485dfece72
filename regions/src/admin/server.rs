//! The HTTP server: bounded connections, and the token.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use quorate::host::erased;
use ring::digest::{Digest, SHA256, digest};
use tokio::net::TcpListener;
use tokio::task::{AbortHandle, JoinSet};

use crate::config::AdminConfig;

use super::http::routes;
use super::node::{AdminNode, DRAIN_TIMEOUT};

/// The most connections at one time. One more closes the oldest, so that idle clients block no
/// probe.
const CONNECTIONS_MAX: usize = 64;
/// Time limit for a connection, from its start to the end of the answer. Draining takes longest.
const CONNECTION_TIMEOUT: Duration = DRAIN_TIMEOUT.saturating_add(Duration::from_secs(10));
/// The longest request line with headers, in bytes.
const REQUEST_BYTES_MAX: usize = 16 << 10;
/// The pause after an error, such as when the process has no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Answers requests at the returned address, until the returned set is dropped.
///
/// # Errors
///
/// The address or the file with the token cannot be used.
pub(crate) async fn serve(
    config: &AdminConfig,
    node: AdminNode,
) -> io::Result<(SocketAddr, JoinSet<()>)> {
    let token = match &config.token_file {
        Some(path) => Some(read_token(&tokio::fs::read_to_string(path).await?)?),
        None => None,
    };
    let (open, guarded) = routes(config);
    let guarded = guarded.route_layer(middleware::from_fn_with_state(token, check_token));
    let router = open.merge(guarded).with_state(node);
    let listener = TcpListener::bind(config.listen).await?;
    let (address, mut tasks) = (listener.local_addr()?, JoinSet::new());
    tasks.spawn(erased(accept(listener, router)));
    Ok((address, tasks))
}

/// Accepts connections. All of them end when this is dropped.
async fn accept(listener: TcpListener, router: Router) {
    let mut http = http1::Builder::new();
    // The time limit below holds for the whole connection.
    http.keep_alive(false)
        .max_buf_size(REQUEST_BYTES_MAX)
        .header_read_timeout(None);
    let (mut connections, mut open) = (JoinSet::new(), VecDeque::<AbortHandle>::new());
    loop {
        let Ok((stream, _)) = listener.accept().await else {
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
        let service = TowerToHyperService::new(router.clone());
        let answering = http.serve_connection(TokioIo::new(stream), service);
        let answering = tokio::time::timeout(CONNECTION_TIMEOUT, answering);
        open.push_back(connections.spawn(erased(async move { drop(answering.await) })));
    }
}

fn read_token(text: &str) -> io::Result<Digest> {
    let token = text.trim();
    if token.is_empty() {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the file with the token is empty",
        ));
    }
    Ok(digest(&SHA256, token.as_bytes()))
}

/// Whether a request names this machine. Another name may be that of a web page which was led here
/// (DNS rebinding), and must not read the answers.
fn is_local(request: &Request) -> bool {
    let host = request.headers().get(header::HOST);
    let Some(host) = host.and_then(|host| host.to_str().ok()?.parse::<Authority>().ok()) else {
        return false;
    };
    let host = host.host().trim_matches(['[', ']']);
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

/// Refuses a request without the token, if there is one. Digests are compared, so that the time of
/// the comparison tells nothing about the token.
async fn check_token(
    State(token): State<Option<Digest>>,
    request: Request,
    next: Next,
) -> Response {
    if token.is_none() && !is_local(&request) {
        let help = "ask for localhost or a loopback address, or set a token_file in [admin]\n";
        return (StatusCode::FORBIDDEN, help).into_response();
    }
    let given = request.headers().get(header::AUTHORIZATION);
    let given = given.and_then(|value| bearer_token(value.as_bytes()));
    let is_allowed = token.is_none_or(|token| {
        given.is_some_and(|given| digest(&SHA256, given).as_ref() == token.as_ref())
    });
    if is_allowed {
        return next.run(request).await;
    }
    let help = "send the header `Authorization: Bearer TOKEN`, with the token of [admin]\n";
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
