//! The schema check names each change that breaks something, and keeps its file.

use quorate::durable::MemoryStore;
use quorate::prelude::*;
use quorate::testing::{SchemaCheck, SchemaReport};

use super::stored::Rewritten;
use super::{counted, marked, new, old, swapped};

fn check<A: Actor>(file: &str) -> SchemaReport {
    SchemaCheck::new().actor::<A>().compare(file)
}

fn change<Old: Actor, New: Actor>() -> SchemaReport {
    check::<New>(&check::<Old>("").updated)
}

#[track_caller]
fn assert_has(lines: &[String], parts: &[&str]) {
    let has_all = |line: &String| parts.iter().all(|it| line.contains(it));
    assert!(
        lines.iter().any(has_all),
        "no line has {parts:?}: {lines:#?}"
    );
}

#[test]
fn an_unchanged_program_has_no_findings() {
    assert_eq!(change::<new::Desk, new::Desk>().to_string(), "");
}

#[test]
fn new_optional_parts_pass_with_notes_about_the_way_back() {
    let report = change::<old::Desk, new::Desk>();
    assert_eq!(report.errors, [""; 0]);
    assert_has(&report.missing, &["state shop::Desk"]);
    assert_has(&report.notes, &["state shop::Desk", "`.coupon`", "refuse"]);
    assert_has(&report.notes, &["state shop::Desk", "`.visits`", "dropped"]);
    assert_has(
        &report.notes,
        &["Desk.orders", "`reply.status::Refunded`", "refuse"],
    );
    assert_has(&report.notes, &["Desk.transfer", "`.note`", "refuse"]);
    assert_eq!(check::<new::Desk>(&report.updated).missing, [""; 0]);
}

#[test]
fn each_breaking_change_is_named_with_its_line_and_its_remedy() {
    let errors = change::<old::Desk, counted::Desk>().errors;
    assert_has(
        &errors,
        &[
            "state shop::Desk, line 3",
            "`.visits`",
            "`Option`",
            "add `from = OldState` to the attribute",
        ],
    );
    let errors = change::<new::Desk, old::Desk>().errors;
    assert_has(&errors, &["state", "`.coupon`", "#[ignorable]"]);
    assert_has(
        &errors,
        &[
            "Desk.take,",
            "`.order.status::Refunded`",
            "keep the variant",
        ],
    );
    let errors = change::<old::Desk, swapped::Desk>().errors;
    assert_has(&errors, &["state", "`Open` has another number"]);
    assert_has(&errors, &["Desk.transfer", "`.from` has another position"]);
    let errors = check::<old::Desk>("state shop::Desk vec<{item:u8,status:bool}>").errors;
    assert_has(&errors, &["`.item`", "`u8`", "`string`"]);
    assert_has(&errors, &["`.status`", "`bool`"]);
}

#[test]
fn a_from_has_no_way_back_and_does_not_excuse_a_lost_method() {
    let report = change::<old::Desk, Rewritten>();
    assert_has(&report.notes, &["state", "no way back"]);
    assert_has(&report.errors, &["Desk.take,", "no longer has it"]);
    assert!(
        report.errors.iter().all(|it| it.starts_with("method")),
        "{report}"
    );
}

#[test]
fn an_update_keeps_comments_and_line_endings_and_marks_older_lines() {
    let file =
        format!("\u{feff}# ours\n\n{}", check::<counted::Desk>("").updated).replace('\n', "\r\n");
    assert_eq!(
        check::<marked::Desk>(&file).updated,
        file.replace("visits:", "visits?:")
    );
}

#[test]
fn a_merge_conflict_is_reported_at_its_line() {
    assert_has(
        &check::<old::Desk>("# ours\n<<<<<<< HEAD\n").errors,
        &["line 2", "both sides"],
    );
}

#[test]
#[should_panic(expected = "delete its line")]
fn a_run_fails_for_a_breaking_change() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, check::<old::Desk>("").updated).unwrap();
    SchemaCheck::new().actor::<counted::Desk>().run(&file);
}

#[message]
struct Euros(u32);

#[message]
#[derive(Default)]
struct Cents(u32);

impl From<Euros> for Cents {
    fn from(euros: Euros) -> Self {
        Self(100 * euros.0)
    }
}

#[actor]
struct Till(#[autosaved(from = Euros)] Cents);

#[actor]
impl Till {}

#[test]
fn a_from_that_has_the_present_structure_is_an_error() {
    assert_has(
        &check::<Till>("").errors,
        &["never runs", "rename the field"],
    );
}

#[tokio::test]
async fn an_actor_does_not_start_with_a_from_that_never_runs() {
    let spec = Till::spec().store(MemoryStore::default());
    let refusal = System::new("shop").spawn(spec).await.unwrap_err();
    assert!(refusal.to_string().contains("never runs"), "{refusal}");
}
