//! The room of the manual, which publishes its lines in each way that an actor can save.

use quorate::durable::{ReadError, Table};
use quorate::streams::{Events, Position, Subscription, SubscriptionError};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;

pub(super) static LOBBY: Name<Room> = Name::new("lobby");
pub(super) static ROOMS: Name<Room> = Name::new("rooms");
static LINES: Table<u64, Line> = Table::new("lines");

#[message]
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Line {
    pub(super) text: String,
    /// The epoch of the instance that has published the line.
    pub(super) epoch: u64,
}

#[actor]
pub(super) struct Room {
    node: String,
    #[autosaved]
    count: u64,
}

#[actor]
impl Room {
    #[init]
    fn open(node: String, #[autosaved] count: u64) -> Self {
        Self { node, count }
    }

    pub fn node(&self) -> String {
        self.node.clone()
    }

    /// Returns the number of the line.
    pub fn say(&mut self, text: String, cx: &mut Context<Self>) -> u64 {
        let line = self.next_line(text, cx);
        cx.put(LINES, &self.count, &line).stage();
        self.count
    }

    pub async fn lines(&mut self, after: Position, cx: &mut Context<Self>) -> Events<Line> {
        cx.events(LINES, after, self.count).await
    }

    pub async fn table(&mut self, cx: &mut Context<Self>) -> Result<Vec<(u64, Line)>, ReadError> {
        cx.range(LINES, ..).collect().await
    }

    pub async fn prune(&mut self, number: u64, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remove(LINES, &number).await
    }

    pub async fn clear(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.count = 0;
        cx.forget().await
    }
}

impl Room {
    fn next_line(&mut self, text: String, cx: &Context<Self>) -> Line {
        self.count += 1;
        Line {
            text,
            epoch: cx.epoch().expect("the room has a lease"),
        }
    }
}

/// Registers the room as a singleton and with keys.
pub(super) fn register(node: ClusterBuilder) -> ClusterBuilder {
    let name = super::name_of(&node);
    node.singleton(LOBBY, Room::spec(name.clone()))
        .keyed(ROOMS, move |_| {
            Room::spec(name.clone()).stop_after_idle(super::SECOND)
        })
}

/// Subscribes on a node. The future keeps no handle of the node, so the node can leave.
pub(super) fn subscribe(
    node: &TestNode,
    room: &ActorRef<Room>,
    after: Position,
) -> impl Future<Output = Result<Subscription<Line>, SubscriptionError>> + use<> {
    let (system, room) = (node.cluster().system().clone(), room.clone());
    async move {
        system
            .subscribe(&room, after, |room, after| room.lines(after))
            .await
    }
}

/// Returns the text of the next line, or the error that must come instead within a minute.
pub(super) async fn next_text(lines: &mut Subscription<Line>) -> Result<String, SubscriptionError> {
    let next = tokio::time::timeout(Duration::from_mins(1), lines.next()).await;
    let next = next.expect("the subscription is silent");
    Ok(next
        .expect("the subscription has ended without an error")?
        .1
        .text)
}
