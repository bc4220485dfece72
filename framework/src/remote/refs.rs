//! Refs in messages: an [`ActorRef`] as an argument, a field or a reply between nodes.
//!
//! A ref travels as an [`ActorAddress`]. The receiver turns the address into a ref to one of its
//! own actors, or into a ref that uses a session to the actor's node. It finds both in its
//! [`NodeTable`](super::node_table::NodeTable). A ref with a [name](crate::header::ref_name)
//! becomes the receiver's own ref for that name, which follows the actor when it moves.
//!
//! A saved state keeps only the name of a ref, because the state outlives the node in the address.

use std::any::Any;
use std::collections::HashMap;
use std::sync::Arc;

use rkyv::rancor::{Fallible, Source};
use rkyv::ser::Writer;
use rkyv::{Archive, Deserialize, Place, Serialize};

use crate::actor::cell::ActorCell;
use crate::actor::context::Context;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::refs::redirect::RedirectTarget;
use crate::actor::request::Interface;
use crate::actor::request::guard::UntrustedSender;
use crate::actor::request::node_link::{DeadEnd, Endpoint, NodeLink, RemoteActor};
use crate::actor::system::System;
use crate::actor::{Actor, Addressable};
use crate::durable::effects::EffectRunners;
use crate::durable::once::AnyRef;
use crate::header::current;
use crate::header::exit::ExitReason;
use crate::header::ref_name::{Named, RefName, SEPARATOR};
use crate::id::NodeId;
use crate::message::codec::{Encodable, Native};
use crate::message::form::Form;
use crate::message::schema::Schema;
use crate::message::{Message, shape};
use crate::runtime::erased::BoxFuture;
use crate::runtime::lock::RwLock;
use crate::runtime::log_limiter::LogLimiter;
use crate::storage::{
    CourierPauses, DurableReceiver, EffectJob, EffectOutcome, MarkHolder, Receivers,
};

/// The address of an actor without its type: a message that can become an [`ActorRef`].
#[derive(Clone, Debug, PartialEq, Eq, Archive, Serialize, Deserialize)]
#[rkyv(crate = rkyv)]
pub struct ActorAddress {
    node: String,
    incarnation: u64,
    /// The actor's number on its node, see [`Endpoint::number`].
    target: u64,
}

impl ActorAddress {
    /// Stands for an address that is not known. No actor has the number 0.
    pub(super) const NONE: Self = Self {
        node: String::new(),
        incarnation: 0,
        target: 0,
    };

    /// Returns the address of an actor. `None` for the ref of a singleton whose location is not
    /// known.
    pub fn of<A: Actor>(actor: &ActorRef<A>) -> Option<Self> {
        let (node, target) = match &ActorRef::raw(actor).located().to {
            To::Local(cell) => {
                let system = cell.system();
                let endpoint: Arc<dyn Endpoint> = Arc::clone(cell) as _;
                (system.node().clone(), system.nodes().export(&endpoint))
            }
            To::Remote(remote) => (remote.link.node().clone(), remote.target),
            To::Redirected(_) => return None,
        };
        Some(Self::at(&node, target))
    }

    /// Returns the address together with the actor's name, so that its reader can distinguish it
    /// from the addresses of earlier and later instances.
    #[doc(hidden)]
    pub fn with_name<A: Actor>(actor: &ActorRef<A>) -> Option<Self> {
        Self::write(actor, Form::Message)
    }

    /// Returns a ref to the actor, for use in `system`, or `None` if the actor has another type. If
    /// the actor is on another node, a wrong type is detected only at the first request.
    pub fn into_ref<A: Actor>(mut self, system: &System) -> Option<ActorRef<A>> {
        let named = Named::take_from(&mut self.node);
        self.into_raw(system, named).map(ActorRef::from_raw)
    }

    /// Returns the address of the actor with this number in `system`.
    pub(super) fn own(system: &System, target: u64) -> Self {
        Self::at(system.node(), target)
    }

