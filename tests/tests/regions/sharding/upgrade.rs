//! Keyed actors and supervised children, while the types of their states and arguments change.

use quorate::CallError;
use quorate_regions::operating::{HandOffError, HandOffTarget, HolderStatus};
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::{ClusterBuilder, StartChildError};
use tests::three_regions::until;
use tests::{PATIENCE, simulate};

use crate::operator::admin::get;

const REGIONS: [(&str, usize); 3] = [("east", 1), ("south", 1), ("west", 1)];

/// Writes one version of a program. `$number` is the type of a cart's state and of an importer's
/// arguments.
macro_rules! version {
    ($version:ident, $number:ident, $older:ident) => {
        #[allow(clippy::cast_sign_loss, reason = "no number is negative")]
        mod $version {
            use quorate::prelude::*;
            use quorate_regions::{ClusterBuilder, ClusterSupervisor};

            type Older = $older;

            pub(super) static CARTS: Name<Cart> = Name::new("carts");
            pub(super) static IMPORTERS: Name<ClusterSupervisor<Importer, $number>> =
                Name::new("importers");

            #[actor]
            pub(super) struct Cart(#[autosaved(from = Older)] $number);

            #[actor]
            impl Cart {
                /// Returns the number of items, and the cart's node.
                pub(super) fn add(&mut self, cx: &mut Context<Self>) -> Option<(u64, String)> {
                    self.0 += $number::from(true);
                    Some((
                        f64::from(self.0) as u64,
                        cx.system().node().name.to_string(),
                    ))
                }
            }

            #[actor]
            pub(super) struct Importer($number, #[autosaved] u64);

            #[actor]
            impl Importer {
                #[init]
                fn open(feed: $number, #[autosaved] position: u64) -> Result<Self, String> {
                    let importer = (f64::from(feed) > 0.0).then(|| Self(feed, position));
                    importer.ok_or_else(|| "there is no feed 0".to_owned())
                }

                /// Returns the feed and the position.
                pub(super) fn import(&mut self) -> Option<(u64, u64)> {
                    self.1 += 1;
                    Some((f64::from(self.0) as u64, self.1))
                }
            }

            pub(super) fn carts(node: ClusterBuilder) -> ClusterBuilder {
                node.keyed(CARTS, |_| Cart::spec())
            }

            pub(super) fn one_cart(node: ClusterBuilder) -> ClusterBuilder {
                node.singleton(CARTS, Cart::spec())
            }

            pub(super) fn importers(node: ClusterBuilder) -> ClusterBuilder {
                node.supervisor(IMPORTERS, |_, feed| Importer::spec(feed))
            }
        }
    };
}

version!(old, u16, u8);
// One integer would convert to the other, so the new type is none.
version!(new, f32, u16);

type Program = fn(ClusterBuilder) -> ClusterBuilder;

/// Starts three regions, of which `west` has the old program.
async fn half_upgraded(old: Program, new: Program) -> TestCluster {
    let program = move |node: ClusterBuilder| match node.config().node.region.as_str() {
        "west" => old(node),
        _ => new(node),
    };
    TestCluster::start(&REGIONS, program)
        .await
        .expect("it starts")
}

async fn start(regions: &[(&str, usize)], program: Program) -> TestCluster {
    let cluster = TestCluster::start(regions, program).await;
    cluster.expect("it starts")
}

/// Returns the number of shards in a region, as `node` sees them.
async fn shards_in(region: &str, node: &TestNode) -> usize {
    let shards = node.cluster().status().await.expect("it runs").singletons;
    let holders = shards.into_iter().filter_map(|shard| shard.holder?.region);
    holders.filter(|holder| holder.as_str() == region).count()
}

#[test]
fn an_old_node_passes_a_shard_with_a_new_state_on() {
    simulate(async || {
        let cluster = half_upgraded(old::carts, new::carts).await;
        let south = cluster.node("south", 0);
        let (carts, mut keys, mut saved) = (south.keyed(new::CARTS), 0.., Vec::new());
        // After the loss, the old node is the best one for half of these.
        let on_the_lost_node = async || {
            let cart = carts.get(&keys.next()?.to_string());
            let (_, node) = cart.add().await.ok()??;
            saved.extend((node == "east/n0").then_some(cart));
            (saved.len() == 12).then_some(())
        };
        until("carts on the first node", on_the_lost_node).await;
        cluster.kill("east").await;
        for cart in saved {
            let add = async || match cart.add().await {
                Err(CallError::Exited(why)) if why.to_string().contains("structure") => {
                    panic!("{why}")
                }
                // The fail-over may take longer than a call waits.
                answer => answer.ok()?,
            };
            let (items, node) = until("an answer", add).await;
            assert!(items >= 2 && node == "south/n0", "{items} on {node}");
        }
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn shards_of_a_new_node_spread_to_new_nodes_only() {
    simulate(async || {
        let cluster = start(&REGIONS, |node| match node.config().node.region.as_str() {
            "east" => new::carts(node),
            _ => node,
        });
        let cluster = cluster.await;
        let east = cluster.node("east", 0);
        let has = async |region, shards| (shards_in(region, east).await >= shards).then_some(());
        until("all shards", async || has("east", 64).await).await;
        for (region, program) in [("west", old::carts as Program), ("south", new::carts)] {
            let node = cluster.node(region, 0);
            node.leave().await.expect("it leaves");
            node.restart_with(program).await.expect("it joins");
        }
        until("shards on the new node", async || has("south", 8).await).await;
        // The old node may win a lease when the target of a hand-off is slow.
        let on_old = shards_in("west", east).await;
        assert!(on_old < 4, "{on_old} shards are on the old node");
    });
}

#[test]
fn children_with_new_arguments_start_and_go_on_beside_an_old_node() {
    simulate(async || {
        let cluster = half_upgraded(old::importers, new::importers).await;
        let importers = cluster.node("south", 0).supervisor(new::IMPORTERS);
        for feed in 1..=24_u8 {
            let started = importers.start(&feed.to_string(), feed.into()).await;
            let has_failed = matches!(started, Err(StartChildError::Failed(_)));
            assert!(!has_failed, "{started:?}");
        }
        cluster.kill("east").await;
        let all_run = async || {
            let children = importers.children().await.ok()?;
            let is_done = children.iter().all(|child| child.node == "south/n0");
            is_done.then_some(children.len())
        };
        assert_eq!(until("all children on the new node", all_run).await, 24);
    });
}

/// Runs the importer `a` of feed 7 up to position 1 in the old program, then changes to `next`.
async fn upgrade_importer(next: Program) -> TestCluster {
    let cluster = start(&[("east", 1)], old::importers).await;
    let east = cluster.node("east", 0);
    let importer = east.supervisor(old::IMPORTERS).start("a", 7).await;
    let importer = importer.expect("it starts");
    assert_eq!(importer.import().timeout(PATIENCE).await, Ok(Some((7, 1))));
    east.leave().await.expect("it leaves");
    east.restart_with(next).await.expect("it joins");
    cluster
}

#[test]
fn a_child_goes_on_from_arguments_of_an_older_type() {
    simulate(async || {
        let next = |node| {
            new::importers(node)
                .arguments_from(new::IMPORTERS, |feed: u8| feed.into())
                .arguments_from(new::IMPORTERS, |feed: u16| f32::from(feed) * 10.0)
        };
        let cluster = upgrade_importer(next).await;
        let importer = cluster.node("east", 0).supervisor(new::IMPORTERS).get("a");
        assert_eq!(importer.import().timeout(PATIENCE).await, Ok(Some((70, 2))));
    });
}

#[test]
fn a_child_with_unknown_arguments_keeps_its_state_and_says_what_to_write() {
    simulate(async || {
        let cluster = upgrade_importer(new::importers).await;
        let importers = cluster.node("east", 0).supervisor(new::IMPORTERS);
        let called = importers.get("a").import().timeout(PATIENCE).await;
        let started = importers.start("a", 8.0).await;
        let listed = importers.children().await;
        for error in [
            format!("{called:?}"),
            format!("{started:?}"),
            format!("{listed:?}"),
        ] {
            assert!(error.contains(".arguments_from("), "{error}");
        }

        // Neither a stop nor a start that fails deletes the position.
        importers.stop("a").await.expect("it is in the list");
        importers.start("a", 0.0).await.expect_err("its init fails");
        let importer = importers.start("a", 8.0).await.expect("it starts");
        assert_eq!(importer.import().timeout(PATIENCE).await, Ok(Some((8, 2))));
    });
}

/// Runs an importer up to position 1 on an old node. A node with the program `next` then stops it
/// and starts it again. Returns the next position.
async fn position_after_a_stop_beside_an_old_node(next: Program) -> u64 {
    let first: Program = |node| match node.config().node.name.as_str() {
        "n0" => old::importers(node),
        _ => node,
    };
    let cluster = start(&[("east", 2)], first).await;
    let (old, new) = (cluster.node("east", 0), cluster.node("east", 1));
    let importer = old.supervisor(old::IMPORTERS).start("a", 7).await;
    let importer = importer.expect("it starts");
    assert_eq!(importer.import().timeout(PATIENCE).await, Ok(Some((7, 1))));
    new.leave().await.expect("it leaves");
    new.restart_with(next).await.expect("it joins");
    cluster.settle().await.expect("it settles");
    let importers = new.supervisor(new::IMPORTERS);
    importers.stop("a").await.expect("it is in the list");
    let importer = importers.start("a", 8.0).await.expect("it starts");
    let imported = importer.import().timeout(PATIENCE).await;
    imported.expect("it answers").expect("it saves").1
}

#[test]
fn a_stop_beside_an_old_node_keeps_the_state_only_for_unknown_arguments() {
    simulate(async || {
        let converting =
            |node| new::importers(node).arguments_from(new::IMPORTERS, |feed: u16| feed.into());
        let positions = tokio::join!(
            position_after_a_stop_beside_an_old_node(new::importers),
            position_after_a_stop_beside_an_old_node(converting)
        );
        assert_eq!(positions, (2, 1));
    });
}

#[tokio::test]
async fn the_only_node_that_reads_a_saved_state_may_not_stop() {
    let program: Program = |node| match node.config().node.name.as_str() {
        "n0" => old::carts(node),
        _ => new::carts(node),
    };
    // The leases are so long that no node on a busy machine loses them.
    let cluster = TestCluster::start_with(
        &[("east", 2)],
        |config| {
            config
                .set("admin.listen", "127.0.0.1:0")
                .set("timings.lease", "6s")
                .set("timings.lease_max", "6s")
        },
        program,
    );
    let cluster = cluster.await.expect("it starts");
    let new = cluster.node("east", 1);
    let admin = new.cluster().admin_addr().expect("it listens");
    let may_stop = async || get(admin, "/may-stop", None).await;
    let is_free = async || may_stop().await.filter(|(code, _)| *code == 200);
    until("leave to stop, as nothing is saved", is_free).await;
    let (carts, mut keys) = (new.keyed(new::CARTS), 0..);
    let on_the_new_node = async || {
        let (_, node) = carts.get(&keys.next()?.to_string()).add().await.ok()??;
        (node == new.name()).then_some(())
    };
    until("a state of the new type", on_the_new_node).await;
    let (code, text) = may_stop().await.expect("it answers");
    assert!(code == 503 && text.contains("global/carts"), "{text}");
}

#[test]
fn a_hand_off_to_an_old_program_is_refused_once_the_new_type_is_saved() {
    simulate(async || {
        let program: Program = |node| match node.config().node.region.as_str() {
            "west" => old::one_cart(node),
            _ => new::one_cart(node),
        };
        let cluster = start(&REGIONS, program).await;
        let east = cluster.node("east", 0).cluster();
        let hand_off = async |region: &str| {
            cluster.settle().await.expect("it settles");
            let target = HandOffTarget::Region(region.parse().expect("a name"));
            east.hand_off("carts", target).await.map(drop)
        };
        let cart = east.singleton(new::CARTS);
        let add = async || cart.add().timeout(PATIENCE).await.expect("it answers");
        assert_eq!(hand_off("west").await, Ok(()));
        assert_eq!(add().await, Some((1, "west/n0".to_owned())));
        for region in ["east", "west", "east"] {
            assert_eq!(hand_off(region).await, Ok(()));
        }
        assert_eq!(add().await, Some((2, "east/n0".to_owned())));
        let refused = Err(HandOffError::NoTarget("west".to_owned()));
        assert_eq!(hand_off("west").await, refused);
        // This holder has only loaded the state.
        assert_eq!(hand_off("south").await, Ok(()));
        assert_eq!(hand_off("west").await, refused);
    });
}

/// A node that leaves closes its sessions, so a call that still goes there may fail.
#[test]
fn no_call_goes_to_a_node_that_has_handed_the_shard_over() {
    simulate(async || {
        let cluster = start(&[("east", 2)], old::carts).await;
        let (caller, leaving) = (cluster.node("east", 0), cluster.node("east", 1));
        let (carts, mut keys) = (caller.keyed(old::CARTS), 0..);
        let on_the_leaving_node = async || {
            let cart = carts.get(&keys.next()?.to_string());
            (cart.add().await.ok()??.1 == leaving.name()).then_some(cart)
        };
        let cart = until("a cart on the second node", on_the_leaving_node).await;
        leaving.cluster().drain().await;
        let taken_over = async || {
            let is_here =
                |it: HolderStatus| it.is_running && it.node.is_some_and(|n| n.as_str() == "n0");
            let mut shards = caller.cluster().status().await?.singletons.into_iter();
            shards
                .all(|it| it.holder.is_some_and(is_here))
                .then_some(())
        };
        until("all shards on the first node", taken_over).await;
        leaving.cut();
        let added = cart.add().timeout(PATIENCE).await;
        assert_eq!(added, Ok(Some((2, caller.name().to_owned()))));
    });
}
