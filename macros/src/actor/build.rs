//! Builds the model from the parsed impl, and the items that remain in the user's impl.
//!
//! A method with a visibility and a receiver is a message. A method with the attribute of a hook is
//! that hook. All other items are left as they are.

use std::collections::BTreeMap;

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::{Attribute, FnArg, Generics, Visibility};

use super::model::{Actor, Hook, Hooks, Message, Options, with_names};
use super::parse::{ImplInput, ItemInput, MethodInput};
use super::policy_keys;
use super::self_type::SelfType;
use super::{early_exit, upgrade};
use crate::attr;
use crate::diag::Problems;

pub(super) const KEYS: &[&str] = &["local", "remote", "name", "message", "handle"];

const HOOKS: &[&str] = &[
    "init",
    "continued",
    "stopped",
    "down",
    "info",
    "tick",
    "undelivered",
];

/// The attributes that only a message may have, each with the error for any other method.
const MARKS_OF_MESSAGES: [(&str, &str); 2] = [
    (
        "was",
        "the name of a hook or a private method is not stored: remove this",
    ),
    (
        "create",
        "only a message can create its actor: put `#[create]` on a `pub` method with `&mut self`",
    ),
];

const UNSEEN_METHODS: &str = "`#[actor]` cannot see the methods of this macro, so they are no messages: let the macro write the whole `#[actor] impl`, or move this call to a plain `impl`";

/// Reads the arguments of `#[actor]` on the impl.
pub(crate) fn options(args: TokenStream, problems: &mut Problems) -> Options {
    let mut options = Options::default();
    let mut is_remote = false;
    for arg in attr::split(args, problems) {
        match arg.key().as_str() {
            "local" => {
                arg.flag(problems);
                options.local = true;
            }
            "remote" => {
                arg.flag(problems);
                is_remote = true;
            }
            "name" => {
                options.name = arg.text("name = \"package::Type\"", problems);
                if let Some(name) = options.name.take_if(|name| name.value().trim().is_empty()) {
                    problems.at(
                        name,
                        "the name cannot be empty: write `name = \"package::Type\"`, or remove the key",
                    );
                }
            }
            "message" => options.message = arg.name("message = CounterCall", problems),
            "handle" => options.handle = arg.name("handle = CounterApi", problems),
            key if policy_keys::names().contains(&key) => {
                problems.at(
                    arg.key_tokens(),
                    format!(
                        "`{key}` belongs to the policy: write it in `#[actor(...)]` on the struct"
                    ),
                );
            }
            _ => arg.unknown("`#[actor]` on an impl", KEYS, problems),
        }
        if is_remote && options.local {
            problems.at(
                arg.key_tokens(),
                "an actor is either `local` or `remote`: remove one of them",
            );
            is_remote = false;
        }
    }
    if let Some(name) = options.name.take_if(|_| options.local) {
        problems.at(
            name,
            "`name` is for calls from other nodes, and a `local` actor has none: remove one of the keys",
        );
    }
    options
}

/// Builds the model. Also returns the items that remain in the user's impl.
pub(crate) fn build(
    options: Options,
    ty: SelfType,
    input: &ImplInput,
    problems: &mut Problems,
) -> (Actor, Vec<TokenStream>) {
    let mut hooks = Hooks::default();
    let mut messages = Vec::new();
    let mut private_methods = BTreeMap::new();
    let mut items = Vec::new();
    for item in &input.items {
        let method = match item {
            ItemInput::Other(tokens) => {
                items.push(tokens.clone());
                continue;
            }
            ItemInput::Macro(call) => {
                problems.warn(&call.mac.path, UNSEEN_METHODS);
                items.push(call.to_token_stream());
                continue;
            }
            ItemInput::Method(method) => &checked_marks(method, problems),
        };
        match with_names(&method.attrs, HOOKS)[..] {
            [] if is_message(method) => {
                messages.push(Message::new(method, &ty));
                items.push(as_message(method));
            }
            [] => {
                check_name(method, problems);
                if method.sig.receiver().is_some() {
                    let arguments = Message::new(method, &ty).arguments().count();
                    private_methods.insert(method.sig.ident.clone(), arguments);
                }
                items.push(method.to_token_stream());
            }
            [attribute, ref others @ ..] => {
                check_name(method, problems);
                add_hook(&mut hooks, Hook::new(method, attribute, &ty), problems);
                if let Some(second) = others.first() {
                    problems.at(
                        second,
                        "a method can be one hook only: write a method for each",
                    );
                }
                items.push(as_hook(method));
            }
        }
    }
    let has_own_spec = input
        .items
        .iter()
        .any(|item| matches!(item, ItemInput::Method(method) if names_a_spec(method)));
    let cfgs = with_names(&input.attrs, &["cfg"])
        .into_iter()
        .cloned()
        .collect();
    (
        Actor {
            options,
            generics: generics(input, &ty),
            ty,
            cfgs,
            messages,
            hooks,
            private_methods,
            has_own_spec,
        },
        items,
    )
}