    pub(super) fn at(node: &NodeId, target: u64) -> Self {
        Self {
            node: node.name.as_ref().to_owned(),
            incarnation: node.incarnation,
            target,
        }
    }

    /// Returns the node, and the number there.
    pub(super) fn into_parts(self) -> (NodeId, u64) {
        (
            NodeId {
                name: self.node.into(),
                incarnation: self.incarnation,
            },
            self.target,
        )
    }

    /// Returns the actor's number, if the actor is on `node`.
    pub(super) fn number_on(&self, node: &NodeId) -> Option<u64> {
        let name = self.node.split(SEPARATOR).next();
        (name == Some(&node.name) && self.incarnation == node.incarnation).then_some(self.target)
    }

    /// Returns a ref that is fixed to this address, and does not follow its actor. A remote ref
    /// keeps `named`, so that the name is included when the ref is sent on.
    fn into_raw<A: Actor>(self, system: &System, named: Option<Named>) -> Option<RawRef<A>> {
        let (node, target) = self.into_parts();
        let link: Arc<dyn NodeLink> = if target != 0 && node != *system.node() {
            system.nodes().link(system, node)
        } else if let Some(endpoint) = system.nodes().exported(target) {
            let cell = (endpoint as Arc<dyn Any + Send + Sync>).downcast::<ActorCell<A>>();
            return Some(RawRef::local(cell.ok()?));
        } else {
            let reason = ExitReason::Gone;
            Arc::new(DeadEnd { node, reason })
        };
        Some(RawRef::remote(RemoteActor {
            link,
            target,
            named,
        }))
    }

    /// Returns the address that represents a ref in the given encoding (`form`). Returns `None` if
    /// the form needs the actor's location, and that is not known.
    fn write<A: Actor>(actor: &ActorRef<A>, form: Form) -> Option<Self> {
        let (named, at) = Named::of(ActorRef::raw(actor)).unzip();
        let mut address = match (form, at) {
            (Form::Message, None) => return Self::of(actor),
            (Form::Message, Some(at)) => Self::of(&ActorRef::from_raw(at)).unwrap_or(Self::NONE),
            (Form::Saved | Form::Refused, _) => Self::NONE,
        };
        if let Some(named) = named {
            named.append_to(&mut address.node);
        }
        Some(address)
    }

    /// Checks an address that an untrusted peer may have sent (Z3). An address with a name is
    /// reduced to that name. Otherwise the peer could dictate where this node looks for the named
    /// actor.
    fn checked(mut self) -> Result<Self, RefError> {
        let Some(peer) = UntrustedSender::current() else {
            return Ok(self);
        };
        let is_allowed = if let Some(named) = Named::take_from(&mut self.node) {
            self = Self::NONE;
            named.append_to(&mut self.node);
            peer.guard.allows_ref(Some(named.name.parts().0))
        } else {
            self.target == 0 || self.number_on(&peer.node).is_some() || peer.guard.allows_ref(None)
        };
        is_allowed.then_some(self).ok_or(RefError::Denied)
    }

    /// Turns an archived address into a ref. Returns `None` if the actor has another type.
    fn read<A: Actor>(mut self, system: &System, form: Form) -> Option<RawRef<A>> {
        let named = Named::take_from(&mut self.node);
        let address = if form == Form::Saved {
            Self::NONE
        } else {
            self
        };
        let Some(named) = named else {
            return address.into_raw(system, None);
        };
        let own = system.nodes().resolvers.resolve::<A>(&named.name);
        let Some(own) = own else {
            if address.target == 0 {
                log_not_followed(&named);
            }
            return address.into_raw(system, Some(named));
        };
        if address.target == 0 {
            return Some(RawRef::redirected(own.received(None)));
        }
        let at = address.into_raw(system, None)?;
        own.hear_of(&at, named.rank);
        Some(RawRef::redirected(own.received(Some(at))))
    }
}

type Resolver<A> = Box<dyn Fn(&str) -> Option<ActorRef<A>> + Send + Sync>;

