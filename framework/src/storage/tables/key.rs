//! [`TableKey`]: the keys of tables, and their encoding, whose byte order is the order of `Ord`.
//!
//! ```text
//! bytes     0x01 escaped 0x00          a zero byte is escaped as 0x00 0xff
//! string    0x02 escaped 0x00
//! integer   0x20 + n, and n bytes      big-endian, without leading zeros
//!           0x20 - n, and n bytes      a negative one: the complement of its magnitude
//! tuple     its parts, one after the other
//! ```
//! This follows the tuple layer of `FoundationDB`. These bytes are stored for ever.

use self::sealed::{Decode, Encode};
use crate::message::schema::Schema;
use crate::storage::StoredState;

const BYTES: u8 = 0x01;
const STRING: u8 = 0x02;
const ZERO: u8 = 0x20;

/// A type that can be the key of a [`Table`](crate::durable::Table): an integer, a `String`,
/// a `Vec<u8>`, a `[u8; N]`, or a tuple of two to four keys. With the feature `uuid`, also a
/// `Uuid`.
///
/// An integer is stored by its value, so a key may change to a wider integer type later.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the key of a table",
    note = "a key is an integer, a `String`, a `Vec<u8>`, a `[u8; N]`, or a tuple of these"
)]
pub trait TableKey: Decode {}

#[diagnostic::do_not_recommend]
impl<K: Decode> TableKey for K {}

pub(crate) mod sealed {
    /// A key, or its borrowed form.
    pub trait Encode {
        /// Appends bytes whose order is that of the keys.
        fn encode(&self, out: &mut Vec<u8>);
    }

    pub trait Decode: Encode + Sized + Send + 'static {
        /// The type, as a schema file lists it.
        const KEY_SCHEMA: &'static super::Schema;

        fn decode(input: &mut &[u8]) -> Option<Self>;
    }
}

macro_rules! integers {
    ($($integer:ty)*) => {$(
        impl Encode for $integer {
            #[allow(unused_comparisons, clippy::cast_lossless)]
            fn encode(&self, out: &mut Vec<u8>) {
                put_integer(out, *self < 0, self.abs_diff(0) as u128);
            }
        }

        impl Decode for $integer {
            const KEY_SCHEMA: &'static Schema = &Schema::Word(integer_word(Self::MIN != 0, Self::BITS));

            fn decode(input: &mut &[u8]) -> Option<Self> {
                match take_integer(input)? {
                    (false, magnitude) => magnitude.try_into().ok(),
                    (true, magnitude) => 0_i128.checked_sub_unsigned(magnitude)?.try_into().ok(),
                }
            }
        }
    )*};
}

integers!(u8 u16 u32 u64 u128 usize i8 i16 i32 i64 i128 isize);

macro_rules! tuples {
    ($(($($part:ident $index:tt)*))*) => {$(
        impl<$($part: Encode),*> Encode for ($($part,)*) {
            fn encode(&self, out: &mut Vec<u8>) {
                $(self.$index.encode(out);)*
            }
        }

        impl<$($part: Decode),*> Decode for ($($part,)*) {
            const KEY_SCHEMA: &'static Schema = &Schema::Of("tuple", &[$($part::KEY_SCHEMA),*]);

            fn decode(input: &mut &[u8]) -> Option<Self> {
                Some(($($part::decode(input)?,)*))
            }
        }
    )*};
}

tuples!((A 0 B 1) (A 0 B 1 C 2) (A 0 B 1 C 2 D 3));

impl Encode for str {
    fn encode(&self, out: &mut Vec<u8>) {
        put_escaped(out, STRING, self.as_bytes());
    }
}

impl Encode for String {
    fn encode(&self, out: &mut Vec<u8>) {
        put_escaped(out, STRING, self.as_bytes());
    }
}

impl Decode for String {
    const KEY_SCHEMA: &'static Schema = &Schema::Word("string");

    fn decode(input: &mut &[u8]) -> Option<Self> {
        Self::from_utf8(take_escaped(input, STRING)?).ok()
    }
}

impl Encode for [u8] {
    fn encode(&self, out: &mut Vec<u8>) {
        put_escaped(out, BYTES, self);
    }
}

