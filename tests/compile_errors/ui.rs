//! Compile errors of the annotations: one error for each mistake, at the user's token, with the
//! remedy.
//!
//! Some mistakes, such as a second annotated `impl`, are found by rustc, which reports more than
//! one error. The first of them has the remedy.
//!
//! Each file in `ui` is a case of one rule. To write the expected errors anew, run
//! `TRYBUILD=overwrite cargo test -p compile_errors --test ui`.
//!
//! This is a package of its own because trybuild compiles the dependencies of its package again.

#[test]
fn each_wrong_annotation_has_the_expected_error() {
    trybuild::TestCases::new().compile_fail("ui/*.rs");
}
