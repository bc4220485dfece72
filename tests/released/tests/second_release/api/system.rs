//! Systems, supervision, registries and sessions.

use std::error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::time::Duration;

use quorate::registry::{Listener, RegistryEvent, RegistryListener};
use quorate::remote::frame::{FrameError, Request, RequestHead, RequestHeadBytes};
use quorate::remote::{BUSY_POLL, Tls};
use quorate::supervision::{ChildError, ChildStatus, GIVEN_UP_MAX, GivenUp, GivenUpWatch};
use quorate::trace::{TraceParent, Tracer};
use quorate::{Actor, ActorId, Error, ExitReason, Registry, System};
use released::{Worker, any, implements, sent};

fn variants() {
    let _: ChildError = ChildError::SelfWait;
    let _: ChildStatus = ChildStatus::Dormant;
    let _: Error = Error::SelfWait;
    let _: FrameError = FrameError::Series;
}

fn given_up() {
    implements!(
        GivenUp: Clone + Debug + Display + Eq + PartialEq + Send + Sync + Unpin + error::Error
    );
    let _: ActorId = any::<GivenUp>().id;
    let _: String = any::<GivenUp>().path;
    let _: &'static str = any::<GivenUp>().actor;
    let _: ExitReason = any::<GivenUp>().reason;
}

async fn given_up_watch() {
    implements!(GivenUpWatch: Debug + Send + Sync + Unpin);
    let _: Option<GivenUp> = sent(any::<&mut GivenUpWatch>().next()).await;
}

async fn registry_listener<A: Actor, K, V>()
where
    K: Clone + Eq + Hash + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    implements!(RegistryListener<Worker, u64, u64>: Debug + Send + Sync + Unpin);
    let _: RegistryListener<A, K, V> = any::<&Registry<A, K, V>>().listen();
    let _: Listener<A, K, V> = any::<RegistryListener<A, K, V>>();
    let _: Option<RegistryEvent<A, K, V>> =
        sent(any::<&mut RegistryListener<A, K, V>>().recv()).await;
    let _: Option<RegistryEvent<A, K, V>> = any::<&mut RegistryListener<A, K, V>>().try_recv();
}

fn request_head() {
    implements!(RequestHead: Clone + Copy + Debug + Eq + PartialEq + Send + Sync + Unpin);
    let _: Request = RequestHead {
        target: any::<u64>(),
        id: any::<u64>(),
        shape: any::<u64>(),
        request: any::<u64>(),
        singleton: any::<u64>(),
        epoch: any::<u64>(),
        timeout: any::<Option<Duration>>(),
        trace: any::<Option<TraceParent>>(),
    };
    let _: RequestHeadBytes = any::<&RequestHead>().to_bytes();
}

fn system<T, I: FnOnce() -> T>() {
    let _: T = any::<&System>().read_saved::<T>(any::<I>());
    let _: () = any::<&System>().relax_pings(any::<usize>(), any::<Duration>());
    let _: () = any::<&System>().set_busy_poll(any::<Duration>());
    let _: GivenUpWatch = any::<&System>().watch_given_up();
}

fn tls() {
    let _: Option<Duration> = any::<&Tls>().valid_for();
}

fn tracer() {
    let _: Option<String> = any::<&dyn Tracer>().state();
    let _: () = any::<&dyn Tracer>().continue_with_state(
        any::<&tracing::Span>(),
        any::<TraceParent>(),
        any::<&str>(),
    );
}

fn constants() {
    let _: Duration = BUSY_POLL;
    let _: usize = GIVEN_UP_MAX;
}
