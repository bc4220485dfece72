//! Generates the hidden types: the envelope, and for each message the struct of its arguments with
//! the code that sends and receives it between nodes.

use proc_macro2::{Ident, Span, TokenStream};
use quote::{ToTokens, format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::spanned::Spanned;
use syn::{Token, Type};

use super::super::encoding;
use super::super::model::{Actor, Message, ParamKind};
use super::actor::{call, error_finder, is_async, kind};
use super::generics::{applied, declared, envelope_type, marker_variant, method_type};
use super::{cfgs, envelope_ident, held_type, method_ident, tuple, tuple_type, values, where_send};
use crate::comment;
use crate::diag::Problems;
use crate::types;

/// Generates the envelope: the enum whose values are stored in the mailbox. Each variant has the
/// arguments of a message and its reply port.
pub(super) fn envelope(actor: &Actor) -> TokenStream {
    let envelope = envelope_ident(actor);
    let (generics, bounds) = declared(actor);
    let marker = marker_variant(actor);
    let variants = actor.messages.iter().map(|message| {
        let (cfgs, variant, args, reply) = (
            cfgs(message),
            &message.variant,
            tuple_type(actor, message),
            message.reply(),
        );
        quote!(#cfgs #variant { args: #args, port: ::quorate::ReplyPort<#reply> })
    });
    quote! {
        #[doc(hidden)]
        pub enum #envelope #generics #bounds {
            #(#variants,)*
            #marker
        }
    }
}

/// Generates a struct with a field for each message. It lets a program select a method at compile
/// time, with a closure such as `|cart| cart.add`. No value of the struct is ever made, so it adds
/// no machine code.
pub(super) fn names(actor: &Actor) -> Option<TokenStream> {
    let (ty, (generics, bounds)) = (&actor.ty, declared(actor));
    let ident = format_ident!("__MethodsOf{}", ty.ident);
    let names = applied(actor, &ident);
    let fields = actor.messages.iter().map(|message| {
        let (cfgs, vis, name) = (cfgs(message), &message.vis, &message.ident);
        let method = method_type(actor, message);
        quote!(#cfgs #vis #name: ::core::marker::PhantomData<#method>)
    });
    (!actor.options.local).then(|| {
        quote! {
            #[doc(hidden)]
            pub struct #ident #generics #bounds {
                #(#fields,)*
                __actor: ::core::marker::PhantomData<fn() -> #ty>,
            }

            impl #generics ::quorate::__private::HasMethods for #ty #bounds {
                type Methods = #names;
            }
        }
    })
}

/// Generates the struct of one message.
///
/// The struct has the actor as a type parameter. This makes its impls only as visible as the actor,
/// so they may name private types.
fn arguments_struct(actor: &Actor, message: &Message) -> TokenStream {
    let (cfgs, vis, ty) = (cfgs(message), &message.vis, &actor.ty);
    let (ident, args) = (method_ident(actor, message), tuple_type(actor, message));
    let (generics, bounds) = declared(actor);
    let params = actor.generics.params.iter();
    let user_of_params = actor.is_generic().then(|| quote!(&#ty));
    // Arguments are never pinned, so the user need not require `Unpin` of the parameters.
    let unpin = actor.is_generic().then(|| {
        let method = method_type(actor, message);
        quote!(#cfgs impl #generics ::core::marker::Unpin for #method #bounds {})
    });
    quote! {
        #cfgs
        #[doc(hidden)]
        #vis struct #ident<__Actor #(, #params)*> #bounds {
            args: #args,
            of: ::core::marker::PhantomData<fn(#user_of_params) -> __Actor>,
        }

        #unpin
    }
}

/// Generates the struct of one message, and its impls.
pub(super) fn expand(actor: &Actor, index: usize, message: &Message) -> TokenStream {
    let ty = &actor.ty;
    let (cfgs, method) = (cfgs(message), method_type(actor, message));
    let (generics, _) = declared(actor);
    let (definition, envelope_type) = (arguments_struct(actor, message), envelope_type(actor));
    let (envelope, variant, reply) = (envelope_ident(actor), &message.variant, message.reply());
    let name = message.ident.unraw().to_string();
    let (wire, travels) = if actor.options.local {
        (quote!(::core::option::Option::None), TokenStream::new())
    } else {
        (
            outgoing(actor, &message.stored_name()),
            travels(actor, message),
        )
    };
    let (where_send, reply_type) = (where_send(actor), type_at("Reply", reply, reply));
    let (inline_call, kind) = (inline_call(actor, message), kind(actor, message));
    let (not_found, find_error) = (not_found(actor, message), find_error(message));
    quote! {
        #definition

        #cfgs
        impl #generics ::quorate::__private::Method for #method #where_send {
            type Actor = #ty;
            #reply_type
            const NAME: &'static str = #name;
            const INDEX: usize = #index;
            const KIND: ::quorate::__private::MethodKind = #kind;
            const WIRE: ::core::option::Option<::quorate::__private::MethodWire<Self>> = #wire;
            #not_found
            #find_error
            #inline_call

            fn into_envelope(self, __port: ::quorate::ReplyPort<#reply>) -> #envelope_type {
                #envelope::#variant { args: self.args, port: __port }
            }

            fn from_envelope(__envelope: #envelope_type) -> ::core::option::Option<Self> {
                match __envelope {
                    #envelope::#variant { args: __args, .. } => {
                        ::core::option::Option::Some(Self { args: __args, of: ::core::marker::PhantomData })
                    }
                    _ => ::core::option::Option::None,
                }
            }
        }

        #travels
    }
}

/// Generates the constant with the reply that says "not found", if a durable call may need it.
fn not_found(actor: &Actor, message: &Message) -> Option<TokenStream> {
    let reply = message.reply();
    (actor.may_need_state(message) && !actor.options.local).then(|| {
        quote! {
            const NOT_FOUND: ::core::option::Option<::quorate::__private::NotFoundReply> = {
                use ::quorate::__private::LacksNotFound as _;
                <::quorate::__private::NotFoundProbe<Self, #reply>>::REPLY
            };
        }
    })
}

/// Generates the function that finds the `Err` in a reply, unless the reply cannot have one.
fn find_error(message: &Message) -> Option<TokenStream> {
    let finder = error_finder(message);
    (!types::is_plain(message.reply())).then(|| {
        quote! {
            #[inline]
            fn find_error(__reply: &Self::Reply) -> ::core::option::Option<::quorate::__private::ReplyError<'_>> {
                #finder(__reply)
            }
        }
    })
}

