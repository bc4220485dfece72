//! A subscription that cannot continue without a gap ends with an error that says why (S13).

use quorate::streams::SubscriptionError::{Failed, Pruned, Replaced};
use quorate::streams::{Position, Subscription};
use quorate::testing::{Simulation, SimulationError};
use quorate_regions::cli::{self, Exit};
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use super::room::{self, LOBBY, Line, ROOMS, Room, next_text, subscribe};
use super::{SECOND, distant_regions, name_of};
use crate::{Outcome, observer};

static CHILDREN: Name<ClusterSupervisor<Room, ()>> = Name::new("children");

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_subscriber_learns_that_its_history_was_replaced_or_pruned() {
    Simulation::new().run(async || {
        let cluster = distant_regions(&["lobby", "rooms"], &["east"], room::register).await?;
        let west = cluster.node("west", 0);
        let (rooms, lobby) = (west.keyed(ROOMS), west.singleton(LOBBY));
        let [forgotten, cleared, restored, pruned] =
            ["forgotten", "cleared", "restored", "pruned"].map(|it| rooms.get(it));
        tokio::try_join!(
            is_replaced(west, &forgotten, async {
                Ok(rooms.forget("forgotten").await?)
            }),
            is_replaced(west, &cleared, async { Ok(cleared.clear().await??) }),
            is_restored(west, &restored, "--name rooms --key restored"),
            is_restored(west, &lobby, "--name lobby"),
            is_pruned(west, &pruned),
        )?;
        Outcome::Ok(observer::check()?)
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_subscription_to_an_actor_that_does_not_exist_fails() {
    Simulation::new().run(async || {
        let cluster = TestCluster::start(&[("east", 2)], |node| {
            let name = name_of(&node);
            node.supervisor(CHILDREN, move |_, ()| Room::spec(name.clone()))
                .follow(LOBBY)
        })
        .await?;

        let [first, second] = [0, 1].map(|it| cluster.node("east", it));
        let children = first.supervisor(CHILDREN);
        children.start("stopped", ()).await?;
        let mut one = up_to_date(first, &children.get("stopped")).await?;
        let mut other = up_to_date(second, &second.supervisor(CHILDREN).get("stopped")).await?;
        assert_eq!(next_text(&mut one).await?, "old");
        children.stop("stopped").await?;

        let (one, other, unknown, unregistered) = tokio::join!(
            next_text(&mut one),
            next_text(&mut other),
            subscribe(first, &children.get("unknown"), Position::NOW),
            subscribe(first, &first.singleton(LOBBY), Position::NOW),
        );
        for error in [one.err(), other.err(), unknown.err(), unregistered.err()] {
            assert!(matches!(error, Some(Failed(_))), "{error:?}");
        }
        Outcome::Ok(())
    });
}

/// Returns a subscription that has read a new line.
async fn up_to_date(
    node: &TestNode,
    room: &ActorRef<Room>,
) -> Result<Subscription<Line>, SimulationError> {
    let mut lines = subscribe(node, room, Position::NOW).await?;
    room.say("old".to_owned()).await?;
    assert_eq!(next_text(&mut lines).await?, "old");
    Ok(lines)
}

async fn is_replaced(
    node: &TestNode,
    room: &ActorRef<Room>,
    replace: impl Future<Output = Outcome>,
) -> Outcome {
    let mut waiting = up_to_date(node, room).await?;
    let position = waiting.position();
    let mut stalled = subscribe(node, room, position).await?;
    let (next, replaced) = tokio::join!(next_text(&mut waiting), replace);
    replaced?;
    assert_eq!(next, Err(Replaced));
    assert_eq!(waiting.next().await, None);

    // The new history grows beyond the old position, so its numbers alone would fit.
    let mut anew = subscribe(node, room, Position::NOW).await?;
    while room.say("new".to_owned()).await? <= position.number() {}
    assert_eq!(next_text(&mut anew).await?, "new");
    assert_eq!(next_text(&mut stalled).await, Err(Replaced));
    assert_eq!(subscribe(node, room, position).await.err(), Some(Replaced));
    Ok(())
}

async fn is_restored(node: &TestNode, room: &ActorRef<Room>, selection: &str) -> Outcome {
    let file = node
        .config_file()
        .with_file_name(selection.replace([' ', '-'], ""));
    let file = file.display();
    room.say("kept".to_owned()).await?;
    operate(node, &format!("backup {file} {selection}")).await?;
    let restore = format!("restore {file} {selection} --replace --undo {file}.undo");
    is_replaced(node, room, operate(node, &restore)).await?;

    let mut lines = subscribe(node, room, Position::START).await?;
    assert_eq!(next_text(&mut lines).await?, "kept");
    assert_eq!(next_text(&mut lines).await?, "new");
    Ok(())
}

async fn is_pruned(node: &TestNode, room: &ActorRef<Room>) -> Outcome {
    let mut stalled = up_to_date(node, room).await?;
    let mut steady = subscribe(node, room, Position::NOW).await?;
    for text in ["pruned", "kept"] {
        let number = room.say(text.to_owned()).await?;
        room.prune(number - 1).await??;
        assert_eq!(next_text(&mut steady).await?, text);
    }
    // The node keeps an event for up to 10 s.
    sleep(10 * SECOND).await;
    let resume = match next_text(&mut stalled).await {
        Err(Pruned { resume }) => resume,
        other => panic!("a subscriber behind the pruned lines gets {other:?}"),
    };
    for after in [resume, Position::START] {
        assert_eq!(
            next_text(&mut subscribe(node, room, after).await?).await?,
            "kept"
        );
    }
    room.say("new".to_owned()).await?;
    assert_eq!(next_text(&mut steady).await?, "new");
    Ok(())
}

/// Runs `quorate`, and notes nothing, because the paths of its files differ in a replay.
async fn operate(node: &TestNode, command: &str) -> Outcome {
    let file = [
        "quorate".into(),
        "--config".into(),
        node.config_file().into(),
    ];
    let (words, mut output) = (command.split(' ').map(Into::into), Vec::new());
    match cli::run(file.into_iter().chain(words), &mut output, false).await {
        Exit::Well => Ok(()),
        _ => Err(String::from_utf8(output)?.into()),
    }
}
