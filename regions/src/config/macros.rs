//! Turns the rows of the `schema` into public types, their documentation, and their readers. A
//! *row* declares one key of the configuration; `schema.rs` explains its syntax.

/// Defines two structs for a section: the public struct with the values, and a struct of [`keys`]
/// whose method `read` builds the public one. The rows after `also` are keys about stores, which
/// `check` collects from all sections in the `Config` itself.
macro_rules! section {
    (
        $(#[$doc:meta])*
        pub struct $type:ident from $keys:ident $(in $header:literal)? {
            $($(#[$key_doc:meta])* $name:ident: $value:ty = $row:tt,)*
        }
        $(also { $($others:tt)* })?
    ) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct $type {
            $($(#[$key_doc])* #[doc = ""] #[doc = key_doc!($row)] pub $name: $value,)*
        }

        keys! { $keys $(in $header)? { $($name: $value = $row,)* $($($others)*)? } }

        impl $keys {
            /// Reads every key, even after a problem.
            pub(super) fn read(&self) -> Option<$type> {
                $(let $name = self.$name.get();)*
                Some($type { $($name: $name?,)* })
            }
        }
    };
}

/// Defines a struct with a [`Key`](super::key::Key) for each row.
macro_rules! keys {
    ($keys:ident $(in $header:literal)? { $($rows:tt)* }) => {
        keys! { $keys, concat!($(" in ", $header)?), $($rows)* }
    };
    ($keys:ident, $place:expr, $($name:ident: $value:ty = $row:tt,)*) => {
        pub(super) struct $keys {
            $(pub(super) $name: Key<$value>,)*
        }

        impl $keys {
            pub(super) const NAMES: &[&str] = &[$(stringify!($name)),*];

            /// Looks each key up in `section`, and reports any other key of the section as unknown.
            pub(super) fn of(section: &Section) -> Self {
                section.allow_only(Self::NAMES);
                Self { $($name: key!(section, $place, $name $row),)* }
            }
        }
    };
}

/// Defines a public enum whose variant is selected by the value of the key `method`. Also defines
/// `METHODS`, which lists the keys and the reader of each variant.
macro_rules! methods {
    (
        $(#[$doc:meta])*
        pub enum $type:ident {$(
            $(#[$method_doc:meta])*
            $variant:ident = $word:literal {
                $($(#[$key_doc:meta])* $name:ident: $value:ty = $row:tt,)*
            },
        )*}
    ) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum $type {$(
            #[doc = concat!(" `method = ", stringify!($word), "`.")]
            $(#[$method_doc])*
            $variant {
                $($(#[$key_doc])* #[doc = ""] #[doc = key_doc!($row)] $name: $value,)*
            },
        )*}

        impl $type {
            pub(super) const METHODS: &[(&str, MethodSchema)] = &[$(($word, MethodSchema {
                keys: &["method", $(stringify!($name)),*],
                read: |section| {
                    $(let $name = key!(section, "", $name $row).get();)*
                    Some(Self::$variant { $($name: $name?,)* })
                },
            }),)*];
        }
    };
}

/// Creates the [`Key`](super::key::Key) of a row.
macro_rules! key {
    ($section:ident, $place:expr, $name:ident {
        $read:ident $(in $min:literal..=$max:literal)?, $unset:ident $($default:literal)?
        $(, example $example:tt)? $(, missing $missing:expr)?
    }) => {
        key!(
            @$unset $($default)?,
            |field| $read(field $(, $min..=$max)?),
            $section,
            stringify!($name),
            key!(@first $(stringify!($example),)? $(stringify!($default),)? "",),
            key!(@first
                $($missing,)?
                concat!(stringify!($name), " = ", $(stringify!($example),)? $place),
            )
        )
    };
    (@first $first:expr, $($others:expr,)*) => { $first };
    (@required, $read:expr, $($args:expr),*) => { Key::new($($args,)* $read) };
    (@derived, $read:expr, $($args:expr),*) => { Key::new($($args,)* $read) };
    (@optional, |$field:ident| $read:expr, $($args:expr),*) => {
        Key::new($($args,)* |$field| $read.map(Into::into)).or_empty()
    };
    (@default $default:literal, $read:expr, $($args:expr),*) => {
        Key::new($($args,)* $read).or(concat!($default))
    };
}

/// Returns the sentences that document the default and the range of a row.
macro_rules! key_doc {
    ({
        $read:ident $(in $min:literal..=$max:literal)?, $unset:ident $($default:literal)?
        $(, $($messages:tt)*)?
    }) => {
        concat!(
            key_doc!($unset $($default)?),
            $(" The range is `", stringify!($min), "` to `", stringify!($max), "`.")?
        )
    };
    (required) => { " Required." };
    (derived) => { "" };
    (optional) => { " Not set by default." };
    (default $default:literal) => { concat!(" The default is `", stringify!($default), "`.") };
}

pub(super) use {key, key_doc, keys, methods, section};