impl Encode for Vec<u8> {
    fn encode(&self, out: &mut Vec<u8>) {
        put_escaped(out, BYTES, self);
    }
}

impl Decode for Vec<u8> {
    const KEY_SCHEMA: &'static Schema = &Schema::Of("vec", &[u8::KEY_SCHEMA]);

    fn decode(input: &mut &[u8]) -> Option<Self> {
        take_escaped(input, BYTES)
    }
}

impl<const N: usize> Encode for [u8; N] {
    fn encode(&self, out: &mut Vec<u8>) {
        put_escaped(out, BYTES, self);
    }
}

impl<const N: usize> Decode for [u8; N] {
    const KEY_SCHEMA: &'static Schema = &Schema::Array(N, u8::KEY_SCHEMA);

    fn decode(input: &mut &[u8]) -> Option<Self> {
        take_escaped(input, BYTES)?.try_into().ok()
    }
}

#[cfg(feature = "uuid")]
impl Encode for uuid::Uuid {
    fn encode(&self, out: &mut Vec<u8>) {
        put_escaped(out, BYTES, self.as_bytes());
    }
}

#[cfg(feature = "uuid")]
impl Decode for uuid::Uuid {
    const KEY_SCHEMA: &'static Schema = <[u8; 16]>::KEY_SCHEMA;

    fn decode(input: &mut &[u8]) -> Option<Self> {
        Decode::decode(input).map(Self::from_bytes)
    }
}

/// Returns a key of any type as JSON. A tuple is a list.
pub(super) fn to_json(mut key: &[u8]) -> Option<String> {
    let mut parts = Vec::new();
    while let Some(tag) = key.first() {
        parts.push(match *tag {
            BYTES => StoredState::of(&Vec::decode(&mut key)?).to_json()?,
            STRING => StoredState::of(&String::decode(&mut key)?).to_json()?,
            ZERO.. => u128::decode(&mut key)?.to_string(),
            _ => i128::decode(&mut key)?.to_string(),
        });
    }
    match parts.len() {
        1 => parts.pop(),
        _ => Some(format!("[{}]", parts.join(","))),
    }
}

const fn integer_word(is_signed: bool, bits: u32) -> &'static str {
    let words = [
        ["u8", "u16", "u32", "u64", "u128"],
        ["i8", "i16", "i32", "i64", "i128"],
    ];
    words[is_signed as usize][(bits / 8).ilog2() as usize]
}

fn put_integer(out: &mut Vec<u8>, is_negative: bool, magnitude: u128) {
    let length = 16 - (magnitude.leading_zeros() / 8) as u8;
    let (tag, bits) = if is_negative {
        (ZERO - length, !magnitude)
    } else {
        (ZERO + length, magnitude)
    };
    out.push(tag);
    out.extend(&bits.to_be_bytes()[usize::from(16 - length)..]);
}

/// Returns whether the integer is negative, and its magnitude.
fn take_integer(input: &mut &[u8]) -> Option<(bool, u128)> {
    let tag = *input
        .split_off_first()
        .filter(|it| it.abs_diff(ZERO) <= 16)?;
    let bytes = input.split_off(..usize::from(tag.abs_diff(ZERO)))?.iter();
    let bytes = bytes.map(|it| if tag < ZERO { !it } else { *it });
    Some((
        tag < ZERO,
        bytes.fold(0, |sum, it| sum << 8 | u128::from(it)),
    ))
}

fn put_escaped(out: &mut Vec<u8>, tag: u8, bytes: &[u8]) {
    out.push(tag);
    for byte in bytes {
        out.push(*byte);
        out.extend((*byte == 0).then_some(0xff));
    }
    out.push(0);
}

fn take_escaped(input: &mut &[u8], tag: u8) -> Option<Vec<u8>> {
    input.split_off_first().filter(|it| **it == tag)?;
    let mut bytes = Vec::new();
    loop {
        let byte = *input.split_off_first()?;
        if byte == 0 {
            let Some(rest) = input.strip_prefix(&[0xff]) else {
                return Some(bytes);
            };
            *input = rest;
        }
        bytes.push(byte);
    }
}
