//! Collects the configuration and the singletons of a node, and joins the cluster with them.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use quorate::durable::{Effect, EffectAttempt, EffectError, Progress, StreamingEffect, TableKey};
use quorate::host::{EffectFunction, SchemaFile, SharedLog, Stateful, StoredTypes};
use quorate::message::{Message, Storable};
use quorate::{Actor, ChildSpec, Name, Spec, StartError, System};

use crate::access::WatchedAccess;
use crate::config::Config;
use crate::groups::{GroupExchange, NodeGroups};
use crate::sharding::{
    ChildrenFactory, ClusterSupervisor, Index, KeyedActors, KeyedFactory, OlderArguments,
    PlacedName, STORE_REPORTER, ShardFactory, ShardWork, StoreReporter,
};
use crate::singleton::Event;

use super::cluster::{Cluster, ExpireOnDrop, StopNotice, join_until_signal};
use super::confine::ConfinedByProgram;
use super::error::JoinError;
use super::in_cluster::NodeNames;
use super::indexes::ProgramIndexes;
use super::lookup::finder;
use super::program_types::ProgramTypes;
use super::registrar::Registrar;
use super::runtime::{Admin, JoinOptions, NodeRuntime, warn_of_other_regions, with_warnings};

type Registration = (
    &'static str,
    Box<dyn FnOnce(&mut Registrar<'_>) -> Result<Registered, JoinError> + Send>,
);

/// Returns the work that begins whenever this node opens a shard of one place of a name.
type OnOpen = Box<dyn Fn(&System, &PlacedName) -> ShardWork + Send>;

/// Starts a local actor.
type LocalStart = Box<dyn FnOnce(System) -> BoxFuture<'static, Result<(), StartError>> + Send>;

/// The type-erased handle through which users reach a name, as [`NodeNames`] keeps it.
type Registered = Box<dyn Any + Send + Sync>;

/// Collects what a node needs to join its cluster.
#[must_use = "a builder does nothing until it joins"]
pub struct ClusterBuilder {
    config: Config,
    singletons: Vec<Registration>,
    local: Vec<LocalStart>,
    effects: Vec<EffectFunction>,
    older: OlderArguments,
    indexes: ProgramIndexes,
    schemas: Option<String>,
    pub(super) types: ProgramTypes,
    pub(super) confined: ConfinedByProgram,
    #[cfg(feature = "admin")]
    pub(super) callable: crate::admin::CallableNames,
}

impl ClusterBuilder {
    pub(super) fn new(config: Config) -> Self {
        Self {
            config,
            singletons: Vec::new(),
            local: Vec::new(),
            effects: Vec::new(),
            older: OlderArguments::default(),
            indexes: ProgramIndexes::default(),
            schemas: None,
            types: ProgramTypes::default(),
            confined: ConfinedByProgram::default(),
            #[cfg(feature = "admin")]
            callable: crate::admin::CallableNames::default(),
        }
    }

    /// Returns the configuration of the node.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Sets the contents of the program's schema file, as in
    /// `.schemas(include_str!("../quorate.schema"))`. `testing::schema_check` writes that file.
    ///
    /// From the file, the node knows which earlier types it can decode, so that older nodes hand
    /// their actors to it during an upgrade. The file also describes data that earlier releases of
    /// Quorate have saved without a schema. If it is not valid, [`join`](Self::join) fails.
    pub fn schemas(mut self, file: &str) -> Self {
        self.schemas = Some(file.to_owned());
        self
    }

    /// Returns the check of all registered types, and whether the program has set its schema file.
    #[cfg(feature = "test-util")]
    pub(crate) fn schema_check(&self) -> (quorate::testing::SchemaCheck, bool) {
        (self.types.check(&self.older), self.schemas.is_some())
    }

    /// Adds an actor or a supervisor that runs on this node, such as a member of a group.
    ///
    /// The actors are spawned in the order in which they were added, after the node has joined and
    /// before [`join`](Self::join) returns. To find such an actor later, give its spec a
    /// [`name`](ChildSpec::name).
    pub fn spawn(mut self, spec: impl Spec + 'static) -> Self {
        self.types.add_spec(&spec);
        self.local.push(Box::new(|system| {
            Box::pin(async move { system.spawn(spec).await.map(drop) })
        }));
        self
    }

    /// Adds a singleton that this node can run. The actor is started from `spec` when this node
    /// wins the lease; otherwise this node only calls it. The configuration file says in which
    /// regions `name` may run.
    ///
    /// The actor's `#[autosaved]` field is stored in the regions, so its spec needs no store. The
    /// [first page](crate#an-actor-that-survives-its-region) has an example.
    pub fn singleton<A: Actor>(self, name: Name<A>, spec: ChildSpec<A>) -> Self {
        self.register(name, Some(spec))
    }

    /// Adds a singleton that this node calls but never runs.
    pub fn follow<A: Actor>(self, name: Name<A>) -> Self {
        self.register(name, None)
    }

    fn register<A: Actor>(mut self, name: Name<A>, spec: Option<ChildSpec<A>>) -> Self {
        self.types.add_name::<A>(name.as_str().to_owned());
        let make =
            move |node: &mut Registrar<'_>| Ok(Box::new(node.singleton(name, spec)?) as Registered);
        self.singletons.push((name.as_str(), Box::new(make)));
        self
    }

    /// Adds actors of which there is one for each key, such as a cart for each customer. `spec`
    /// returns the spec of a key's actor. [`Cluster::keyed`] returns refs to them.
    ///
    /// A call or cast starts a key's actor. The keys are spread over all nodes of the home regions
    /// that register the name. Each actor is a singleton: two actors of the same key never act at
    /// once. An actor that fails is restarted, whatever the `restart` of its policy. It ends when
    /// it has been idle for 10 min, or for [`stop_after_idle`](ChildSpec::stop_after_idle). When a
    /// node joins, leaves or is lost, some actors end and start on other nodes, where they get back
    /// their `#[autosaved]` field and everything else that they have saved. [`keyed`](crate::keyed)
    /// has an example.
    ///
    /// The section `[singletons.NAME]` of the configuration file says where they may run.
    pub fn keyed<A: Actor>(
        self,
        name: Name<A>,
        spec: impl Fn(&str) -> ChildSpec<A> + Send + Sync + 'static,
    ) -> Self {
        self.keyed_with(name, spec, None)
    }

    /// As [`keyed`](Self::keyed), with work for each shard that opens.
    pub(super) fn keyed_with<A: Actor>(
        mut self,
        name: Name<A>,
        spec: impl Fn(&str) -> ChildSpec<A> + Send + Sync + 'static,
        on_open: Option<OnOpen>,
    ) -> Self {
        self.indexes.note_keyed(name.as_str());
        let spec = Arc::new(spec);
        let actors = move |node: &Registrar<'_>, placed: &PlacedName| {
            let (spec, names) = (Arc::clone(&spec), placed.refs.clone());
            let keyed = KeyedFactory {
                log: Arc::new(SharedLog::new(placed.label)),
                spec: Arc::new(move |key: &str| Box::new(spec(key).ref_name(names.of(key)))),
                state_types: StoredTypes::of_state::<A>,
                indexes: node.indexes.of(name.as_str(), &node.system),
                system: node.system.clone(),
                running: Arc::clone(&node.running),
                on_open: on_open.as_ref().map(|it| it(&node.system, placed)),
            };
            Some(Arc::new(keyed) as Arc<dyn ShardFactory>)
        };
        self.register_shards::<A, _>(name.as_str(), actors, KeyedActors::started_by_casts)
    }

    /// Adds an [`Index`] to the [`keyed`](Self::keyed) actors of a name. `rows` returns the keys
    /// and values for one saved state, as an `Option`, an array or any other iterable.
    ///
    /// The function runs at each save, so it must be quick. Its result must depend on the state
    /// alone. If you change the function, raise the index's [version](Index::version).
    pub fn index<A: Stateful<S>, S: Storable, K: TableKey, V: Storable, Rows>(
        mut self,
        name: Name<A>,
        index: Index<K, V>,
        rows: impl Fn(&S) -> Rows + Send + Sync + 'static,
    ) -> Self
    where
        Rows: IntoIterator<Item = (K, V)> + 'static,
    {
        self.types.add_stored(index.types(name.as_str()));
        let (code, rows) = (rows.type_id(), Arc::new(rows));
        let make =
            move |system: &System| index.function::<A, S, Rows>(system.clone(), code, rows.clone());
        self.indexes
            .add(name.as_str(), index.name(), Box::new(make));
        self
    }

    /// Adds keyed actors that this node calls but never runs.
    pub fn follow_keyed<A: Actor>(mut self, name: Name<A>) -> Self {
        self.indexes.note_keyed(name.as_str());
        self.register_shards(
            name.as_str(),
            |_, _| None,
            KeyedActors::<A>::started_by_casts,
        )
    }

    /// Adds a supervisor whose children run somewhere in the cluster, until they are stopped.
    /// `spec` returns the spec of a child, from its id and its arguments.
    /// [`Cluster::supervisor`] returns the supervisor, which starts and stops children.
    ///
    /// The children are spread over all nodes of the home regions that register the supervisor. Two
    /// children with the same id never act at once. See [`ClusterSupervisor`] for restarts.
    ///
    /// The section `[singletons.NAME]` of the configuration file says where children may run.
    pub fn supervisor<A: Actor, T: Storable>(
        mut self,
        name: Name<ClusterSupervisor<A, T>>,
        spec: impl Fn(&str, T) -> ChildSpec<A> + Send + Sync + 'static,
    ) -> Self {
        self.types.add_children::<T>(name.as_str());
        let spec = Arc::new(spec);
        let actors = move |node: &Registrar<'_>, placed: &PlacedName| {
            let (spec, names) = (Arc::clone(&spec), placed.refs.clone());
            let spec = move |id: &str, arguments| {
                Box::new(spec(id, arguments).ref_name(names.of(id))) as _
            };
            let (log, system) = (Arc::new(SharedLog::new(placed.label)), node.system.clone());
            let arguments = node.older.types::<T>(name.as_str()).in_system(&system);
            let spec = node
                .older
                .child_spec(name.as_str(), arguments.clone(), spec);
            let children = ChildrenFactory {
                log,
                spec,
                arguments,
                state_types: StoredTypes::of_state::<A>,
                system,
            };
            Some(Arc::new(children) as Arc<dyn ShardFactory>)
        };
        self.register_shards(name.as_str(), actors, ClusterSupervisor::<A, T>::new)
    }

    /// Lets a [`supervisor`](Self::supervisor) run children whose arguments have an older type, as
    /// `#[autosaved(from = Old)]` does for states. Repeat this for more than one old type.
    ///
    /// The saved arguments stay as they are, and `convert` runs each time that they are read. If no
    /// node can decode a child's arguments, the child does not run, and keeps its saved state. The
    /// manual has [an example].
    ///
    /// [an example]: https://docs.rs/crate/quorate/latest/source/docs/how-to/changing-types.md
    pub fn arguments_from<A: Actor, T: Storable, Old: Storable>(
        mut self,
        name: Name<ClusterSupervisor<A, T>>,
        convert: impl Fn(Old) -> T + Send + Sync + 'static,
    ) -> Self {
        self.older.add(name.as_str(), convert);
        self
    }

    /// Adds a cluster supervisor whose children run on other nodes only.
    pub fn follow_supervisor<A: Actor, T: Storable>(
        mut self,
        name: Name<ClusterSupervisor<A, T>>,
    ) -> Self {
        self.types.add_children::<T>(name.as_str());
        self.register_shards(name.as_str(), |_, _| None, ClusterSupervisor::<A, T>::new)
    }

    /// Sets the function that does the work of an [`Effect`], as [`System::effect`] does. Each node
    /// that runs an actor with such effects needs it. [`join`](Self::join) refuses a second
    /// function for one name. In a `TestCluster` the later one counts, as a stand-in.
    pub fn effect<I: Storable, O: Message, Work>(
        mut self,
        effect: Effect<I, O>,
        function: impl FnOnce(EffectAttempt, I) -> Work + Clone + Send + Sync + 'static,
    ) -> Self
    where
        Work: Future<Output = Result<O, EffectError>> + Send + 'static,
    {
        self.types.add_stored(effect.stored_types());
        self.effects.push(EffectFunction::single(effect, function));
        self
    }

    /// Sets an effect's function like [`effect`](Self::effect), but the function takes up to
    /// `batch_max` effects at once. See [`System::effect_batches`].
    pub fn effect_batches<I: Storable, Work>(
        mut self,
        effect: Effect<I>,
        batch_max: usize,
        function: impl FnOnce(Vec<(EffectAttempt, I)>) -> Work + Clone + Send + Sync + 'static,
    ) -> Self
    where
        Work: Future<Output = Result<(), EffectError>> + Send + 'static,
    {
        self.types.add_stored(effect.stored_types());
        (self.effects).push(EffectFunction::batches(effect, batch_max, function));
        self
    }

    /// Sets an effect's function like [`effect`](Self::effect), but the function can pass items to
    /// its actor while it runs. See [`StreamingEffect`].
    pub fn streaming_effect<I: Storable, P: Message, O: Message, Work>(
        mut self,
        effect: StreamingEffect<I, P, O>,
        function: impl FnOnce(EffectAttempt, I, Progress<P>) -> Work + Clone + Send + Sync + 'static,
    ) -> Self
    where
        Work: Future<Output = Result<O, EffectError>> + Send + 'static,
    {
        self.types.add_stored(effect.without_items().stored_types());
        (self.effects).push(EffectFunction::streaming(effect, function));
        self
    }

    /// Adds the shards of `name`. `actors` makes the factory with which this node runs their
    /// actors, or returns `None` if the node only calls them. `typed` makes the handle that users
    /// get.
    fn register_shards<A: Actor, T: Any + Send + Sync>(
        mut self,
        name: &'static str,
        actors: impl Fn(&Registrar<'_>, &PlacedName) -> Option<Arc<dyn ShardFactory>> + Send + 'static,
        typed: impl FnOnce(KeyedActors<A>) -> T + Send + 'static,
    ) -> Self {
        self.types.add_name::<A>(format!("{name}/*"));
        let make = move |node: &mut Registrar<'_>| {
            Ok(Box::new(typed(KeyedActors::new(node.shards(name, &actors)?))) as Registered)
        };
        self.singletons.push((name, Box::new(make)));
        self
    }

    /// Joins the cluster. Returns when this node is a member of its region and the regions have
    /// formed a cluster.
    ///
    /// Until then it waits for the other nodes and for discovery, without a time limit. After 10 s,
    /// and then ever more rarely, a warning in the log says what is missing.
    ///
    /// By default, SIGTERM and SIGINT do not end process 1 of a container. If the program is that
    /// process, these signals end the wait with [`JoinError::Interrupted`], unless the program
    /// already has a handler for SIGTERM. A signal that arrives after the join is kept for
    /// [`Cluster::run`].
    ///
    /// # Errors
    ///
    /// [`JoinError`]. All parts of the node have been stopped.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime. The user's actors will run on this runtime.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the node stops. Its region may have formed already.
    pub async fn join(self) -> Result<Cluster, JoinError> {
        let mut names = BTreeSet::new();
        if let Some(second) = self.effects.iter().find(|it| !names.insert(it.name())) {
            return Err(JoinError::EffectTwice(second.name()));
        }
        self.join_with(JoinOptions::default()).await
    }

    /// Joins the cluster with these options.
    ///
    /// The future is boxed so that it is compiled in this crate. Otherwise the user's crate, which
    /// awaits it, would have to compile the whole future, including a Raft node and all that it
    /// calls.
    pub(crate) fn join_with(
        self,
        options: JoinOptions,
    ) -> Pin<Box<dyn Future<Output = Result<Cluster, JoinError>> + Send>> {
        Box::pin(join_until_signal(Box::pin(self.join_inner(options))))
    }

    async fn join_inner(self, options: JoinOptions) -> Result<Cluster, JoinError> {
        let Self {
            config,
            singletons: registrations,
            local,
            effects,
            older,
            indexes,
            schemas,
            confined,
            #[cfg(feature = "admin")]
            callable,
            ..
        } = self;
        indexes.check()?;
        older.check().map_err(JoinError::Arguments)?;
        confined.check(&config)?;
        let schemas = SchemaFile::parse(&schemas.unwrap_or_default())
            .map_err(|error| JoinError::Schemas(error.to_string()))?;
        #[cfg(feature = "test-util")]
        super::runtime::check_simulated(&config)?;
        let access = WatchedAccess::start(&config).await;
        let access = access.map_err(JoinError::Access)?;
        let mut admin = Admin::start(&config, &access).await?;
        let mut node = NodeRuntime::start(&config, &options, &schemas, access).await?;
        for function in effects {
            node.app.add_effect(function);
        }
        let mut registrar = Registrar::new(&config, &node, older, indexes, confined);
        #[cfg(feature = "admin")]
        (registrar.callable = callable);
        let mut typed = BTreeMap::new();
        for (name, make) in registrations {
            if typed.contains_key(name) {
                return Err(JoinError::NameTwice(name));
            }
            typed.insert(name, make(&mut registrar)?);
        }
        registrar.stores.start_probes();
        let reporter = StoreReporter::spec(Arc::downgrade(&registrar.stores.agreement));
        let reporter = node.app.spawn(reporter.name(STORE_REPORTER)).await;
        reporter.map_err(JoinError::Control)?;
        node.names = registrar.records;
        #[cfg(feature = "admin")]
        (admin.callable = registrar.callable);
        #[cfg(all(feature = "admin", feature = "workflows"))]
        (node.workflows).extend(typed.values().filter_map(|it| it.downcast_ref().cloned()));
        let (mut singletons, mut resources) = (registrar.resources, BTreeMap::new());
        for singleton in &mut singletons {
            singleton.config.overrun = options.overrun.unwrap_or(singleton.config.overrun);
            if !singleton.host.is_shard() {
                resources.insert(singleton.name, singleton.resource.clone());
            }
        }
        for name in config
            .singletons
            .keys()
            .filter(|name| !typed.contains_key(name.as_str()))
        {
            tracing::warn!(%name, "the configuration has a singleton that this program does not register; check its name");
        }
        let hosts = ExpireOnDrop(singletons.iter().map(|it| Arc::clone(&it.host)).collect());
        let groups = Arc::new(NodeGroups::new(node.own_node.name.clone()));
        let names = Arc::new(NodeNames { typed, groups });
        // This must come before the manager starts, because the manager may at once start an actor
        // that looks up these names.
        node.app.set_owning_cluster(&names);
        let joining = async {
            let mut joined = node.join(&config, singletons.clone()).await?;
            admin.set(&config, &node, &joined, &singletons).await;
            let has_joined = joined.readiness.joined().await;
            has_joined.then_some(joined).ok_or(JoinError::Stopped)
        };
        let joined = tokio::select! {
            joined = with_warnings(joining, &node) => joined?,
            removed = node.until_removed() => return Err(removed),
        };
        warn_of_other_regions(&config, &node);
        let asked = joined.manager.clone();
        let members = move || {
            let asked = asked.clone();
            async move {
                let status = Event::ask(&asked, Event::Status).await;
                status.map_or_else(Vec::new, |status| status.members)
            }
        };
        node.app
            .find_nodes_by(finder(&node.app_sessions, members.clone()));
        let (sessions, view) = (Arc::clone(&node.app_sessions), joined.view.clone());
        let exchange = GroupExchange::start(&names.groups, &node.app, sessions, view, members);
        let exchange = exchange.await.map_err(JoinError::Control)?;
        let cluster = Cluster {
            stores: registrar.stores,
            joined,
            sessions: Arc::clone(&node.app_sessions),
            node,
            admin,
            names,
            exchange,
            resources,
            signals: None,
            stop_notice: StopNotice::default(),
            hosts,
        };
        for start in local {
            if let Err(error) = start(cluster.system().clone()).await {
                // Ignore an error of `leave`, because the failed start is what the user must fix.
                drop(cluster.leave().await);
                return Err(JoinError::Actor(error));
            }
        }
        Ok(cluster)
    }
}
