//! The new errors, and the new methods of specs, contexts, saves and tables.

use std::net::SocketAddr;
use std::ops::RangeBounds;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate::message::Storable;
use quorate::remote::PeerInfo;
use quorate::remote::code::refusal::DENIED;
use quorate::{
    Actor, ActorRef, CallError, ChildSpec, Context, Method, Name, Request, SaveError, Saving,
    Table, TableKey,
};
use quorate_regions::{
    CertificatesError, ClientError, ForgetError, JoinError, ReadError, SendByName, StopCause,
    StopChildError,
};
use released::{any, implements, sent};

const _: () = assert!(DENIED == 10_u32);
const _: Table<u64, String> = Table::new("lines").keep_for(Duration::from_secs(1));

#[test]
fn a_busy_or_denied_call_has_not_been_handled() {
    for error in [CallError::Busy, CallError::Denied(Arc::<str>::from("why"))] {
        assert!(!error.may_have_been_handled(), "{error}");
    }
}

fn child_spec<A: Actor>() {
    let _: ChildSpec<A> = any::<ChildSpec<A>>().never_evict();
}

async fn context<A: Actor, K: TableKey, V: Storable, R: RangeBounds<K>>(cx: &mut Context<A>) {
    let _: u32 = any::<&Context<A>>().attempt();
    let _: Result<(), SaveError> = cx
        .remove_range::<K, V>(any::<Table<K, V>>(), any::<R>())
        .await;
    sent(cx.remove_range(any::<Table<u64, String>>(), ..7));
}

fn errors() {
    let _: CertificatesError = CertificatesError::Credential(any::<PathBuf>());
    let _: ClientError = ClientError::Refused(any::<String>());
    let _: ForgetError = ForgetError::Denied(any::<String>());
    let _: JoinError = JoinError::Access(any::<String>());
    let _: JoinError = JoinError::Index(any::<String>());
    let _: ReadError = ReadError::Denied(any::<String>());
    let _: StopCause = StopCause::Damaged(any::<Arc<str>>());
    let _: StopChildError = StopChildError::Denied(any::<String>());
}

fn peer_info(peer: PeerInfo) {
    let _: SocketAddr = peer.address;
    let _: Option<SystemTime> = peer.certificate_end;
}

fn send_by_name<A: Actor, B: Actor, M: Method<Actor = B>, S: SendByName, I>(key: &str)
where
    I: FnOnce(&ActorRef<B>) -> Request<'_, M>,
{
    implements!(Saving<'_, A>: SendByName);
    let _: S = any::<S>().send_to::<B, M>(any::<Name<B>>(), key, any::<I>());
    let _: S = any::<S>().send_to_singleton::<B, M>(any::<Name<B>>(), any::<I>());
}

/// The prelude brings the methods of `SendByName`, and leaves its name to the program.
mod with_prelude {
    use quorate::Saving;
    use quorate_regions::prelude::*;
    use released::{Worker, any};

    fn send(saving: Saving<'_, Worker>) -> Saving<'_, Worker> {
        saving
            .send_to(any::<Name<Worker>>(), "key", |it| it.echo(1))
            .send_to_singleton(any::<Name<Worker>>(), |it| it.echo(2))
    }
}
