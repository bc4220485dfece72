//! [`EffectAttempt`] and [`EffectError`]: the argument and the error of an effect's function.

use std::error::Error;
use std::fmt;
use std::time::Duration;

/// The facts about one attempt of an [`Effect`](crate::durable::Effect).
#[derive(Clone, Debug)]
pub struct EffectAttempt {
    pub(super) key: String,
    pub(super) age: Duration,
    pub(super) number: u64,
}

/// The failure of an attempt. It says whether the failure is temporary, and whether the attempt may
/// have done its work nevertheless.
///
/// `?` turns any error into a [transient](Self::transient) one.
#[derive(Clone)]
pub struct EffectError {
    pub(super) reason: String,
    pub(super) is_permanent: bool,
    pub(super) may_have_happened: bool,
}

impl EffectAttempt {
    /// Returns the idempotency key, which all attempts of this effect share. It is a random UUID,
    /// unless the actor has [chosen one](crate::durable::EffectRun::key).
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns the time since the effect was saved. An outside service forgets an idempotency key
    /// after some time, often a day, and would then do the work again.
    pub fn age(&self) -> Duration {
        self.age
    }

    /// Returns a number that all attempts of this effect share. It rises with each effect
    /// [in order](crate::durable::Effect::in_order) that one actor saves, with gaps, and is below
    /// 2⁵³.
    pub fn number(&self) -> u64 {
        self.number
    }
}

impl EffectError {
    /// Creates a temporary failure, after which the effect is tried again.
    pub fn transient(reason: impl fmt::Display) -> Self {
        Self {
            reason: format!("{reason:#}"),
            is_permanent: false,
            may_have_happened: true,
        }
    }

    /// Creates a final failure, after which the effect is [given up](crate::durable::GaveUp).
    pub fn permanent(reason: impl fmt::Display) -> Self {
        Self {
            is_permanent: true,
            ..Self::transient(reason)
        }
    }

    /// Says that this attempt has surely changed nothing, as when its connection was refused.
    #[must_use]
    pub fn without_effect(mut self) -> Self {
        self.may_have_happened = false;
        self
    }
}

impl<E: Into<Box<dyn Error + Send + Sync>>> From<E> for EffectError {
    /// Includes the texts of the error's sources, because HTTP clients report the cause there.
    fn from(error: E) -> Self {
        const SOURCES_MAX: usize = 8;
        let error: Box<dyn Error> = error.into();
        let mut reason = error.to_string();
        for source in std::iter::successors(error.source(), |it| (*it).source()).take(SOURCES_MAX) {
            let source = source.to_string();
            if !reason.contains(&source) {
                reason = format!("{reason}: {source}");
            }
        }
        Self::transient(reason)
    }
}

impl fmt::Display for EffectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl fmt::Debug for EffectError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EffectError({:?})", self.reason)
    }
}
