//! Types and values as data, with their archives. This shares no code with the converter.

use std::fmt;

use super::{Dice, archive};

#[derive(Clone, Debug)]
pub(super) enum Type {
    /// An unsigned number of so many bytes.
    Number(usize),
    Text,
    List(Box<Type>),
    Boxed(Box<Type>),
    Optional(Box<Type>),
    Array(usize, Box<Type>),
    Struct(Vec<Field>),
    Enum(Vec<Variant>),
}

#[derive(Clone, Debug)]
pub(super) struct Field {
    pub(super) name: usize,
    pub(super) is_ignorable: bool,
    pub(super) of: Type,
}

#[derive(Clone, Debug)]
pub(super) struct Variant {
    pub(super) name: usize,
    pub(super) tag: u8,
    pub(super) fields: Vec<Field>,
}

/// The bytes of a number or a text, or the tag of a variant; and the elements or fields.
#[derive(Clone, Debug, Default)]
pub(super) struct Value(pub(super) Vec<u8>, pub(super) Vec<Value>);

/// A value whose targets are written. The function appends the value itself.
type Resolver<'a> = Box<dyn FnOnce(&mut Vec<u8>) + 'a>;

impl Type {
    pub(super) fn random(dice: &mut Dice, depth: usize) -> Self {
        let inner = |dice: &mut Dice| Box::new(Self::random(dice, depth - 1));
        match dice.below(if depth == 0 { 2 } else { 11 }) {
            0 => Self::Number(1 << dice.below(5)),
            1 => Self::Text,
            2 => Self::List(inner(dice)),
            3 => Self::Boxed(inner(dice)),
            4 | 5 => Self::Optional(inner(dice)),
            6 => Self::Array(dice.below(3), inner(dice)),
            7 | 8 => Self::Struct(Field::several(dice, depth - 1)),
            _ => {
                let count = 1 + dice.below(3);
                let variant = |name| Variant {
                    name,
                    tag: name as u8,
                    fields: Field::several(dice, depth - 1),
                };
                Self::Enum((0..count).map(variant).collect())
            }
        }
    }

    pub(super) fn value(&self, dice: &mut Dice) -> Value {
        let (bytes, count) = match self {
            Self::Number(size) => ((0..*size).map(|_| dice.number() as u8).collect(), 0),
            Self::Text => (dice.text().into(), 0),
            Self::List(_) => (vec![], dice.below(4)),
            Self::Array(length, _) => (vec![], *length),
            Self::Boxed(_) | Self::Struct(_) => (vec![], 1),
            Self::Optional(_) => (vec![], dice.below(2)),
            Self::Enum(variants) => (vec![variants[dice.below(variants.len())].tag], 0),
        };
        let parts = self
            .parts(&bytes, count)
            .iter()
            .map(|it| it.value(dice))
            .collect();
        Value(bytes, parts)
    }

    /// Returns the types of the parts of a value with this tag, or with so many elements.
    fn parts(&self, tag: &[u8], count: usize) -> Vec<&Self> {
        let fields = match self {
            Self::Number(_) | Self::Text => return vec![],
            Self::List(it) | Self::Boxed(it) | Self::Optional(it) | Self::Array(_, it) => {
                return vec![&**it; count];
            }
            Self::Struct(fields) => fields,
            Self::Enum(variants) => &variants.iter().find(|it| it.tag == tag[0]).unwrap().fields,
        };
        fields.iter().map(|it| &it.of).collect()
    }

