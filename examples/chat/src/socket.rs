//! The WebSocket that brings a page the lines, answers and users of a room, wherever it runs.

use axum::extract::ws::{WebSocket, WebSocketUpgrade};
use axum::extract::{Path, Query, State};
use axum::response::Response;
use futures_util::{StreamExt, stream};
use quorate::streams::{Position, SubscriptionError};
use quorate_regions::prelude::*;
use quorate_regions::serving::Stopping;
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};

use crate::http::{Answer, RoomPath, check, room_of};
use crate::room::{HEARTBEAT, Room};

#[derive(serde::Deserialize)]
pub struct Visit {
    user: String,
    after: Position,
    words: Position,
}

pub async fn open(
    State((chat, stopping)): State<(System, Stopping)>,
    path: Path<RoomPath>,
    Query(visit): Query<Visit>,
    upgrade: WebSocketUpgrade,
) -> Answer<Response> {
    let room = room_of(&chat, &path)?;
    check("a user's name", &visit.user, 40)?;
    let upgrade = upgrade.max_frame_size(1024).max_message_size(1024);
    Ok(upgrade.on_upgrade(move |mut socket| async move {
        let end = tokio::select! {
            end = follow(&chat, &room, &visit, &mut socket) => end,
            // The socket has no work to finish, so it needs no guard. The page reconnects.
            () = stopping => return,
        };
        if let Err(error) = end {
            let reset = matches!(error, SubscriptionError::Replaced);
            let update = json!({ "error": error.to_string(), "reset": reset });
            let _ = socket.send(update.to_string().into()).await;
        }
    }))
}

async fn follow(
    chat: &System,
    room: &ActorRef<Room>,
    Visit { user, after, words }: &Visit,
    socket: &mut WebSocket,
) -> Result<(), SubscriptionError> {
    let mut lines = chat.subscribe(room, *after, |it, at| it.lines(at)).await?;
    let mut words = chat.subscribe(room, *words, |it, at| it.words(at)).await?;
    let mut presence = Box::pin(stream::unfold(Duration::ZERO, |pause| async move {
        sleep(pause).await;
        Some((room.heartbeat(user).await.ok(), HEARTBEAT))
    }));
    let mut heard = Instant::now();
    loop {
        let update = tokio::select! {
            Some(line) = lines.next() => {
                let (at, line) = line?;
                json!({ "position": at, "number": at.number(), "line": line })
            }
            Some(word) = words.next() => json!({ "word": word?.1, "words": words.position() }),
            Some(users) = presence.next() => json!({ "users": users, "words": words.position() }),
            // The page answers each list of users, so silence means that its network is gone.
            () = sleep_until(heard + 10 * HEARTBEAT) => return Ok(()),
            received = socket.recv() => {
                let Some(Ok(_)) = received else { return Ok(()) };
                heard = Instant::now();
                continue;
            }
        };
        if socket.send(update.to_string().into()).await.is_err() {
            return Ok(());
        }
    }
}
