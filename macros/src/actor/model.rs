//! The model of an `#[actor] impl`: options, messages and hooks.
//!
//! Every part of the model keeps the tokens that it was built from, so that errors can point to
//! them. The model can also represent invalid input, such as borrowed arguments.
//! [`validate`](super::validate) removes such parts, and adds the errors.

use std::collections::BTreeMap;

use proc_macro2::{Ident, Span, TokenStream};
use quote::{ToTokens, format_ident};
use syn::{
    Attribute, FnArg, GenericArgument, LitStr, Pat, PatType, PathArguments, Receiver, ReturnType,
    Type, Visibility,
};

use crate::attr;
use crate::diag::Problems;

use super::names;
use super::parse::MethodInput;
use super::self_type::SelfType;

/// The arguments of `#[actor]` on the impl.
#[derive(Default)]
pub(crate) struct Options {
    /// `local`: the messages never leave the node.
    pub(crate) local: bool,
    /// `name = "..."`: the actor's name between nodes. By default it is `package::Type`.
    pub(crate) name: Option<LitStr>,
    /// `message = Name`: the name of the generated enum.
    pub(crate) message: Option<Ident>,
    /// `handle = Name`: the name of the generated handle.
    pub(crate) handle: Option<Ident>,
}

/// The annotated impl.
pub(crate) struct Actor {
    pub(crate) options: Options,
    pub(crate) ty: SelfType,
    /// The parameters and bounds of the generated items.
    pub(crate) generics: syn::Generics,
    /// The `#[cfg]`s of the impl.
    pub(crate) cfgs: Vec<Attribute>,
    pub(crate) messages: Vec<Message>,
    pub(crate) hooks: Hooks,
    /// The methods that would be messages if they had a visibility, with their argument counts.
    pub(crate) private_methods: BTreeMap<Ident, usize>,
    /// Whether the impl has a function named `spec` or `spec_with`. That is reported as an error,
    /// and the macro then generates neither function, because a duplicate would be a second error.
    pub(crate) has_own_spec: bool,
}

/// A method that is a message.
pub(crate) struct Message {
    pub(crate) input: MethodInput,
    pub(crate) ident: Ident,
    /// The name of its variant, unless the method's name has no letters.
    pub(crate) variant: Option<Ident>,
    pub(crate) vis: Visibility,
    pub(crate) params: Vec<Param>,
    /// The return type, `()` when none is written.
    pub(crate) output: Type,
}

/// A parameter after the receiver.
pub(crate) struct Param {
    /// The name without leading underscores, or a name such as `arg0` for a pattern. It is unique
    /// among the parameters of the method.
    pub(crate) name: Ident,
    /// The type as written, with `Self` replaced by the actor's type.
    pub(crate) ty: Type,
    pub(crate) kind: ParamKind,
    pub(crate) attrs: Vec<Attribute>,
}

/// The role of a parameter in its message.
pub(crate) enum ParamKind {
    /// `cx: &mut Context<Self>`: not part of the message.
    Context,
    /// `reply: ReplyPort<T>`: not part of the message; `T` is the reply.
    Port(Type),
    /// An owned value.
    Owned,
    /// `&Archived<T>`: read in place.
    Archived(Type),
    /// `&str`: read in place.
    Text,
    /// `&[u8]`: read in place.
    Bytes,
    /// Any other reference.
    Borrowed,
}

/// The methods that the framework calls on events.
#[derive(Default)]
pub(crate) struct Hooks {
    pub(crate) init: Option<Hook>,
    pub(crate) stopped: Option<Hook>,
    pub(crate) down: Option<Hook>,
    pub(crate) info: Option<Hook>,
    pub(crate) continued: Option<Hook>,
    pub(crate) undelivered: Option<Hook>,
    pub(crate) ticks: Vec<(Hook, std::time::Duration)>,
}

/// A method that the framework calls on an event.
pub(crate) struct Hook {
    pub(crate) ident: Ident,
    pub(crate) attribute: Attribute,
    pub(crate) is_async: bool,
    pub(crate) receiver: Option<Receiver>,
    pub(crate) params: Vec<Param>,
    pub(crate) output: Type,
    pub(crate) docs: Vec<Attribute>,
    pub(crate) cfg: Option<Attribute>,
    pub(crate) generics: syn::Generics,
}

impl Actor {
    pub(crate) fn is_generic(&self) -> bool {
        !self.generics.params.is_empty()
    }

    /// Returns the first `#[create]` of any method.
    pub(crate) fn create_mark(&self) -> Option<&Attribute> {
        self.messages.iter().find_map(Message::create_mark)
    }

    /// Returns whether a method lacks `#[create]` although another has it, under some `cfg`.
    pub(crate) fn may_need_state(&self, message: &Message) -> bool {
        message.create_mark().is_none() && self.create_mark().is_some()
    }

