//! [`StreamingEffect`]: an effect whose attempts pass items to their actor (F12).

use std::fmt;
use std::marker::PhantomData;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use super::function::{EffectTypes, answer, unreadable};
use super::item_route::ItemRoute;
use super::saving::UnsavedEffect;
use super::{Effect, EffectAttempt, EffectError, EffectFunction, EffectRun};
use crate::actor::Actor;
use crate::actor::system::System;
use crate::durable::callbacks::{ARGUMENT_BYTES_MAX, MethodTaking};
use crate::message::{Message, Storable};
use crate::storage::{Callback, SUPERSEDED, StoredState};

/// The most items that wait for their batch, and the most in one batch.
const ITEMS_MAX: usize = 1_024;
/// The least time between two batches, unless the earlier batch was full.
const BATCH_PAUSE: Duration = Duration::from_millis(50);

/// An [`Effect`] that passes items of the type `P` to its actor while it runs, such as the words of
/// a language model. [`Effect::streaming`] returns it.
///
/// - **Each item changes the actor's saved state once, and in its order.** The method gets the
///   items in batches, and all of them before the answer of the effect.
/// - **A new attempt learns the [saved items](Progress::saved)**, and goes on after them. The items
///   of an attempt that has been superseded are refused.
/// - **The [timeout](Effect::timeout) counts from the last batch.**
///
/// The unfinished effects of one actor may send up to 16 MiB of items in total, and one item may
/// have up to 64 KiB.
///
/// # Examples
///
/// ```
/// use quorate::durable::{Effect, MemoryStore, StreamingEffect};
/// use quorate::prelude::*;
///
/// static COUNT: StreamingEffect<u32, u32> = Effect::new("count").streaming();
///
/// #[actor]
/// pub struct Sum(#[autosaved] u32);
///
/// #[actor]
/// impl Sum {
///     pub fn count_to(&mut self, last: u32, cx: &mut Context<Self>) {
///         cx.run(COUNT.with(last).items(Self::add)).stage();
///     }
///
///     pub fn add(&mut self, numbers: Vec<u32>) {
///         self.0 += numbers.iter().sum::<u32>();
///     }
///
///     pub fn get(&self) -> u32 {
///         self.0
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let system = System::new("sums");
/// system.streaming_effect(COUNT, async |_attempt, last, progress| {
///     for number in (1..=last).skip(progress.saved().len()) {
///         progress.send(number).await?;
///     }
///     Ok(())
/// });
/// let sum = system.spawn(Sum::spec().store(MemoryStore::default())).await?;
/// sum.count_to(100).await?;
/// while sum.get().await? != 5050 {
///     tokio::task::yield_now().await;
/// }
/// # Ok(())
/// # }
/// ```
pub struct StreamingEffect<I, P, O = ()>(Effect<I, O>, PhantomData<fn(P) -> P>);

/// A [`StreamingEffect`] with its input, which still lacks the method for its items.
#[must_use = "name the method for the items by `.items(Self::method)`"]
#[derive(Debug)]
pub struct StreamingRun<P, O>(UnsavedEffect, PhantomData<fn(P, O)>);

/// Gives an attempt of a [`StreamingEffect`] the items that are already saved, and lets it send
/// more.
pub struct Progress<P> {
    saved: Vec<P>,
    /// Whether the attempt has asked for the saved items. No other memory depends on this flag.
    has_read: AtomicBool,
    sender: mpsc::Sender<P>,
}

impl<I, O> Effect<I, O> {
    /// Lets the attempts of this kind pass items to their actor.
    pub const fn streaming<P>(self) -> StreamingEffect<I, P, O> {
        StreamingEffect(self, PhantomData)
    }
}

impl<I: Storable, P: Message, O: Message> StreamingEffect<I, P, O> {
    /// Returns one effect of this kind.
    pub fn with(self, input: I) -> StreamingRun<P, O> {
        let mut effect = UnsavedEffect::new(self.0, &{ input });
        effect.types = EffectTypes::of::<Self, O>();
        StreamingRun(effect, PhantomData)
    }

    /// Returns the kind without its items, for a [`SchemaCheck`](crate::testing::SchemaCheck).
    #[doc(hidden)]
    pub fn without_items(self) -> Effect<I, O> {
        self.0
    }
}

impl<P: Message, O> StreamingRun<P, O> {
    /// Names the message method of the actor that gets the items, as a `Vec`.
    ///
    /// If the method fails, the attempt fails too, and the next attempt sends those items again.
    pub fn items<A: Actor, F, Form>(self, _method: F) -> EffectRun<A, O>
    where
        F: MethodTaking<A, (Vec<P>,), Form>,
    {
        self.0.with_items(Callback::of::<A, F>(P::SCHEMA))
    }

    /// As [`items`](Self::items), for a method that takes `value` in front of the items. The value
    /// has at most 4 KiB.
    pub fn items_with<A: Actor, V: Message, F, Form>(self, value: V, _method: F) -> EffectRun<A, O>
    where
        F: MethodTaking<A, (V, Vec<P>), Form>,
    {
        let callback = Callback::of::<A, F>(P::SCHEMA);
        self.0
            .with_items(callback.and_then(move |it| it.passing(&value)))
    }
}

