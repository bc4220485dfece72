//! A state whose lifetime has ended is absent, also before the cluster has come to delete it.

use quorate::prelude::*;
use quorate_regions::keyed::KeyedActors;
use tests::PATIENCE;
use tokio::task::JoinSet;

use super::room::{HOUR, ROOMS, Room, Script};
use super::site::{LIFETIME, Site};
use crate::keyed::records::all;
use crate::operator::until_it_says;

/// Lets time pass while the only node is down.
async fn pass_stopped(site: &Site, time: Duration) -> KeyedActors<Room> {
    let node = site.node();
    node.leave().await.expect("it leaves");
    site.cluster.pass(time).await;
    node.restart().await.expect("it joins");
    node.keyed(ROOMS)
}

async fn visit(rooms: &KeyedActors<Room>, key: &str) {
    assert_eq!(rooms.get(key).enter().timeout(PATIENCE).await, Ok(1));
}

async fn visits(rooms: &KeyedActors<Room>, key: &str) -> u32 {
    let room = rooms.get(key);
    let visits = room.visits().timeout(PATIENCE).await;
    visits.expect("it answers")
}

async fn nearby(rooms: &KeyedActors<Room>, key: &str) -> Option<u32> {
    let read = rooms.saved_nearby(key).await.expect("it is read");
    read.map(|it| it.state)
}

async fn list(rooms: &KeyedActors<Room>) -> Vec<String> {
    all(rooms.keys_with_prefix("")).await
}

pub(crate) async fn expired_states_are_not_started_read_or_listed(site: &Site) {
    const MANY: usize = 400;
    let rooms = site.node().keyed(ROOMS);
    let first_visits = (0..MANY).map(|number| {
        let rooms = rooms.clone();
        async move { visit(&rooms, &number.to_string()).await }
    });
    first_visits.collect::<JoinSet<_>>().join_all().await;
    visit(&rooms, "reminded").await;
    let plan: Script = Box::new(|cx| {
        Box::pin(async {
            cx.remind("enter", |me| me.enter(), 1_000 * HOUR)
                .await
                .unwrap();
        })
    });
    site.probe.scripts.add(plan);
    assert_eq!(rooms.get("reminded").run().timeout(PATIENCE).await, Ok(()));

    let rooms = pass_stopped(site, HOUR).await;
    let checks = (0..MANY).map(|number| {
        let (rooms, key) = (rooms.clone(), number.to_string());
        async move {
            match number % 4 {
                0 => assert_eq!(visits(&rooms, &key).await, 0),
                1 => assert_eq!(rooms.saved::<u32>(&key).await, Ok(None)),
                2 => assert_eq!(nearby(&rooms, &key).await, None),
                _ => {}
            }
        }
    });
    let checks: JoinSet<_> = checks.collect();
    assert_eq!(list(&rooms).await, ["reminded"]);
    checks.join_all().await;
    assert_eq!(visits(&rooms, "reminded").await, 1);
}

pub(crate) async fn a_state_ends_at_its_lifetime_unless_its_actor_runs_and_idempotency_keys_stay(
    site: &Site,
) {
    let rooms = site.node().keyed(ROOMS);
    let visit_once = async |rooms: &KeyedActors<Room>, key: &str| {
        let room = rooms.get(key);
        let reply = room.enter().once("first").timeout(PATIENCE).await;
        assert_eq!(reply, Ok(1));
    };
    let keys = ["nearby", "read", "running", "started"];
    for key in keys {
        visit_once(&rooms, key).await;
    }

    let rooms = pass_stopped(site, Duration::ZERO).await;
    assert_eq!(visits(&rooms, "running").await, 1);
    site.cluster.pass(2 * LIFETIME).await;
    assert_eq!(rooms.saved("running").await, Ok(Some(1)));
    assert_eq!(nearby(&rooms, "running").await, Some(1));
    assert_eq!(nearby(&rooms, "nearby").await, None);
    assert_eq!(rooms.saved::<u32>("read").await, Ok(None));
    assert_eq!(visits(&rooms, "started").await, 0);

    let rooms = pass_stopped(site, 22 * HOUR).await;
    for key in keys {
        visit_once(&rooms, key).await;
        assert_eq!(visits(&rooms, key).await, 0, "the call ran again");
    }
    assert_eq!(list(&rooms).await, keys);
    assert_eq!(list(&pass_stopped(site, 2 * HOUR).await).await, [""; 0]);
}

pub(crate) async fn a_restart_by_an_operator_does_not_end_the_lifetime_of_a_running_key(
    site: &Site,
) {
    let node = site.node();
    visit(&node.keyed(ROOMS), "ann").await;
    site.cluster.pass(2 * LIFETIME).await;
    until_it_says(node, "restart rooms ann", "was restarted").await;
    assert_eq!(visits(&node.keyed(ROOMS), "ann").await, 1);
}
