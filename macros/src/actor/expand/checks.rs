//! Generates checks for mistakes that only the compiler can find, because the macro sees one impl
//! and does not know what its names mean. They make the compiler's first error name the remedy.

use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote};

use super::super::model::Actor;
use super::allow_lints;
use super::generics::declared;

/// Generates the items that must come before all others, as the compiler reports errors in order.
pub(crate) fn early_checks(actor: &Actor) -> TokenStream {
    only_one_impl(actor)
}

/// Generates two items that collide with those of a second annotated impl, and whose names are the
/// remedy. The constant is the first error within one module, and the impl across modules.
fn only_one_impl(actor: &Actor) -> TokenStream {
    let (ty, cfgs, (generics, bounds)) = (&actor.ty, &actor.cfgs, declared(actor));
    let allow_lints = allow_lints();
    // Two instances of a generic type can be actors in one module, if their enums have other names.
    let constant = actor.options.message.is_none().then(|| {
        let name = format_ident!(
            "__{}_has_one_actor_impl_only__write_a_plain_impl_for_the_rest",
            ty.ident,
            span = Span::call_site()
        );
        quote! {
            #(#cfgs)*
            #[doc(hidden)]
            #allow_lints
            const #name: () = ();
        }
    });
    quote! {
        #constant

        #(#cfgs)*
        #allow_lints
        impl #generics ::quorate::__private::OneActorImplOnly_WriteAPlainImplForTheRest for #ty #bounds {}
    }
}
