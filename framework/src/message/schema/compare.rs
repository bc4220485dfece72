//! Compares two values that different versions of a type may have written (Y2).
//!
//! Fields and variants match as in a conversion (E2), and an optional field that only one side has
//! is no difference. Maps and sets may have any order.

use std::collections::VecDeque;

use super::input::{Budget, Input, damaged};
use super::layout::{LaidField, Layout, Structure};
use super::plan::Mismatch;

/// The first place at which two values differ.
#[derive(Debug, PartialEq, Eq)]
pub struct ValueDifference {
    /// The names of the fields that lead to the place, joined by dots.
    pub path: String,
    /// The JSON of both values, if the place has single values that are not private.
    pub values: Option<[String; 2]>,
}

/// A value without its layout.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Tree {
    /// The JSON of a value without parts.
    Single(String),
    List(Vec<Tree>),
    /// The sorted elements of a set, or entries of a map.
    Unordered(Vec<Tree>),
    Arguments(Vec<Field>),
    /// The name of a variant, or an empty one, and the fields.
    Record(String, Vec<Field>),
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Field {
    name: String,
    value: Tree,
    is_optional: bool,
    is_private: bool,
}

impl Tree {
    /// Puts the required fields first, by their names. So the elements of a set are sorted alike in
    /// all versions of their type.
    fn record(variant: &str, mut fields: Vec<Field>) -> Self {
        fields.sort_by(|a, b| (a.is_optional, &a.name).cmp(&(b.is_optional, &b.name)));
        Self::Record(variant.to_owned(), fields)
    }
}

impl Layout {
    /// Compares a value of this type with a `later` one. The fields with the paths in `ignored` may
    /// differ.
    pub(crate) fn difference(
        &self,
        archive: &[u8],
        later: (&Self, &[u8]),
        ignored: &[String],
    ) -> Result<Option<ValueDifference>, Mismatch> {
        let (earlier, later) = (tree(self, archive, true)?, tree(later.0, later.1, true)?);
        let place = Place {
            path: String::new(),
            is_private: false,
            ignored,
        };
        Ok(place.compare(&earlier, &later))
    }

    /// Returns the positions of the private fields among all fields in this type.
    pub(crate) fn private_fields(mut self) -> Vec<u32> {
        let (mut private, mut positions) = (Vec::new(), 0..);
        self.visit_fields(&mut |it| private.extend(positions.next().filter(|_| it.is_private)));
        private
    }

    /// Gives a parsed layout the marks that [`private_fields`](Self::private_fields) has found.
    pub(crate) fn with_private_fields(mut self, private: &[u32]) -> Self {
        let mut marks = (0..).map(|it| private.binary_search(&it).is_ok());
        self.visit_fields(&mut |it| it.is_private = marks.next() == Some(true));
        self
    }

    fn visit_fields(&mut self, visit: &mut dyn FnMut(&mut LaidField)) {
        let fields: Vec<_> = match &mut self.structure {
            Structure::Record(fields) => fields.iter_mut().collect(),
            Structure::Union(all) => all.iter_mut().flat_map(|it| &mut it.fields).collect(),
            Structure::List(part)
            | Structure::Boxed(part)
            | Structure::Nested(part)
            | Structure::Array(_, part) => return part.visit_fields(visit),
            _ => return,
        };
        for field in fields {
            visit(field);
            field.layout.visit_fields(visit);
        }
    }
}

/// `opens_any` says whether an `AnyValue` is read by the schema that it carries. One within another
/// is not, so that the depth has a bound.
fn tree(layout: &Layout, archive: &[u8], opens_any: bool) -> Result<Tree, Mismatch> {
    // The offsets in a type with an opaque part are not known.
    if layout.has_opaque_part() {
        return Err(Mismatch::new("is opaque"));
    }
    let (input, budget) = (Input(archive), Budget::of_output(archive));
    let mut reader = TreeReader {
        input,
        budget,
        opens_any,
    };
    reader.value(layout, input.root(layout.size)?)
}

struct TreeReader<'a> {
    input: Input<'a>,
    budget: Budget,
    opens_any: bool,
}