    /// Returns the size and the alignment, by the standard library's rules for `repr(C)`.
    fn extent(&self) -> std::alloc::Layout {
        let of = |size, align| std::alloc::Layout::from_size_align(size, align).unwrap();
        let record = |start, parts: Vec<&Self>| {
            parts
                .iter()
                .fold(of(start, 1), |all, it| all.extend(it.extent()).unwrap().0)
        };
        let extent = match self {
            Self::Number(size) => of(*size, *size),
            Self::Text | Self::List(_) => of(8, 4),
            Self::Boxed(_) => of(4, 4),
            Self::Optional(it) => record(1, vec![it]),
            Self::Array(length, it) => of(length * it.extent().size(), it.extent().align()),
            Self::Struct(_) => record(0, self.parts(&[], 0)),
            Self::Enum(variants) => variants.iter().fold(of(1, 1), |all, it| {
                let own = record(1, self.parts(&[it.tag], 0));
                of(all.size().max(own.size()), all.align().max(own.align()))
            }),
        };
        extent.pad_to_align()
    }

    pub(super) fn encode(&self, value: &Value) -> Vec<u8> {
        let mut out = Vec::new();
        self.serialize(value, &mut out)(&mut out);
        out
    }

    fn align(&self, out: &mut Vec<u8>) -> usize {
        out.resize(out.len().next_multiple_of(self.extent().align()), 0);
        out.len()
    }

    fn serialize<'a>(&'a self, Value(bytes, values): &'a Value, out: &mut Vec<u8>) -> Resolver<'a> {
        let parts = self.parts(bytes, values.len()).into_iter().zip(values);
        let mut parts: Vec<_> = parts.map(|(of, it)| of.serialize(it, out)).collect();
        let mut target = out.len();
        match self {
            Self::Text if bytes.len() > 8 => out.extend(bytes),
            Self::List(element) | Self::Boxed(element) => {
                target = element.align(out);
                parts.drain(..).for_each(|resolve| resolve(out));
            }
            _ => {}
        }
        Box::new(move |out| {
            let start = self.align(out);
            let pointer = || archive(&(target.wrapping_sub(start) as u32));
            out.extend(match self {
                Self::Text if bytes.len() > 8 => {
                    let alone = archive(&"a".repeat(bytes.len()));
                    [&alone[alone.len() - 8..][..4], &pointer()].concat()
                }
                Self::Text => [bytes, &[0xff; 8][bytes.len()..]].concat(),
                Self::List(_) => [pointer(), archive(&(values.len() as u32))].concat(),
                Self::Boxed(_) => pointer(),
                Self::Optional(_) => vec![values.len() as u8],
                _ => bytes.clone(),
            });
            for resolve in parts {
                resolve(out);
            }
            out.resize(start + self.extent().size(), 0);
        })
    }
}

impl Field {
    pub(super) fn random(dice: &mut Dice, name: usize, depth: usize) -> Self {
        let of = Type::random(dice, depth);
        let has_empty = matches!(
            of,
            Type::Number(_) | Type::Text | Type::List(_) | Type::Optional(_)
        );
        Self {
            name,
            is_ignorable: has_empty && dice.below(2) == 0,
            of,
        }
    }

    fn several(dice: &mut Dice, depth: usize) -> Vec<Self> {
        (0..dice.below(4))
            .map(|name| Self::random(dice, name, depth))
            .collect()
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let field = |it: &Field| {
            format!(
                "f{}{}:{}",
                it.name,
                if it.is_ignorable { "?" } else { "" },
                it.of
            )
        };
        let fields = |all: &[Field]| all.iter().map(field).collect::<Vec<_>>().join(",");
        let variant = |it: &Variant| format!("V{}={}{{{}}}", it.name, it.tag, fields(&it.fields));
        match self {
            Self::Number(size) => write!(f, "u{}", 8 * size),
            Self::Text => write!(f, "string"),
            Self::List(it) => write!(f, "vec<{it}>"),
            Self::Boxed(it) => write!(f, "box<{it}>"),
            Self::Optional(it) => write!(f, "option<{it}>"),
            Self::Array(length, it) => write!(f, "array<{length},{it}>"),
            Self::Struct(all) => write!(f, "{{{}}}", fields(all)),
            Self::Enum(all) => write!(
                f,
                "enum{{{}}}",
                all.iter().map(variant).collect::<Vec<_>>().join(",")
            ),
        }
    }
}
