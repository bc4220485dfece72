//! [`Layout`]: a schema with all that follows from it: its shape (a hash of the structure), its
//! size, and the offsets of its fields in an archive of rkyv 0.8. A struct is laid out as
//! `repr(C)`, and an enum as `repr(u8)`.
//!
//! A *word* is the name of a kind of type in the text of a schema, such as `u64` or `vec`. A type
//! is *opaque* if only its shape is known, as with a hand-written `Message`.

use std::sync::{Arc, OnceLock};

use super::tree::{Schema, SchemaField};
use crate::message::shape::{number, start, text};

/// Sizes are capped at this value, so that no sum of sizes overflows. No archive is this large.
const SIZE_MAX: usize = 1 << 30;

/// The stored forms of the types that are made of simpler ones. They never change.
const FORMS: &[(&str, &str)] = &[
    ("address", "tuple<string,u64,u64>"),
    ("date", "i32"),
    ("decimal", "tuple<i128,u8>"),
    ("duration", "tuple<u64,u32>"),
    ("ip", "enum{V4{0:ipv4},V6{0:ipv6}}"),
    ("ipv4", "array<4,u8>"),
    ("ipv6", "array<16,u8>"),
    ("json", "string"),
    ("local_timestamp", "tuple<i64,u32>"),
    ("offset_timestamp", "tuple<i64,u32,i32>"),
    ("serde", "string"),
    ("signed_duration", "tuple<i64,i32>"),
    (
        "socket",
        "enum{V4{0:tuple<ipv4,u16>},V6{0:tuple<ipv6,u16,u32,u32>}}",
    ),
    ("time_of_day", "tuple<u32,u32>"),
    ("timestamp", "tuple<i64,u32>"),
    ("uuid", "array<16,u8>"),
];

