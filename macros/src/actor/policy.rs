//! Expands `#[actor(...)]` on a struct or an enum: the policy and the saved field, as constants.

use proc_macro2::TokenStream;
use quote::{ToTokens, quote, quote_spanned};
use syn::{Attribute, Generics, Ident, ItemStruct};

use super::build;
use super::policy_keys::{self, Policy};
use super::saved_state::{SavedField, take_marks};
use crate::attr;
use crate::diag::Problems;
use crate::fallback;

/// Expands the annotation on a struct or an enum.
pub(crate) fn expand(args: TokenStream, item: &TokenStream) -> TokenStream {
    let mut target: Target = match syn::parse2(item.clone()) {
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
    let (item, field) = without_marks(item, &mut problems);
    let is_generic = !target.generics.params.is_empty();
    if let Some(field) = field.as_ref().filter(|_| is_generic) {
        field.add_bounds(&mut target.generics);
    }
    let errors = problems.into_tokens();
    let (cfgs, ident): (Vec<_>, _) = (target.cfgs().collect(), &target.ident);
    let (names, values): (Vec<_>, Vec<_>) = policy.settings().unzip();
    let (generics, arguments, clause) = target.generics.split_for_impl();
    let bounds = clause.iter().flat_map(|it| &it.predicates);
    let is_static = is_generic.then(|| quote!(Self: 'static,));
    // A generic type is not checked, because only the impl says which of its instances are actors.
    let check = (!is_generic).then(|| {
        let function = quote_spanned!(ident.span()=> ::quorate::__private::expect_actor::<#ident>);
        quote!(#(#cfgs)* const _: fn() = #function;)
    });
    let says_permanent = (policy.is_permanent()).then(|| {
        quote!(
            const SAYS_PERMANENT: bool = true;
        )
    });
    let constant = field.as_ref().map(SavedField::constant);
    let impls = field.map(|field| {
        let impls = field.impls(ident, &target.generics);
        quote!(#(#cfgs)* #impls)
    });
    quote! {
        #errors
        #item

        #(#cfgs)*
        #[allow(clippy::needless_update)]
        impl #generics ::quorate::__private::ActorPolicy for #ident #arguments
        where
            #(#bounds,)*
            #is_static
            #ident #arguments: for<'__any> ::quorate::__private::ActorMovesBetweenThreads<'__any>,
        {
            const POLICY: ::quorate::__private::Policy = ::quorate::__private::Policy { #(#names: #values,)* ..::quorate::__private::Policy::DEFAULT };
            #says_permanent
            #constant
        }

        #impls
        #check
    }
}

/// Returns the item without `#[autosaved]`, and the field that had it.
fn without_marks(item: &TokenStream, problems: &mut Problems) -> (TokenStream, Option<SavedField>) {
    match syn::parse2(item.clone()) {
        Ok(syn::Item::Struct(mut item)) => {
            let field = SavedField::take(&mut item, problems);
            (item.into_token_stream(), field)
        }
        Ok(syn::Item::Enum(mut item)) => {
            let text = "only a struct can have a saved field: make this enum the type of one";
            for variant in &mut item.variants {
                for (_, mark) in take_marks(&mut variant.fields, problems) {
                    problems.at(mark, text);
                }
            }
            (item.into_token_stream(), None)
        }
        _ => (item.clone(), None),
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
