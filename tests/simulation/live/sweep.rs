//! Subscribers on all nodes get each event once and in order, under random faults (S13 to S16).

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use futures_util::future::join_all;
use quorate::testing::{Simulation, SimulationError, note, random_below};
use quorate_regions::prelude::*;
use quorate_regions::testing::{Faults, TestCluster, TestNode};
use tokio::time::sleep;

use super::SECOND;
use super::reader::{Reader, note_runtime};
use super::room::{self, LOBBY, ROOMS, Room};
use crate::sweeps::{REGIONS, pause, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

/// The time in which random faults begin.
const FAULTS_TIME: Duration = Duration::from_secs(35);

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn subscribers_get_each_event_once_and_in_order() {
    Simulation::new().seeds(3).run(chats);
}

/// One room, with its writers and its readers.
struct Chat<'a> {
    cluster: &'a TestCluster,
    room: fn(&TestNode) -> ActorRef<Room>,
    readers: Vec<Reader<'a>>,
    /// The number and the text of each line whose call has succeeded.
    confirmed: RefCell<Vec<(u64, String)>>,
}

async fn chats() -> Outcome {
    let cluster = start().await?;
    let chats = [
        Chat::new(&cluster, |node| node.singleton(LOBBY)),
        Chat::new(&cluster, |node| node.keyed(ROOMS).get("kitchen")),
    ];
    let is_over = Cell::new(false);
    let disturb = async {
        // Random faults may spare a room or end all its subscriptions, so these come first.
        for chat in &chats {
            chat.fail_over().await?;
        }
        for chat in &chats {
            chat.until_stalled_reader_is_back().await?;
        }
        let faults = cluster.disturb(one_of(&[Faults::all(), some_faults()]));
        sleep(FAULTS_TIME).await;
        faults.end().await?;
        is_over.set(true);
        Outcome::Ok(())
    };
    let writers = chats.iter().chain(&chats).map(|it| it.write(&is_over));
    let scenario = async {
        tokio::try_join!(disturb, async { Ok(join_all(writers).await) })?;
        for chat in &chats {
            chat.check().await?;
        }
        Ok(observer::check()?)
    };
    let readers = chats
        .iter()
        .flat_map(|chat| chat.readers.iter().map(|it| it.follow(chat.room)));
    tokio::select! {
        outcome = scenario => outcome,
        _ = join_all(readers) => unreachable!("the readers never end"),
    }
}

async fn start() -> Result<TestCluster, SimulationError> {
    observer::watch_panics();
    let sizes = one_of(&[&[3, 1, 1][..], &[1, 1, 1], &[1, 1, 1], &[3]]);
    note(format_args!("starts regions of {sizes:?} nodes"));
    let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
    let program = |node| {
        note_runtime(&node);
        room::register(node)
    };
    let cluster =
        TestCluster::start_with(&regions, |it| it.set("timings.lease_max", "3s"), program).await?;
    set_distances(&cluster, &REGIONS[..sizes.len()]);
    cluster.settle().await?;
    Ok(cluster)
}

impl<'a> Chat<'a> {
    fn new(cluster: &'a TestCluster, room: fn(&TestNode) -> ActorRef<Room>) -> Self {
        let readers = |node| [false, false, true].map(|stalls| Reader::new(node, stalls));
        Self {
            cluster,
            room,
            readers: cluster.nodes().flat_map(readers).collect(),
            confirmed: RefCell::default(),
        }
    }

    async fn any_ref(&self) -> ActorRef<Room> {
        (self.room)(self.cluster.any_node().await)
    }

    async fn write(&self, is_over: &Cell<bool>) {
        while !is_over.get() {
            join_all((0..one_of(&[1, 1, 1, 6])).map(|_| self.say())).await;
            pause(1).await;
        }
    }

    /// Publishes one line. A call with an idempotency key goes through two random nodes at once.
    async fn say(&self) {
        let (text, way) = (random_below(u64::MAX).to_string(), random_below(8));
        let call = async |_| {
            let (room, line, limit) = (self.any_ref().await, text.clone(), 4 * SECOND);
            let reply = match way {
                0..3 => room.say(line).timeout(limit).once(text.clone()).await,
                _ => room.say(line).await,
            };
            if let Ok(number) = reply {
                self.confirmed.borrow_mut().push((number, text.clone()));
            }
        };
        join_all((0..if way < 3 { 2 } else { 1 }).map(call)).await;
    }

    /// Kills the node of the room. The subscriptions of all other nodes must reach its successor.
    async fn fail_over(&self) -> Outcome {
        let has_begun = async || self.readers.iter().all(|it| !it.seen().lines.is_empty());
        self.cluster.until(has_begun).await?;
        pause(2).await;
        let room = self.any_ref().await;
        let name = room.node().timeout(30 * SECOND).await?;
        let holder = self
            .cluster
            .nodes()
            .find(|it| it.name() == name)
            .ok_or("no such node")?;
        holder.kill().await;

        let epoch = |reader: &Reader<'_>| reader.seen().lines.last().map(|it| it.1.epoch);
        let before = self.readers.iter().filter_map(epoch).max();
        let has_followed = async || {
            let mut others = self
                .readers
                .iter()
                .filter(|it| it.node.is_running() && !it.stalls);
            others.all(|it| epoch(it) > before)
        };
        let followed = self.cluster.until(has_followed).await;
        followed.map_err(|_| "a subscription has not followed the fail-over")?;
        holder.restart().await?;
        Ok(self.cluster.settle().await?)
    }

    /// Waits until a subscription that has stalled at its first line has the lines of two holders.
    async fn until_stalled_reader_is_back(&self) -> Outcome {
        let is_back = |reader: &Reader<'_>| {
            let seen = reader.seen();
            reader.stalls
                && seen.subscriptions == 1
                && seen
                    .lines
                    .iter()
                    .any(|it| it.1.epoch > seen.lines[0].1.epoch)
        };
        let back = self
            .cluster
            .until(async || self.readers.iter().any(is_back))
            .await;
        Ok(back.map_err(|_| "no stalled subscription has caught up")?)
    }

    async fn check(&self) -> Outcome {
        // The last line shows that each subscription is live, and that none has a line too many.
        let room = self.any_ref().await;
        room.say("bye".to_owned()).once("bye").await?;
        let table = room.table().timeout(30 * SECOND).await??;
        let confirmed = self.confirmed.take();
        let epochs: BTreeSet<_> = table.iter().map(|it| it.1.epoch).collect();
        note(format_args!(
            "checks {} lines of {} holders, with {} confirmations",
            table.len(),
            epochs.len(),
            confirmed.len()
        ));

        let texts: BTreeSet<_> = table.iter().map(|it| &it.1.text).collect();
        assert_eq!(texts.len(), table.len(), "a line was saved twice");
        assert!(!confirmed.is_empty(), "no line was confirmed");
        for (number, text) in confirmed {
            let saved = table.get(number as usize - 1).map(|it| &it.1.text);
            assert_eq!(saved, Some(&text), "the line {number} was lost");
        }
        for reader in &self.readers {
            let has_all = async || reader.seen().lines.last() == table.last();
            let waited = self.cluster.until(has_all).await;
            let (seen, node) = (reader.seen(), reader.node.name());
            for index in 0..table.len().max(seen.lines.len()) {
                assert_eq!(
                    seen.lines.get(index),
                    table.get(index),
                    "a reader on {node} differs from the table"
                );
            }
            waited?;
        }
        Ok(())
    }
}
