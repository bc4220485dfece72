//! A field whose type is not a message is one error, also when actors use the message.

use quorate::prelude::*;

pub struct Line {
    pub article: u64,
}

#[message]
pub struct Order {
    pub at: std::time::Instant,
    pub took: Duration,
}

#[message]
pub struct Cart {
    pub id: u64,
    pub lines: Vec<Line>,
}

#[message]
pub struct Carts {
    pub by_customer: std::collections::HashMap<String, Line>,
}

#[message]
pub enum Event {
    Ordered(Order),
    Opened { file: std::fs::FileType },
}

#[actor]
#[derive(Default)]
pub struct Shop;

#[actor]
impl Shop {
    pub fn put(&mut self, order: Order, cart: Cart) -> Vec<Event> {
        drop((order, cart));
        Vec::new()
    }
}

fn main() {}
