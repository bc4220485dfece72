//! An effect runs after its save until it has an answer, and that answer changes the state once.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate::durable::{
    Effect, EffectAttempt, EffectError, FileStore, GaveUp, MemoryStore, StateStore,
};
use quorate::prelude::*;
use quorate::testing::Log;
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

static PAY: Effect<u32, u32> = Effect::new("pay").timeout(Duration::from_secs(3));
static HASTY: Effect<u32, u32> = Effect::new("hasty").give_up_after(Duration::from_secs(10));
static FEW: Effect<u32, u32> = Effect::new("few").concurrency(3);

type Answer = Result<u32, GaveUp>;

#[message]
#[derive(Clone, Copy)]
enum Kind {
    Pay,
    Hasty,
    Few,
}

#[actor]
struct Till {
    #[autosaved]
    answers: Vec<Answer>,
    /// Each entry lets one run of `paid` fail: true before its save, and false after it.
    failures: Log<bool>,
}

#[actor]
impl Till {
    #[init]
    fn open(failures: Log<bool>, #[autosaved] answers: Vec<Answer>) -> Self {
        Self { answers, failures }
    }

    pub fn buy(&mut self, kind: Kind, n: u32, cx: &mut Context<Self>) {
        let effect = [PAY, HASTY, FEW][kind as usize].with(n);
        cx.run(effect.then(Self::paid)).stage();
    }

    pub async fn buy_with_key(
        &mut self,
        key: String,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.run(PAY.with(1).key(key)).await
    }

    pub async fn buy_privately(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.run(PAY.with(1).then(Self::note)).await
    }

    fn note(&mut self, answer: Answer) {
        self.answers.push(answer);
    }

    pub fn paid(&mut self, answer: Answer) -> Result<(), SaveError> {
        self.note(answer);
        let mut failures = self.failures.take().into_iter();
        let failure = failures.next();
        failures.for_each(|it| self.failures.add(it));
        failure.map_or(Ok(()), |_| Err(SaveError::Failed("on purpose".to_owned())))
    }

    pub async fn clear(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.answers.clear();
        cx.forget().await
    }

    pub fn answers(&self) -> Vec<Answer> {
        self.answers.clone()
    }
}

struct Shop {
    system: System,
    store: MemoryStore,
    till: ActorRef<Till>,
    attempts: Log<(Instant, EffectAttempt)>,
    failures: Log<bool>,
}

impl Shop {
    /// Starts a till whose effects call `provider` with their input and the number of the attempt.
    async fn open<Work>(
        provider: impl FnOnce(u32, usize) -> Work + Copy + Send + Sync + 'static,
    ) -> Self
    where
        Work: Future<Output = Result<u32, EffectError>> + Send + 'static,
    {
        let (system, attempts) = (System::new("shop"), Log::default());
        for kind in [PAY, HASTY, FEW] {
            let attempts = attempts.clone();
            system.effect(kind, async move |attempt, input| {
                attempts.add((Instant::now(), attempt));
                provider(input, attempts.all().len()).await
            });
        }
        let (store, failures) = (MemoryStore::default(), Log::default());
        let spec = Till::spec(failures.clone()).store(store.clone());
        let till = system.spawn(spec).await.unwrap();
        Self {
            system,
            store,
            till,
            attempts,
            failures,
        }
    }

    async fn buy(&self, kind: Kind, n: u32) {
        assert_eq!(self.till.buy(kind, n).await, Ok(()));
    }

    async fn restart(&mut self) {
        assert!(self.system.terminate(&self.till).await);
        let spec = Till::spec(self.failures.clone()).store(self.store.clone());
        self.till = self.system.spawn(spec).await.unwrap();
    }

    async fn answers_after(&self, seconds: u32) -> Vec<Answer> {
        sleep(SECOND * seconds).await;
        self.till.answers().await.unwrap()
    }

    async fn gave_up_after(&self, seconds: u32) -> GaveUp {
        let [answer] = self.answers_after(seconds).await.try_into().unwrap();
        answer.unwrap_err()
    }

    fn keys(&self) -> BTreeSet<String> {
        let attempts = self.attempts.all().into_iter();
        attempts.map(|(_, it)| it.key().to_owned()).collect()
    }
}

