//! An eviction spares the tasks of methods. Work that is cut, or waits, shows in log and metrics.

use std::sync::atomic::{AtomicU32, Ordering};

use futures_util::future::join_all;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use quorate::durable::{Effect, EffectError, GaveUp, Table};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::log_capture::LogCapture;
use tokio::time::sleep;
use tracing::Level;

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
const NEVER: Duration = Duration::from_hours(24);

static CARTS: Name<Cart> = Name::new("carts");
static PAY: Effect<Duration> = Effect::new("pay").timeout(NEVER);
static VISITS: Table<u32, ()> = Table::new("visits").keep_for(NEVER);
static FINISHED: AtomicU32 = AtomicU32::new(0);

#[actor]
#[derive(Default)]
struct Cart;

#[actor(name = "Cart")]
impl Cart {
    #[init]
    fn open(has_watcher: bool, cx: &mut Context<Self>) -> Self {
        if has_watcher {
            cx.spawn(sleep(NEVER)).unwrap();
        }
        Self
    }

    pub fn notify(&self, time: Duration, cx: &mut Context<Self>) {
        let request = async move {
            sleep(time).await;
            FINISHED.fetch_add(1, Ordering::Relaxed);
        };
        cx.spawn(request).unwrap();
    }

    pub fn later(&self, cx: &mut Context<Self>) {
        cx.me().notify(MS).after(SECOND);
    }

    pub async fn pay(&self, time: Duration, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.run(PAY.with(time).then(Self::paid)).await
    }

    pub fn paid(&self, _answer: Result<(), GaveUp>) -> Result<(), String> {
        Err("not yet".to_owned())
    }

    pub async fn pass_on(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let bob = cx.keyed(CARTS).get("bob");
        cx.send(bob.refuse()).await
    }

    pub fn refuse(&self) -> Result<(), String> {
        Err("not yet".to_owned())
    }

    pub async fn visit(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.put(VISITS, &1, &()).await
    }
}

fn simulate(test: impl AsyncFn() + Sync) {
    // The first recorder of a process calibrates a clock, for which it needs the real time.
    drop(PrometheusBuilder::new().build_recorder());
    tests::simulate(test);
}

async fn start(actors_max: i64) -> (TestCluster, KeyedActors<Cart>, PrometheusHandle) {
    let metrics = PrometheusBuilder::new().install_recorder().unwrap();
    let program = |node: ClusterBuilder| {
        let spec = |key: &str| Cart::spec(key == "watched").forget_after(1_800 * SECOND);
        node.keyed(CARTS, spec).effect(PAY, async |_, time| {
            sleep(time).await;
            Ok::<_, EffectError>(())
        })
    };
    let nodes = [("east", 1)];
    let site = TestCluster::start_with(&nodes, |it| it.set("node.actors_max", actors_max), program);
    let site = site.await.expect("it starts");
    site.settle().await.expect("it settles");
    let carts = site.node("east", 0).keyed(CARTS);
    (site, carts, metrics)
}

/// Returns the value of the series whose line has all these parts.
fn value(metrics: &PrometheusHandle, parts: &[&str]) -> Option<f64> {
    let text = metrics.render();
    let mut series = text.lines().filter(|it| !it.starts_with('#'));
    let line = series.find(|line| parts.iter().all(|it| line.contains(it)))?;
    line.rsplit(' ').next()?.parse().ok()
}

fn lost(metrics: &PrometheusHandle, reason: &str) -> Option<f64> {
    let reason = format!("reason=\"{reason}\"");
    value(
        metrics,
        &["quorate_lost_messages_total", "\"Cart\"", &reason],
    )
}

#[track_caller]
fn assert_logged_once(lines: &[String], parts: &[&str]) {
    let found = lines
        .iter()
        .filter(|line| parts.iter().all(|it| line.contains(it)));
    assert_eq!(found.count(), 1, "{parts:?} in {lines:#?}");
}

#[test]
fn an_eviction_waits_for_the_task_of_a_method() {
    simulate(async || {
        let (_site, carts, metrics) = start(4).await;
        for key in 0..20 {
            carts.get(&key.to_string()).notify(300 * MS).await.unwrap();
        }
        sleep(SECOND).await;
        assert_eq!(FINISHED.load(Ordering::Relaxed), 20);
        assert_eq!(lost(&metrics, "task"), Some(0.0));
    });
}

#[test]
fn a_move_waits_for_the_task_of_a_method() {
    simulate(async || {
        let (site, carts, metrics) = start(9).await;
        carts.get("ann").notify(2 * SECOND).await.unwrap();
        site.node("east", 0).leave().await.unwrap();
        assert_eq!(FINISHED.load(Ordering::Relaxed), 1);
        assert_eq!(lost(&metrics, "task"), Some(0.0));
    });
}

