//! An actor that stops itself hands the casts of others on to its next instance.

use futures_util::future::try_join_all;
use quorate::testing::{Simulation, random_below};
use quorate_regions::prelude::*;
use tokio::time::sleep;

use super::casts::{CHILDREN, FIRST, KEYS, STARTS, STOPS_AT_START, Tally, start};
use super::seconds;
use crate::Outcome;

/// Casts in bursts, with a stop among each `stop_every` casts, and checks that all have counted.
async fn cast_amid_stops(tally: ActorRef<Tally>, stop_every: u32) -> Outcome {
    let mut accepted = 0;
    for round in 1..=90 {
        if round % 3 == 0 {
            sleep(Duration::from_millis(random_below(120))).await;
        }
        if round % stop_every == 0 {
            let _ = tally.stop().cast();
        }
        accepted += u32::from(tally.add(accepted).cast().is_ok());
    }
    assert!(accepted > 0, "no cast was accepted");
    assert_eq!(tally.count().await?, accepted, "a cast is lost");
    Ok(())
}

async fn casts_behind_stops(with_move: bool) -> Outcome {
    let cluster = start(1_000).await?;
    let (east, south) = (cluster.node("east", 0), cluster.node("south", 0));
    let mut tallies = vec![(east.singleton(FIRST), 40)];
    for key in ["ann", "bob", "cy"] {
        tallies.push((east.keyed(KEYS).get(key), 7));
        tallies.push((south.keyed(KEYS).get(&key.repeat(2)), 7));
        tallies.push((east.supervisor(CHILDREN).start(key, ()).await?, 40));
    }
    let casts = (tallies.into_iter()).map(|(tally, every)| cast_amid_stops(tally, every));
    let end = async {
        if with_move {
            sleep(Duration::from_millis(random_below(1_500))).await;
            cluster.node("west", 0).leave().await?;
        }
        Ok(())
    };
    tokio::try_join!(try_join_all(casts), end)?;
    Ok(())
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn casts_behind_a_stop_go_to_the_next_instance_of_each_kind_of_actor() {
    (Simulation::new().seeds(4)).run(async || casts_behind_stops(false).await);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn casts_behind_a_stop_survive_a_move_at_the_same_time() {
    (Simulation::new().seeds(12)).run(async || casts_behind_stops(true).await);
}

#[cfg(feature = "slow")]
#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_stop_that_drops_the_casts_of_others() {
    let fault = quorate::host::ActorMutation::StopDropsCasts;
    let scenario = async || casts_behind_stops(false).await;
    crate::planted::is_found(fault, scenario, "a cast is lost");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_keyed_actor_is_not_started_again_for_its_own_casts_or_for_a_permit() {
    Simulation::new().seeds(4).run(async || {
        let cluster = start(1_000).await?;
        let tally = cluster.node("east", 0).keyed(KEYS).get("ann");
        tally.spin().cast()?;
        seconds(1).await;
        let starts = STARTS.get();
        tally.stop().cast()?;
        seconds(1).await;
        assert_eq!(STARTS.get(), starts, "the actor has started again");
        let spins = tally.count().await?;
        seconds(1).await;
        assert!(spins > 0);
        assert_eq!((tally.count().await?, STARTS.get()), (spins, starts + 1));
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_stop_ends_a_loop_of_own_casts_although_another_cast_starts_the_actor() {
    Simulation::new().seeds(4).run(async || {
        let cluster = start(1_000).await?;
        let tally = cluster.node("east", 0).keyed(KEYS).get("ann");
        tally.spin().cast()?;
        seconds(1).await;
        tally.stop().cast()?;
        tally.increment().cast()?;
        let count = tally.count().await?;
        seconds(1).await;
        assert_eq!(tally.count().await?, count);
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn stops_with_casts_behind_them_do_not_count_towards_the_restart_limit() {
    Simulation::new().run(async || {
        let cluster = start(1_000).await?;
        let tally = cluster.node("east", 0).singleton(FIRST);
        for number in 0..10 {
            tally.stop().cast()?;
            tally.add(number).cast()?;
        }
        assert_eq!(tally.count().await?, 10);
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_actor_that_stops_at_each_start_is_not_started_for_ever() {
    Simulation::new().run(async || {
        let cluster = start(1_000).await?;
        let tally = cluster.node("east", 0).keyed(KEYS).get("ann");
        tally.count().await?;
        STOPS_AT_START.set(true);
        tally.stop().cast()?;
        tally.increment().cast()?;
        seconds(2).await;
        let starts = STARTS.get();
        seconds(2).await;
        assert_eq!(STARTS.get(), starts);
        Outcome::Ok(())
    });
}