impl<P: Send> Progress<P> {
    /// Returns the items of earlier attempts that the actor has saved. This attempt must go on
    /// after the last of them.
    pub fn saved(&self) -> &[P] {
        self.has_read.store(true, Ordering::Relaxed);
        &self.saved
    }

    /// Sends an item to the actor. This waits only while 1,024 items wait to be saved. The effect
    /// does not end before all its items are saved.
    ///
    /// # Errors
    /// The attempt has ended.
    ///
    /// # Panics
    /// If the attempt has not called [`saved`](Self::saved) before, even if it is the first
    /// attempt. A function that ignores the saved items would send them again after each failure.
    pub fn send(&self, item: P) -> impl Future<Output = Result<(), EffectError>> + Send {
        assert!(
            self.has_read.load(Ordering::Relaxed),
            "a later attempt would send its items twice; call `progress.saved()`, and go on after those items"
        );
        let sender = &self.sender;
        async move { (sender.send(item).await).map_err(|_| EffectError::transient(SUPERSEDED)) }
    }
}

impl System {
    /// As [`effect`](Self::effect), for a function that also gets the [`Progress`] of its attempt.
    pub fn streaming_effect<I: Storable, P: Message, O: Message, Work>(
        &self,
        effect: StreamingEffect<I, P, O>,
        function: impl FnOnce(EffectAttempt, I, Progress<P>) -> Work + Clone + Send + Sync + 'static,
    ) where
        Work: Future<Output = Result<O, EffectError>> + Send + 'static,
    {
        self.add_effect(EffectFunction::streaming(effect, function));
    }
}

impl EffectFunction {
    /// See [`System::streaming_effect`].
    pub fn streaming<I: Storable, P: Message, O: Message, Work>(
        effect: StreamingEffect<I, P, O>,
        function: impl FnOnce(EffectAttempt, I, Progress<P>) -> Work + Clone + Send + Sync + 'static,
    ) -> Self
    where
        Work: Future<Output = Result<O, EffectError>> + Send + 'static,
    {
        let mut untyped = Self::new(effect.0, move |system, mut batch, route| {
            let no_method = || unreadable("it was saved without a method for its items");
            let route = route.ok_or_else(no_method)?;
            let mut saved = Vec::new();
            for items in route.saved(<Vec<P>>::SCHEMA) {
                let items = items?;
                let items = system.read_saved(|| <Vec<P>>::decode_stored(&items));
                saved.extend(items.map_err(unreadable)?);
            }
            let ((attempt, input), (sender, items)) =
                (batch.swap_remove(0), mpsc::channel(ITEMS_MAX));
            let progress = Progress {
                saved,
                has_read: AtomicBool::new(false),
                sender,
            };
            let work = function.clone()(attempt, input, progress);
            Ok(Box::pin(
                async move { answer(run(work, items, route).await?) },
            ))
        });
        untyped.types = EffectTypes::of::<StreamingEffect<I, P, O>, O>();
        untyped
    }
}

/// Runs the user's function, and delivers all items that it has sent, even if it then fails.
async fn run<P: Message, O>(
    work: impl Future<Output = Result<O, EffectError>>,
    items: mpsc::Receiver<P>,
    route: ItemRoute,
) -> Result<O, EffectError> {
    let (running, has_ended) = oneshot::channel();
    let work = async {
        let result = work.await;
        drop(running);
        Ok(result)
    };
    tokio::try_join!(biased; work, pass_on(items, has_ended, route))?.0
}

async fn pass_on<P: Message>(
    mut items: mpsc::Receiver<P>,
    mut has_ended: oneshot::Receiver<()>,
    mut route: ItemRoute,
) -> Result<(), EffectError> {
    loop {
        let mut batch = Vec::new();
        tokio::select! {
            biased;
            // The function may have left its `Progress` with a task, which must send no more.
            _ = &mut has_ended, if !has_ended.is_terminated() => {
                items.close();
                continue;
            }
            count = items.recv_many(&mut batch, ITEMS_MAX) => if count == 0 {
                return Ok(());
            },
        }
        let pause = pin!(sleep(BATCH_PAUSE));
        let is_full = batch.len() == ITEMS_MAX;
        for part in encode(batch)? {
            route.send(part).await?;
        }
        if !is_full {
            pause.await;
        }
    }
}

/// Encodes items as one or more batches, each small enough to be the argument of a method.
fn encode<P: Message>(mut items: Vec<P>) -> Result<Vec<StoredState>, EffectError> {
    let refused = |why: &dyn fmt::Display| EffectError::permanent(format_args!("an item {why}"));
    let batch = StoredState::try_of(&items);
    match batch.map_err(|error| refused(&format_args!("cannot be encoded: {error}")))? {
        batch if batch.bytes.len() <= ARGUMENT_BYTES_MAX => Ok(vec![batch]),
        _ if items.len() == 1 => Err(refused(&"has more than 64 KiB")),
        _ => {
            let later = items.split_off(items.len() / 2);
            Ok([encode(items)?, encode(later)?].concat())
        }
    }
}

impl<I, P, O> Clone for StreamingEffect<I, P, O> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<I, P, O> Copy for StreamingEffect<I, P, O> {}

impl<I, P, O> fmt::Debug for StreamingEffect<I, P, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Streaming{:?}", self.0)
    }
}

impl<P> fmt::Debug for Progress<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Progress({} saved)", self.saved.len())
    }
}