    /// Returns the name of the message enum.
    pub(crate) fn message_ident(&self) -> Ident {
        let chosen = self.options.message.clone();
        chosen.unwrap_or_else(|| self.ty.named("Message"))
    }

    /// Returns the name of the handle.
    pub(crate) fn handle_ident(&self) -> Ident {
        let chosen = self.options.handle.clone();
        chosen.unwrap_or_else(|| self.ty.named("Handle"))
    }
}

impl Message {
    pub(crate) fn new(input: &MethodInput, ty: &SelfType) -> Self {
        Self {
            ident: input.sig.ident.clone(),
            variant: names::variant(&input.sig.ident),
            vis: input.vis.clone(),
            params: params(input, ty),
            output: output(input, ty),
            input: input.clone(),
        }
    }

    /// Returns the parameters that are part of the message.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = &Param> {
        self.params.iter().filter(|param| param.is_argument())
    }

    /// Returns the reply type of the method's `ReplyPort` parameter, if it has one.
    pub(crate) fn port(&self) -> Option<&Type> {
        self.params.iter().find_map(|param| match &param.kind {
            ParamKind::Port(reply) => Some(reply),
            _ => None,
        })
    }

    /// Returns whether the method takes `&mut self`.
    pub(crate) fn is_mut(&self) -> bool {
        let kind = self.input.sig.receiver().map(|it| &it.kind);
        matches!(kind, Some(syn::ReceiverKind::Reference(_, _, Some(_))))
    }

    /// Returns whether the method takes the context or a reply port.
    pub(crate) fn may_stage(&self) -> bool {
        self.params.iter().any(|it| !it.is_argument())
    }

    pub(crate) fn create_mark(&self) -> Option<&Attribute> {
        self.attributes(&["create"]).first().copied()
    }

    /// Returns the type that a call is answered with.
    pub(crate) fn reply(&self) -> &Type {
        self.port().unwrap_or(&self.output)
    }

    /// Returns the name by which reminders and other nodes know the method.
    pub(crate) fn stored_name(&self) -> String {
        crate::was::stored_name(
            &self.input.attrs,
            syn::ext::IdentExt::unraw(&self.ident).to_string(),
        )
    }

    /// Returns the argument types that reminders of earlier versions were saved with: each `Old` of
    /// `#[reminded(from = Old)]`.
    pub(crate) fn reminded_from(&self, problems: &mut Problems) -> Vec<Type> {
        let attributes = self.attributes(&["reminded"]).into_iter();
        let types = attributes.flat_map(|it| attr::types(it, "from", "(u32, String)", problems));
        types.collect()
    }

    pub(crate) fn attributes(&self, names: &[&str]) -> Vec<&Attribute> {
        with_names(&self.input.attrs, names)
    }
}

impl Param {
    pub(crate) fn is_argument(&self) -> bool {
        !matches!(self.kind, ParamKind::Context | ParamKind::Port(_))
    }

    /// Returns the `#[autosaved]` of the parameter, if it has one.
    pub(crate) fn saved(&self) -> Option<&Attribute> {
        self.attrs.iter().find(|it| super::saved_state::is_mark(it))
    }
}

impl Hooks {
    /// Returns the hooks that can take the context.
    pub(crate) fn with_context(&self) -> impl Iterator<Item = &Hook> {
        let single = [
            &self.init,
            &self.stopped,
            &self.down,
            &self.info,
            &self.continued,
        ];
        single
            .into_iter()
            .flatten()
            .chain(self.ticks.iter().map(|it| &it.0))
    }
}

impl Hook {
    pub(crate) fn new(input: &MethodInput, attribute: &Attribute, ty: &SelfType) -> Self {
        Self {
            ident: input.sig.ident.clone(),
            attribute: attribute.clone(),
            is_async: input.sig.asyncness.is_some(),
            receiver: input.sig.receiver().cloned(),
            params: params(input, ty),
            output: output(input, ty),
            docs: with_names(&input.attrs, &["doc"])
                .into_iter()
                .cloned()
                .collect(),
            cfg: with_names(&input.attrs, &["cfg"])
                .into_iter()
                .next()
                .cloned(),
            generics: input.sig.generics.clone(),
        }
    }

    /// Returns `.await` for an async method.
    pub(crate) fn wait(&self) -> Option<TokenStream> {
        self.is_async.then(|| quote::quote!(.await))
    }
}

/// Returns the attributes that have one of these names.
pub(crate) fn with_names<'a>(attrs: &'a [Attribute], names: &[&str]) -> Vec<&'a Attribute> {
    attrs
        .iter()
        .filter(|attribute| names.iter().any(|name| attribute.path().is_ident(name)))
        .collect()
}

