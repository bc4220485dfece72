//! An account whose state says what its table and the other accounts must have.

use std::cell::{Cell, RefCell};

use quorate::durable::{ReadError, Table};
use quorate::host::world::elapsed;
use quorate::testing::random_below;
use quorate_regions::prelude::*;
use serde::Deserialize;

pub(super) const ACCOUNTS: usize = 8;
const NOTE_KEYS: usize = 6;

static NOTES: Table<u8, String> = Table::new("notes");
/// Has the books while the account has no state.
static RESCUED: Table<u8, Books> = Table::new("rescued");

thread_local! {
    /// The books of each save that an account has begun on any node, in the order of their stamps,
    /// each with the time of the world.
    static SAVES: RefCell<Vec<(Books, Duration)>> = RefCell::default();
    /// Whether the accounts refuse some credits.
    pub(super) static REFUSES: Cell<bool> = const { Cell::new(true) };
}

#[message]
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
pub(super) struct Books {
    pub(super) number: u8,
    /// Orders all saves, also those that a crash has lost.
    pub(super) stamp: u32,
    /// The balance of the durable sends.
    pub(super) cents: i32,
    /// The balance of the calls between accounts, whose sum a crash may change.
    pub(super) cash: i32,
    /// The number of messages for each account.
    pub(super) sent: [u32; ACCOUNTS],
    pub(super) received: [u32; ACCOUNTS],
    /// The stamp in each entry of the table.
    pub(super) notes: [Option<u32>; NOTE_KEYS],
}

#[message]
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
pub(super) struct Transfer {
    pub(super) from: u8,
    pub(super) to: u8,
    pub(super) cents: i32,
    /// Its place among the transfers between these two accounts, counted from 1.
    pub(super) place: u32,
    /// Lets a few unsent messages need rows.
    padding: String,
}

/// The stamp of a confirmed save.
pub(super) type Saved = Result<u32, SaveError>;

#[actor]
pub(super) struct Account(#[autosaved] Books);

#[actor]
impl Account {
    #[init]
    pub(super) async fn open(
        number: u8,
        #[autosaved] saved: Books,
        cx: &mut Context<Self>,
    ) -> Result<Self, ReadError> {
        let rescued = cx
            .get(RESCUED, &0)
            .await?
            .filter(|_| saved == Books::default());
        Ok(Self(Books {
            number,
            ..rescued.unwrap_or(saved)
        }))
    }

    pub(super) fn pay(
        &mut self,
        payee: ActorRef<Account>,
        to: u8,
        cx: &mut Context<Self>,
    ) -> Saved {
        let (cents, sent) = (any_amount(), &mut self.0.sent[usize::from(to)]);
        *sent += 1;
        let transfer = Transfer {
            from: self.0.number,
            to,
            cents,
            place: *sent,
            padding: " ".repeat(1_500),
        };
        self.0.cents -= cents;
        let stamp = self.0.stamp_anew();
        cx.send(payee.credit(transfer)).stage();
        Ok(stamp)
    }

    /// Refuses now and then, so that some money is under way even while all actors rest.
    pub(super) fn credit(&mut self, transfer: Transfer) -> Result<(), SaveError> {
        if REFUSES.get() && random_below(8) == 0 {
            return Err(SaveError::Failed("not now".to_owned()));
        }
        self.0.received[usize::from(transfer.from)] += 1;
        self.0.cents += transfer.cents;
        self.0.stamp_anew();
        Ok(())
    }

    /// Saves the debit, works for a while, and then calls the payee.
    pub(super) async fn pay_cash(
        &mut self,
        payee: ActorRef<Account>,
        cx: &mut Context<Self>,
    ) -> Saved {
        let amount = any_amount();
        let stamp = self.add_cash(-amount)?;
        cx.save(&self.0).await?;
        tokio::time::sleep(Duration::from_millis(random_below(200))).await;
        let added = payee.add_cash(amount).await;
        added.map_err(|it| SaveError::Failed(it.to_string()))??;
        Ok(stamp)
    }

    pub(super) fn add_cash(&mut self, amount: i32) -> Saved {
        self.0.cash += amount;
        Ok(self.0.stamp_anew())
    }

    /// Rewrites about half of the notes, and removes a few.
    pub(super) fn write_notes(&mut self, cx: &mut Context<Self>) -> Saved {
        for (key, note) in (0..).zip(&mut self.0.notes) {
            match random_below(6) {
                0 => {
                    *note = None;
                    cx.remove(NOTES, &key).stage();
                }
                1..4 => {
                    *note = Some(self.0.stamp);
                    // Two notes of this length need rows.
                    cx.put(NOTES, &key, &format!("{:2100}", self.0.stamp))
                        .stage();
                }
                _ => {}
            }
        }
        Ok(self.0.stamp_anew())
    }

    /// Forgets the state and the notes, and keeps the books in a new table.
    pub(super) fn clear(&mut self, cx: &mut Context<Self>) -> Saved {
        let mut books = std::mem::take(&mut self.0);
        books.notes.fill(None);
        let stamp = books.stamp_anew();
        cx.forget().put(RESCUED, &0, &books).stage();
        Ok(stamp)
    }

    pub(super) fn books(&self) -> Books {
        self.0.clone()
    }
}

impl Books {
    /// Returns whether an account has tried to save exactly these books.
    pub(super) fn were_saved(&self) -> bool {
        SAVES.with_borrow(|saves| {
            saves
                .get(self.stamp as usize)
                .is_some_and(|it| it.0 == *self)
        })
    }

    /// Returns the time of the world at which the save of these books has begun.
    pub(super) fn began(&self) -> Duration {
        SAVES.with_borrow(|saves| saves[self.stamp as usize].1)
    }

    fn stamp_anew(&mut self) -> u32 {
        SAVES.with_borrow_mut(|saves| {
            self.stamp = saves.len() as u32;
            saves.push((self.clone(), elapsed()));
        });
        self.stamp
    }
}

/// The range is wide, so that two errors in a sum seldom cancel each other.
fn any_amount() -> i32 {
    1 + random_below(10_000) as i32
}