async fn slowly(n: u32, _: usize) -> Result<u32, EffectError> {
    sleep(2 * SECOND).await;
    Ok(n)
}

#[tokio::test(start_paused = true)]
async fn errors_timeouts_and_panics_are_retried_with_one_key_and_growing_pauses() {
    let shop = Shop::open(async |n, attempt| match attempt {
        1 => std::future::pending().await,
        2 => panic!("on purpose"),
        ..20 => Ok("x".parse()?),
        _ => Ok(n),
    });
    let shop = shop.await;
    shop.buy(Kind::Pay, 7).await;
    assert_eq!(shop.answers_after(1_200).await, [Ok(7)]);
    assert_eq!(shop.keys().len(), 1);
    let attempts = shop.attempts.all();
    let pauses: Vec<_> = attempts.windows(2).map(|it| it[1].0 - it[0].0).collect();
    assert!(
        pauses[2] < 4 * SECOND && pauses.iter().all(|it| *it <= 60 * SECOND),
        "{pauses:?}"
    );
    assert!(
        pauses[17] >= 40 * SECOND && pauses[17] != pauses[18],
        "{pauses:?}"
    );
    let (last, age) = (attempts[19].0 - attempts[0].0, attempts[19].1.age());
    assert!(last.abs_diff(age) < SECOND / 100, "{last:?}, {age:?}");
}

#[tokio::test(start_paused = true)]
async fn each_effect_has_a_uuid_unless_its_actor_chooses_a_key() {
    let shop = Shop::open(slowly).await;
    shop.buy(Kind::Pay, 1).await;
    shop.buy(Kind::Pay, 1).await;
    assert_eq!(shop.till.buy_with_key("order-1".into()).await, Ok(Ok(())));
    assert_eq!(shop.answers_after(3).await.len(), 2);
    let keys = shop.keys().into_iter().collect::<Vec<_>>();
    assert_eq!(keys[2], "order-1");
    for key in &keys[..2] {
        let lengths: Vec<_> = key.split('-').map(str::len).collect();
        assert_eq!((&lengths[..], &key[14..15]), (&[8, 4, 4, 4, 12][..], "4"));
    }
}

#[tokio::test(start_paused = true)]
async fn giving_up_says_whether_any_attempt_may_have_had_its_effect() {
    for (first, may_have_happened) in [(0, false), (1, true)] {
        let shop = Shop::open(async |first, attempt| match (first, attempt) {
            (0, 1) => Err(EffectError::transient("no connection").without_effect()),
            (_, 1) => Err(EffectError::transient("no reply")),
            _ => Err(EffectError::permanent("declined").without_effect()),
        });
        let shop = shop.await;
        shop.buy(Kind::Pay, first).await;
        let gave_up = shop.gave_up_after(5).await;
        let key = shop.keys().pop_first().unwrap();
        assert_eq!(gave_up, GaveUp::new(key, "declined", may_have_happened));
    }
}

#[tokio::test(start_paused = true)]
async fn an_effect_is_given_up_at_its_age_and_is_in_doubt_after_a_load() {
    let away = async |_, _| Err(EffectError::transient("away").without_effect());
    let mut shop = Shop::open(away).await;
    shop.buy(Kind::Hasty, 1).await;
    assert_eq!(shop.answers_after(9).await, []);
    shop.restart().await;
    assert!(shop.gave_up_after(10).await.may_have_happened());
}

#[tokio::test(start_paused = true)]
async fn a_failure_of_the_method_repeats_only_the_method_and_the_answer_counts_once() {
    let mut shop = Shop::open(slowly).await;
    for fails_early in [true, true, false] {
        shop.failures.add(fails_early);
    }
    shop.buy(Kind::Pay, 7).await;
    assert_eq!(shop.answers_after(3).await, []);
    // This function would give another answer, if the first one were not saved.
    shop.system.effect(PAY, async |_, _| Ok(8));
    shop.restart().await;
    assert_eq!(shop.answers_after(600).await, [Ok(7)]);
    assert_eq!(
        (shop.attempts.all().len(), shop.failures.all().len()),
        (1, 0)
    );
}

