//! Generates the code for an `#[actor] impl`.
//!
//! The message enum, the handle, `spec` and `spec_with` are visible in the user's scope. All other
//! items are inside an anonymous constant, so that they cannot be named from outside. Paths are
//! absolute.
//!
//! Names that generated code brings into the user's scope, or uses next to the user's tokens, begin
//! with two underscores. Trait methods are called by their full path, because a method call could
//! resolve to a trait of the user's.

mod actor;
mod checks;
mod generics;
mod method;
mod public;
mod start;

use proc_macro2::{Ident, TokenStream};
use quote::{format_ident, quote};

pub(super) use self::checks::early_checks;
use self::generics::{declared, method_type};
use super::model::{Actor, Message, Param, ParamKind};

/// Returns the attribute that turns off lints which do not apply to generated code.
pub(crate) fn allow_lints() -> TokenStream {
    quote! {
        #[allow(
            clippy::all, clippy::pedantic, clippy::nursery, clippy::restriction, dead_code, deprecated, private_interfaces,
            private_bounds, unreachable_code, unreachable_patterns, unreachable_pub, unused_imports, unused_qualifications, unused_variables
        )]
    }
}

/// Generates everything but the user's own impl.
pub(crate) fn expand(actor: &Actor) -> TokenStream {
    let public = public::expand(actor);
    let start = start::expand(actor);
    let (allow_lints, cfgs) = (allow_lints(), &actor.cfgs);
    let (envelope, names) = (method::envelope(actor), method::names(actor));
    let methods = actor
        .messages
        .iter()
        .enumerate()
        .map(|(index, message)| method::expand(actor, index, message));
    let requests = public::requests(actor);
    let (ty, stand_ins) = (&actor.ty, public::stand_ins(actor));
    let (generics, bounds) = declared(actor);
    let implementation = actor::expand(actor);
    quote! {
        #public
        #start
        #(#cfgs)*
        #allow_lints
        const _: () = {
            use ::quorate::__private::{HasErrorFinder as _, PlainReply as _};
            impl #generics ::quorate::__private::ActorMovesBetweenThreads<'_> for #ty #bounds {}
            #stand_ins
            #envelope
            #names
            #(#methods)*
            #requests
            #implementation
        };
    }
}

/// Returns the user's `where` clause, plus a bound that lets a generated impl assume that the actor
/// is `Send`. So a field that is not `Send` causes one error, and not one for each impl.
fn where_send(actor: &Actor) -> TokenStream {
    let ty = &actor.ty;
    let bounds = actor
        .generics
        .where_clause
        .iter()
        .flat_map(|it| &it.predicates);
    quote!(where #(#bounds,)* #ty: for<'__any> ::quorate::__private::ActorMovesBetweenThreads<'__any>)
}

/// Returns the name of the hidden struct that holds a message's arguments.
fn method_ident(actor: &Actor, message: &Message) -> Ident {
    let variant = message.variant.as_ref().unwrap_or(&message.ident);
    format_ident!("__{}{}", actor.ty.ident, variant)
}

/// Returns the name of the envelope, the hidden enum whose values are stored in the mailbox. The
/// name differs from each [`method_ident`], even for a method called `envelope`.
fn envelope_ident(actor: &Actor) -> Ident {
    format_ident!("__EnvelopeOf{}", actor.ty.ident)
}

/// Returns the `#[cfg]`s of a message, for everything that is generated from it.
fn cfgs(message: &Message) -> TokenStream {
    let cfgs = message.attributes(&["cfg"]);
    quote!(#(#cfgs)*)
}

/// Returns the user's doc comment, or `otherwise` when there is none.
fn docs(attributes: &[&syn::Attribute], otherwise: &str) -> TokenStream {
    if attributes.is_empty() {
        quote!(#[doc = #otherwise])
    } else {
        quote!(#(#attributes)*)
    }
}

/// Returns the type in which an argument is held until its message is handled, such as `Text` for
/// `&str`.
fn held_type(param: &Param) -> TokenStream {
    let ty = &param.ty;
    match &param.kind {
        ParamKind::Archived(ty) => quote!(::quorate::message::Archive<#ty>),
        ParamKind::Text => quote!(::quorate::__private::Text),
        ParamKind::Bytes => quote!(::quorate::__private::Bytes),
        _ => quote!(#ty),
    }
}

/// Returns the type that an argument has in the argument tuple.
///
/// Unless the actor is `local`, this is a wrapper that always implements the traits for sending. So
/// an argument that cannot be sent between nodes causes one error, at its own type, and not one for
/// each use of the tuple.
fn tuple_element(actor: &Actor, message: &Message, index: usize, param: &Param) -> TokenStream {
    if actor.options.local {
        return held_type(param);
    }
    let method = method_type(actor, message);
    quote!(::quorate::__private::ArgumentOf<#method, #index>)
}

/// Returns the type of the argument tuple.
fn tuple_type(actor: &Actor, message: &Message) -> TokenStream {
    let types = message
        .arguments()
        .enumerate()
        .map(|(index, param)| tuple_element(actor, message, index, param));
    quote!((#(#types,)*))
}

/// Returns the argument tuple of `values`, as an expression or as a pattern.
fn tuple(actor: &Actor, values: &[Ident]) -> TokenStream {
    if actor.options.local {
        quote!((#(#values,)*))
    } else {
        quote!((#(::quorate::__private::ArgumentOf(#values),)*))
    }
}

/// Returns a local name for each argument.
fn values(message: &Message) -> Vec<Ident> {
    (0..message.arguments().count())
        .map(|index| format_ident!("__value{index}"))
        .collect()
}

/// Returns the variant of the message enum with `values` in its fields, as an expression or as a
/// pattern.
fn variant_with(message: &Message, values: &[Ident]) -> TokenStream {
    let variant = &message.variant;
    if values.is_empty() {
        return quote!(#variant);
    }
    let fields = message.arguments().map(|param| &param.name);
    quote!(#variant { #(#fields: #values),* })
}
