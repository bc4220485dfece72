//! Reads the body of a POST. A large body is read only as far as the [`MemoryBudget`] has room.

use std::error::Error;
use std::time::Duration;

use axum::RequestExt as _;
use axum::body::{BodyDataStream, Bytes, HttpBody as _};
use axum::extract::Request;
use axum::http::{HeaderMap, header};
use futures_util::StreamExt as _;
use http_body_util::LengthLimitError;
use tokio::time::timeout;

use super::memory::{LARGE, MemoryBudget, Reservation};
use super::problem::{Handled, HttpProblem};

/// The longest pause within a large body. Without it, a client that has vanished would keep its
/// memory reserved.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the body, and the reservation of a large one. An empty body stands for no arguments.
pub(super) async fn read(
    request: Request,
    memory: &MemoryBudget,
) -> Result<(Bytes, Option<Reservation>), HttpProblem> {
    check_media_type(request.headers())?;
    let body = request.into_limited_body();
    let size = body.size_hint();
    let (mut chunks, mut json) = (body.into_data_stream(), Vec::new());
    while size.lower() < LARGE as u64 && json.len() < LARGE {
        match chunks.next().await {
            Some(chunk) => json.extend_from_slice(&chunk.map_err(|it| unreadable(&it))?),
            None if json.is_empty() => return Ok((Bytes::from_static(b"{}"), None)),
            None => return Ok((json.into(), None)),
        }
    }
    match memory.reserve_body(size.upper()).await {
        Ok(reservation) => {
            while let Some(chunk) = next_in_time(&mut chunks).await? {
                json.extend_from_slice(&chunk);
            }
            Ok((json.into(), Some(reservation)))
        }
        Err(refusal) => {
            drop(json);
            // Most clients read an answer only after they have sent the whole body.
            while next_in_time(&mut chunks).await?.is_some() {}
            Err(refusal)
        }
    }
}

/// Prevents cross-site request forgery: a browser sends this media type to another site only after
/// a CORS preflight.
fn check_media_type(headers: &HeaderMap) -> Result<(), HttpProblem> {
    let media_type = headers.get(header::CONTENT_TYPE);
    let media_type = media_type.and_then(|it| it.to_str().ok()?.split(';').next());
    if media_type.is_some_and(|it| it.trim().eq_ignore_ascii_case("application/json")) {
        return Ok(());
    }
    let why = "each POST needs the header `Content-Type: application/json`";
    Err(HttpProblem::new(
        415,
        "unsupported_media_type",
        Handled::No,
        why,
    ))
}

async fn next_in_time(chunks: &mut BodyDataStream) -> Result<Option<Bytes>, HttpProblem> {
    let chunk = timeout(READ_TIMEOUT, chunks.next()).await.map_err(|_| {
        let why = "the rest of the body has not arrived; send the request again";
        HttpProblem::new(503, "unavailable", Handled::No, why)
    })?;
    chunk.transpose().map_err(|it| unreadable(&it))
}

fn unreadable(error: &(dyn Error + 'static)) -> HttpProblem {
    let mut causes = std::iter::successors(Some(error), |it| (*it).source());
    if causes.any(<dyn Error>::is::<LengthLimitError>) {
        let why = "the body is too large; send it in parts";
        return HttpProblem::new(413, "too_large", Handled::No, why);
    }
    HttpProblem::invalid_input(format!("the body cannot be read: {error}"))
}
