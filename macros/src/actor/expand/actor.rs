//! Generates `impl Actor`: the dispatch of messages and hooks, and the table of messages that may
//! come from other nodes.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::ext::IdentExt;

use super::super::model::{Actor, Hook, Message, ParamKind};
use super::super::{early_exit, staging};
use super::checks::context_argument;
use super::generics::{applied, declared, envelope_type, marker_arm};
use super::{cfgs, envelope_ident, method, start, tuple, values, variant_with, where_send};
use crate::attr::duration_tokens;
use crate::types;

pub(super) fn expand(actor: &Actor) -> TokenStream {
    let ty = &actor.ty;
    let (message, handle, envelope) = (
        applied(actor, &actor.message_ident()),
        applied(actor, &actor.handle_ident()),
        envelope_type(actor),
    );
    let name = if let Some(name) = &actor.options.name {
        quote!(#name)
    } else {
        let text = format!("::{}", ty.ident.unraw());
        quote!(::core::concat!(::core::env!("CARGO_PKG_NAME"), #text))
    };
    let wire = if actor.options.local {
        quote!(::core::option::Option::None)
    } else {
        let methods = actor
            .messages
            .iter()
            .map(|message| method::incoming(actor, message));
        let visibilities = (actor.messages.iter()).map(|it| method::visibility(actor, it));
        quote!(::core::option::Option::Some(::quorate::__private::ActorWire {
            methods: &[#(#methods),*],
            visibilities: &[#(#visibilities),*],
        }))
    };
    let names = actor
        .messages
        .iter()
        .map(|message| message.ident.unraw().to_string());
    let policy = quote_spanned!(ty.ident.span()=> <#ty as ::quorate::__private::ActorPolicy>);
    let (dispatch, conversions, hooks) = (dispatch(actor), conversions(actor), hooks(actor));
    let (kinds, renamed) = (kinds(actor), renamed(actor));
    let error_formats = error_formats(actor);
    let (state, absence) = (start::state_constant(actor), start::absence(actor));
    let where_send = where_send(actor);
    let (generics, _) = declared(actor);
    let addressable = (!actor.options.local)
        .then(|| quote!(impl #generics ::quorate::__private::Addressable for #ty #where_send {}));
    quote! {
        #addressable

        impl #generics ::quorate::Actor for #ty #where_send {
            type Message = #message;
            type Envelope = #envelope;
            type Handle = #handle;
            const NAME: &'static str = #name;
            const WIRE: ::core::option::Option<::quorate::__private::ActorWire<Self>> = #wire;
            const POLICY: ::quorate::__private::Policy = #policy::POLICY;
            const SAYS_PERMANENT: bool = #policy::SAYS_PERMANENT;
            const METHODS: &'static [&'static str] = &[#(#names),*];
            #state
            #absence
            #error_formats
            #renamed
            #kinds
            #dispatch
            #conversions
            #hooks
        }
    }
}

/// Generates `is_async`, `handle` for the async methods, and `handle_now` for the others.
fn dispatch(actor: &Actor) -> TokenStream {
    let envelope = envelope_ident(actor);
    let (envelope_type, marker) = (envelope_type(actor), marker_arm(actor));
    let kinds = actor.messages.iter().map(|message| {
        let (cfgs, variant, is_async) = (cfgs(message), &message.variant, is_async(message));
        quote!(#cfgs #envelope::#variant { .. } => #is_async,)
    });
    let arms = |wanted: bool| {
        let of_kind = actor
            .messages
            .iter()
            .filter(move |message| is_async(message) == wanted);
        of_kind.map(|message| dispatch_arm(actor, message))
    };
    let (waiting, now) = (arms(true), arms(false));
    quote! {
        fn is_async(__envelope: &#envelope_type) -> bool {
            match *__envelope { #(#kinds)* #marker }
        }

        #[allow(unreachable_patterns, unused_variables)]
        fn handle_now(&mut self, __envelope: #envelope_type, __cx: &mut ::quorate::Context<Self>) {
            match __envelope {
                #(#now)*
                _ => {}
            }
        }

        #[allow(unreachable_patterns, unused_variables)]
        #[inline]
        fn handle<'__turn>(
            &'__turn mut self,
            __envelope: #envelope_type,
            __cx: &'__turn mut ::quorate::Context<Self>,
        ) -> ::quorate::__private::Handler<'__turn> {
            match __envelope {
                #(#waiting)*
                _ => ::core::unreachable!("`handle_now` runs the methods that are not async"),
            }
        }
    }
}

/// Generates `ERROR_FORMATS`, if any method may return a `Result`. An alias can hide the name
/// `Result`, so every return type counts unless it is a plain type such as a number or a string.
fn error_formats(actor: &Actor) -> Option<TokenStream> {
    let may_fail = |message: &&Message| !types::is_plain(&message.output);
    let results = actor.messages.iter().filter(may_fail).flat_map(|message| {
        let nested = std::iter::successors(Some(&message.output), |it| types::inner_result(it));
        nested.map(move |reply| (cfgs(message), reply))
    });
    let formats = results.map(|(cfgs, reply)| {
        let probe = quote!(<::quorate::__private::ReplyProbe<#reply>>);
        quote! {
            #cfgs
            ::quorate::__private::first_format([#probe::AS_ERROR, #probe::AS_DISPLAY, #probe::AS_TYPE])
        }
    });
    let formats: Vec<_> = formats.collect();
    (!formats.is_empty()).then(|| {
        quote! {
            const ERROR_FORMATS: ::quorate::__private::ErrorFormats = {
                use ::quorate::__private::LacksFormat as _;
                &[#(#formats),*]
            };
        }
    })
}

/// Generates the function that finds the `Err` in a reply of the method.
pub(super) fn error_finder(message: &Message) -> TokenStream {
    let reply = message.reply();
    if types::is_plain(reply) {
        return quote!(::quorate::__private::no_error);
    }
    quote!((&&&&&::quorate::__private::ReplyType::<#reply>(::core::marker::PhantomData)).__error_finder())
}

/// Generates `RENAMED`, if any method has `#[was]`.
fn renamed(actor: &Actor) -> Option<TokenStream> {
    let marked = actor
        .messages
        .iter()
        .filter(|it| !it.attributes(&["was"]).is_empty());
    let pairs = marked.map(|message| {
        let (cfgs, own) = (cfgs(message), message.ident.unraw().to_string());
        let stored = message.stored_name();
        quote!(#cfgs (#own, #stored))
    });
    let pairs: Vec<_> = pairs.collect();
    (!pairs.is_empty())
        .then(|| quote!(const RENAMED: &'static [(&'static str, &'static str)] = &[#(#pairs),*];))
}

/// Generates `kind`.
fn kinds(actor: &Actor) -> TokenStream {
    let envelope = envelope_ident(actor);
    let (envelope_type, marker) = (envelope_type(actor), marker_arm(actor));
    let arms = actor.messages.iter().map(|message| {
        let (cfgs, variant, kind) = (cfgs(message), &message.variant, kind(actor, message));
        quote!(#cfgs #envelope::#variant { .. } => #kind,)
    });
    let stages = actor.messages.iter().any(staging::stages);
    quote! {
        const HAS_STAGING_METHOD: bool = #stages;

        #[inline]
        fn kind(__envelope: &#envelope_type) -> ::quorate::__private::MethodKind {
            match *__envelope { #(#arms)* #marker }
        }
    }
}

/// Generates the `MethodKind` of a method.
pub(super) fn kind(actor: &Actor, message: &Message) -> TokenStream {
    let (is_mut, may_stage) = (message.is_mut(), message.may_stage());
    let (stages, is_async) = (staging::stages(message), is_async(message));
    let (ty, mut needs_state) = (&actor.ty, quote!(false));
    if actor.may_need_state(message) {
        needs_state = quote!(<#ty as ::quorate::Actor>::HAS_CREATE);
    }
    quote!(::quorate::__private::MethodKind { is_mut: #is_mut, may_stage: #may_stage, stages: #stages, is_async: #is_async, needs_state: #needs_state })
}

pub(super) fn is_async(message: &Message) -> bool {
    message.input.sig.asyncness.is_some()
}

/// Generates the arm that calls the user's method and answers the port.
fn dispatch_arm(actor: &Actor, message: &Message) -> TokenStream {
    let (cfgs, envelope) = (cfgs(message), envelope_ident(actor));
    let variant = &message.variant;
    let pattern = tuple(actor, &values(message));
    let wait = message.input.sig.asyncness.map(|_| quote!(.await));
    let (call, find_error) = (call(actor, message, &quote!(self)), error_finder(message));
    let answer = if message.port().is_some() {
        quote! {
            let __port = ::quorate::__private::watch_port(__port, __cx, #find_error);
            #call #wait;
            ::quorate::__private::end_port_method(__cx);
        }
    } else {
        let is_guarded = early_exit::guarded_body(&message.input).is_some();
        let report = is_guarded.then(|| quote!(::quorate::__private::EarlyExit::report(__cx);));
        quote! {
            let __reply = #call #wait;
            #report
            __port.__finish(__cx, __reply, #find_error);
        }
    };
    let answer = if is_async(message) {
        quote!(::quorate::__private::Handler::new(move || async move { #answer }))
    } else {
        answer
    };
    quote! {
        #cfgs
        #envelope::#variant { args: __args, port: __port } => {
            let #pattern = __args;
            #answer
        }
    }
}

/// Generates the call of the user's method, with the values of the argument tuple, `__cx` and
/// `__port`.
pub(super) fn call(actor: &Actor, message: &Message, receiver: &TokenStream) -> TokenStream {
    let (ty, method, values) = (&actor.ty, &message.ident, values(message));
    let mut remaining = values.iter();
    let arguments = message.params.iter().map(|param| match param.kind {
        ParamKind::Context => context_argument(actor, param),
        ParamKind::Port(_) => quote!(__port),
        ParamKind::Archived(_) | ParamKind::Text | ParamKind::Bytes => {
            let value = remaining.next();
            quote!(&*#value)
        }
        ParamKind::Owned | ParamKind::Borrowed => {
            let value = remaining.next();
            quote!(#value)
        }
    });
    quote!(<#ty>::#method(#receiver, #(#arguments),*))
}

/// Generates the functions that convert between message and envelope, and those that read an
/// envelope.
fn conversions(actor: &Actor) -> TokenStream {
    let (enum_ident, envelope) = (actor.message_ident(), envelope_ident(actor));
    let (envelope_type, marker) = (envelope_type(actor), marker_arm(actor));
    let enum_type = applied(actor, &enum_ident);
    let mut into = Vec::new();
    let mut from = Vec::new();
    let mut ports = Vec::new();
    let mut indices = Vec::new();
    for (index, message) in actor.messages.iter().enumerate() {
        let (cfgs, variant, values) = (cfgs(message), &message.variant, values(message));
        let fields = variant_with(message, &values);
        let pattern = tuple(actor, &values);
        into.push(quote! {
            #cfgs
            #envelope::#variant { args: __args, .. } => { let #pattern = __args; #enum_ident::#fields }
        });
        from.push(quote! {
            #cfgs
            #enum_ident::#fields => #envelope::#variant { args: #pattern, port: ::quorate::ReplyPort::none() },
        });
        ports.push(quote!(#cfgs #envelope::#variant { port: ref mut __port, .. } => __port,));
        indices.push(quote!(#cfgs #envelope::#variant { .. } => #index,));
    }
    quote! {
        fn into_message(__envelope: #envelope_type) -> #enum_type {
            match __envelope { #(#into)* }
        }

        fn from_message(__message: #enum_type) -> #envelope_type {
            match __message { #(#from)* }
        }

        fn port(__envelope: &mut #envelope_type) -> &mut dyn ::quorate::__private::Port {
            match *__envelope { #(#ports)* #marker }
        }

        fn method_index(__envelope: &#envelope_type) -> usize {
            match *__envelope { #(#indices)* #marker }
        }
    }
}

fn hooks(actor: &Actor) -> TokenStream {
    let hooks = &actor.hooks;
    let stopped = hooks.stopped.as_ref().map(|hook| {
        let call = hook_call(actor, hook);
        quote! {
            async fn stopped(&mut self, __event: &::quorate::ExitReason, __cx: &mut ::quorate::Context<Self>) { #call }
        }
    });
    let down = hooks.down.as_ref().map(|hook| {
        let call = hook_call(actor, hook);
        quote! {
            async fn down(&mut self, __event: ::quorate::lifecycle::Down, __cx: &mut ::quorate::Context<Self>) { #call }
        }
    });
    let info = hooks.info.as_ref().map(|hook| {
        let call = hook_call(actor, hook);
        quote! {
            async fn info(&mut self, __event: ::quorate::lifecycle::Info, __cx: &mut ::quorate::Context<Self>) { #call }
        }
    });
    let continued = hooks.continued.as_ref().map(|hook| {
        let call = hook_call(actor, hook);
        quote! {
            async fn continued(&mut self, __cx: &mut ::quorate::Context<Self>) { #call }
        }
    });
    let undelivered = hooks.undelivered.as_ref().map(|hook| {
        let (ty, ident) = (&actor.ty, &hook.ident);
        quote! {
            fn undelivered(__message: <Self as ::quorate::Actor>::Message) { <#ty>::#ident(__message); }
        }
    });
    let has_stopped = hooks.stopped.is_none().then(|| {
        quote!(
            const STOPPED: bool = false;
        )
    });
    let ticks = (!hooks.ticks.is_empty()).then(|| ticks(actor));
    quote!(#has_stopped #stopped #down #info #continued #undelivered #ticks)
}

fn ticks(actor: &Actor) -> TokenStream {
    let periods = actor
        .hooks
        .ticks
        .iter()
        .map(|(_, period)| duration_tokens(*period));
    let arms = actor
        .hooks
        .ticks
        .iter()
        .enumerate()
        .map(|(index, (hook, _))| {
            let call = hook_call(actor, hook);
            quote!(#index => { #call })
        });
    quote! {
        const TICKS: &'static [::core::time::Duration] = &[#(#periods),*];

        async fn tick(&mut self, __index: usize, __cx: &mut ::quorate::Context<Self>) {
            match __index {
                #(#arms)*
                _ => {}
            }
        }
    }
}

/// Generates the call of a hook with the parameters that it declares: the event, the context, both
/// or none.
fn hook_call(actor: &Actor, hook: &Hook) -> TokenStream {
    let (ty, ident, wait) = (&actor.ty, &hook.ident, hook.wait());
    let arguments = hook.params.iter().map(|param| {
        if matches!(param.kind, ParamKind::Context) {
            context_argument(actor, param)
        } else if hook.attribute.path().is_ident("stopped")
            && types::is_named(&param.ty, &["ExitReason"])
        {
            let reason = &param.ty;
            quote!(<#reason as ::quorate::__private::BorrowedReason<'_>>::pass(__event))
        } else {
            quote!(__event)
        }
    });
    let receiver = hook.receiver.as_ref().map(|it| &it.kind);
    let is_shared = matches!(receiver, Some(syn::ReceiverKind::Reference(_, _, None)));
    let shared = is_shared.then(|| quote!(::quorate::__private::note_shared_hook(__cx);));
    quote!(#shared <#ty>::#ident(self, #(#arguments),*) #wait;)
}