/// Generates the function that runs the method on the caller's thread. Generates nothing for an
/// async method, or for one that answers through a `ReplyPort`.
fn inline_call(actor: &Actor, message: &Message) -> TokenStream {
    if is_async(message) || message.port().is_some() {
        return TokenStream::new();
    }
    let (ty, reply, pattern) = (&actor.ty, message.reply(), tuple(actor, &values(message)));
    let call = call(actor, message, &quote!(__actor));
    quote! {
        const RUNS_NOW: bool = true;

        #[inline]
        fn run(self, __actor: &mut #ty, __cx: &mut ::quorate::Context<#ty>) -> ::core::result::Result<#reply, Self> {
            let #pattern = self.args;
            ::core::result::Result::Ok(#call)
        }
    }
}

/// Generates the impls that choose the encodings of the arguments and the reply. They fail to
/// compile if one of these types cannot be sent between nodes.
fn travels(actor: &Actor, message: &Message) -> TokenStream {
    let (generics, bounds) = declared(actor);
    let (cfgs, method, reply) = (cfgs(message), method_type(actor, message), message.reply());
    let args = tuple_type(actor, message);
    let reply_type = type_at("Reply", reply, reply);
    let reply_encoding = encoding_at(encoding::of(reply, &actor.generics), reply);
    let arguments = message.arguments().enumerate().map(|(index, param)| {
        let argument_type = type_at("Argument", &held_type(param), &param.ty);
        let encoding = if let ParamKind::Owned = param.kind {
            encoding::of(&param.ty, &actor.generics)
        } else {
            quote!(::quorate::__private::Field<{ ::quorate::__private::NATIVE }>)
        };
        let encoding = encoding_at(encoding, &param.ty);
        quote! {
            #cfgs
            impl #generics ::quorate::__private::HasArgument<#index> for #method #bounds {
                #argument_type
                #encoding
            }
        }
    });
    quote! {
        #(#arguments)*

        #cfgs
        impl #generics ::quorate::__private::HasArguments for #method #bounds {
            type Arguments = #args;
        }

        #cfgs
        impl #generics ::quorate::__private::HasReply for #method #bounds {
            #reply_type
            #reply_encoding
        }
    }
}

