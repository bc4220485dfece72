//! Parses the arguments of the annotations: lists of `key` and `key = value`.
//!
//! An unknown key is an error that lists the known keys. A wrong value is an error with an example
//! of a right one. Checks that need more than one argument are left to the callers.

use std::time::Duration;

use proc_macro2::TokenStream;
use quote::{ToTokens, quote};
use syn::parse::{ParseStream, Parser};
use syn::punctuated::Punctuated;
use syn::{Expr, Lit, LitStr, Meta, Token, Type};

use crate::diag::Problems;

/// One argument: `key`, or `key = value`.
pub(crate) struct Arg {
    meta: Meta,
}

/// Splits the arguments of an annotation. Adds one error when they are not a list, and a warning
/// for each key that a later one replaces.
pub(crate) fn split(tokens: TokenStream, problems: &mut Problems) -> Vec<Arg> {
    let list = |input: ParseStream<'_>| input.parse_terminated(Arg::parse, Token![,]);
    let args = list.parse2(tokens).unwrap_or_else(|error| {
        problems.push(error);
        Punctuated::new()
    });
    for (index, arg) in args.iter().enumerate() {
        let key = arg.key();
        if args.iter().skip(index + 1).any(|later| later.key() == key) {
            let text = format!("`{key}` is given twice, and only the last one counts: remove one");
            problems.warn(arg.key_tokens(), &text);
        }
    }
    args.into_iter().collect()
}

/// Returns the string of `#[name("text")]` or `#[name = "text"]`.
pub(crate) fn bare_value(attribute: &syn::Attribute) -> Option<LitStr> {
    match &attribute.meta {
        Meta::NameValue(pair) => syn::parse2(pair.value.to_token_stream()).ok(),
        _ => attribute.parse_args().ok(),
    }
}

/// Reads the types of an attribute with one key that may be repeated: `#[autosaved(from = Old)]`.
pub(crate) fn types(
    attribute: &syn::Attribute,
    key: &str,
    example: &str,
    problems: &mut Problems,
) -> Vec<Type> {
    if matches!(attribute.meta, Meta::Path(_)) {
        return Vec::new();
    }
    let place = format!("`#[{}]`", attribute.path().to_token_stream());
    let mut types = Vec::new();
    let parsed = attribute.parse_nested_meta(|arg| {
        let ty = arg.value().and_then(syn::parse::ParseBuffer::parse);
        if !arg.path.is_ident(key) {
            let meta = Meta::Path(arg.path);
            Arg { meta }.unknown(&place, &[key], problems);
            return Ok(());
        }
        let text = format!("`{key}` is a type: write `{key} = {example}`");
        types.push(ty.map_err(|error| syn::Error::new(error.span(), text))?);
        Ok(())
    });
    if let Err(error) = parsed {
        problems.push(error);
    }
    types
}

/// Splits the arguments of an attribute within an annotated item, such as `#[tick(every = "1s")]`.
pub(crate) fn split_attribute(attribute: &syn::Attribute, problems: &mut Problems) -> Vec<Arg> {
    match &attribute.meta {
        Meta::Path(_) => Vec::new(),
        Meta::List(list) => split(list.tokens.clone(), problems),
        Meta::NameValue(value) => {
            problems.at(
                &value.value,
                "write the arguments in parentheses: `#[name(key = value)]`",
            );
            Vec::new()
        }
    }
}

