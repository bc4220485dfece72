//! Cluster supervisors: children that run on some node of the cluster until they are stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use quorate::CallError;
use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::{ClusterBuilder, ClusterSupervisor, StartChildError, StopChildError};
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, TERM, until};

static IMPORTERS: Name<ClusterSupervisor<Importer, Feed>> = Name::new("importers");
const FEEDS: usize = 40;

/// The start of a child: its id, its node, and when it was.
type Begun = (String, String, Instant);
static BEGUN: Mutex<Vec<Begun>> = Mutex::new(Vec::new());

/// The arguments of an [`Importer`].
#[message]
#[derive(Clone)]
pub struct Feed {
    url: String,
}

/// Imports one feed.
#[actor]
pub struct Importer {
    node: String,
    url: String,
    #[autosaved]
    items: u64,
}

#[actor]
impl Importer {
    #[init]
    fn open(node: String, id: String, feed: Feed, #[autosaved] items: u64) -> Result<Self, String> {
        if feed.url.is_empty() {
            return Err("it has no address".to_owned());
        }
        let begun = (id, node.clone(), Instant::now());
        BEGUN
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(begun);
        Ok(Self {
            node,
            url: feed.url,
            items,
        })
    }

    /// Imports an item. Returns the number of all items.
    pub fn import(&mut self) -> u64 {
        self.items += 1;
        self.items
    }

    /// Returns the node and the address of the feed.
    pub fn describe(&mut self) -> (String, String) {
        (self.node.clone(), self.url.clone())
    }

    /// Ends this instance with a panic.
    pub fn crash(&mut self) {
        panic!("as asked");
    }

