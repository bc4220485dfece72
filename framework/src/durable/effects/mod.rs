//! [`Effect`]: work outside of the program, which an actor saves with its state.
//!
//! ```text
//! saving     adds an effect to a save
//! attempt    the argument and the error of the user's function, which does the work
//! function   registers that function, and erases its types
//! streaming  an effect that passes items to its actor while it runs
//! item_route delivers those items to the actor
//! runner     runs the attempts of one kind of effect on this node
//! jobs       decides which attempts begin, and keeps their results        (pure)
//! fair_queue the queue that serves actors round-robin                     (pure)
//! harmless   remembers the effects whose attempts have all changed nothing
//! moving     lets the planned move of an actor wait for running attempts
//! metrics    the metrics of one kind of effect
//! ```
//! The [outbox](crate::storage) keeps the effects, and decides when one is tried again. The rules
//! F1 to F15 are in `docs/internals/effects.md`.

mod attempt;
mod fair_queue;
mod function;
mod harmless;
mod item_route;
mod jobs;
mod metrics;
mod moving;
mod runner;
mod saving;
mod streaming;

use std::fmt;
use std::marker::PhantomData;
use std::time::Duration;

pub use self::attempt::{EffectAttempt, EffectError};
pub use self::function::EffectFunction;
pub use self::moving::MovingEffects;
pub(crate) use self::runner::EffectRunners;
pub use self::saving::{EffectRun, UnsavedEffect};
pub use self::streaming::{Progress, StreamingEffect, StreamingRun};
use crate::message::schema::Subject;
use crate::message::{Message, Storable};
use crate::storage::StoredTypes;

/// The longest name of a kind.
const NAME_BYTES_MAX: usize = 64;
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// A kind of work outside of the program, such as a payment, with the input `I` and the output `O`.
///
/// An actor saves an effect in the same write as its state, by [`cx.run`](crate::Context::run).
/// The function that does the work is registered by [`System::effect`](crate::System::effect).
///
/// - **It begins only when its write is confirmed**, and runs beside the actor.
/// - **It runs at least once**, also after the actor was forgotten or all nodes were down. All
///   attempts have the same [idempotency key](EffectAttempt::key). They may overlap after a
///   fail-over, or if one outlasts the `shutdown` time for which a planned move waits.
/// - **Its answer changes the actor's saved state once**, if it has a [method](EffectRun::then).
///
/// The manual has [the details][page].
///
/// [page]: https://docs.rs/crate/quorate/latest/source/docs/how-to/effects.md
///
/// # Examples
///
/// ```
/// use quorate::durable::{Effect, GaveUp, MemoryStore};
/// use quorate::prelude::*;
///
/// static PAY: Effect<u64, String> = Effect::new("pay").timeout(Duration::from_secs(5));
///
/// #[actor]
/// pub struct Order(#[autosaved] String);
///
/// #[actor]
/// impl Order {
///     pub fn buy(&mut self, cents: u64, cx: &mut Context<Self>) {
///         self.0 = "paying".to_owned();
///         cx.run(PAY.with(cents).then(Self::paid)).stage();
///     }
///
///     pub(crate) fn paid(&mut self, receipt: Result<String, GaveUp>) {
///         self.0 = receipt.unwrap_or_else(|gave_up| gave_up.to_string());
///     }
///
///     pub fn status(&self) -> String {
///         self.0.clone()
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let system = System::new("shop");
/// system.effect(PAY, async |_attempt, cents| Ok(format!("paid {cents}")));
/// let order = system.spawn(Order::spec().store(MemoryStore::default())).await?;
/// order.buy(500).await?;
/// while order.status().await? != "paid 500" {
///     tokio::task::yield_now().await;
/// }
/// # Ok(())
/// # }
/// ```
pub struct Effect<I, O = ()> {
    settings: EffectSettings,
    types: PhantomData<fn(I) -> O>,
}

/// The settings of one kind of effect, without its input and output types.
#[derive(Clone, Copy, Debug)]
struct EffectSettings {
    name: &'static str,
    timeout: Duration,
    give_up_after: Duration,
    /// `None` selects the default, which depends on whether the function takes batches.
    concurrency: Option<usize>,
    is_ordered: bool,
}

impl<I: Storable, O: Message> Effect<I, O> {
    /// Declares a kind of effect. Effects are saved under this name, so changing the name makes a
    /// different kind.
    ///
    /// # Panics
    /// Unless the name has 1 to 64 ASCII letters, digits, `-` and `_`. For a `static` or a `const`,
    /// the build fails instead.
    pub const fn new(name: &'static str) -> Self {
        let mut rest = name.as_bytes();
        while let [
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_',
            after @ ..,
        ] = rest
        {
            rest = after;
        }
        assert!(
            rest.is_empty() && !name.is_empty() && name.len() <= NAME_BYTES_MAX,
            "the name of an effect has 1 to 64 ASCII letters, digits, `-` and `_`"
        );
        Self {
            settings: EffectSettings {
                name,
                timeout: DEFAULT_TIMEOUT,
                give_up_after: Duration::MAX,
                concurrency: None,
                is_ordered: false,
            },
            types: PhantomData,
        }
    }

    /// Sets the time after which an attempt is dropped, and counts as failed. The default is 30 s.
    ///
    /// # Panics
    /// If the time is zero.
    #[must_use]
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        assert!(!timeout.is_zero(), "an attempt needs some time");
        self.settings.timeout = timeout;
        self
    }

    /// Gives an effect up at the first failure after it has reached this [age](EffectAttempt::age).
    /// By default, only a [permanent error](EffectError::permanent) gives an effect up.
    #[must_use]
    pub const fn give_up_after(mut self, age: Duration) -> Self {
        self.settings.give_up_after = age;
        self
    }

    /// Sets the most attempts of this kind that one node runs at once. The default is 256, and 4
    /// for a function that takes [batches](crate::System::effect_batches).
    ///
    /// # Panics
    /// If the number is zero.
    #[must_use]
    pub const fn concurrency(mut self, attempts: usize) -> Self {
        assert!(attempts > 0, "a node must run at least one attempt");
        self.settings.concurrency = Some(attempts);
        self
    }

    /// Makes the effects of one actor run in order: each begins only after the previous one has
    /// ended. An effect may still be repeated later, which you can detect by its
    /// [number](EffectAttempt::number).
    #[must_use]
    pub const fn in_order(mut self) -> Self {
        self.settings.is_ordered = true;
        self
    }

    /// Returns the types into which this program can decode the saved inputs.
    #[doc(hidden)]
    pub fn stored_types(self) -> StoredTypes {
        StoredTypes::new(
            Subject::new("effect", self.settings.name),
            &[I::STORED_SCHEMA],
        )
    }
}

impl<I, O> Clone for Effect<I, O> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<I, O> Copy for Effect<I, O> {}

impl<I, O> fmt::Debug for Effect<I, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Effect({:?})", self.settings.name)
    }
}
