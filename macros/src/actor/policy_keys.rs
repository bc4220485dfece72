//! The keys of a policy, which `#[actor(...)]` on a type and `#[child(...)]` both take.
//!
//! Each key is a field of `quorate::__private::Policy`. Programs build that struct with struct
//! literals, so a new key that adds a field to it would be a breaking change.

use std::collections::BTreeMap;

use proc_macro2::TokenStream;
use quote::{ToTokens, format_ident, quote};
use syn::Ident;

use crate::attr::{Arg, duration_tokens};
use crate::diag::Problems;

/// All keys, in the order in which errors list them. Each sets the field of its name in
/// `quorate::__private::Policy`, except for `jitter`, which is a part of the back-off.
const KEYS: &[(&str, Affects, Reader)] = &[
    ("restart", Affects::Lifecycle, restart),
    ("shutdown", Affects::Lifecycle, shutdown),
    ("mailbox", Affects::Messages, mailbox),
    ("inline_calls", Affects::Messages, inline_calls),
    ("hibernate_after", Affects::Messages, idle_time),
    ("stop_after_idle", Affects::Messages, idle_time),
    ("backoff", Affects::Lifecycle, backoff),
    ("jitter", Affects::Lifecycle, jitter),
];

/// The aspect of an actor that a key configures. A supervisor has a lifecycle, but no messages.
#[derive(PartialEq)]
enum Affects {
    Lifecycle,
    Messages,
}

/// Reads the value of a key as a constant expression, or adds an error.
type Reader = fn(&Arg, &mut Problems) -> Option<TokenStream>;

/// Returns the names of all keys.
pub(crate) fn names() -> Vec<&'static str> {
    KEYS.iter().map(|(name, ..)| *name).collect()
}

/// Returns whether the key concerns messages, and so means nothing for a child that has none.
pub(crate) fn needs_messages(key: &str) -> bool {
    KEYS.iter()
        .any(|(name, affects, _)| *name == key && *affects == Affects::Messages)
}

/// The keys that are written, with their values.
#[derive(Default)]
pub(crate) struct Policy(BTreeMap<&'static str, TokenStream>);

impl Policy {
    /// Reads one argument. Returns false for a key that is not in [`KEYS`].
    pub(crate) fn take(&mut self, arg: &Arg, problems: &mut Problems) -> bool {
        let Some((name, _, read)) = KEYS.iter().find(|(name, ..)| *name == arg.key()) else {
            return false;
        };
        match read(arg, problems) {
            Some(value) => self.0.insert(name, value),
            None => self.0.remove(name),
        };
        true
    }

    /// Returns whether `restart = permanent` is written.
    pub(crate) fn is_permanent(&self) -> bool {
        let restart = self.0.get("restart");
        restart.is_some_and(|restart| restart.to_string().ends_with("Permanent"))
    }

    /// Adds errors for keys that do not go together.
    pub(crate) fn check(&self, problems: &mut Problems) {
        if let (Some(jitter), None) = (self.0.get("jitter"), self.0.get("backoff")) {
            problems.at(
                jitter,
                "`jitter` needs a back-off to shorten: add `backoff = \"100ms..10s\"`",
            );
        }
    }

    /// Returns the values that are set, each with the name of its field in
    /// `quorate::__private::Policy`.
    pub(crate) fn settings(&self) -> impl Iterator<Item = (Ident, TokenStream)> {
        let mut fields = self.0.clone();
        let jitter = fields.remove("jitter").map(|it| quote!(.jitter(#it)));
        if let Some(backoff) = fields.get_mut("backoff") {
            *backoff = quote!(::core::option::Option::Some(#backoff #jitter));
        }
        fields
            .into_iter()
            .map(|(name, value)| (format_ident!("{name}"), value))
    }
}

fn mailbox(arg: &Arg, problems: &mut Problems) -> Option<TokenStream> {
    Some(arg.count(1, "mailbox = 1024", problems)?.to_token_stream())
}

fn idle_time(arg: &Arg, problems: &mut Problems) -> Option<TokenStream> {
    let idle = arg.duration(problems).map(duration_tokens)?;
    Some(quote!(::core::option::Option::Some(#idle)))
}

fn restart(arg: &Arg, problems: &mut Problems) -> Option<TokenStream> {
    let word = arg.word(&["permanent", "transient", "temporary"], problems)?;
    Some(match word.to_string().as_str() {
        "transient" => quote!(::quorate::lifecycle::Restart::Transient),
        "temporary" => quote!(::quorate::lifecycle::Restart::Temporary),
        _ => quote!(::quorate::lifecycle::Restart::Permanent),
    })
}

fn inline_calls(arg: &Arg, problems: &mut Problems) -> Option<TokenStream> {
    let word = arg.word(&["auto", "on", "off"], problems)?;
    Some(match word.to_string().as_str() {
        "on" => quote!(::quorate::sending::InlineCalls::On),
        "off" => quote!(::quorate::sending::InlineCalls::Off),
        _ => quote!(::quorate::sending::InlineCalls::Auto),
    })
}

fn shutdown(arg: &Arg, problems: &mut Problems) -> Option<TokenStream> {
    Some(
        match arg.duration_or_word(&["kill", "infinity"], problems)? {
            Ok(duration) => {
                let duration = duration_tokens(duration);
                quote!(::quorate::lifecycle::Shutdown::After(#duration))
            }
            Err(word) if word == "kill" => quote!(::quorate::lifecycle::Shutdown::Kill),
            Err(_) => quote!(::quorate::lifecycle::Shutdown::Infinity),
        },
    )
}

fn backoff(arg: &Arg, problems: &mut Problems) -> Option<TokenStream> {
    let (min, max) = arg.range(problems)?;
    let (min, max) = (duration_tokens(min), duration_tokens(max));
    Some(quote!(::quorate::lifecycle::Backoff::new(#min, #max)))
}

fn jitter(arg: &Arg, problems: &mut Problems) -> Option<TokenStream> {
    Some(arg.count(1, "jitter = 20", problems)?.to_token_stream())
}
