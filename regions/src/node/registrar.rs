//! Makes the singletons and shards of a starting node from the names that its program registers.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate::host::Mutex;
use quorate::{Actor, ChildSpec, Name, System};

use crate::access::AuditedKeys;
use crate::config::Config;
use crate::hosting::{HostedSingleton, SingletonHost};
use crate::id::{ResourceId, ResourceName};
use crate::sharding::{
    HostedName, HostedShard, KeyedName, NamedRecords, NodeStores, OlderArguments, PlacedName,
    Places, RunningActors, ShardFactory, StoreAgreement, StoreRules, check_not_renamed, intern,
};
use crate::singleton::RegisteredResource;

use super::confine::ConfinedByProgram;
use super::error::JoinError;
use super::in_cluster::SingletonRefs;
use super::indexes::ProgramIndexes;
use super::locator::Locator;
use super::runtime::NodeRuntime;

/// Makes the factory of a name's actors in one place. Returns `None` if this node only calls those
/// actors.
pub(super) type MakeShardFactory =
    dyn Fn(&Registrar<'_>, &PlacedName) -> Option<Arc<dyn ShardFactory>> + Send;

/// The parts of a starting node that a registration needs, and the results of all registrations.
pub(super) struct Registrar<'a> {
    config: &'a Config,
    confined: ConfinedByProgram,
    audited: Arc<AuditedKeys>,
    locator: Locator,
    pub(super) system: System,
    pub(super) older: OlderArguments,
    pub(super) indexes: ProgramIndexes,
    pub(super) stores: Arc<NodeStores>,
    pub(super) running: Arc<RunningActors>,
    /// The singletons and shards whose leases this node watches.
    pub(super) resources: Vec<RegisteredResource>,
    pub(super) records: Vec<NamedRecords>,
    #[cfg(feature = "admin")]
    pub(super) callable: crate::admin::CallableNames,
    /// For each resource, the name (with its place) to which the resource belongs. Used to detect
    /// two names that would share a lease.
    owners: BTreeMap<ResourceName, &'static str>,
}

impl<'a> Registrar<'a> {
    pub(super) fn new(
        config: &'a Config,
        node: &NodeRuntime,
        older: OlderArguments,
        indexes: ProgramIndexes,
        confined: ConfinedByProgram,
    ) -> Self {
        let stores = Arc::new(NodeStores {
            stores: Arc::clone(&node.stores),
            replica: node.replica.clone(),
            clock: node.clock.clone(),
            limits: Arc::default(),
            agreement: Arc::new(StoreAgreement::new(
                config,
                Arc::clone(&node.stores),
                &node.app_sessions,
                node.others.subscribe(),
            )),
            retired: config.node.retired.clone(),
            program: Mutex::default(),
            probes: Mutex::default(),
        });
        Self {
            config,
            confined,
            audited: Arc::clone(&node.access.keys),
            locator: Locator::new(&node.app_sessions, node.regions.regions().clone()),
            system: node.app.clone(),
            older,
            indexes,
            stores,
            running: RunningActors::new(config.node.actors_max.map(|it| it as usize)),
            resources: Vec::new(),
            records: Vec::new(),
            #[cfg(feature = "admin")]
            callable: crate::admin::CallableNames::default(),
            owners: BTreeMap::new(),
        }
    }

    /// Adds a singleton. Without a spec, this node only calls it.
    pub(super) fn singleton<A: Actor>(
        &mut self,
        name: Name<A>,
        mut spec: Option<ChildSpec<A>>,
    ) -> Result<SingletonRefs<A>, JoinError> {
        let text = name.as_str();
        if self.config.names_store(text) {
            return Err(JoinError::StoreOfSingleton(text));
        }
        if self.config.places(text).is_some() {
            return Err(JoinError::PlacesOfSingleton(text));
        }
        let refs = Places::new(self.config, text, |placed| {
            self.tell_operators(&placed, false);
            if placed.is_foreign(self.config) {
                return self.locator.singleton(&placed, &self.system);
            }
            let spec = spec.take().map(|it| placed.refs.singleton_spec(it));
            let mut host = HostedSingleton::new(name, spec, self.system.clone());
            host.is_paused = self.config.is_paused(text);
            if host.needs_store() || A::HAS_STAGING_METHOD {
                self.guard_name(&mut host, placed.singleton()?);
            }
            let host = Arc::new(host);
            if host.has_lifetime() {
                return Err(JoinError::LifetimeOfSingleton(text));
            }
            if host.has_local_store() {
                return Err(JoinError::LocalStore(text));
            }
            placed.refs.follow_singleton::<A>(&self.system, &host);
            let actor = Arc::new(host.actor());
            self.add(&placed, placed.singleton()?, host)?;
            Ok(actor)
        });
        Ok(Arc::new(refs?.of_singleton::<A>()))
    }

