//! The keys of [`once`](crate::Request::once) calls that an actor has handled, with their replies.
//! Pure code; times are milliseconds by the clock of the store.

use std::time::Duration;

use super::change::Change;
use super::clock::millis;
use super::repetition::{ReceivedRequest, SavedSignature, save_signature};
use super::{SaveError, StoredState};
use crate::actor::once::AttemptAnswer;
use crate::message::Body;
use crate::message::schema::OwnMethod;

/// The longest key of a request.
pub(crate) const REQUEST_KEY_BYTES_MAX: usize = 256;
/// The time for which a key is kept.
pub(super) const REQUEST_LIFETIME: Duration = Duration::from_hours(24);
/// The age from which a request may have lost its key. The last hour is for the errors of clocks.
const REQUEST_AGE_MAX: Duration = Duration::from_hours(23);
/// The most keys of one actor. Each save writes all of them.
const REQUESTS_MAX: usize = 1_000;
/// The most bytes of an actor's replies. More would take the room of its state for a day.
const REPLIES_BYTES_MAX: usize = 256 << 10;

/// A request that was handled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SavedRequest {
    pub(super) key: String,
    pub(super) digest: u64,
    pub(super) expires: u64,
    pub(super) reply: Option<StoredState>,
}

/// The requests of one actor.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SavedRequests {
    /// Oldest first.
    pub(super) handled: Vec<SavedRequest>,
    pub(super) signatures: Vec<SavedSignature>,
}

/// The request whose method runs.
pub(crate) struct OpenRequest {
    saved: SavedRequest,
    method: OwnMethod,
    /// The changes that wait for the reply.
    staged: Vec<Change>,
    /// Whether the method has asked for its reply to be saved.
    saves_reply: bool,
    /// The result of the method's last write. A failure stays.
    written: Option<Result<(), SaveError>>,
}

impl SavedRequests {
    /// Opens a request that must run. Returns the answer to any other.
    pub(super) fn open(
        &self,
        now: u64,
        request: &ReceivedRequest,
        age: Duration,
    ) -> Result<OpenRequest, AttemptAnswer> {
        let kept = || self.handled.iter().filter(|it| it.expires > now);
        match kept().find(|it| it.key == request.key) {
            Some(first) => Err(request.answer(first, &self.signatures)),
            None if age >= REQUEST_AGE_MAX => Err(AttemptAnswer::TooOld),
            None if kept().count() >= REQUESTS_MAX => Err(AttemptAnswer::TooManyKeys),
            None => Ok(OpenRequest {
                saved: SavedRequest {
                    key: request.key.clone(),
                    digest: request.own_digest(),
                    expires: now.saturating_add(millis(REQUEST_LIFETIME)),
                    reply: None,
                },
                method: request.method,
                staged: Vec::new(),
                saves_reply: false,
                written: None,
            }),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.handled.is_empty() && self.signatures.is_empty()
    }

    pub(super) fn drop_expired(&mut self, now: u64) {
        self.signatures.retain(|it| it.expires > now);
        self.handled.retain(|it| it.expires > now);
    }

    pub(super) fn insert(&mut self, mut request: SavedRequest, method: &OwnMethod) {
        save_signature(&mut self.signatures, &mut request, method);
        self.handled.retain(|it| it.key != request.key);
        let replies = self.handled.iter().flat_map(|it| &it.reply);
        let bytes: usize = replies.map(|it| it.bytes.len()).sum();
        let is_too_large = |it: &mut StoredState| bytes + it.bytes.len() > REPLIES_BYTES_MAX;
        request.reply.take_if(is_too_large);
        self.handled.push(request);
    }
}

impl OpenRequest {
    /// Keeps changes for the next write, which is at the latest that of the reply.
    pub(super) fn stage(&mut self, changes: Vec<Change>) {
        self.staged.extend(changes);
        self.saves_reply = true;
    }

    /// Returns the changes for a write of the method. Each such write has the key.
    pub(super) fn with_key(&mut self, changes: Vec<Change>) -> Vec<Change> {
        let key = Change::Request(self.saved.clone(), self.method);
        self.staged.drain(..).chain(changes).chain([key]).collect()
    }

    pub(super) fn note_write(&mut self, result: &Result<(), SaveError>) {
        if !matches!(self.written, Some(Err(_))) {
            self.written = Some(result.clone());
        }
    }

    /// Notes the reply of the method. Returns whether a further write must follow.
    pub(crate) fn finish(&mut self, reply: Option<Body>) -> bool {
        let shape = StoredState::shape_for(self.method.shape);
        self.saved.reply = reply.map(|it| StoredState {
            shape,
            bytes: it.as_bytes().to_vec(),
        });
        self.saves_reply || self.written.is_none()
    }

    /// Returns the error of the write that has failed. One that was dropped is in doubt.
    pub(crate) fn error(&self) -> SaveError {
        let error = self.written.clone().and_then(Result::err);
        error.unwrap_or(SaveError::InDoubt)
    }
}
