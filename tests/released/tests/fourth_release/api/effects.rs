//! Effects, their attempts, their errors and their answers.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::ops::Deref;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::Duration;

use quorate::message::Storable;
use quorate::{
    Actor, AnswerMethod, Context, Effect, EffectAttempt, EffectError, EffectRun, Encodable, GaveUp,
    MemoryStore, Message, Saving, System,
};
use quorate_regions::ClusterBuilder;
use released::{any, implements};

use crate::common::becomes;
use crate::stored::shops::{Outside, Shop, local_system};

const _: Effect<u64> = Effect::<u64, ()>::new("pay")
    .concurrency(4_usize)
    .give_up_after(Duration::from_secs(60))
    .in_order()
    .timeout(Duration::from_secs(1));

#[tokio::test(start_paused = true)]
async fn effects_are_answered_and_a_range_of_the_answers_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let outside = Outside::new(dir.path(), Duration::ZERO);
    let system = local_system(&outside);
    let spec = Shop::spec(outside.clone()).store(MemoryStore::default());
    let shop = system.spawn(spec).await.unwrap();
    let report = async || shop.report().await.unwrap().unwrap();
    for number in 1..=3 {
        assert_eq!(shop.sell("ann".into(), number).await, Ok(Ok(number)));
    }
    assert_eq!(report().await.offers, [1, 2, 3]);
    becomes(true, async || Some(outside.is_settled(&report().await, 3))).await;

    let last = report().await.answers.pop().unwrap();
    assert_eq!(shop.prune(3).await, Ok(Ok(())));
    let keys = Vec::from_iter(report().await.answers.into_iter().map(|it| it.key));
    assert_eq!(keys, [last.key]);
}

#[test]
fn a_test_can_make_up_an_effect_that_was_given_up() {
    let gave_up: GaveUp = GaveUp::new("key", 404, true);
    assert_eq!((gave_up.key(), gave_up.reason()), ("key", "404"));
    assert!(gave_up.may_have_happened());
}

fn answer_method<A: Actor, O, This: Deref<Target = A>, Cx: Deref<Target = Context<A>>, Reply>() {
    fn takes<A, O, Form>(_: impl AnswerMethod<A, O, Form>) {}
    takes::<A, O, (This, Reply)>(any::<fn(This, Result<O, GaveUp>) -> Reply>());
    takes::<A, O, (This, Cx, Reply)>(any::<fn(This, Result<O, GaveUp>, Cx) -> Reply>());
}

fn effect<A: Actor, I: Storable, O: Message, X, Y>() {
    implements!(Effect<X, Y>: Clone + Copy + Debug);
    implements!(Effect<X, Y>: RefUnwindSafe + Send + Sync + Unpin + UnwindSafe);
    let _: EffectRun<A, O> = any::<Effect<I, O>>().with::<A>(any::<I>());
}

fn effect_attempt(attempt: &EffectAttempt) {
    implements!(EffectAttempt: Clone + Debug + RefUnwindSafe + Send + Sync + Unpin + UnwindSafe);
    let _: Duration = attempt.age();
    let _: &str = attempt.key();
    let _: u64 = attempt.number();
}

fn effect_error<D: Display, E: Into<Box<dyn Error + Send + Sync>>>() {
    implements!(EffectError: Clone + Debug + Display + Send + Sync + Unpin);
    implements!(EffectError: RefUnwindSafe + UnwindSafe);
    let _: EffectError = EffectError::permanent(any::<D>());
    let _: EffectError = EffectError::transient(any::<D>()).without_effect();
    let _: EffectError = EffectError::from(any::<E>());
}

fn effect_run<A: Actor, O, F: AnswerMethod<A, O, Form>, Form, K: Into<String>>() {
    implements!(EffectRun<A, O>: Debug + Send + Sync);
    let _: EffectRun<A, O> = any::<EffectRun<A, O>>().key(any::<K>());
    let _: EffectRun<A, O> = any::<EffectRun<A, O>>().then::<F, Form>(any::<F>());
    let _: Saving<'_, A> = any::<&mut Context<A>>().run::<O>(any::<EffectRun<A, O>>());
    let _: Saving<'_, A> = any::<Saving<'_, A>>().run::<O>(any::<EffectRun<A, O>>());
}

fn gave_up<K: Into<String>, D: Display>() {
    implements!(GaveUp: Clone + Debug + Display + Encodable + Eq + Error + Message);
    implements!(GaveUp: RefUnwindSafe + Send + Sync + Unpin + UnwindSafe);
    let _: GaveUp = GaveUp::new(any::<K>(), any::<D>(), any::<bool>());
}

fn register<I: Storable, O: Message, F, Work>(system: &System, effect: Effect<I, O>)
where
    F: FnOnce(EffectAttempt, I) -> Work + Clone + Send + Sync + 'static,
    Work: Future<Output = Result<O, EffectError>> + Send + 'static,
{
    let _: () = system.effect::<I, O, Work>(effect, any::<F>());
    let _: ClusterBuilder = any::<ClusterBuilder>().effect::<I, O, Work>(effect, any::<F>());
}

fn register_batches<I: Storable, F, Work>(system: &System, effect: Effect<I>, size: usize)
where
    F: FnOnce(Vec<(EffectAttempt, I)>) -> Work + Clone + Send + Sync + 'static,
    Work: Future<Output = Result<(), EffectError>> + Send + 'static,
{
    let _: () = system.effect_batches::<I, Work>(effect, size, any::<F>());
    let node = any::<ClusterBuilder>();
    let _: ClusterBuilder = node.effect_batches::<I, Work>(effect, size, any::<F>());
}
