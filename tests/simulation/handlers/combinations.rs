//! Each script runs once in an actor of its own, and must do exactly what the model says.
//! Without the feature `slow`, only every eleventh script runs.

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use quorate::host::RefName;
use quorate::prelude::*;
use quorate::testing::Simulation;
use tokio::time::sleep;

use super::autosaved::AutosavedPlayer;
use super::model::{Answer, Next, Script, Way};
use super::player::{Book, Played, Player, PlayerWithoutField, Plays, RUNS, watch_panics};
use super::seconds;
use super::store::Connection;
use crate::{Outcome, observer};

/// The scripts that run at the same time.
const BATCH: usize = 100;
/// The distance between the scripts that are played. Eleven shares no factor with the number of
/// values of any field of a script, so each value still occurs.
const STRIDE: usize = if cfg!(feature = "slow") { 1 } else { 11 };

#[test]
fn each_end_of_a_method_follows_the_table_with_a_saved_field() {
    Simulation::new().replays(0).run(play_all::<Player>);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn each_end_of_a_method_follows_the_table_without_a_saved_field() {
    Simulation::new()
        .replays(0)
        .run(play_all::<PlayerWithoutField>);
}

#[test]
fn each_end_of_a_method_follows_the_rules_of_an_autosaved_field() {
    Simulation::new()
        .replays(0)
        .run(play_all::<AutosavedPlayer>);
}

async fn play_all<P: Plays>() -> Outcome {
    watch_panics();
    let (system, mut wrong) = (System::new("scripts"), Vec::new());
    let numbers = (0..Script::COUNT).step_by(STRIDE);
    let scripts: Vec<_> = numbers.map(Script::numbered).collect();
    for batch in scripts.chunks(BATCH) {
        let played = join_all(batch.iter().map(|it| play::<P>(&system, *it))).await;
        wrong.extend(played.into_iter().flatten());
    }
    let some: Vec<_> = wrong.iter().step_by(1 + wrong.len() / 20).collect();
    assert!(
        wrong.is_empty(),
        "{} scripts differ: {some:#?}",
        wrong.len()
    );
    Ok(observer::check()?)
}

/// Describes the difference from the model, if there is one.
async fn play<P: Plays>(system: &System, script: Script) -> Option<String> {
    let (name, store) = (script.id.to_string(), Connection::default());
    let spec = |store: Connection| P::with(store.clone()).store::<Book>(store);
    let to = system.spawn(spec(store).ref_name(RefName::new(&name, "")));
    let to = to.await.unwrap();
    let from = system.spawn(spec(Connection::default())).await.unwrap();
    let (redirector, named) = ActorRef::redirected();
    RefName::new(&name, "").give_to(&named);
    redirector.set(&to, 1);
    system.resolve_refs_by(&name, move |_| Some(redirector.actor()));
    assert!(P::prepare(&to).await);
    let watched = to.clone();
    let exit = tokio::spawn(async move { ActorRef::exited(&watched).await });
    sleep(Duration::from_millis(10)).await;

    let answer = P::send(&from, &to, script).await;
    seconds(5).await;
    if script.way == Way::Once {
        drop(P::send(&from, &to, script).await);
    }
    let (book, is_fresh) = P::look(&to).await.unwrap();
    let next = match tokio::task::coop::unconstrained(exit).now_or_never() {
        Some(Ok(ExitReason::Normal)) => Next::Stops,
        Some(Ok(reason)) if !reason.to_string().contains("starts again") => Next::Fails,
        _ if is_fresh => Next::Reinitialised,
        _ => Next::GoesOn,
    };
    tokio::join!(system.terminate(&from), system.terminate(&to));

    let runs = RUNS.with_borrow(|it| it.get(&script.id).map(|(runs, it)| (*runs, it.fails_read)));
    let seen = (runs, book.get(&script.id).copied().unwrap_or(0), next);
    let promise = P::promise(script);
    let runs = Some((1 + u32::from(promise.runs_again), script.fails_read));
    let wanted = (runs, promise.count, promise.next);
    let is_call = matches!(script.way, Way::Call | Way::Once);
    (seen != wanted || (is_call && !fits(&answer, promise.answer)))
        .then(|| format!("{script:?}: {answer:?}, and {seen:?} for {wanted:?}"))
}

fn fits(seen: &Result<Played, CallError>, wanted: Answer) -> bool {
    matches!(
        (seen, wanted),
        (Ok(Ok(_)), Answer::Value)
            | (Ok(Err(_)), Answer::Error)
            | (Err(CallError::NotSaved(_)), Answer::NotSaved)
            | (Err(CallError::Exited(_)), Answer::Exited)
            | (Err(_), Answer::Missing)
    )
}
