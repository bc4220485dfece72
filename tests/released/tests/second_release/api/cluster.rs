//! A node of a cluster, the records of its keys, its groups and its server.

use std::error;
use std::fmt::{Debug, Display};
use std::net::SocketAddr;
use std::time::SystemTime;

use quorate::{
    Actor, ActorRef, Addressable, CallError, ChildSpec, Context, Error, HandlerError, Message,
    Method, Name, Request, Spec, StartError, Stateful, System,
};
use quorate_regions::config::RegionName;
use quorate_regions::{
    Cluster, ClusterBuilder, ClusterSupervisor, Config, ConfigVersion, ForgetError, Group,
    GroupEvent, GroupEvents, GroupName, InCluster, InGroup, JoinError, KeyCursor, KeyedActors,
    MoveCause, Nearby, ReadError, Readiness, ServeError, StartChildError, Stopping,
};
use released::{Worker, any, implements, sent};

fn cluster<A: Addressable>() {
    let _: Group<A> = any::<&Cluster>().group::<A>(any::<GroupName<A>>());
    let _: SocketAddr = any::<&Cluster>().local_addr();
    let _: Option<SocketAddr> = any::<&Cluster>().admin_addr();
    let _: Readiness = any::<&Cluster>().readiness();
}

async fn cluster_serve<S: IntoFuture<Output = Result<T, E>>, T, E, I: FnOnce(Stopping) -> S>() {
    let _: Result<(), ServeError<E>> = any::<Cluster>().serve::<S, T, E>(any::<I>()).await;
}

fn cluster_serve_in_a_task() {
    sent(any::<Cluster>().serve(|stopping| async { Ok::<(), String>(stopping.await) }));
}

fn cluster_builder<I: Spec + 'static>() {
    let _: &Config = any::<&ClusterBuilder>().config();
    let _: ClusterBuilder = any::<ClusterBuilder>().spawn(any::<I>());
}

fn cluster_builder_arguments_from<A: Actor, T: Message, Old: Message, I>()
where
    I: Fn(Old) -> T + Send + Sync + 'static,
{
    let _: ClusterBuilder = any::<ClusterBuilder>()
        .arguments_from::<A, T, Old>(any::<Name<ClusterSupervisor<A, T>>>(), any::<I>());
}

async fn cluster_supervisor<A: Actor, T: Message>() {
    let _: Result<ActorRef<A>, StartChildError<A>> =
        sent(any::<&ClusterSupervisor<A, T>>().start_or_get(any::<&str>(), any::<T>())).await;
}

fn forget_error() {
    implements!(
        ForgetError: Clone + Debug + Display + Eq + PartialEq + Send + Sync + Unpin + error::Error
    );
    let _: &[ForgetError] = &[
        ForgetError::OwnKey,
        ForgetError::OldRelease,
        ForgetError::Store(any::<String>()),
        ForgetError::InDoubt(any::<CallError>()),
    ];
}

fn group<A: Actor, M: Method<Actor = A>, I: FnMut(&ActorRef<A>) -> Request<'_, M>>() {
    implements!(Group<Worker>: Clone + Debug + Send + Sync + Unpin);
    let _: ActorRef<A> = any::<&Group<A>>().any();
    let _: Vec<ActorRef<A>> = any::<&Group<A>>().each();
    let _: usize = any::<&Group<A>>().cast_all::<M>(any::<I>());
    let _: usize = any::<&Group<A>>().len();
    let _: bool = any::<&Group<A>>().is_empty();
    let _: GroupEvents<A> = any::<&Group<A>>().events();
}

fn group_event<A: Actor>() {
    implements!(GroupEvent<Worker>: Debug + Send + Sync + Unpin);
    let _: &[GroupEvent<A>] = &[
        GroupEvent::Joined(any::<ActorRef<A>>()),
        GroupEvent::Left(any::<ActorRef<A>>()),
    ];
}

async fn group_events<A: Actor>() {
    implements!(GroupEvents<Worker>: Debug + Send + Sync + Unpin);
    let _: Option<GroupEvent<A>> = sent(any::<&mut GroupEvents<A>>().next()).await;
}