impl Arg {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        if input.peek(Lit) {
            return Err(input.error("this value needs its key: write `key = value`"));
        }
        input.parse().map(|meta| Self { meta })
    }

    /// Returns the key as text. A path with several segments gives an empty string, which matches
    /// no known key.
    pub(crate) fn key(&self) -> String {
        self.meta
            .path()
            .get_ident()
            .map(ToString::to_string)
            .unwrap_or_default()
    }

    /// Returns the key's tokens, at which an error can be reported.
    pub(crate) fn key_tokens(&self) -> &syn::Path {
        self.meta.path()
    }

    /// Adds the error for an unknown key. `place` names the annotation that contains the key.
    pub(crate) fn unknown(&self, place: &str, known: &[&str], problems: &mut Problems) {
        let key = self
            .key_tokens()
            .to_token_stream()
            .to_string()
            .replace(' ', "");
        let list = known
            .iter()
            .map(|key| format!("`{key}`"))
            .collect::<Vec<_>>()
            .join(", ");
        let text = match nearest(&key, known) {
            Some(meant) => format!("unknown key `{key}`: write `{meant}`; {place} takes {list}"),
            None => format!("unknown key `{key}`: {place} takes {list}"),
        };
        problems.at(self.key_tokens(), text);
    }

    /// Returns whether the key is written without a value.
    pub(crate) fn is_flag(&self) -> bool {
        matches!(self.meta, Meta::Path(_))
    }

    /// Adds an error if the key has a value. Call this for keys that take none.
    pub(crate) fn flag(&self, problems: &mut Problems) {
        if !self.is_flag() {
            problems.at(
                &self.meta,
                format!("`{}` takes no value: write `{0}`", self.key()),
            );
        }
    }

    fn value(&self, example: &str, problems: &mut Problems) -> Option<&Expr> {
        if let Meta::NameValue(pair) = &self.meta {
            return Some(peel(&pair.value));
        }
        problems.at(
            &self.meta,
            format!("`{}` needs a value: write `{example}`", self.key()),
        );
        None
    }

    /// Reads a string.
    pub(crate) fn text(&self, example: &str, problems: &mut Problems) -> Option<LitStr> {
        let value = self.value(example, problems)?;
        if let Expr::Lit(literal) = value
            && let Lit::Str(text) = &literal.lit
        {
            return Some(text.clone());
        }
        problems.at(
            value,
            format!("`{}` is a string: write `{example}`", self.key()),
        );
        None
    }

    /// Reads the name of an item.
    pub(crate) fn name(&self, example: &str, problems: &mut Problems) -> Option<syn::Ident> {
        let value = self.value(example, problems)?;
        let name = syn::parse2(value.to_token_stream()).ok();
        if name.is_none() {
            let text = format!("`{}` is a plain name: write `{example}`", self.key());
            problems.at(value, text);
        }
        name
    }

    /// Reads one of `words`.
    pub(crate) fn word(&self, words: &[&str], problems: &mut Problems) -> Option<syn::Ident> {
        let example = format!("{} = {}", self.key(), words[0]);
        let value = self.value(&example, problems)?;
        if let Expr::Path(path) = value
            && let Some(ident) = path.path.get_ident()
            && words.iter().any(|word| ident == word)
        {
            return Some(ident.clone());
        }
        let list = words
            .iter()
            .map(|word| format!("`{word}`"))
            .collect::<Vec<_>>()
            .join(", ");
        problems.at(
            value,
            format!("`{}` is one of {list}, without quotes", self.key()),
        );
        None
    }

    /// Reads a count: a literal of at least `least`, or a constant expression, which the compiler
    /// checks.
    pub(crate) fn count(&self, least: u64, example: &str, problems: &mut Problems) -> Option<Expr> {
        let value = self.value(example, problems)?;
        if let Expr::Lit(literal) = value {
            let count = match &literal.lit {
                Lit::Int(number) => number.base10_parse::<u64>().ok(),
                _ => None,
            };
            match count {
                None => problems.at(
                    value,
                    format!("`{}` is a whole number: write `{example}`", self.key()),
                ),
                Some(count) if count < least => {
                    problems.at(value, format!("`{}` is at least {least}", self.key()));
                }
                Some(_) => return Some(value.clone()),
            }
            return None;
        }
        Some(value.clone())
    }

    /// Reads a duration above zero, such as `"500ms"`.
    pub(crate) fn duration(&self, problems: &mut Problems) -> Option<Duration> {
        let key = self.key();
        let text = self.text(&format!("{key} = \"5s\""), problems)?;
        let duration = duration(&text.value());
        if duration.is_none() {
            problems.at(
                &text,
                format!(
                    "`{key}` is a duration above zero: write `{key} = \"500ms\"`, \"5s\", \"2m\" or \"1h\""
                ),
            );
        }
        duration
    }

    /// Reads a duration as `Ok`, or one of `words` as `Err`.
    pub(crate) fn duration_or_word(
        &self,
        words: &[&str],
        problems: &mut Problems,
    ) -> Option<Result<Duration, syn::Ident>> {
        if let Meta::NameValue(pair) = &self.meta
            && matches!(peel(&pair.value), Expr::Path(_))
        {
            return self.word(words, problems).map(Err);
        }
        self.duration(problems).map(Ok)
    }

    /// Reads a range of durations, such as `"100ms..10s"`.
    pub(crate) fn range(&self, problems: &mut Problems) -> Option<(Duration, Duration)> {
        let key = self.key();
        let text = self.text(&format!("{key} = \"100ms..10s\""), problems)?;
        let value = text.value();
        let range = value
            .split_once("..")
            .and_then(|(from, to)| Some((duration(from.trim())?, duration(to.trim())?)));
        match range {
            None => problems.at(
                &text,
                format!(
                    "`{key}` is a range from the first to the longest wait: write `{key} = \"100ms..10s\"`"
                ),
            ),
            Some((from, to)) if from > to => problems.at(
                &text,
                format!(
                    "the range of `{key}` ends below its start: write the shorter wait first"
                ),
            ),
            Some(range) => return Some(range),
        }
        None
    }
}

