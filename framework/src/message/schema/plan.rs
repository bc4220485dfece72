//! [`Conversion`]: compares two versions of a type, and plans the steps that turn an archive of one
//! into an archive of the other (rules E2 to E4).
//!
//! The *writer* is the version that has produced the archive, and the *reader* is the version that
//! wants to read it. In this file, `old` is always the writer's type and `new` the reader's, even
//! if the reader is the earlier version of the program.

use std::collections::BTreeMap;
use std::fmt;

use super::integer::Integer;
use super::layout::{LaidField, LaidVariant, Layout, Structure};

/// A plan for rewriting the archives of one type into those of another.
#[derive(Debug)]
pub struct Conversion {
    /// `None` if the archives stay as they are.
    pub(super) root: Option<Values>,
    /// The paths of the variants that the reader lacks. A value with one of them is refused.
    pub(crate) unknown_variants: Vec<String>,
    /// The paths of the optional fields that the reader lacks. A value that sets one is refused.
    pub(crate) unknown_fields: Vec<String>,
    /// The paths of the integers that have a narrower type at the reader. A value that does not fit
    /// is refused.
    pub(crate) narrowed: Vec<String>,
    /// Whether any integer has another type at the reader.
    pub(crate) changes_integers: bool,
    /// The paths of the ignorable fields that the reader lacks.
    pub(crate) dropped_fields: Vec<String>,
    /// For each set whose elements lose an ignorable field, the path of one such field.
    pub(crate) thinned_sets: Vec<String>,
    /// The differences that make the conversion impossible for all values. A plan that has any is
    /// never returned to a caller.
    mismatches: Vec<Mismatch>,
}

/// The conversion of consecutive values of one type, such as the elements of a list.
#[derive(Debug)]
pub(super) struct Values {
    pub(super) old_size: usize,
    pub(super) new_size: usize,
    pub(super) new_align: usize,
    pub(super) step: Step,
}

#[derive(Debug)]
pub(super) enum Step {
    /// Copies so many bytes.
    Copy(usize),
    /// Converts an integer from the old type to the new one. The `usize` is an index into
    /// [`Conversion::narrowed`], for the error about a value that does not fit.
    Integer(Integer, Integer, usize),
    Text,
    Ref,
    List(Box<Values>),
    /// A set whose elements lose a field, and must still differ. The number is an index of
    /// [`Conversion::thinned_sets`].
    ThinnedSet(usize, Box<Values>),
    Boxed(Box<Values>),
    Nested(Box<Values>),
    Array(usize, Box<Values>),
    /// The old and the new offset of each field, in the reader's order.
    Fields(Vec<(usize, usize, Step)>),
    /// The new tag and the step for each old tag.
    Variants(BTreeMap<u8, (u8, Step)>),
    EmptyText,
    /// An empty list of elements with this alignment.
    EmptyList(usize),
    /// Refuses a `Some`. The number is an index of [`Conversion::unknown_fields`].
    UnknownField(usize),
    /// Refuses the value. The number is an index of [`Conversion::unknown_variants`].
    UnknownVariant(usize),
}

/// The reason why a type or a value is not converted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Mismatch {
    /// The path of the field, such as `.lines.sku`. Empty for the whole value.
    pub(crate) path: String,
    /// Continues a sentence that begins with the path.
    pub(crate) problem: String,
    /// Says what the author of the reader can write instead. May be empty.
    pub(crate) remedy: &'static str,
}

impl Conversion {
    /// Compares two types.
    ///
    /// # Errors
    /// The types differ so that no value can be converted, or so that a value could be misread.
    pub fn between(writer: &Layout, reader: &Layout) -> Result<Self, Mismatch> {
        if writer.has_same_archives(reader) {
            check_argument_names(writer, reader).map(|()| Self::identity())
        } else {
            Self::rewriting(writer, reader)
        }
    }

