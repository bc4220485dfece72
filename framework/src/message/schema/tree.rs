//! [`Schema`]: the structure of a type, as a constant that the annotations generate.

/// The structure of a type. Its hash by rule W29 is the type's shape.
#[derive(Debug)]
pub enum Schema {
    /// A type without parameters, such as `u64` or `uuid`.
    Word(&'static str),
    /// A type with parameters, such as `vec` or `map`.
    Of(&'static str, &'static [&'static Schema]),
    /// An array of this length.
    Array(usize, &'static Schema),
    /// A ref to the actor with this wire name.
    Actor(&'static str),
    /// A struct.
    Struct(&'static [SchemaField]),
    /// An enum.
    Enum(&'static [SchemaVariant]),
    /// The names and the types of a method's arguments. An argument without a name gets its index.
    Arguments(&'static [&'static str], &'static [&'static Schema]),
    /// A type of which only this shape is known.
    Opaque(u64),
}

/// The name of a field, whether it has `#[ignorable]`, and its type.
pub type SchemaField = (&'static str, bool, &'static Schema);

/// The name of a variant, its tag in archives, and its fields. Without a tag of its own, a variant
/// has the one after that of its predecessor, or 0.
pub type SchemaVariant = (&'static str, Option<u8>, &'static [SchemaField]);

impl Schema {
    /// Returns whether a value of this type can contain a ref to an actor.
    pub(crate) fn has_ref(&self) -> bool {
        let in_fields = |fields: &[SchemaField]| fields.iter().any(|it| it.2.has_ref());
        match self {
            Self::Actor(_) => true,
            Self::Word(_) | Self::Opaque(_) => false,
            Self::Array(_, element) => element.has_ref(),
            Self::Of(_, types) | Self::Arguments(_, types) => types.iter().any(|it| it.has_ref()),
            Self::Struct(fields) => in_fields(fields),
            Self::Enum(variants) => variants.iter().any(|it| in_fields(it.2)),
        }
    }
}
