//! Checks one line of a schema file, which describes one version of a type. The check goes both
//! ways: the present program must be able to decode the data of that version, and that version must
//! be able to decode the data of the present program.

use super::{SchemaReport, keys};
use crate::message::schema::{Conversion, Layout, Mismatch, OwnSchema, SchemaLine, Subject};
use crate::storage::StoredTypes;

/// A type that the checked program has now, such as a state, the arguments of children, or the
/// signature of a method.
#[derive(Debug)]
pub(super) struct PresentType {
    /// The types that the program can read, of which there is at least one. The first is also the
    /// type that it writes.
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
    let Verdict { errors, notes } =
        nearest(line, program).map_or_else(|| Verdict::of_lost(line), |it| it.1);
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

/// Copies the present `#[ignorable]` marks of a type to the earlier version in `line`.
pub(super) fn mark(line: &mut SchemaLine, program: &[PresentType]) {
    let Some((present, _)) = nearest(line, program) else {
        return;
    };
    let pairs = [(&mut line.stored, present.written())].into_iter();
    for (old, new) in pairs.chain(line.reply.as_mut().zip(present.reply.map(|it| &it.layout))) {
        if Conversion::between(old, new).is_ok() {
            old.take_marks(new);
        }
    }
}

/// Returns the present type that a line belongs to, with the verdict for that pair. The instances
/// of a generic actor share one subject, so several types may match. This picks the type that fits
/// best, or the second best for a line `instance ACTOR#2`, and so on.
fn nearest<'p>(
    line: &SchemaLine,
    program: &'p [PresentType],
) -> Option<(&'p PresentType, Verdict)> {
    let (subject, rank) = match line.subject.words() {
        ("instance", name) => {
            let (actor, count) = name.rsplit_once('#')?;
            (
                Subject::state(actor),
                count.parse::<usize>().ok()?.checked_sub(1)?,
            )
        }
        _ => (line.subject.clone(), 0),
    };
    let present = program.iter().filter(|it| it.stored.subject == subject);
    let mut all: Vec<_> = present.map(|it| (it, it.judge(line))).collect();
    all.sort_by_key(|(it, verdict)| {
        let differs = *it.written() != line.stored || it.line().reply != line.reply;
        (verdict.errors.len(), verdict.notes.len(), differs)
    });
    all.into_iter().nth(rank)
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

    /// Reports a `from` conversion, as in `#[autosaved(from = Old)]`, that would never run, or that
    /// could run twice on the same data.
    pub(super) fn check_from(&self, lines: &[SchemaLine], report: &mut SchemaReport) {
        let StoredTypes {
            subject, readers, ..
        } = &self.stored;
        if !matches!(subject.words().0, "state" | "table" | "children") {
            return;
        }
        let reads_new =
            |old: &&OwnSchema| Conversion::of_stored(self.written(), &old.layout).is_ok();
        if let Err(why) = self.stored.check_from_runs() {
            report.errors.push(why);
        } else if subject.words().0 != "children" && readers[1..].iter().any(reads_new) {
            let mut listed = lines.iter().filter(|it| it.subject == *subject).peekable();
            // A type that the file already lists may be deployed, and can no longer be changed. So
            // the finding is an error only for a new type.
            let is_new =
                listed.peek().is_some() && listed.all(|it| it.stored.shape != self.written().shape);
            let findings = if is_new {
                &mut report.errors
            } else {
                &mut report.notes
            };
            findings.push(format!(
                "{subject}: the type of a `from` also reads new values, so after a rollback the \
                 conversion would run twice; give the new type a required field that the old one lacks"
            ));
        }
    }

    pub(super) fn written(&self) -> &'static Layout {
        &self.stored.readers[0].layout
    }

    fn judge(&self, line: &SchemaLine) -> Verdict {
        let (mut verdict, old) = (Verdict::default(), &line.stored);
        if let (Some(old_reply), Some(reply)) = (&line.reply, self.reply) {
            verdict.compare(old, self.written(), &ARGUMENTS);
            verdict.compare(old_reply, &reply.layout, &REPLY);
            verdict.compare_argument_names(old, self.written());
            return verdict;
        }
        let kind = line.subject.words().0;
        if kind == "index" {
            (verdict.notes).extend((old != self.written()).then(|| FILLED_ANEW.to_owned()));
            return verdict;
        }
        if kind == "keys" && !keys::fit(old, self.written()) {
            verdict.errors.push(format!(
                "the keys were `{old}`, and are `{}`, so the stored entries would not be found; \
                 use a table with another name",
                self.written()
            ));
        }
        if kind == "keys" || (kind == "name" && (old.size == 0 || self.written().size == 0)) {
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
        let wording = match kind {
            "children" => &CHILDREN,
            "table" => &TABLE,
            "effect" => &EFFECT,
            "workflow" => &WORKFLOW,
            _ => &STATE,
        };
        verdict.compare(old, &self.stored.readers[reader].layout, wording);
        verdict
    }
}