    /// Like [`between`](Self::between), but for stored data, where narrowing an integer is an error
    /// (rule E12). The newer version may have converted the data from the narrow type by the user's
    /// own code, as with `#[autosaved(from = Old)]`. If an older version could narrow the data and
    /// save it after a rollback, the next upgrade would run that code a second time.
    pub(crate) fn of_stored(writer: &Layout, reader: &Layout) -> Result<Self, Mismatch> {
        let plan = Self::between(writer, reader)?;
        let refusal = plan.narrowed.first().map(|it| Mismatch::narrowed(it));
        refusal.map_or(Ok(plan), Err)
    }

    /// As [`between`](Self::between), but rewrites the archives of equal types too.
    ///
    /// # Errors
    /// As for `between`.
    pub fn rewriting(writer: &Layout, reader: &Layout) -> Result<Self, Mismatch> {
        let plan = Self::plan(writer, reader)?;
        plan.mismatches.first().cloned().map_or(Ok(plan), Err)
    }

    /// Returns each reason for which a value of the writer may be refused.
    pub fn refusals(writer: &Layout, reader: &Layout) -> Vec<Mismatch> {
        match Self::between(writer, reader).or_else(|_| Self::plan(writer, reader)) {
            Ok(plan) => (plan.mismatches.into_iter())
                .chain(plan.unknown_fields.iter().map(|it| Mismatch::gone(it)))
                .chain(plan.narrowed.iter().map(|it| Mismatch::narrowed(it)))
                .chain(
                    plan.unknown_variants
                        .iter()
                        .map(|it| Mismatch::unknown_variant(it)),
                )
                .collect(),
            Err(mismatch) => vec![mismatch],
        }
    }

    fn plan(writer: &Layout, reader: &Layout) -> Result<Self, Mismatch> {
        check_argument_names(writer, reader)?;
        if writer.has_opaque_part() || reader.has_opaque_part() {
            return Err(Mismatch::new(
                "has changed, and is opaque: it contains a hand-written `Message`, or exceeds the \
                 limits of a schema",
            ));
        }
        let mut conversion = Self::identity();
        conversion.root = Some(conversion.values(writer, reader, "")?);
        Ok(conversion)
    }

    fn identity() -> Self {
        Self {
            root: None,
            unknown_variants: Vec::new(),
            unknown_fields: Vec::new(),
            narrowed: Vec::new(),
            changes_integers: false,
            dropped_fields: Vec::new(),
            thinned_sets: Vec::new(),
            mismatches: Vec::new(),
        }
    }

    /// Returns whether the reader can take the writer's archives as they are.
    pub(crate) fn is_identity(&self) -> bool {
        self.root.is_none()
    }

    /// Returns whether the reader's type can represent every value of the writer's type.
    pub fn takes_all_values(&self) -> bool {
        self.lacking_parts() == 0
    }

    /// Returns the number of variants, optional fields and wide integers that the reader lacks.
    pub(crate) fn lacking_parts(&self) -> usize {
        self.unknown_variants.len() + self.unknown_fields.len() + self.narrowed.len()
    }

    fn values(&mut self, old: &Layout, new: &Layout, path: &str) -> Result<Values, Mismatch> {
        Ok(Values {
            old_size: old.size,
            new_size: new.size,
            new_align: new.align,
            step: self.step(old, new, path)?,
        })
    }

