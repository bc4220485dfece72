//! A state whose lifetime has ended is absent, also before the cluster has come to delete it.

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::{ClusterBuilder, KeyedActors};
use tests::{PATIENCE, simulate};
use tokio::task::JoinSet;

use crate::operator::until_it_says;

static SESSIONS: Name<Session> = Name::new("sessions");
const LIFETIME: Duration = Duration::from_mins(15);
const HOUR: Duration = Duration::from_hours(1);

#[actor]
struct Session(u64);

#[actor]
impl Session {
    #[init]
    fn open(#[saved] visits: Option<u64>) -> Self {
        Self(visits.unwrap_or(0))
    }

    pub async fn visit(&mut self, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.0 += 1;
        cx.save_with_reply(&self.0).await?;
        Ok(self.0)
    }

    pub async fn plan(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("visit", |me| me.visit(), 1_000 * HOUR).await
    }

    pub fn visits(&self) -> u64 {
        self.0
    }
}

async fn start() -> TestCluster {
    let program =
        |node: ClusterBuilder| node.keyed(SESSIONS, |_| Session::spec().forget_after(LIFETIME));
    let site = TestCluster::start_with(&[("solo", 1)], |it| it.set("timings.lease", "8s"), program);
    site.await.expect("it starts")
}

/// Lets time pass while the only node is down.
async fn pass_stopped(site: &TestCluster, time: Duration) -> KeyedActors<Session> {
    let node = site.node("solo", 0);
    node.leave().await.expect("it leaves");
    site.pass(time).await;
    node.restart().await.expect("it joins");
    node.keyed(SESSIONS)
}

async fn visit(sessions: &KeyedActors<Session>, key: &str) {
    assert_eq!(sessions.get(key).visit().timeout(PATIENCE).await, Ok(Ok(1)));
}

async fn visits(sessions: &KeyedActors<Session>, key: &str) -> u64 {
    let session = sessions.get(key);
    let visits = session.visits().timeout(PATIENCE).await;
    visits.expect("it answers")
}

async fn nearby(sessions: &KeyedActors<Session>, key: &str) -> Option<u64> {
    let read = sessions.saved_nearby(key).await.expect("it is read");
    read.map(|it| it.state)
}

async fn list(sessions: &KeyedActors<Session>) -> Vec<String> {
    let (mut cursor, mut keys) = (sessions.keys_with_prefix(""), Vec::new());
    while let Some(key) = cursor.next().await.expect("the shards answer") {
        keys.push(key);
    }
    keys
}

#[test]
fn states_that_expired_while_all_nodes_were_down_are_not_started_read_or_listed() {
    simulate(async || {
        const MANY: usize = 400;
        let site = start().await;
        let sessions = site.node("solo", 0).keyed(SESSIONS);
        let first_visits = (0..MANY).map(|number| {
            let sessions = sessions.clone();
            async move { visit(&sessions, &number.to_string()).await }
        });
        first_visits.collect::<JoinSet<_>>().join_all().await;
        visit(&sessions, "reminded").await;
        let reminded = sessions.get("reminded");
        assert_eq!(reminded.plan().timeout(PATIENCE).await, Ok(Ok(())));

        let sessions = pass_stopped(&site, HOUR).await;
        let checks = (0..MANY).map(|number| {
            let (sessions, key) = (sessions.clone(), number.to_string());
            async move {
                match number % 4 {
                    0 => assert_eq!(visits(&sessions, &key).await, 0),
                    1 => assert_eq!(sessions.saved::<u64>(&key).await, Ok(None)),
                    2 => assert_eq!(nearby(&sessions, &key).await, None),
                    _ => {}
                }
            }
        });
        let checks: JoinSet<_> = checks.collect();
        assert_eq!(list(&sessions).await, ["reminded"]);
        checks.join_all().await;
        assert_eq!(visits(&sessions, "reminded").await, 1);
    });
}

#[test]
fn a_state_ends_at_its_lifetime_unless_its_actor_runs_and_idempotency_keys_stay() {
    simulate(async || {
        let site = start().await;
        let sessions = site.node("solo", 0).keyed(SESSIONS);
        let visit_once = async |sessions: &KeyedActors<Session>, key: &str| {
            let session = sessions.get(key);
            let reply = session.visit().once("first").timeout(PATIENCE).await;
            assert_eq!(reply, Ok(Ok(1)));
        };
        let keys = ["nearby", "read", "running", "started"];
        for key in keys {
            visit_once(&sessions, key).await;
        }

        let sessions = pass_stopped(&site, Duration::ZERO).await;
        assert_eq!(visits(&sessions, "running").await, 1);
        site.pass(2 * LIFETIME).await;
        assert_eq!(sessions.saved("running").await, Ok(Some(1)));
        assert_eq!(nearby(&sessions, "running").await, Some(1));
        assert_eq!(nearby(&sessions, "nearby").await, None);
        assert_eq!(sessions.saved::<u64>("read").await, Ok(None));
        assert_eq!(visits(&sessions, "started").await, 0);

        let sessions = pass_stopped(&site, 22 * HOUR).await;
        for key in keys {
            visit_once(&sessions, key).await;
            assert_eq!(visits(&sessions, key).await, 0, "the call ran again");
        }
        assert_eq!(list(&sessions).await, keys);
        assert_eq!(list(&pass_stopped(&site, 2 * HOUR).await).await, [""; 0]);
    });
}

#[test]
fn a_restart_by_an_operator_does_not_end_the_lifetime_of_a_running_key() {
    simulate(async || {
        let site = start().await;
        let node = site.node("solo", 0);
        visit(&node.keyed(SESSIONS), "ann").await;
        site.pass(2 * LIFETIME).await;
        until_it_says(node, "restart sessions ann", "was restarted").await;
        assert_eq!(visits(&node.keyed(SESSIONS), "ann").await, 1);
    });
}
