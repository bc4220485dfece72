//! Functions with which a *host*, the cluster crate built on this one, calls actors with encoded
//! arguments (rkyv archives), such as those that it converts from JSON.

use rkyv::util::AlignedVec;

use crate::__private::{HasReply, encode_reply_of};
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::request::FailedCall;
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{IncomingMethod, Method, Request};
use crate::actor::system::System;
use crate::durable::once::EncodedCall;
use crate::header::ref_name::RefName;
use crate::message::codec::{Codec, Coded};
use crate::message::form::Form;
use crate::message::schema::{OwnMethod, Schema};
use crate::message::{Body, Encodable, EncodeError, FrameBuf, encode};

/// A method whose arguments and reply can be encoded as archives, because its actor is not `local`.
pub trait ArchivedMethod: Method {
    /// Whether the method takes `&mut self`.
    const IS_MUT: bool;

    /// Returns the name and the types of the method.
    fn own() -> OwnMethod {
        incoming::<Self>().own()
    }

    /// Returns the request with these encoded arguments; `None` if they cannot be decoded into the
    /// method's types.
    fn request<'a>(
        system: &System,
        to: &'a ActorRef<Self::Actor>,
        arguments: &Body,
    ) -> Option<Request<'a, Self>> {
        let decode = || (incoming::<Self>().decode)(arguments, RemotePort::none());
        let method = Self::from_envelope(system.read_saved(decode).ok()?)?;
        Some(Request::new(ActorRef::raw(to), method))
    }

    /// Returns the archive of a reply.
    ///
    /// # Errors
    /// The value of a field that is stored as JSON cannot be serialised.
    fn archive_reply(reply: &Self::Reply) -> Result<Body, EncodeError>;
}

impl<M: Method + HasReply<Reply = <M as Method>::Reply>> ArchivedMethod for M {
    const IS_MUT: bool = M::KIND.is_mut;

    fn archive_reply(reply: &<M as Method>::Reply) -> Result<Body, EncodeError> {
        saved_form(&|buf| encode_reply_of::<M>(reply, buf))
    }
}

fn incoming<M: Method>() -> &'static IncomingMethod<M::Actor> {
    let wires = <M::Actor as Actor>::WIRE.zip(M::WIRE);
    let method = wires.and_then(|(actor, method)| actor.method(method.id));
    method.expect("only a method that travels has `HasReply`")
}

/// Returns the schema of a type.
pub const fn schema_of<T: Encodable>() -> &'static Schema {
    T::Codec::SCHEMA
}

/// Returns the archive of a value, with its refs in their saved form.
///
/// # Errors
/// The value of a field that is stored as JSON cannot be serialised.
pub fn archive_value<T: Encodable>(value: &T) -> Result<Body, EncodeError> {
    saved_form(&|buf| encode(&Coded::<T, T::Codec>::new(value), buf))
}

/// Decodes an archive that contains no refs; `None` if it is not a valid `T`.
pub fn read_value<T: Encodable>(archive: &Body) -> Option<T> {
    T::Codec::read_whole(archive.access().ok()?).ok()
}

fn saved_form(
    write: &dyn Fn(&mut FrameBuf<'_>) -> Result<(), EncodeError>,
) -> Result<Body, EncodeError> {
    let mut archive = AlignedVec::with_capacity(64);
    Form::Saved.scope(|| write(&mut FrameBuf::new(&mut archive, usize::MAX)))?;
    Ok(Body::from_buf(archive))
}

/// Returns the methods of the actors with this name, each with a name by which it is called. A
/// renamed method comes twice. With `only_pub`, leaves out those that a client may not call. The
/// list is empty if the system has not registered the name.
pub fn methods_of(
    system: &System,
    name: &RefName,
    only_pub: bool,
) -> Vec<(&'static str, OwnMethod)> {
    let Some(interface) = system.interface_of(name) else {
        return Vec::new();
    };
    let mut methods = (interface.methods)();
    methods.retain(|it| !only_pub || !interface.is_private(it.id));
    let mut named: Vec<_> = methods.iter().map(|it| (it.name, *it)).collect();
    for (present, stored) in interface.renamed {
        // Callers of the stored name must keep their method.
        let is_free = (interface.renamed.iter()).all(|it| it.1 != *present);
        let method = methods.iter().find(|it| is_free && it.name == *stored);
        named.extend(method.map(|it| (*present, *it)));
    }
    named
}

/// Calls one of the [methods](methods_of) of the actor with a name, whose type the caller does not
/// know. The call is never repeated, even with an idempotency key.
///
/// # Errors
/// Those of any call.
pub async fn call_by_name(
    system: &System,
    name: &RefName,
    call: &EncodedCall,
    idempotency_key: Option<&str>,
) -> Result<Body, FailedCall> {
    let actor = system.interface_of(name).map_or("", |it| it.name);
    let to = (system.any_ref(name), actor);
    call.to_any(system, to, idempotency_key).await
}
