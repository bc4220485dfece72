//! A planned move waits for open work, ends the channels, and fails no other call (S12).

use std::cell::Cell;

use futures_util::future::try_join_all;
use quorate::lifecycle::Shutdown;
use quorate::streams::StreamError;
use quorate::testing::{Simulation, note};
use quorate_regions::operating::HandOffTarget;
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::{Instant, sleep};

use super::assistant::{self, ASSISTANT, ASSISTANTS, Assistant, count};
use super::{SECOND, distant_regions};
use crate::sweeps::pause;
use crate::{Outcome, observer};

/// The callers are in the west, which runs no actor.
const HOME: [&str; 2] = ["east", "south"];
/// The duration of the open work, which is well within the 4 s that a move waits.
const WORK_TIME: Duration = Duration::from_millis(1_500);
/// Enough keys that many shards of a node have several.
const KEY_COUNT: usize = 50;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Move {
    HandOff,
    Drain,
    Leave,
}

#[test]
fn a_singleton_finishes_its_open_work_before_it_moves() {
    Simulation::new().run(async || {
        let cluster = distant_regions(&["assistant"], &HOME, assistant::singleton).await?;
        let actor = cluster.node("west", 0).singleton(ASSISTANT);
        // Each kind of work alone, because the wait for one kind would cover the others.
        for work in [
            Work::Pipe,
            Work::PortForCast,
            Work::Answer,
            Work::ForgottenPort,
        ] {
            move_during(&cluster, Move::HandOff, &[(work, &actor)]).await?;
        }
        move_during(&cluster, Move::Drain, &[(Work::Port, &actor)]).await?;
        move_during(&cluster, Move::Leave, &[(Work::Answer, &actor)]).await
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn keyed_actors_finish_their_open_work_before_they_move() {
    Simulation::new().run(async || {
        let cluster = distant_regions(&["assistants"], &HOME, assistant::keyed).await?;
        let actors = keys_on(&cluster, "east/n0").await?;
        let circles = [1, 0].map(|it| Work::Circle(&actors[it]));
        let others = [
            Work::Pipe,
            Work::PipeToOwnKey,
            Work::Port,
            Work::PortForCast,
            Work::ForgottenPort,
            Work::Answer,
            Work::None,
        ];
        let kinds = circles.into_iter().chain(others.into_iter().cycle());
        let works: Vec<_> = kinds.zip(&actors).collect();
        for how in [Move::Drain, Move::Leave] {
            // The shards come back when the drained node has restarted.
            let are_in_east = async || {
                let nodes = try_join_all(actors.iter().map(async |it| it.node().await)).await;
                nodes
                    .expect("no call fails")
                    .iter()
                    .all(|it| it == "east/n0")
            };
            cluster.until(are_in_east).await?;
            move_during(&cluster, how, &works).await?;
        }
        Outcome::Ok(())
    });
}

/// A shard stops its actors in rounds, and new work must not make each round last.
#[test]
#[ignore = "slow: .ci/run scenarios"]
fn no_call_fails_when_a_node_leaves_amid_a_steady_flow_of_answers() {
    Simulation::new().run(async || {
        let cluster = distant_regions(&["assistants"], &HOME, assistant::keyed).await?;
        let (actors, has_moved) = (keys_on(&cluster, "east/n0").await?, Cell::new(false));
        let leave = async {
            sleep(3 * SECOND).await;
            cluster.node("east", 0).leave().await?;
            has_moved.set(true);
            Ok(())
        };
        let askers = actors.iter().map(async |actor| {
            pause(3).await;
            while !has_moved.get() {
                assert_eq!(count(actor.answer(3, SECOND).await?).await, (3, None));
            }
            Ok(())
        });
        let callers = actors.iter().map(|it| keep_calling(it, &has_moved));
        tokio::try_join!(leave, try_join_all(askers), try_join_all(callers))?;
        Outcome::Ok(observer::check()?)
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_move_amid_long_answers_lasts_for_two_of_them() {
    const WORDS: u32 = 12;
    Simulation::new().run(async || {
        let program = |node| assistant::keyed_with(node, Shutdown::After(30 * SECOND));
        let cluster = distant_regions(&["assistants"], &HOME, program).await?;
        let (actors, has_moved) = (keys_on(&cluster, "east/n0").await?, Cell::new(false));
        let drain = async {
            sleep(WORDS * SECOND).await;
            let began = Instant::now();
            cluster.node("east", 0).cluster().drain().await;
            has_moved.set(true);
            let took = began.elapsed();
            assert!(took < 3 * WORDS * SECOND, "the move took {took:?}");
            Outcome::Ok(())
        };
        let askers = actors.iter().map(async |actor| {
            pause(WORDS.into()).await;
            while !has_moved.get() {
                let words = actor.answer(WORDS, SECOND).timeout(30 * SECOND).await?;
                assert_eq!(count(words).await, (WORDS, None));
            }
            Ok(())
        });
        tokio::try_join!(drain, try_join_all(askers))?;
        Outcome::Ok(observer::check()?)
    });
}

/// Returns refs in the west to keys that run on a node.
async fn keys_on(
    cluster: &TestCluster,
    holder: &str,
) -> Result<Vec<ActorRef<Assistant>>, CallError> {
    let keys = cluster.node("west", 0).keyed(ASSISTANTS);
    let found = try_join_all((0..3 * KEY_COUNT).map(async |key| {
        let actor = keys.get(&key.to_string());
        Ok::<_, CallError>((actor.node().await? == holder).then_some(actor))
    }));
    let actors: Vec<_> = found.await?.into_iter().flatten().take(KEY_COUNT).collect();
    assert_eq!(actors.len(), KEY_COUNT, "{holder} has too few keys");
    Ok(actors)
}

#[derive(Clone, Copy, Debug)]
enum Work<'a> {
    None,
    Pipe,
    PipeToOwnKey,
    /// A pipe that calls a key of another shard, whose pipe calls back. Neither can finish.
    Circle(&'a ActorRef<Assistant>),
    /// A port in the state, which a timer of the actor releases.
    Port,
    /// A port in the state, which a cast of the caller releases.
    PortForCast,
    /// A port in the state that is never answered.
    ForgottenPort,
    Answer,
}

/// Moves actors of one node while each has its work open, a channel, and new callers.
async fn move_during(
    cluster: &TestCluster,
    how: Move,
    works: &[(Work<'_>, &ActorRef<Assistant>)],
) -> Outcome {
    let name = works[0].1.node().await?;
    let holder = cluster
        .nodes()
        .find(|it| it.name() == name)
        .ok_or("no such node")?;
    let has_moved = Cell::new(false);
    let moving = async {
        // All work has begun after two round trips.
        sleep(SECOND / 2).await;
        note(format_args!("{how:?} of {name}"));
        how.run(holder).await?;
        has_moved.set(true);
        Ok(())
    };
    let users = works.iter().map(async |&(work, actor)| {
        let channel = async {
            match work {
                // A channel would hide an idle end during the wait for the port.
                Work::Port => Ok(()),
                _ => watch(actor).await,
            }
        };
        tokio::try_join!(
            work.run(actor, &name),
            channel,
            keep_calling(actor, &has_moved)
        )?;
        assert_ne!(actor.node().await?, name, "the actor has not moved");
        Outcome::Ok(())
    });
    tokio::try_join!(moving, try_join_all(users))?;
    if how == Move::Drain {
        holder.leave().await?;
        holder.restart().await?;
        cluster.settle().await?;
    }
    Ok(observer::check()?)
}

impl Move {
    async fn run(self, holder: &TestNode) -> Outcome {
        match self {
            Self::HandOff => {
                let other = HOME[usize::from(holder.name().starts_with(HOME[0]))];
                let target = HandOffTarget::Region(other.parse()?);
                holder
                    .cluster()
                    .hand_off(ASSISTANT.as_str(), target)
                    .await?;
            }
            Self::Drain => holder.cluster().drain().await,
            Self::Leave => holder.leave().await?,
        }
        Ok(())
    }
}

impl Work<'_> {
    /// Begins the work, and checks the way in which the instance on `holder` ends it.
    async fn run(self, actor: &ActorRef<Assistant>, holder: &str) -> Outcome {
        let parked = async { actor.park().timeout(30 * SECOND).await };
        match self {
            Self::None => {}
            Self::Pipe => {
                let before = actor.payments().await?;
                assert_eq!(actor.pay(WORK_TIME).await, Ok(holder.to_owned()));
                assert_eq!(actor.payments().await, Ok(before + 1));
            }
            Self::PipeToOwnKey => {
                let reply = actor.consult(actor.clone(), WORK_TIME).await;
                assert_eq!(reply, Ok(Some(holder.to_owned())));
            }
            Self::Circle(other) => {
                let reply = actor
                    .consult(other.clone(), WORK_TIME)
                    .timeout(30 * SECOND)
                    .await;
                assert_eq!(reply, Err(CallError::Exited(ExitReason::Shutdown)));
            }
            Self::Port => {
                actor.release_after(WORK_TIME).await?;
                assert_eq!(parked.await, Ok(holder.to_owned()));
            }
            Self::PortForCast => {
                let (reply, cast) = tokio::join!(parked, async {
                    sleep(WORK_TIME).await;
                    actor.release().cast().map_err(|it| it.to_string())
                });
                assert_eq!((reply, cast), (Ok(holder.to_owned()), Ok(())));
            }
            Self::ForgottenPort => {
                assert_eq!(parked.await, Err(CallError::Exited(ExitReason::Shutdown)));
            }
            Self::Answer => {
                let words = actor.answer(100, WORK_TIME / 100).await?;
                assert_eq!(count(words).await, (100, None));
            }
        }
        Ok(())
    }
}

async fn watch(actor: &ActorRef<Assistant>) -> Outcome {
    let numbers = actor.watch().await?;
    let (announced, read) = tokio::join!(actor.announce(0).into_future(), count(numbers));
    assert_eq!(
        read,
        (1, Some(StreamError::Interrupted(ExitReason::Shutdown)))
    );
    Ok(announced?)
}

/// Calls with the default timeout until the move is over.
async fn keep_calling(actor: &ActorRef<Assistant>, has_moved: &Cell<bool>) -> Outcome {
    while !has_moved.get() {
        let reply = actor.node().await;
        reply.map_err(|error| format!("a call has failed in a move: {error}"))?;
    }
    Ok(())
}
