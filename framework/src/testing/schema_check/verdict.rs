//! Judges one line of a schema file: whether the program still reads what that version has stored
//! or sends, and the other way round.

use std::collections::BTreeSet;

use super::SchemaReport;
use crate::actor::saved::StoredTypes;
use crate::message::schema::{Conversion, Layout, Mismatch, OwnSchema, SchemaLine};

/// A state, the arguments of children, or a method of the program that is checked.
#[derive(Debug)]
pub(super) struct PresentType {
    /// Has at least one reader.
    pub(super) stored: StoredTypes,
    pub(super) reply: Option<&'static OwnSchema>,
}

#[derive(Default)]
struct Verdict {
    errors: Vec<String>,
    notes: Vec<String>,
}

/// Adds the findings about a line to the report.
pub(super) fn judge(line: &SchemaLine, program: &[PresentType], report: &mut SchemaReport) {
    // The instances of a generic actor share a subject. The line is that of the nearest one.
    let present = program
        .iter()
        .filter(|it| it.stored.subject == line.subject);
    let nearest = present
        .map(|it| it.judge(line))
        .min_by_key(|it| (it.errors.len(), it.notes.len()));
    let Verdict { errors, notes } = nearest.unwrap_or_else(|| {
        let effect = match line.reply {
            Some(_) => "calls from older nodes fail, and its reminders are stuck",
            None => "its saved data is not read",
        };
        let error = format!(
            "the program no longer has it, so {effect}; keep it, or give a renamed actor its old name \
             by `#[actor(name = \"..\")]`"
        );
        Verdict { errors: vec![error], notes: Vec::new() }
    });
    let SchemaLine {
        subject, number, ..
    } = line;
    report.errors.extend(
        errors
            .iter()
            .map(|it| format!("{subject}, line {number}: {it}")),
    );
    for note in notes.iter().map(|it| format!("{subject}: {it}")) {
        if !report.notes.contains(&note) {
            report.notes.push(note);
        }
    }
}

impl PresentType {
    /// Returns the line for this type, without a number.
    pub(super) fn line(&self) -> SchemaLine {
        SchemaLine {
            number: 0,
            subject: self.stored.subject.clone(),
            stored: self.written().clone(),
            reply: self.reply.map(|it| it.layout.clone()),
        }
    }

    /// Gives the marks of this type's ignorable fields to one of its earlier versions.
    pub(super) fn mark(&self, line: &mut SchemaLine) {
        let pairs = [(&mut line.stored, self.written())].into_iter();
        for (old, new) in pairs.chain(line.reply.as_mut().zip(self.reply.map(|it| &it.layout))) {
            if line.subject == self.stored.subject && Conversion::between(old, new).is_ok() {
                old.take_marks(new);
            }
        }
    }

    /// Returns whether the data of a `from` is always taken for that of another type.
    pub(super) fn has_hidden_from(&self) -> bool {
        let shapes: BTreeSet<_> = self
            .stored
            .readers
            .iter()
            .map(|it| it.layout.shape)
            .collect();
        self.reply.is_none() && shapes.len() < self.stored.readers.len()
    }

    fn written(&self) -> &'static Layout {
        &self.stored.readers[0].layout
    }

    fn judge(&self, line: &SchemaLine) -> Verdict {
        let (mut verdict, old) = (Verdict::default(), &line.stored);
        if let (Some(old_reply), Some(reply)) = (&line.reply, self.reply) {
            verdict.compare(old, self.written(), &ARGUMENTS);
            verdict.compare(old_reply, &reply.layout, &REPLY);
            return verdict;
        }
        let reader = self
            .stored
            .reader_of_all(old)
            .map_err(|it| verdict.errors.push(it.to_string()));
        let reader = reader.ok().flatten().unwrap_or(0);
        if reader > 0 {
            let note = "older data is read by a conversion of yours; there is no way back after the next save";
            verdict.notes.push(note.to_owned());
        }
        let wording = match line.subject.to_string().split(' ').next() {
            Some("state") => &STATE,
            Some("table") => &TABLE,
            _ => &CHILDREN,
        };
        verdict.compare(old, &self.stored.readers[reader].layout, wording);
        verdict
    }
}

/// The words for one use of a type.
struct Wording {
    /// The beginning of each path.
    root: &'static str,
    /// The values, in the plural.
    values: &'static str,
    /// The remedy for any change.
    last_resort: &'static str,
}

const STATE: Wording = Wording {
    root: "",
    values: "saved states",
    last_resort: "keep the old type and add `#[saved(from = OldState)]`",
};
const TABLE: Wording = Wording {
    root: "",
    values: "entries",
    last_resort: "keep the old type and add it to the table by `Table::from`",
};
const CHILDREN: Wording = Wording {
    root: "",
    values: "arguments of children",
    last_resort: "keep the old type and add `.arguments_from(NAME, |old: OldArguments| ..)`",
};
const ARGUMENTS: Wording = Wording {
    root: "",
    values: "calls and reminders",
    last_resort: "keep the method and add one with another name",
};
const REPLY: Wording = Wording {
    root: "reply",
    values: "replies",
    ..ARGUMENTS
};

impl Verdict {
    /// Compares two versions of a type in both directions.
    fn compare(&mut self, old: &Layout, new: &Layout, wording: &Wording) {
        let Wording {
            root,
            values,
            last_resort,
        } = wording;
        let mut refuse = |mut mismatch: Mismatch, reader: &str| {
            mismatch.path.insert_str(0, root);
            let remedies = [mismatch.remedy, last_resort].join("; or ");
            let remedies = remedies.trim_start_matches("; or ");
            self.errors
                .push(format!("{reader} {values}: {mismatch}; {remedies}"));
        };
        let (forward, back) = (
            "this version cannot read older",
            "older versions cannot read the new",
        );
        let refusals = Conversion::refusals(old, new);
        if !refusals.is_empty() {
            return refusals.into_iter().for_each(|it| refuse(it, forward));
        }
        let way_back = match Conversion::between(new, old) {
            Ok(conversion) => conversion,
            Err(mismatch) => return refuse(mismatch, back),
        };
        if old.shape == new.shape && !old.has_same_archives(new) {
            let variant = old.renumbered_variant(new).unwrap_or_default();
            self.errors.push(format!(
                "the variant `{variant}` has another number, so the {values} of Quorate's releases \
                 without schemas would be misread; keep the numbers, unless no such node or data is left"
            ));
        }
        let dropped = Conversion::between(old, new)
            .map(|it| it.dropped_fields)
            .unwrap_or_default();
        let notes = [
            (
                dropped,
                "is gone, which needs its mark on all nodes first; it is dropped from older",
            ),
            (way_back.dropped_fields, "is dropped by older versions from"),
            (
                way_back.unknown_fields,
                "is new; if it is set, older versions refuse the",
            ),
            (
                way_back.unknown_variants,
                "is new; if it is used, older versions refuse the",
            ),
        ];
        for (paths, effect) in notes {
            self.notes.extend(
                paths
                    .iter()
                    .map(|path| format!("`{root}{path}` {effect} {values}")),
            );
        }
    }
}
