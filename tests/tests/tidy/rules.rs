//! The rules that code and tests cite by number exist on their page.

use crate::sources::{Source, read, sources};

/// The letter of the citations, the places that cite, and the page that must list each rule, as
/// `**R1.` or `**R1**`.
const PAGES: [(char, &[&str], &str); 16] = [
    ('P', &["regions/src"], "docs/internals/databases.md"),
    ('J', &["regions/src"], "docs/internals/databases.md"),
    (
        'Z',
        &[
            "framework/src/actor/request",
            "framework/src/remote",
            "regions/src",
        ],
        "docs/internals/access.md",
    ),
    (
        'X',
        &["framework/src/storage", "regions/src"],
        "docs/internals/indexes.md",
    ),
    (
        'F',
        &["framework/src/durable", "framework/src/storage"],
        "docs/internals/effects.md",
    ),
    ('S', &["framework/src"], "docs/internals/streams.md"),
    (
        'B',
        &["framework/src", "regions/src", "tests/tests"],
        "docs/internals/backup.md",
    ),
    (
        'H',
        &["framework/src", "regions/src", "tests/tests"],
        "docs/internals/archive.md",
    ),
    (
        'D',
        &[
            "framework/src/actor",
            "framework/src/durable",
            "framework/src/storage",
            "regions/src",
            "tests/tests",
        ],
        "docs/internals/durable-sends.md",
    ),
    (
        'T',
        &[
            "framework/src/actor",
            "framework/src/durable",
            "framework/src/storage",
            "regions/src",
            "tests/tests",
        ],
        "docs/internals/tables.md",
    ),
    (
        'E',
        &[
            "framework/src/actor",
            "framework/src/durable",
            "framework/src/storage",
            "framework/src/message/schema",
            "framework/src/testing",
        ],
        "docs/reference/schemas.md",
    ),
    (
        'G',
        &["framework/src", "tests/tests"],
        "docs/internals/turns.md",
    ),
    (
        'K',
        &["regions", "tests/tests"],
        "docs/internals/record-protocol.md",
    ),
    (
        'R',
        &["framework/src", "tests/src", "tests/tests"],
        "docs/internals/supervision-rules.md",
    ),
    (
        'W',
        &["framework/src", "tests/src", "tests/tests"],
        "docs/internals/wire-format.md",
    ),
    (
        'L',
        &["regions", "tests/tests"],
        "docs/internals/lease-protocol.md",
    ),
];

/// Returns the numbers that follow `letter` in the words of a text: `R13` in prose, and `r13` as a
/// part of a function's name.
fn cited(letter: char, text: &str) -> Vec<u32> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric());
    let number = |word: &str| {
        let digits = word
            .strip_prefix(letter)
            .or_else(|| word.strip_prefix(letter.to_ascii_lowercase()))?;
        // A leading zero belongs to an error code of the compiler.
        digits.parse().ok().filter(|_| !digits.starts_with('0'))
    };
    words.filter_map(number).collect()
}

/// Returns the citations of a source, taken from its comments and the names of its functions.
fn citations(letter: char, source: &Source) -> Vec<(usize, u32)> {
    let lines = source.text.lines().zip(1..);
    let citing = lines.flat_map(|(line, number)| {
        let comment = line.find("//").map_or("", |at| &line[at..]);
        let name = line.split_once("fn ").map_or("", |(_, rest)| rest);
        let name = name.split('(').next().unwrap_or("");
        let found = [cited(letter, comment), cited(letter, name)].concat();
        found.into_iter().map(move |rule| (number, rule))
    });
    citing.collect()
}

#[test]
fn cited_rules_exist() {
    assert_eq!(
        cited('R', "see R13, and `r8_a_name_r40`; not R2D2 or R0080"),
        [13, 8, 40]
    );
    let source = Source::new("x.rs", "fn r1_a() {}\n/// R2.\nlet r3 = 0;");
    assert_eq!(citations('R', &source), [(1, 1), (2, 2)]);

    let (sources, mut missing) = (sources(), Vec::new());
    for (letter, places, page) in PAGES {
        let (rules, mut count) = (read(page), 0);
        let is_here = |source: &&Source| places.iter().any(|place| source.is_in(place));
        for source in sources.iter().filter(is_here) {
            for (line, rule) in citations(letter, source) {
                count += 1;
                let is_listed = ['.', '*']
                    .iter()
                    .any(|end| rules.contains(&format!("**{letter}{rule}{end}")));
                if !is_listed {
                    missing.push(format!(
                        "{}:{line}: {letter}{rule} is not on {page}",
                        source.path
                    ));
                }
            }
        }
        assert!(count > 5, "only {count} citations of {page} were found");
    }
    assert!(missing.is_empty(), "{missing:#?}");
}
