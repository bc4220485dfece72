//! [`Target`]: the user behind a request, and the actor that this user reaches.

use std::any::Any;
use std::borrow::Cow;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use quorate::{Actor, ActorRef, Name, System};
use ring::digest;

use super::problem::{Handled, HttpProblem};
use crate::node::NodeNames;
use crate::sharding::{KEY_BYTES_MAX, KeyedActors, Places};

/// The user behind a request, and the actor that this user reaches. Create it from the value of
/// your extractor, which must already have checked that the user may use the actor.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct Target {
    user: String,
    key: Vec<String>,
    place: Option<String>,
}

/// A [`Target`], with the value of the program's extractor.
pub(super) struct RouteUser {
    pub(super) target: Target,
    pub(super) extracted: Box<dyn Any + Send>,
}

/// Runs the program's extractor with the state `S` of the router. The error is its rejection.
pub(super) type Identify<S> = Arc<
    dyn for<'a> Fn(&'a mut Parts, &'a S) -> BoxFuture<'a, Result<RouteUser, Response>>
        + Send
        + Sync,
>;

pub(super) type MakeTarget<X> = Arc<dyn Fn(&X) -> Target + Send + Sync>;

impl Target {
    /// Names a user, and the key of an actor or the id of a workflow. The parts of the key are
    /// joined by `/`. If there are several parts and any of them contains `/`, the request is
    /// refused.
    ///
    /// Each user has idempotency keys of their own, so `user` must differ between all users, also
    /// those of other tenants, and must stay the same when a user signs in again.
    pub fn new(user: impl Into<String>, key: impl IntoIterator<Item: AsRef<str>>) -> Self {
        Self {
            key: key.into_iter().map(|it| it.as_ref().to_owned()).collect(),
            ..Self::without_key(user)
        }
    }

    /// Names a user of a singleton.
    pub fn without_key(user: impl Into<String>) -> Self {
        Self {
            user: user.into(),
            key: Vec::new(),
            place: None,
        }
    }

    /// Names the actor's [place](KeyedActors::at), or its region if its name is regional. This is
    /// required for a name that has places or is regional, because the actor would otherwise depend
    /// on which node receives the request.
    pub fn at(mut self, place: impl Into<String>) -> Self {
        self.place = Some(place.into());
        self
    }

    /// Returns the key that an actor saves for an `Idempotency-Key`. Its format must never change,
    /// or actors would not recognise the keys that they have saved.
    pub(super) fn idempotency_key(&self, sent: &[u8]) -> String {
        let mut hash = digest::Context::new(&digest::SHA256);
        hash.update(&(self.user.len() as u32).to_le_bytes());
        hash.update(self.user.as_bytes());
        hash.update(sent);
        format!("http:{}", hex::encode(hash.finish()))
    }

    pub(super) fn key(&self) -> Result<Cow<'_, str>, HttpProblem> {
        let key = match &self.key[..] {
            [only] => Cow::from(only),
            parts => parts.join("/").into(),
        };
        let why = match &self.key[..] {
            [] => {
                return Err(HttpProblem::mistake(
                    "its `Target` needs a key; use `Target::new`",
                ));
            }
            [_, _, ..] if self.key.iter().any(|it| it.contains('/')) => "must not contain `/`",
            _ if self.key.iter().any(String::is_empty) => "must not be empty",
            _ if key.len() > KEY_BYTES_MAX => "is too long",
            _ => return Ok(key),
        };
        let why = format!("a name or an id in this request {why}");
        Err(HttpProblem::new(400, "invalid_key", Handled::No, why))
    }

    pub(super) fn keyed<A: Actor>(
        &self,
        system: &System,
        name: Name<A>,
    ) -> Result<KeyedActors<A>, HttpProblem> {
        let actors = names(system)?.keyed(name).map_err(HttpProblem::mistake)?;
        let place = self.place_among(actors.all_places().map_err(HttpProblem::mistake)?)?;
        Ok(match place {
            Some(place) => actors.at(place),
            None => actors,
        })
    }

    pub(super) fn singleton<A: Actor>(
        &self,
        system: &System,
        name: Name<A>,
    ) -> Result<ActorRef<A>, HttpProblem> {
        if !self.key.is_empty() {
            let why = "a singleton has no key; use `Target::without_key`";
            return Err(HttpProblem::mistake(why));
        }
        let refs = names(system)?.singleton_refs(name);
        let refs = refs.map_err(HttpProblem::mistake)?;
        let actor = match self.place_among(&refs)? {
            Some(region) => refs.in_region(region),
            None => refs.get(None),
        };
        Ok(ActorRef::clone(actor.map_err(HttpProblem::mistake)?))
    }

    fn place_among<T: Clone>(&self, places: &Places<T>) -> Result<Option<&str>, HttpProblem> {
        match self.place.as_deref() {
            Some(place) if !places.names().any(|it| it == place) => {
                let why = "there is no such place";
                Err(HttpProblem::new(404, "no_such_place", Handled::No, why))
            }
            None if places.needs_place() => Err(HttpProblem::mistake(
                "its name has places, or is regional; add `.at(place)` to its `Target`",
            )),
            place => Ok(place),
        }
    }
}

fn names(system: &System) -> Result<Arc<NodeNames>, HttpProblem> {
    let has_left = |_| HttpProblem::new(503, "unavailable", Handled::No, "this node has stopped");
    NodeNames::of(system).map_err(has_left)
}

pub(super) fn identify<X, S>(target: MakeTarget<X>) -> Identify<S>
where
    X: FromRequestParts<S> + Send + 'static,
    S: Sync,
{
    Arc::new(move |request, state| {
        let target = Arc::clone(&target);
        Box::pin(async move {
            let extracted = X::from_request_parts(request, state).await;
            let extracted = extracted.map_err(IntoResponse::into_response)?;
            Ok(RouteUser {
                target: target(&extracted),
                extracted: Box::new(extracted),
            })
        })
    })
}
