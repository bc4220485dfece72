//! A hand-off stops the actor only for a target that can run it, and reports what has happened.

use std::time::Duration;

use quorate::Name;
use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::operating::HandOffError;
use tokio::time::sleep;

use super::scripted::{SINGLETON, START_TIME, STOP_TIME, Step, forget_steps, seen, until_seen};
use super::{SECOND, hand_off, nodes, three_regions};
use crate::Outcome;
use crate::journal::Journal;
use crate::planted::is_found;

#[test]
fn a_target_that_cannot_read_the_state_is_refused() {
    Simulation::new()
        .seeds(crate::seed_count(2))
        .run(unreadable_state);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_move_that_ignores_shapes() {
    is_found(
        Mutation::IgnoresShapes,
        unreadable_state,
        "cannot read its state",
    );
}

/// M1: the program of the target saves another type under the singleton's name.
async fn unreadable_state() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, _] = nodes(&cluster);
    east.singleton(SINGLETON).save(7).await?;
    let name = Name::new(SINGLETON.as_str());
    south.leave().await?;
    south
        .restart_with(move |it| it.singleton(name, Journal::spec(String::new())))
        .await?;
    sleep(2 * SECOND).await;

    let result = hand_off(east, "south").await;
    assert!(
        seen(east, Step::Stopping).is_none(),
        "the actor was stopped for a target that cannot read its state"
    );
    assert_eq!(result, Err(HandOffError::NoTarget("south".into())));
    Ok(())
}

#[test]
fn a_hand_off_that_was_overtaken_changes_nothing() {
    Simulation::new()
        .seeds(crate::seed_count(2))
        .run(late_answer);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_move_that_begins_late() {
    is_found(
        Mutation::MovesLate,
        late_answer,
        "has stopped a later instance",
    );
}

/// M1: the target of one hand-off answers only after the actor has moved away and come back.
async fn late_answer() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, west] = nodes(&cluster);
    west.cut_towards(east);
    let meanwhile = async {
        hand_off(east, "south").await?;
        hand_off(south, "east").await?;
        forget_steps();
        west.heal();
        sleep(SECOND).await;
        assert!(
            seen(east, Step::Stopping).is_none(),
            "the hand-off has stopped a later instance"
        );
        Outcome::Ok(())
    };
    let (late, moved) = tokio::join!(hand_off(east, "west"), meanwhile);
    moved?;
    assert_eq!(late, Err(HandOffError::Busy));
    Ok(())
}

#[test]
fn the_next_instance_waits_for_a_slow_stop() {
    Simulation::new().seeds(crate::seed_count(2)).run(slow_stop);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_release_before_the_end_of_the_actor() {
    is_found(
        Mutation::ReleasesAtShutDown,
        slow_stop,
        "before the last one had stopped",
    );
}

/// M2: the stop takes longer than the term of the lease.
async fn slow_stop() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, _] = nodes(&cluster);
    STOP_TIME.set(3 * SECOND);
    hand_off(east, "south").await?;
    let next = until_seen(south, Step::Starting).await?;
    assert!(
        seen(east, Step::Stopped).is_some_and(|last| last.at <= next.at),
        "an instance has started before the last one had stopped"
    );
    Ok(())
}

#[test]
fn a_refusal_after_the_stop_is_reported_as_unconfirmed() {
    Simulation::new()
        .seeds(crate::seed_count(2))
        .run(late_refusal);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_refusal_that_is_passed_on() {
    is_found(
        Mutation::PassesRefusalOn,
        late_refusal,
        "the hand-off returns Err(NoTarget",
    );
}

/// M3: the target agrees, and then drains while the actor stops.
async fn late_refusal() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, _] = nodes(&cluster);
    STOP_TIME.set(SECOND);
    let (result, drained) = tokio::join!(hand_off(east, "south"), async {
        until_seen(east, Step::Stopping).await?;
        south.cluster().drain().await;
        Outcome::Ok(())
    });
    drained?;
    assert!(
        matches!(result, Err(HandOffError::Unconfirmed)),
        "the actor has stopped, but the hand-off returns {result:?}"
    );
    Ok(cluster.settle().await?)
}

#[test]
fn a_hand_off_waits_for_a_slow_start() {
    Simulation::new()
        .seeds(crate::seed_count(2))
        .run(slow_start);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_confirmation_before_the_start() {
    is_found(
        Mutation::ConfirmsBeforeStart,
        slow_start,
        "confirmed before the start",
    );
}

/// M4: the holder is far away, so the target has the lease when it is asked to take over.
async fn slow_start() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, _] = nodes(&cluster);
    for other in ["south", "west"] {
        cluster.set_round_trip("east", other, SECOND / 10);
    }
    START_TIME.set(SECOND);
    hand_off(east, "south").await?;
    assert!(
        seen(south, Step::Started).is_some(),
        "the hand-off was confirmed before the start"
    );
    Ok(())
}

#[test]
fn a_late_notice_of_an_older_holder_changes_nothing() {
    Simulation::new()
        .seeds(crate::seed_count(2))
        .run(late_notice);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_ref_that_follows_an_older_holder() {
    is_found(
        Mutation::FollowsOlderHolder,
        late_notice,
        "has lost the present holder",
    );
}

/// M7: `west` hears of the start in `south` only when the actor is back in `east`.
///
/// The scenario watches the status, because a ref has its own check against older epochs, which
/// hides the manager's fault from callers.
async fn late_notice() -> Outcome {
    let cluster = three_regions().await?;
    let [east, south, west] = nodes(&cluster);
    south.cut_towards(west);
    hand_off(east, "south").await?;
    let epoch = hand_off(south, "east").await?.epoch;
    let reaches_holder = async || {
        let status = west.cluster().status().await;
        let holder = status.and_then(|mut it| it.singletons.pop()?.holder);
        holder.is_some_and(|it| it.epoch == epoch && it.is_running)
    };
    cluster.until(reaches_holder).await?;
    south.heal();
    for _ in 0..500 {
        assert!(reaches_holder().await, "west has lost the present holder");
        sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(west.singleton(SINGLETON).node().await?, east.name());
    Ok(())
}
