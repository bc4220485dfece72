//! Generates the items that users see: the message enum, and the handle with its requests.

use proc_macro2::TokenStream;
use quote::quote;

use super::super::model::{Actor, Message, Param, ParamKind};
use super::generics::{applied, declared, marker_variant, method_type};
use super::{allow_lints, cfgs, docs, held_type, method_ident, tuple, where_send};

/// Generates the enum and the handle's struct.
pub(super) fn expand(actor: &Actor) -> TokenStream {
    let ty = &actor.ty;
    let name = &ty.ident;
    let (message, handle) = (actor.message_ident(), actor.handle_ident());
    let (generics, bounds) = declared(actor);
    let marker = marker_variant(actor);
    let (allow_lints, cfgs) = (allow_lints(), &actor.cfgs);
    let variants = actor.messages.iter().map(|message| variant(actor, message));
    let message_doc = format!("The messages of [`{name}`]: one variant for each message method.");
    let handle_doc =
        format!("The requests of [`{name}`], as methods. An `ActorRef<{name}>` derefs to it.");
    quote! {
        #(#cfgs)*
        ::quorate::__if_the_name_is_taken_write_message_eq_OtherName_in_the_actor_attribute! {
            #[doc = #message_doc]
            #allow_lints
            pub enum #message #generics #bounds {
                #(#variants,)*
                #marker
            }
        }

        #(#cfgs)*
        ::quorate::__if_the_name_is_taken_write_handle_eq_OtherName_in_the_actor_attribute! {
            #[doc = #handle_doc]
            #allow_lints
            pub struct #handle #generics (::quorate::__private::RawRef<#ty>) #bounds;
        }
    }
}

fn variant(actor: &Actor, message: &Message) -> TokenStream {
    let cfgs = cfgs(message);
    let (name, ident) = (&actor.ty.ident, &message.ident);
    let docs = docs(
        &message.attributes(&["doc"]),
        &format!("Calls [`{name}::{ident}`]."),
    );
    let variant = &message.variant;
    let fields: Vec<TokenStream> = message
        .arguments()
        .map(|param| {
            let (field, held) = (&param.name, held_type(param));
            let doc = format!("The argument `{field}`.");
            quote!(#[doc = #doc] #field: #held)
        })
        .collect();
    if fields.is_empty() {
        quote!(#cfgs #docs #variant)
    } else {
        quote!(#cfgs #docs #variant { #(#fields),* })
    }
}

/// Generates the impls of the handle.
pub(super) fn requests(actor: &Actor) -> TokenStream {
    let ty = &actor.ty;
    let handle = applied(actor, &actor.handle_ident());
    let (generics, bounds) = declared(actor);
    let where_send = where_send(actor);
    let requests = actor.messages.iter().map(|message| request(actor, message));
    quote! {
        impl #generics #handle #bounds {
            #(#requests)*
        }

        impl #generics ::core::clone::Clone for #handle #bounds {
            fn clone(&self) -> Self {
                Self(::core::clone::Clone::clone(&self.0))
            }
        }

        impl #generics ::quorate::__private::ActorHandle<#ty> for #handle #where_send {
            fn from_raw(__raw: ::quorate::__private::RawRef<#ty>) -> Self {
                Self(__raw)
            }

            fn raw(&self) -> &::quorate::__private::RawRef<#ty> {
                &self.0
            }
        }
    }
}

/// Generates a stand-in for each private method. A private method is not a message, and calling its
/// stand-in through a ref gives a compiler error that says so.
///
/// The stand-ins are reached through `Deref` of the handle, so they hide no method that a user adds
/// to the handle. They accept any arguments and return any type, so that a call causes only that
/// one error.
pub(super) fn stand_ins(actor: &Actor) -> Option<TokenStream> {
    let handle = applied(actor, &actor.handle_ident());
    let (generics, bounds) = declared(actor);
    let methods = actor.private_methods.iter().map(|(name, arguments)| {
        let params = (0..*arguments).map(|_| quote!(_: impl ::core::marker::Sized));
        quote! {
            pub fn #name<__Any>(&self, #(#params),*) -> __Any
            where
                __Method: ::quorate::__private::Visible,
            {
                ::core::unreachable!("no type is `Visible`")
            }
        }
    });
    (!actor.private_methods.is_empty()).then(|| {
        quote! {
            #[doc(hidden)]
            pub struct __PrivateMethods<__Method>(__Method);

            #[allow(non_snake_case)]
            impl<__Method> __PrivateMethods<__Method> {
                #(#methods)*
            }

            #[doc(hidden)]
            impl #generics ::core::ops::Deref for #handle #bounds {
                type Target = __PrivateMethods<()>;

                fn deref(&self) -> &Self::Target {
                    &__PrivateMethods(())
                }
            }
        }
    })
}

fn request(actor: &Actor, message: &Message) -> TokenStream {
    let cfgs = cfgs(message);
    let ty = &actor.ty;
    let (vis, ident, method) = (&message.vis, &message.ident, method_ident(actor, message));
    let docs = docs(
        &message.attributes(&["doc"]),
        &format!("Makes a request for [`{}::{ident}`].", ty.ident),
    );
    let port_docs = message.port().map(|_| {
        quote! {
            #[doc = ""]
            #[doc = "The reply port is not an argument: a call makes its own. To let this actor answer a port that you hold, write `.forward(port)`."]
        }
    });
    let method_type = method_type(actor, message);
    let deprecated = message.attributes(&["deprecated"]);
    let params = message.arguments().map(parameter);
    let names: Vec<_> = message
        .arguments()
        .map(|param| param.name.clone())
        .collect();
    let conversions = message.arguments().filter_map(conversion);
    let arguments = tuple(actor, &names);
    quote! {
        #cfgs
        #docs
        #port_docs
        #(#deprecated)*
        #vis fn #ident(&self, #(#params),*) -> ::quorate::Request<'_, #method_type> {
            #(#conversions)*
            ::quorate::Request::new(&self.0, #method { args: #arguments, of: ::core::marker::PhantomData })
        }
    }
}

fn parameter(param: &Param) -> TokenStream {
    let (name, ty) = (&param.name, &param.ty);
    match &param.kind {
        ParamKind::Archived(ty) => quote!(#name: impl ::quorate::message::IntoArchived<#ty>),
        ParamKind::Text => quote!(#name: impl ::core::convert::Into<::quorate::__private::Text>),
        ParamKind::Bytes => quote!(#name: impl ::core::convert::Into<::quorate::__private::Bytes>),
        _ => quote!(#name: #ty),
    }
}

/// Generates the conversion of an argument to the type that its message holds, if it needs one.
fn conversion(param: &Param) -> Option<TokenStream> {
    let name = &param.name;
    match &param.kind {
        ParamKind::Archived(_) => {
            Some(quote!(let #name = ::quorate::message::IntoArchived::into_archived(#name);))
        }
        ParamKind::Text | ParamKind::Bytes => {
            Some(quote!(let #name = ::core::convert::Into::into(#name);))
        }
        _ => None,
    }
}
