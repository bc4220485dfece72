//! Each script runs once in an actor of its own, and must do exactly what the model says.
//! Without the feature `slow`, only every eleventh script runs.

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use quorate::host::RefName;
use quorate::prelude::*;
use quorate::testing::Simulation;
use tokio::time::sleep;

use super::model::{Answer, Next, Script, Way};
use super::player::{Played, Player, RUNS, send, watch_panics};
use super::store::Connection;
use super::{seconds, witness};
use crate::{Outcome, observer};

/// The scripts that run at the same time.
const BATCH: usize = 100;
/// The distance between the scripts that are played. Eleven shares no factor with the number of
/// values of any field of a script, so each value still occurs.
const STRIDE: usize = if cfg!(feature = "slow") { 1 } else { 11 };

#[test]
fn each_end_of_a_method_follows_the_table() {
    Simulation::new().replays(0).run(play_all);
}

async fn play_all() -> Outcome {
    watch_panics();
    let (system, mut wrong) = (System::new("scripts"), Vec::new());
    let numbers = (0..Script::COUNT).step_by(STRIDE);
    let scripts: Vec<_> = numbers.map(Script::numbered).collect();
    for batch in scripts.chunks(BATCH) {
        let played = join_all(batch.iter().map(|it| play(&system, *it))).await;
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
async fn play(system: &System, script: Script) -> Option<String> {
    let (name, store) = (script.id.to_string(), Connection::default());
    let spec = |store: Connection| Player::spec(store.clone()).store(store);
    let to = system.spawn(spec(store).ref_name(RefName::new(&name, "")));
    let to = to.await.unwrap();
    let from = system.spawn(spec(Connection::default())).await.unwrap();
    let (redirector, named) = ActorRef::redirected();
    RefName::new(&name, "").give_to(&named);
    redirector.set(&to, 1);
    system.resolve_refs_by(&name, move |_| Some(redirector.actor()));
    to.fill().await.unwrap();
    let watched = to.clone();
    let exit = tokio::spawn(async move { ActorRef::exited(&watched).await });
    sleep(Duration::from_millis(10)).await;

    let answer = send(&from, &to, script).await;
    seconds(5).await;
    if script.way == Way::Once {
        drop(send(&from, &to, script).await);
    }
    let (book, is_fresh) = to.show().await.unwrap();
    let next = match tokio::task::coop::unconstrained(exit).now_or_never() {
        Some(Ok(ExitReason::Normal)) => Next::Stops,
        Some(Ok(reason)) if !reason.to_string().contains("starts again") => Next::Fails,
        _ if is_fresh => Next::Reinitialised,
        _ => Next::GoesOn,
    };
    tokio::join!(system.terminate(&from), system.terminate(&to));

    let runs = RUNS.with_borrow(|it| it.get(&script.id).map(|(runs, it)| (*runs, it.fails_read)));
    let promise = script.promise();
    let is_seen = promise.is_seen.map(|_| witness::has_seen(script));
    let seen = (
        runs,
        book.get(&script.id).copied().unwrap_or(0),
        next,
        is_seen,
    );
    let runs = Some((1 + u32::from(promise.runs_again), script.fails_read));
    let wanted = (runs, promise.count, promise.next, promise.is_seen);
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