#[test]
fn a_burst_of_short_tasks_is_not_refused_because_of_an_earlier_one() {
    simulate(async || {
        let (_site, carts, _) = start(4).await;
        let burst = async |first: u32, time| {
            let call = async |it: u32| carts.get(&it.to_string()).notify(time).await;
            join_all((first..first + 12).map(call)).await
        };
        assert!(burst(0, 4 * SECOND).await.contains(&Err(CallError::Busy)));
        sleep(20 * SECOND).await;
        assert_eq!(burst(12, 300 * MS).await, [const { Ok(()) }; 12]);
    });
}

#[test]
fn an_eviction_reports_the_tasks_and_the_delayed_casts_that_it_cuts() {
    simulate(async || {
        let (log, _guard) = LogCapture::install(Level::WARN);
        let (_site, carts, metrics) = start(1).await;
        carts.get("watched").later().await.unwrap();
        carts
            .get("ann")
            .notify(NEVER)
            .timeout(SECOND)
            .await
            .unwrap();
        assert_eq!(lost(&metrics, "task"), Some(1.0));
        sleep(6 * SECOND).await;
        carts.get("bob").notify(MS).timeout(SECOND).await.unwrap();
        assert_eq!(lost(&metrics, "task"), Some(2.0));
        assert_eq!(lost(&metrics, "sender_ended"), Some(1.0));
        let lines = log.take();
        assert_logged_once(&lines, &["a task was cut", "watched"]);
        assert_logged_once(&lines, &["a delayed cast is lost", "evicted", "notify"]);
    });
}

#[test]
fn a_move_reports_the_attempt_that_it_does_not_wait_for() {
    simulate(async || {
        let (log, _guard) = LogCapture::install(Level::WARN);
        let (site, carts, metrics) = start(9).await;
        carts.get("ann").pay(NEVER).await.unwrap().unwrap();
        sleep(SECOND).await;
        site.node("east", 0).leave().await.unwrap();
        assert_logged_once(&log.take(), &["planned move", "ann", "pay", "`shutdown`"]);
        let cut = value(&metrics, &["quorate_effect_attempts_cut_total", "pay"]);
        assert_eq!(cut, Some(1.0));
    });
}

#[test]
fn metrics_have_the_number_and_the_age_of_the_work_that_waits() {
    simulate(async || {
        let (_site, carts, metrics) = start(9).await;
        let ann = carts.get("ann");
        for time in [MS, NEVER, NEVER] {
            ann.pay(time).await.unwrap().unwrap();
        }
        ann.pass_on().await.unwrap().unwrap();
        sleep(30 * SECOND).await;
        let kinds = [
            ("effect", 2),
            ("answer", 1),
            ("message", 1),
            ("index_change", 0),
        ];
        for (kind, expected) in kinds {
            let label = format!("kind=\"{kind}\"");
            let [count, age] = [
                "quorate_waiting_work{",
                "quorate_waiting_work_oldest_seconds",
            ]
            .map(|name| value(&metrics, &[name, "global/carts", &label]).expect(kind));
            assert_eq!(count.to_string(), expected.to_string(), "{kind}");
            assert_eq!((27.0..33.0).contains(&age), expected > 0, "{kind}: {age}");
        }
    });
}

#[test]
fn an_entry_that_would_keep_a_state_beyond_its_lifetime_is_refused() {
    simulate(async || {
        let (_site, carts, _) = start(9).await;
        let refusal = format!("{:?}", carts.get("ann").visit().await);
        assert!(
            refusal.contains("`visits` is longer than the `forget_after`"),
            "{refusal}"
        );
    });
}

#[tokio::test]
async fn a_node_does_not_join_with_two_functions_for_one_effect() {
    let folder = tempfile::tempdir().unwrap();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let config = Config::builder("shop")
        .region("east", 1, [address])
        .node("east", "n0")
        .set("node.listen", "127.0.0.1:0")
        .set("node.data_dir", folder.path().to_owned());
    let by_mail = async |_, _| Ok::<_, EffectError>(());
    let by_phone = async |_, _| Ok::<_, EffectError>(());
    let node = Cluster::builder(config.build().unwrap())
        .effect(PAY, by_mail)
        .effect(PAY, by_phone);
    let joined = tokio::time::timeout(SECOND, node.join()).await;
    let refusal = joined.unwrap().expect_err("it fails").to_string();
    assert!(refusal.contains("two functions"), "{refusal}");
}
