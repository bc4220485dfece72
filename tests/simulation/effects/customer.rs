//! The actor that pays for its purchases, and reports each to a feed. Its methods may misbehave.

use std::collections::BTreeMap;
use std::time::SystemTime;

use quorate::durable::{GaveUp, ReadError, Table};
use quorate::testing::random_below;
use quorate_regions::prelude::*;

use super::outside::{FAILS_ANSWERS, MISBEHAVES, purchase_of};
use super::{FEED, PAY};
use crate::observer::violate;

const KEPT: Duration = Duration::from_secs(20);
/// The most by which two nodes, or the beginning and the end of a save, differ about the time.
const MARGIN: Duration = Duration::from_secs(10);

/// The purchases of the last moments.
static RECENT: Table<u32, ()> = Table::new("recent").keep_for(KEPT);

#[message]
#[derive(Clone, Copy, Debug)]
pub(super) struct Purchase {
    pub(super) id: u32,
    pub(super) customer: u32,
}

#[message]
#[derive(Clone, Debug, Default)]
pub(super) struct Books {
    /// The purchases since the last `forget`, in their order.
    pub(super) bought: Vec<u32>,
    bought_at: BTreeMap<u32, SystemTime>,
    pub(super) answers: BTreeMap<u32, Result<u32, GaveUp>>,
}

#[actor]
#[derive(Default)]
pub(super) struct Customer {
    #[autosaved]
    books: Books,
}

#[actor]
impl Customer {
    pub(super) fn buy(&mut self, it: Purchase, cx: &mut Context<Self>) {
        self.books.bought.push(it.id);
        self.books.bought_at.insert(it.id, cx.now());
        cx.run(FEED.with(it)).put(RECENT, &it.id, &()).stage();
        cx.run(PAY.with(it).then(Self::paid)).stage();
    }

    pub(super) fn paid(
        &mut self,
        answer: Result<u32, GaveUp>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        let id = answer.clone().unwrap_or_else(|it| purchase_of(it.key()));
        if !self.books.bought.contains(&id) {
            violate(format!(
                "the answer for {id} has come to a state without it"
            ));
        }
        if self.books.answers.insert(id, answer).is_some() {
            violate(format!("the answer for {id} counts twice"));
        }
        misbehave(cx)
    }

    /// Checks that no purchase has expired early or late.
    pub(super) async fn check_recent(&self, cx: &mut Context<Self>) -> Result<(), ReadError> {
        let before = cx.now();
        let recent = cx.range(RECENT, ..).collect().await?;
        for (id, time) in &self.books.bought_at {
            if recent.contains(&(*id, ())) && *time + KEPT + MARGIN < before {
                violate(format!("the purchase {id} is read after its time"));
            } else if !recent.contains(&(*id, ())) && *time + KEPT > cx.now() + MARGIN {
                violate(format!("the purchase {id} has expired early"));
            }
        }
        Ok(())
    }

    pub(super) async fn clear(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.books = Books::default();
        cx.forget().await
    }

    pub(super) fn leave(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }

    pub(super) fn books(&self) -> Books {
        self.books.clone()
    }
}

fn misbehave(cx: &mut Context<Customer>) -> Result<(), SaveError> {
    let failed = Err(SaveError::Failed("on purpose".to_owned()));
    match random_below(30) {
        _ if FAILS_ANSWERS.get() => failed,
        0 | 1 if MISBEHAVES.get() => failed,
        2 if MISBEHAVES.get() => {
            cx.fail("on purpose");
            failed
        }
        _ => Ok(()),
    }
}

/// Returns whether the output of `quorate state` has a recent purchase, or the reminder for one.
pub(super) fn has_recent(state: &str) -> bool {
    let entries = state.split_once("table \"recent\":").map_or("", |it| it.1);
    state.contains("quorate.expiry") || entries.starts_with("\n  ")
}
