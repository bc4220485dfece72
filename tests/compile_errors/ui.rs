//! Compile errors of the annotations: one error for each mistake, at the user's token, with the
//! remedy.
//!
//! A second annotated `impl` is an exception: rustc finds it and reports more than one error.
//!
//! Each file in `ui` is a case of one rule. To write the expected errors anew, run
//! `TRYBUILD=overwrite cargo test -p compile_errors --test ui`.
//!
//! This is a package of its own because trybuild compiles the dependencies of its package again.

#[test]
fn each_wrong_annotation_has_the_expected_error() {
    trybuild::TestCases::new().compile_fail("ui/*.rs");
}
