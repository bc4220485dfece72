//! Renders an rkyv archive as JSON, using only its layout. The JSON is for people, for SQL and for
//! the clients of a service. Rule E10 defines its form.

use std::fmt::{Display, Write as _};

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::display;
use super::input::{Budget, Input, damaged};
use super::layout::{LaidField, LaidVariant, Layout, Structure};
use super::plan::Mismatch;

/// Options for the JSON. The default is the form that operators see, which rule E10 defines.
#[derive(Clone, Copy, Debug, Default)]
pub struct JsonStyle {
    /// Leaves out private fields, if the layout is from [`Layout::of`]. A private field without a
    /// name becomes `null`.
    pub hides_private: bool,
    /// Writes the integers of 64 and 128 bits as strings, which JavaScript does not round.
    pub quotes_wide_integers: bool,
}

impl Layout {
    /// Returns the value in an archive of this type as JSON.
    ///
    /// # Errors
    /// The structure of some part of the type is unknown (opaque), or the archive is damaged.
    pub fn json(&self, archive: &[u8]) -> Result<String, Mismatch> {
        if self.has_opaque_part() {
            return Err(Mismatch::new("is opaque"));
        }
        self.json_as(archive, JsonStyle::default())
    }

    /// Like [`json`](Self::json), with the options of `style`. The caller must have checked that no
    /// part of the type is opaque.
    ///
    /// # Errors
    /// The archive is damaged.
    pub fn json_as(&self, archive: &[u8], style: JsonStyle) -> Result<String, Mismatch> {
        let input = Input(archive);
        let mut json = Json::new(input, style, 2 * archive.len());
        json.value(self, input.root(self.size)?)?;
        Ok(json.text)
    }

    /// Returns a line for each field of a record, with its index and its JSON. The line has no
    /// name, because arguments may be renamed. Fields with the `omitted` indexes are left out, and
    /// so are fields that are `null`, which another version of the type may lack.
    pub(crate) fn json_without(&self, archive: &[u8], omitted: &[u32]) -> Result<String, Mismatch> {
        let Structure::Record(fields) = &self.structure else {
            return Err(Mismatch::new("has no fields"));
        };
        if self.has_opaque_part() {
            return Err(Mismatch::new("is opaque"));
        }
        let (input, mut lines) = (Input(archive), String::new());
        let root = input.root(self.size)?;
        for (index, field) in (0..).zip(fields).filter(|it| !omitted.contains(&it.0)) {
            let json = field.layout.json_at(input, root + field.offset)?;
            if json != "null" {
                lines.extend([&index.to_string(), " ", &json, "\n"]);
            }
        }
        Ok(lines)
    }

    /// Returns the JSON of a part of an archive.
    pub(super) fn json_at(&self, input: Input<'_>, at: usize) -> Result<String, Mismatch> {
        let mut json = Json::new(input, JsonStyle::default(), 0);
        json.value(self, at)?;
        Ok(json.text)
    }
}

struct Json<'a> {
    input: Input<'a>,
    style: JsonStyle,
    budget: Budget,
    text: String,
    /// Whether the output is inside an `AnyValue`, which is a value that carries its own schema. An
    /// `AnyValue` inside another is not decoded: each one may add a whole schema's depth of
    /// nesting, so the recursion would have no bound.
    is_in_any_value: bool,
}

impl<'a> Json<'a> {
    fn new(input: Input<'a>, style: JsonStyle, capacity: usize) -> Self {
        Self {
            input,
            style,
            budget: Budget::of_output(input.0),
            text: String::with_capacity(capacity),
            is_in_any_value: false,
        }
    }

