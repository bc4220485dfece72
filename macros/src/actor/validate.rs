//! Checks messages and hooks. Each error points to the offending token, and says what to write
//! instead.
//!
//! A message or a hook with an error is removed from the model, so that nothing is generated from
//! it. The user's own method stays as it is.

use std::collections::HashMap;

use syn::ext::IdentExt as _;
use syn::{GenericParam, Ident, ReceiverKind, Safety, Type};

use super::model::{Actor, Hook, Message, Param, ParamKind, last_segment, type_argument};
use super::names;
use super::saved_state::ONE_STATE;
use crate::attr;
use crate::diag::Problems;
use crate::{probe, types, was};

/// The greatest number of arguments of a message. `Arguments` is implemented for tuples up to this
/// length.
const ARGUMENTS_MAX: usize = 8;

/// Adds the errors of an actor, and removes each message or hook with an error from the model.
pub(crate) fn validate(actor: &mut Actor, problems: &mut Problems) {
    let local = actor.options.local;
    actor.messages.retain(|message| {
        let before = problems.len();
        check_message(message, &actor.ty.ident, local, problems);
        problems.len() == before
    });
    let messages = actor.messages.iter();
    let names = messages.map(|it| (&it.input.attrs[..], it.ident.unraw().to_string()));
    was::check(&names.collect::<Vec<_>>(), problems);
    guard_send(actor);
    check_variants(actor, problems);
    check_hooks(actor, problems);
}

fn check_message(message: &Message, actor: &Ident, local: bool, problems: &mut Problems) {
    let name = &message.ident;
    if let Some(meaning) = names::shadowed(name) {
        let text = format!(
            "`{name}` cannot be the name of a message, because on a ref it is {meaning}: write another name, or make the method private"
        );
        return problems.at(name, text);
    }
    if message.variant.is_none() {
        return problems.at(name, "the name of a message needs a letter");
    }
    check_signature(message, problems);
    let ports: Vec<&Param> = message
        .params
        .iter()
        .filter(|param| matches!(param.kind, ParamKind::Port(_)))
        .collect();
    if let [_, second, ..] = ports[..] {
        problems.at(
            &second.ty,
            "a message has one reply port: put a second one into a struct, as an argument of a `local` actor",
        );
    }
    if let ([_], false) = (&ports[..], is_unit(&message.output)) {
        problems.at(
            &message.output,
            "a message with a `ReplyPort` answers through it: remove the return type",
        );
    }
    let arguments = message.arguments().count();
    if arguments > ARGUMENTS_MAX {
        problems.at(name, format!("a message has at most {ARGUMENTS_MAX} arguments, and this one has {arguments}: put them into a struct with `#[message]`"));
    }
    for param in &message.params {
        check_param(param, actor, local, problems);
    }
    check_reply(&message.output, local, problems);
    check_reminded(message, local, problems);
    check_create(message, problems);
}

fn check_create(message: &Message, problems: &mut Problems) {
    let Some(mark) = message.create_mark() else {
        return;
    };
    if mark.meta.require_path_only().is_err() {
        problems.at(mark, "`#[create]` takes no arguments: remove them");
    } else if !message.is_mut() {
        problems.at(
            mark,
            "a method with `&self` saves no state, so it cannot create one: write `&mut self`",
        );
    }
}

fn check_reminded(message: &Message, local: bool, problems: &mut Problems) {
    let [attribute, ..] = message.attributes(&["reminded"])[..] else {
        return;
    };
    let before = problems.len();
    if local {
        problems.at(
            attribute,
            "the messages of a `local` actor cannot be saved as reminders: remove `local`",
        );
    } else if message.reminded_from(problems).is_empty() && problems.len() == before {
        problems.at(attribute, "any message can be a reminder: remove this, or name earlier arguments with `#[reminded(from = (u32, String))]`");
    }
}