/// A [`Resolver`] of any type.
trait AnyResolver: Any + Send + Sync {
    fn receiver(&self, key: &str) -> Option<Box<dyn DurableReceiver>>;

    fn any_ref(&self, key: &str) -> Option<Box<dyn AnyRef>>;

    fn interface(&self) -> &'static Interface;
}

impl<A: Actor> AnyResolver for Resolver<A> {
    fn receiver(&self, key: &str) -> Option<Box<dyn DurableReceiver>> {
        Some(Box::new(ActorRef::raw(&self(key)?).clone()))
    }

    fn any_ref(&self, key: &str) -> Option<Box<dyn AnyRef>> {
        Some(Box::new(ActorRef::raw(&self(key)?).clone()))
    }

    fn interface(&self) -> &'static Interface {
        Interface::of::<A>()
    }
}

/// Two maps by name. The first has the [`Resolver`] that turns a key into a ref, for each name that
/// the system follows. The second has the `MarkHolder`, which tells a sender of durable messages
/// which of them a receiver has handled.
#[derive(Default)]
pub(super) struct Resolvers(
    RwLock<HashMap<String, Arc<dyn AnyResolver>>>,
    RwLock<HashMap<String, Arc<dyn MarkHolder>>>,
);

impl Resolvers {
    fn get(&self, name: &str) -> Option<Arc<dyn AnyResolver>> {
        let resolvers = self.0.read();
        resolvers.get(name).cloned()
    }

    /// Returns the target of the system's own ref. `None` if it has none of this name and type.
    fn resolve<A: Actor>(&self, name: &RefName) -> Option<Arc<RedirectTarget<A>>> {
        let (name, key) = name.parts();
        let resolver: Arc<dyn Any> = self.get(name)?;
        let actor = resolver.downcast_ref::<Resolver<A>>()?(key)?;
        match &ActorRef::raw(&actor).to {
            To::Redirected(target) => Some(Arc::clone(target)),
            To::Local(_) | To::Remote(_) => None,
        }
    }
}

impl Receivers for System {
    fn named(&self, name: &RefName) -> Option<Box<dyn DurableReceiver>> {
        let (name, key) = name.parts();
        self.nodes().resolvers.get(name)?.receiver(key)
    }

    fn holder(&self, name: &RefName) -> Option<Arc<dyn MarkHolder>> {
        let holders = self.nodes().resolvers.1.read();
        holders.get(name.parts().0).cloned()
    }

    fn pauses(&self) -> &CourierPauses {
        self.courier_pauses()
    }

    fn run_effects(&self, job: EffectJob) -> BoxFuture<'static, EffectOutcome> {
        EffectRunners::run(self, job)
    }

    fn drop_attempt(&self, effect: crate::storage::Mark) {
        self.effects().drop_attempt(effect);
    }

    fn take_harmless(
        &self,
        effect: crate::storage::Mark,
        lease: Option<&crate::lease::Lease>,
    ) -> bool {
        self.effects().take_harmless(effect, lease)
    }

    fn has_attempt(&self, life: u128) -> bool {
        self.effects().has_attempt(life)
    }
}

impl System {
    /// Returns the type of the actors with this [name](RefName), if this system follows them.
    pub(crate) fn interface_of(&self, name: &RefName) -> Option<&'static Interface> {
        Some(self.nodes().resolvers.get(name.parts().0)?.interface())
    }

    pub(crate) fn any_ref(&self, name: &RefName) -> Option<Box<dyn AnyRef>> {
        let (name, key) = name.parts();
        self.nodes().resolvers.get(name)?.any_ref(key)
    }

    /// Registers `holder`, which senders of durable messages ask how far an actor of this name has
    /// handled their messages.
    #[doc(hidden)]
    pub fn find_marks_by(&self, name: &str, holder: Arc<dyn MarkHolder>) {
        let mut holders = self.nodes().resolvers.1.write();
        holders.insert(name.to_owned(), holder);
    }

    /// Makes refs with this [name](RefName) follow their actors when they are read here. `resolve`
    /// takes a key, and returns a redirected ref. It must not block, nor keep this system alive.
    #[doc(hidden)]
    pub fn resolve_refs_by<A: Actor>(
        &self,
        name: &str,
        resolve: impl Fn(&str) -> Option<ActorRef<A>> + Send + Sync + 'static,
    ) {
        let resolver: Resolver<A> = Box::new(resolve);
        let mut resolvers = self.nodes().resolvers.0.write();
        resolvers.insert(name.to_owned(), Arc::new(resolver));
    }
}