/// Returns the parameters and bounds of the impl, for use in the generated items. Adds the bound
/// `'static` to each type parameter. If the user had left it out, each generated item would
/// otherwise report an error.
fn generics(input: &ImplInput, ty: &SelfType) -> Generics {
    let mut generics = ty.replace_in(&input.generics);
    generics.where_clause = ty.replace_in(&input.generics.where_clause);
    for param in input.generics.type_params() {
        let (name, clause) = (&param.ident, generics.make_where_clause());
        clause.predicates.push(syn::parse_quote!(#name: 'static));
    }
    generics
}

/// Checks the attributes that only a message may have. Returns the method without those that are
/// misplaced, so that the compiler does not report them a second time.
fn checked_marks(method: &MethodInput, problems: &mut Problems) -> MethodInput {
    let mut checked = method.clone();
    if !is_message(method) || !with_names(&method.attrs, HOOKS).is_empty() {
        for (name, text) in MARKS_OF_MESSAGES {
            for attribute in with_names(&method.attrs, &[name]) {
                problems.at(attribute, text);
                checked.attrs.retain(|it| it != attribute);
            }
        }
    }
    upgrade::remove_pipelined(&mut checked.attrs, problems);
    for argument in &mut checked.sig.inputs {
        if let FnArg::Typed(typed) = argument {
            upgrade::replace_saved(&mut typed.attrs, problems);
        }
    }
    checked
}

fn is_message(method: &MethodInput) -> bool {
    !matches!(method.vis, Visibility::Inherited) && method.sig.receiver().is_some()
}

fn names_a_spec(method: &MethodInput) -> bool {
    method.sig.ident == "spec" || method.sig.ident == "spec_with"
}

fn check_name(method: &MethodInput, problems: &mut Problems) {
    let ident = &method.sig.ident;
    if names_a_spec(method) {
        problems.at(
            ident,
            format!("`{ident}` is generated for every actor: write another name"),
        );
    }
}

fn add_hook(hooks: &mut Hooks, hook: Hook, problems: &mut Problems) {
    let name = hook
        .attribute
        .path()
        .get_ident()
        .map(ToString::to_string)
        .unwrap_or_default();
    if let ("tick", Some(period)) = (name.as_str(), attr::bare_value(&hook.attribute)) {
        let text = format!(
            "the period of a tick needs its key: write `#[tick(every = {})]`",
            period.token()
        );
        return problems.at(period, text);
    }
    let mut every = None;
    let before = problems.len();
    for arg in attr::split_attribute(&hook.attribute, problems) {
        if name == "tick" && arg.key() == "every" {
            every = Some(arg.duration(problems));
        } else if name == "tick" {
            arg.unknown("`#[tick]`", &["every"], problems);
        } else {
            problems.at(
                arg.key_tokens(),
                format!("`#[{name}]` takes no arguments: remove them"),
            );
        }
    }
    let slot = match name.as_str() {
        "init" => &mut hooks.init,
        "stopped" => &mut hooks.stopped,
        "down" => &mut hooks.down,
        "info" => &mut hooks.info,
        "continued" => &mut hooks.continued,
        "undelivered" => &mut hooks.undelivered,
        _ => {
            match every {
                None if problems.len() == before => {
                    problems.at(
                        &hook.attribute,
                        "a tick needs a period: write `#[tick(every = \"1s\")]`",
                    );
                }
                None | Some(None) => {}
                Some(Some(period)) => hooks.ticks.push((hook, period)),
            }
            return;
        }
    };
    if slot.is_some() {
        problems.at(
            &hook.attribute,
            format!("an actor can have one `#[{name}]`: call the second method from the first"),
        );
    } else {
        *slot = Some(hook);
    }
}

/// Returns a message method as it appears in the user's impl: without the helper attributes, and
/// with some lints allowed. A message must own its arguments and have a receiver, even where clippy
/// would advise otherwise.
fn as_message(method: &MethodInput) -> TokenStream {
    let mut method = allow_unused_context(method.clone());
    method.attrs.retain(|it| {
        !["create", "reminded", "was"]
            .iter()
            .any(|name| it.path().is_ident(name))
    });
    if let Some(body) = early_exit::guarded_body(&method) {
        method.body = body;
    }
    quote!(#[allow(unreachable_pub, clippy::needless_pass_by_value, clippy::unnecessary_wraps, clippy::unused_self)] #method)
}

fn as_hook(method: &MethodInput) -> TokenStream {
    let mut method = allow_unused_context(method.clone());
    method
        .attrs
        .retain(|attribute| !HOOKS.iter().any(|name| attribute.path().is_ident(name)));
    quote!(#[allow(clippy::needless_pass_by_value, clippy::unnecessary_wraps, clippy::unused_self)] #method)
}

/// Allows the context parameter to be unused. Also removes `#[autosaved]` from the parameters,
/// because the compiler does not know that attribute.
fn allow_unused_context(mut method: MethodInput) -> MethodInput {
    for argument in &mut method.sig.inputs {
        if let FnArg::Typed(typed) = argument {
            typed
                .attrs
                .retain(|attribute| !super::saved_state::is_mark(attribute));
        }
        if let FnArg::Typed(typed) = argument
            && let syn::Type::Reference(reference) = &*typed.ty
            && super::model::last_segment(&reference.elem)
                .is_some_and(|segment| segment.ident == "Context")
        {
            let allow: Attribute = syn::parse_quote!(#[allow(unused_variables)]);
            typed.attrs.push(allow);
        }
    }
    method
}