    /// Keeps a singleton with saved data from starting empty under a new name.
    fn guard_name(&self, host: &mut HostedSingleton, resource: ResourceId) {
        let (node, types) = (Arc::downgrade(&self.stores), host.record_types());
        host.start_check = Some(Box::new(move || {
            let (node, resource, types) = (node.clone(), resource.clone(), types.clone());
            Box::pin(async move { check_not_renamed(node, &resource, &types).await })
        }));
    }

    /// Adds the shards of each place. `actors` makes what this node needs to run their actors.
    pub(super) fn shards(
        &mut self,
        name: &'static str,
        actors: &MakeShardFactory,
    ) -> Result<Places<Arc<KeyedName>>, JoinError> {
        Places::new(self.config, name, |placed| {
            self.tell_operators(&placed, true);
            if placed.is_foreign(self.config) {
                return self.locator.keyed(&placed, &self.system);
            }
            let records = self.add_shards(&placed, actors(self, &placed).as_ref())?;
            Ok(KeyedName::new(&placed, records, self.system.clone()))
        })
    }

    /// Notes that the program has a name, and lets operators call it. Also allows the audit log to
    /// record the name's keys, unless any place of the name is confined to other regions than this
    /// node's (J4). A command may ask each place for a key, and an operator may type the wrong
    /// place.
    #[cfg_attr(not(feature = "admin"), expect(unused_variables))]
    fn tell_operators(&mut self, placed: &PlacedName, has_keys: bool) {
        #[cfg(feature = "admin")]
        self.callable.add(placed, has_keys);
        self.stores.program.lock().labels.insert(placed.label);
        let region = self.config.node.region.as_str();
        let mut confined = self.config.confined().values();
        if !confined.any(|it| it.name.as_str() == placed.name && !it.confinement.allows(region)) {
            (self.audited).allow(&format!("{}/{}", placed.scope, placed.label));
        }
    }

    fn add_shards(
        &mut self,
        name: &PlacedName,
        actors: Option<&Arc<dyn ShardFactory>>,
    ) -> Result<NamedRecords, JoinError> {
        let shards = name.shards()?;
        let is_home = name
            .place
            .as_ref()
            .is_none_or(|it| it.1.contains(&self.config.node.region));
        let hosted = Arc::new(HostedName::new(
            name.label,
            StoreRules::new(
                self.config,
                (name.label, name.name),
                (name.place.as_ref(), &name.scope),
                self.confined.has(name),
            ),
            shards.clone(),
            actors.is_some() && is_home,
            self.config.is_paused(name.name),
            &self.stores,
        ));
        if actors.is_some() && hosted.is_home() {
            let mut program = self.stores.program.lock();
            program.hosted.push(Arc::downgrade(&hosted));
        }
        let mut holders = Vec::new();
        for (number, resource) in shards.into_iter().enumerate() {
            let (hosted, own) = (hosted.clone(), Name::new(intern(resource.name.as_str())));
            let shard = HostedShard::new(hosted, number, own, actors.cloned(), &self.system);
            holders.push(shard.actor());
            self.add(name, resource, Arc::new(shard))?;
        }
        let records = NamedRecords::new(hosted, holders.into());
        self.records.push(records.clone());
        Ok(records)
    }

    fn add(
        &mut self,
        name: &PlacedName,
        resource: ResourceId,
        host: Arc<dyn SingletonHost>,
    ) -> Result<(), JoinError> {
        if let Some(other) = self.owners.insert(resource.name.clone(), name.label) {
            return Err(JoinError::NamesCollide(other, name.label));
        }
        let mut config = self.config.singleton(name.name);
        if let Some((_, regions)) = &name.place {
            config.home.clone_from(regions);
        }
        self.resources.push(RegisteredResource {
            resource,
            name: name.name,
            has_place: name.place.is_some(),
            config,
            host,
        });
        Ok(())
    }
}
