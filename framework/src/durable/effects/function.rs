//! [`EffectFunction`]: the user's function for one kind of effect, wrapped so that it takes saved
//! inputs and returns an answer that can be saved.

use std::any::TypeId;
use std::fmt;

use super::item_route::ItemRoute;
use super::{Effect, EffectAttempt, EffectError, EffectSettings};
use crate::actor::system::System;
use crate::durable::callbacks::ARGUMENT_BYTES_MAX;
use crate::message::schema::Schema;
use crate::message::{Body, Message, Storable};
use crate::runtime::erased::BoxFuture;
use crate::storage::{GaveUp, StoredState, StoredTypes, archive_of};

/// The default number of attempts of one kind that a node runs at once. The default for batches is
/// lower, because more effects then gather in each batch.
const CONCURRENCY: usize = 256;
const BATCH_CONCURRENCY: usize = 4;

/// The effects of one attempt, with their inputs in this program's type.
pub(super) type Inputs = Vec<(EffectAttempt, Body)>;

/// A running attempt. It returns the arguments for the method that takes the answer.
type Running = BoxFuture<'static, Result<StoredState, EffectError>>;

/// Decodes the inputs of an attempt, and calls the user's function.
type Begin =
    dyn Fn(&System, Inputs, Option<ItemRoute>) -> Result<Running, EffectError> + Send + Sync;

/// The types of a kind's input and output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EffectTypes(TypeId);

/// The function of one kind with its settings, for [`System::add_effect`].
pub struct EffectFunction {
    pub(super) settings: EffectSettings,
    pub(super) types: EffectTypes,
    pub(super) stored: StoredTypes,
    pub(super) concurrency: usize,
    /// The most effects in one attempt.
    pub(super) batch_max: usize,
    pub(super) call: Box<Begin>,
}

impl System {
    /// Sets the function that does the work of an [`Effect`], and replaces any earlier function for
    /// it. Call this before you spawn an actor that saves such effects.
    ///
    /// Each attempt gets a clone of `function`, so an `async move` closure may use a client that it
    /// has captured. A panic counts as a [transient](EffectError::transient) error. Attempts are
    /// dropped at their timeout, and when the system has shut down.
    pub fn effect<I: Storable, O: Message, Work>(
        &self,
        effect: Effect<I, O>,
        function: impl FnOnce(EffectAttempt, I) -> Work + Clone + Send + Sync + 'static,
    ) where
        Work: Future<Output = Result<O, EffectError>> + Send + 'static,
    {
        self.add_effect(EffectFunction::single(effect, function));
    }

    /// As [`effect`](Self::effect), for a function that takes up to `batch_max` effects at once.
    ///
    /// A batch collects waiting effects from any actors. With [`Effect::in_order`], the effects of
    /// each actor keep their order. After an error, each actor's next effect is tried alone. So a
    /// bad effect does not delay other actors, and is the only one that is given up.
    pub fn effect_batches<I: Storable, Work>(
        &self,
        effect: Effect<I>,
        batch_max: usize,
        function: impl FnOnce(Vec<(EffectAttempt, I)>) -> Work + Clone + Send + Sync + 'static,
    ) where
        Work: Future<Output = Result<(), EffectError>> + Send + 'static,
    {
        self.add_effect(EffectFunction::batches(effect, batch_max, function));
    }

    /// Registers a function that was prepared before this system existed.
    #[doc(hidden)]
    pub fn add_effect(&self, function: EffectFunction) {
        self.effects().insert(function);
    }
}

impl EffectTypes {
    pub(super) fn of<I: 'static, O: 'static>() -> Self {
        Self(TypeId::of::<(I, O)>())
    }
}

impl EffectFunction {
    /// Returns the name of the kind.
    pub fn name(&self) -> &'static str {
        self.settings.name
    }

    /// See [`System::effect`].
    pub fn single<I: Storable, O: Message, Work>(
        effect: Effect<I, O>,
        function: impl FnOnce(EffectAttempt, I) -> Work + Clone + Send + Sync + 'static,
    ) -> Self
    where
        Work: Future<Output = Result<O, EffectError>> + Send + 'static,
    {
        Self::new(effect, move |_, mut batch, _| {
            let (attempt, input) = batch.swap_remove(0);
            let work = function.clone()(attempt, input);
            Ok(Box::pin(async move { answer(work.await?) }))
        })
    }

    /// See [`System::effect_batches`].
    pub fn batches<I: Storable, Work>(
        effect: Effect<I>,
        batch_max: usize,
        function: impl FnOnce(Vec<(EffectAttempt, I)>) -> Work + Clone + Send + Sync + 'static,
    ) -> Self
    where
        Work: Future<Output = Result<(), EffectError>> + Send + 'static,
    {
        let single = Self::new(effect, move |_, batch, _| {
            let work = function.clone()(batch);
            Ok(Box::pin(async move { answer(work.await?) }))
        });
        Self {
            concurrency: effect.settings.concurrency.unwrap_or(BATCH_CONCURRENCY),
            batch_max: batch_max.max(1),
            ..single
        }
    }

    /// Creates a function that takes one effect at a time. `begin` gets the decoded inputs.
    pub(super) fn new<I: Storable, O: Message>(
        effect: Effect<I, O>,
        begin: impl Fn(
            &System,
            Vec<(EffectAttempt, I)>,
            Option<ItemRoute>,
        ) -> Result<Running, EffectError>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        let call = move |system: &System, inputs: Inputs, route| {
            let mut batch = Vec::new();
            for (attempt, input) in inputs {
                let input = system.read_saved(|| I::decode_stored(&input));
                batch.push((attempt, input.map_err(unreadable)?));
            }
            begin(system, batch, route)
        };
        Self {
            settings: effect.settings,
            types: EffectTypes::of::<I, O>(),
            stored: effect.stored_types(),
            concurrency: effect.settings.concurrency.unwrap_or(CONCURRENCY),
            batch_max: 1,
            call: Box::new(call),
        }
    }
}

/// Returns the error for an input that this program cannot read. The error is transient, because a
/// later version of the program may be able to read the input.
pub(super) fn unreadable(why: impl fmt::Display) -> EffectError {
    EffectError::transient(format_args!("this program cannot read its input: {why}"))
        .without_effect()
}

/// Encodes an effect's output as the arguments of the method that takes its answer.
pub(super) fn answer<O: Message>(output: O) -> Result<StoredState, EffectError> {
    let schema = const { &Schema::Arguments(&["answer"], &[<Result<O, GaveUp>>::SCHEMA]) };
    let lost = |why: &dyn fmt::Display| {
        EffectError::permanent(format_args!("it has succeeded, but its output {why}"))
    };
    match archive_of(&Ok::<O, GaveUp>(output)) {
        Ok(archive) if archive.len() > ARGUMENT_BYTES_MAX => Err(lost(&"has more than 64 KiB")),
        Ok(archive) => Ok(StoredState::with_schema(schema.own(), &archive)),
        Err(error) => Err(lost(&format_args!("cannot be encoded: {error}"))),
    }
}

impl fmt::Debug for EffectFunction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EffectFunction({:?})", self.settings.name)
    }
}
