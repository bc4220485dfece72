//! One key of a section that is being read: a row of the `schema`, joined with the file.

use std::cell::OnceCell;

use super::problem_kind::ProblemKind;
use super::raw::Value;
use super::read::{Field, Section};

/// A key. It is read on first use, so that a check can first say what other keys mean for it.
pub(super) struct Key<T> {
    /// The field, if the file or the environment sets the key.
    pub(super) written: Option<Field>,
    unset: Field,
    /// The line to add if the key is missing.
    missing: &'static str,
    read: fn(&Field) -> Option<T>,
    /// The key is required while this is `None`.
    pub(super) default: Option<T>,
    value: OnceCell<Option<T>>,
}

impl<T: Clone> Key<T> {
    /// Creates a required key.
    pub(super) fn new(
        section: &Section,
        name: &str,
        example: &'static str,
        missing: &'static str,
        read: fn(&Field) -> Option<T>,
    ) -> Self {
        Self {
            written: section.get(name, example),
            unset: section.unset(name),
            missing,
            read,
            default: None,
            value: OnceCell::new(),
        }
    }

    /// Sets the default to the empty value of the type.
    pub(super) fn or_empty(mut self) -> Self
    where
        T: Default,
    {
        self.default = Some(T::default());
        self
    }

    /// Sets the default. It is read and checked like the text of an environment variable.
    pub(super) fn or(mut self, default: &str) -> Self {
        self.unset.raw.value = Value::Variable(default.to_owned());
        self.default = (self.read)(&self.unset);
        self
    }

    /// Takes the default away.
    pub(super) fn require(&mut self) {
        self.default = None;
    }

    /// Returns the value, or `None` after a problem. Only the first call reports problems.
    pub(super) fn get(&self) -> Option<T> {
        self.read_by(self.read)
    }

    /// As [`get`](Self::get), with a stricter reader than the schema's, which knows no other keys.
    pub(super) fn read_by(&self, read: impl FnOnce(&Field) -> Option<T>) -> Option<T> {
        let example = self.missing;
        let value = || match (&self.written, &self.default) {
            (Some(field), _) => read(field),
            (None, Some(default)) => Some(default.clone()),
            (None, None) => self.unset.refuse(ProblemKind::Missing { example }),
        };
        self.value.get_or_init(value).clone()
    }

    /// Reports a problem, if the key is set.
    pub(super) fn report(&self, kind: ProblemKind) {
        if let Some(field) = &self.written {
            field.report(kind);
        }
    }
}