/// Returns the constant expression for a duration.
pub(crate) fn duration_tokens(duration: Duration) -> TokenStream {
    let (seconds, nanos) = (duration.as_secs(), duration.subsec_nanos());
    quote!(::core::time::Duration::new(#seconds, #nanos))
}

/// Removes the invisible groups that `macro_rules!` puts around the literals that it substitutes.
fn peel(mut expr: &Expr) -> &Expr {
    while let Expr::Group(group) = expr {
        expr = &group.expr;
    }
    expr
}

/// Parses a whole number with the unit `us`, `ms`, `s`, `m` or `h`. Returns `None` for zero.
fn duration(text: &str) -> Option<Duration> {
    let digits = text.find(|c: char| !c.is_ascii_digit())?;
    let number: u64 = text[..digits].parse().ok().filter(|number| *number > 0)?;
    match text[digits..].trim_start() {
        "us" => Some(Duration::from_micros(number)),
        "ms" => Some(Duration::from_millis(number)),
        "s" => Some(Duration::from_secs(number)),
        "m" => number.checked_mul(60).map(Duration::from_secs),
        "h" => number.checked_mul(3600).map(Duration::from_secs),
        _ => None,
    }
}

/// Returns the known key that differs from `key` by at most two letters.
pub(crate) fn nearest<'a>(key: &str, known: &[&'a str]) -> Option<&'a str> {
    known
        .iter()
        .map(|candidate| (distance(key, candidate), *candidate))
        .filter(|(steps, _)| *steps <= 2)
        .min()
        .map(|(_, candidate)| candidate)
}

/// Returns the Levenshtein distance: the fewest letters to insert, remove or replace.
fn distance(a: &str, b: &str) -> usize {
    let b: Vec<char> = b.chars().collect();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.chars().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, y) in b.iter().enumerate() {
            let replaced = diagonal + usize::from(x != *y);
            diagonal = row[j + 1];
            row[j + 1] = replaced.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[b.len()]
}

#[cfg(test)]
mod tests {
    use super::{Duration, duration, nearest};

    #[test]
    fn durations_have_a_number_and_a_unit() {
        assert_eq!(duration("500ms"), Some(Duration::from_millis(500)));
        assert_eq!(duration("2m"), Some(Duration::from_mins(2)));
        for wrong in [
            "",
            "5",
            "s",
            "0s",
            "-1s",
            "1.5s",
            "5 days",
            "99999999999999999999s",
        ] {
            assert_eq!(duration(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn a_typing_error_finds_the_key_that_was_meant() {
        assert_eq!(nearest("retsart", &["restart", "mailbox"]), Some("restart"));
        assert_eq!(nearest("strategy", &["restart", "mailbox"]), None);
    }
}
