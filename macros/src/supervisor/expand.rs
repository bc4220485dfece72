//! Generates the code for a `#[supervisor]`: the handle with a ref for each child, `spec`, and the
//! impls of an actor without messages.

use proc_macro2::{Ident, Span, TokenStream};
use quote::{format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::spanned::Spanned;

use super::model::{Child, Supervisor};
use crate::actor::allow_lints;
use crate::attr::duration_tokens;

/// Generates everything but the user's own struct.
pub(super) fn expand(supervisor: &Supervisor) -> TokenStream {
    let handle = handle(supervisor);
    let spec = spec(supervisor);
    let implementation = implementation(supervisor);
    quote!(#handle #spec #implementation)
}

/// Returns a `where` clause that lets a generated item assume that the children are actors. So a
/// child that is not an actor causes one error, and not one for each item.
fn where_actors(supervisor: &Supervisor) -> TokenStream {
    let ident = &supervisor.ident;
    let bounds = supervisor
        .children
        .iter()
        .enumerate()
        .map(|(index, child)| {
            let ty = &child.field.ty;
            quote!(#ty: for<'__any> ::quorate::__private::ChildOf<'__any, #ident, #index>)
        });
    quote!(where #(#bounds),*)
}

fn handle(supervisor: &Supervisor) -> TokenStream {
    let Supervisor {
        vis,
        ident,
        cfgs,
        children,
        ..
    } = supervisor;
    let where_actors = where_actors(supervisor);
    let (handle, allow_lints) = (handle_ident(supervisor), allow_lints());
    let doc =
        format!("The refs to the children of a [`{ident}`]. An `ActorRef<{ident}>` derefs to it.");
    let fields = children.iter().map(|child| {
        let (vis, name, ty, docs) = (&child.field.vis, &child.name, &child.field.ty, docs(child));
        let child = quote_spanned!(ty.span()=> ::quorate::ActorRef<#ty>);
        quote!(#docs #vis #name: #child)
    });
    quote! {
        #(#cfgs)*
        #[doc = #doc]
        #allow_lints
        #[derive(::core::clone::Clone)]
        #vis struct #handle #where_actors {
            #(#fields,)*
            __raw: ::quorate::__private::RawRef<#ident>,
        }
    }
}

fn docs(child: &Child) -> TokenStream {
    if !child.docs.is_empty() {
        let docs = &child.docs;
        return quote!(#(#docs)*);
    }
    let doc = format!("The child `{}`.", id(child));
    quote!(#[doc = #doc])
}

fn spec(supervisor: &Supervisor) -> TokenStream {
    let Supervisor {
        ident,
        cfgs,
        children,
        ..
    } = supervisor;
    let where_actors = where_actors(supervisor);
    let allow_lints = allow_lints();
    let doc = format!(
        "Returns the spec of a [`{ident}`]. The parameters are the specs of its children, in the order in which they start."
    );
    let params = children
        .iter()
        .filter(|child| !child.is_default)
        .map(|child| {
            let (name, ty) = (&child.name, &child.field.ty);
            let spec = quote_spanned!(ty.span()=> impl ::quorate::Spec<Actor = #ty> + 'static);
            quote!(#name: #spec)
        });
    let refs = nested(children.iter().map(add));
    quote! {
        #(#cfgs)*
        #allow_lints
        impl #ident #where_actors {
            #[doc = #doc]
            pub fn spec(#(#params),*) -> ::quorate::supervision::SupervisorSpec<#ident> {
                ::quorate::supervision::SupervisorSpec::new(move |__children| ::core::result::Result::Ok(#refs))
            }
        }
    }
}

/// Generates the expression that adds a child, with the policy from its `#[child]`.
fn add(child: &Child) -> TokenStream {
    let (id, ty) = (id(child), &child.field.ty);
    let spec = match &child.name {
        Some(name) if !child.is_default => quote!(#name),
        _ => quote!({
            use ::quorate::__private::NeedsArguments as _;
            ::quorate::__private::DefaultSpec(<#ty>::spec).make::<#ty>()
        }),
    };
    let overrides = child
        .policy
        .settings()
        .chain(
            child
                .significant
                .iter()
                .map(|_| (format_ident!("significant"), quote!(true))),
        )
        .map(|(field, value)| {
            if field == "restart" {
                quote!(::quorate::Spec::choose_restart(&mut __spec, #value);)
            } else {
                quote!(::quorate::Spec::policy_mut(&mut __spec).#field = #value;)
            }
        });
    let max_children = child
        .max_children
        .iter()
        .map(|(_, count)| quote!(let __spec = __spec.max_children(#count);));
    let intensity = child.intensity.iter().map(|(count, period)| {
        let period = duration_tokens(*period);
        quote!(let __spec = ::quorate::__private::with_intensity::<#ty, _>(__spec, #count, #period);)
    });
    quote! {
        {
            let __spec = #spec;
            #(#intensity)*
            #(#max_children)*
            let mut __spec = __spec;
            #(#overrides)*
            ::quorate::__private::Children::add(__children, #id, __spec)?
        }
    }
}

fn implementation(supervisor: &Supervisor) -> TokenStream {
    let Supervisor {
        ident,
        cfgs,
        children,
        ..
    } = supervisor;
    let where_actors = where_actors(supervisor);
    let (handle, allow_lints, flags) = (handle_ident(supervisor), allow_lints(), flags(supervisor));
    let wire_name = format!("::{}", ident.unraw());
    let names: Vec<_> = children.iter().map(|child| &child.name).collect();
    let refs: Vec<_> = (0..children.len())
        .map(|index| format_ident!("__child{index}"))
        .collect();
    let checks = children.iter().enumerate().map(|(index, child)| {
        let ty = &child.field.ty;
        quote!(impl ::quorate::__private::ChildOf<'_, #ident, #index> for #ty {})
    });
    let pattern = nested(refs.iter().map(|name| quote!(#name)));
    quote! {
        #(#cfgs)*
        #allow_lints
        const _: () = {
            #(#checks)*

            impl ::quorate::__private::ActorHandle<#ident> for #handle #where_actors {
                fn from_raw(__raw: ::quorate::__private::RawRef<#ident>) -> Self {
                    let #pattern = ::quorate::__private::RawRef::children(&__raw);
                    Self { __raw, #(#names: #refs),* }
                }

                fn raw(&self) -> &::quorate::__private::RawRef<#ident> {
                    &self.__raw
                }
            }

            impl ::quorate::__private::Supervisor for #ident #where_actors {
                const FLAGS: ::quorate::__private::Flags = #flags;
            }

            impl ::quorate::Actor for #ident #where_actors {
                type Message = ::quorate::__private::SupervisorMessage;
                type Envelope = ::quorate::__private::SupervisorMessage;
                type Handle = #handle;
                type Absence = ::core::convert::Infallible;
                const POLICY: ::quorate::__private::Policy = ::quorate::__private::Policy::DEFAULT;
                const NAME: &'static str = ::core::concat!(::core::env!("CARGO_PKG_NAME"), #wire_name);
                const WIRE: ::core::option::Option<::quorate::__private::ActorWire<Self>> = ::core::option::Option::None;

                fn is_async(_: &Self::Message) -> bool {
                    false
                }

                fn handle_now(&mut self, _: Self::Message, _: &mut ::quorate::Context<Self>) {}

                fn into_message(__message: Self::Message) -> Self::Message {
                    __message
                }

                fn from_message(__message: Self::Message) -> Self::Message {
                    __message
                }

                fn port(__message: &mut Self::Message) -> &mut dyn ::quorate::__private::Port {
                    ::quorate::__private::SupervisorMessage::port(__message)
                }
            }
        };
    }
}

fn flags(supervisor: &Supervisor) -> TokenStream {
    let strategy = supervisor.strategy.as_ref().map(|strategy| {
        let strategy = camel(strategy);
        quote!(strategy: ::quorate::__private::Strategy::#strategy,)
    });
    let auto_shutdown = supervisor.auto_shutdown.as_ref().map(|auto_shutdown| {
        let auto_shutdown = camel(auto_shutdown);
        quote!(auto_shutdown: ::quorate::__private::AutoShutdown::#auto_shutdown,)
    });
    let intensity = supervisor
        .intensity
        .as_ref()
        .map(|count| quote!(intensity: #count,));
    let period = supervisor.period.map(|period| {
        let period = duration_tokens(period);
        quote!(period: #period,)
    });
    quote!(::quorate::__private::Flags { #strategy #intensity #period #auto_shutdown ..::quorate::__private::Flags::DEFAULT })
}

/// Turns a value such as `one_for_all` into the variant `OneForAll`.
fn camel(word: &Ident) -> Ident {
    let text: String = word
        .to_string()
        .split('_')
        .flat_map(|part| {
            let mut letters = part.chars();
            let first = letters.next().map(|letter| letter.to_ascii_uppercase());
            first.into_iter().chain(letters)
        })
        .collect();
    Ident::new(&text, Span::call_site())
}

/// Returns nested pairs, `(a, (b, ()))`. They are `Clone` at any length, and tuples are not.
fn nested(items: impl DoubleEndedIterator<Item = TokenStream>) -> TokenStream {
    items
        .rev()
        .fold(quote!(()), |rest, item| quote!((#item, #rest)))
}

fn handle_ident(supervisor: &Supervisor) -> Ident {
    format_ident!("{}Handle", supervisor.ident)
}

fn id(child: &Child) -> String {
    child
        .name
        .as_ref()
        .map(|name| name.unraw().to_string())
        .unwrap_or_default()
}
