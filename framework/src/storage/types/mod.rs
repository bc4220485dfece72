//! [`StoredTypes`]: finds a type of this program that can decode some stored data, and converts the
//! data for it (rule E7).
//!
//! The type with which data was saved is its *writer*. The *readers* are the program's present
//! type, and the earlier types that the program lists with `from`. A reader *reads* a value if the
//! value can be converted to the reader's type. A *shape* is the hash of a type's structure.

mod used_tables;

use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) use self::used_tables::UsedTables;
use super::stored::{StoredData, StoredState};
use crate::message::Body;
use crate::message::schema::{
    Conversion, Layout, Mismatch, OwnSchema, Schema, SchemaFile, Subject,
};
use crate::storage::upgrade::earlier_shape;

/// The index of a reader, and the conversion to its type.
type ReaderConversion = (usize, Result<Conversion, Mismatch>);

/// The types as which a program reads one kind of stored data, such as the states of one actor.
#[derive(Clone, Debug)]
pub struct StoredTypes {
    pub(crate) subject: Subject,
    /// The present type, followed by the earlier types that are listed with `from`.
    pub(crate) readers: Vec<&'static OwnSchema>,
    file: Arc<SchemaFile>,
    /// The tables that the system has used. `None` until `with_known` is called.
    tables: Option<Arc<UsedTables>>,
}

/// Says whether a program can read one stored value.
#[derive(Debug)]
pub enum Readability {
    /// The program reads each value of this type.
    AllValues,
    /// The program reads this value, and perhaps not others of its type.
    ThisValue,
    /// The program cannot read this value.
    Unreadable(Mismatch),
    /// The value belongs to a table whose types this process does not know.
    UnknownTable,
}

