//! Chooses the encoding of an argument or a reply, and finds the bounds that it needs.
//!
//! For a concrete type, the compiler chooses the encoding by evaluating a constant. A constant
//! cannot mention generic parameters, so the macro chooses for a type that has any. It treats the
//! type as a `Message` if the spelling shows that it is one, and otherwise requires `Encodable`.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::punctuated::Punctuated;
use syn::{Generics, Token, Type, TypeParamBound, WherePredicate, parse_quote};

use super::model::{Actor, Param, ParamKind};
use crate::diag::Problems;
use crate::probe::Probe;
use crate::types;

/// Returns the `Field` type that archives a value of this type.
pub(super) fn of(ty: &Type, generics: &Generics) -> TokenStream {
    let encoding = if is_message(ty, generics) {
        quote!({ ::quorate::__private::NATIVE })
    } else if types::is_generic(ty, generics) {
        quote!({ ::quorate::__private::BY_CODEC })
    } else {
        Probe::Value.encoding(ty)
    };
    quote!(::quorate::__private::Field<#encoding>)
}

/// Returns the bounds `T: Encodable` that the generated code needs. The macro adds them, so that
/// the user only has to write `T: Message`.
pub(super) fn bounds(actor: &Actor) -> Vec<WherePredicate> {
    let generics = &actor.generics;
    let mut bounds = Vec::new();
    for ty in archived_types(actor)
        .iter()
        .filter(|it| !is_message(it, generics))
    {
        let is_named = |it: &Type| {
            types::any_name(it.to_token_stream(), &|name| {
                types::is_generic(name, generics) && types::mentions(ty.to_token_stream(), name)
            })
        };
        let declared = declared_messages(generics).into_iter().filter(is_named);
        // A parameter may also be a `Message` through a supertrait of the user's own trait, which
        // the macro cannot see. So parameters without a visible bound are included too.
        let parts = types::owned_parts(ty).into_iter();
        for bounded in declared.chain(parts.filter(|it| is_parameter(it, generics)).cloned()) {
            let bound = parse_quote!(#bounded: ::quorate::message::Encodable);
            if !bounds.contains(&bound) {
                bounds.push(bound);
            }
        }
    }
    bounds
}

/// Returns the types that a generic actor exchanges with other nodes.
fn archived_types(actor: &Actor) -> Vec<Type> {
    if !actor.is_generic() {
        return Vec::new();
    }
    // The problems are discarded, because the validation has already reported them.
    let (mut all, problems) = (Vec::new(), &mut Problems::default());
    let archived = |param: &Param| match &param.kind {
        ParamKind::Archived(ty) => ty.clone(),
        _ => param.ty.clone(),
    };
    for message in actor.messages.iter().filter(|_| !actor.options.local) {
        all.extend(message.arguments().map(archived));
        all.extend(message.reminded_from(problems));
        all.push(message.reply().clone());
    }
    all
}

/// Returns whether the way a type is written shows that it is a `Message`.
fn is_message(ty: &Type, generics: &Generics) -> bool {
    let declared = declared_messages(generics);
    types::owned_parts(ty).into_iter().all(|part| {
        if types::is_generic(part, generics) {
            let wrappers = ["ActorRef", "Archive", "Box", "Option", "Vec"];
            declared.contains(part) || types::is_named(part, &wrappers)
        } else {
            types::is_plain(part)
        }
    })
}

/// Returns whether a type is a generic parameter, or an associated type of one.
fn is_parameter(ty: &Type, generics: &Generics) -> bool {
    let Type::Path(ty) = ty else {
        return false;
    };
    match &ty.qself {
        Some(owner) => is_parameter(&owner.ty, generics),
        None => types::is_generic(&ty.path.segments[0].ident, generics),
    }
}

/// Returns the types that have the bound `Message`.
fn declared_messages(generics: &Generics) -> Vec<Type> {
    let has_bound = |bounds: &Punctuated<TypeParamBound, Token![+]>| {
        bounds.iter().any(|bound| {
            matches!(bound, TypeParamBound::Trait(it)
                if it.path.segments.last().is_some_and(|last| last.ident == "Message"))
        })
    };
    let params = generics.type_params().filter(|it| has_bound(&it.bounds));
    let params = params.map(|it| &it.ident).map(|name| parse_quote!(#name));
    let predicates = generics.where_clause.iter().flat_map(|it| &it.predicates);
    let others = predicates.filter_map(|predicate| match predicate {
        WherePredicate::Type(it) if has_bound(&it.bounds) => Some(it.bounded_ty.clone()),
        _ => None,
    });
    params.chain(others).collect()
}
