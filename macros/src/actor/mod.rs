//! Expands `#[actor]`. On a struct or an enum, the annotation declares the actor's policy, such as
//! its restart type. On the impl, it turns the methods into messages.
//!
//! ```text
//! on a type:  tokens -> policy_keys, saved_state -> policy -> tokens
//! on an impl: tokens -> parse -> build -> validate -> expand -> tokens
//! ```
//!
//! The names between the arrows are the modules that the input passes through. `build` produces the
//! types of `model`. Five modules help: `names` derives the names of variants, `self_type`
//! replaces `Self`, `encoding` chooses how arguments and replies are encoded, `early_exit` guards
//! the bodies that have a `?`, and `staging` finds those that stage a change.

mod build;
mod early_exit;
mod encoding;
mod expand;
mod model;
mod names;
mod parse;
mod policy;
pub(crate) mod policy_keys;
mod saved_state;
mod self_type;
mod staging;
mod upgrade;
mod validate;

use proc_macro2::TokenStream;
use quote::quote;
use syn::parse::{ParseStream, Parser};
use syn::{Attribute, Token};

use crate::diag::Problems;
use crate::fallback;

pub(crate) use self::expand::allow_lints;
pub(crate) use self::model::{last_segment, with_names};

const NO_LIFETIMES: &str = "an actor cannot have lifetimes, because it outlives the code that starts it: write owned types";

/// Expands `#[actor]` on a type or on an impl.
pub(crate) fn expand(args: TokenStream, item: &TokenStream) -> TokenStream {
    if is_impl(item) {
        expand_impl(args, item)
    } else {
        policy::expand(args, item)
    }
}

fn expand_impl(args: TokenStream, item: &TokenStream) -> TokenStream {
    let mut input: parse::ImplInput = match syn::parse2(item.clone()) {
        Ok(input) => input,
        Err(error) => return fallback::unreadable(item, error),
    };
    let mut problems = Problems::default();
    if let Some(of_trait) = &input.of_trait {
        problems.at(of_trait, "the messages of an actor are its own methods: write `#[actor]` on its `impl` without a trait");
        return fallback::verbatim(item, problems);
    }
    let Some(ty) = self_type::SelfType::new(&input.self_ty) else {
        problems.at(
            &input.self_ty,
            "an actor is a struct or an enum of this crate: write its name",
        );
        return fallback::verbatim(item, problems);
    };
    if ty.has_lifetime() {
        // The annotation on the struct reports this mistake.
        return item.clone();
    }
    if let Some(lifetime) = input.generics.lifetimes().next() {
        problems.at(lifetime, NO_LIFETIMES);
        return fallback::verbatim(item, problems);
    }
    let options = build::options(args, &mut problems);
    let (mut actor, items) = build::build(options, ty, &input, &mut problems);
    validate::validate(&mut actor, &mut problems);
    for bound in encoding::bounds(&actor) {
        // The user's impl needs the bound too, because `Context<Self>` requires an actor.
        for generics in [&mut actor.generics, &mut input.generics] {
            generics.make_where_clause().predicates.push(bound.clone());
        }
    }
    let generated = expand::expand(&actor);
    let errors = problems.into_tokens();
    let own = input.with_items(items);
    let checks = expand::early_checks(&actor);
    quote!(#errors #checks #own #generated)
}

/// Returns whether the item is an impl block.
fn is_impl(item: &TokenStream) -> bool {
    let starts_with_impl = |input: ParseStream<'_>| {
        Attribute::parse_outer(input)?;
        let is_impl = input.peek(Token![impl]);
        input.parse::<TokenStream>()?;
        Ok(is_impl)
    };
    starts_with_impl.parse2(item.clone()).unwrap_or(false)
}