    fn step(&mut self, old: &Layout, new: &Layout, path: &str) -> Result<Step, Mismatch> {
        let other_type = || {
            let name = |it: &Layout| match it.structure {
                Structure::Array(length, _) => format!("array<{length}>"),
                _ => it.word.clone(),
            };
            let problem = format!(
                "was written as `{}`, and is read as `{}`",
                name(old),
                name(new)
            );
            Mismatch::at(
                path,
                problem,
                "keep its type, and add an `Option` field with the new one",
            )
        };
        if matches!(&old.structure, Structure::Union(variants) if variants.is_empty()) {
            // An enum without variants has no value that could be misread, so it converts to any
            // type.
            return Ok(Step::Variants(BTreeMap::new()));
        }
        if old.word != new.word {
            return self.integer(old, new, path).ok_or_else(other_type);
        }
        if old.has_same_archives(new)
            && old.size == new.size
            && !old.contains(|it| it.structure.is_pointer())
        {
            return Ok(Step::Copy(old.size));
        }
        let word = old.word.as_str();
        Ok(match (&old.structure, &new.structure) {
            _ if old.is_ref() => Step::Ref,
            // The items of a stream are converted later, when they are sent. This only refuses item
            // types that can never be converted.
            (Structure::Stream(old), Structure::Stream(new)) => {
                self.step(old, new, path).map(|_| Step::Ref)?
            }
            (Structure::Text, Structure::Text) => Step::Text,
            (Structure::StoredAs(old), Structure::StoredAs(new)) => self.step(old, new, path)?,
            (Structure::List(old), Structure::List(new)) => {
                let dropped_before = self.dropped_fields.len();
                let entries = self.values(old, new, path)?;
                // If the keys of a map lose a field, two keys may become equal, and the value of
                // one of them would be lost.
                let (key, mut dropped) = (
                    extended(path, ".", "0"),
                    self.dropped_fields[dropped_before..].iter(),
                );
                if word == "map"
                    && let Some(field) = dropped.find(|it| it.starts_with(&key))
                {
                    let problem = "cannot be dropped, because it is in the key of a map";
                    return Err(Mismatch::at(
                        field,
                        problem,
                        "make it an `Option` without `#[ignorable]`",
                    ));
                }
                match self.dropped_fields.get(dropped_before) {
                    Some(field) if word == "set" => {
                        self.thinned_sets.push(field.clone());
                        Step::ThinnedSet(self.thinned_sets.len() - 1, entries.into())
                    }
                    _ => Step::List(entries.into()),
                }
            }
            (Structure::Boxed(old), Structure::Boxed(new)) => {
                Step::Boxed(self.values(old, new, path)?.into())
            }
            (Structure::Nested(old), Structure::Nested(new)) => {
                Step::Nested(self.values(old, new, path)?.into())
            }
            (Structure::Array(length, old), Structure::Array(new_length, new))
                if length == new_length =>
            {
                Step::Array(*length, self.values(old, new, path)?.into())
            }
            (Structure::Record(old), Structure::Record(new)) => self.fields(word, old, new, path),
            (Structure::Union(old), Structure::Union(new)) => self.variants(word, old, new, path),
            _ => return Err(other_type()),
        })
    }

    fn integer(&mut self, old: &Layout, new: &Layout, path: &str) -> Option<Step> {
        let (old, new, index) = (Integer::of(old)?, Integer::of(new)?, self.narrowed.len());
        if !old.widens_to(new) {
            self.narrowed
                .push(new.widens_to(old).then(|| path.to_owned())?);
        }
        self.changes_integers = true;
        Some(Step::Integer(old, new, index))
    }

    fn variants(
        &mut self,
        word: &str,
        old: &[LaidVariant],
        new: &[LaidVariant],
        path: &str,
    ) -> Step {
        let mut steps = BTreeMap::new();
        for old in old {
            let path = if word == "option" {
                path.to_owned()
            } else {
                extended(path, "::", &old.name)
            };
            let step = if let Some(new) = new.iter().find(|it| it.name == old.name) {
                (new.tag, self.fields(word, &old.fields, &new.fields, &path))
            } else {
                self.unknown_variants.push(path);
                (0, Step::UnknownVariant(self.unknown_variants.len() - 1))
            };
            steps.insert(old.tag, step);
        }
        Step::Variants(steps)
    }

    fn fields(&mut self, word: &str, old: &[LaidField], new: &[LaidField], path: &str) -> Step {
        let key = |index: usize, field: &LaidField| match word {
            "arguments" => index.to_string(),
            _ => field.name.clone(),
        };
        let path_of = |field: &LaidField| match word {
            "option" | "result" => path.to_owned(),
            _ => extended(path, ".", &field.name),
        };
        let mut unmatched: BTreeMap<_, _> = (0..)
            .zip(old)
            .map(|(index, it)| (key(index, it), it))
            .collect();
        let pairs: Vec<_> = (0..)
            .zip(new)
            .map(|(index, it)| (unmatched.remove(&key(index, it)), it))
            .collect();
        let mut steps = Vec::new();
        for gone in unmatched.into_values() {
            if gone.is_ignorable {
                self.dropped_fields.push(path_of(gone));
            } else if gone.layout.word == "option" {
                steps.push((
                    gone.offset,
                    0,
                    Step::UnknownField(self.unknown_fields.len()),
                ));
                self.unknown_fields.push(path_of(gone));
            } else {
                self.mismatches.push(Mismatch::gone(&path_of(gone)));
            }
        }
        for (old, new) in pairs {
            let path = path_of(new);
            let step = match old {
                Some(old) => self.step(&old.layout, &new.layout, &path),
                None => empty(new, &path),
            };
            match step {
                Ok(step) => steps.push((old.map_or(0, |it| it.offset), new.offset, step)),
                Err(mismatch) => self.mismatches.push(mismatch),
            }
        }
        steps.retain(|(.., step)| !matches!(step, Step::Copy(0)));
        Step::Fields(steps)
    }
}

