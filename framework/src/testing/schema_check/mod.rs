//! [`SchemaCheck`]: compares the present types of a program with all earlier versions that its
//! schema file lists (rule E11).
//!
//! This file reads and updates the schema file. `verdict` checks one line of that file against the
//! program, and `keys` compares the key types of tables.

mod keys;
mod upgrade;
mod verdict;

use std::fmt;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use self::verdict::PresentType;
use crate::actor::Actor;
use crate::durable::{Effect, Table};
use crate::message::schema::{Schema, SchemaFile, SchemaLine, Subject};
use crate::message::{Message, Storable};
use crate::storage::{StoredTypes, TableKey};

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
/// [page]: https://docs.rs/crate/quorate/latest/source/docs/how-to/changing-types.md
#[derive(Debug, Default)]
#[must_use = "a check does nothing until it runs"]
pub struct SchemaCheck(Vec<PresentType>);

/// The result of [`SchemaCheck::compare`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SchemaReport {
    /// The changes that break stored data or a rolling upgrade, each with its remedy.
    pub errors: Vec<String>,
    /// The warnings: values that another version would refuse or drop, and changes that prevent a
    /// rollback.
    pub notes: Vec<String>,
    /// The states and methods whose present types the file lacks.
    pub missing: Vec<String>,
    /// The contents of the file after the missing types are added.
    pub updated: String,
}

impl SchemaCheck {
    /// Creates a check without any actor.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the saved state and the methods of an actor.
    pub fn actor<A: Actor>(mut self) -> Self {
        let state = StoredTypes::of_state::<A>();
        let is_twin = |it: &&PresentType| {
            it.stored.subject == state.subject
                && state
                    .readers
                    .first()
                    .is_some_and(|own| own.layout == *it.written())
        };
        // The instances of a generic actor that have equal state types share one `state` line. If
        // one of them changed, the line would still fit the other, and the change would go
        // unnoticed. So each further instance gets a numbered `instance` line.
        let count = 1 + self.0.iter().filter(is_twin).count();
        self = self.stored(state);
        if count > 1 && is_generic::<A>() {
            let subject = Subject::new("instance", &format!("{}#{count}", A::NAME));
            self = self.stored(StoredTypes::new(subject, A::SAVED_SCHEMAS));
        }
        for method in A::WIRE.iter().flat_map(|wire| wire.methods) {
            let (stored, reply) = (StoredTypes::of_method(method), Some(method.reply.own()));
            self.0.push(PresentType { stored, reply });
        }
        self
    }

    /// Adds the keys and the values of an actor's table: `.table::<Room>(LINES)`.
    pub fn table<A: Actor>(self, table: Table<impl TableKey, impl Storable>) -> Self {
        let values = table.types(A::NAME);
        let subject = Subject::new("keys", values.subject.words().1);
        let keys = StoredTypes::new(subject, &[keys::schema_of(table)]);
        self.stored(values).stored(keys)
    }

    /// Adds the input of an effect. Its output is checked with the methods that take it.
    pub fn effect(self, effect: Effect<impl Storable, impl Message>) -> Self {
        self.stored(effect.stored_types())
    }

    /// Adds a name under which the data of an actor is stored.
    #[doc(hidden)]
    pub fn name<A: Actor>(self, name: &str) -> Self {
        let readers = match A::SAVED_SCHEMAS {
            own @ [_, ..] if is_generic::<A>() => own,
            _ => &[&Schema::Word("()")],
        };
        self.stored(StoredTypes::new(Subject::new("name", name), readers))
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
    /// If a change breaks something, if the file lacks a type and `QUORATE_SCHEMA=update` is not
    /// set, or if the file cannot be read or written.
    #[track_caller]
    pub fn run(self, path: impl AsRef<Path>) {
        let (path, name) = (path.as_ref(), path.as_ref().display());
        assert!(
            !self.0.is_empty(),
            "the schema check has no types; add `.actor::<YourActor>()`"
        );
        let text = match std::fs::read_to_string(path) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                panic!("cannot read {name}: {error}")
            }
            text => text.unwrap_or_default(),
        };
        let report = self.compare(&text);
        assert!(
            report.errors.is_empty(),
            "the program does not fit {name}:\n{report}To accept a change of a type, delete its line."
        );
        let updates = std::env::var_os("QUORATE_SCHEMA").is_some_and(|it| it == "update");
        if report.missing.is_empty() && !(updates && report.updated != text) {
            return print!("{report}");
        }
        assert!(
            updates,
            "{name} is out of date:\n{report}Run `QUORATE_SCHEMA=update cargo test`, and commit the file."
        );
        if let Err(error) = std::fs::write(path, &report.updated) {
            panic!("cannot write {name}: {error}");
        }
        // The test harness hides the `print!`s of a passing test, but not a direct write to stderr.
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
                for present in &self.0 {
                    present.check_from(&lines, &mut report);
                }
                report.updated = self.update(text, lines, &mut report);
            }
            Err(error) => report.errors.push(error.to_string()),
        }
        report
    }

    /// Returns the text of the file with the present types added, and with the present
    /// `#[ignorable]` marks copied to earlier versions. Comments and line endings are preserved.
    fn update(&self, text: &str, mut lines: Vec<SchemaLine>, report: &mut SchemaReport) -> String {
        let missing = &mut report.missing;
        let is_old = upgrade::is_of_an_old_file(&lines);
        let text = if text.trim().is_empty() { HEADER } else { text };
        let mut texts: Vec<_> = text.lines().map(|it| vec![it.to_owned()]).collect();
        for line in &mut lines {
            let before = line.to_string();
            verdict::mark(line, &self.0);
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
                // The new line goes after the previous version, so that a review shows what has
                // changed.
                new.number = earlier.next_back().map_or(texts.len() + 1, |it| it.number);
                texts.resize(texts.len().max(new.number), Vec::new());
                texts[new.number - 1].push(new.to_string());
                if is_old && upgrade::is_new_kind(&new) {
                    let note = "is not checked until `QUORATE_SCHEMA=update cargo test` adds it";
                    report.notes.push(format!("{}: {note}", new.subject));
                } else {
                    missing.push(new.subject.to_string());
                }
                lines.push(new);
            }
        }
        missing.sort();
        missing.dedup();
        let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
        texts.concat().join(end) + end
    }
}

fn is_generic<A>() -> bool {
    std::any::type_name::<A>().ends_with('>')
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