#[tokio::test(start_paused = true)]
async fn restarts_of_the_actor_neither_cut_an_attempt_short_nor_repeat_it() {
    let mut shop = Shop::open(slowly).await;
    shop.buy(Kind::Pay, 7).await;
    for _ in 0..10 {
        sleep(SECOND / 3).await;
        shop.restart().await;
    }
    assert_eq!(shop.answers_after(5).await, [Ok(7)]);
    assert_eq!(shop.attempts.all().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_forgotten_actor_keeps_its_effects_and_gets_only_the_answers_of_later_ones() {
    let shop = Shop::open(slowly).await;
    shop.buy(Kind::Pay, 1).await;
    assert_eq!(shop.till.clear().await, Ok(Ok(())));
    shop.buy(Kind::Pay, 2).await;
    assert_eq!(shop.answers_after(5).await, [Ok(2)]);
    shop.buy(Kind::Pay, 3).await;
    assert_eq!(shop.till.clear().await, Ok(Ok(())));
    assert_eq!(shop.answers_after(5).await, []);
    assert_eq!(shop.keys().len(), 3);
    assert_eq!(shop.store.load().await, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn a_node_bounds_the_attempts_of_one_kind_and_other_kinds_go_on() {
    let shop = Shop::open(slowly).await;
    for n in 0..9 {
        shop.buy(Kind::Few, n).await;
    }
    shop.buy(Kind::Pay, 9).await;
    for expected in [4, 7, 10] {
        sleep(SECOND / 100).await;
        assert_eq!(shop.answers_after(2).await.len(), expected);
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: .ci/run amounts"]
async fn more_answers_than_a_record_holds_wait_for_a_failing_method_and_come_once() {
    let shop = Shop::open(async |n, _| Ok(n)).await;
    (0..600).for_each(|_| shop.failures.add(true));
    for n in 0..1_500 {
        shop.buy(Kind::Pay, n).await;
    }
    let answers = shop.answers_after(7_200).await.into_iter();
    let mut answers: Vec<_> = answers.map(Result::unwrap).collect();
    answers.sort_unstable();
    assert_eq!(answers, (0..1_500).collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn an_effect_that_could_never_run_or_answer_fails_its_save() {
    let shop = Shop::open(slowly).await;
    let refusal = |saved: Result<Result<(), SaveError>, _>| saved.unwrap().unwrap_err().to_string();
    assert!(refusal(shop.till.buy_privately().await).contains("Till::note` is no message"));
    assert!(refusal(shop.till.buy_with_key(String::new()).await).contains("1 to 255 bytes"));
    shop.system
        .effect(Effect::<u64>::new("pay"), async |_, _| Ok(()));
    let refusal = |bought: Result<(), CallError>| bought.unwrap_err().to_string();
    assert!(refusal(shop.till.buy(Kind::Pay, 1).await).contains("has other types"));
    let spec = Till::spec(Log::default()).store(shop.store.clone());
    let till = System::new("other").spawn(spec).await.unwrap();
    assert!(refusal(till.buy(Kind::Pay, 1).await).contains("has no function"));
    assert_eq!(shop.store.load().await, Ok(None));
}

#[tokio::test]
async fn an_effect_in_a_file_runs_with_its_key_in_the_next_process() {
    let dir = tempfile::tempdir().unwrap();
    let (keys, mut begun) = tokio::sync::mpsc::channel(2);
    let start = async |hangs: bool| {
        let (system, keys) = (System::new("shop"), keys.clone());
        system.effect(PAY, async move |attempt, n| {
            keys.send(attempt.key().to_owned()).await?;
            if hangs {
                std::future::pending().await
            } else {
                Ok(n)
            }
        });
        let store = FileStore::new(dir.path().join("till"));
        let till = system.spawn(Till::spec(Log::default()).store(store)).await;
        (system, till.unwrap())
    };
    let (system, till) = start(true).await;
    assert_eq!(till.buy(Kind::Pay, 7).await, Ok(()));
    let key = begun.recv().await;
    system.shutdown().await.unwrap();
    drop((system, till));
    let (_system, till) = start(false).await;
    assert_eq!(begun.recv().await, key);
    while till.answers().await != Ok(vec![Ok(7)]) {
        tokio::task::yield_now().await;
    }
}