/// A schema, ready for reading archives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// The kind of type, such as `vec`. Except for integers, only types with the same word can be
    /// converted to each other.
    pub(super) word: String,
    pub(super) structure: Structure,
    /// The size of a value in bytes, without the data that it points to.
    pub size: usize,
    /// The alignment of a value.
    pub align: usize,
    /// The hash of the type's structure, as rule W29 defines it.
    pub shape: u64,
    /// A hash of the tags of all enum variants in the type, because the shape does not cover tags.
    /// It is 0 if the tag of each variant equals its index.
    pub(super) numbering: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Structure {
    /// Bytes without a pointer.
    Plain,
    Text,
    /// A type that is stored as this simpler type.
    StoredAs(Arc<Layout>),
    List(Box<Layout>),
    Boxed(Box<Layout>),
    /// A whole archive within a list of bytes.
    Nested(Box<Layout>),
    /// The address of a stream, whose items have this type.
    Stream(Box<Layout>),
    Array(usize, Box<Layout>),
    Record(Vec<LaidField>),
    Union(Vec<LaidVariant>),
    /// The size is unknown, and so are the offsets in each type that contains this one.
    Opaque,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LaidField {
    pub(super) name: String,
    pub(super) is_ignorable: bool,
    /// Only set by [`Layout::of`], because the text of a schema lacks this mark.
    pub(super) is_private: bool,
    pub(super) offset: usize,
    pub(super) layout: Layout,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LaidVariant {
    pub(super) name: String,
    pub(super) tag: u8,
    pub(super) fields: Vec<LaidField>,
}

impl Layout {
    /// Returns this record with the mark `#[ignorable]` at the fields with these indexes.
    pub(crate) fn with_ignorable(mut self, indexes: &[u32]) -> Self {
        if let Structure::Record(fields) = &mut self.structure {
            for (index, field) in (0..).zip(fields) {
                field.is_ignorable |= indexes.contains(&index);
            }
        }
        self
    }

    /// Computes the layout of a type of this program, with the marks of its private fields.
    pub fn of(schema: &Schema) -> Self {
        let all = |schemas: &[&Schema]| schemas.iter().map(|it| Self::of(it)).collect();
        let fields = |fields: &[SchemaField]| {
            let laid = |it: &SchemaField| LaidField {
                is_private: it.is_private,
                ..LaidField::new(it.name, it.is_ignorable, Self::of(it.schema))
            };
            fields.iter().map(laid).collect()
        };
        let layout = match *schema {
            Schema::Word(word) => Self::word(word),
            Schema::Of(word, parameters) => Self::generic(word, all(parameters)),
            Schema::Array(length, element) => Some(Self::array(length, Self::of(element))),
            Schema::Actor(name) => Self::actor(name),
            Schema::Struct(own) => Some(Self::record("struct", fields(own))),
            Schema::Enum(variants) => Self::variants(
                variants
                    .iter()
                    .map(|it| (it.name, it.tag, fields(it.fields)))
                    .collect(),
            ),
            Schema::Arguments(names, types) => {
                let mut fields = numbered(all(types));
                for (field, name) in fields.iter_mut().zip(names) {
                    (*name).clone_into(&mut field.name);
                }
                Some(Self::record("arguments", fields))
            }
            Schema::Opaque(shape) => Some(Self::opaque(shape, 0)),
            Schema::Named(.., named) => Some(Self::of(named)),
        };
        layout.expect("this crate and its annotations write only known words and distinct tags")
    }

    /// Returns the layout of a type without parameters, if the word is known.
    pub(super) fn word(word: &str) -> Option<Self> {
        let plain = |size: usize| (Structure::Plain, (size, size.max(1)));
        let (structure, extent) = match word {
            "()" => plain(0),
            "bool" | "u8" | "i8" => plain(1),
            "u16" | "i16" => plain(2),
            "u32" | "i32" | "f32" | "char" => plain(4),
            "u64" | "i64" | "f64" => plain(8),
            "u128" | "i128" => plain(16),
            "string" => (Structure::Text, (8, 4)),
            _ => stored_as(form_of(word)?),
        };
        Some(Self::new(word, structure, extent, start(word)))
    }

    /// Returns the layout of a type with parameters, or `None` if the word is unknown or takes
    /// another number of parameters.
    pub(super) fn generic(word: &str, mut parameters: Vec<Self>) -> Option<Self> {
        let shape = parameters
            .iter()
            .fold(start(word), |hash, it| number(hash, it.shape));
        let variant = |name: &str, tag, types| LaidVariant {
            name: name.to_owned(),
            tag,
            fields: numbered(types),
        };
        let (structure, extent) = match (word, parameters.len()) {
            ("tuple", _) => return Some(Self::record(word, numbered(parameters))),
            ("vec" | "set", 1) => (Structure::List(parameters.pop()?.into()), (8, 4)),
            ("map", 2) => (
                Structure::List(Self::generic("tuple", parameters)?.into()),
                (8, 4),
            ),
            ("box", 1) => (Structure::Boxed(parameters.pop()?.into()), (4, 4)),
            ("archive", 1) => (Structure::Nested(parameters.pop()?.into()), (8, 4)),
            ("stream", 1) => (Structure::Stream(parameters.pop()?.into()), (24, 8)),
            ("nonzero", 1) => stored_as(parameters.pop()?.into()),
            ("option", 1) => union(vec![
                variant("None", 0, vec![]),
                variant("Some", 1, parameters),
            ]),
            ("result", 2) => {
                let error = variant("Err", 1, parameters.split_off(1));
                union(vec![variant("Ok", 0, parameters), error])
            }
            _ => return None,
        };
        Some(Self::new(word, structure, extent, shape))
    }

    pub(super) fn array(length: usize, element: Self) -> Self {
        let extent = (
            element.size.saturating_mul(length).min(SIZE_MAX),
            element.align,
        );
        let shape = number(number(start("array"), length as u64), element.shape);
        Self::new(
            "array",
            Structure::Array(length, element.into()),
            extent,
            shape,
        )
    }

    /// Returns the layout of a ref. Its word has the actor's name, in which `%`, `>` and white
    /// space are percent-encoded.
    pub(super) fn actor(name: &str) -> Option<Self> {
        let escaped = name.chars().map(|it| match it {
            '%' | '>' | '\0'..=' ' => format!("%{:02x}", u32::from(it)),
            _ => it.to_string(),
        });
        Some(Self {
            word: format!("actor<{}>", escaped.collect::<String>()),
            shape: text(start("actor"), name),
            ..Self::word("address")?
        })
    }

    /// Returns the layout of a struct, of a tuple or of arguments.
    pub(super) fn record(word: &str, mut fields: Vec<LaidField>) -> Self {
        let shape = match word {
            "struct" => hash_fields(start(word), &fields),
            _ => fields
                .iter()
                .fold(start(word), |hash, it| number(hash, it.layout.shape)),
        };
        let extent = place(&mut fields, 0);
        Self::new(word, Structure::Record(fields), extent, shape)
    }

    /// Returns these arguments, or else arguments with only this type under that name. The archives
    /// of both are the same.
    pub(crate) fn into_arguments(self, name: &str) -> Self {
        if self.word == "arguments" {
            return self;
        }
        Self::record("arguments", vec![LaidField::new(name, false, self)])
    }

    /// Returns the layout of an enum. Returns `None` if two variants have the same tag or name, or
    /// if a tag does not fit into a byte.
    pub(super) fn variants(written: Vec<(&str, Option<u8>, Vec<LaidField>)>) -> Option<Self> {
        let (mut variants, mut shape) = (Vec::<LaidVariant>::new(), start("enum"));
        for (name, tag, fields) in written {
            let tag =
                tag.or_else(|| variants.last().map_or(Some(0), |it| it.tag.checked_add(1)))?;
            if variants.iter().any(|it| it.tag == tag || it.name == name) {
                return None;
            }
            shape = hash_fields(text(shape, name), &fields);
            let name = name.to_owned();
            variants.push(LaidVariant { name, tag, fields });
        }
        let (structure, extent) = union(variants);
        Some(Self::new("enum", structure, extent, shape))
    }

    pub(super) fn opaque(shape: u64, numbering: u64) -> Self {
        Self {
            numbering,
            ..Self::new("opaque", Structure::Opaque, (0, 1), shape)
        }
    }

    fn new(word: &str, structure: Structure, (size, align): (usize, usize), shape: u64) -> Self {
        let mut numbers: Vec<u64> = structure.parts().iter().map(|it| it.numbering).collect();
        if let Structure::Union(variants) = &structure {
            numbers.extend(
                (0..)
                    .zip(variants)
                    .map(|(index, it)| index ^ u64::from(it.tag)),
            );
        }
        let is_numbered = numbers.iter().any(|it| *it != 0);
        let numbering = is_numbered.then(|| numbers.into_iter().fold(start("tags"), number));
        let (word, numbering) = (word.to_owned(), numbering.unwrap_or(0));
        Self {
            word,
            structure,
            size,
            align,
            shape,
            numbering,
        }
    }

    /// Returns whether both types have the same encoding, so that no conversion is needed.
    pub(crate) fn has_same_archives(&self, other: &Self) -> bool {
        (self.shape, self.numbering) == (other.shape, other.numbering)
    }

    /// Returns the name of the first variant whose tag differs in `other`, which must have the same
    /// shape.
    pub fn renumbered_variant(&self, other: &Self) -> Option<&str> {
        if let (Structure::Union(own), Structure::Union(other)) =
            (&self.structure, &other.structure)
            && let Some((variant, _)) = own
                .iter()
                .zip(other)
                .find(|(own, other)| own.tag != other.tag)
        {
            return Some(&variant.name);
        }
        let mut parts = self
            .structure
            .parts()
            .into_iter()
            .zip(other.structure.parts());
        parts.find_map(|(own, other)| own.renumbered_variant(other))
    }

    /// Returns whether this type, or any type in it, passes the test.
    pub(crate) fn contains(&self, test: fn(&Self) -> bool) -> bool {
        let in_fields = |fields: &[LaidField]| fields.iter().any(|it| it.layout.contains(test));
        test(self)
            || match &self.structure {
                Structure::Record(fields) => in_fields(fields),
                Structure::Union(variants) => variants.iter().any(|it| in_fields(&it.fields)),
                Structure::List(element) => element.contains(test),
                other => other.parts().iter().any(|it| it.contains(test)),
            }
    }

    /// Returns whether the structure of any part is unknown.
    pub fn has_opaque_part(&self) -> bool {
        self.contains(|it| matches!(it.structure, Structure::Opaque))
    }

    pub(super) fn is_ref(&self) -> bool {
        self.word.starts_with("actor<")
    }

    /// Returns an opaque layout with the same shape, numbering and names of arguments.
    pub(crate) fn collapsed(&self) -> Self {
        match &self.structure {
            Structure::Record(fields) if self.word == "arguments" => {
                let collapsed =
                    |it: &LaidField| LaidField::new(&it.name, false, it.layout.collapsed());
                Self::record(&self.word, fields.iter().map(collapsed).collect())
            }
            _ => Self::opaque(self.shape, self.numbering),
        }
    }

    /// Returns the names and types of the fields of a struct, a tuple or some arguments.
    #[cfg(feature = "test-util")]
    pub(crate) fn fields(&self) -> Vec<(&str, &Self)> {
        match &self.structure {
            Structure::Record(all) => all.iter().map(|it| (&*it.name, &it.layout)).collect(),
            _ => Vec::new(),
        }
    }

    /// Marks each field as ignorable that is ignorable in `later`, a later version of this type.
    pub(crate) fn take_marks(&mut self, later: &Self) {
        let by_name = |own: &mut [LaidField], later: &[LaidField]| {
            for field in own {
                if let Some(later) = later.iter().find(|it| it.name == field.name) {
                    field.is_ignorable |= later.is_ignorable;
                    field.layout.take_marks(&later.layout);
                }
            }
        };
        match (&mut self.structure, &later.structure) {
            (Structure::List(own), Structure::List(later))
            | (Structure::Boxed(own), Structure::Boxed(later))
            | (Structure::Nested(own), Structure::Nested(later))
            | (Structure::Stream(own), Structure::Stream(later))
            | (Structure::Array(_, own), Structure::Array(_, later)) => own.take_marks(later),
            (Structure::Record(own), Structure::Record(later)) if self.word == "struct" => {
                by_name(own, later);
            }
            (Structure::Record(own), Structure::Record(later)) => {
                for (own, later) in own.iter_mut().zip(later) {
                    own.layout.take_marks(&later.layout);
                }
            }
            (Structure::Union(own), Structure::Union(later)) => {
                for variant in own {
                    if let Some(later) = later.iter().find(|it| it.name == variant.name) {
                        by_name(&mut variant.fields, &later.fields);
                    }
                }
            }
            _ => {}
        }
    }
}

impl Structure {
    /// Returns the types that are directly in this one.
    pub(super) fn parts(&self) -> Vec<&Layout> {
        match self {
            Self::Plain | Self::Text | Self::Opaque => Vec::new(),
            Self::StoredAs(form) => vec![form],
            Self::List(part)
            | Self::Boxed(part)
            | Self::Nested(part)
            | Self::Stream(part)
            | Self::Array(_, part) => {
                vec![part]
            }
            Self::Record(fields) => fields.iter().map(|it| &it.layout).collect(),
            Self::Union(variants) => {
                let fields = variants.iter().flat_map(|it| &it.fields);
                fields.map(|it| &it.layout).collect()
            }
        }
    }

    pub(super) fn is_pointer(&self) -> bool {
        matches!(
            self,
            Self::Text | Self::List(_) | Self::Boxed(_) | Self::Nested(_) | Self::Stream(_)
        )
    }
}

impl LaidField {
    /// Creates a field that has no offset yet.
    pub(super) fn new(name: &str, is_ignorable: bool, layout: Layout) -> Self {
        Self {
            name: name.to_owned(),
            is_ignorable,
            is_private: false,
            offset: 0,
            layout,
        }
    }
}

fn numbered(types: Vec<Layout>) -> Vec<LaidField> {
    let field = |(index, layout): (usize, _)| LaidField::new(&index.to_string(), false, layout);
    types.into_iter().enumerate().map(field).collect()
}

fn hash_fields(hash: u64, fields: &[LaidField]) -> u64 {
    fields.iter().fold(hash, |hash, it| {
        number(text(hash, &it.name), it.layout.shape)
    })
}

/// Assigns offsets to the fields, beginning at `end`. Returns the total size and the alignment.
fn place(fields: &mut [LaidField], mut end: usize) -> (usize, usize) {
    let mut align = 1;
    for field in fields {
        field.offset = end.next_multiple_of(field.layout.align);
        end = (field.offset + field.layout.size).min(SIZE_MAX);
        align = align.max(field.layout.align);
    }
    (end.next_multiple_of(align), align)
}

fn union(mut variants: Vec<LaidVariant>) -> (Structure, (usize, usize)) {
    let extents = variants.iter_mut().map(|it| place(&mut it.fields, 1));
    let (size, align) = extents.fold((1, 1), |all, it| (it.0.max(all.0), it.1.max(all.1)));
    (
        Structure::Union(variants),
        (size.next_multiple_of(align), align),
    )
}

/// Returns the layout of the stored form of a word, from `FORMS`. It is parsed once and shared.
/// With a copy for each use, a peer's schema full of `ip`s would take 750 times as much memory as
/// its text.
fn form_of(word: &str) -> Option<Arc<Layout>> {
    static PARSED: [OnceLock<Option<Arc<Layout>>>; FORMS.len()] = [const { OnceLock::new() }; _];
    let ((_, form), parsed) = FORMS.iter().zip(&PARSED).find(|(it, _)| it.0 == word)?;
    parsed
        .get_or_init(|| Layout::parse(form).ok().map(Arc::new))
        .clone()
}

fn stored_as(form: Arc<Layout>) -> (Structure, (usize, usize)) {
    let extent = (form.size, form.align);
    (Structure::StoredAs(form), extent)
}
