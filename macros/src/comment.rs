//! Reads doc comments, which the schemas keep for the OpenAPI document of a gateway.

use syn::{Attribute, Expr, Lit, Meta};

/// Returns the first paragraph of a doc comment as one line. The text of a macro such as
/// `include_str!` is not known here, and is left out.
pub(crate) fn summary<'a>(attrs: impl IntoIterator<Item = &'a Attribute>) -> String {
    let texts = attrs.into_iter().filter_map(|it| match &it.meta {
        Meta::NameValue(doc) if doc.path.is_ident("doc") => literal(&doc.value),
        _ => None,
    });
    let text = texts.collect::<Vec<_>>().join("\n");
    let lines = text.trim_start().lines().map(str::trim);
    let paragraph: Vec<_> = lines.take_while(|it| !it.is_empty()).collect();
    paragraph.join(" ")
}

fn literal(value: &Expr) -> Option<String> {
    match value {
        Expr::Lit(value) if let Lit::Str(text) = &value.lit => Some(text.value()),
        Expr::Group(group) => literal(&group.expr),
        _ => None,
    }
}
