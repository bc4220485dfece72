//! [`SavedArguments`]: the arguments of a workflow's step, as its history keeps them.

use crate::message::schema::{JsonStyle, Layout, Schema, ValueDifference};
use crate::storage::{AnyValue, StoredState};

/// The arguments of a call, or the input of an effect.
#[quorate::message]
#[derive(Clone, Debug)]
pub struct SavedArguments {
    value: AnyValue,
    /// The positions of the private fields, which the text of a schema does not mark.
    private: Vec<u32>,
}

impl SavedArguments {
    /// Takes encoded arguments. Returns `None` unless they have this schema, without which their
    /// private fields are not known.
    pub fn of((schema, arguments): (&'static Schema, &StoredState)) -> Option<Self> {
        let text = &schema.own().text;
        (arguments.schema() == Some(text)).then(|| Self {
            value: AnyValue::new(text, arguments.archive()),
            private: Layout::of(schema).private_fields(),
        })
    }

    /// Returns the size of the encoded arguments.
    pub fn size(&self) -> usize {
        self.value.size()
    }

    /// Returns the JSON without the private fields; `None` if the type has a hand-written
    /// `Message`.
    pub fn to_json(&self) -> Option<String> {
        let style = JsonStyle {
            hides_private: true,
            ..JsonStyle::default()
        };
        let layout = self.layout().filter(|it| !it.has_opaque_part())?;
        layout.json_as(self.value.archive(), style).ok()
    }

    /// Compares these arguments with those of a later run, apart from the paths in `ignored`. The
    /// path of a value that is no list of arguments begins with `input`.
    ///
    /// Only the bytes of a type with a hand-written `Message` are known. They may differ if
    /// any path is ignored.
    pub fn difference(
        &self,
        (schema, later): (&'static Schema, &StoredState),
        ignored: &[String],
    ) -> Option<ValueDifference> {
        if self.value.is(&schema.own().text, later.archive()) {
            return None;
        }
        let layouts = self.layout().zip(Some(Layout::of(schema)));
        let compared = layouts.and_then(|(own, other)| {
            let (own, other) = (own.into_arguments("input"), other.into_arguments("input"));
            (own.difference(self.value.archive(), (&other, later.archive()), ignored)).ok()
        });
        compared.unwrap_or_else(|| {
            let (path, values) = ("input".to_owned(), None);
            (ignored.is_empty()).then_some(ValueDifference { path, values })
        })
    }

    fn layout(&self) -> Option<Layout> {
        Some(self.value.layout().ok()?.with_private_fields(&self.private))
    }
}
