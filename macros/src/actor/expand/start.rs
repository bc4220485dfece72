//! Generates `spec` and `spec_with`: child specs that start the actor by its `#[init]`, by its
//! `Default`, or by a closure.

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::spanned::Spanned;

use super::super::model::{Actor, Hook, ParamKind};
use super::generics::declared;
use super::{allow_lints, where_send};
use crate::diag::Problems;

pub(super) fn expand(actor: &Actor) -> TokenStream {
    let (ty, name, cfgs, allow_lints) = (&actor.ty, &actor.ty.ident, &actor.cfgs, allow_lints());
    if actor.has_own_spec {
        return TokenStream::new();
    }
    let (generics, _) = declared(actor);
    let where_send = where_send(actor);
    let init = actor.hooks.init.as_ref();
    let spec = match init {
        Some(init) => from_init(actor, init),
        None => from_default(actor),
    };
    let saved = init.and_then(|init| init.params.iter().find(|param| param.saved().is_some()));
    let stateful = saved.and_then(|param| Some((param, param.saved_type()?)));
    let stateful = stateful.map(|(param, state)| {
        // The validation has reported the problems.
        let older = param.saved_from(&mut Problems::default());
        let reads = older.iter().map(|older| {
            // The parameter keeps its own span: that of a type from `macro_rules!` would hide it.
            let saved = quote!(__saved);
            quote_spanned! {older.span()=>
                .or_else(|| #saved.read::<#older>().map(|__old| __old.map(::core::convert::Into::into)))
            }
        });
        let read_older = (!older.is_empty()).then(|| {
            quote! {
                fn read_older(
                    __saved: &::quorate::StoredState,
                ) -> ::core::option::Option<::core::result::Result<#state, ::quorate::__private::DecodeError>> {
                    ::core::option::Option::None #(#reads)*
                }
            }
        });
        quote! {
            #(#cfgs)*
            impl #generics ::quorate::Stateful<#state> for #ty #where_send { #read_older }
        }
    });
    let only_one = only_one(actor);
    let doc = format!(
        "Returns the child spec of a [`{name}`] made by `start`, which runs at the first start and at each restart."
    );
    // The parameters of the function must differ from those of the impl.
    let (function, start) = if actor.is_generic() {
        (quote!(__F), quote!(__S))
    } else {
        (quote!(F), quote!(S))
    };
    // `Self`, because the actor may be called `F` or `S`.
    quote! {
        #stateful

        #(#cfgs)*
        #allow_lints
        impl #generics #ty #where_send {
            #only_one

            #spec

            #[doc = #doc]
            pub fn spec_with<#function, #start>(start: #function) -> ::quorate::ChildSpec<Self>
            where
                #function: ::core::ops::Fn() -> #start + ::core::marker::Send + ::core::marker::Sync + 'static,
                #start: ::quorate::IntoStart<Self>,
            {
                ::quorate::ChildSpec::new(start)
            }
        }
    }
}

/// Generates a constant whose name is the message of the compiler's error when a second impl is
/// annotated. The macro sees one impl at a time, and cannot find that mistake itself.
fn only_one(actor: &Actor) -> TokenStream {
    quote_spanned! {actor.ty.ident.span()=>
        #[doc(hidden)]
        #[allow(non_upper_case_globals)]
        const one_actor_impl_only__write_a_plain_impl_for_the_rest: () = ();
    }
}

fn from_default(actor: &Actor) -> TokenStream {
    let ty = &actor.ty;
    let doc = format!(
        "Returns the child spec of a [`{}`] that starts as its default, with the policy of its annotation.",
        ty.ident
    );
    // See `StartsAsDefault` for the lifetime.
    quote! {
        #[doc = #doc]
        #[inline]
        pub fn spec() -> ::quorate::ChildSpec<#ty>
        where
            #ty: for<'a> ::quorate::__private::StartsAsDefault<'a>,
        {
            ::quorate::ChildSpec::new(<#ty as ::quorate::__private::StartsAsDefault<'_>>::start)
        }
    }
}

fn from_init(actor: &Actor, init: &Hook) -> TokenStream {
    let (ty, ident, wait, docs) = (&actor.ty, &init.ident, init.wait(), &init.docs);
    let doc = format!(
        "Returns the child spec of a [`{}`], with the policy of its annotation. Each start gets a clone of the arguments.",
        ty.ident
    );
    let more = (!docs.is_empty()).then(|| quote!(#[doc = ""] #(#docs)*));
    let mut params = Vec::new();
    let mut clones = Vec::new();
    let mut arguments = Vec::new();
    let mut has_state = false;
    for (index, param) in init.params.iter().enumerate() {
        if matches!(param.kind, ParamKind::Context) {
            arguments.push(quote!(__cx));
            continue;
        }
        if param.saved().is_some() {
            has_state = true;
            arguments.push(quote!(__saved));
            continue;
        }
        let (name, ty) = (&param.name, &param.ty);
        let value = format_ident!("__value{index}");
        params.push(quote!(#name: #ty));
        clones.push(quote_spanned!(ty.span()=> let #value = ::core::clone::Clone::clone(&#name);));
        arguments.push(quote!(#value));
    }
    let start = quote!(::quorate::IntoStart::into_start(<#ty>::#ident(#(#arguments),*) #wait));
    let spec = if has_state {
        quote!(with_saved_state(move |__cx, __saved| { #(#clones)* ::std::boxed::Box::pin(async move { #start }) }))
    } else if wait.is_some() {
        quote!(with_context_async(move |__cx| { #(#clones)* ::std::boxed::Box::pin(async move { #start }) }))
    } else {
        quote!(with_context(move |__cx| { #(#clones)* #start }))
    };
    quote! {
        #[doc = #doc]
        #more
        #[inline]
        pub fn spec(#(#params),*) -> ::quorate::ChildSpec<#ty> {
            ::quorate::ChildSpec::#spec
        }
    }
}

/// Generates `Actor::SAVED_SCHEMAS`, for an actor that saves a state.
pub(super) fn saved_schemas(actor: &Actor) -> Option<TokenStream> {
    let init = actor.hooks.init.as_ref()?;
    let param = init.params.iter().find(|param| param.saved().is_some())?;
    // The validation has reported the problems.
    let (state, older) = (
        param.saved_type()?,
        param.saved_from(&mut Problems::default()),
    );
    let types = std::iter::once(state).chain(&older);
    Some(quote! {
        const SAVED_SCHEMAS: &'static [&'static ::quorate::__private::Schema] = {
            use ::quorate::__private::NoShape as _;
            &[#(<::quorate::__private::FieldShape<#types>>::SCHEMA),*]
        };
    })
}
