//! Watches each `?` of a method, so that its turn can tell an exit by `?` on an `Option` from a
//! `None` that the method returns on purpose.

use proc_macro2::{Delimiter, Group, Ident, Span, TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::parse::{ParseStream, Parser};
use syn::visit_mut::{self, VisitMut};
use syn::{Block, Expr, Item, Macro, ReturnType};

use super::parse::MethodInput;
use crate::types;

/// Returns the body with its guard. `None` if the method needs none, or if its body does not parse,
/// which the compiler then reports.
pub(super) fn guarded_body(method: &MethodInput) -> Option<Group> {
    let ReturnType::Type(_, output) = &method.sig.output else {
        return None;
    };
    if types::is_named(output, &["Result"]) || !has_question_mark(method.body.stream()) {
        return None;
    }
    let mut body: Block = syn::parse2(method.body.to_token_stream()).ok()?;
    let mut tries = Tries {
        guard: Ident::new("__exit", Span::mixed_site()),
        has_found: false,
    };
    tries.visit_block_mut(&mut body);
    let (guard, statements) = (&tries.guard, &body.stmts);
    let mut guarded = Group::new(
        Delimiter::Brace,
        quote! {
            let mut #guard = ::quorate::__private::EarlyExit::default();
            #(#statements)*
        },
    );
    guarded.set_span(method.body.span());
    tries.has_found.then_some(guarded)
}

fn has_question_mark(tokens: TokenStream) -> bool {
    tokens.into_iter().any(|token| match token {
        TokenTree::Punct(punct) => punct.as_char() == '?',
        TokenTree::Group(group) => has_question_mark(group.stream()),
        TokenTree::Ident(_) | TokenTree::Literal(_) => false,
    })
}

/// Reports each `?` that would leave the method itself to the guard.
struct Tries {
    guard: Ident,
    has_found: bool,
}

impl VisitMut for Tries {
    fn visit_expr_mut(&mut self, expr: &mut Expr) {
        if matches!(expr, Expr::Closure(_) | Expr::Async(_)) {
            return;
        }
        visit_mut::visit_expr_mut(self, expr);
        if let Expr::Try(tried) = expr {
            let (guard, operand, question_mark) = (&self.guard, &tried.expr, tried.question_token);
            let exit = quote!(::quorate::__private::EarlyExit);
            *expr = Expr::Verbatim(quote! {
                #exit::passed(#exit::tried(#operand, &mut #guard) #question_mark, &mut #guard)
            });
            self.has_found = true;
        }
    }

    fn visit_item_mut(&mut self, _: &mut Item) {}

    fn visit_macro_mut(&mut self, call: &mut Macro) {
        call.tokens = self.in_tokens(&call.tokens);
    }
}

impl Tries {
    /// Visits the arguments of a macro such as `select!`, of which only parts are expressions.
    fn in_tokens(&mut self, tokens: &TokenStream) -> TokenStream {
        if !has_question_mark(tokens.clone()) {
            return tokens.clone();
        }
        let parts = |input: ParseStream<'_>| {
            let mut visited = TokenStream::new();
            while !input.is_empty() {
                visited.extend(self.next_part(input)?);
            }
            Ok(visited)
        };
        (parts.parse2(tokens.clone())).unwrap_or_else(|_| tokens.clone())
    }

    /// Takes an expression, or else one token.
    fn next_part(&mut self, input: ParseStream<'_>) -> syn::Result<TokenStream> {
        if input.fork().parse::<Expr>().is_ok() {
            let mut expr = input.parse()?;
            self.visit_expr_mut(&mut expr);
            return Ok(expr.into_token_stream());
        }
        Ok(match input.parse()? {
            TokenTree::Group(group) => {
                let mut visited = Group::new(group.delimiter(), self.in_tokens(&group.stream()));
                visited.set_span(group.span());
                visited.into_token_stream()
            }
            other => other.into_token_stream(),
        })
    }
}
