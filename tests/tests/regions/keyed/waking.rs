//! Many slow reminders of one name delay no other name, and wake a bounded number of actors.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::testing::TestCluster;
use tests::three_regions::until;
use tests::{PATIENCE, simulate};
use tokio::sync::watch;
use tokio::task::JoinSet;

static SLOW: Name<Mailer> = Name::new("slow");
static QUICK: Name<Mailer> = Name::new("quick");
const HOUR: Duration = Duration::from_hours(1);

/// The outside service of one name.
#[derive(Default)]
struct MailServer {
    is_away: watch::Sender<bool>,
    sent: AtomicUsize,
}

impl MailServer {
    /// Returns the number of starts and handlers that wait for the server.
    fn waiting(&self) -> usize {
        self.is_away.receiver_count()
    }

    async fn connect(&self) {
        let mut is_away = self.is_away.subscribe();
        drop(is_away.wait_for(|is_away| !is_away).await);
    }
}

#[actor]
struct Mailer(Arc<MailServer>);

#[actor]
impl Mailer {
    /// Half of the keys need the server for their start, and the others only for their handler.
    #[init]
    async fn open(server: Arc<MailServer>, cx: &mut Context<Self>) -> Self {
        if cx
            .key()
            .is_some_and(|key| key.ends_with(['0', '2', '4', '6', '8']))
        {
            server.connect().await;
        }
        Self(server)
    }

    pub async fn plan(&mut self, hours: u32, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("mail", |me| me.mail(), hours * HOUR).await
    }

    pub async fn mail(&mut self) {
        self.0.connect().await;
        self.0.sent.fetch_add(1, SeqCst);
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn waiting_starts_and_handlers_of_one_name_delay_no_other_and_have_a_bound() {
    simulate(async || {
        const MANY: usize = 1_200;
        const BUSY_MAX: usize = 1_024;
        let (slow, quick) = <(Arc<MailServer>, Arc<MailServer>)>::default();
        let servers = [Arc::clone(&slow), Arc::clone(&quick)];
        let program = move |node: ClusterBuilder| {
            let [slow, quick] = servers.clone();
            node.keyed(SLOW, move |_| Mailer::spec(Arc::clone(&slow)))
                .keyed(QUICK, move |_| Mailer::spec(Arc::clone(&quick)))
        };
        let site = TestCluster::start(&[("solo", 1)], program);
        let site = site.await.expect("it starts");
        let node = site.node("solo", 0);
        let plan = |name, key: usize, hours| {
            let mailer = node.keyed::<Mailer>(name).get(&key.to_string());
            async move { assert_eq!(mailer.plan(hours).timeout(PATIENCE).await, Ok(Ok(()))) }
        };
        for first in (0..MANY).step_by(200) {
            let plans = (first..first + 200).map(|key| plan(SLOW, key, 1));
            plans.collect::<JoinSet<_>>().join_all().await;
        }
        plan(QUICK, 0, 3).await;
        node.leave().await.expect("it leaves");
        node.restart().await.expect("it joins");
        let until_count = async |what, count: &AtomicUsize, least| {
            until(what, async || (count.load(SeqCst) >= least).then_some(())).await;
        };

        slow.is_away.send_replace(true);
        site.pass(2 * HOUR).await;
        let is_at_bound = async || (slow.waiting() >= BUSY_MAX).then_some(());
        until("the slow name is at its bound", is_at_bound).await;
        site.pass(2 * HOUR).await;
        until_count("the other name has its reminder", &quick.sent, 1).await;
        assert!(slow.waiting() <= BUSY_MAX, "{} wait", slow.waiting());

        slow.is_away.send_replace(false);
        until_count("all slow reminders are delivered", &slow.sent, MANY).await;
    });
}
