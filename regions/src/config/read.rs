//! Reads the tree of `raw`: a `Section` is a table in it, and a `Field` is a value. A value that
//! cannot be read is reported as a problem, and reading continues.

use std::path::Path;
use std::rc::Rc;
use std::str::FromStr;

use super::nearest::nearest;
use super::problem::{Origin, Problems};
use super::problem_kind::ProblemKind;
use super::raw::{Raw, RawTable, Value};
use crate::id::NameError;

/// A table that is being read.
pub(super) struct Section(Field);

impl Section {
    /// Relative paths start at `folder`.
    pub(super) fn root(raw: Raw, folder: &Path, problems: Problems) -> Self {
        Self(Field {
            path: String::new(),
            raw,
            example: "",
            folder: folder.into(),
            problems,
        })
    }

    /// Returns an empty section that belongs to no file. Reading it gives each key its default.
    pub(super) fn empty() -> Self {
        let origin = Origin::Variable(String::new());
        let raw = Raw::new(origin, Value::Table(RawTable::new()));
        Self::root(raw, Path::new(""), Problems::default())
    }

    /// Returns the field of a key, if the key is set.
    pub(super) fn get(&self, key: &str, example: &'static str) -> Option<Field> {
        let raw = self.0.raw.as_table()?.get(key)?;
        Some(self.field(key, raw.clone(), example))
    }

    /// Returns a placeholder field for a key that is not set, so that a problem can be reported for
    /// the key. The placeholder is an empty table with the position of this section.
    pub(super) fn unset(&self, key: &str) -> Field {
        let raw = Raw::new(self.0.raw.key_origin.clone(), Value::Table(RawTable::new()));
        self.field(key, raw, "")
    }

    /// Returns the field of a key, or reports that a line like `example` is missing.
    pub(super) fn required(&self, key: &str, example: &'static str) -> Option<Field> {
        let missing = || self.unset(key).refuse(ProblemKind::Missing { example });
        self.get(key, example).or_else(missing)
    }

    /// Returns an inner section. A missing or invalid section is read as an empty one.
    pub(super) fn section(&self, key: &str) -> Self {
        let section = self.get(key, "a [section]").and_then(Field::section);
        section.unwrap_or_else(|| Self(self.unset(key)))
    }

    /// Returns the inner sections with their names, which the user has chosen.
    pub(super) fn named<N>(&self, example: &'static str) -> Vec<(Option<N>, Option<Self>)>
    where
        N: FromStr<Err = NameError>,
    {
        let fields = self.named_fields(example);
        fields.map(|(name, it)| (name, it.section())).collect()
    }

    /// Returns the fields with their names, which the user has chosen.
    pub(super) fn named_fields<N>(
        &self,
        example: &'static str,
    ) -> impl Iterator<Item = (Option<N>, Field)>
    where
        N: FromStr<Err = NameError>,
    {
        self.fields(example).map(|(key, field)| {
            let name = key.parse().map_err(|NameError { rule }| {
                let text = key.to_owned();
                field.report_key(ProblemKind::BadName { text, rule });
            });
            (name.ok(), field)
        })
    }

    /// Reports the keys that are not `known`.
    pub(super) fn allow_only(&self, known: &'static [&'static str]) {
        for (key, field) in self.fields("").filter(|(key, _)| !known.contains(key)) {
            let nearest = nearest(key, known.iter().copied());
            field.report_key(ProblemKind::UnknownKey { nearest, known });
        }
    }

    pub(super) fn report(&self, kind: ProblemKind) {
        self.0.report_key(kind);
    }

    fn fields(&self, example: &'static str) -> impl Iterator<Item = (&str, Field)> {
        let entries = self.0.raw.as_table().into_iter().flatten();
        entries.map(move |(key, raw)| (key.as_str(), self.field(key, raw.clone(), example)))
    }

