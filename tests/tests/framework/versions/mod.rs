//! Versions of one program that share stored data, or call each other.
//!
//! - `stored`: states and reminders. `calls`, `once`: messages between nodes.
//! - `renames`: `#[was]`, and integers that have become wider.
//! - `check`: the schema check. `meanings`: changes that fit in form, and could misread data.

mod calls;
mod check;
mod meanings;
mod once;
mod renames;
mod stored;

use quorate::durable::MemoryStore;
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};

/// Defines a version of the program, from the parts that differ.
macro_rules! version {
    ($name:ident, { $($fields:tt)* }, { $($variants:tt)* }, ($($argument:ident: $type:ty),*)) => {
        #[allow(dead_code, clippy::needless_update)]
        mod $name {
            use quorate::prelude::*;

            #[message]
            #[derive(Clone, Debug, Default, PartialEq)]
            pub(super) struct Order {
                pub(super) item: String,
                $($fields)*
                pub(super) status: Option<Status>,
            }

            #[message]
            #[derive(Clone, Debug, PartialEq)]
            pub(super) enum Status { $($variants)* }

            pub(super) fn paid(item: &str) -> Order {
                Order { item: item.to_owned(), status: Some(Status::Paid), ..Order::default() }
            }

            #[actor(mailbox = 2)]
            pub(super) struct Desk(#[autosaved] Vec<Order>);

            #[actor(name = "shop::Desk")]
            impl Desk {
                pub(super) fn take(&mut self, order: Order) -> Order {
                    self.0.push(order.clone());
                    order
                }

                pub(super) fn take_from(
                    &mut self,
                    order: Order,
                    _desk: ActorRef<Desk>,
                ) {
                    self.0.push(order);
                }

                pub(super) async fn take_later(&mut self, order: Order, cx: &mut Context<Self>) {
                    cx.remind("later", |me| me.take(order), Duration::from_mins(1)).await.unwrap();
                }

                pub(super) fn orders(&self) -> Vec<Order> {
                    self.0.clone()
                }

                pub(super) fn item_of(&self, order: &Archived<Order>) -> String {
                    order.item.to_string()
                }

                pub(super) fn transfer(&self, $($argument: $type),*) -> String {
                    format!("{:?}", ($($argument,)*))
                }
            }
        }
    };
}

version!(old, {}, { Open, Paid }, (from: u64, to: u64));
version!(
    new,
    { pub(super) coupon: Option<String>, #[ignorable] pub(super) visits: u32, },
    { Refunded(u64), Open, Paid },
    (source: u64, to: u64, note: Option<String>)
);
// All shapes of this version are those of `old`.
version!(swapped, {}, { Open = 1, Paid = 0 }, (to: u64, from: u64));
version!(counted, { pub(super) visits: u32, }, { Open, Paid }, (from: u64, to: u64));
version!(marked, { #[ignorable] pub(super) visits: u32, }, { Open, Paid }, (from: u64, to: u64));

fn with_coupon(item: &str) -> new::Order {
    new::Order {
        coupon: Some("spring".to_owned()),
        ..new::paid(item)
    }
}

/// A node that runs one version of the desk.
struct Server {
    system: System,
    listener: Listener,
}

impl Server {
    async fn start<A: Actor>(spec: ChildSpec<A>, store: &MemoryStore) -> Self {
        let system = System::new("server");
        let spec = spec.reminder_store(store.clone()).name(Name::new("desk"));
        system.spawn(spec).await.unwrap();
        let listener =
            Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("shop"));
        let listener = listener.await.unwrap();
        listener.serve("app", &system).unwrap();
        Self { system, listener }
    }

    /// Returns the ref of another node, which has the version `A`.
    async fn caller<A: Actor>(&self) -> ActorRef<A> {
        let (system, options) = (System::new("client"), ConnectOptions::new("shop", "app"));
        let peer = system
            .connect(self.listener.local_addr(), options)
            .await
            .unwrap();
        peer.lookup(Name::new("desk")).await.unwrap()
    }
}