/// Returns the last segment of a path: `Result<T>` in `io::Result<T>`.
pub(crate) fn last_segment(ty: &Type) -> Option<&syn::PathSegment> {
    match ty {
        Type::Path(path) => path.path.segments.last(),
        Type::Group(group) => last_segment(&group.elem),
        Type::Paren(paren) => last_segment(&paren.elem),
        _ => None,
    }
}

/// Returns the only type argument of a segment: `T` in `ReplyPort<T>`.
pub(crate) fn type_argument(segment: &syn::PathSegment) -> Option<&Type> {
    let PathArguments::AngleBracketed(arguments) = &segment.arguments else {
        return None;
    };
    let mut types = arguments.args.iter().filter_map(|argument| match argument {
        GenericArgument::Type(ty) => Some(ty),
        _ => None,
    });
    types.next().filter(|_| types.next().is_none())
}

fn output(input: &MethodInput, ty: &SelfType) -> Type {
    match &input.sig.output {
        ReturnType::Default => unit(),
        ReturnType::Type(_, output) => ty.replace_in(&**output),
    }
}

fn unit() -> Type {
    syn::parse_quote!(())
}

fn params(input: &MethodInput, ty: &SelfType) -> Vec<Param> {
    let typed: Vec<&PatType> = input
        .sig
        .inputs
        .iter()
        .filter_map(|argument| match argument {
            FnArg::Typed(typed) => Some(typed),
            FnArg::Receiver(_) => None,
        })
        .collect();
    let names = param_names(&typed);
    let params = typed.into_iter().zip(names).map(|(typed, name)| {
        let ty = ty.replace_in(&*typed.ty);
        let kind = kind(&ty);
        Param {
            name,
            ty,
            kind,
            attrs: typed.attrs.clone(),
        }
    });
    params.collect()
}

/// Gives each parameter a unique name. If a name that the macro has derived collides with another,
/// underscores are appended until it is unique. A name that the user wrote never changes.
fn param_names(typed: &[&PatType]) -> Vec<Ident> {
    let mut names: Vec<Ident> = typed
        .iter()
        .enumerate()
        .map(|(index, typed)| param_name(&typed.pat, index))
        .collect();
    for index in 0..names.len() {
        let is_written = matches!(&*typed[index].pat, Pat::Ident(pat) if pat.ident == names[index]);
        while !is_written && names.iter().filter(|name| **name == names[index]).count() > 1 {
            names[index] = format_ident!("{}_", names[index]);
        }
    }
    names
}

fn param_name(pat: &Pat, index: usize) -> Ident {
    match pat {
        Pat::Ident(pat) => {
            let text = pat.ident.to_string();
            let trimmed = text.trim_start_matches('_');
            let is_usable = !trimmed.is_empty()
                && !trimmed.starts_with(|c: char| c.is_numeric())
                && trimmed != text;
            if is_usable && syn::parse_str::<Ident>(trimmed).is_ok() {
                Ident::new(trimmed, pat.ident.span())
            } else {
                pat.ident.clone()
            }
        }
        _ => format_ident!("arg{index}", span = span_of(pat)),
    }
}

fn span_of(tokens: &impl ToTokens) -> Span {
    tokens
        .to_token_stream()
        .into_iter()
        .next()
        .map_or_else(Span::call_site, |token| token.span())
}

fn kind(ty: &Type) -> ParamKind {
    match ty {
        Type::Group(group) => kind(&group.elem),
        Type::Paren(paren) => kind(&paren.elem),
        Type::Reference(_) if crate::types::borrow(ty).is_none() => ParamKind::Owned,
        Type::Reference(reference) => {
            let is_shared = reference.mutability.is_none() && reference.lifetime.is_none();
            match (&*reference.elem, last_segment(&reference.elem)) {
                (_, Some(segment)) if segment.ident == "Context" => ParamKind::Context,
                (_, Some(segment)) if is_shared && segment.ident == "Archived" => {
                    type_argument(segment)
                        .map_or(ParamKind::Borrowed, |ty| ParamKind::Archived(ty.clone()))
                }
                (Type::Path(path), _) if is_shared && path.path.is_ident("str") => ParamKind::Text,
                (Type::Slice(slice), _) if is_shared && is_byte(&slice.elem) => ParamKind::Bytes,
                _ => ParamKind::Borrowed,
            }
        }
        _ => match last_segment(ty) {
            // If the type argument is missing, any reply type will do, because the compiler reports
            // the error at the parameter.
            Some(segment) if segment.ident == "ReplyPort" => {
                ParamKind::Port(type_argument(segment).map_or_else(unit, Type::clone))
            }
            _ => ParamKind::Owned,
        },
    }
}

fn is_byte(ty: &Type) -> bool {
    matches!(ty, Type::Path(path) if path.path.is_ident("u8"))
}
