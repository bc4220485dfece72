//! Places, the new methods of clients, and work that delays the end of a node.

use std::fmt::{Debug, Display};

use quorate::message::Storable;
use quorate::{Actor, ActorRef, ChildSpec, Context, Encodable, Name, Stateful};
use quorate_regions::docs::distance;
use quorate_regions::testing::TestNode;
use quorate_regions::{
    Client, Cluster, ClusterBuilder, ClusterEvent, ClusterSupervisor, GroupId, HandOffError,
    InCluster, InPlace, JoinError, KeyedActors, MainError, MoveCause, Nearby, RaftGroupId,
    ReadError, Stopping, WorkGuard,
};
use released::{any, implements, sent};

fn client<A: Actor>(client: &Client, place: &str) {
    let _: KeyedActors<A> = client.keyed::<A>(any::<Name<A>>());
    let _: ActorRef<A> = client.singleton_at::<A>(any::<Name<A>>(), place);
}

fn cluster<A: Actor, I: InCluster>(cluster: &Cluster, place: &str) {
    let _: ActorRef<A> = cluster.singleton_at::<A>(any::<Name<A>>(), place);
    let _: ActorRef<A> = any::<&I>().singleton_at::<A>(any::<Name<A>>(), place);
    let _: Stopping = cluster.stopping();
}

fn cluster_builder(schemas: &str) {
    let _: ClusterBuilder = any::<ClusterBuilder>().schemas(schemas);
}

fn cluster_supervisor<A: Actor, T: Storable>(children: &ClusterSupervisor<A, T>, place: &str) {
    let _: ClusterSupervisor<A, T> = children.at(place);
    let _: Option<&str> = children.own_place();
    let _: Option<&str> = children.places().next();
    sent(children.start("id", any::<T>()));
    sent(children.start_or_get("id", any::<T>()));
}

fn errors_and_reports() {
    implements!(ClusterEvent: Encodable);
    implements!(MainError: Display);
    let _: HandOffError = HandOffError::Stuck;
    let _: MoveCause = MoveCause::FailbackFailed;
    let _: RaftGroupId = any::<GroupId>();
    let _: &[JoinError] = &[
        JoinError::NamesCollide(any::<&'static str>(), any::<&'static str>()),
        JoinError::PlaceOrRegion(any::<&'static str>()),
        JoinError::PlaceTooLong(any::<&'static str>()),
        JoinError::PlacesOfSingleton(any::<&'static str>()),
        JoinError::Schemas(any::<String>()),
    ];
}

fn in_place<A: Actor, I: InPlace>() {
    implements!(Context<A>: InPlace + quorate_regions::prelude::InPlace);
    let _: Option<&str> = any::<&I>().place();
}

fn keyed_actors<A: Actor>(actors: &KeyedActors<A>, place: &str) {
    let _: KeyedActors<A> = actors.at(place);
    let _: Option<&str> = actors.own_place();
    let _: Option<&str> = actors.places().next();
}

fn stopping() {
    implements!(Stopping: Clone);
    implements!(WorkGuard: Clone + Debug + Send + Sync + Unpin + 'static);
    let _: WorkGuard = any::<&Stopping>().guard();
}

/// The arguments of children need only `Storable`, where earlier releases required `Message`.
fn storable_arguments<A: Actor, T: Storable, Old: Storable, I: InCluster>() {
    let name = any::<Name<ClusterSupervisor<A, T>>>();
    let _: ClusterSupervisor<A, T> = any::<&Client>().supervisor::<A, T>(name);
    let _: ClusterSupervisor<A, T> = any::<&Cluster>().supervisor::<A, T>(name);
    let _: ClusterSupervisor<A, T> = any::<&TestNode>().supervisor::<A, T>(name);
    let _: ClusterSupervisor<A, T> = any::<&I>().supervisor::<A, T>(name);
    let _: ClusterBuilder = any::<ClusterBuilder>()
        .supervisor::<A, T>(name, |_: &str, _: T| any::<ChildSpec<A>>())
        .follow_supervisor::<A, T>(name)
        .arguments_from::<A, T, Old>(name, |_: Old| any::<T>());
}

async fn storable_state<A: Stateful<S>, S: Storable>(actors: &KeyedActors<A>, key: &str) {
    let _: Result<Option<S>, ReadError> = sent(actors.saved::<S>(key)).await;
    let _: Result<Option<Nearby<S>>, ReadError> = sent(actors.saved_nearby::<S>(key)).await;
}
