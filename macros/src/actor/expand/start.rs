//! Generates `spec` and `spec_with`: child specs that start the actor by its `#[init]`, by its
//! `Default`, or by a closure.

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::spanned::Spanned;

use super::super::model::{Actor, Hook, ParamKind, last_segment};
use super::checks::context_argument;
use super::generics::declared;
use super::{allow_lints, cfgs, where_send};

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
    let doc = format!(
        "Returns the child spec of a [`{name}`] made by `start`, which runs at the first start and at each restart."
    );
    // The parameters of the function must differ from those of the impl.
    let (function, start) = if actor.is_generic() {
        (quote!(__F), quote!(__S))
    } else {
        (quote!(F), quote!(S))
    };
    // The signature of `spec_with` says `Self` instead of the actor's name, because the function's
    // type parameters would hide an actor that is named `F` or `S`.
    quote! {
        #(#cfgs)*
        #allow_lints
        impl #generics #ty #where_send {
            #spec

            #[doc = #doc]
            pub fn spec_with<#function, #start>(start: #function) -> ::quorate::ChildSpec<Self>
            where
                #function: ::core::ops::Fn() -> #start + ::core::marker::Send + ::core::marker::Sync + 'static,
                #start: ::quorate::__private::IntoStart<Self>,
            {
                ::quorate::ChildSpec::new(start)
            }
        }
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
    let mut with_state = None;
    for (index, param) in init.params.iter().enumerate() {
        if matches!(param.kind, ParamKind::Context) {
            arguments.push(context_argument(actor, param));
            continue;
        }
        if param.saved().is_some() {
            let ty = &param.ty;
            with_state = Some(quote_spanned!(ty.span()=> with_field::<#ty, _>));
            arguments.push(quote!(__saved));
            continue;
        }
        let (name, ty) = (&param.name, &param.ty);
        let value = format_ident!("__value{index}");
        params.push(quote!(#name: #ty));
        clones
            .push(quote!(let #value = <#ty as ::quorate::__private::InitArgument>::CLONE(&#name);));
        arguments.push(quote!(#value));
    }
    let start = into_start(actor, init, &quote!(<#ty>::#ident(#(#arguments),*) #wait));
    let spec = if with_state.is_some() {
        quote!(#with_state(move |__cx, __saved| { #(#clones)* ::std::boxed::Box::pin(async move { #start }) }))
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

/// Generates the code that turns the result of `#[init]` into the result of a start. The exit
/// reason keeps only the text of an error, so the error's sources are logged first.
fn into_start(actor: &Actor, init: &Hook, call: &TokenStream) -> TokenStream {
    let ty = &actor.ty;
    let name = last_segment(&init.output).map(|it| &it.ident);
    if name.is_some_and(|it| *it == ty.ident || it == "Option" || it == "Start") {
        return quote!(::quorate::__private::IntoStart::into_start(#call));
    }
    quote! {
        use ::quorate::__private::LogSources as _;
        let __started = #call;
        (&&&::quorate::__private::InitProbe(&__started)).__log_sources(<#ty as ::quorate::Actor>::NAME);
        ::quorate::__private::IntoStart::into_start(__started)
    }
}

/// Generates the constant of `Actor` that describes its state.
pub(super) fn state_constant(actor: &Actor) -> TokenStream {
    let ty = &actor.ty;
    let field = quote_spanned!(ty.ident.span()=> <#ty as ::quorate::__private::ActorPolicy>::FIELD_WITH_SAVED);
    quote!(const SAVED_FIELD: ::core::option::Option<::quorate::__private::SavedField<Self>> = #field;)
}

/// Generates the items of `Actor` that say whether it has `#[create]` methods.
pub(super) fn absence(actor: &Actor) -> TokenStream {
    let Some(mark) = actor.create_mark() else {
        return quote!(
            type Absence = ::core::convert::Infallible;
        );
    };
    let ty = &actor.ty;
    let check = quote_spanned!(mark.span()=> ::quorate::__private::expect_autosaved::<#ty>());
    // A method whose `cfg` is off does not count.
    let creating = actor
        .messages
        .iter()
        .filter(|it| it.create_mark().is_some());
    let cfgs = creating.map(cfgs);
    quote! {
        type Absence = ();
        const ABSENCE: ::core::option::Option<()> = {
            let __methods: &[()] = &[#(#cfgs #check),*];
            if __methods.is_empty() { ::core::option::Option::None } else { ::core::option::Option::Some(()) }
        };
    }
}
