//! [`JsonReader`]: checks JSON against a layout, and turns it into a `Parsed` value. Its cases
//! mirror those of `schema/json.rs`, which writes the JSON.

use std::borrow::Cow;

use super::tokens::{Token, Tokens};
use super::value::Parsed;
use super::{JsonError, any_json, texts};
use crate::message::schema::layout::{LaidField, LaidVariant, Layout, Structure};

/// The greatest number of values in one text, including the omitted fields that are filled in. Each
/// value takes 32 bytes of memory.
const VALUES_MAX: usize = 1 << 20;

type Read<'a> = Result<Parsed<'a>, JsonError>;
type ReadAll<'a> = Result<Vec<Parsed<'a>>, JsonError>;

pub(super) struct JsonReader {
    values_left: usize,
}

impl JsonReader {
    pub(super) fn new() -> Self {
        Self {
            values_left: VALUES_MAX,
        }
    }

    pub(super) fn root<'a>(
        &mut self,
        layout: &Layout,
        mut json: Tokens<'a>,
        supplied: &'a [(&str, String)],
    ) -> Read<'a> {
        match &layout.structure {
            Structure::Record(fields) if !supplied.is_empty() => {
                (self.named_fields(fields, &mut json, supplied)).map(Parsed::Parts)
            }
            _ => self.value(layout, &mut json),
        }
    }

    fn value<'a>(&mut self, layout: &Layout, json: &mut Tokens<'a>) -> Read<'a> {
        let left = self.values_left.checked_sub(1);
        self.values_left = left.ok_or_else(JsonError::too_large)?;
        match (&layout.structure, &*layout.word) {
            (Structure::Opaque | Structure::Stream(_), _) => {
                Err(JsonError::new("has a type that has no JSON"))
            }
            (Structure::Plain, _) => texts::plain(layout, json.value()),
            (Structure::Text, _) => text(json.value()).map(Parsed::Text),
            (_, word @ ("json" | "serde")) => {
                any_json::compact(json.value(), word == "json").map(|it| Parsed::Text(it.into()))
            }
            _ if layout.is_ref() => actor_ref(json.value()),
            (Structure::StoredAs(number), "nonzero") => match self.value(number, json)? {
                Parsed::Signed(0) | Parsed::Unsigned(0) => Err(JsonError::new("must not be 0")),
                number => Ok(number),
            },
            (Structure::StoredAs(form), word) => {
                texts::stored_form(word, json).unwrap_or_else(|| self.value(form, json))
            }
            (Structure::List(element), "vec") if element.word == "u8" => texts::bytes(json.value()),
            (Structure::List(element), "vec") => self.list(json, |_| element).map(Parsed::Parts),
            (Structure::List(element), "set") => sorted(self.list(json, |_| element)?, |it| it),
            (Structure::List(entry), _) => self.map(entry, json),
            (Structure::Array(length, element), _) => {
                check_length(*length, *json)?;
                self.list(json, |_| element).map(Parsed::Parts)
            }
            (Structure::Boxed(content) | Structure::Nested(content), _) => {
                self.value(content, json)
            }
            (Structure::Record(fields), "tuple") => self.tuple(fields, json).map(Parsed::Parts),
            (Structure::Record(fields), _) => self.fields(fields, json).map(Parsed::Parts),
            (Structure::Union(_), "option") if json.take("null") => {
                Ok(Parsed::Variant(0, Vec::new()))
            }
            (Structure::Union(variants), "option") => {
                Ok(Parsed::Variant(1, self.fields(&variants[1].fields, json)?))
            }
            (Structure::Union(variants), _) => self.variant(variants, json.value()),
        }
    }

    /// Reads an array. `layout` returns the type of the element at an index.
    fn list<'a, 'l>(
        &mut self,
        json: &mut Tokens<'a>,
        layout: impl Fn(usize) -> &'l Layout,
    ) -> ReadAll<'a> {
        if !json.take("[") {
            return Err(JsonError::must_be("an array"));
        }
        let mut elements = Vec::new();
        while !json.take("]") {
            let index = elements.len();
            let element = self.value(layout(index), json);
            elements.push(element.map_err(|error| error.within(index))?);
        }
        Ok(elements)
    }

    fn tuple<'a>(&mut self, fields: &[LaidField], json: &mut Tokens<'a>) -> ReadAll<'a> {
        check_length(fields.len(), *json)?;
        self.list(json, |index| &fields[index].layout)
    }

    fn map<'a>(&mut self, entry: &Layout, json: &mut Tokens<'a>) -> Read<'a> {
        let value = match entry.structure.parts()[..] {
            [key, value] if key.word == "string" => value,
            _ => return sorted(self.list(json, |_| entry)?, key_of),
        };
        let mut members = members(json)?;
        members.sort_by(|a, b| a.0.cmp(&b.0));
        if let Some([(key, _), _]) = members.array_windows().find(|[a, b]| a.0 == b.0) {
            return Err(twice().within(key));
        }
        let read = |(key, json): (_, Token<'a>)| match self.value(value, &mut json.parts()) {
            Ok(value) => Ok(Parsed::Parts(vec![Parsed::Text(key), value])),
            Err(error) => Err(error.within(key)),
        };
        let entries: ReadAll<'a> = members.into_iter().map(read).collect();
        entries.map(Parsed::Parts)
    }

    fn variant<'a>(&mut self, variants: &[LaidVariant], json: Token<'a>) -> Read<'a> {
        let find = |name: &str| variants.iter().find(|it| it.name == name);
        if let Some(name) = json.string() {
            if let Some(variant) = find(&name).filter(|it| it.fields.is_empty()) {
                return Ok(Parsed::Variant(variant.tag, Vec::new()));
            }
        } else if let Ok([(name, json)]) = members(&mut json.parts()).as_deref()
            && let Some(variant) = find(name).filter(|it| !it.fields.is_empty())
        {
            let fields = self.fields(&variant.fields, &mut json.parts());
            let fields = fields.map_err(|error| error.within(name))?;
            return Ok(Parsed::Variant(variant.tag, fields));
        }
        let forms = variants.iter().map(|it| match it.fields[..] {
            [] => format!("\"{}\"", it.name),
            _ => format!("{{\"{}\": ..}}", it.name),
        });
        let forms = forms.collect::<Vec<_>>().join(", ");
        Err(JsonError::must_be(format_args!("one of {forms}")))
    }

    /// Reads the fields of a struct or a variant. As in serde, a newtype is written as its content.
    fn fields<'a>(&mut self, fields: &[LaidField], json: &mut Tokens<'a>) -> ReadAll<'a> {
        match fields {
            [only] if only.name == "0" => Ok(vec![self.value(&only.layout, json)?]),
            [first, ..] if first.name == "0" => self.tuple(fields, json),
            _ => self.named_fields(fields, json, &[]),
        }
    }

    fn named_fields<'a>(
        &mut self,
        fields: &[LaidField],
        json: &mut Tokens<'a>,
        supplied: &'a [(&str, String)],
    ) -> ReadAll<'a> {
        let supplied = |field: &LaidField| supplied.iter().find(|it| it.0 == field.name);
        let open = || (fields.iter().enumerate()).filter(|(_, it)| supplied(it).is_none());
        if !json.take("{") {
            return Err(no_object());
        }
        let mut values: Vec<_> = fields.iter().map(|_| None).collect();
        while !json.take("}") {
            let name = json.value().string().ok_or_else(no_object)?;
            let Some((index, field)) = open().find(|(_, it)| it.name == name) else {
                // A newer client may leave an `Option` empty that this program lacks (E4).
                if json.take("null") {
                    continue;
                }
                return Err(unknown_field(open().map(|(_, it)| &*it.name)).within(name));
            };
            if values[index].is_some() {
                return Err(twice().within(name));
            }
            let value = self.value(&field.layout, json);
            values[index] = Some(value.map_err(|error| error.within(name))?);
        }
        let mut absent = |field: &LaidField| {
            let mut json = match supplied(field) {
                Some((_, text)) => Tokens::of_document(text.as_bytes())?,
                None if matches!(&*field.layout.word, "option" | "()") => {
                    Token::new("null").parts()
                }
                None if field.is_ignorable => empty(&field.layout).parts(),
                None => return Err(JsonError::new("is missing")),
            };
            self.value(&field.layout, &mut json)
        };
        let complete = |(value, field): (Option<_>, &LaidField)| match value {
            Some(value) => Ok(value),
            None => absent(field).map_err(|error| error.within(&field.name)),
        };
        values.into_iter().zip(fields).map(complete).collect()
    }
}