/// Returns `type Encoding = ..;` with the span of the user's type, so that an error appears there.
fn encoding_at(encoding: TokenStream, at: &Type) -> TokenStream {
    let span = Span::call_site().located_at(at.span());
    let encoding = encoding.into_iter().map(|mut token| {
        token.set_span(span);
        token
    });
    quote!(type Encoding = #(#encoding)*;)
}

/// Returns `type Name = value;` with the span of the user's type. If that type is less visible than
/// its message, the compiler then reports the error there.
fn type_at(name: &str, value: &impl ToTokens, at: &Type) -> TokenStream {
    let mut spans = at.to_token_stream().into_iter().map(|token| token.span());
    let first = spans.next().unwrap_or_else(Span::call_site);
    let last = spans.last().unwrap_or(first);
    let (keyword, name) = (Token![type](first), Ident::new(name, last));
    quote_spanned!(last=> #keyword #name = #value;)
}

/// Generates the sender's side of a message between nodes.
fn outgoing(actor: &Actor, name: &str) -> TokenStream {
    let id_and_shape = id_and_shape(actor, name, &quote!(Self));
    quote! {
        ::core::option::Option::Some(::quorate::__private::MethodWire {
            #id_and_shape
            encode: |__method, __buf| ::quorate::__private::Arguments::encode(&__method.args, __buf),
            decode_reply: ::quorate::__private::decode_reply_of::<Self>,
        })
    }
}

/// Generates the `MethodVisibility` of a message, as an entry of a list.
pub(super) fn visibility(actor: &Actor, message: &Message) -> TokenStream {
    let (cfgs, ty, name) = (cfgs(message), &actor.ty, message.stored_name());
    let method = method_type(actor, message);
    let is_pub = matches!(message.vis, syn::Visibility::Public(_));
    quote! {
        #cfgs
        ::quorate::__private::MethodVisibility {
            id: ::quorate::__private::shape::message_id(<#ty as ::quorate::Actor>::NAME, #name),
            is_pub: #is_pub,
            arguments: <<#method as ::quorate::__private::HasArguments>::Arguments as ::quorate::__private::Arguments>::SCHEMAS,
        }
    }
}

/// Generates the receiver's side: an entry of the actor's table of messages.
pub(super) fn incoming(actor: &Actor, message: &Message) -> TokenStream {
    let (cfgs, method, envelope, variant) = (
        cfgs(message),
        method_type(actor, message),
        envelope_ident(actor),
        &message.variant,
    );
    let name = message.stored_name();
    let id_and_shape = id_and_shape(actor, &name, &method);
    // The problems are discarded, because the validation has already reported them.
    let older = message.reminded_from(&mut Problems::default());
    let older = older.iter().map(|it| older_arguments(actor, message, it));
    let names = message.arguments().map(|it| it.name.unraw().to_string());
    let comment = comment::summary(message.attributes(&["doc"]));
    quote! {
        #cfgs
        ::quorate::__private::IncomingMethod {
            name: #name,
            #id_and_shape
            decode: |__body, __port| {
                ::core::result::Result::Ok(#envelope::#variant {
                    args: ::quorate::__private::Arguments::decode(__body)?,
                    port: ::quorate::ReplyPort::remote(__port, ::quorate::__private::encode_reply_of::<#method>),
                })
            },
            arguments: &::quorate::__private::Schema::Named(::quorate::__private::RustName::Plain(#name), #comment, &::quorate::__private::Schema::Arguments(
                &[#(#names),*],
                <<#method as ::quorate::__private::HasArguments>::Arguments as ::quorate::__private::Arguments>::SCHEMAS,
            )),
            reply: <#method as ::quorate::__private::HasReply>::SCHEMA,
            not_found: <#method as ::quorate::__private::Method>::NOT_FOUND,
            older: &[#(#older),*],
        }
    }
}

/// Generates the reader for the arguments that an earlier version has saved with a reminder. Each
/// old argument is converted to the present argument at the same position. Arguments that were
/// added at the end get their defaults.
fn older_arguments(actor: &Actor, message: &Message, older: &Type) -> TokenStream {
    let types: Vec<_> = match older {
        Type::Tuple(tuple) => tuple.elems.iter().collect(),
        single => vec![single],
    };
    // `__old` is quoted separately, so that it keeps the macro's span. With the span of a type that
    // comes from `macro_rules!`, hygiene would hide the variable.
    let old = quote!(__old);
    let values = message.arguments().enumerate().map(|(index, param)| {
        let (field, held) = (syn::Index::from(index), held_type(param));
        match (types.get(index), &param.kind) {
            (Some(ty), _) => {
                quote_spanned!(ty.span()=> <#ty as ::core::convert::Into<#held>>::into((#old.#field).0))
            }
            (None, ParamKind::Text) => quote!(::core::convert::Into::into("")),
            (None, ParamKind::Bytes) => quote!(::core::convert::Into::into(b"")),
            (None, _) => quote!(<#held as ::core::default::Default>::default()),
        }
    });
    let (envelope, variant) = (envelope_ident(actor), &message.variant);
    let encodings = types.iter().map(|ty| encoding::of(ty, &actor.generics));
    let arguments = quote!(<(#(::quorate::__private::OlderArgument<#types, #encodings>,)*) as ::quorate::__private::Arguments>);
    quote! {
        ::quorate::__private::OlderArguments {
            schema: &::quorate::__private::Schema::Arguments(&[], #arguments::SCHEMAS),
            decode: |__body| {
                let #old = #arguments::decode(__body)?;
                ::core::result::Result::Ok(#envelope::#variant {
                    args: (#(::quorate::__private::ArgumentOf(#values),)*),
                    port: ::quorate::ReplyPort::none(),
                })
            },
        }
    }
}

/// Generates the fields `id` and `shape`, the two hashes that sender and receiver compare.
fn id_and_shape(actor: &Actor, name: &str, method: &TokenStream) -> TokenStream {
    let ty = &actor.ty;
    quote! {
        id: ::quorate::__private::shape::message_id(<#ty as ::quorate::Actor>::NAME, #name),
        shape: ::quorate::__private::shape::message_shape(
            <<#method as ::quorate::__private::HasArguments>::Arguments as ::quorate::__private::Arguments>::SHAPE,
            <#method as ::quorate::__private::HasReply>::SHAPE,
        ),
    }
}