fn check_signature(message: &Message, problems: &mut Problems) {
    let signature = &message.input.sig;
    let receiver = signature.receiver();
    if let Some(param) = signature.generics.params.first() {
        let text = match param {
            GenericParam::Lifetime(_) => {
                "a message cannot have lifetimes, because it waits in the mailbox: write owned types"
            }
            _ => "a message cannot be generic: write the type, or make the method private",
        };
        problems.at(param, text);
    } else if !receiver
        .is_some_and(|receiver| matches!(receiver.kind, ReceiverKind::Reference(_, None, _)))
    {
        problems.at(
            receiver,
            "a message borrows the actor: write `&mut self` or `&self`, or make the method private",
        );
    }
    if let Safety::Unsafe(token) = &signature.safety {
        problems.at(
            token,
            "a message cannot be `unsafe`, because every holder of a ref may send it: remove `unsafe`, or make the method private",
        );
    }
}

fn check_param(param: &Param, actor: &Ident, local: bool, problems: &mut Problems) {
    if let Some(attribute) = param
        .attrs
        .iter()
        .find(|attribute| attribute.path().is_ident("cfg"))
    {
        return problems.at(
            attribute,
            "a message has the same arguments in every build: put the `#[cfg]` on the method",
        );
    }
    if let Some(saved) = param.saved() {
        return problems.at(
            saved,
            "the saved state is there when the actor starts: write it at a parameter of `#[init]`",
        );
    }
    match &param.kind {
        ParamKind::Context | ParamKind::Text | ParamKind::Bytes => {}
        ParamKind::Borrowed => {
            let text = "an argument cannot be borrowed, because the message waits in the mailbox: write `T`; or `&Archived<T>`, `&str`, `&[u8]` to read it in place";
            problems.at(&param.ty, text);
        }
        ParamKind::Port(reply) => check_reply(reply, local, problems),
        ParamKind::Archived(ty) => check_type(ty, local, problems),
        ParamKind::Owned if is_context(&param.ty, actor) => {
            problems.at(
                &param.ty,
                "a handler borrows its context: write `&mut Context<Self>`",
            );
        }
        ParamKind::Owned => check_type(&param.ty, local, problems),
    }
}

fn check_type(ty: &Type, local: bool, problems: &mut Problems) {
    if matches!(ty, Type::ImplTrait(_)) {
        problems.at(
            ty,
            "a message cannot be generic: write the type instead of `impl Trait`",
        );
    } else if let Some(found) = types::borrow(ty) {
        problems.span(
            found.span,
            format!(
                "an argument of a message {}: write an owned type",
                found.text
            ),
        );
    } else {
        check_owned(ty, local, problems);
    }
}

fn check_reply(ty: &Type, local: bool, problems: &mut Problems) {
    if matches!(ty, Type::ImplTrait(_)) {
        problems.at(
            ty,
            "a reply has one type: write the type instead of `impl Trait`",
        );
    } else if matches!(ty, Type::Never(_)) {
        problems.at(
            ty,
            "a message that never returns cannot answer: remove the return type",
        );
    } else if matches!(ty, Type::Reference(_)) && types::borrow(ty).is_some() {
        problems.at(
            ty,
            "a reply leaves the actor and cannot be borrowed: write an owned type, and clone",
        );
    } else if let Some(found) = types::borrow(ty) {
        problems.span(
            found.span,
            format!(
                "a reply leaves the actor, and this one {}: write an owned type, and clone",
                found.text
            ),
        );
    } else {
        check_owned(ty, local, problems);
    }
}

/// Checks that an owned type can move between threads. Whether it can also be sent between nodes is
/// left to the compiler.
fn check_owned(ty: &Type, local: bool, problems: &mut Problems) {
    if let Some(found) = types::not_send(ty) {
        let advice = types::advice(ty).filter(|_| !local).map(probe::local_or);
        let text = advice.map(|it| format!("this type cannot travel between nodes: {it}"));
        problems.span(found.span, text.unwrap_or(found.text));
    }
}

