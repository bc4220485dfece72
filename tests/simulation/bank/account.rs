//! An account that pays by durable sends, and checks its table against a map in its state.

use std::collections::{BTreeMap, BTreeSet};

use quorate::durable::{ReadError, Table};
use quorate::testing::random_below;
use quorate_regions::prelude::*;

use crate::observer::violate;

static NOTES: Table<u8, Vec<u32>> = Table::new("notes");
/// Has the books while the account has no state.
static RESCUED: Table<u8, Books> = Table::new("rescued");
const NOTE_KEYS: u64 = 48;

#[message]
#[derive(Clone, Default, PartialEq)]
pub(super) struct Books {
    pub(super) cents: i64,
    /// The ids of the payments that this account has made.
    pub(super) paid: BTreeSet<u32>,
    /// The number of messages for each other account.
    pub(super) sent: BTreeMap<u32, u32>,
    pub(super) received: BTreeMap<u32, u32>,
    /// The number that each entry of the table repeats.
    notes: BTreeMap<u8, u32>,
}

#[message]
#[derive(Clone)]
pub(super) struct Transfer {
    /// Also the amount.
    pub(super) id: u32,
    pub(super) from: u32,
    pub(super) to: u32,
    /// Its place among the transfers between these two accounts, which the sender sets.
    pub(super) place: u32,
    /// Lets a few unsent messages need rows.
    pub(super) padding: Vec<u8>,
}

#[actor]
pub(super) struct Account(#[autosaved] Books);

#[actor]
impl Account {
    #[init]
    pub(super) async fn open(
        #[autosaved] saved: Books,
        cx: &mut Context<Self>,
    ) -> Result<Self, ReadError> {
        let rescued = cx
            .get(RESCUED, &0)
            .await?
            .filter(|_| saved == Books::default());
        Ok(Self(rescued.unwrap_or(saved)))
    }

    pub(super) fn pay(
        &mut self,
        to: ActorRef<Account>,
        mut transfer: Transfer,
        cx: &mut Context<Self>,
    ) {
        if !self.0.paid.insert(transfer.id) {
            violate(format!("the payment {} has run twice", transfer.id));
        }
        self.0.cents -= i64::from(transfer.id);
        transfer.place = count(&mut self.0.sent, transfer.to);
        let (put, removed, id) = (any_key(), any_key(), transfer.id);
        self.0.notes.insert(put, id);
        self.0.notes.remove(&removed);
        cx.put(NOTES, &put, &note(id))
            .remove(NOTES, &removed)
            .stage();
        cx.send(to.credit(transfer)).stage();
    }

    /// Refuses now and then, so that later messages of a batch must wait.
    pub(super) fn credit(&mut self, transfer: Transfer) -> Result<(), SaveError> {
        if random_below(40) == 0 {
            return Err(SaveError::Failed("not now".to_owned()));
        }
        let (id, expected) = (transfer.id, count(&mut self.0.received, transfer.from));
        if transfer.place != expected {
            let fault = if transfer.place < expected {
                "arrives twice"
            } else {
                "overtakes another"
            };
            violate(format!("the transfer {id} {fault}"));
        }
        self.0.cents += i64::from(id);
        Ok(())
    }

    /// Forgets the state and the notes, and keeps the books in a new table.
    pub(super) fn clear(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let mut books = std::mem::take(&mut self.0);
        books.notes.clear();
        cx.forget().put(RESCUED, &0, &books).stage();
        Ok(())
    }

    /// Reads an entry, a page and the whole table, and returns the books.
    pub(super) async fn audit(&self, cx: &mut Context<Self>) -> Result<Books, ReadError> {
        let (notes, key) = (&self.0.notes, any_key());
        let entry = |(key, id): (&u8, &u32)| (*key, note(*id));
        let whole = cx.range(NOTES, ..).collect().await?;
        let page = cx.range(NOTES, ..=key).rev().limit(3).collect().await?;
        let agrees = cx.get(NOTES, &key).await? == notes.get(&key).copied().map(note)
            && notes.iter().map(entry).eq(whole)
            && notes.range(..=key).rev().take(3).map(entry).eq(page);
        if !agrees {
            violate(format!("the table of {:?} differs from its map", cx.key()));
        }
        Ok(self.0.clone())
    }

    pub(super) async fn close(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.forget().await
    }
}

fn count(counts: &mut BTreeMap<u32, u32>, other: u32) -> u32 {
    *counts.entry(other).and_modify(|it| *it += 1).or_insert(1)
}

fn any_key() -> u8 {
    random_below(NOTE_KEYS) as u8
}

/// Returns a value of which five need rows.
fn note(id: u32) -> Vec<u32> {
    vec![id; 220]
}
