//! [`Components`]: the JSON Schemas of types as a client sees them, with their names and comments.
//! The cases mirror those of the framework's `schema/json.rs`.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use quorate::host::{JsonStyle, Layout, RustName, Schema, SchemaField, SchemaVariant};
use quorate::message::Message as _;
use quorate::streams::Position;
use serde_json::{Map, Value, json};

use crate::json_reply::{is_ref, is_stream};

/// The name of the component for problem details.
pub(super) const PROBLEM: &str = "Problem";

/// A JSON Schema, or the reason why a reply cannot be given to a client.
type Described = Result<Value, String>;

pub(super) struct Components {
    /// For each type name, the *shapes* (hashes of the structure) of all types with that name.
    /// Several shapes mean a collision.
    shapes: BTreeMap<String, BTreeSet<u64>>,
    schemas: Map<String, Value>,
    style: JsonStyle,
}

impl Components {
    /// Takes all types that the document will have, to find those whose names collide.
    pub(super) fn new(types: impl Iterator<Item = &'static Schema>, style: JsonStyle) -> Self {
        let shapes = RefCell::new(BTreeMap::from([(PROBLEM.to_owned(), BTreeSet::from([0]))]));
        for schema in types {
            schema.contains(&|part| {
                if let Schema::Named(name, ..) = part {
                    let mut shapes = shapes.borrow_mut();
                    shapes
                        .entry(component_name(*name))
                        .or_default()
                        .insert(Layout::of(part).shape);
                }
                false
            });
        }
        Self {
            shapes: shapes.into_inner(),
            schemas: Map::new(),
            style,
        }
    }

    pub(super) fn into_schemas(self) -> Map<String, Value> {
        self.schemas
    }

    pub(super) fn of(&mut self, schema: &Schema) -> Described {
        Ok(match *schema {
            _ if is_ref(schema) => {
                return Err(
                    "its reply has a ref to an actor; mark that field `#[message(private)]`, or return another type".to_owned(),
                );
            }
            _ if is_stream(schema) => {
                return Err(
                    "its reply has a stream; list the method by `stream` or `events`".to_owned(),
                );
            }
            // Clients see a `Position` only in its text form, as the id of a server-sent event.
            // They could not use the fields of the struct.
            Schema::Named(RustName::Plain("Position"), ..)
                if Layout::of(schema).shape == Position::SHAPE =>
            {
                return Err(
                    "it takes or returns a `Position`; use the text of that instead".to_owned(),
                );
            }
            Schema::Named(name, comment, named) => return self.named(name, comment, named),
            Schema::Word(word) => self.word(word),
            Schema::Of("vec", [Schema::Word("u8")]) => {
                json!({ "type": "string", "contentEncoding": "base64" })
            }
            Schema::Of("vec", [element]) => json!({ "type": "array", "items": self.of(element)? }),
            Schema::Of("set", [element]) => {
                json!({ "type": "array", "items": self.of(element)?, "uniqueItems": true })
            }
            Schema::Of("map", [Schema::Word("string"), value]) => {
                json!({ "type": "object", "additionalProperties": self.of(value)? })
            }
            Schema::Of("map", entry) => {
                json!({ "type": "array", "items": self.of(&Schema::Of("tuple", entry))? })
            }
            Schema::Of("option", [content]) => {
                json!({ "anyOf": [self.of(content)?, { "type": "null" }] })
            }
            Schema::Of("result", [value, error]) => {
                json!({ "oneOf": [tagged("Ok", &self.of(value)?), tagged("Err", &self.of(error)?)] })
            }
            Schema::Of("nonzero", [number]) => {
                let mut number = self.of(number)?;
                number["not"] = json!({ "enum": [0, "0"] });
                number
            }
            Schema::Of("box" | "archive", [content]) => self.of(content)?,
            Schema::Of(_, parts) => tuple(parts.iter().map(|it| self.of(it)))?,
            Schema::Array(length, element) => {
                json!({ "type": "array", "items": self.of(element)?, "minItems": length, "maxItems": length })
            }
            Schema::Struct(fields) => self.fields(fields)?,
            Schema::Enum(variants) => self.variants(None, variants)?,
            Schema::Actor(_) | Schema::Arguments(..) | Schema::Opaque(_) => {
                return Err("one of its types has no JSON".to_owned());
            }
        })
    }

