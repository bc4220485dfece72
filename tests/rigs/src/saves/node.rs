//! One node, with its carts. In a flood, it also has the callers.

use std::cell::Cell;
use std::path::Path;
use std::time::Instant;

use quorate_regions::keyed::Index;
use quorate_regions::prelude::*;

use super::cluster::PATIENCE;
use super::reads::{BOOKS, Book};
use super::{archive, flood, workflows};
use crate::Outcome;
use crate::testbed::process::die_with_the_parent;
use crate::testbed::protocol::Output;
use crate::testbed::stdio::{Orders, open_stdout};

pub(super) static CARTS: Name<Cart> = Name::new("carts");
/// The number with which the contents begin.
pub(super) static BY_NUMBER: Index<u64> = Index::new("by-number");
/// A singleton that nobody floods.
pub(super) static BYSTANDER: Name<Cart> = Name::new("bystander");

#[actor]
pub(super) struct Cart {
    #[autosaved]
    contents: Vec<u8>,
    calls: Cell<u64>,
}

#[actor]
impl Cart {
    #[init]
    fn open(#[autosaved] saved: Vec<u8>) -> Self {
        Self {
            contents: saved,
            calls: Cell::new(0),
        }
    }

    /// Computes for this time, as a hash of a password does, and saves the contents.
    pub(super) fn put(&mut self, contents: Vec<u8>, time: Duration) {
        let began = Instant::now();
        while began.elapsed() < time {
            std::hint::spin_loop();
        }
        self.contents = contents;
    }

    /// Returns the number of such calls since the start of this actor. With `&mut self`, the first
    /// call would give the key a record.
    pub(super) fn count(&self) -> u64 {
        self.calls.update(|it| it + 1);
        self.calls.get()
    }
}

/// Runs a node until the driver ends.
pub(super) async fn run(file: &Path, program: &str) -> Outcome {
    die_with_the_parent()?;
    let mut builder = Cluster::builder(Config::load(file)?).keyed(CARTS, |_| Cart::spec());
    if program == "workflows" {
        builder = workflows::register(builder);
    } else if program == "wallets" {
        builder = archive::register(builder);
    } else if program == "tables" {
        builder = builder.keyed(BOOKS, |_| Book::spec());
    } else if program == "indexed" {
        builder = builder.index(CARTS, BY_NUMBER, |contents: &Vec<u8>| {
            Some((u64::from_be_bytes(*contents.first_chunk()?), ()))
        });
    }
    let cluster = builder.singleton(BYSTANDER, Cart::spec()).join().await?;
    if program == "saving" {
        let (cart, contents) = (
            cluster.keyed(CARTS).get("first"),
            std::process::id().to_be_bytes(),
        );
        cart.put(contents.into(), Duration::ZERO)
            .timeout(PATIENCE)
            .await?;
    }
    let ((reports, _writing), mut orders) = (open_stdout(), Orders::open());
    reports.send(Output::Ready).await?;
    while let Some((id, order)) = orders.next().await {
        let tally = flood::carry_out(order, &cluster).await;
        reports.send(Output::Report(tally)).await?;
        reports.send(Output::Done(id)).await?;
    }
    Ok(cluster.leave().await?)
}