const FILLED_ANEW: &str = "is changed or gone, so its reads are incomplete during the upgrade, and \
                           after a rollback until the index is filled again";

/// The parts of the report's sentences that depend on what a type is used for.
struct Wording {
    /// The prefix for the paths of fields.
    root: &'static str,
    /// The noun for values of this type, in the plural.
    values: &'static str,
    /// The remedy that works for any incompatible change.
    last_resort: &'static str,
    /// The text that says what follows when an integer has become wider.
    wider: &'static str,
}

const STATE: Wording = Wording {
    root: "",
    values: "saved states",
    last_resort: "keep the old type and add `from = OldState` to the attribute of the state",
    wider: "is wider, so there is no way back: older versions refuse all new",
};
const TABLE: Wording = Wording {
    values: "entries",
    last_resort: "keep the old type and add it to the table by `Table::from`",
    ..STATE
};
const EFFECT: Wording = Wording {
    values: "inputs",
    last_resort: "keep the effect and its function, and add one with another name",
    ..STATE
};
const WORKFLOW: Wording = Wording {
    values: "values of workflows",
    last_resort: "keep the workflow or the signal, and add one with another name",
    ..STATE
};
const CHILDREN: Wording = Wording {
    values: "arguments of children",
    last_resort: "keep the old type and add `.arguments_from(NAME, |old: OldArguments| ..)`",
    ..STATE
};
const ARGUMENTS: Wording = Wording {
    root: "",
    values: "calls and reminders",
    last_resort: "keep the method and add one with another name",
    wider: "is wider, so older versions refuse its large values in calls, and all its values in \
            saved",
};
const REPLY: Wording = Wording {
    root: "reply",
    values: "replies",
    wider: "is wider; if its value does not fit the old type, older versions refuse the",
    ..ARGUMENTS
};

impl Verdict {
    /// Returns the verdict for a line whose type the program no longer has.
    fn of_lost(line: &SchemaLine) -> Self {
        const RENAMED: &str = "or give a renamed actor its old name by `#[actor(name = \"..\")]`";
        let (effect, remedy) = match line.subject.words().0 {
            // The line of the table or of the state reports the loss already.
            "keys" | "instance" => return Self::default(),
            "index" => {
                return Self {
                    errors: Vec::new(),
                    notes: vec![FILLED_ANEW.to_owned()],
                };
            }
            "name" => (
                "all data that is stored under it is hidden",
                "in its `Name::new(..)`, and as the same kind of actor",
            ),
            "table" => (
                "its entries are hidden",
                "with this name in its `Table::new(..)`, or give a renamed actor its old name by \
                 `#[actor(name = \"..\")]`",
            ),
            "effect" => (
                "its saved effects are stuck",
                "with its function, until `quorate messages` lists none of them",
            ),
            "workflow" => (
                "the workflows that have saved it stall",
                "until `quorate workflows` lists none of them",
            ),
            "method" => (
                "calls from older nodes fail, and its reminders are stuck",
                "give a renamed method `#[was = \"..\"]`, or give a renamed actor its old name by \
                 `#[actor(name = \"..\")]`",
            ),
            _ => ("its saved data is not read", RENAMED),
        };
        Self {
            errors: vec![format!(
                "the program no longer has it, so {effect}; keep it, {remedy}"
            )],
            notes: Vec::new(),
        }
    }

    /// Adds a note for each renamed argument. Arguments are matched by position, so only the
    /// programmer can tell whether the meaning has changed along with the name.
    fn compare_argument_names(&mut self, old: &Layout, new: &Layout) {
        for ((old, _), (new, _)) in old.fields().into_iter().zip(new.fields()) {
            if old != new {
                self.notes.push(format!(
                    "`{new}` gets the values that older calls, reminders and durable messages have \
                     for `{old}`; if it means something else, keep `{old}` and add `{new}` at the end"
                ));
            }
        }
    }

    /// Compares two versions of a type in both directions.
    fn compare(&mut self, old: &Layout, new: &Layout, wording: &Wording) {
        let Wording {
            root,
            values,
            last_resort,
            wider,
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
        let (dropped, thinned) = Conversion::between(old, new)
            .map(|it| (it.dropped_fields, it.thinned_sets))
            .unwrap_or_default();
        let notes = [
            (
                dropped,
                "is gone, which needs its mark on all nodes first; it is dropped from older",
            ),
            (
                thinned,
                "is in a set; if two elements differ only in it, this version refuses the older",
            ),
            (way_back.dropped_fields, "is dropped by older versions from"),
            (
                way_back.unknown_fields,
                "is new; if it is set, older versions refuse the",
            ),
            (way_back.narrowed, wider),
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