    /// Ends this instance, as its work is done.
    pub fn finish(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    let name = format!("{}/{}", node.config().node.region, node.config().node.name);
    let spec = move |id: &str, feed| {
        let importer = Importer::spec(name.clone(), id.to_owned(), feed);
        match id.split('-').next() {
            Some("task") => importer.restart(Restart::Transient),
            Some("once") => importer.restart(Restart::Temporary),
            _ => importer,
        }
    };
    node.supervisor(IMPORTERS, spec)
}

async fn start(
    regions: &[(&str, usize)],
    program: fn(ClusterBuilder) -> ClusterBuilder,
) -> TestCluster {
    let cluster = TestCluster::start(regions, program).await;
    cluster.expect("it starts")
}

fn feed_of(id: &str) -> Feed {
    let url = format!("https://{id}.test");
    Feed { url }
}

/// Returns when each child last started, and its node.
fn last_starts() -> BTreeMap<String, (String, Instant)> {
    let begun = BEGUN.lock().unwrap_or_else(PoisonError::into_inner);
    let starts = begun.iter().cloned();
    starts.map(|(id, node, at)| (id, (node, at))).collect()
}

#[test]
fn children_run_on_with_their_state_when_nodes_are_lost_and_leave() {
    simulate(async || {
        let site = start(&[("east", 2), ("south", 1), ("west", 1)], program).await;
        let [east, more] = [0, 1].map(|index| site.node("east", index));
        let importers = site.node("south", 0).supervisor(IMPORTERS);
        let ids: Vec<_> = (0..FEEDS).map(|number| format!("feed-{number}")).collect();
        for id in &ids {
            let importer = importers.start(id, feed_of(id)).await.expect("it starts");
            let imported = until("an import", async || importer.import().await.ok()).await;
            assert_eq!(imported, 1);
        }
        let leads_at_once = async |attempt: usize| {
            let id = format!("feed-more-{attempt}");
            let importer = importers.start(&id, feed_of(&id)).await.expect("it starts");
            let sent = importer.describe().cast();
            importers.stop(&id).await.expect("it is stopped");
            sent.is_ok()
        };
        // A child whose shard moves in this moment is found by the next call only.
        assert!(leads_at_once(1).await || leads_at_once(2).await || leads_at_once(3).await);
        let nodes = async || -> Option<BTreeSet<String>> {
            let children = importers.children().await.ok()?;
            assert_eq!(children.len(), FEEDS);
            Some(children.into_iter().map(|child| child.node).collect())
        };
        let spread = async || (nodes().await?.len() == 4).then_some(());
        until("children on all nodes", spread).await;

        // One node leaves, and another one is lost. Nobody calls the children meanwhile.
        more.leave().await.expect("it leaves");
        let lost_at = Instant::now();
        east.kill().await;
        let all_run = async || {
            let starts = last_starts();
            let run = |(node, at): &(String, Instant)| {
                ["south/n0", "west/n0"]
                    .contains(&node.as_str())
                    .then_some(*at)
            };
            let starts: Option<Vec<_>> = starts.values().map(run).collect();
            starts?.into_iter().max()
        };
        let last = until("all children on the nodes that are left", all_run).await;
        let away = last.saturating_duration_since(lost_at);
        println!("the children of a lost node ran again after {away:?}");
        assert!(away < TERM + Duration::from_secs(2), "{away:?}");
        for id in &ids {
            let importer = importers.get(id);
            let (_, url) = until("an answer", async || importer.describe().await.ok()).await;
            assert_eq!(url, format!("https://{id}.test"));
            let imported = until("an import", async || importer.import().await.ok()).await;
            assert!(imported >= 2, "{id} has lost its state");
        }
    });
}

#[test]
fn an_id_is_started_once_and_can_be_used_again_after_its_end() {
    simulate(async || {
        // One node runs all children, so none moves: a temporary one would end.
        let site = start(&ONE_NODE_EACH, |node| {
            match node.config().node.region.as_str() {
                "east" => program(node),
                _ => node.follow_supervisor(IMPORTERS),
            }
        });
        let site = site.await;
        let [one, other] =
            ["east", "west"].map(|region| site.node(region, 0).supervisor(IMPORTERS));
        for id in ["feed-a", "task-b", "once-c"] {
            // From two regions at once.
            let (first, second) = tokio::join!(
                one.start(id, feed_of(id)),
                other.start(id, feed_of("second"))
            );
            let importer = match (first, second) {
                (Ok(started), Err(StartChildError::AlreadyStarted(known)))
                | (Err(StartChildError::AlreadyStarted(known)), Ok(started)) => {
                    let same = (started.describe().await, known.describe().await);
                    assert_eq!(same.0.expect("it runs"), same.1.expect("it runs"));
                    started
                }
                both => panic!("{both:?}"),
            };
            assert_eq!(importer.import().await, Ok(1));
            if id == "feed-a" {
                other.stop(id).await.expect("it is stopped");
            } else {
                importer.finish().await.expect("it is handled");
            }
            let removed = async || one.children().await.ok()?.is_empty().then_some(());
            until("the end of the child", removed).await;
            assert_eq!(one.stop(id).await, Err(StopChildError::NotFound));
            let error = one.get(id).describe().await.expect_err("it has ended");
            assert!(matches!(&error, CallError::Exited(_)), "{error:?}");

            // The new child begins without the state of the old one.
            let importer = one.start(id, feed_of(id)).await.expect("it starts again");
            assert_eq!(importer.import().await, Ok(1));
            one.stop(id).await.expect("it is stopped");
        }
    });
}

#[test]
fn a_child_that_fails_again_and_again_is_reported_and_ends_no_other_one() {
    simulate(async || {
        let site = start(&ONE_NODE_EACH, program).await;
        let importers = site.node("east", 0).supervisor(IMPORTERS);
        let nowhere = Feed { url: String::new() };
        let refused = importers.start("feed-x", nowhere).await;
        let reason = "it has no address";
        assert!(
            matches!(&refused, Err(StartChildError::Failed(why)) if why.contains(reason)),
            "{refused:?}"
        );
        let refused = importers.start(&"i".repeat(2_000), feed_of("long")).await;
        assert!(
            matches!(&refused, Err(StartChildError::Failed(_))),
            "{refused:?}"
        );
        assert_eq!(importers.children().await.expect("they answer"), []);

        // More than there are shards, so that others share a shard with the failing one.
        for number in 0..100 {
            let id = format!("feed-{number}");
            importers.start(&id, feed_of(&id)).await.expect("it starts");
        }
        let starts_before = last_starts();
        let failing = importers.get("feed-0");
        let reported = async || {
            let _crashed = failing.crash().await;
            let children = importers.children().await.ok()?;
            let failed: Vec<_> = children.iter().filter(|it| it.failure.is_some()).collect();
            let failed = failed.first()?;
            assert_eq!(failed.id, "feed-0");
            failed.failure.clone()
        };
        let why = until("the report of the failing child", reported).await;
        assert!(why.contains("as asked"), "{why}");
        until("its next start", async || failing.describe().await.ok()).await;
        let starts = last_starts();
        let again = starts_before
            .iter()
            .filter(|(id, at)| starts.get(*id) != Some(at));
        let again: Vec<_> = again.map(|(id, _)| id.as_str()).collect();
        assert!(again.contains(&"feed-0"), "{again:?}");
        for id in again {
            // A child may have moved to its best node, but none has ended for the failing one.
            assert!(
                id == "feed-0" || starts[id].0 != starts_before[id].0,
                "{id}"
            );
        }
    });
}
