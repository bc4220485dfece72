//! The specification in `docs/internals/wire-format.md` has the numbers of this code.

use crate::message::fingerprint;
use crate::remote::protocol::session;
use crate::remote::wire::header::{ARCHIVE_BYTES_MAX, BODY_BYTES_MAX, Kind};

const SPECIFICATION: &str = include_str!("../../../../docs/internals/wire-format.md");

fn assert_row(row: &str) {
    let is_there = SPECIFICATION.lines().any(|line| line.starts_with(row));
    assert!(is_there, "the specification has no row `{row}`");
}

#[test]
fn the_specification_has_each_kind_with_the_bounds_of_its_body() {
    let kinds: Vec<Kind> = (0..=u8::MAX).filter_map(Kind::from_byte).collect();
    assert_eq!(kinds.len(), 14);
    for kind in kinds {
        let (number, min, max) = (kind as u8, kind.body_bytes_min(), kind.body_bytes_max());
        assert_row(&format!("| {number} | `{kind:?}` | {min} | {max} |"));
    }
}

#[test]
fn the_specification_has_each_code() {
    let mut module = "";
    let mut codes = 0;
    for line in include_str!("code.rs").lines() {
        if let Some(name) = line.strip_prefix("pub mod ") {
            module = name.trim_end_matches(" {");
        } else if let Some(code) = line.strip_prefix("    pub const ") {
            let (name, number) = code.split_once(": u32 = ").expect("a code is a `u32`");
            let number = number.trim_end_matches(';');
            assert_row(&format!("| {number} | `{module}::{name}` |"));
            codes += 1;
        }
    }
    assert!(codes > 30, "only {codes} codes were found");
}

#[test]
fn the_specification_has_the_fingerprint_and_the_limits() {
    assert!(SPECIFICATION.contains(&format!("`{:08x}`", fingerprint::format())));
    assert_eq!((BODY_BYTES_MAX, ARCHIVE_BYTES_MAX), (8 << 20, 8_388_544));
    assert_eq!(session::CALLS_MAX, 65_536);
    assert_eq!(session::MONITORS_MAX, 65_536);
    assert_eq!(session::LOOKUPS_MAX, 1024);
}