    /// Describes the body of a request for a method.
    pub(super) fn arguments<'a>(
        &mut self,
        arguments: impl Iterator<Item = (&'a str, &'a Schema)>,
    ) -> Described {
        let (mut properties, mut required) = (Map::new(), Vec::new());
        for (name, schema) in arguments {
            properties.insert(name.to_owned(), self.of(schema)?);
            required.extend((!is_optional(schema)).then_some(name));
        }
        Ok(object(properties, &required, false))
    }

    /// Describes a struct or a variant with named fields. It is open, because a generated client
    /// would otherwise refuse a reply that has gained a field.
    fn named_fields(&mut self, fields: &[SchemaField]) -> Described {
        let (mut properties, mut required) = (Map::new(), Vec::new());
        for field in fields.iter().filter(|it| !it.is_private) {
            let value = described(self.of(field.schema)?, field.comment);
            properties.insert(field.name.to_owned(), value);
            required
                .extend((!is_optional(field.schema) && !field.is_ignorable).then_some(field.name));
        }
        Ok(object(properties, &required, true))
    }

    fn named(&mut self, name: RustName, comment: &str, schema: &Schema) -> Described {
        let name = component_name(name);
        if let Schema::Struct(fields) = schema {
            check_visibility(&name, fields)?;
        }
        let name = match self.shapes.get(&name) {
            Some(shapes) if shapes.len() > 1 => format!("{name}_{:016x}", Layout::of(schema).shape),
            _ => name,
        };
        let definition = match schema {
            Schema::Enum(variants) => self.variants(Some(&name), variants)?,
            _ => self.of(schema)?,
        };
        Ok(self.component(&name, described(definition, comment)))
    }

    /// Adds a component, and returns a reference to it. Two types with the same name and shape may
    /// still differ, for example in which fields are private. For the second of such types, this
    /// returns the definition itself instead of a reference.
    fn component(&mut self, name: &str, definition: Value) -> Value {
        let name = &in_ascii(name);
        let known = self
            .schemas
            .entry(name)
            .or_insert_with(|| definition.clone());
        if *known == definition {
            reference(name)
        } else {
            definition
        }
    }

    fn fields(&mut self, fields: &[SchemaField]) -> Described {
        let mut shown = |it: &SchemaField| {
            if it.is_private {
                Ok(only_null())
            } else {
                self.of(it.schema)
            }
        };
        match fields {
            [only] if only.name == "0" => shown(only),
            [first, ..] if first.name == "0" => tuple(fields.iter().map(shown)),
            _ => self.named_fields(fields),
        }
    }

    /// Describes an enum. If it has a name (`owner`) and any variant has fields, each variant
    /// becomes a component, so that code generators can give the variant a name too.
    fn variants(&mut self, owner: Option<&str>, variants: &[SchemaVariant]) -> Described {
        let names = |names: Vec<&str>| json!({ "type": "string", "enum": names });
        if variants.iter().all(|it| it.fields.is_empty()) {
            let mut all = names(variants.iter().map(|it| it.name).collect());
            if variants.iter().any(|it| !it.comment.is_empty()) {
                all["x-enum-descriptions"] = variants.iter().map(|it| it.comment).collect();
            }
            return Ok(all);
        }
        let forms = variants.iter().map(|it| {
            let form = match it.fields {
                [] => names(vec![it.name]),
                fields => tagged(it.name, &self.fields(fields)?),
            };
            let form = described(form, it.comment);
            Ok(match owner {
                Some(owner) => self.component(&format!("{owner}_{}", it.name), form),
                None => form,
            })
        });
        Ok(json!({ "oneOf": forms.collect::<Result<Vec<_>, String>>()? }))
    }

    fn word(&self, word: &str) -> Value {
        let text = |key: &str, value: &str| json!({ "type": "string", key: value });
        let example = |text: &str| json!({ "type": "string", "examples": [text] });
        match word {
            "()" => only_null(),
            "bool" => json!({ "type": "boolean" }),
            "char" => json!({ "type": "string", "minLength": 1, "maxLength": 1 }),
            "f32" => json!({ "type": "number", "format": "float" }),
            "f64" => json!({ "type": "number", "format": "double" }),
            "u64" | "u128" if self.style.quotes_wide_integers => text("pattern", "^[0-9]+$"),
            "i64" | "i128" if self.style.quotes_wide_integers => text("pattern", "^-?[0-9]+$"),
            "u8" => integer(0, u8::MAX),
            "u16" => integer(0, u16::MAX),
            "u32" => {
                json!({ "type": "integer", "format": "int64", "minimum": 0, "maximum": u32::MAX })
            }
            "i8" => integer(i8::MIN, i8::MAX),
            "i16" => integer(i16::MIN, i16::MAX),
            "i32" => integer(i32::MIN, i32::MAX),
            // Many tools would round the bounds of the wider types. Generators know no format above
            // `int64`, and take any other for 32 bits.
            "u64" | "u128" => json!({ "type": "integer", "format": "int64", "minimum": 0 }),
            "i64" | "i128" => json!({ "type": "integer", "format": "int64" }),
            "json" | "serde" => json!({}),
            "date" | "uuid" | "ipv4" | "ipv6" => text("format", word),
            "timestamp" | "offset_timestamp" => text("format", "date-time"),
            "decimal" => text("pattern", r"^-?[0-9]+(\.[0-9]+)?$"),
            "duration" => text("pattern", r"^[0-9]+(\.[0-9]+)?s$"),
            "signed_duration" => text("pattern", r"^-?[0-9]+(\.[0-9]+)?s$"),
            "local_timestamp" => example("2026-12-24T19:00:00"),
            "time_of_day" => example("19:00:00"),
            "ip" => example("10.0.0.1"),
            "socket" => example("10.0.0.1:80"),
            _ => json!({ "type": "string" }),
        }
    }
}

