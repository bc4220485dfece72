//! Handshake between two nodes: the greeting's bytes, and the reason of each refusal at both ends.

use proptest::prelude::*;
use quorate::remote::handshake::{self, Hello, HelloError};
use tests::frames::hex;

fn hello(cluster: &str, node: &str) -> Hello {
    Hello::new(cluster, "control", node, 42)
}

#[test]
fn two_nodes_of_one_cluster_agree_on_a_version() {
    let (ours, theirs) = (hello("shop", "a"), hello("shop", "b"));
    assert_eq!(Hello::from_bytes(&theirs.to_bytes()), Ok(theirs.clone()));
    let version = handshake::judge(&ours, &theirs).expect("they are compatible");
    assert_eq!(version, handshake::VERSION_MAX);
    let (node, agreed) = handshake::judge_ack(&theirs, &handshake::ack(&ours, version))
        .expect("they are compatible");
    assert_eq!(
        (node.node, node.incarnation, agreed),
        ("a".to_owned(), 42, version)
    );
}

/// Any other code would make a node take the other for a stranger, which formation does not count.
#[test]
fn w40_only_the_previous_release_is_accepted_and_older_ones_are_refused_with_code_2() {
    let ours = hello("shop", "a");
    let judge = |features: u8| {
        let mut body = Hello {
            version_min: 2,
            version_max: 2,
            ..hello("shop", "b")
        }
        .to_bytes();
        body[20] = features;
        handshake::judge(&ours, &Hello::from_bytes(&body).unwrap())
    };
    assert_eq!(judge(0b1111), Ok(2));
    assert_eq!(handshake::ack(&ours, 2)[20], 0b1111);
    for features in 0..0b1111 {
        let refusal = handshake::refusal(&ours, &judge(features).unwrap_err());
        assert_eq!(refusal[8..12], 2_u32.to_le_bytes());
    }
}

#[test]
fn each_refusal_reaches_the_other_end_with_its_reason() {
    let ours = hello("shop", "a");
    let cases = [
        (
            Hello {
                version_min: 0,
                version_max: 0,
                ..hello("shop", "b")
            },
            "stop all nodes",
        ),
        (hello("bank", "b"), "cluster `bank`"),
        (
            Hello {
                format: 1,
                ..hello("shop", "b")
            },
            "build both alike",
        ),
        (hello("shop", "a"), "is this node itself"),
    ];
    for (theirs, text) in cases {
        let error = handshake::judge(&ours, &theirs).expect_err("they are incompatible");
        let seen_there = handshake::read_refusal(&theirs, &handshake::refusal(&ours, &error));
        assert_eq!(
            std::mem::discriminant(&error),
            std::mem::discriminant(&seen_there),
            "{error:?}"
        );
        assert!(
            error.to_string().contains(text) || seen_there.to_string().contains(text),
            "{error}"
        );
        assert!(
            handshake::judge_ack(&theirs, &handshake::ack(&ours, 1)).is_err(),
            "{error}"
        );
    }
    let full = HelloError::Full { node: "a".into() };
    assert_eq!(
        handshake::read_refusal(&hello("shop", "b"), &handshake::refusal(&ours, &full)),
        full
    );
    let none = HelloError::NoSuchSystem {
        system: "control".into(),
    };
    assert_eq!(
        handshake::read_refusal(&hello("shop", "b"), &handshake::refusal(&ours, &none)),
        none
    );
}

#[test]
fn a_restarted_process_with_the_same_name_is_another_node() {
    let (ours, theirs) = (
        hello("shop", "a"),
        Hello {
            incarnation: 43,
            ..hello("shop", "a")
        },
    );
    assert!(handshake::judge(&ours, &theirs).is_ok());
}

proptest! {
    #[test]
    fn an_arbitrary_greeting_causes_no_panic(bytes in prop::collection::vec(any::<u8>(), 0..200), keep in 0_usize..60) {
        let mut greeting = hello("shop", "a").to_bytes();
        greeting.truncate(keep);
        greeting.extend_from_slice(&bytes);
        let _ = Hello::from_bytes(&greeting);
        let _ = handshake::read_refusal(&hello("shop", "b"), &greeting);
    }
}

#[test]
fn the_bytes_of_the_greeting_are_fixed() {
    assert_eq!(
        hex(&hello("shop", "a").to_bytes()),
        include_str!("../../golden/hello.txt").trim()
    );
}
