//! Names the refs to singletons, keyed actors and children, so that they can be sent and saved.

use std::sync::{Arc, Weak};

use futures_util::future::BoxFuture;
use quorate::host::{DurableAttempt, MarkHolder, MarkQuery, Released};
use quorate::host::{RefName, Throttle};
use quorate::{Actor, ActorRef, ChildSpec, Context, System};

use super::KeyedName;
use crate::config::Config;
use crate::hosting::HostedSingleton;
use crate::id::Scope;
use crate::sharding::shard::{OPEN_TIMEOUT, Refused};

/// The name in all refs to the actors of one registration. Refs in saved states contain this name,
/// so its form never changes.
///
/// The name contains the cluster, and also the region if it is regional. Otherwise a ref that is
/// sent to another cluster or region would lead to a different actor of the same name.
#[derive(Clone)]
pub(crate) struct RefNames(Arc<str>);

impl RefNames {
    /// Creates the name for a `label` such as `carts` or `carts@eu`.
    pub(crate) fn new(config: &Config, scope: &Scope, label: &str) -> Self {
        let cluster = &config.cluster.name;
        Self(match scope.region() {
            None => format!("{cluster}/{label}").into(),
            Some(region) => format!("{cluster}/{region}/{label}").into(),
        })
    }

    /// Returns the place or the region in the name of an actor.
    pub(crate) fn place_of<A: Actor>(cx: &Context<A>) -> Option<&str> {
        let name = RefName::without_key(cx)?;
        Self::region_in(name).or_else(|| Some(name.split_once('@')?.1))
    }

    /// Returns the region in the name of a regional actor.
    pub(crate) fn region_in(name: &str) -> Option<&str> {
        let (_cluster, name) = name.split_once('/')?;
        Some(name.split_once('/')?.0)
    }

    /// Returns the name of a key's actor.
    pub(crate) fn of(&self, key: &str) -> RefName {
        RefName::new(&self.0, key)
    }

    /// Names the spec of a singleton.
    pub(crate) fn singleton_spec<A: Actor>(&self, spec: ChildSpec<A>) -> ChildSpec<A> {
        spec.ref_name(self.of(""))
    }

    /// Gives the ref of a singleton its name, and a throttle for its new calls.
    pub(crate) fn give_to_singleton<A: Actor>(&self, actor: &ActorRef<A>) {
        self.of("").give_to(actor);
        Arc::<Throttle>::default().apply_to(actor);
    }

    /// Names the ref of a singleton, and lets the system decode refs with that name.
    pub(crate) fn follow_singleton<A: Actor>(&self, system: &System, host: &Arc<HostedSingleton>) {
        host.hold_casts::<A>();
        self.give_to_singleton(&host.actor::<A>());
        self.follow(system, host, |host, key| {
            key.is_empty().then(|| host.actor::<A>())
        });
    }

    /// Lets the couriers that deliver durable messages ask the shards' holders about the *marks* of
    /// this name's keys. A mark is the highest message number that a key has handled from one
    /// outbox.
    pub(super) fn follow_marks(&self, keyed: &Arc<KeyedName>) {
        let holders = Arc::new(ShardHolders(Arc::downgrade(keyed)));
        keyed.system.find_marks_by(&self.0, holders);
    }

    /// Lets the system decode refs with this name, for as long as `owner` exists.
    pub(crate) fn follow<A: Actor, T: Send + Sync + 'static>(
        &self,
        system: &System,
        owner: &Arc<T>,
        get: fn(Arc<T>, &str) -> Option<ActorRef<A>>,
    ) {
        // The owner keeps the system alive, so the system must not keep the owner.
        let owner = Arc::downgrade(owner);
        system.resolve_refs_by(&self.0, move |key| get(owner.upgrade()?, key));
    }
}

struct ShardHolders(Weak<KeyedName>);

impl MarkHolder for ShardHolders {
    fn mark<'a>(&'a self, key: &'a str, query: MarkQuery) -> BoxFuture<'a, Option<u64>> {
        let shard = self.0.upgrade().map(|it| it.shard(key).clone());
        Box::pin(async move { shard?.mark(key.to_owned(), query).await.ok()?.ok()? })
    }

    fn release<'a>(&'a self, key: &'a str, release: DurableAttempt) -> BoxFuture<'a, Released> {
        let shard = self.0.upgrade().map(|it| it.shard(key).clone());
        Box::pin(async move {
            let Some(shard) = shard else {
                return Released::Later;
            };
            match shard
                .release(key.to_owned(), release)
                .timeout(OPEN_TIMEOUT)
                .await
            {
                Ok(Ok(released)) => released,
                Ok(Err(Refused::Moving | Refused::InDoubt)) | Err(_) => Released::Later,
                Ok(Err(_)) => Released::Refused,
            }
        })
    }
}
