//! The records of keyed actors: reading, listing, deleting, lifetimes, and waking for reminders.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use quorate::prelude::*;
use quorate_regions::keyed::{ForgetError, KeyCursor, KeyedActors, ReadError};
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::{ClusterBuilder, ClusterSupervisor};
use tests::three_regions::{ONE_NODE_EACH, TERM, until};
use tests::{PATIENCE, simulate};
use tokio::task::JoinSet;

static CARTS: Name<Cart> = Name::new("carts");
static JOBS: Name<ClusterSupervisor<Cart, ()>> = Name::new("jobs");
const HOUR: Duration = Duration::from_hours(1);

/// The facts that a test shares with its carts.
#[derive(Default)]
struct Shop {
    awake: AtomicUsize,
    nudged: Mutex<BTreeSet<String>>,
    /// Keeps the key `fragile` from starting.
    is_broken: AtomicBool,
    failed_starts: AtomicUsize,
    carts: Mutex<Option<KeyedActors<Cart>>>,
}

#[actor]
struct Cart {
    key: String,
    #[autosaved]
    text: String,
    shop: Arc<Shop>,
}

#[actor]
impl Cart {
    #[init]
    fn open(key: String, shop: Arc<Shop>, #[autosaved] text: String) -> Result<Self, String> {
        if key == "fragile" && shop.is_broken.load(SeqCst) {
            shop.failed_starts.fetch_add(1, SeqCst);
            return Err("it is broken".to_owned());
        }
        shop.awake.fetch_add(1, SeqCst);
        Ok(Self { key, text, shop })
    }

    /// Saves a text, with a reminder after so many hours.
    pub async fn put(
        &mut self,
        text: String,
        hours: Option<u32>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.text = text;
        let saving = cx.save(&self.text);
        match hours {
            Some(hours) => saving.remind("nudge", |me| me.nudge(), hours * HOUR).await,
            None => saving.await,
        }
    }

    pub fn nudge(&mut self, cx: &mut Context<Self>) {
        assert_eq!(cx.key(), Some(&*self.key));
        self.shop
            .nudged
            .lock()
            .expect("no panic")
            .insert(self.key.clone());
    }

    pub fn text(&self) -> String {
        self.text.clone()
    }

    pub async fn may_not_forget_itself(&mut self) -> bool {
        let carts = self.shop.carts.lock().expect("no panic").take();
        carts.expect("the test has set it").forget(&self.key).await == Err(ForgetError::OwnKey)
    }
}

impl Drop for Cart {
    fn drop(&mut self) {
        self.shop.awake.fetch_sub(1, SeqCst);
    }
}