impl RefName {
    /// Returns the name that the spec of this actor has, without the key.
    pub fn without_key<A: Actor>(cx: &Context<A>) -> Option<&str> {
        Some(cx.cell().header.named()?.name.parts().0)
    }

    /// Calls `read` with the name of the actor that runs on this thread, without the key.
    pub fn of_running<R>(read: impl FnOnce(&str) -> R) -> Option<R> {
        Some(read(current::get()?.header().named()?.name.parts().0))
    }
}

fn log_not_followed(named: &Named) {
    static LIMITER: LogLimiter = LogLimiter::new();
    if let Some(last_10s) = LIMITER.count() {
        let (name, _) = named.name.parts();
        tracing::warn!(
            target: "quorate::remote", last_10s, name,
            "a ref has a name that this node does not follow, so it is `Gone` here; to use it, \
             register the name with `follow`, `follow_keyed` or `follow_supervisor`"
        );
    }
}

/// The reason why a ref could not be sent or read.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum RefError {
    #[error("the location of a ref is not known, and the other node needs it")]
    NotLocated,
    #[error("a ref leads to an actor of another type")]
    OtherActor,
    #[error("a ref can be read only as a part of its message, or in `read_saved`")]
    NoReceiver,
    #[error("an argument has an `ActorRef`; pass the key of that actor")]
    InReminder,
    #[error("a ref leads to an actor that its sender may not call")]
    Denied,
}

impl Message for ActorAddress {
    const SHAPE: u64 = shape::start("address");
    const SCHEMA: &'static Schema = &Schema::Word("address");
}

impl<A: Addressable> Message for ActorRef<A> {
    const SHAPE: u64 = shape::text(shape::start("actor"), A::NAME);
    const SCHEMA: &'static Schema = &Schema::Actor(A::NAME);
}

impl Encodable for ActorAddress {
    type Codec = Native;
}

impl<A: Addressable> Encodable for ActorRef<A> {
    type Codec = Native;
}

impl<A: Actor> Archive for ActorRef<A> {
    type Archived = ArchivedActorAddress;
    type Resolver = (ActorAddress, ActorAddressResolver);

    fn resolve(&self, (address, resolver): Self::Resolver, out: Place<Self::Archived>) {
        address.resolve(resolver, out);
    }
}

impl<A: Actor, S: Fallible<Error: Source> + Writer + ?Sized> Serialize<S> for ActorRef<A> {
    fn serialize(&self, serializer: &mut S) -> Result<Self::Resolver, S::Error> {
        if Form::current() == Form::Refused {
            return Err(S::Error::new(RefError::InReminder));
        }
        let address = ActorAddress::write(self, Form::current());
        let address = address.ok_or_else(|| S::Error::new(RefError::NotLocated))?;
        let resolver = address.serialize(serializer)?;
        Ok((address, resolver))
    }
}

impl<A: Actor, D: Fallible<Error: Source> + ?Sized> Deserialize<ActorRef<A>, D>
    for ArchivedActorAddress
{
    fn deserialize(&self, deserializer: &mut D) -> Result<ActorRef<A>, D::Error> {
        let address: ActorAddress = self.deserialize(deserializer)?;
        let address = address.checked().map_err(D::Error::new)?;
        let system = System::receiver().ok_or_else(|| D::Error::new(RefError::NoReceiver))?;
        let actor = address
            .read(&system, Form::current())
            .map(ActorRef::from_raw);
        actor.ok_or_else(|| D::Error::new(RefError::OtherActor))
    }
}
