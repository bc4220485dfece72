//! The actor that the floods call. It counts its calls where the test sees them.

use std::cell::{Cell, RefCell};

use quorate::testing::compute;
use quorate_regions::prelude::*;
use tokio::time::sleep;

use super::SLOW;

pub(super) static COUNTERS: Name<Counter> = Name::new("counters");
pub(super) static HOT: Name<Counter> = Name::new("hot");
pub(super) static BYSTANDER: Name<Counter> = Name::new("bystander");

thread_local! {
    /// The number of times that `work` has begun, on all nodes.
    pub(super) static WORKED: Cell<u32> = const { Cell::new(0) };
    /// The arguments of `note`, in the order of their handling.
    pub(super) static NOTED: RefCell<Vec<u32>> = const { RefCell::new(Vec::new()) };
}

/// The resource that a call needs most of.
#[message]
#[derive(Clone, Copy)]
pub(super) enum Cost {
    Processor,
    /// The actor's own time, in which other actors run.
    Mailbox,
    Store,
}

#[actor]
pub(super) struct Counter(#[autosaved] u32);

#[actor]
impl Counter {
    pub(super) async fn work(
        &mut self,
        cost: Cost,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        WORKED.set(WORKED.get() + 1);
        match cost {
            Cost::Processor => compute(SLOW),
            Cost::Mailbox => sleep(SLOW).await,
            Cost::Store => {
                self.0 += 1;
                cx.save(&self.0).await?;
            }
        }
        Ok(())
    }

    pub(super) fn note(&self, number: u32) {
        NOTED.with_borrow_mut(|it| it.push(number));
    }

    /// Lets `to` note three numbers: by a call, by a durable message, and by a reminder of its own.
    pub(super) async fn pass_on(
        &self,
        number: u32,
        to: [ActorRef<Counter>; 2],
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        to[0].remind(number).timeout(20 * super::SECOND).await??;
        Ok(cx.send(to[1].note(number + 1)).await?)
    }

    pub(super) async fn remind(
        &mut self,
        number: u32,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        self.note(number);
        (cx.remind("later", |me| me.note(number + 2), super::SECOND)).await
    }

    pub(super) fn ping(&self) {}
}
