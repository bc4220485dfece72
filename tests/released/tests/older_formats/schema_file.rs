//! Reads a schema file of 0.1.2, which lacks the kinds of lines that later releases write.

use crate::stored::schema_file::check;

const FILE: &str = include_str!("../../data/schema_file/quorate.schema");

#[test]
fn the_file_passes_the_check_and_an_update_keeps_its_lines() {
    let report = check().compare(FILE);
    assert!(report.errors.is_empty(), "{report}");
    // The replies of these methods have a `SaveError`, which has gained variants.
    let methods = ["post", "receive", "strike"].map(|it| format!("method released::Ledger.{it}"));
    assert_eq!(report.missing, methods, "{report}");
    assert!(FILE.lines().all(|it| report.updated.contains(it)));
    assert!(report.updated.contains("\nname "), "{}", report.updated);
}

#[test]
fn the_file_still_finds_a_state_that_has_changed() {
    let other = FILE.replace("{posted:u64,", "{posted:string,");
    assert_eq!(check().compare(&other).errors.len(), 1);
}
