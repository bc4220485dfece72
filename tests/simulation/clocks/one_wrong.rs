//! One wrong clock of three lets nothing expire, also while another region is down.

use std::error::Error;
use std::time::{Duration, SystemTime};

use quorate::host::ActorMutation;
use quorate::testing::{Simulation, SimulationError};
use quorate_protocol::mutations::Mutation;
use quorate_regions::ClusterBuilder;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use super::account::{self, ACCOUNT, CUSTOMERS, check_reminder, deposit};
use super::{ROUND, SECOND, clock_problems, until_reported};
use crate::Outcome;
use crate::planted::is_found;
use crate::sweeps::{REGIONS, pause};

/// The error of the wrong clock, which is more than the lifetime of an idempotency key.
pub(super) const ERROR: Duration = Duration::from_hours(48);

#[test]
fn the_status_names_a_wrong_clock_until_it_is_set() {
    Simulation::new().replays(0).run(async || {
        let cluster = start("east", account::singleton).await?;
        let [east, south, _] = nodes(&cluster);
        for (time, side) in [
            (SystemTime::now() + ERROR, "ahead of"),
            (SystemTime::now() - ERROR, "behind"),
        ] {
            south.set_wall_clock(time);
            let words = format!("south/n0: the clock of this node is about 2 days {side}");
            until_reported(&cluster, east, &words).await?;
            sleep(ROUND).await;
            assert_eq!(clock_problems(east).await.len(), 1);
        }
        south.set_wall_clock(SystemTime::now());
        let is_well = async || clock_problems(east).await.is_empty();
        Outcome::Ok(cluster.until(is_well).await?)
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn keys_stay_while_two_clocks_disagree_and_the_third_is_unknown() {
    Simulation::new().replays(0).run(repeated_deposits);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_keys_that_expire_by_the_latest_time() {
    let fault = ActorMutation::ExpiresByLatestTime;
    is_found(fault, repeated_deposits, "booked twice");
}

/// The singleton has so many keys that they are entries. The customer has one, in its record.
async fn repeated_deposits() -> Outcome {
    let cluster = start("east", account::with_customers).await?;
    let east = cluster.node("east", 0);
    let accounts = || {
        [
            (east.singleton(ACCOUNT), 150),
            (east.keyed(CUSTOMERS).get("ann"), 1),
        ]
    };
    for (account, keys) in accounts() {
        for key in 1..=keys {
            deposit(&account, key).await?;
        }
    }
    dispute(&cluster, SystemTime::now() + ERROR).await?;
    for (account, keys) in accounts() {
        // A save drops the keys that have expired.
        deposit(&account, keys + 1).await?;
        for key in [1, keys] {
            assert_eq!(deposit(&account, key).await?, key, "it was booked twice");
        }
    }
    let words = "the clock of south/n0 is about 2 days ahead of that of east/n0";
    until_reported(&cluster, east, words).await
}

#[test]
fn a_key_that_was_saved_beside_a_slow_clock_stays_when_the_third_clock_returns() {
    Simulation::new().replays(0).run(async || {
        let cluster = start("south", account::singleton).await?;
        dispute(&cluster, SystemTime::now() - ERROR).await?;
        let account = cluster.node("east", 0).singleton(ACCOUNT);
        deposit(&account, 1).await?;
        cluster.restart("west").await?;
        sleep(ROUND).await;
        assert_eq!(deposit(&account, 1).await?, 1, "it was booked twice");
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_periodic_reminder_keeps_its_period_while_two_clocks_disagree() {
    Simulation::new().replays(0).run(async || {
        let cluster = start("east", account::singleton).await?;
        let east = cluster.node("east", 0);
        east.singleton(ACCOUNT).keep_ringing().await??;
        dispute(&cluster, SystemTime::now() + ERROR).await?;
        sleep(ROUND).await;
        let rings = east.singleton(ACCOUNT).rings().await?;
        assert!((5..=9).contains(&rings), "{rings} runs");
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_restarted_node_learns_the_clock_of_a_region_that_is_down() {
    Simulation::new().replays(0).run(restart_beside_a_witness);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_node_that_asks_for_no_hearsay() {
    is_found(Mutation::AsksNoHearsay, restart_beside_a_witness, "is late");
}

/// Only the node with the wrong clock has heard the third one.
async fn restart_beside_a_witness() -> Outcome {
    let cluster = start("east", account::singleton).await?;
    let [east, south, west] = nodes(&cluster);
    south.set_wall_clock(SystemTime::now() + ERROR);
    sleep(ROUND).await;
    west.kill().await;
    east.restart().await?;
    check_reminder(&east.singleton(ACCOUNT)).await
}

#[test]
fn a_node_with_a_slow_clock_waits_for_the_time_before_its_first_save() {
    Simulation::new()
        .seeds(crate::seed_count(3))
        .replays(0)
        .run(first_save);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_first_save_by_the_own_clock() {
    is_found(Mutation::TakesOwnTime, first_save, "booked twice");
}

async fn first_save() -> Outcome {
    let cluster = start("south", account::singleton).await?;
    let account = || cluster.node("south", 0).singleton(ACCOUNT);
    first_call(&cluster, async || deposit(&account(), 1).await).await?;
    sleep(5 * SECOND).await;
    assert_eq!(deposit(&account(), 1).await?, 1, "it was booked twice");
    Ok(())
}

#[test]
fn entries_expire_by_the_time_of_the_cluster_from_the_first_call_on() {
    Simulation::new()
        .seeds(crate::seed_count(3))
        .replays(0)
        .run(async || {
            let cluster = start("south", account::singleton).await?;
            let account = || cluster.node("south", 0).singleton(ACCOUNT);
            let put = async || Ok(account().put_tokens().timeout(ROUND).await??);
            first_call(&cluster, put).await?;
            sleep(10 * SECOND).await;
            assert_eq!(account().tokens().await??, [false, true]);
            let read = async || Ok(account().tokens().timeout(ROUND).await??);
            assert_eq!(first_call(&cluster, read).await?, [false, true]);
            Outcome::Ok(())
        });
}

/// Restarts `south` with a slow clock, and makes a call at once. That node wins its lease when the
/// other regions return, between two requests for the time.
async fn first_call<T>(
    cluster: &TestCluster,
    call: impl AsyncFnOnce() -> Result<T, SimulationError>,
) -> Result<T, SimulationError> {
    let [east, south, west] = nodes(cluster);
    south.leave().await?;
    tokio::join!(east.kill(), west.kill());
    south.set_wall_clock(SystemTime::now() - ERROR);
    let others = async {
        pause(6).await;
        tokio::try_join!(east.restart(), west.restart())?;
        Outcome::Ok(())
    };
    let first = async {
        south.restart().await?;
        call().await
    };
    Ok(tokio::try_join!(others, first)?.1)
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_message_that_was_saved_while_two_clocks_disagreed_arrives_without_its_sender() {
    Simulation::new().replays(0).run(sleeping_sender);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_outbox_that_is_listed_in_the_future() {
    is_found(Mutation::ListsOutboxLate, sleeping_sender, "not arrived");
}

/// The receiver runs only in the region that is down, so the next holder must find the message.
async fn sleeping_sender() -> Outcome {
    let cluster = start("west", account::with_customers).await?;
    let [east, south, west] = nodes(&cluster);
    dispute(&cluster, SystemTime::now() + ERROR).await?;
    let ann = east.keyed(CUSTOMERS).get("ann");
    cluster.until(async || ann.balance().await.is_ok()).await?;
    ann.pay(east.singleton(ACCOUNT)).await?;
    east.kill().await;
    south.set_wall_clock(SystemTime::now());
    tokio::try_join!(east.restart(), south.restart(), west.restart())?;
    let account = west.singleton(ACCOUNT);
    let has_arrived = async || account.balance().await.is_ok_and(|it| it == 1);
    let arrived = cluster.until(has_arrived).await;
    Ok(arrived.map_err(|_| "the payment has not arrived")?)
}

/// Starts three regions. The singleton runs only in `home`, and the customers only in `east`.
async fn start(
    home: &str,
    program: fn(ClusterBuilder) -> ClusterBuilder,
) -> Result<TestCluster, Box<dyn Error>> {
    let configure = |config: ConfigBuilder| {
        let config = config.set("singletons.account.home", [home]);
        config.set("singletons.customers.home", ["east"])
    };
    let cluster = TestCluster::start_with(&REGIONS.map(|it| (it, 1)), configure, program).await?;
    cluster.settle().await?;
    Ok(cluster)
}

/// Sets the clock of `south`, and leaves no node that has heard the clock of `west`.
pub(super) async fn dispute(cluster: &TestCluster, time: SystemTime) -> Outcome {
    let [east, south, west] = nodes(cluster);
    tokio::join!(east.kill(), south.kill(), west.kill());
    south.set_wall_clock(time);
    tokio::try_join!(east.restart(), south.restart())?;
    Ok(())
}

fn nodes(cluster: &TestCluster) -> [&TestNode; 3] {
    REGIONS.map(|region| cluster.node(region, 0))
}