fn group_name() {
    implements!(GroupName<Worker>: Clone + Copy + Debug + Send + Sync + Unpin);
    const WORKERS: GroupName<Worker> = GroupName::new("workers");
    const NAME: &'static str = WORKERS.as_str();
}

fn in_cluster<C: InCluster, A: Actor, T: Message>() {
    implements!(System: InCluster);
    let _: ActorRef<A> = any::<&C>().singleton::<A>(any::<Name<A>>());
    let _: KeyedActors<A> = any::<&C>().keyed::<A>(any::<Name<A>>());
    let _: ClusterSupervisor<A, T> =
        any::<&C>().supervisor::<A, T>(any::<Name<ClusterSupervisor<A, T>>>());
}

fn in_cluster_context<A: Actor>() {
    in_cluster::<Context<A>, A, u64>();
}

fn in_cluster_group<C: InCluster, A: Addressable>() {
    let _: Group<A> = any::<&C>().group::<A>(any::<GroupName<A>>());
}

fn in_group<A: Addressable>() {
    let _: ChildSpec<A> = InGroup::<A>::group(any::<ChildSpec<A>>(), any::<GroupName<A>>());
}

fn join_error() {
    let _: &[JoinError] = &[
        JoinError::Postgres(any::<String>()),
        JoinError::StoreOfSingleton(any::<&'static str>()),
        JoinError::LifetimeOfSingleton(any::<&'static str>()),
        JoinError::Interrupted(any::<&'static str>()),
        JoinError::Actor(any::<StartError>()),
        JoinError::Removed(any::<RegionName>(), any::<ConfigVersion>()),
    ];
}

async fn key_cursor() {
    implements!(KeyCursor: Debug + Send + Sync + Unpin);
    let _: Result<Option<String>, ReadError> = sent(any::<&mut KeyCursor>().next()).await;
}

async fn keyed_actors<A: Actor>() {
    let _: Result<(), ForgetError> = sent(any::<&KeyedActors<A>>().forget(any::<&str>())).await;
    let _: KeyCursor = any::<&KeyedActors<A>>().keys_after(any::<&str>());
    let _: KeyCursor = any::<&KeyedActors<A>>().keys_with_prefix(any::<&str>());
}

async fn keyed_actors_saved<A: Actor + Stateful<S>, S: Message>() {
    let _: Result<Option<S>, ReadError> =
        sent(any::<&KeyedActors<A>>().saved::<S>(any::<&str>())).await;
    let _: Result<Option<Nearby<S>>, ReadError> =
        sent(any::<&KeyedActors<A>>().saved_nearby::<S>(any::<&str>())).await;
}

fn move_cause() {
    let _: MoveCause = MoveCause::Failback;
}

fn nearby<S>() {
    implements!(Nearby<u64>: Clone + Debug + Eq + PartialEq + Send + Sync + Unpin);
    let _: S = any::<Nearby<S>>().state;
    let _: SystemTime = any::<Nearby<S>>().saved_at;
}

fn read_error() {
    implements!(
        ReadError: Clone + Debug + Display + Eq + PartialEq + Send + Sync + Unpin + error::Error
    );
    let _: &[ReadError] = &[
        ReadError::UnknownType,
        ReadError::Damaged(any::<String>()),
        ReadError::OldRelease,
        ReadError::Store(any::<String>()),
        ReadError::Unreachable(any::<CallError>()),
    ];
}

fn readiness() {
    implements!(Readiness: Clone + Debug + Send + Sync + Unpin);
    let _: bool = any::<&Readiness>().is_ready();
    let _: Result<(), HandlerError> = any::<&Readiness>().check();
}

fn serve_error<E: Debug + Display>() {
    implements!(ServeError<String>: Debug + Display + Send + Sync + Unpin + error::Error);
    let _: &dyn error::Error = &any::<ServeError<E>>();
    let _: &[ServeError<E>] = &[
        ServeError::Server(any::<E>()),
        ServeError::Leave(any::<Error>()),
    ];
}

fn stopping() {
    implements!(Stopping: Debug + Future<Output = ()> + Send + Sync + Unpin + 'static);
}
