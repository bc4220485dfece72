//! Messages between nodes: the types that can be sent to another node, and their encoding.
//!
//! An *archive* is a value encoded in the format of the rkyv crate, which can be read in place. The
//! arguments of a message travel as the archive of their tuple. The receiver validates the bytes
//! once, before any use. [`Archive`] holds validated bytes and reads them in place.
//!
//! Some types cannot travel. Cyclic types and shared pointers are excluded because there are
//! security advisories about their validation in hostile archives. `usize` is excluded because its
//! archived form has 32 bits, and would silently truncate a larger value.
//!
//! | File | Content |
//! | --- | --- |
//! | `mod` | [`Message`]: the types that can travel |
//! | `impls` | [`Message`] for types of the standard library |
//! | `arguments` | Argument tuples, and the functions that archive and read them |
//! | `archive` | [`Archive`]: one value in its archived form, for `&Archived<T>` |
//! | `codec/` | [`Encodable`]: maps, times, and other types without the traits of rkyv |
//! | `slices` | [`Text`] and [`Bytes`], for `&str` and `&[u8]` |
//! | `body` | The buffers that archives are written to and read from |
//! | `form` | The form of the refs in an archive |
//! | `storable` | [`Storable`]: the types that can be saved |
//! | `schema/` | The structure of types, and the conversion of archives between versions |
//! | `shape`, `fingerprint` | Hashes by which two versions of a program are told apart |

mod archive;
pub(crate) mod arguments;
pub(crate) mod body;
pub(crate) mod codec;
pub(crate) mod fingerprint;
pub(crate) mod form;
mod impls;
pub(crate) mod schema;
pub(crate) mod shape;
pub(crate) mod slices;
mod storable;
#[cfg(test)]
mod tests;

pub use self::archive::{Archive, IntoArchived};
pub(crate) use self::arguments::{Argument, Arguments, decode_reply, encode, encode_reply};
pub use self::body::DecodeError;
pub(crate) use self::body::{Body, EncodeError, FrameBuf, TooLong};
pub use self::codec::Encodable;
pub(crate) use self::slices::{Bytes, Text};
pub use self::storable::Storable;

use rkyv::api::high::{HighDeserializer, HighSerializer, HighValidator};
use rkyv::bytecheck::CheckBytes;
use rkyv::rancor::{BoxedError, Error};
use rkyv::ser::allocator::ArenaHandle;

use self::schema::Schema;

/// The size in bytes of the longest archive that fits into one frame of a connection.
pub(crate) const ARCHIVE_BYTES_MAX: usize = (8 << 20) - 64;

/// The archived form of `T`, which is read in place in a receive buffer.
pub type Archived<T> = <T as rkyv::Archive>::Archived;

/// The serializer that writes archives into a frame buffer.
#[doc(hidden)]
pub type Archiver<'a, 'b> = HighSerializer<FrameBuf<'b>, ArenaHandle<'a>, BoxedError>;

/// A type that can travel between nodes. The arguments and replies of an actor must be messages or
/// [`Encodable`], unless it has `#[actor(local)]`.
///
/// `#[message]` implements this trait for your own types. It is implemented for:
///
/// - numbers except `usize` and `isize`, `bool`, `char`, `String`, `Duration`, `()`
/// - IP and socket addresses
/// - [`ActorRef`](crate::ActorRef), unless the actor has `#[actor(local)]`
/// - `Vec`, `Option`, `Box`, `Result`, arrays, and tuples of up to 8, of such types
///
/// Maps, timestamps and the types of other crates are [`Encodable`] instead. They can be fields,
/// arguments and replies too, but not the `T` of an [`Archive<T>`].
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot travel between nodes",
    label = "not a message",
    note = "if it is yours, annotate it with `#[message]`; else send what it is made of, such as numbers and strings"
)]
pub trait Message:
    rkyv::Archive<
        Archived: for<'c> CheckBytes<HighValidator<'c, Error>>
                      + rkyv::Deserialize<Self, HighDeserializer<Error>>,
    > + for<'a, 'b> rkyv::Serialize<Archiver<'a, 'b>>
    + Sized
    + Send
    + 'static
{
    /// A hash of the type's structure: the names and types of its fields, and the names of its
    /// variants, in order. The name of the type is not part of it. If two nodes have different
    /// shapes for a message, it is converted between their versions, or refused if that is not
    /// possible.
    const SHAPE: u64;

    /// The structure from which the shape is computed. A hand-written impl does not describe its
    /// structure, so its archives are never converted between versions.
    #[doc(hidden)]
    const SCHEMA: &'static Schema = &Schema::Opaque(Self::SHAPE);
}
