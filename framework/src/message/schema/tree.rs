//! [`Schema`]: the structure of a type, as a constant that the annotations generate.

/// The structure of a type. The type's shape is a hash of this structure, as rule W29 defines.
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
    /// A type whose structure is unknown. The number is its shape.
    Opaque(u64),
    /// Adds the Rust name and the doc comment to the schema of a type, or of a method's arguments.
    /// The name and the comment are not stored, and are not part of the shape.
    Named(RustName, &'static str, &'static Schema),
}

/// The name of a type or a method in the Rust code.
#[derive(Clone, Copy, Debug)]
pub enum RustName {
    /// A name without parameters.
    Plain(&'static str),
    /// The function `type_name` for a generic type. It is kept as a function, because a constant
    /// cannot call it.
    Generic(fn() -> &'static str),
}

/// A field of a struct or of a variant.
#[derive(Debug)]
pub struct SchemaField {
    /// The name under which the field is stored.
    pub name: &'static str,
    /// The first paragraph of its doc comment.
    pub comment: &'static str,
    /// Whether it has `#[ignorable]`.
    pub is_ignorable: bool,
    /// Whether the JSON for a client leaves it out. This mark is not stored.
    pub is_private: bool,
    /// Whether it has a plain `pub`. That is not stored either.
    pub is_pub: bool,
    /// Its type.
    pub schema: &'static Schema,
}

/// A variant of an enum.
#[derive(Debug)]
pub struct SchemaVariant {
    /// The name under which the variant is stored.
    pub name: &'static str,
    /// The first paragraph of its doc comment.
    pub comment: &'static str,
    /// Its tag in archives. `None` means the tag of the previous variant plus 1, or 0 for the first
    /// variant.
    pub tag: Option<u8>,
    /// Its fields.
    pub fields: &'static [SchemaField],
}

impl Schema {
    /// Returns whether this type, or any type in it, passes the test.
    pub fn contains(&self, test: &dyn Fn(&Self) -> bool) -> bool {
        let in_fields = |fields: &[SchemaField]| fields.iter().any(|it| it.schema.contains(test));
        test(self)
            || match self {
                Self::Word(_) | Self::Actor(_) | Self::Opaque(_) => false,
                Self::Array(_, part) | Self::Named(.., part) => part.contains(test),
                Self::Of(_, types) | Self::Arguments(_, types) => {
                    types.iter().any(|it| it.contains(test))
                }
                Self::Struct(fields) => in_fields(fields),
                Self::Enum(variants) => variants.iter().any(|it| in_fields(it.fields)),
            }
    }

    /// Returns whether a value of this type can contain a ref to an actor.
    pub(crate) fn has_ref(&self) -> bool {
        self.contains(&|it| matches!(it, Self::Actor(_)))
    }
}