    fn field(&self, key: &str, raw: Raw, example: &'static str) -> Field {
        let dot = if self.0.path.is_empty() { "" } else { "." };
        self.0.inner(&format!("{dot}{key}"), raw, example)
    }
}

/// A value as it is written, with the key path and the example that a report of a problem needs.
#[derive(Clone)]
pub(super) struct Field {
    path: String,
    pub(super) raw: Raw,
    /// A valid value, as TOML.
    pub(super) example: &'static str,
    /// The folder of the configuration file.
    pub(super) folder: Rc<Path>,
    problems: Problems,
}

impl Field {
    pub(super) fn report(&self, kind: ProblemKind) {
        self.problems.report(&self.raw.origin, &self.path, kind);
    }

    /// Reports a problem, and returns `None`.
    pub(super) fn refuse<T>(&self, kind: ProblemKind) -> Option<T> {
        self.report(kind);
        None
    }

    pub(super) fn wrong_type<T>(&self, expected: &'static str) -> Option<T> {
        self.refuse(ProblemKind::WrongType {
            found: self.raw.value.type_name(),
            expected,
            example: self.example,
        })
    }

    /// Reports that a value has another type than `expected`. If it is a string that would be such
    /// a value without its quotes, the correction is that value.
    pub(super) fn wrong_or_quoted<T: FromStr, R>(&self, expected: &'static str) -> Option<R> {
        match &self.raw.value {
            Value::Text(text) if text.parse::<T>().is_ok() => self.refuse(ProblemKind::Conflict {
                why: format!("{expected} is needed, this is a string"),
                instead: text.clone(),
            }),
            _ => self.wrong_type(expected),
        }
    }

    pub(super) fn with_example(&self, example: &'static str) -> Self {
        Self {
            example,
            ..self.clone()
        }
    }

    pub(super) fn text(&self) -> Option<&str> {
        let (Value::Text(text) | Value::Variable(text)) = &self.raw.value else {
            return self.wrong_type("a string");
        };
        if text.is_empty() {
            let example = self.example;
            return self.refuse(ProblemKind::Empty { example });
        }
        Some(text)
    }

    /// Returns the entries of a list, or the comma-separated entries of a variable.
    pub(super) fn list(&self) -> Option<Vec<Self>> {
        let items = match &self.raw.value {
            Value::List(items) => items.clone(),
            Value::Variable(text) => text
                .split(',')
                .map(str::trim)
                .filter(|part| !part.is_empty())
                .map(|part| Raw::new(self.raw.origin.clone(), Value::Variable(part.to_owned())))
                .collect(),
            _ => return self.wrong_type("a list"),
        };
        let item = |(index, raw)| self.inner(&format!("[{index}]"), raw, self.entry_example());
        Some(items.into_iter().enumerate().map(item).collect())
    }

    /// Works like [`list`](Self::list), but also reports an empty list as a problem.
    pub(super) fn non_empty_list(&self) -> Option<Vec<Self>> {
        let (items, example) = (self.list()?, self.example);
        if items.is_empty() {
            self.report(ProblemKind::Empty { example });
        }
        Some(items)
    }

    /// Returns the first entry of the example if that is a list, and else the whole example.
    pub(super) fn entry_example(&self) -> &'static str {
        let entries = self.example.strip_prefix('[');
        let first = entries.and_then(|entries| entries.split([',', ']']).next());
        first.unwrap_or(self.example)
    }

    pub(super) fn section(self) -> Option<Section> {
        match self.raw.value {
            Value::Table(_) => Some(Section(self)),
            _ => self.wrong_type("a table"),
        }
    }

    fn report_key(&self, kind: ProblemKind) {
        self.problems.report(&self.raw.key_origin, &self.path, kind);
    }

    fn inner(&self, step: &str, raw: Raw, example: &'static str) -> Self {
        Self {
            path: format!("{}{step}", self.path),
            raw,
            example,
            folder: Rc::clone(&self.folder),
            problems: self.problems.clone(),
        }
    }
}
