//! Live code knows one format and one release. All that knows of others lies in a folder `upgrade`.

use crate::sources::{Rule, Source, allows, keeps};

fn is_live(source: &Source) -> bool {
    source.is_published_code() && !source.path.contains("/upgrade/")
}

#[test]
fn only_an_upgrade_compares_formats_or_releases() {
    let rule: Rule = |source| {
        // These files are the mechanism by which a region changes to the next format.
        let mechanism = ["regions/protocol/src/format", "regions/src/replica/formats"];
        let is_bound = is_live(source) && !mechanism.iter().any(|it| source.is_in(it));
        let comparisons = [" < ", " <= ", " > ", " >= ", " == ", " != ", "matches!("];
        let formats = ["FormatVersion::", "format_version()", "format::version("];
        source.lines_with(|line| {
            let has = |words: &[&str]| words.iter().any(|it| line.contains(it));
            is_bound && ((has(&formats) && has(&comparisons)) || line.contains("\"0.1."))
        })
    };
    let (live, old) = ("regions/src/x.rs", "regions/src/replica/upgrade/x.rs");
    let comparison = "if version < FormatVersion::PAGES {";
    keeps(
        rule,
        &[
            (live, comparison),
            (live, "replica.format_version() >= needed"),
            ("framework/src/x.rs", "matches!(release, \"0.1.0\")"),
        ],
    );
    allows(
        rule,
        &[
            (old, comparison),
            (live, "format::encode(FormatVersion::PAGES, value)"),
        ],
    );
}

#[test]
fn no_item_is_kept_for_old_programs() {
    let rule: Rule = |source| {
        // A macro can warn its user only through this attribute.
        let is_bound = source.is_published_code() && !source.is_in("macros/src/diag");
        source.lines_with(|line| is_bound && line.contains("#[deprecated"))
    };
    keeps(rule, &[("framework/src/x.rs", "#[deprecated = \"use B\"]")]);
}

#[test]
fn no_decision_depends_on_the_words_of_an_error() {
    let rule: Rule = |source| {
        let texts = ["why", "reason", "detail", "error.to_string()"];
        let tests = [".starts_with(", ".ends_with(", ".contains(\"", " == \""];
        let compares =
            |line: &str, text| tests.iter().any(|it| line.contains(&[text, *it].concat()));
        source.lines_with(|line| is_live(source) && texts.iter().any(|it| compares(line, it)))
    };
    keeps(
        rule,
        &[
            (
                "regions/src/x.rs",
                "if why.starts_with(LAST_WRITE_FAILED) {",
            ),
            ("framework/src/x.rs", "reason.contains(\"a secret\")"),
        ],
    );
}
