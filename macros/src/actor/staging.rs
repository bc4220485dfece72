//! Finds the methods that stage a change although they may take `&self`. Their callers must treat
//! them like methods with `&mut self`, and the signature does not tell them from reads of a table.

use proc_macro2::{Ident, TokenStream, TokenTree};
use syn::{FnArg, Pat};

use super::model::{Message, ParamKind};

/// The methods of the context that begin a change.
const CHANGES: [&str; 13] = [
    "append",
    "cancel_effect",
    "cancel_reminder",
    "forget",
    "put",
    "remind",
    "remind_at",
    "remind_every",
    "remove",
    "remove_range",
    "run",
    "send",
    "send_encoded",
];

/// Returns whether the method's own body begins a change on its context, as in `cx.put(..)`.
pub(super) fn stages(message: &Message) -> bool {
    let inputs = message.input.sig.inputs.iter();
    let patterns = inputs.filter_map(|it| match it {
        FnArg::Typed(typed) => Some(&*typed.pat),
        FnArg::Receiver(_) => None,
    });
    patterns.zip(&message.params).any(|it| match it {
        (Pat::Ident(cx), param) if matches!(param.kind, ParamKind::Context) => {
            has_change(message.input.body.stream(), &cx.ident)
        }
        _ => false,
    })
}

fn has_change(tokens: TokenStream, cx: &Ident) -> bool {
    let tokens = Vec::from_iter(tokens);
    (0..tokens.len()).any(|at| match &tokens[at..] {
        [TokenTree::Group(group), ..] => has_change(group.stream(), cx),
        [
            TokenTree::Ident(receiver),
            TokenTree::Punct(dot),
            TokenTree::Ident(method),
            ..,
        ] => receiver == cx && dot.as_char() == '.' && CHANGES.iter().any(|it| method == it),
        _ => false,
    })
}