impl StoredTypes {
    /// Returns the types of the arguments of a supervisor's children.
    pub fn of_children(supervisor: &str, readers: &[&'static Schema]) -> Self {
        Self::new(Subject::children(supervisor), readers)
    }

    /// Returns the types of the values in a table of an actor.
    pub(crate) fn of_table(actor: &str, table: &str, readers: &[&'static Schema]) -> Self {
        Self::new(Subject::table(actor, table), readers)
    }

    pub(crate) fn new(subject: Subject, readers: &[&'static Schema]) -> Self {
        let readers = readers.iter().map(|it| it.own()).collect();
        Self {
            subject,
            readers,
            file: Arc::default(),
            tables: None,
        }
    }

    /// Adds the earlier types from a schema file, and the tables that the program has used.
    pub(crate) fn with_known(mut self, file: &Arc<SchemaFile>, tables: &Arc<UsedTables>) -> Self {
        (self.file, self.tables) = (Arc::clone(file), Some(Arc::clone(tables)));
        self
    }

    /// Returns the stored shapes whose values can all be read. The present type's shape comes
    /// first.
    pub fn shapes(&self) -> Vec<u64> {
        let mut shapes: Vec<_> = self.readers.iter().map(|it| it.layout.shape).collect();
        shapes.extend(
            self.readers
                .iter()
                .filter_map(|it| earlier_shape(&it.layout)),
        );
        for old in self.listed() {
            if !shapes.contains(&old.shape) && matches!(self.reader_of_all(old), Ok(Some(_))) {
                shapes.push(old.shape);
            }
        }
        shapes.into_iter().map(StoredState::shape_for).collect()
    }

    /// Returns the shapes of the types that a `from` converts.
    pub fn converted_shapes(&self) -> Vec<u64> {
        self.readers
            .iter()
            .skip(1)
            .map(|it| it.layout.shape)
            .collect()
    }

    /// Checks that stored data tells all of these types apart.
    ///
    /// # Errors
    /// Two types have the same shape, so old values would be read without their conversion.
    pub fn check_from_runs(&self) -> Result<(), String> {
        let shapes: BTreeSet<_> = self.readers.iter().map(|it| it.layout.shape).collect();
        if shapes.len() == self.readers.len() {
            return Ok(());
        }
        Err(format!(
            "{}: a `from` never runs, because two of the types have the same structure; rename \
             the field that has changed, or remove a `from` that changes nothing",
            self.subject
        ))
    }

    /// Returns the data in a form that [`StoredState::read`] takes for one of these types.
    ///
    /// # Errors
    /// The reason why the present type cannot read the data, if no other type can either.
    pub fn adapt(&self, saved: StoredState) -> Result<StoredState, Mismatch> {
        let is_own =
            |data: &StoredData<'_>| self.readers.iter().any(|it| data.has_shape_of(&it.layout));
        let Some(data) = saved.data().filter(|it| !is_own(it)) else {
            return Ok(saved);
        };
        let (reader, body) = self.convert(data)?;
        Ok(StoredState::with_schema(
            self.readers[reader],
            body.as_bytes(),
        ))
    }

    /// Returns whether one of these types reads a value.
    pub fn check(&self, value: &StoredState) -> Readability {
        let Some(data) = value.data().filter(|it| !self.shapes().contains(&it.shape)) else {
            return Readability::AllValues;
        };
        self.convert(data)
            .map_or_else(Readability::Unreadable, |_| Readability::ThisValue)
    }

    /// Like [`check`](Self::check), but for a value in a table of the actor whose state has these
    /// types. The table's types are known once the program has used the table. Until then, the
    /// schema file is consulted.
    pub fn check_entry(&self, table: &str, value: &StoredState) -> Readability {
        let subject = self.subject.table_beside(table);
        let used = self.tables.iter().flat_map(|it| it.types_of(&subject));
        let mut answers: Vec<_> = used
            .map(|mut types| {
                types.file = Arc::clone(&self.file);
                types.check(value)
            })
            .collect();
        if answers.is_empty() {
            let listed = self.file.lines_of(&subject);
            answers.extend(listed.map(|it| Readability::as_listed(value, &it.stored)));
        }
        let best = answers.into_iter().min_by_key(|it| match it {
            Readability::AllValues => 0,
            Readability::ThisValue => 1,
            Readability::Unreadable(_) | Readability::UnknownTable => 2,
        });
        best.unwrap_or(Readability::UnknownTable)
    }

    /// As [`StoredState::to_json`], but also for data without a schema whose type is known here.
    pub fn json(&self, saved: &StoredState) -> Option<String> {
        let data = saved.data()?;
        self.writer(data)?.json(data.bytes).ok()
    }

    /// Returns the index of the first type that reads the data, and the archive for that type.
    pub(crate) fn convert(&self, data: StoredData<'_>) -> Result<(usize, Body), Mismatch> {
        let unknown = "has no schema, and the program's schema file does not list its type";
        let (writer, body) = (
            self.writer(data).ok_or_else(|| Mismatch::new(unknown))?,
            data.body(),
        );
        let mut own_refusal = None;
        for (index, conversion) in self.conversions(&writer)? {
            match conversion.and_then(|it| it.apply(&body)) {
                Ok(converted) => return Ok((index, converted)),
                Err(refusal) if index == 0 => own_refusal = Some(refusal),
                Err(_) => {}
            }
        }
        Err(own_refusal.unwrap_or_else(|| Mismatch::new("is not read by this program")))
    }

    /// Returns the index of the first type that reads all values of `writer`.
    pub(crate) fn reader_of_all(&self, writer: &Layout) -> Result<Option<usize>, Mismatch> {
        Ok(self
            .conversions(writer)?
            .iter()
            .find(|it| takes_all(it))
            .map(|it| it.0))
    }

    /// Returns the conversion from `writer` to each reader, best first: the reader with the same
    /// shape, and then the readers that lack the fewest parts of `writer`. Without this order, the
    /// present type could take an old value that happens not to use a removed field or variant. The
    /// `From` that was written for the old type would then be skipped.
    fn conversions(&self, writer: &Layout) -> Result<Vec<ReaderConversion>, Mismatch> {
        let readers = self
            .readers
            .iter()
            .map(|it| Conversion::of_stored(writer, &it.layout));
        let mut all: Vec<_> = readers.enumerate().collect();
        // Prefers readers with the same integer types as the writer, because the `from` was written
        // for such a type.
        let changes = |it: &ReaderConversion| it.1.as_ref().map(|it| it.changes_integers).ok();
        let fits = |does_change| {
            all.iter()
                .any(|it| changes(it) == Some(does_change) && takes_all(it))
        };
        if fits(false) || (!fits(true) && all.iter().any(|it| changes(it) == Some(false))) {
            all.retain(|it| changes(it) != Some(true));
        }
        let differs = |(index, _): &ReaderConversion| {
            let reader = self.readers[*index];
            reader.layout.shape != writer.shape
                && earlier_shape(&reader.layout) != Some(writer.shape)
        };
        let lacking =
            |it: &ReaderConversion| it.1.as_ref().map_or(usize::MAX, Conversion::lacking_parts);
        all.sort_by_key(|it| (differs(it), lacking(it)));
        // A `From` may change the meaning of a field, so it must be neither skipped nor run twice.
        let fitting = all.iter().filter(|it| takes_all(it));
        if all.iter().all(differs) && fitting.count() > 1 {
            return Err(Mismatch::new(
                "fits several of the program's types; give its exact type a `from` of its own",
            ));
        }
        Ok(all)
    }

    /// Returns the type that has written the data. A schema in the data takes precedence. The
    /// schema file then only adds which fields later versions have marked as ignorable.
    fn writer(&self, data: StoredData<'_>) -> Option<Layout> {
        let listed = || self.listed().filter(|it| data.has_shape_of(it));
        let own = self
            .readers
            .iter()
            .map(|it| &it.layout)
            .find(|it| data.has_shape_of(it));
        let sole = || {
            listed()
                .next()
                .filter(|first| listed().all(|it| it.has_same_archives(first)))
        };
        let mut writer = data.writer().or_else(|| own.or_else(sole).cloned())?;
        listed().for_each(|it| writer.take_marks(it));
        Some(writer)
    }

    fn listed(&self) -> impl Iterator<Item = &Layout> {
        self.file.lines_of(&self.subject).map(|it| &it.stored)
    }
}

impl Readability {
    /// Compares a value with a type in the schema file. The program can read every type listed
    /// there.
    fn as_listed(value: &StoredState, listed: &Layout) -> Self {
        let Some(data) = value.data().filter(|it| !it.has_shape_of(listed)) else {
            return Self::AllValues;
        };
        let writer = data.writer().ok_or_else(|| Mismatch::new("has no schema"));
        writer
            .and_then(|it| Conversion::of_stored(&it, listed)?.apply(&data.body()))
            .map_or_else(Self::Unreadable, |_| Self::ThisValue)
    }
}

fn takes_all((_, conversion): &ReaderConversion) -> bool {
    conversion.as_ref().is_ok_and(Conversion::takes_all_values)
}