/// Wraps each type that may not be `Send` in a check, so that the compiler reports it once, and not
/// at each use in the generated code.
fn guard_send(actor: &mut Actor) {
    for message in &mut actor.messages {
        let params = message.params.iter_mut().map(|it| match &mut it.kind {
            ParamKind::Port(reply) => reply,
            _ => &mut it.ty,
        });
        for ty in params.chain([&mut message.output]) {
            if types::may_not_be_send(ty) && !types::is_generic(ty, &actor.generics) {
                *ty = syn::parse_quote!(<#ty as ::quorate::__private::Checked<{ ::quorate::__private::expect_send::<#ty>() }>>::Type);
            }
        }
    }
}

/// Adds an error for two methods that would be the same variant.
///
/// Two methods of the same name are left alone: the compiler reports them, or they have different
/// `#[cfg]`s.
fn check_variants(actor: &mut Actor, problems: &mut Problems) {
    let mut seen: HashMap<String, Ident> = HashMap::new();
    actor.messages.retain(|message| {
        let Some(variant) = &message.variant else {
            return false;
        };
        match seen.get(&variant.to_string()) {
            Some(first) if *first != message.ident => {
                let text = format!(
                    "`{}` and `{first}` would both be the variant `{variant}`: write another name",
                    message.ident
                );
                problems.at(&message.ident, text);
                false
            }
            _ => {
                seen.insert(variant.to_string(), message.ident.clone());
                true
            }
        }
    });
}

fn check_hooks(actor: &mut Actor, problems: &mut Problems) {
    let hooks = &mut actor.hooks;
    let before = problems.len();
    if let Some(init) = &hooks.init {
        check_init(init, &actor.ty.ident, problems);
        if problems.len() != before {
            hooks.init = None;
        }
    }
    let expected = [
        (&mut hooks.stopped, "reason: &ExitReason"),
        (&mut hooks.down, "down: Down"),
        (&mut hooks.info, "info: Info"),
        (&mut hooks.continued, ""),
    ];
    for (hook, argument) in expected {
        let before = problems.len();
        if let Some(hook) = &*hook {
            check_event(hook, argument, problems);
        }
        if problems.len() != before {
            *hook = None;
        }
    }
    hooks.ticks.retain(|(hook, _)| {
        let before = problems.len();
        check_event(hook, "", problems);
        problems.len() == before
    });
    let before = problems.len();
    if let Some(hook) = &hooks.undelivered {
        check_undelivered(hook, problems);
    }
    if problems.len() != before {
        hooks.undelivered = None;
    }
}

fn check_init(init: &Hook, actor: &Ident, problems: &mut Problems) {
    if let Some(receiver) = &init.receiver {
        problems.at(receiver, "`#[init]` makes the actor, so there is no `self` yet: remove it, and return `Self` or `Result<Self, E>`");
    } else if is_unit(&init.output) {
        problems.at(
            &init.ident,
            "`#[init]` makes the actor: write `-> Self` or `-> Result<Self, E>`",
        );
    }
    check_every_build(init, problems);
    let saved = init.params.iter().filter(|param| param.saved().is_some());
    for (index, param) in saved.enumerate() {
        let older = param
            .saved()
            .map(|it| attr::types(it, "from", "OldState", problems));
        if index > 0 {
            problems.at(param.saved(), ONE_STATE);
        } else if older.is_some_and(|it| !it.is_empty()) {
            problems.at(
                param.saved(),
                "the field converts older states: write `from` in the attribute of that field",
            );
        }
    }
    for param in init
        .params
        .iter()
        .filter(|param| !matches!(param.kind, ParamKind::Context))
    {
        if matches!(param.ty, Type::ImplTrait(_)) {
            problems.at(
                &param.ty,
                "an argument of `#[init]` is kept for restarts: write its type instead of `impl Trait`",
            );
        } else if is_context(&param.ty, actor) {
            problems.at(
                &param.ty,
                "`#[init]` borrows its context: write `&mut Context<Self>`",
            );
        } else if let Some(found) = types::borrow(&param.ty) {
            problems.span(
                found.span,
                format!(
                    "an argument of `#[init]` is kept for restarts, and this one {}: write an owned type",
                    found.text
                ),
            );
        }
    }
}

/// Checks a hook that has a receiver. `argument` is the parameter that the hook may declare in
/// addition to the context, or empty if there is none.
fn check_event(hook: &Hook, argument: &str, problems: &mut Problems) {
    let name = name(hook);
    match hook.receiver.as_ref().map(|receiver| &receiver.kind) {
        Some(ReceiverKind::Reference(_, None, _)) => {}
        Some(_) => problems.at(
            &hook.receiver,
            format!("`#[{name}]` borrows the actor: write `&mut self`"),
        ),
        None => problems.at(
            &hook.ident,
            format!("`#[{name}]` is called on the actor: add `&mut self`"),
        ),
    }
    check_every_build(hook, problems);
    check_no_output(hook, &name, problems);
    let allowed = usize::from(!argument.is_empty());
    let mut arguments = hook
        .params
        .iter()
        .filter(|param| !matches!(param.kind, ParamKind::Context));
    if let Some(event) = arguments.clone().next()
        && matches!(event.ty, Type::Reference(_))
        && matches!(name.as_str(), "down" | "info")
    {
        problems.at(
            &event.ty,
            format!("`#[{name}]` owns its event: write `{argument}`"),
        );
    }
    if let Some(extra) = arguments.nth(allowed) {
        let text = if argument.is_empty() {
            format!(
                "`#[{name}]` can have the parameter `cx: &mut Context<Self>` only: remove this one"
            )
        } else {
            format!(
                "`#[{name}]` can have the parameters `{argument}` and `cx: &mut Context<Self>` only: remove this one"
            )
        };
        problems.at(&extra.ty, text);
    }
}

fn check_undelivered(hook: &Hook, problems: &mut Problems) {
    if let Some(receiver) = &hook.receiver {
        problems.at(
            receiver,
            "`#[undelivered]` is called after the end of the actor, so there is no `self`: remove it",
        );
    } else if hook.is_async {
        problems.at(
            &hook.ident,
            "`#[undelivered]` cannot be async, because it is called where the message is dropped: remove `async`",
        );
    } else if hook.params.len() != 1 {
        problems.at(&hook.ident, "`#[undelivered]` has one parameter, the message: write `message: CounterMessage` for an actor `Counter`");
    }
    check_every_build(hook, problems);
    check_no_output(hook, "undelivered", problems);
}

/// Adds an error for a hook that is generic or depends on a `#[cfg]`.
fn check_every_build(hook: &Hook, problems: &mut Problems) {
    if let Some(cfg) = &hook.cfg {
        problems.at(
            cfg,
            format!(
                "`#[{}]` is the same in every build: put the `#[cfg]` into its body",
                name(hook)
            ),
        );
    }
    if let Some(param) = hook.generics.params.first() {
        problems.at(
            param,
            format!("`#[{}]` cannot be generic: write the type", name(hook)),
        );
    }
}

fn check_no_output(hook: &Hook, name: &str, problems: &mut Problems) {
    if !is_unit(&hook.output) {
        problems.at(
            &hook.output,
            format!("`#[{name}]` has no caller to answer: remove the return type"),
        );
    }
}

fn name(hook: &Hook) -> String {
    hook.attribute
        .path()
        .get_ident()
        .map(ToString::to_string)
        .unwrap_or_default()
}

/// Returns whether a type is `()`, written or not.
fn is_unit(ty: &Type) -> bool {
    matches!(ty, Type::Tuple(tuple) if tuple.elems.is_empty())
}

/// Returns whether a type is the `Context<..>` of this actor, and not borrowed.
fn is_context(ty: &Type, actor: &Ident) -> bool {
    let context = last_segment(ty).filter(|segment| segment.ident == "Context");
    let argument = context.and_then(type_argument).and_then(last_segment);
    argument.is_some_and(|segment| segment.ident == *actor)
}
