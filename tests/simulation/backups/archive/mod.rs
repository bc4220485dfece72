//! Each moment of an archive is one that the cluster could have had (`docs/internals/archive.md`).
//!
//! - `archived`: the bank with its archive, the commands that follow it, and the check of a moment.
//! - `vouchers`: keys that are made and deleted.
//! - `planted`: a deliberate fault for each rule.

mod archived;
mod planted;
mod vouchers;

use std::time::{Duration, SystemTime};

use quorate::testing::{Simulation, random_below};
use quorate_regions::testing::Faults;
use tokio::time::{Instant, sleep};

use self::archived::ArchivedBank;
use super::account::REFUSES;
use super::restore;
use crate::sweeps::{pause, some_faults};
use crate::{Outcome, observer, one_of};

const SECOND: Duration = Duration::from_secs(1);
/// The time in which random faults begin. Segments are merged meanwhile.
const FAULTS_TIME: Duration = Duration::from_secs(70);

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn archives_keep_the_books_at_each_moment() {
    Simulation::new().seeds(1).run(async || {
        let sizes = one_of(&[&[1, 1, 1][..], &[1, 1, 1], &[2, 1, 1], &[3, 1, 1]]);
        let kinds = some_faults() | one_of(&[Faults::KILLS, Faults::CUTS, Faults::CLOCK_JUMPS]);
        let archive = disturbed(sizes, kinds).await?;
        let moments = archive.check_moments().await?;
        println!("{} moments are right", moments.len());
        if let Some(file) = archive
            .bank
            .restorable
            .take()
            .filter(|_| random_below(4) == 0)
        {
            restore::into_new_cluster(&file).await?;
        }
        Ok(observer::check()?)
    });
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn archives_take_a_running_cluster_back_and_go_on() {
    Simulation::new().seeds(1).run(taken_back);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn planned_stops_and_a_killed_command_leave_no_gap() {
    Simulation::new().run(async || {
        let archive = ArchivedBank::open(&[3, 1, 1], |it| it).await?;
        let cluster = &archive.bank.cluster;
        let restarts = async {
            archive.until_up_to_date().await?;
            for node in [cluster.node("east", 1), cluster.node("south", 0)] {
                node.leave().await?;
                node.restart().await?;
                pause(10).await;
            }
            Outcome::Ok(())
        };
        let west = || cluster.node("west", 0);
        archive
            .followed(async || west(), archive.during(restarts))
            .await?;
        archive.during(sleep(10 * SECOND)).await;
        archive
            .followed(async || west(), archive.until_up_to_date())
            .await?;
        let moments = archive.check_moments().await?;
        assert!(
            moments.windows(2).all(|it| it[1] == it[0] + SECOND),
            "there is a gap: {moments:?}"
        );
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn old_moments_expire_and_the_others_stay_whole() {
    Simulation::new().run(async || {
        let archive = ArchivedBank::open(&[1, 1, 1], |it| it.set("archive.keep", "1m")).await?;
        let work = async {
            archive.during(sleep(30 * SECOND)).await;
            sleep(240 * SECOND).await;
            archive.during(sleep(20 * SECOND)).await;
            archive.until_up_to_date().await
        };
        let node = async || archive.bank.cluster.any_node().await;
        tokio::join!(
            archive.followed(node, work),
            archive.followed(node, sleep(200 * SECOND))
        )
        .0?;
        let kept = SystemTime::now().duration_since(archive.check_moments().await?[0])?;
        // A base, a merged segment and a round of the upkeep each add up to one such minute.
        assert!(
            (60 * SECOND..255 * SECOND).contains(&kept),
            "the archive keeps {kept:?}"
        );
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_day_is_merged_into_hours_and_the_history_of_a_key_needs_few_requests() {
    Simulation::new().run(async || {
        let archive = ArchivedBank::open(&[1, 1, 1], |it| it).await?;
        let (bank, mut hours) = (&archive.bank, Vec::new());
        // The clocks skip all but the first minute of each hour.
        let work = async {
            for skipped in (0..=25).map(Duration::from_hours) {
                (bank.cluster.nodes())
                    .for_each(|it| it.set_wall_clock(SystemTime::now() + skipped));
                sleep(60 * SECOND).await;
                bank.open_accounts().await;
                sleep(5 * SECOND).await;
                let now = SystemTime::now();
                hours.push((now + skipped, bank.confirmed_before(now)));
            }
            sleep(15 * SECOND).await;
        };
        archive
            .followed(async || bank.cluster.any_node().await, work)
            .await;
        for (moment, stamps) in &hours {
            let (_, export) = archive.extract(*moment).await?;
            assert!(export.books.iter().map(|it| &it.stamp).eq(stamps));
        }
        // This is simulated time, in which each request to the store takes 20 ms.
        let began = Instant::now();
        let states = archive.run("archive states accounts 1").await?;
        assert!(states.lines().count() >= hours.len(), "{states}");
        assert!(began.elapsed() < SECOND, "{:?}", began.elapsed());
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn moments_go_on_after_all_clocks_were_far_ahead() {
    Simulation::new().run(far_ahead);
}

/// Returns an archive that one or two commands have kept during random faults. The commands die
/// with their nodes, and the journals are small enough to overflow.
async fn disturbed(
    sizes: &[usize],
    kinds: Faults,
) -> Result<ArchivedBank, quorate::testing::SimulationError> {
    let journal_mib = one_of(&[1, 64]);
    let archive =
        ArchivedBank::open(sizes, |it| it.set("archive.journal_mib", journal_mib)).await?;
    let (cluster, has_second) = (&archive.bank.cluster, random_below(3) == 0);
    archive.bank.is_faultless.set(false);
    let faults = async {
        sleep(10 * SECOND).await;
        let faults = cluster.disturb(kinds);
        sleep(FAULTS_TIME).await;
        faults.stop().await?;
        archive.until_up_to_date().await
    };
    let node = async || cluster.any_node().await;
    let second = async {
        if has_second {
            pause(40).await;
            archive.followed(node, pause(40)).await;
        }
    };
    tokio::join!(archive.followed(node, archive.during(faults)), second).0?;
    Ok(archive)
}

/// The customers go on after a moment, which is then restored without them. The moments during and
/// after that restore must be right too.
async fn taken_back() -> Outcome {
    let archive = ArchivedBank::open(&[1, 1, 1], |it| it).await?;
    let cluster = &archive.bank.cluster;
    let work = async {
        let busy = async {
            archive.until_up_to_date().await?;
            pause(5).await;
            let moment = SystemTime::now();
            sleep(5 * SECOND).await;
            Ok::<_, quorate::testing::SimulationError>(moment)
        };
        let moment = archive.during(busy).await?;
        let (_, original) = archive.extract(moment).await?;
        archive.restore(cluster.any_node().await, moment).await?;
        archive.bank.forget_saves();
        archive.forget_timeline();
        REFUSES.set(false);
        restore::check_books(&archive.bank, cluster.any_node().await, &original).await?;
        archive.during(sleep(5 * SECOND)).await;
        archive.until_up_to_date().await
    };
    archive
        .followed(async || cluster.any_node().await, work)
        .await?;
    archive.check_all_sums().await?;
    Ok(observer::check()?)
}

/// The time no longer ends the ticks, so only the messages between the nodes keep them together.
async fn far_ahead() -> Outcome {
    let archive = ArchivedBank::open(&[1, 1, 1], |it| it).await?;
    let cluster = &archive.bank.cluster;
    let work = async {
        for error in [Duration::from_hours(8), Duration::ZERO] {
            cluster
                .nodes()
                .for_each(|it| it.set_wall_clock(SystemTime::now() + error));
            sleep(45 * SECOND).await;
        }
        // The ticks are still hours ahead, so they end between whole seconds.
        archive.lag_max.set(2 * SECOND);
        archive.forget_timeline();
        archive.during(sleep(15 * SECOND)).await;
        archive.until_up_to_date().await
    };
    archive
        .followed(async || cluster.any_node().await, work)
        .await?;
    assert!(archive.check_moments().await?.len() >= 10);
    Ok(())
}
