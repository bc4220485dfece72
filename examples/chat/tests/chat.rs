//! The chat in simulated regions. Simulations need Linux.

use chat::room::{LINES, Line, ROOMS, Room, SENDS_MAX, WORDS};
use futures_util::StreamExt;
use quorate::streams::Position;
use quorate::testing::Simulation;
use quorate_regions::prelude::*;
use quorate_regions::testing::{Faults, TestCluster};
use tokio::time::sleep;

quorate::testing::simulation_hooks!();

/// Starts three regions, and returns the lobby as `south` sees it. The lobby runs in `east`.
async fn start() -> Result<(TestCluster, ActorRef<Room>), MainError> {
    let cluster = TestCluster::start_with(
        &[("east", 1), ("west", 1), ("south", 1)],
        |config| config.set("singletons.rooms.places.eu", ["east", "west"]),
        chat::actors,
    );
    let cluster = cluster.await?;
    cluster.settle().await?;
    let lobby = cluster.node("south", 0).keyed(ROOMS).at("eu").get("lobby");
    Ok((cluster, lobby))
}

fn line(user: &str, text: &str) -> Line {
    let (user, text) = (user.to_owned(), text.to_owned());
    Line { user, text }
}

#[test]
fn the_types_are_compatible_with_earlier_versions() {
    quorate_regions::testing::schema_check(chat::actors)
        .table::<Room>(LINES)
        .table::<Room>(WORDS)
        .run("quorate.schema");
}

#[test]
fn each_line_arrives_once_and_in_order_through_faults() {
    Simulation::new().seeds(1).run(async || {
        let (cluster, lobby) = start().await?;
        let south = cluster.node("south", 0).cluster().system().clone();
        let lines = south.subscribe(&lobby, Position::NOW, |it, at| it.lines(at));
        let reader = tokio::spawn(lines.await?.take(24).collect::<Vec<_>>());

        // These faults leave the reader's node alive.
        let faults = cluster.disturb(Faults::CUTS | Faults::FREEZES | Faults::JITTER);
        for number in 1..=24 {
            let id = number.to_string();
            let say = || lobby.say(line(&id, "hello")).once(id.clone());
            while say().await.is_err() {}
            sleep(Duration::from_millis(300)).await;
        }
        faults.end().await?;
        for (number, event) in (1..).zip(reader.await?) {
            let (position, line) = event?;
            assert_eq!((position.number(), line.user), (number, number.to_string()));
        }

        cluster.kill("east").await;
        assert_eq!(lobby.say(line("7", "hello")).once("7").await??, 7);
        for (before, expected) in [(u64::MAX, 5..25), (5, 1..5)] {
            let page = lobby.before(before).await??;
            assert!(page.iter().map(|it| it.0).eq(expected.rev()), "{page:?}");
        }
        Ok(())
    });
}

#[test]
fn presence_and_the_rate_limit_expire_for_each_user() {
    Simulation::new().seeds(1).run(async || {
        let cluster = TestCluster::start(&[("east", 1)], chat::actors).await?;
        cluster.settle().await?;
        let lobby = cluster.node("east", 0).keyed(ROOMS).get("lobby");
        lobby.heartbeat("bob").await?;
        assert_eq!(lobby.heartbeat("ann").await?, ["ann", "bob"]);
        for _ in 0..SENDS_MAX {
            lobby.say(line("ann", "hello")).await??;
        }
        assert!(lobby.say(line("ann", "too much")).await?.is_err());
        assert!(lobby.consult(line("ann", "Why?")).await?.is_err());
        assert_eq!(lobby.say(line("bob", "bye")).await??, 11);

        sleep(Duration::from_secs(11)).await;
        assert_eq!(lobby.heartbeat("ann").await?, ["ann"]);
        assert_eq!(lobby.say(line("ann", "again")).await??, 12);
        Ok(())
    });
}

#[test]
fn an_answer_goes_on_after_a_kill_and_can_be_stopped() {
    Simulation::new().seeds(1).run(async || {
        let (cluster, lobby) = start().await?;
        let south = cluster.node("south", 0).cluster().system().clone();
        let words = south.subscribe(&lobby, Position::NOW, |it, at| it.words(at));
        let mut words = words.await?;
        let mut next = async || words.next().await?.expect("the room is followed").1.1;
        let whole = "You asked: Why? I am only a stand-in, but I answer word by word.";
        for is_stopped in [false, true] {
            let question = lobby.consult(line("ann", "Why?")).await??;
            let mut answer = next().await.expect("an answer has words");
            match is_stopped {
                true => lobby.stop_answer(question).await?,
                false => cluster.kill("east").await,
            }
            while let Some(word) = next().await {
                answer += &word;
            }
            assert!(whole.starts_with(&answer), "{answer}");
            assert_eq!(answer.len() < whole.len(), is_stopped, "{answer}");
        }
        Ok(())
    });
}