/// Returns the value of an ignorable field that an older client lacks (E3).
fn empty(layout: &Layout) -> Token<'static> {
    Token::new(match (&layout.structure, &*layout.word) {
        (_, "bool") => "false",
        (Structure::Text, _) => r#""""#,
        (Structure::List(element), "vec") if element.word == "u8" => r#""""#,
        (Structure::List(entry), "map") if entry.structure.parts()[0].word == "string" => "{}",
        (Structure::List(_), _) => "[]",
        _ => "0",
    })
}

fn text(json: Token<'_>) -> Result<Cow<'_, str>, JsonError> {
    let expected = || JsonError::must_be("a string of Unicode characters");
    json.string().ok_or_else(expected)
}

/// Takes the keys and values of an object, including duplicate keys.
fn members<'a>(json: &mut Tokens<'a>) -> Result<Vec<(Cow<'a, str>, Token<'a>)>, JsonError> {
    if !json.take("{") {
        return Err(no_object());
    }
    let mut members = Vec::new();
    while !json.take("}") {
        members.push((json.value().string().ok_or_else(no_object)?, json.value()));
    }
    Ok(members)
}

fn no_object() -> JsonError {
    JsonError::must_be("an object")
}

fn check_length(length: usize, mut json: Tokens<'_>) -> Result<(), JsonError> {
    let is_array = json.take("[");
    let elements = std::iter::from_fn(|| (!json.take("]")).then(|| json.value()));
    (is_array && elements.count() == length)
        .then_some(())
        .ok_or_else(|| JsonError::must_be(format_args!("an array of {length} elements")))
}

