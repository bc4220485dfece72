//! The part of the handshake that only 0.1.4 needs. The next release deletes this folder, and
//! writes 0 in place of the features.
//!
//! All releases up to 0.1.4 call their protocol version 2. They tell by four bits which of its
//! parts they know: refs with names, series, credit, and runs of stream items.

/// The four bits.
const ALL_FEATURES: u32 = 0b1111;

/// Returns the features for a body with this code. A refusal has none.
pub(super) fn features(code: u32) -> u32 {
    if code == 0 { ALL_FEATURES } else { 0 }
}

/// Returns the oldest and the newest version that the sender of a body really speaks.
///
/// An end that lacks a feature counts as one of version 1, so that it is refused with code 2. After
/// any other code it would take this node for a stranger, and might form a second cluster.
pub(super) fn spoken_versions(code: u32, claimed: (u16, u16), features: u32) -> (u16, u16) {
    let lacks_a_feature = code == 0 && claimed.1 == 2 && features & ALL_FEATURES != ALL_FEATURES;
    if lacks_a_feature { (1, 1) } else { claimed }
}