    fn value(&mut self, layout: &Layout, at: usize) -> Result<(), Mismatch> {
        let input = self.input;
        self.budget.spend(1)?;
        match (&layout.structure, &*layout.word) {
            (Structure::Opaque | Structure::Stream(_), _) | (_, "()") => self.raw("null"),
            (Structure::Plain, _) => self.plain(layout, at),
            (Structure::Text, _) => self.string(input.text(at)?),
            (_, "json" | "serde") => self.raw(input.text(at)?),
            _ if layout.is_ref() => self.actor_ref(at),
            (Structure::StoredAs(form), word) => match display::text_of(word, input, at)? {
                Some(text) => self.string(&text),
                None => self.value(form, at),
            },
            (Structure::List(element), "vec") if element.word == "u8" => {
                self.string(&BASE64_STANDARD.encode(input.byte_list(at)?))
            }
            (Structure::List(element), word) => {
                let (start, count) = input.list(at)?;
                self.elements(word, element, start, count)
            }
            (Structure::Array(length, element), word) => self.elements(word, element, at, *length),
            (Structure::Boxed(content), _) => self.value(content, input.target(at, at)?),
            (Structure::Nested(root), _) => {
                self.input = Input(input.byte_list(at)?);
                self.value(root, self.input.root(root.size)?)?;
                self.input = input;
                Ok(())
            }
            (Structure::Record(fields), "tuple") => self.tuple(fields, at),
            (Structure::Record(fields), _) => self.fields(fields, at),
            (Structure::Union(variants), word) => self.variant(word, variants, at),
        }
    }

    fn plain(&mut self, layout: &Layout, at: usize) -> Result<(), Mismatch> {
        let bits = self.input.unsigned(at, layout.size)?;
        let float = match &*layout.word {
            "f32" => format!("{:?}", f32::from_bits(bits as u32)),
            "f64" => format!("{:?}", f64::from_bits(bits as u64)),
            "bool" => return self.show(bits != 0),
            "char" => {
                return self.string(&char::from_u32(bits as u32).ok_or_else(damaged)?.to_string());
            }
            word if word.starts_with('i') => {
                return self.integer(self.input.signed(at, layout.size)?, layout.size);
            }
            _ => return self.integer(bits, layout.size),
        };
        match &*float {
            "NaN" | "inf" | "-inf" => self.string(&float),
            _ => self.raw(&float),
        }
    }

    fn integer(&mut self, number: impl Display, size: usize) -> Result<(), Mismatch> {
        if self.style.quotes_wide_integers && size >= size_of::<u64>() {
            return self.show(format_args!("\"{number}\""));
        }
        self.show(number)
    }

    fn actor_ref(&mut self, at: usize) -> Result<(), Mismatch> {
        self.budget.spend(self.input.text(at)?.len())?;
        let Some((name, key)) = self.input.ref_name(at)?.and_then(|it| it.split_once('\0')) else {
            return self.raw("null");
        };
        self.list(
            ['{', '}'],
            [("name", name), ("key", key)],
            |json, (key, text)| {
                json.key(key)?;
                json.string(text)
            },
        )
    }

    fn elements(
        &mut self,
        word: &str,
        element: &Layout,
        start: usize,
        count: usize,
    ) -> Result<(), Mismatch> {
        self.input
            .bytes(start, count.saturating_mul(element.size))?;
        let positions = (0..count).map(|index| start + index * element.size);
        if let ("map", Structure::Record(entry)) = (word, &element.structure)
            && let [key, value] = &entry[..]
            && key.layout.word == "string"
        {
            return self.list(['{', '}'], positions, |json, at| {
                json.key(json.input.text(at)?)?;
                json.value(&value.layout, at + value.offset)
            });
        }
        self.list(['[', ']'], positions, |json, at| json.value(element, at))
    }

    fn variant(&mut self, word: &str, variants: &[LaidVariant], at: usize) -> Result<(), Mismatch> {
        let tag = self.input.tag(at)?;
        let variant = variants
            .iter()
            .find(|it| it.tag == tag)
            .ok_or_else(damaged)?;
        match (word, &variant.fields[..]) {
            ("option", []) => self.raw("null"),
            ("option", fields) => self.fields(fields, at),
            (_, []) => self.string(&variant.name),
            (_, fields) => self.list(['{', '}'], [fields], |json, fields| {
                json.key(&variant.name)?;
                json.fields(fields, at)
            }),
        }
    }

