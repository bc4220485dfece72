//! Expands `#[actor(...)]` on a struct or an enum: the policy, as constants.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::{Attribute, Generics, Ident, ItemStruct};

use super::build;
use super::policy_keys::{self, Policy};
use crate::attr;
use crate::diag::Problems;
use crate::fallback;

/// Expands the annotation on a struct or an enum.
pub(crate) fn expand(args: TokenStream, item: &TokenStream) -> TokenStream {
    let target: Target = match syn::parse2(item.clone()) {
        Ok(target) => target,
        Err(_) => return fallback::unreadable(item, not_a_type(item)),
    };
    let mut problems = Problems::default();
    if let Some(lifetime) = target.generics.lifetimes().next() {
        problems.at(lifetime, super::NO_LIFETIMES);
        return fallback::verbatim(item, problems);
    }
    let mut policy = Policy::default();
    for arg in attr::split(args, &mut problems) {
        if policy.take(&arg, &mut problems) {
            continue;
        }
        if build::KEYS.contains(&arg.key().as_str()) {
            problems.at(
                arg.key_tokens(),
                format!(
                    "`{}` belongs to the messages: write it in `#[actor(...)]` on the impl",
                    arg.key()
                ),
            );
        } else {
            let keys = policy_keys::names();
            arg.unknown("`#[actor]` on a struct", &keys, &mut problems);
        }
    }
    policy.check(&mut problems);
    let errors = problems.into_tokens();
    let (cfgs, ident): (Vec<_>, _) = (target.cfgs().collect(), &target.ident);
    let (names, values): (Vec<_>, Vec<_>) = policy.settings().unzip();
    let (generics, arguments, clause) = target.generics.split_for_impl();
    let bounds = clause.iter().flat_map(|it| &it.predicates);
    let is_generic = !target.generics.params.is_empty();
    let is_static = is_generic.then(|| quote!(Self: 'static,));
    // Only the impl says which instances of a generic type are actors.
    let check = (!is_generic).then(|| {
        let function = quote_spanned!(ident.span()=> ::quorate::__private::expect_actor::<#ident>);
        quote!(#(#cfgs)* const _: fn() = #function;)
    });
    quote! {
        #errors
        #item

        #(#cfgs)*
        #[allow(clippy::needless_update)]
        impl #generics ::quorate::ActorPolicy for #ident #arguments
        where
            #(#bounds,)*
            #is_static
            #ident #arguments: for<'__any> ::quorate::__private::ActorMovesBetweenThreads<'__any>,
        {
            const POLICY: ::quorate::Policy = ::quorate::Policy { #(#names: #values,)* ..::quorate::Policy::DEFAULT };
        }

        #check
    }
}

fn not_a_type(item: &TokenStream) -> syn::Error {
    let first = item.clone().into_iter().next();
    syn::Error::new_spanned(
        first,
        "`#[actor]` stands on a struct or an enum, and on its impl: move it there",
    )
}

/// The parts of a struct or an enum that the expansion needs.
struct Target {
    attrs: Vec<Attribute>,
    ident: Ident,
    generics: Generics,
}

impl Target {
    fn cfgs(&self) -> impl Iterator<Item = &Attribute> {
        self.attrs
            .iter()
            .filter(|attribute| attribute.path().is_ident("cfg"))
    }
}

impl syn::parse::Parse for Target {
    fn parse(input: syn::parse::ParseStream<'_>) -> syn::Result<Self> {
        if input.fork().parse::<syn::ItemEnum>().is_ok() {
            let item: syn::ItemEnum = input.parse()?;
            return Ok(Self {
                attrs: item.attrs,
                ident: item.ident,
                generics: item.generics,
            });
        }
        let item: ItemStruct = input.parse()?;
        Ok(Self {
            attrs: item.attrs,
            ident: item.ident,
            generics: item.generics,
        })
    }
}