/// Returns the step that fills in a field which the writer lacks. The output begins as zeros, which
/// already mean `None`, 0 and `false`, so those need only the no-op `Copy(0)`.
fn empty(field: &LaidField, path: &str) -> Result<Step, Mismatch> {
    match &field.layout.structure {
        _ if field.layout.word == "option" => Ok(Step::Copy(0)),
        Structure::Plain if field.is_ignorable => Ok(Step::Copy(0)),
        Structure::Text if field.is_ignorable => Ok(Step::EmptyText),
        Structure::List(element) if field.is_ignorable => Ok(Step::EmptyList(element.align)),
        _ => Err(Mismatch::at(
            path,
            "is required, and the writer's type lacks it",
            "make it an `Option`, or mark it `#[ignorable]`",
        )),
    }
}

/// Returns an error if an argument has moved. Arguments are matched by position, so that they can
/// be renamed. But if the same name appears at another position, matching by position would give
/// its value to the wrong argument.
fn check_argument_names(old: &Layout, new: &Layout) -> Result<(), Mismatch> {
    let ("arguments", Structure::Record(old), Structure::Record(new)) =
        (&*old.word, &old.structure, &new.structure)
    else {
        return Ok(());
    };
    let positions: BTreeMap<_, _> = new.iter().map(|it| &it.name).zip(0..).collect();
    let has_moved =
        |(index, it): &(usize, &LaidField)| positions.get(&it.name).is_some_and(|new| new != index);
    old.iter()
        .enumerate()
        .find(has_moved)
        .map_or(Ok(()), |(_, moved)| {
            let remedy = "keep the order of the arguments, and add new ones at the end";
            Err(Mismatch::at(
                &extended("", ".", &moved.name),
                "has another position",
                remedy,
            ))
        })
}

/// Appends a name to a path. The length is capped to bound the memory of a plan, which keeps a path
/// for each field that the reader lacks.
fn extended(path: &str, separator: &str, name: &str) -> String {
    const PATH_BYTES_MAX: usize = 512;
    let whole = format!("{path}{separator}{name}");
    whole[..whole.floor_char_boundary(PATH_BYTES_MAX)].to_owned()
}

impl Mismatch {
    pub(crate) fn new(problem: impl Into<String>) -> Self {
        Self::at("", problem, "")
    }

    pub(crate) fn at(path: &str, problem: impl Into<String>, remedy: &'static str) -> Self {
        Self {
            path: path.to_owned(),
            problem: problem.into(),
            remedy,
        }
    }

    pub(crate) fn gone(path: &str) -> Self {
        let remedy = "mark it `#[ignorable]` in one version, and remove it in the next; or give a \
                      renamed field `#[was = \"..\"]`";
        Self::at(path, "is a field that the reader's type lacks", remedy)
    }

    pub(crate) fn narrowed(path: &str) -> Self {
        Self::at(
            path,
            "is too wide for the reader's integer",
            "keep the wider type",
        )
    }

    pub(crate) fn unknown_variant(path: &str) -> Self {
        Self::at(
            path,
            "is a variant that the reader's type lacks",
            "keep the variant, or give a renamed one `#[was = \"..\"]`",
        )
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.path {
            "" => write!(f, "the value {}", self.problem),
            path => write!(f, "`{path}` {}", self.problem),
        }
    }
}