/// Refuses a struct that hides a field from other Rust code, but not from clients. A struct without
/// any `pub` field says nothing about what may be seen.
fn check_visibility(name: &str, fields: &[SchemaField]) -> Result<(), String> {
    let unmarked = fields.iter().find(|it| !it.is_pub && !it.is_private);
    match unmarked {
        Some(field) if fields.iter().any(|it| it.is_pub) => Err(format!(
            "clients would see the field `{}` of `{name}`, which is not `pub` like others; mark it \
             `#[message(private)]`, or make it `pub`",
            field.name
        )),
        _ => Ok(()),
    }
}

/// Returns `Page_Vec_Order` for `Page<Vec<Order>>`.
fn component_name(name: RustName) -> String {
    let whole = match name {
        RustName::Plain(name) => name,
        RustName::Generic(name) => name(),
    };
    let paths = whole.split(|it: char| !it.is_alphanumeric() && it != '_' && it != ':');
    let names = paths.filter_map(|it| it.rsplit(':').next());
    names
        .filter(|it| !it.is_empty())
        .collect::<Vec<_>>()
        .join("_")
}

/// Returns whether a request may leave out a field of this type.
pub(super) fn is_optional(schema: &Schema) -> bool {
    matches!(schema, Schema::Of("option", _) | Schema::Word("()"))
}

pub(super) fn described(mut value: Value, comment: &str) -> Value {
    if !comment.is_empty() {
        value["description"] = comment.into();
    }
    value
}

pub(super) fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

/// For the type `null` by itself, OpenAPI Generator writes Go that does not compile.
fn only_null() -> Value {
    json!({ "const": null })
}

fn integer<T: Into<i32>>(min: T, max: T) -> Value {
    json!({ "type": "integer", "format": "int32", "minimum": min.into(), "maximum": max.into() })
}

fn tagged(name: &str, content: &Value) -> Value {
    object(
        Map::from_iter([(name.to_owned(), content.clone())]),
        &[name],
        false,
    )
}

fn object(properties: Map<String, Value>, required: &[&str], is_open: bool) -> Value {
    json!({ "type": "object", "properties": Value::from(properties), "required": required, "additionalProperties": is_open })
}

/// Escapes the letters that OpenAPI forbids in the name of a component: `Größe` is `Gr_f6_dfe`.
fn in_ascii(name: &str) -> String {
    let escaped = |it: char| {
        if it.is_ascii() {
            it.to_string()
        } else {
            format!("_{:x}", u32::from(it))
        }
    };
    name.chars().map(escaped).collect()
}

fn tuple(parts: impl Iterator<Item = Described>) -> Described {
    let parts = parts.collect::<Result<Vec<_>, _>>()?;
    Ok(
        json!({ "type": "array", "prefixItems": parts, "minItems": parts.len(), "maxItems": parts.len() }),
    )
}
