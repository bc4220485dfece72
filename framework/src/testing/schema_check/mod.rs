//! [`SchemaCheck`]: compares the types of a program with all that its schema file lists (rule E11).
//!
//! This file reads and updates the schema file, and `verdict` judges one of its lines.

mod verdict;

use std::fmt;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use self::verdict::PresentType;
use crate::actor::Actor;
use crate::actor::saved::{StoredTypes, Table, TableKey};
use crate::message::Storable;
use crate::message::schema::{SchemaFile, SchemaLine};

const HEADER: &str = "\
# The types that this program has stored or sent, in all its versions. Commit this file.
# `QUORATE_SCHEMA=update cargo test` adds lines. Delete a line only to accept a breaking change.";

/// A test that fails when a change of types would break stored data or a rolling upgrade.
///
/// It compares the states and methods of your actors with a *schema file*, which you commit.
/// `QUORATE_SCHEMA=update cargo test` adds the present types to that file, unless they break
/// something. [Changing types][page] has the rules.
///
/// ```no_run
/// # use quorate::prelude::*;
/// # #[actor] #[derive(Default)] pub struct Cart;
/// # #[actor] impl Cart {}
/// quorate::testing::SchemaCheck::new().actor::<Cart>().run("quorate.schema");
/// ```
///
/// [page]: https://github.com/quorate/quorate/blob/main/docs/how-to/changing-types.md
#[derive(Debug, Default)]
#[must_use = "a check does nothing until it runs"]
pub struct SchemaCheck(Vec<PresentType>);

/// The result of [`SchemaCheck::compare`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SchemaReport {
    /// The changes that break stored data or a rolling upgrade, each with its remedy.
    pub errors: Vec<String>,
    /// The values that another version would refuse or drop, and the changes without a way back.
    pub notes: Vec<String>,
    /// The states and methods whose present types the file lacks.
    pub missing: Vec<String>,
    /// The contents of the file with those types.
    pub updated: String,
}

impl SchemaCheck {
    /// Creates a check without any actor.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the saved state and the methods of an actor.
    pub fn actor<A: Actor>(mut self) -> Self {
        self = self.stored(StoredTypes::of_state::<A>());
        for method in A::WIRE.iter().flat_map(|wire| wire.methods) {
            let (stored, reply) = (StoredTypes::of_method(method), Some(method.reply.own()));
            self.0.push(PresentType { stored, reply });
        }
        self
    }

    /// Adds the values in a table of an actor: `.table::<Room>(LINES)`. Its keys are not checked.
    pub fn table<A: Actor>(self, table: Table<impl TableKey, impl Storable>) -> Self {
        self.stored(table.types(A::NAME))
    }

    /// Adds data that is stored beside the actors.
    #[doc(hidden)]
    pub fn stored(mut self, stored: StoredTypes) -> Self {
        if !stored.readers.is_empty() {
            self.0.push(PresentType {
                stored,
                reply: None,
            });
        }
        self
    }

    /// Compares the program with the file at `path`. In a test, a relative path begins at the root
    /// of the package. With `QUORATE_SCHEMA=update`, this also writes the file.
    ///
    /// # Panics
    /// If a change breaks something, if the file lacks a type and is not to be updated, or if the
    /// file cannot be read or written.
    #[track_caller]
    pub fn run(self, path: impl AsRef<Path>) {
        let (path, name) = (path.as_ref(), path.as_ref().display());
        assert!(
            !self.0.is_empty(),
            "the schema check has no types; add `.actor::<YourActor>()`"
        );
        let report = match std::fs::read_to_string(path) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                panic!("cannot read {name}: {error}")
            }
            text => self.compare(&text.unwrap_or_default()),
        };
        assert!(
            report.errors.is_empty(),
            "the program does not fit {name}:\n{report}To accept a change of a type, delete its line."
        );
        if report.missing.is_empty() {
            return print!("{report}");
        }
        assert!(
            std::env::var_os("QUORATE_SCHEMA").is_some_and(|it| it == "update"),
            "{name} is out of date:\n{report}Run `QUORATE_SCHEMA=update cargo test`, and commit the file."
        );
        if let Err(error) = std::fs::write(path, &report.updated) {
            panic!("cannot write {name}: {error}");
        }
        // The test harness hides what a passing test prints, but not this.
        let _ = write!(std::io::stderr(), "updated {name}:\n{report}");
    }

    /// Compares the program with the contents of a schema file, and changes no file.
    pub fn compare(&self, text: &str) -> SchemaReport {
        let mut report = SchemaReport::default();
        match SchemaFile::parse(text) {
            Ok(SchemaFile(lines)) => {
                for line in &lines {
                    verdict::judge(line, &self.0, &mut report);
                }
                for present in self.0.iter().filter(|it| it.has_hidden_from()) {
                    report.errors.push(format!("{}: a `from` never runs, because two of the types have the same structure; \
                         rename the field that has changed", present.stored.subject));
                }
                report.updated = self.update(text, lines, &mut report.missing);
            }
            Err(error) => report.errors.push(error.to_string()),
        }
        report
    }

    /// Returns the text with the present types and marks. Comments and line endings stay.
    fn update(&self, text: &str, mut lines: Vec<SchemaLine>, missing: &mut Vec<String>) -> String {
        let text = if text.trim().is_empty() { HEADER } else { text };
        let mut texts: Vec<_> = text.lines().map(|it| vec![it.to_owned()]).collect();
        for line in &mut lines {
            let before = line.to_string();
            self.0.iter().for_each(|present| present.mark(line));
            if line.to_string() != before {
                texts[line.number - 1] = vec![line.to_string()];
                missing.push(line.subject.to_string());
            }
        }
        for present in &self.0 {
            let mut new = present.line();
            let mut earlier = lines.iter().filter(|it| it.subject == new.subject);
            if !earlier
                .clone()
                .any(|it| (&it.stored, &it.reply) == (&new.stored, &new.reply))
            {
                // Beside its predecessor, so that a review shows what has changed.
                new.number = earlier.next_back().map_or(texts.len() + 1, |it| it.number);
                texts.resize(texts.len().max(new.number), Vec::new());
                texts[new.number - 1].push(new.to_string());
                missing.push(new.subject.to_string());
                lines.push(new);
            }
        }
        missing.sort();
        missing.dedup();
        let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
        texts.concat().join(end) + end
    }
}

impl fmt::Display for SchemaReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (label, lines) in [
            ("new", &self.missing),
            ("note", &self.notes),
            ("error", &self.errors),
        ] {
            lines
                .iter()
                .try_for_each(|line| writeln!(f, "{label}: {line}"))?;
        }
        Ok(())
    }
}
