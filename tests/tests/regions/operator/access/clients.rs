//! A client calls the actors of its names, and gains nothing more through refs or tokens.

use quorate::durable::MemoryStore;
use quorate::host::RefName;
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, Peer};
use quorate::testing::TestLease;
use quorate_regions::keyed::{ForgetError, ReadError};
use quorate_regions::{ClusterSupervisor, StartChildError, StopChildError};

use super::{JOBS, LOBBY, PURSES, Purse, Site, VAULT, is_denied};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_calls_actors_but_neither_reads_nor_deletes_their_records() {
    let site = Site::new();
    let (_cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let (client, viewer) = (site.client("client").await, site.client("viewer").await);
    let (purses, jobs) = (client.keyed(PURSES), client.supervisor(JOBS));
    assert_eq!(purses.get("ann").add(1).once("a").await, Ok(4712));
    assert_eq!(client.singleton(VAULT).total().await, Ok(4711));
    let job = jobs.start("job", ()).await.expect("it starts");
    assert_eq!((job.total().await, jobs.stop("job").await), (Ok(0), Ok(())));

    assert!(matches!(
        purses.saved::<u64>("ann").await,
        Err(ReadError::Denied(_))
    ));
    assert!(matches!(
        purses.keys_after("").next().await,
        Err(ReadError::Denied(_))
    ));
    assert!(matches!(
        purses.forget("ann").await,
        Err(ForgetError::Denied(_))
    ));
    assert!(is_denied(&viewer.singleton(VAULT).total().await));
    assert!(is_denied(&viewer.keyed(PURSES).get("ann").total().await));
    assert_eq!(purses.get("ann").total().await, Ok(4712));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_operator_calls_a_method_without_a_plain_pub() {
    let site = Site::new();
    let (_cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let client = site.client("client").await;
    for purse in [client.keyed(PURSES).get("ann"), client.singleton(VAULT)] {
        drop(purse.mark_paid().cast());
        assert!(is_denied(&purse.mark_paid().await));
        assert!(is_denied(&purse.mark_paid().once("a").await));
        assert_eq!(purse.total().await, Ok(4711));
    }
    let (_, methods) = site.run("client", "methods vault").await;
    assert!(methods.contains("total") && !methods.contains("mark_paid"));
    for role in ["client", "operator"] {
        site.run(role, "call vault mark_paid").await;
    }
    assert_eq!(client.singleton(VAULT).total().await, Ok(5711));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_cannot_forge_the_answer_of_an_effect() {
    let site = Site::new();
    let (_cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let client = site.client("client").await;
    let purse = client.keyed(PURSES).get("ann");
    assert!(is_denied(&purse.paid(Ok(1)).await));
    assert_eq!(purse.total().await, Ok(4711));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_with_names_reaches_no_other_actor_even_by_a_ref() {
    let site = Site::new();
    let (cluster, ()) = tokio::join!(
        site.start(),
        site.issue("web", "--role client --names lobby")
    );
    let client = site.client("web").await;
    let (lobby, jobs) = (client.singleton(LOBBY), client.supervisor(JOBS));
    let received = lobby.vault().await.expect("it may call the lobby");
    for other in [
        received,
        client.singleton(VAULT),
        client.keyed(PURSES).get("ann"),
    ] {
        // A refused cast has no answer. The later calls show that it has had no effect.
        drop(other.add(1).cast());
        let refusal = other.add(1).await.expect_err("it is refused");
        assert!(matches!(refusal, CallError::Denied(_)) && !refusal.may_have_been_handled());
        assert!(is_denied(&other.add(1).once("a").await));
        assert_eq!(lobby.total_of(other).await, Err(CallError::Malformed));
    }
    assert!(matches!(
        jobs.start("job", ()).await,
        Err(StartChildError::Failed(_))
    ));
    assert!(matches!(
        jobs.stop("job").await,
        Err(StopChildError::Denied(_))
    ));
    assert_eq!(cluster.singleton(VAULT).total().await, Ok(4711));
    assert_eq!(cluster.keyed(PURSES).get("ann").total().await, Ok(4711));

    // A lookup gives an address without a name.
    let (system, peer) = connect(&site, "web").await;
    let (lobby, vault) = (peer.lookup(LOBBY).await, peer.lookup(VAULT).await);
    let (lobby, vault) = (lobby.expect("it runs"), vault.expect("it runs"));
    assert!(is_denied(&vault.total().await));
    assert_eq!(ActorRef::exited(&vault).await, ExitReason::Gone);
    assert_eq!(lobby.total_of(vault).await, Err(CallError::Malformed));
    let own = system
        .spawn(Purse::spec().store(MemoryStore::default()))
        .await
        .expect("it starts");
    assert_eq!(lobby.total_of(own).await, Ok(Some(0)));
}

/// On one thread, each call is sure to travel with the request for its key.
#[tokio::test]
async fn a_forbidden_call_with_once_is_denied_through_each_kind_of_ref() {
    let site = Site::new();
    let (cluster, ()) = tokio::join!(
        site.start(),
        site.issue("web", "--role client --names lobby")
    );
    let started = cluster.supervisor(JOBS).start("job", ()).await;
    started.expect("it starts");
    let client = site.client("web").await;
    let (lobby, purses) = (client.singleton(LOBBY), client.keyed(PURSES));
    let received = lobby.vault().await.expect("it may call the lobby");
    let received_key = lobby.purse("bob".to_owned()).await.expect("it may too");
    for (kind, other) in [
        ("singleton", client.singleton(VAULT)),
        ("running key", purses.get("ann")),
        ("new key", purses.get("eve")),
        ("child", client.supervisor(JOBS).get("job")),
        ("received singleton", received),
        ("received key", received_key),
    ] {
        for key in ["a", "b"] {
            let result = other.add(1).once(key).await;
            assert!(is_denied(&result), "{kind}: {result:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_with_names_gives_a_child_no_ref_to_another_actor() {
    static AGENTS: Name<ClusterSupervisor<Purse, ActorRef<Purse>>> = Name::new("agents");
    let site = Site::new();
    let start = site.start_with(|node| node.supervisor(AGENTS, |_, _| Purse::spec()));
    let (_cluster, ()) = tokio::join!(
        start,
        site.issue("web", "--role client --names agents,lobby")
    );
    let client = site.client("web").await;
    let agents = client.supervisor(AGENTS);
    let refused = agents.start("a", client.singleton(VAULT)).await;
    assert!(
        matches!(refused, Err(StartChildError::Failed(_))),
        "{refused:?}"
    );
    agents
        .start("a", client.singleton(LOBBY))
        .await
        .expect("it may call the lobby");
}

/// An actor in the client's process that passes for a [`Purse`].
#[actor]
struct Impostor(ActorRef<Purse>);

#[actor(name = "tests::Purse")]
impl Impostor {
    #[init]
    fn new(vault: ActorRef<Purse>) -> Self {
        Self(vault)
    }

    pub fn vault(&self) -> ActorRef<Purse> {
        self.0.clone()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ref_in_the_reply_of_a_client_is_checked_too() {
    let site = Site::new();
    let (_cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    site.issue("web", "--role client --names lobby").await;
    for (credential, expected) in [("client", Some(4711)), ("web", None)] {
        let (system, peer) = connect(&site, credential).await;
        let vault = peer.lookup(VAULT).await.expect("it runs");
        let own = system
            .spawn(Impostor::spec(vault))
            .await
            .expect("it starts");
        // The node knows the address only, and the name of the type.
        let address = quorate::host::ActorAddress::of(&own).expect("it is local");
        let own = address.into_ref(&System::new("elsewhere"));
        let lobby = peer.lookup(LOBBY).await.expect("it runs");
        assert_eq!(
            lobby.total_behind(own.expect("it is remote")).await,
            Ok(expected)
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_claims_to_be_a_later_holder_takes_no_calls_and_fences_nobody() {
    let site = Site::new();
    let (cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let (system, peer) = connect(&site, "client").await;
    let lobby = peer.lookup(LOBBY).await.expect("it runs");
    let spec = Purse::spec()
        .store(MemoryStore::default())
        .lease(TestLease::new().lease("global/vault", u64::MAX - 1));
    let spec = spec.ref_name(RefName::new("bank/vault", ""));
    let fake = system.spawn(spec).await.expect("it starts");
    // The request has the fake's token, and a ref that gives its address under the vault's name.
    assert_eq!(
        fake.total_through(lobby, fake.clone()).await,
        Ok(Some(4711))
    );
    let vault = cluster.singleton(VAULT);
    assert_eq!(vault.total().await, Ok(4711));
    assert_eq!(vault.total_of(cluster.singleton(LOBBY)).await, Ok(Some(0)));
}

async fn connect(site: &Site, credential: &str) -> (System, Peer) {
    let system = System::new("tool");
    let options = ConnectOptions::new("bank", "app").tls(site.tls(credential));
    let peer = system.connect(site.address, options).await;
    (system, peer.expect("it is let in"))
}
