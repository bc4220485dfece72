//! The actor that pays for its purchases, and reports each to a feed. Its methods may misbehave.

use std::collections::BTreeMap;

use quorate::GaveUp;
use quorate::testing::random_below;
use quorate_regions::prelude::*;

use super::outside::{MISBEHAVES, purchase_of};
use super::{FEED, PAY};
use crate::observer::violate;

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
    pub(super) answers: BTreeMap<u32, Result<u32, GaveUp>>,
}

#[actor]
#[derive(Default)]
pub(super) struct Customer {
    #[saved]
    books: Books,
}

#[actor]
impl Customer {
    pub(super) async fn buy(
        &mut self,
        it: Purchase,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.books.bought.push(it.id);
        let saving = cx.save_with_reply(&self.books).run(FEED.with(it));
        saving.run(PAY.with(it).then(Self::paid)).await
    }

    #[pipelined]
    pub(super) async fn buy_pipelined(
        &mut self,
        it: Purchase,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.books.bought.push(it.id);
        let saving = cx.save(&self.books).run(FEED.with(it));
        saving.run(PAY.with(it).then(Self::paid_pipelined)).await
    }

    pub(super) async fn paid(
        &mut self,
        answer: Result<u32, GaveUp>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.book(answer, cx).await
    }

    #[pipelined]
    pub(super) async fn paid_pipelined(
        &mut self,
        answer: Result<u32, GaveUp>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.book(answer, cx).await
    }

    async fn book(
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
        misbehave(cx)?;
        cx.save(&self.books).await?;
        misbehave(cx)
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
        0 | 1 if MISBEHAVES.get() => failed,
        2 if MISBEHAVES.get() => {
            cx.fail("on purpose");
            failed
        }
        _ => Ok(()),
    }
}
