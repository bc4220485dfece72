//! The actor of these tests. Its state lists its lines, so it notices a table of another moment.

use std::collections::BTreeMap;

use quorate::durable::{Effect, ReadError, Table};
use quorate_regions::prelude::*;
use tests::three_regions::until;

pub(super) static TILL: Name<Cart> = Name::new("till");
pub(super) static CARTS: Name<Cart> = Name::new("carts");
pub(super) static JOBS: Name<ClusterSupervisor<Cart, u32>> = Name::new("jobs");
static LINES: Table<u32, String> = Table::new("lines");
pub(super) static SHIP: Effect<u32> = Effect::new("ship").in_order();

pub(super) const HOUR: Duration = Duration::from_hours(1);
/// A cart with this item cannot start.
pub(super) const POISON: u32 = 666;

#[message]
#[derive(Default)]
struct Contents {
    items: Vec<u32>,
    writes: u32,
    /// The number of the last write of each line.
    lines: BTreeMap<u32, u32>,
    is_closed: bool,
}

#[actor]
pub(super) struct Cart {
    #[autosaved]
    saved: Contents,
    argument: u32,
}

#[actor(name = "tests::Cart")]
impl Cart {
    #[init]
    fn open(argument: u32, #[autosaved] saved: Contents) -> Result<Self, String> {
        if saved.items.contains(&POISON) {
            return Err("it is poisoned".to_owned());
        }
        Ok(Self { saved, argument })
    }

    pub fn items(&self) -> Vec<u32> {
        self.saved.items.clone()
    }

    pub fn argument(&self) -> u32 {
        self.argument
    }

    #[allow(clippy::unused_self, reason = "a handler needs it")]
    pub fn epoch(&mut self, cx: &mut Context<Self>) -> u64 {
        cx.epoch().unwrap()
    }

    /// Returns the new number of items.
    pub fn add(&mut self, item: u32) -> Result<u32, String> {
        if self.saved.is_closed {
            return Err("it is closed".to_owned());
        }
        self.saved.items.push(item);
        Ok(self.saved.items.len() as u32)
    }

    /// A closed cart refuses items, so durable messages to it stay unsent.
    pub fn set_closed(&mut self, is_closed: bool) {
        self.saved.is_closed = is_closed;
    }

    pub async fn give(&mut self, to: ActorRef<Cart>, item: u32, cx: &mut Context<Self>) {
        cx.send(to.add(item)).await.unwrap();
    }

    /// Runs an effect whose answer no method takes.
    pub async fn ship(&mut self, item: u32, cx: &mut Context<Self>) {
        cx.run(SHIP.with(item)).await.unwrap();
    }

    /// Adds an item here, and after a delay to another cart too.
    pub async fn share(
        &mut self,
        to: ActorRef<Cart>,
        item: u32,
        delay: Duration,
        cx: &mut Context<Self>,
    ) {
        self.add(item).unwrap();
        cx.save(&self.saved).await.unwrap();
        tokio::time::sleep(delay).await;
        to.add(item).await.unwrap().unwrap();
    }

    /// Shares an item, and has the other cart share the next one with this cart, for ever.
    pub async fn rally(
        &mut self,
        me: ActorRef<Cart>,
        other: ActorRef<Cart>,
        cx: &mut Context<Self>,
    ) {
        self.share(other.clone(), 1, Duration::from_millis(50), cx)
            .await;
        other.rally(other.clone(), me).cast().unwrap();
    }

    /// Keeps the actor busy, and saves nothing.
    pub async fn nap(&mut self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// Sets a reminder that adds an item, and has a name such as `add-7`.
    pub async fn plan(&mut self, item: u32, after: Duration, cx: &mut Context<Self>) {
        cx.remind(&format!("add-{item}"), |me| me.add(item), after)
            .await
            .unwrap();
    }

    /// Sets reminders for two hours ago, half an hour ago and an hour from now. It never returns,
    /// so none of them runs.
    pub async fn fall_behind(&mut self, cx: &mut Context<Self>) {
        let now = cx.now();
        for (item, due) in (1..).zip([now - 2 * HOUR, now - HOUR / 2, now + HOUR]) {
            cx.remind_at(&format!("add-{item}"), |me| me.add(item), due)
                .stage();
        }
        cx.save(&self.saved).await.unwrap();
        std::future::pending::<()>().await;
    }

    /// Saves lines whose text is the number of this write. The width 0 removes them.
    pub async fn write(
        &mut self,
        lines: Vec<u32>,
        width: u16,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.saved.writes += 1;
        for line in &lines {
            match width {
                0 => self.saved.lines.remove(line),
                _ => self.saved.lines.insert(*line, self.saved.writes),
            };
        }
        let text = self.saved.writes.to_string() + &" ".repeat(width.into());
        let saving = lines
            .iter()
            .fold(cx.save(&self.saved), |saving, line| match width {
                0 => saving.remove(LINES, line),
                _ => saving.put(LINES, line, &text),
            });
        saving.await
    }

    /// Returns the last write of each line, as the table and as the state have it.
    pub async fn lines(
        &mut self,
        cx: &mut Context<Self>,
    ) -> Result<[BTreeMap<u32, u32>; 2], ReadError> {
        let (mut range, mut found) = (cx.range(LINES, ..), BTreeMap::new());
        while let Some((line, text)) = range.next().await? {
            found.insert(line, text.split_once(' ').unwrap().0.parse().unwrap());
        }
        Ok([found, self.saved.lines.clone()])
    }

    pub async fn clear(&mut self, cx: &mut Context<Self>) {
        self.saved = Contents::default();
        cx.forget().await.unwrap();
    }
}

pub(super) fn only_till(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(TILL, Cart::spec(0))
}

pub(super) fn only_carts(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(CARTS, |key| match key {
        "brief" => Cart::spec(0).forget_after(10 * HOUR),
        _ => Cart::spec(0),
    })
}

pub(super) fn till_and_carts(node: ClusterBuilder) -> ClusterBuilder {
    only_carts(only_till(node))
}

pub(super) fn all_kinds(node: ClusterBuilder) -> ClusterBuilder {
    till_and_carts(node).supervisor(JOBS, |_, argument| Cart::spec(argument))
}

pub(super) async fn add(cart: &ActorRef<Cart>, item: u32) {
    cart.add(item).await.unwrap().unwrap();
}

pub(super) async fn items(cart: &ActorRef<Cart>) -> Vec<u32> {
    until("the items", async || cart.items().await.ok()).await
}

/// Waits until a cart has as many items as expected, and compares them.
pub(super) async fn until_items(cart: &ActorRef<Cart>, expected: &[u32]) {
    let enough = async || Some(items(cart).await).filter(|it| it.len() >= expected.len());
    assert_eq!(until("further items", enough).await, expected);
}

/// Writes the lines from 0 on.
pub(super) async fn write(cart: &ActorRef<Cart>, count: u32, width: u16) {
    for lines in (0..count)
        .collect::<Vec<_>>()
        .chunks(100_000 / (100 + usize::from(width)))
    {
        until("a save", async || {
            cart.write(lines.to_vec(), width).await.ok()?.ok()
        })
        .await;
    }
}

/// Returns the last write of each line, and asserts that the table fits the state.
pub(super) async fn lines(cart: &ActorRef<Cart>) -> BTreeMap<u32, u32> {
    let [table, state] = until("the lines", async || cart.lines().await.ok()?.ok()).await;
    assert_eq!(table, state);
    table
}
