//! Each role against each method of the internal actors, by a program that knows their names.

use std::collections::BTreeSet;
use std::path::Path;

use quorate::NodeId;
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, Peer};

use super::{ROLES, Site, is_denied};

/// Defines actors with the wire names of the internal ones, and the roles allowed for each method.
/// The node decides before it looks at the types, so an allowed call ends in a mismatch at worst.
macro_rules! decisions {
    ($($actor:ident $wire:literal $name:literal { $($roles:literal: $($method:ident)*,)* })*) => {
        $(
            #[actor]
            #[derive(Default)]
            struct $actor;

            #[actor(name = $wire)]
            impl $actor {
                $($(pub fn $method(&self) {})*)*
            }
        )*

        const DECIDED: &[(&str, &str)] = &[$($($(($wire, stringify!($method)),)*)*)*];

        async fn try_all(peer: &Peer, role: &str) {
            $(
                let actor = peer.lookup(Name::<$actor>::new($name)).await.expect($name);
                $($(
                    let seen = format!("{role}: {}::{}", $wire, stringify!($method));
                    let is_allowed = $roles.contains(role);
                    assert_eq!(!is_denied(&actor.$method().await), is_allowed, "{seen}");
                    // The handler would not learn who has sent an attempt.
                    assert!(is_denied(&actor.$method().once("key").await), "{seen}");
                )*)*
            )*
        }
    };
}

decisions! {
    Directory "quorate-regions::Directory" "quorate.directory" {
        "client viewer backup operator": members locate votes,
    }
    DiskReporter "quorate-regions::DiskReporter" "quorate.disk" {
        "viewer backup operator": problems,
    }
    StoreReporter "quorate-regions::StoreReporter" "quorate.stores" {
        "": search_token databases_beside confinement,
    }
    Founder "quorate-regions::Founder" "quorate.founder" {
        "viewer backup operator": obstacle,
        "operator": form,
    }
    GroupReceiver "quorate-regions::GroupReceiver" "quorate.groups" {
        "": open update,
    }
    Inspector "quorate-regions::Inspector" "quorate.inspector" {
        "viewer backup operator": status moves plan metrics records,
        "backup operator": tree backup,
        // The handlers of these decide, as `commands` and the test of unsent messages show.
        "client viewer backup operator": keys state request_state unsent workflows drain force_drain
            hand_off retire move_records change_regions set_scope act_on_key unrevoke methods call
            accept_loss,
        "": own_plan disk retire_own unreached own_state,
    }
    Shard "quorate-regions::Shard" "purses.shard-0" {
        "client operator": open open_for_actor start_child stop_child_with_shape list
            index_rows index_page mark release,
        "backup operator": record keys,
        "operator": forget,
        "": act storage move_records shown_record drop_message shown_entries unsent
            usage database_id accept_loss,
    }
}

/// The actors of the systems `store` and `lease`, to which no role may connect.
const OF_NODES: [&str; 2] = ["quorate-regions::Voter", "quorate-regions::ManagerEndpoint"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_role_may_call_its_internal_methods_and_no_others() {
    let site = Site::new();
    let (cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    // Each shard answers once it runs.
    let keys = cluster.keyed(super::PURSES).keys_after("").next().await;
    assert_eq!(keys, Ok(Some("ann".to_owned())));
    for role in ROLES {
        let connect = async |name: &str, label| {
            let (name, incarnation) = (name.into(), 1);
            let system = System::builder("tool").node(NodeId { name, incarnation });
            let options = ConnectOptions::new("bank", label).tls(site.tls(role));
            system.start().connect(site.address, options).await
        };
        try_all(&connect("tool", "app").await.expect("it is let in"), role).await;
        for (name, label) in [
            ("tool", "store"),
            ("tool", "lease"),
            ("east/n1", "app"),
            ("east/n1", "store"),
        ] {
            let refusal = connect(name, label).await.expect_err(label).to_string();
            assert!(
                refusal.contains("is no node") || refusal.contains("its certificate is for"),
                "{refusal}"
            );
        }
    }
}

#[message]
#[derive(Clone)]
enum UnsentRequest {
    Senders {
        shard: u8,
        after: Option<(u64, String)>,
    },
    List {
        after: u64,
    },
    Retry,
    Drop(Vec<u64>),
}

/// The inspector with the true types of one method.
#[actor]
#[derive(Default)]
struct Courier;

#[actor(name = "quorate-regions::Inspector")]
impl Courier {
    pub fn unsent(
        &self,
        name: String,
        key: String,
        request: UnsentRequest,
    ) -> Result<String, (u16, String)> {
        drop((key, request));
        Ok(name)
    }
}

/// The command sends these requests only for a sender whose messages it has listed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_operator_retries_or_drops_unsent_messages() {
    let site = Site::new();
    let (_cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    for role in ROLES {
        let client = site.client(role).await;
        let node = client
            .lookup(("east", "n0"), Name::<Courier>::new("quorate.inspector"))
            .await;
        let node = node.expect("it runs");
        for request in [UnsentRequest::Retry, UnsentRequest::Drop(vec![1])] {
            let answer = node.unsent("purses".into(), "ann".into(), request).await;
            let is_refused = matches!(answer.expect("the types fit"), Err((403, _)));
            assert_eq!(is_refused, role != "operator", "{role}");
        }
    }
}

#[test]
fn each_method_of_an_internal_actor_has_a_decision() {
    let mut found = BTreeSet::new();
    collect(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("../regions/src"),
        &mut found,
    );
    found.retain(|(actor, _)| !OF_NODES.contains(&actor.as_str()));
    // It counts as an actor of the program, as `commands` shows.
    found.retain(|(actor, _)| actor != "quorate-regions::Workflow");
    let decided = DECIDED.iter().map(|it| (it.0.to_owned(), it.1.to_owned()));
    assert_eq!(found, decided.collect());
}

/// Adds the message methods in the sources. An actor without a wire name is listed under "".
fn collect(path: &Path, found: &mut BTreeSet<(String, String)>) {
    for entry in path.read_dir().into_iter().flatten() {
        collect(&entry.expect("an entry").path(), found);
    }
    let source = std::fs::read_to_string(path).unwrap_or_default();
    for item in source.split("\n#[actor").skip(1) {
        let (attribute, rest) = item.split_once("]\n").expect("it ends");
        let Some((block, _)) = rest
            .split_once("\n}\n")
            .filter(|_| rest.starts_with("impl"))
        else {
            continue;
        };
        let actor = attribute.split('"').nth(1).unwrap_or_default();
        for line in block.lines().filter(|it| it.starts_with("    pub")) {
            let name = line.split("fn ").nth(1).and_then(|it| it.split('(').next());
            let name = name.filter(|it| *it != "new");
            found.extend(name.map(|it| (actor.to_owned(), it.to_owned())));
        }
    }
}
