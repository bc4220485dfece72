//! A method whose reads or saves meet an outage of the server counts exactly once.

use quorate::HandlerError;
use quorate::durable::Table;
use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::{ClusterBuilder, ClusterSupervisor};
use tests::PATIENCE;
use tests::three_regions::until;

use super::server::Server;
use super::{ONE_NODE, impatient, start};

/// The children have their records in the server, and the singleton has its state in the region.
static TILLS: Name<ClusterSupervisor<Till, ()>> = Name::new("carts");
static BANK: Name<Till> = Name::new("bank");
static NOTES: Table<u32, Vec<u8>> = Table::new("notes");

#[actor(restart = transient)]
struct Till {
    #[autosaved]
    cents: u64,
    last_attempt: u32,
}

#[actor]
impl Till {
    /// Gives the table rows, so that a read needs the server.
    pub(super) fn fill(&mut self, cx: &mut Context<Self>) {
        self.cents = 100;
        cx.put(NOTES, &0, &vec![0; 5_000]).stage();
    }

    pub(super) async fn credit(&mut self, cx: &mut Context<Self>) -> Result<(), HandlerError> {
        (self.cents, self.last_attempt) = (self.cents + 100, cx.attempt());
        cx.get(NOTES, &1).await?;
        Ok(())
    }

    pub(super) async fn pay(
        &self,
        to: ActorRef<Self>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.send(to.credit()).await
    }

    pub(super) fn close(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.cents = 0;
        cx.stop();
        Ok(())
    }

    pub(super) fn look(&self) -> (u64, u32) {
        (self.cents, self.last_attempt)
    }
}

/// Returns a running child with 100 cents.
async fn till(server: &Server) -> (TestCluster, ActorRef<Till>) {
    let program = |node: ClusterBuilder| {
        let node = node.singleton(BANK, Till::spec());
        node.supervisor(TILLS, |_, ()| Till::spec())
    };
    let cluster = start(server, &ONE_NODE, impatient, program).await;
    let tills = cluster.node("east", 0).supervisor(TILLS);
    let till = tills.get("ann");
    until("the first save", async || {
        drop(tills.start("ann", ()).await);
        till.fill().await.ok()
    })
    .await;
    (cluster, till)
}

async fn look_until(till: &ActorRef<Till>, wanted: fn(&(u64, u32)) -> bool) -> (u64, u32) {
    until("the till", async || till.look().await.ok().filter(wanted)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_child_keeps_its_state_if_it_stops_after_a_write_that_fails() {
    let server = Server::new().await;
    let (_cluster, till) = till(&server).await;
    server.set("default_transaction_read_only", "on").await;
    let closed = till.close().timeout(PATIENCE).once("close").await;
    assert!(matches!(closed, Err(CallError::NotSaved(_))), "{closed:?}");
    server.set("default_transaction_read_only", "off").await;
    assert_eq!(look_until(&till, |_| true).await.0, 100);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn messages_whose_reads_have_failed_run_again_and_count_once() {
    let server = Server::new().await;
    let (cluster, till) = till(&server).await;
    let credit = async || till.credit().timeout(PATIENCE).once("credit").await;
    let notes = "SELECT count(*) FROM quorate_records
        WHERE name = 'test/carts+rows' AND length(archive) >= 5000";
    server.until(notes, "1").await;
    server.kill();
    let failed = credit().await;
    assert!(matches!(failed, Ok(Err(_))), "{failed:?}");
    let bank = cluster.node("east", 0).singleton(BANK);
    let paid = bank.pay(till.clone()).timeout(PATIENCE).await;
    assert_eq!(paid, Ok(Ok(())));
    look_until(&till, |(_, attempt)| *attempt > 1).await;

    server.start();
    assert_eq!(look_until(&till, |(cents, _)| *cents > 100).await.0, 200);
    until("the repetition", async || credit().await.ok()?.ok()).await;
    assert_eq!(look_until(&till, |_| true).await.0, 300);
}
