//! Handlers that lend their context, and handlers that let another actor answer.

use quorate::prelude::*;
use quorate::testing;

/// An actor that lends its context to a helper which waits.
#[actor]
#[derive(Default)]
pub struct Lender;

#[actor]
impl Lender {
    /// Returns whether the context still works after the wait.
    pub async fn lend(&mut self, cx: &mut Context<Self>) -> bool {
        self.wait(cx).await
    }

    async fn wait(&mut self, cx: &Context<Self>) -> bool {
        tokio::task::yield_now().await;
        cx.may_act()
    }
}

#[test]
fn an_async_helper_can_borrow_the_context() {
    testing::run(async {
        let system = System::new("macros");
        let lender = system.spawn(Lender::spec()).await.unwrap();
        assert_eq!(lender.lend().await, Ok(true));
        system.shutdown().await.unwrap();
    });
}

/// A running total.
#[actor(restart = temporary)]
#[derive(Default)]
pub struct Counter {
    total: u64,
}

#[actor]
impl Counter {
    /// Adds `n` and returns the new total.
    pub fn add(&mut self, n: u64) -> u64 {
        self.total += n;
        self.total
    }
}

/// An actor that lets a counter answer its callers.
#[actor]
pub struct Front {
    counter: ActorRef<Counter>,
}

#[actor]
impl Front {
    #[init]
    fn new(counter: ActorRef<Counter>) -> Self {
        Self { counter }
    }

    /// Adds `n` to the total of the counter, which answers.
    pub fn add(&mut self, n: u64, reply: ReplyPort<u64>) {
        self.counter.add(n).forward(reply);
    }
}

#[test]
fn a_forwarded_call_is_answered_by_the_other_actor() {
    testing::run(async {
        let system = System::new("macros");
        let counter = system.spawn(Counter::spec()).await.unwrap();
        let front = system.spawn(Front::spec(counter.clone())).await.unwrap();
        assert_eq!(front.add(2).await, Ok(2));

        front.add(3).cast().unwrap();
        while counter.add(0).await != Ok(5) {
            tokio::task::yield_now().await;
        }

        ActorRef::stop(&counter);
        ActorRef::exited(&counter).await;
        assert_eq!(front.add(1).await, Err(CallError::NoReply));
        system.shutdown().await.unwrap();
    });
}
