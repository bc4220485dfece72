//! Enums are messages, whatever the numbers and the names of their variants.

use quorate::prelude::*;

use super::stored_forms::round_trip;

const FIRST: isize = 7;

#[test]
fn the_tag_of_a_variant_is_the_lowest_byte_of_its_number() {
    #[message]
    #[derive(Debug, PartialEq)]
    #[rkyv(derive(Debug), compare(PartialEq))]
    enum Code {
        Failed = -1,
        Low = FIRST,
        #[cfg(false)]
        Absent,
        High,
        Missing = 404,
    }
    assert_eq!(
        round_trip(&Code::High),
        "enum{Failed=255{},Low=7{},High{},Missing=148{}}"
    );
    assert_eq!(Archive::of(&Code::Missing).as_bytes(), [148]);
    assert_eq!(*Archive::of(&Code::Low), Code::Low);
    assert_eq!((Code::Failed as i32, Code::Missing as i32), (-1, 404));
}

#[test]
fn numbers_with_equal_lowest_bytes_give_way_to_indices() {
    #[message]
    #[derive(Debug, PartialEq)]
    #[repr(u64)]
    enum Wide {
        Small = Self::BASE,
        Large(u8) = 1 << 63,
    }

    impl Wide {
        const BASE: u64 = 256;
    }
    assert_eq!(round_trip(&Wide::Small), "enum{Small{},Large{0:u8}}");
    assert_eq!(Archive::of(&Wide::Large(9)).as_bytes(), [1, 9]);
}

#[test]
fn types_can_have_the_names_that_the_derives_of_rkyv_use() {
    #[message]
    #[derive(Debug, PartialEq)]
    enum Tag {
        Urgent,
        Other(String),
    }

    #[message]
    #[derive(Debug, PartialEq)]
    enum Discriminant<Tag> {
        Archived(Tag),
    }

    #[message]
    #[derive(Debug, PartialEq)]
    enum Change<T> {
        Tagged(Vec<Tag>, Discriminant<T>),
    }
    assert!(matches!(*Archive::of(&Tag::Urgent), ArchivedTag::Urgent));
    round_trip(&Change::Tagged(
        vec![Tag::Other("x".into())],
        Discriminant::Archived(1_u64),
    ));
}

#[test]
fn a_number_that_depends_on_its_width_keeps_its_released_tag() {
    #[message]
    enum Mask {
        Low = !0 >> 1,
    }
    assert_eq!(Archive::of(&Mask::Low).as_bytes(), [127]);
}
