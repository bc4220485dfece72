//! A call with a key does not keep "try again" as its reply, unless its method has had an effect.

use quorate::HandlerError;
use quorate::durable::MemoryStore;
use quorate::prelude::*;
use quorate::testing::{Log, run};

#[actor]
#[derive(Default)]
struct Stock;

#[actor]
impl Stock {
    pub async fn reserve(&self, time: Duration) {
        tokio::time::sleep(time).await;
    }
}

/// The work of a method before its `Err`.
#[message]
#[derive(Clone, Copy, Debug)]
enum Before {
    Nothing,
    RefusedCall,
    CallWithKey,
    Call,
    CallThatTimesOut,
    Cast,
    DelayedCast,
    Task,
    Save,
    ReplyToAnother,
}

#[actor]
struct Till {
    #[autosaved]
    sold: u32,
    stock: ActorRef<Stock>,
    gone: ActorRef<Stock>,
    runs: Log<u32>,
    waiting: Option<ReplyPort<()>>,
}

#[actor]
impl Till {
    #[init]
    fn open(stock: ActorRef<Stock>, gone: ActorRef<Stock>, runs: Log<u32>) -> Self {
        Self {
            sold: 0,
            stock,
            gone,
            runs,
            waiting: None,
        }
    }

    pub async fn sell(
        &mut self,
        before: Before,
        status: u16,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        self.sold += 1;
        self.runs.add(self.sold);
        let reserve = self.stock.reserve(Duration::ZERO);
        match before {
            Before::Nothing => {}
            Before::RefusedCall => drop(self.gone.reserve(Duration::ZERO).await.unwrap_err()),
            Before::CallWithKey => reserve.once("sale").await?,
            Before::Call => reserve.await?,
            Before::CallThatTimesOut => self.stock.reserve(Duration::from_mins(1)).await?,
            Before::Cast => reserve.cast().unwrap(),
            Before::DelayedCast => drop(reserve.after(Duration::from_secs(1))),
            Before::Task => cx.spawn(async {}).unwrap(),
            Before::ReplyToAnother => self.waiting.take().unwrap().send(()),
            Before::Save => cx.save(&self.sold).await?,
        }
        Err(HandlerError::new(status, "not now"))
    }

    pub fn wait(&mut self, reply: ReplyPort<()>) {
        self.waiting = Some(reply);
    }

    pub fn refuse_at_port(&mut self, reply: ReplyPort<Result<(), HandlerError>>) {
        self.runs.add(self.sold);
        reply.send(Err(HandlerError::new(429, "not now")));
    }
}

async fn start() -> (ActorRef<Till>, Log<u32>) {
    let (system, runs) = (System::new("shop"), Log::default());
    let stock = Stock::spec().reminder_store(MemoryStore::default());
    let stock = system.spawn(stock).await.unwrap();
    let gone = System::new("closed");
    let closed = gone.spawn(Stock::spec()).await.unwrap();
    gone.shutdown().await.unwrap();
    let till = Till::spec(stock, closed, runs.clone()).store(MemoryStore::default());
    (system.spawn(till).await.unwrap(), runs)
}

/// Repeats a call once, and returns the field as each run of the method has made it.
fn runs(before: Before, status: u16) -> Vec<u32> {
    run(async {
        let (till, runs) = start().await;
        till.wait()
            .timeout(Duration::from_millis(1))
            .await
            .unwrap_err();
        for _ in 0..2 {
            let reply = till.sell(before, status).once("order").await.unwrap();
            assert_eq!(reply.unwrap_err().status(), status, "{before:?}");
        }
        runs.take()
    })
}

#[test]
fn a_method_that_asks_for_a_retry_runs_again_on_its_saved_state() {
    for before in [Before::Nothing, Before::RefusedCall, Before::CallWithKey] {
        assert_eq!(
            [503, 429].map(|it| runs(before, it)),
            [[1, 1]; 2],
            "{before:?}"
        );
    }
    run(async {
        let (till, runs) = start().await;
        for _ in 0..2 {
            till.refuse_at_port()
                .once("order")
                .await
                .unwrap()
                .unwrap_err();
        }
        assert_eq!(runs.take(), [0, 0]);
    });
}

#[test]
fn any_other_error_stays_final() {
    assert_eq!(
        [400, 409, 500].map(|it| runs(Before::Nothing, it)),
        [[1]; 3]
    );
}

#[test]
fn a_method_that_may_have_had_an_effect_does_not_run_again() {
    use Before::{Call, CallThatTimesOut, Cast, DelayedCast, ReplyToAnother, Save, Task};
    for before in [
        Call,
        CallThatTimesOut,
        Cast,
        DelayedCast,
        Task,
        Save,
        ReplyToAnother,
    ] {
        assert_eq!(runs(before, 503), [1], "{before:?}");
    }
}
