//! Prints the public items of a crate, given the path of its rustdoc JSON.
//!
//! The crate `public-api` finds and renders the items. This program shortens its list for review:
//! types lose their modules, which may be private, and the members of a type appear only once.
//! Items with `#[doc(hidden)]` are left out.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fs;

use public_api::tokens::Token;
use public_api::{Builder, PublicItem};
use serde_json::{Map, Value, json};

/// The crates whose types appear without the name of their crate.
const IMPLIED_CRATES: [&str; 6] = [
    "alloc",
    "core",
    "std",
    "quorate",
    "quorate_protocol",
    "quorate_regions",
];

/// The traits of the standard library that a program for stable Rust cannot name.
const UNSTABLE_TRAITS: [&str; 3] = ["Freeze", "StructuralPartialEq", "UnsafeUnpin"];

/// The fields, variants, impls and methods of each item, by the id of that item.
type Members<'a> = BTreeMap<u32, Vec<&'a PublicItem>>;

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::args().nth(1).ok_or("usage: lister FILE.json")?;
    let mut docs: Value = serde_json::from_slice(&fs::read(&path)?)?;
    let index = docs["index"].as_object_mut().ok_or("no rustdoc JSON")?;
    remove_hidden(index);
    let visible = format!("{path}.visible");
    fs::write(&visible, docs.to_string())?;

    let builder = Builder::from_rustdoc_json(visible).omit_blanket_impls(true);
    let api = builder.build()?;
    let public: BTreeSet<_> = api.items().map(|item| u64::from(item.id().0)).collect();
    let modules = api.items().filter(|item| is_kind(item, "mod"));
    let modules: BTreeSet<_> = modules.map(|item| item.id().0).collect();

    let (mut items, mut members) = (Vec::new(), Members::new());
    for item in api.items() {
        if is_internal_impl(item, &docs, &public) {
            continue;
        }
        match item.parent_id().filter(|id| !modules.contains(&id.0)) {
            Some(parent) => members.entry(parent.0).or_default().push(item),
            None => items.push(item),
        }
    }

    // An item with several paths has its members under the first, which is never in a prelude.
    items.sort_by_cached_key(|item| {
        let path = own_path(item);
        let module = path.rsplit_once("::").unwrap_or_default().0.to_owned();
        (module.ends_with("::prelude"), module, path)
    });
    let mut printed = BTreeSet::new();
    for item in items {
        println!("{}", render(item, true));
        if printed.insert(item.id().0) {
            print!("{}", render_members(item, &members, 1));
        }
    }
    Ok(())
}

/// Removes the items with `#[doc(hidden)]`, and the definitions of hidden associated types.
fn remove_hidden(index: &mut Map<String, Value>) {
    let attribute = json!({ "other": "#[doc(hidden)]" });
    let is_hidden = |item: &Value| {
        let attributes = item["attrs"].as_array();
        attributes.is_some_and(|all| all.contains(&attribute))
    };
    let is_type = |item: &Value| item["inner"]["assoc_type"].is_object();
    let types = index.values().filter(|it| is_hidden(it) && is_type(it));
    let types: Vec<_> = types.map(|it| it["name"].clone()).collect();
    index.retain(|_, it| !(is_hidden(it) || is_type(it) && types.contains(&it["name"])));
}

/// Returns whether an item is an impl whose trait or type belongs to the crate, but is not public.
fn is_internal_impl(item: &PublicItem, docs: &Value, public: &BTreeSet<u64>) -> bool {
    let block = &docs["index"][item.id().0.to_string()]["inner"]["impl"];
    let paths = [&block["trait"], &block["for"]["resolved_path"]];
    let mut ids = paths.into_iter().filter_map(|path| path["id"].as_u64());
    ids.any(|id| docs["paths"][id.to_string()]["crate_id"] == 0 && !public.contains(&id))
}

/// Returns the members of an item as indented lines, sorted so that moving code changes nothing.
fn render_members(item: &PublicItem, members: &Members, depth: usize) -> String {
    let mut lines = BTreeMap::<String, BTreeSet<String>>::new();
    let mut traits = BTreeMap::<(String, String), BTreeSet<String>>::new();
    for member in members.get(&item.id().0).into_iter().flatten() {
        // The trait already determines the signatures of its methods and constants.
        let is_determined = is_kind(member, "fn") || is_kind(member, "const");
        if is_determined && split_trait_impl(&render(item, false)).is_some() {
            continue;
        }
        let line = render(member, false);
        let inner = render_members(member, members, depth + 1);
        match split_trait_impl(&line) {
            Some((_, name, _)) if UNSTABLE_TRAITS.contains(&name.trim_start_matches('!')) => {}
            // `Message` implies these impls, whose bounds name the types of private fields.
            Some((_, name, _)) if name.starts_with("rkyv::") => {}
            Some((head, name, target)) if inner.is_empty() && !name.contains('<') => {
                let names = traits.entry((head.into(), target.into())).or_default();
                names.insert(name.into());
            }
            _ => {
                let inner = inner.split_inclusive('\n').map(String::from);
                lines.entry(line).or_default().extend(inner);
            }
        }
    }
    for ((head, target), names) in traits {
        let names = Vec::from_iter(names).join(" + ");
        lines.insert(format!("{head} {names} for {target}"), BTreeSet::new());
    }
    let indent = "    ".repeat(depth);
    let block = |(line, inner)| format!("{indent}{line}\n{}", String::from_iter(inner));
    lines.into_iter().map(block).collect()
}

/// Splits `impl<T> Trait for Type` into `impl<T>`, `Trait` and `Type`.
fn split_trait_impl(line: &str) -> Option<(&str, &str, &str)> {
    let (left, target) = line.split_once(" for ")?;
    let is_outside_of_brackets = |at: &usize| {
        let head = left[..*at].replace("->", "");
        head.matches('<').count() == head.matches('>').count()
    };
    let mut spaces = left.match_indices(' ').map(|(at, _)| at);
    let at = spaces.find(is_outside_of_brackets)?;
    Some((&left[..at], &left[at + 1..], target))
}

/// Renders an item without the modules of its paths, optionally except for its own path.
fn render(item: &PublicItem, mut keeps_own_path: bool) -> String {
    let mut line = String::new();
    let mut tokens = item.tokens().peekable();
    let mut is_first_segment = true;
    while let Some(token) = tokens.next() {
        if let Token::Identifier(name) = token
            && tokens.next_if(|next| next.text() == "::").is_some()
        {
            let is_implied = IMPLIED_CRATES.contains(&name.as_str());
            if keeps_own_path || (is_first_segment && !is_implied) {
                line.extend([name, "::"]);
            }
            is_first_segment = false;
        } else {
            keeps_own_path &= is_first_segment;
            is_first_segment = true;
            line.push_str(token.text());
        }
    }
    line
}

/// Returns the public path of an item of a module, such as `quorate::testing::run`.
fn own_path(item: &PublicItem) -> String {
    use Token::{Function, Identifier, Type};
    let is_path = |token: &&Token| {
        matches!(token, Function(_) | Identifier(_) | Type(_)) || token.text() == "::"
    };
    let tokens = item.tokens().skip_while(|token| !is_path(token));
    tokens.take_while(is_path).map(Token::text).collect()
}

/// Returns whether an item is declared with this keyword.
fn is_kind(item: &PublicItem, keyword: &str) -> bool {
    let kind = item.tokens().find(|token| matches!(token, Token::Kind(_)));
    kind.is_some_and(|token| token.text() == keyword)
}
