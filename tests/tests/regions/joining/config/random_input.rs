//! Random and damaged files and variables, none of which may cause a panic.

use std::collections::BTreeMap;

use proptest::prelude::*;
use quorate_regions::Config;

use super::GOOD;

/// Generates fragments of the valid file, so that random texts resemble a configuration.
fn token() -> impl Strategy<Value = String> {
    let words = GOOD
        .split_inclusive([' ', '\n'])
        .map(str::to_owned)
        .collect::<Vec<_>>();
    prop_oneof![8 => prop::sample::select(words), 1 => "\\PC{0,6}", 1 => "[\\[\\]{}=,.\"'\n0-9-]{1,4}"]
}

proptest! {
    #[test]
    fn no_text_makes_it_panic(text in "(?s).{0,400}") {
        let _ = Config::parse(&text, "regions.toml").map_err(|error| error.to_string());
    }

    #[test]
    fn no_text_that_looks_like_a_configuration_makes_it_panic(tokens in prop::collection::vec(token(), 0..120)) {
        let _ = Config::parse(&tokens.concat(), "regions.toml").map_err(|error| error.to_string());
    }

    #[test]
    fn a_damaged_file_gives_problems_or_a_configuration(at in 0..GOOD.len(), cut in 0..40_usize, put in "\\PC{0,8}") {
        prop_assume!(GOOD.is_char_boundary(at));
        let end = (at + cut).min(GOOD.len());
        let text = format!("{}{put}{}", &GOOD[..at], &GOOD[end..]);
        if let Err(error) = Config::parse(&text, "regions.toml") {
            prop_assert!(!error.problems().is_empty());
        }
    }

    #[test]
    fn no_variable_makes_it_panic(vars in prop::collection::btree_map("QUORATE_[A-Z_]{0,40}", "\\PC{0,20}", 0..5)) {
        let vars: BTreeMap<String, String> = vars;
        let _ = Config::load_with_env("/dev/null", vars.into_iter()).map_err(|error| error.to_string());
    }
}
