//! A holder whose start state lies only in a silent region releases its lease (L35).

use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use tokio::time::sleep;

use super::scripted::SINGLETON;
use super::{SECOND, nodes, three_regions};
use crate::Outcome;
use crate::planted::is_found;

#[test]
fn a_holder_that_cannot_load_its_start_state_releases_the_lease() {
    Simulation::new().replays(0).run(lost_state);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_holder_that_waits_for_ever() {
    is_found(Mutation::AwaitsLostState, lost_state, "has not started");
}

/// The east tells the winner of a newer state, and falls silent before it has sent that state.
async fn lost_state() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, west] = nodes(&cluster);
    tokio::join!(south.kill(), west.kill());
    let saved = east.singleton(SINGLETON).save(1).await;
    assert!(!matches!(saved, Ok(())), "only the east has the save");
    east.kill().await;
    cluster.set_round_trip("west", "east", SECOND / 10);
    cluster.set_round_trip("west", "south", SECOND / 4);
    tokio::try_join!(
        east.restart_with(|it| it),
        south.restart_with(|it| it),
        west.restart()
    )?;

    let is_elected = async || {
        let status = west.cluster().status().await.expect("it runs");
        let holder = status.singletons.iter().find_map(|it| it.holder.as_ref());
        holder.is_some_and(|it| it.region.as_ref().is_some_and(|it| it.as_str() == "west"))
    };
    while !is_elected().await {
        sleep(SECOND / 100).await;
    }
    east.cut();
    let answer = west.singleton(SINGLETON).node().timeout(30 * SECOND).await;
    Ok(answer
        .map(drop)
        .map_err(|it| format!("the actor has not started: {it}"))?)
}