    /// Writes the fields of a struct or a variant. As in serde, a newtype is written as its
    /// content.
    fn fields(&mut self, fields: &[LaidField], at: usize) -> Result<(), Mismatch> {
        match fields {
            [only] if only.name == "0" => self.field(only, at),
            [schema, archive] if schema.name == "any_schema" && !self.is_in_any_value => {
                self.any_value(at + schema.offset, at + archive.offset)
            }
            [first, ..] if first.name == "0" => self.tuple(fields, at),
            _ => {
                let hides_private = self.style.hides_private;
                let shown = fields.iter().filter(|it| !(hides_private && it.is_private));
                self.list(['{', '}'], shown, |json, field| {
                    json.key(&field.name)?;
                    json.field(field, at)
                })
            }
        }
    }

    fn field(&mut self, field: &LaidField, at: usize) -> Result<(), Mismatch> {
        if self.style.hides_private && field.is_private {
            return self.raw("null");
        }
        self.value(&field.layout, at + field.offset)
    }

    /// Writes the value inside an `AnyValue`. `schema` and `archive` are the positions of its two
    /// fields.
    fn any_value(&mut self, schema: usize, archive: usize) -> Result<(), Mismatch> {
        let outer = self.input;
        self.budget.spend(outer.text(schema)?.len())?;
        let layout = Layout::parse(outer.text(schema)?)?;
        (self.input, self.is_in_any_value) = (Input(outer.byte_list(archive)?), true);
        self.value(&layout, self.input.root(layout.size)?)?;
        (self.input, self.is_in_any_value) = (outer, false);
        Ok(())
    }

    fn tuple(&mut self, fields: &[LaidField], at: usize) -> Result<(), Mismatch> {
        self.list(['[', ']'], fields, |json, it| json.field(it, at))
    }

    fn list<T>(
        &mut self,
        [open, close]: [char; 2],
        items: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T) -> Result<(), Mismatch>,
    ) -> Result<(), Mismatch> {
        self.mark(open)?;
        for (index, item) in items.into_iter().enumerate() {
            if index > 0 {
                self.mark(',')?;
            }
            write(self, item)?;
        }
        self.mark(close)
    }

    fn key(&mut self, key: &str) -> Result<(), Mismatch> {
        self.string(key)?;
        self.mark(':')
    }

    fn string(&mut self, text: &str) -> Result<(), Mismatch> {
        // In UTF-8, the control characters beyond ASCII begin with 0xc2.
        let may_be_escaped = |it| matches!(it, 0..b' ' | b'"' | b'\\' | 0x7f | 0xc2);
        if !text.bytes().any(may_be_escaped) {
            self.mark('"')?;
            self.raw(text)?;
            return self.mark('"');
        }
        self.show(std::fmt::from_fn(|f| {
            f.write_char('"')?;
            for letter in text.chars() {
                match letter {
                    '"' | '\\' | '\n' | '\r' | '\t' => write!(f, "{}", letter.escape_default())?,
                    _ if letter.is_control() => write!(f, "\\u{:04x}", u32::from(letter))?,
                    _ => f.write_char(letter)?,
                }
            }
            f.write_char('"')
        }))
    }

    fn mark(&mut self, mark: char) -> Result<(), Mismatch> {
        self.text.push(mark);
        self.budget.spend(1)
    }

    fn raw(&mut self, text: &str) -> Result<(), Mismatch> {
        self.text.push_str(text);
        self.budget.spend(text.len())
    }

    fn show(&mut self, text: impl Display) -> Result<(), Mismatch> {
        let before = self.text.len();
        let _ = write!(self.text, "{text}");
        self.budget.spend(self.text.len() - before)
    }
}