/// The cart of a program that has dropped the method `nudge`.
#[actor]
struct Silent(#[autosaved] String);

#[actor]
impl Silent {}

/// The cart of a program with another type of state.
#[actor]
struct Counted(#[autosaved] u64);

#[actor]
impl Counted {}

/// Returns a program in which the region `west` only calls. Guests end soon, and live for 10 h.
fn program(shop: &Arc<Shop>) -> impl Fn(ClusterBuilder) -> ClusterBuilder + use<> {
    let shop = Arc::clone(shop);
    let spec = move |key: &str| {
        let cart = Cart::spec(key.to_owned(), Arc::clone(&shop));
        match key {
            "guest-awake" => cart.forget_after(10 * HOUR),
            _ if key.starts_with("guest") => cart
                .forget_after(10 * HOUR)
                .stop_after_idle(Duration::from_millis(200)),
            _ => cart,
        }
    };
    move |node| {
        let spec = spec.clone();
        match node.config().node.region.as_str() {
            "west" => node.follow_keyed(CARTS),
            "solo" => node
                .keyed(CARTS, spec.clone())
                .supervisor(JOBS, move |id, ()| spec(id)),
            _ => node.keyed(CARTS, spec),
        }
    }
}

async fn start(regions: &[(&str, usize)]) -> (TestCluster, Arc<Shop>) {
    let shop = Arc::default();
    let site = TestCluster::start_with(
        regions,
        |it| it.set("timings.lease", 2 * TERM),
        program(&shop),
    );
    let site = site.await.expect("it starts");
    site.settle().await.expect("it settles");
    (site, shop)
}

async fn put(carts: &KeyedActors<Cart>, key: &str, text: &str, hours: Option<u32>) {
    let cart = carts.get(key);
    let saved = cart.put(text.to_owned(), hours).timeout(PATIENCE).await;
    assert_eq!(saved, Ok(Ok(())), "{key}");
}

/// Saves each key as its own text.
async fn put_all(carts: &KeyedActors<Cart>, keys: &[String], hours: Option<u32>) {
    for keys in keys.chunks(200) {
        let puts = keys.iter().cloned().map(|key| {
            let carts = carts.clone();
            async move { put(&carts, &key, &key, hours).await }
        });
        puts.collect::<JoinSet<_>>().join_all().await;
    }
}

pub(crate) async fn all(mut cursor: KeyCursor) -> Vec<String> {
    let mut keys = Vec::new();
    while let Some(key) = cursor.next().await.expect("the shards answer") {
        keys.push(key);
    }
    keys
}

async fn until_problem(node: &TestNode, part: &str, is_there: bool) {
    until("the status follows the problem", async || {
        let problems = node.cluster().status().await?.problems().join("\n");
        (problems.contains(part) == is_there).then_some(())
    })
    .await;
}

#[test]
fn a_node_that_only_calls_reads_lists_and_forgets_keys() {
    simulate(async || {
        let began = SystemTime::now() - HOUR;
        let (site, shop) = start(&ONE_NODE_EACH).await;
        let west = site.node("west", 0);
        let carts = west.keyed(CARTS);
        let keys = ["", "a", "a\0", "ann", "b", "bob", "é"].map(String::from);
        put_all(&carts, &keys, None).await;
        assert_eq!(all(carts.keys_with_prefix("")).await, keys);
        assert_eq!(all(carts.keys_with_prefix("a")).await, keys[1..4]);
        assert_eq!(all(carts.keys_after("a")).await, keys[2..]);
        assert_eq!(all(carts.keys_after(&"c".repeat(5_000))).await, ["é"]);
        assert_eq!(carts.saved("ann").await, Ok(Some("ann".to_owned())));
        assert_eq!(carts.saved("nobody").await, Ok(None));
        assert_eq!(carts.forget("nobody").await, Ok(()));
        assert!(shop.awake.load(SeqCst) <= keys.len());

        *shop.carts.lock().expect("no panic") = Some(carts.clone());
        assert_eq!(carts.get("ann").may_not_forget_itself().await, Ok(true));
        put(&carts, "ann", "tea", Some(1)).await;
        assert_eq!(carts.saved("ann").await, Ok(Some("tea".to_owned())));
        assert_eq!(carts.forget("ann").await, Ok(()));
        assert_eq!(carts.get("ann").text().await.as_deref(), Ok(""));
        assert_eq!(all(carts.keys_with_prefix("a")).await, keys[1..3]);

        let read = async || carts.saved_nearby("bob").await.ok()?;
        let nearby = until("the own region has the state", read).await;
        assert!(nearby.state == "bob" && nearby.saved_at > began);
        site.cut("west");
        assert_eq!(carts.saved_nearby("bob").await, Ok(Some(nearby)));
        site.heal();

        let counted = Name::<Counted>::new("carts");
        west.leave().await.expect("it leaves");
        west.restart_with(move |node| node.follow_keyed(counted))
            .await
            .expect("it joins");
        assert_eq!(
            west.keyed(counted).saved("bob").await,
            Err(ReadError::UnknownType)
        );
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_region_that_was_cut_off_gets_the_saves_and_deletes_that_it_has_missed() {
    simulate(async || {
        let (site, _shop) = start(&ONE_NODE_EACH).await;
        let east = site.node("east", 0).keyed(CARTS);
        let keys: Vec<_> = (0..40).map(|it| format!("cart-{it:02}")).collect();
        put_all(&east, &keys[..30], None).await;
        site.cut("west");
        put_all(&east, &keys[30..], None).await;
        for key in &keys[..10] {
            until("a delete", async || east.forget(key).await.ok()).await;
        }
        // Requests that still wait for west would reach it without a repair.
        for node in site.nodes() {
            node.kill().await;
        }
        site.heal();
        let [east, south, west] = ["east", "south", "west"].map(|it| site.restart(it));
        tokio::try_join!(east, south, west).expect("they join");

        let west = site.node("west", 0).keyed(CARTS);
        for (number, key) in keys.iter().enumerate() {
            let expected = (number >= 10).then(|| key.clone());
            until("the repair of a key", async || {
                let nearby = west.saved_nearby::<String>(key).await.ok()?;
                (nearby.map(|it| it.state) == expected).then_some(())
            })
            .await;
        }
        site.kill("east").await;
        site.settle().await.expect("it settles");
        assert_eq!(all(west.keys_after("")).await, keys[10..]);
    });
}

#[test]
fn a_cast_before_forget_does_not_revive_its_key() {
    simulate(async || {
        let (site, _shop) = start(&[("solo", 1)]).await;
        let carts = site.node("solo", 0).keyed(CARTS);
        for key in (0..20).map(|it| format!("cart-{it}")) {
            let cart = carts.get(&key);
            cart.put("tea".into(), None).cast().expect("it is held");
            until("a delete", async || carts.forget(&key).await.ok()).await;
            assert_eq!(until("a call", async || cart.text().await.ok()).await, "");
        }
    });
}

#[test]
fn a_save_that_is_under_way_does_not_revive_a_forgotten_key() {
    simulate(async || {
        let (site, _shop) = start(&[("solo", 1)]).await;
        let carts = site.node("solo", 0).keyed(CARTS);
        for key in (0..20).map(|it| format!("cart-{it}")) {
            put(&carts, &key, "tea", None).await;
            for _ in 0..5 {
                let cart = carts.get(&key);
                cart.put("milk".into(), Some(1)).cast().expect("it runs");
            }
            until("a delete", async || carts.forget(&key).await.ok()).await;
        }
        site.restart("solo").await.expect("it joins");
        assert_eq!(
            all(site.node("solo", 0).keyed(CARTS).keys_after("")).await,
            [""; 0]
        );
    });
}

#[test]
fn a_lifetime_ends_when_the_actor_sleeps_and_no_reminder_waits() {
    simulate(async || {
        let (site, shop) = start(&[("solo", 1)]).await;
        let node = site.node("solo", 0);
        let carts = node.keyed(CARTS);
        let until_keys = async |expected: &[&str]| {
            let is_left =
                async || (all(carts.keys_with_prefix("")).await == expected).then_some(());
            until("only the expected keys are left", is_left).await;
        };
        // The largest state, which no map of a shard could hold.
        let overhead = quorate::durable::StoredState::of(&String::new())
            .bytes
            .len();
        put(&carts, "ann", &"x".repeat((1 << 20) - 8 - overhead), None).await;
        put_all(
            &carts,
            &["guest-awake", "guest-idle", "guest-saves"].map(String::from),
            None,
        )
        .await;
        put(&carts, "guest-reminded", "", Some(20)).await;
        site.pass(6 * HOUR).await;
        put(&carts, "guest-saves", "again", None).await;
        site.pass(6 * HOUR).await;
        until_keys(&["ann", "guest-awake", "guest-reminded", "guest-saves"]).await;
        site.pass(6 * HOUR).await;
        until_keys(&["ann", "guest-awake", "guest-reminded"]).await;
        assert!(shop.nudged.lock().expect("no panic").is_empty());
        site.pass(6 * HOUR).await;
        until("the sleeping cart is woken", async || {
            shop.nudged.lock().ok()?.take("guest-reminded")
        })
        .await;
        // The removal of the reminder was a save, from which the lifetime counts again.
        until("the reminded cart is deleted", async || {
            site.pass(HOUR).await;
            carts
                .saved("guest-reminded")
                .await
                .ok()?
                .is_none()
                .then_some(())
        })
        .await;

        let refused = node
            .supervisor(JOBS)
            .start("guest", ())
            .await
            .expect_err("it has a lifetime");
        assert!(refused.to_string().contains("`forget_after`"), "{refused}");

        put(&carts, "bob", "", Some(1)).await;
        node.leave().await.expect("it leaves");
        site.pass(2 * HOUR).await;
        let silent = Name::<Silent>::new("carts");
        node.restart_with(move |node| node.keyed(silent, |_| Silent::spec()))
            .await
            .expect("it joins");
        until_problem(node, "carts cannot deliver a reminder", true).await;
        assert_eq!(node.keyed(silent).forget("bob").await, Ok(()));
        until_problem(node, "carts cannot deliver a reminder", false).await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn many_reminders_wake_their_actors_after_all_nodes_were_down_and_few_stay_awake() {
    simulate(async || {
        const MANY: usize = 1_300;
        const WOKEN_MAX: usize = 1_024;
        let (site, shop) = start(&[("east", 1)]).await;
        let node = site.node("east", 0);
        let keys: Vec<_> = (0..MANY).map(|it| format!("cart-{it:05}")).collect();
        put_all(&node.keyed(CARTS), &keys, Some(1)).await;
        put(&node.keyed(CARTS), "fragile", "", Some(1)).await;
        put(&node.keyed(CARTS), "later", "", Some(3)).await;
        node.kill().await;
        shop.is_broken.store(true, SeqCst);
        site.pass(2 * HOUR).await;
        node.restart().await.expect("it joins");
        let carts = node.keyed(CARTS);
        until("all are woken, and the oldest have ended", async || {
            put(&carts, "called", "", None).await;
            let are_woken = shop.nudged.lock().ok()?.iter().eq(&keys);
            (are_woken && shop.awake.load(SeqCst) <= WOKEN_MAX + 1).then_some(())
        })
        .await;
        assert_eq!(all(carts.keys_with_prefix("cart-")).await, keys);

        until("a failed start", async || {
            (shop.failed_starts.load(SeqCst) > 0).then_some(())
        })
        .await;
        assert!(shop.failed_starts.load(SeqCst) < 10);
        shop.is_broken.store(false, SeqCst);
        site.pass(HOUR / 2).await;
        until("the mended cart is woken", async || {
            shop.nudged.lock().ok()?.take("fragile")
        })
        .await;
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn a_node_whose_file_names_another_store_leaves_the_name_to_others_and_says_so() {
    const REASON: &str = "with records in regions, because its file has `store = \"postgres\"`";
    let (site, shop) = start(&[("solo", 2)]).await;
    let (right, wrong) = (site.node("solo", 0), site.node("solo", 1));
    put(&right.keyed(CARTS), "ann", "tea", None).await;
    right
        .supervisor(JOBS)
        .start("job", ())
        .await
        .expect("it starts");

    // A database that never answers.
    let database = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = database.local_addr().expect("an address");
    let url_file = wrong.config_file().with_extension("url");
    std::fs::write(
        &url_file,
        format!("postgres://shop@{address}/shop?sslmode=disable"),
    )
    .expect("it is written");
    let file = std::fs::read_to_string(wrong.config_file()).expect("it is read");
    let lines = "singletons.carts.store = 'postgres'\nsingletons.jobs.store = 'postgres'";
    let file = format!(
        "postgres.url_file = '{}'\n{lines}\n{file}",
        url_file.display()
    );
    std::fs::write(wrong.config_file(), file).expect("it is written");
    wrong.leave().await.expect("it leaves");
    wrong.restart().await.expect("it joins");
    until_problem(wrong, REASON, true).await;
    let (carts, jobs) = (wrong.keyed(CARTS), wrong.supervisor(JOBS));
    assert_eq!(carts.get("ann").text().await.as_deref(), Ok("tea"));

    right.cluster().drain().await;
    for error in [
        carts
            .get("ann")
            .text()
            .timeout(PATIENCE)
            .await
            .expect_err("a call")
            .to_string(),
        carts.saved("ann").await.expect_err("a read").to_string(),
        carts.forget("ann").await.expect_err("a delete").to_string(),
        jobs.children().await.expect_err("a list").to_string(),
        jobs.stop("job").await.expect_err("a stop").to_string(),
    ] {
        assert!(error.contains(REASON), "{error}");
    }
    assert_eq!(shop.awake.load(SeqCst), 0);

    right.leave().await.expect("it leaves");
    right.restart().await.expect("it joins");
    let runs = async || (shop.awake.load(SeqCst) == 1).then_some(());
    until("the child runs without a call", runs).await;
    let text = until("an answer", async || carts.get("ann").text().await.ok()).await;
    assert_eq!(text, "tea");
}
