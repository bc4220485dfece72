//! Reads a field that holds any JSON, and refuses a text that `serde_json` would change in silence.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::tokens::{Token, length_of_first};
use super::{JsonError, QUOTED_CHARS_MAX};
use crate::message::codec::json::NESTING_MAX;

/// The most significant digits that a language needs to print an `f64`.
const FLOAT_DIGITS_MAX: usize = 17;

/// Returns the JSON without white space. `is_value` says that the field is a `serde_json::Value`,
/// whose numbers have 64 bits.
pub(super) fn compact(json: Token<'_>, is_value: bool) -> Result<String, JsonError> {
    let (mut rest, mut compact) = (json.text(), String::with_capacity(json.text().len()));
    // The keys so far of each object or array that is open.
    let mut keys: Vec<BTreeSet<Cow<'_, str>>> = Vec::new();
    while let Some(first) = rest.bytes().next() {
        let (part, after) = rest.split_at(length_of_first(rest));
        rest = after.trim_ascii_start();
        compact.push_str(part);
        match first {
            b'{' | b'[' if keys.len() == NESTING_MAX => {
                let why = format!("is nested more than {NESTING_MAX} levels deep");
                return Err(JsonError::new(why));
            }
            b'{' | b'[' => keys.push(BTreeSet::new()),
            b'}' | b']' => drop(keys.pop()),
            b'"' => {
                let text = string(part)?;
                let known = keys.last_mut().filter(|_| rest.starts_with(':'));
                if known.is_some_and(|it| !it.insert(text)) {
                    let why = format!("has the key {part:.QUOTED_CHARS_MAX$} twice in one object");
                    return Err(JsonError::new(why));
                }
            }
            b'-' | b'0'..=b'9' if is_value && !fits_64_bits(part) => {
                return Err(JsonError::new(format!(
                    "has the number {part:.QUOTED_CHARS_MAX$}, which would be rounded; send it in a string"
                )));
            }
            _ => {}
        }
    }
    Ok(compact)
}

/// Refuses the strings that `serde_json` reserves. After a key with this prefix, `serde_json` may
/// parse a string as further JSON, which would bypass the check of the nesting.
fn string(quoted: &str) -> Result<Cow<'_, str>, JsonError> {
    let why = "has a string that is no Unicode, or begins with `$serde_json::private::`";
    let text = Token::new(quoted).string();
    (text.filter(|it| !it.starts_with("$serde_json::private::"))).ok_or_else(|| JsonError::new(why))
}

fn fits_64_bits(number: &str) -> bool {
    let mantissa = number.split(['e', 'E']).next().unwrap_or(number);
    let significant = mantissa.trim_matches(['-', '0', '.']);
    let digits = significant.bytes().filter(u8::is_ascii_digit).count();
    let is_float = |it: f64| digits <= FLOAT_DIGITS_MAX && it.is_finite() && it != 0.0;
    digits == 0
        || number.parse::<u64>().is_ok()
        || number.parse::<i64>().is_ok()
        || number.parse().is_ok_and(is_float)
}
