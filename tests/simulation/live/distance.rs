//! Between regions, an item takes one way (S8), and an event crosses once for each node (S15).

use std::cell::RefCell;
use std::sync::Arc;

use futures_util::future::try_join_all;
use quorate::durable::{MemoryStore, StateStore, StoredState, Storing};
use quorate::host::RowStore;
use quorate::host::world::delayed_bytes;
use quorate::streams::{Position, Subscription};
use quorate::testing::{Simulation, SimulationError, note, random_below};
use quorate_regions::operating::HandOffTarget;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;
use tokio::time::{Instant, sleep};

use super::assistant::{self, ASSISTANT};
use super::room::{LOBBY, Line, Room, next_text, subscribe};
use super::{ROUND_TRIPS, distant_regions, name_of, nodes};
use crate::Outcome;

const ITEMS: u32 = 200;
const EVENTS: u32 = 5;
/// A size beside which the heartbeats of the cluster do not count.
const EVENT_BYTES: u32 = 50_000;

thread_local! {
    static STORE: SharedStore = SharedStore::default();
}

/// A store that all nodes share, so that no bytes of a save travel.
#[derive(Clone, Default)]
struct SharedStore(MemoryStore);

impl StateStore for SharedStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.0.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        self.0.save(state)
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        self.0.rows()
    }
}

#[test]
fn an_item_takes_one_way_between_regions() {
    Simulation::new().run(async || {
        let cluster = distant_regions(&["assistant"], &["east"], assistant::singleton).await?;
        for (home, region, round_trip) in &ROUND_TRIPS[..2] {
            let [near, far] = [home, region].map(|it| cluster.node(it, 0).singleton(ASSISTANT));
            // The first items are sent while the reply is still on its way (S17).
            far.watch().await.map(drop)?;
            let watching = far.watch();
            let sent = RefCell::new(Vec::new());
            let send = async {
                sleep(*round_trip * 3 / 4).await;
                for number in 0..ITEMS {
                    sent.borrow_mut().push(Instant::now());
                    near.announce(number).await?;
                    sleep(Duration::from_millis(random_below(5))).await;
                }
                Outcome::Ok(())
            };
            let read = async {
                let (mut numbers, mut slowest) = (watching.await?, Duration::ZERO);
                for number in 0..ITEMS {
                    assert_eq!(numbers.next().await, Some(Ok(number)));
                    slowest = slowest.max(sent.borrow()[number as usize].elapsed());
                }
                Ok(slowest)
            };
            let ways = tokio::try_join!(send, read)?
                .1
                .div_duration_f64(*round_trip / 2);
            note(format_args!(
                "the slowest item takes {ways:.2} ways to the {region}"
            ));
            assert!((1.0..=1.2).contains(&ways), "an item takes {ways} ways");
        }
        Outcome::Ok(())
    });
}

#[test]
fn an_event_crosses_once_for_the_equal_subscriptions_of_a_node() {
    Simulation::new().run(async || {
        let cluster = distant_regions(&["lobby"], &["east", "south"], |node| {
            let name = name_of(&node);
            node.singleton(LOBBY, Room::spec(name).store(STORE.with(Clone::clone)))
        })
        .await?;
        let [east, south, west] = nodes(&cluster);
        let hand_off = async |region: &str| {
            let target = HandOffTarget::Region(region.parse()?);
            Outcome::Ok(
                east.cluster()
                    .hand_off(LOBBY.as_str(), target)
                    .await
                    .map(drop)?,
            )
        };
        hand_off("east").await?;

        // Subscribers that come at different times, with refs of their own, share a stream too.
        let join = async |index: u64| {
            sleep(Duration::from_millis(10 * index)).await;
            subscribe(west, &west.singleton(LOBBY), Position::NOW).await
        };
        let mut subscriptions = try_join_all((0..100).map(join)).await?;
        let before_move = crossings(east, &mut subscriptions).await?;
        hand_off("south").await?;
        let after_move = crossings(south, &mut subscriptions).await?;
        for times in [before_move, after_move] {
            note(format_args!("an event crosses {times:.2} times"));
            assert!(
                (1.0..1.5).contains(&times),
                "an event crosses {times} times"
            );
        }
        Outcome::Ok(())
    });
}

/// Publishes on the room's node, and returns how often the bytes of an event have left a region.
async fn crossings(
    holder: &TestNode,
    subscriptions: &mut [Subscription<Line>],
) -> Result<f64, SimulationError> {
    let (room, before) = (holder.singleton(LOBBY), delayed_bytes());
    let text = "x".repeat(EVENT_BYTES as usize);
    for _ in 0..EVENTS {
        room.say(text.clone()).await?;
        let texts = try_join_all(subscriptions.iter_mut().map(next_text)).await?;
        assert!(texts.iter().all(|it| *it == text));
    }
    Ok(f64::from(u32::try_from(delayed_bytes() - before)?) / f64::from(EVENTS * EVENT_BYTES))
}
