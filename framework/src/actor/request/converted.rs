//! Requests from a node whose program has other types. The receiver converts the arguments and the
//! reply, so no round trip is added and casts keep their order (rule W57).

use std::sync::Arc;

use crate::actor::request::guard::GuardedPeer;
use crate::actor::request::node_link::{Answer, Encode, RequestId, archived};
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{CallError, Failure, Refusal};
use crate::actor::system::System;
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::Body;
use crate::message::form::Form;
use crate::message::schema::{CallConversion, Mismatch, OwnMethod};
use crate::runtime::log_limiter::LogLimiter;

/// Converts one request and its reply, and reports the values that it must refuse.
pub(crate) struct Converter {
    pub(crate) conversion: Arc<CallConversion>,
    receiver: CalledMethod,
}

/// The method that a request is for.
pub(crate) struct CalledMethod {
    pub(crate) system: System,
    pub(crate) actor: &'static str,
    pub(crate) method: OwnMethod,
}

impl Converter {
    /// Converts the arguments. Returns them with the converter for the reply.
    pub(crate) fn begin(
        receiver: CalledMethod,
        conversion: &Result<Arc<CallConversion>, Mismatch>,
        arguments: &Body,
    ) -> Result<(Self, Body), Refusal> {
        match conversion
            .clone()
            .and_then(|it| Ok((it.arguments.apply(arguments)?, it)))
        {
            Ok((arguments, conversion)) => Ok((
                Self {
                    conversion,
                    receiver,
                },
                arguments,
            )),
            Err(mismatch) => {
                receiver.report(&mismatch);
                Err(Refusal::SchemaMismatch)
            }
        }
    }

    /// Returns the reply in the caller's type.
    pub(crate) fn reply(&self, reply: &Body) -> Result<Body, CallError> {
        self.conversion.reply.apply(reply).map_err(|mismatch| {
            let mismatch = mismatch.in_reply();
            self.receiver.report(&mismatch);
            let why = format!("the method has run, in another version of the program: {mismatch}");
            CallError::Unencodable(why.into())
        })
    }

    /// Returns a port that converts the reply on its way to `port`.
    pub(crate) fn port(self, port: RemotePort) -> RemotePort {
        if self.conversion.reply.is_identity() {
            return port;
        }
        port.through(|session| Arc::new(ConvertingAnswer(self, session)))
    }
}

impl CalledMethod {
    fn report(&self, why: &Mismatch) {
        self.system
            .report_mismatch(self.actor, self.method.name, why);
    }
}

impl System {
    /// Reports, in the log and in the node's status, that an argument or a reply of a method does
    /// not fit another node's type.
    pub(crate) fn report_mismatch(
        &self,
        actor: &'static str,
        method: &'static str,
        why: &Mismatch,
    ) {
        static LIMITER: LogLimiter = LogLimiter::new();
        self.note_refused((actor, Some(method)));
        if let Some(last_10s) = LIMITER.count() {
            tracing::warn!(
                target: "quorate::remote",
                last_10s,
                actor,
                method,
                why = why.to_string(),
                "a message does not fit between two versions of the program; use a new field or \
                 variant only when all nodes know it"
            );
        }
    }
}

struct ConvertingAnswer(Converter, Arc<dyn Answer>);

impl Answer for ConvertingAnswer {
    fn node(&self) -> Option<&NodeId> {
        self.1.node()
    }

    fn guarded(&self) -> Option<&Arc<GuardedPeer>> {
        self.1.guarded()
    }

    fn reply(&self, id: RequestId, token: FencingToken, encode: Encode<'_>) {
        // `Form::Message` encodes refs with their names. Any peer that sends schemas can read that
        // form.
        let own = Form::Message.scope(|| archived(encode));
        let own = own.map_err(|error| CallError::reply_not_encoded(&error));
        match own.and_then(|own| self.0.reply(&Body::from_buf(own))) {
            Ok(reply) => self
                .1
                .reply(id, token, &mut |buf| buf.append_archive(&reply)),
            Err(error) => self.fail(id, Failure::Lost(error)),
        }
    }

    fn fail(&self, id: RequestId, failure: Failure) {
        self.1.fail(id, failure);
    }
}