impl TreeReader<'_> {
    fn value(&mut self, layout: &Layout, at: usize) -> Result<Tree, Mismatch> {
        let input = self.input;
        self.budget.spend(1)?;
        Ok(match (&layout.structure, &*layout.word) {
            (Structure::List(element), word) if word != "vec" || element.word != "u8" => {
                let (start, count) = input.list(at)?;
                let mut elements = self.elements(element, start, count)?;
                if word == "vec" {
                    return Ok(Tree::List(elements));
                }
                elements.sort();
                Tree::Unordered(elements)
            }
            (Structure::Array(count, element), _) => {
                Tree::List(self.elements(element, at, *count)?)
            }
            (Structure::Boxed(content), _) => self.value(content, input.target(at, at)?)?,
            (Structure::Nested(root), _) => tree(root, input.byte_list(at)?, self.opens_any)?,
            (Structure::Record(fields), "arguments") => Tree::Arguments(self.fields(fields, at)?),
            (Structure::Record(fields), _) => match &fields[..] {
                [schema, archive] if schema.name == "any_schema" && self.opens_any => {
                    let layout = Layout::parse(input.text(at + schema.offset)?)?;
                    tree(&layout, input.byte_list(at + archive.offset)?, false)?
                }
                fields => Tree::record("", self.fields(fields, at)?),
            },
            (Structure::Union(variants), _) => {
                let tag = input.tag(at)?;
                let variant = variants.iter().find(|it| it.tag == tag);
                let variant = variant.ok_or_else(damaged)?;
                Tree::record(&variant.name, self.fields(&variant.fields, at)?)
            }
            // The name of a ref begins with its cluster, which a restore may change.
            _ if layout.is_ref() => {
                let name = input.ref_name(at)?.unwrap_or_default();
                let name = name.split_once('/').map_or(name, |it| it.1);
                Tree::Single(format!("{:?}", name.replacen('\0', " ", 1)))
            }
            #[cfg(feature = "serde")]
            (_, "json" | "serde") => {
                let value = serde_json::from_str::<serde_json::Value>(input.text(at)?);
                let mut value = value.map_err(|_| damaged())?;
                value.sort_all_objects();
                Tree::Single(value.to_string())
            }
            _ => Tree::Single(layout.json_at(input, at)?),
        })
    }

    fn elements(
        &mut self,
        element: &Layout,
        start: usize,
        count: usize,
    ) -> Result<Vec<Tree>, Mismatch> {
        (self.input).bytes(start, count.saturating_mul(element.size))?;
        let positions = (0..count).map(|index| start + index * element.size);
        positions.map(|at| self.value(element, at)).collect()
    }

    fn fields(&mut self, fields: &[LaidField], at: usize) -> Result<Vec<Field>, Mismatch> {
        let read = |field: &LaidField| {
            Ok(Field {
                name: field.name.clone(),
                value: self.value(&field.layout, at + field.offset)?,
                is_optional: field.is_ignorable || field.layout.word == "option",
                is_private: field.is_private,
            })
        };
        fields.iter().map(read).collect()
    }
}

/// The place in both values that is being compared.
struct Place<'a> {
    path: String,
    is_private: bool,
    ignored: &'a [String],
}

impl Place<'_> {
    fn compare(&self, earlier: &Tree, later: &Tree) -> Option<ValueDifference> {
        match (earlier, later) {
            _ if earlier == later || self.ignored.contains(&self.path) => None,
            (Tree::List(a), Tree::List(b)) if a.len() == b.len() => {
                a.iter().zip(b).find_map(|(a, b)| self.compare(a, b))
            }
            (Tree::Unordered(a), Tree::Unordered(b)) if a.len() == b.len() => self.match_up(a, b),
            (Tree::Arguments(a), Tree::Arguments(b)) => {
                (0..a.len().max(b.len())).find_map(|at| self.fields(a.get(at), b.get(at)))
            }
            (Tree::Record(was, a), Tree::Record(is, b)) if was == is => {
                let is_new = |field: &&Field| a.iter().all(|it| it.name != field.name);
                a.iter().chain(b.iter().filter(is_new)).find_map(|field| {
                    let [a, b] = [a, b].map(|all| all.iter().find(|it| it.name == field.name));
                    self.fields(a, b)
                })
            }
            (Tree::Single(was), Tree::Single(is)) | (Tree::Record(was, _), Tree::Record(is, _)) => {
                Some(self.difference(Some([was.clone(), is.clone()])))
            }
            _ => Some(self.difference(None)),
        }
    }

    /// Finds a partner for each element. Both sides are sorted, so it is nearly always the first.
    fn match_up(&self, earlier: &[Tree], later: &[Tree]) -> Option<ValueDifference> {
        let mut rest = VecDeque::from_iter(later);
        for element in earlier {
            match (rest.iter()).position(|it| self.compare(element, it).is_none()) {
                Some(partner) => drop(rest.remove(partner)),
                None => return self.compare(element, rest.front()?),
            }
        }
        None
    }

    fn fields(&self, earlier: Option<&Field>, later: Option<&Field>) -> Option<ValueDifference> {
        let field = later.or(earlier)?;
        // A field without a name, such as the content of an `Option`, adds nothing to the path.
        let path = match &*self.path {
            path if field.name.starts_with(|it: char| it.is_ascii_digit()) => path.to_owned(),
            "" => field.name.clone(),
            path => format!("{path}.{}", field.name),
        };
        let place = Self {
            path,
            is_private: self.is_private || earlier.iter().chain(&later).any(|it| it.is_private),
            ignored: self.ignored,
        };
        match earlier.zip(later) {
            Some((earlier, later)) => place.compare(&earlier.value, &later.value),
            None if field.is_optional || self.ignored.contains(&place.path) => None,
            None => Some(place.difference(None)),
        }
    }

    fn difference(&self, values: Option<[String; 2]>) -> ValueDifference {
        ValueDifference {
            path: self.path.clone(),
            values: values.filter(|_| !self.is_private),
        }
    }
}
