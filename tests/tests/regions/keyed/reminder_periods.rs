//! Daily reminders of keyed actors follow the clock of the regions.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate::prelude::*;
use quorate::testing::Log;
use quorate_regions::testing::TestCluster;
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, until};

const DAY: Duration = Duration::from_hours(24);
static SHOPS: Name<Shop> = Name::new("shops");

/// Logs the name and the time of each reminder, and ends after each.
#[actor]
struct Shop(Log<(&'static str, SystemTime)>);

#[actor]
impl Shop {
    #[init]
    async fn open(
        log: Log<(&'static str, SystemTime)>,
        cx: &mut Context<Self>,
    ) -> Result<Self, SaveError> {
        cx.remind_every("report", DAY, |me| me.report()).await?;
        Ok(Self(log))
    }

    pub fn report(&mut self, cx: &mut Context<Self>) {
        self.0.add(("report", cx.now()));
        cx.stop();
    }

    pub async fn nightly(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let now = cx.now();
        self.0.add(("nightly", now));
        let today = now.duration_since(UNIX_EPOCH).unwrap().as_secs() / DAY.as_secs();
        let midnight = UNIX_EPOCH + DAY * (today as u32 + 1);
        cx.stop();
        cx.remind_at("nightly", |me| me.nightly(), midnight).await
    }

    pub fn plan(&self, at: SystemTime, cx: &mut Context<Self>) {
        cx.remind_at("bill", |me| me.bill(), at).stage();
    }

    pub fn bill(&self) {
        self.0.add(("bill", SystemTime::now()));
    }
}

#[test]
fn a_period_from_init_and_a_reminder_for_each_midnight_run_once_a_day() {
    simulate(async || {
        let log = Log::default();
        let own = log.clone();
        let cluster = TestCluster::start(&[("east", 1)], move |node| {
            let log = own.clone();
            node.keyed(SHOPS, move |_| Shop::spec(log.clone()))
        });
        let cluster = cluster.await.unwrap();
        // The days of this test begin at noon, far from the time of the nightly reminder.
        let today = UNIX_EPOCH.elapsed().unwrap().as_secs() % DAY.as_secs();
        let noon = (DAY + DAY / 2).saturating_sub(Duration::from_secs(today));
        cluster.pass(noon).await;
        let shop = cluster.node("east", 0).keyed(SHOPS).get("ann");
        assert_eq!(shop.nightly().timeout(tests::PATIENCE).await, Ok(Ok(())));
        let began = log.take()[0].1;

        for day in 1..=3 {
            cluster.pass(DAY).await;
            until("both reminders", async || {
                (log.all().len() >= 2).then_some(())
            })
            .await;
            let (names, times): (Vec<_>, Vec<_>) = log.take().into_iter().unzip();
            assert_eq!(names, ["nightly", "report"]);
            assert!(times[0] > began + DAY * day - DAY / 4);
        }
    });
}

#[test]
fn a_reminder_waits_for_the_clock_of_a_node_that_is_a_little_behind() {
    simulate(async || {
        let log = Log::default();
        let own = log.clone();
        let cluster = TestCluster::start(&ONE_NODE_EACH, move |node| {
            let log = own.clone();
            match node.config().node.region.as_str() {
                "east" => node.keyed(SHOPS, move |_| Shop::spec(log.clone())),
                _ => node.follow_keyed(SHOPS),
            }
        });
        let cluster = cluster.await.unwrap();
        let east = cluster.node("east", 0);
        east.set_wall_clock(SystemTime::now() - Duration::from_secs(3));
        let (shop, due) = (
            east.keyed(SHOPS).get("ann"),
            SystemTime::now() + Duration::from_mins(1),
        );
        shop.plan(due).timeout(tests::PATIENCE).await.unwrap();
        tokio::time::sleep(Duration::from_secs(70)).await;
        let [("bill", at)] = log.take()[..] else {
            panic!("the reminder has not run once");
        };
        assert!(at >= due, "{:?} early", due.duration_since(at));
    });
}
