//! Finds the name that an operator has typed. Pure code.

use std::collections::BTreeSet;

use crate::config::nearest;
use crate::id::short;

use super::node::{AdminReply, NOT_FOUND};

/// Returns the full name, such as `global/billing`, for a name with or without its scope.
pub(super) fn find(known: &BTreeSet<String>, name: &str) -> AdminReply {
    if let Some(found) = known.iter().find(|it| *it == name || short(it) == name) {
        return Ok(found.clone());
    }
    let why = match nearest(short(name), known.iter().map(|it| short(it))) {
        Some(meant) => format!("no such name: {name:?}; did you mean {meant:?}?"),
        None => format!("no such name: {name:?}"),
    };
    Err((NOT_FOUND, why))
}

/// Returns the more helpful of two nodes' refusals of a name: a suggestion makes one longer.
pub(crate) fn more_helpful(one: String, other: String) -> String {
    std::cmp::max_by_key(one, other, String::len)
}
