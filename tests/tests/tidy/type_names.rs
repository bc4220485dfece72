//! A type name that leaves its file stands for one thing in its crate.

use std::collections::{BTreeMap, BTreeSet};

use crate::sources::{Source, sources};

/// The crates that keep the rule.
const CRATES: &[&str] = &["framework/src", "regions/protocol/src", "regions/src"];

/// Returns the types that a file defines for other files.
fn exported_types(source: &Source) -> impl Iterator<Item = &str> {
    source.text.lines().filter_map(|line| {
        let mut words = line.strip_prefix("pub")?.split(' ').skip(1);
        let is_type = matches!(words.next()?, "struct" | "enum" | "trait" | "type");
        let name = words.next().filter(|_| is_type)?;
        name.split(|c: char| !c.is_alphanumeric()).next()
    })
}

#[test]
fn no_two_files_export_types_of_one_name() {
    let sample = "pub struct A(u8);\npub(super) enum B<T> {}\nstruct C;\npub fn d() {}";
    assert!(exported_types(&Source::new("x.rs", sample)).eq(["A", "B"]));

    let sources = sources();
    for package in CRATES {
        let mut files = BTreeMap::<_, BTreeSet<_>>::new();
        let is_own = |source: &&Source| source.is_in(package) && source.is_published_code();
        for source in sources.iter().filter(is_own) {
            for name in exported_types(source) {
                files.entry(name).or_default().insert(&source.path);
            }
        }
        files.retain(|_, files| files.len() > 1);
        assert!(files.is_empty(), "rename all but one: {files:#?}");
    }
}