/// Returns the saved form of a ref, which has only its name and its key (rule W41).
fn actor_ref(json: Token<'_>) -> Read<'static> {
    let members = members(&mut json.parts()).unwrap_or_default();
    let member = |name| members.iter().find(|it| it.0 == name)?.1.string();
    let node = match (member("name"), member("key")) {
        (Some(name), Some(key)) if members.len() == 2 => format!("\0n{name}\0{key}"),
        _ if json.is_null() => String::new(),
        _ => return Err(JsonError::must_be("an object with `name` and `key`")),
    };
    let zero = || Parsed::Unsigned(0);
    Ok(Parsed::Parts(vec![
        Parsed::Text(node.into()),
        zero(),
        zero(),
    ]))
}

/// Sorts the elements of a set or the entries of a map, whose keys must differ.
fn sorted<'a>(
    elements: Vec<Parsed<'a>>,
    key: for<'v> fn(&'v Parsed<'a>) -> &'v Parsed<'a>,
) -> Read<'a> {
    let mut all: Vec<_> = elements.into_iter().enumerate().collect();
    all.sort_by(|a, b| key(&a.1).cmp(key(&b.1)));
    if let Some([_, (index, _)]) = all.array_windows().find(|[a, b]| key(&a.1) == key(&b.1)) {
        return Err(twice().within(index));
    }
    Ok(Parsed::Parts(all.into_iter().map(|it| it.1).collect()))
}

fn key_of<'v, 'a>(entry: &'v Parsed<'a>) -> &'v Parsed<'a> {
    match entry {
        Parsed::Parts(key_and_value) => &key_and_value[0],
        other => other,
    }
}

fn twice() -> JsonError {
    JsonError::new("is given twice")
}

fn unknown_field<'n>(known: impl Iterator<Item = &'n str>) -> JsonError {
    JsonError::new(match known.collect::<Vec<_>>().join("`, `") {
        known if known.is_empty() => "is not known; the object must be empty".to_owned(),
        known => format!("is not known; the object may have `{known}`"),
    })
}
