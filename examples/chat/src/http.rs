//! The page and its HTTP API. Any node answers any request.

use axum::extract::{Path, State};
use axum::response::{Html, Redirect};
use axum::routing::{delete, get, put};
use axum::{Json, Router};
use quorate_regions::prelude::*;

use crate::room::{Line, Page, ROOMS, Room};

/// The time limit of a call. It is longer than a fail-over, so that a lost node only delays it.
const TIMEOUT: Duration = Duration::from_secs(20);

pub type Answer<T> = Result<T, HandlerError>;

#[derive(Default, serde::Deserialize)]
#[serde(default)]
pub struct RoomPath {
    place: String,
    room: String,
    id: String,
    number: u64,
}

pub fn routes(cluster: &Cluster) -> Router {
    let (chat, readiness) = (cluster.system().clone(), cluster.readiness());
    let socket = get(crate::socket::open).with_state((chat.clone(), cluster.stopping()));
    let room = Router::new()
        .route("/", get(page))
        .route("/socket", socket)
        .route("/lines/{id}", put(say))
        .route("/before/{number}", get(before))
        .route("/questions/{id}", put(ask))
        .route("/answers/{number}", delete(stop));
    Router::new()
        .route("/", get(nearest_lobby))
        .route("/ready", get(|| async move { readiness.check() }))
        .nest("/rooms/{place}/{room}", room)
        .with_state(chat)
}

async fn nearest_lobby(chat: State<System>) -> Redirect {
    let rooms = chat.keyed(ROOMS);
    let place = rooms.own_place().or(rooms.places().next());
    Redirect::temporary(&format!("/rooms/{}/lobby", place.unwrap_or_default()))
}

async fn page(chat: State<System>, path: Path<RoomPath>) -> Answer<Html<&'static str>> {
    room_of(&chat, &path).map(|_| Html(include_str!("page.html")))
}

/// The page chooses the id, and repeats the request until it has an answer.
async fn say(chat: State<System>, path: Path<RoomPath>, line: Json<Line>) -> Answer<Json<u64>> {
    let room = room_of(&chat, &path)?;
    Ok(Json(room.say(checked(line)?).once(path.0.id).await??))
}

async fn before(chat: State<System>, path: Path<RoomPath>) -> Answer<Json<Page>> {
    let room = room_of(&chat, &path)?;
    Ok(Json(room.before(path.number).timeout(TIMEOUT).await??))
}

async fn ask(chat: State<System>, path: Path<RoomPath>, line: Json<Line>) -> Answer<Json<u64>> {
    let room = room_of(&chat, &path)?;
    Ok(Json(room.consult(checked(line)?).once(path.0.id).await??))
}

async fn stop(chat: State<System>, path: Path<RoomPath>) -> Answer<()> {
    let room = room_of(&chat, &path)?;
    Ok(room.stop_answer(path.number).timeout(TIMEOUT).await?)
}

pub fn room_of(chat: &System, path: &RoomPath) -> Answer<ActorRef<Room>> {
    let rooms = chat.keyed(ROOMS);
    if !rooms.places().any(|it| it == path.place) {
        return Err(HandlerError::new(404, "no such place"));
    }
    check("a room's name", &path.room, 40)?;
    Ok(rooms.at(&path.place).get(&path.room))
}

fn checked(Json(line): Json<Line>) -> Answer<Line> {
    check("a user's name", &line.user, 40)?;
    check("a text", &line.text, 2000)?;
    Ok(line)
}

pub fn check(what: &str, text: &str, length_max: usize) -> Answer<()> {
    if text.trim().is_empty() || text.chars().count() > length_max {
        let rule = format!("{what} must have 1 to {length_max} characters");
        return Err(HandlerError::new(400, rule));
    }
    Ok(())
}
