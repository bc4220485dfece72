//! The macro knows each method of the context that begins a change. It needs them to tell a `&self`
//! method that stages a change from a read.

use crate::sources::{Rule, allows, keeps, read};

#[test]
fn the_macro_lists_each_method_that_begins_a_change() {
    let rule: Rule = |source| {
        if !source.is_in("framework/src/durable") {
            return Vec::new();
        }
        let listed = read("macros/src/actor/staging.rs");
        let mut method = "";
        let mut unlisted = Vec::new();
        for (number, line) in source.code() {
            if let Some((_, rest)) = line.split_once("fn ") {
                let is_public = line.trim_start().starts_with("pub fn ");
                let name = rest.split(['<', '(']).next();
                method = name.filter(|_| is_public).unwrap_or_default();
            }
            // A checkpoint saves the field, which only a `&mut self` method changes.
            let is_change = !method.is_empty() && !method.starts_with("save");
            if is_change && line.contains("-> Saving<") && !listed.contains(&format!("{method:?}"))
            {
                unlisted.push(number);
            }
        }
        unlisted
    };
    let file = "framework/src/durable/x.rs";
    keeps(
        rule,
        &[(file, "pub fn erase<K>(\n&mut self,\n) -> Saving<'_, A> {")],
    );
    allows(rule, &[(file, "pub fn put(&mut self) -> Saving<'_, A> {")]);
}
