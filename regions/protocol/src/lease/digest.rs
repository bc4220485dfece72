//! A digest of the grants that one process has in a region (L7).

use serde::{Deserialize, Serialize};

use crate::id::{Epoch, ResourceId, TextHash};

/// The sum of a hash of each grant. Two different sets of grants have the same digest with a chance
/// of 2^-64.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GrantsDigest(u64);

impl<'a> FromIterator<(&'a ResourceId, Epoch)> for GrantsDigest {
    fn from_iter<I: IntoIterator<Item = (&'a ResourceId, Epoch)>>(grants: I) -> Self {
        let hashes = grants.into_iter().map(|(resource, epoch)| {
            TextHash::of(format_args!("{resource}\0{epoch}")).finish_with(&[])
        });
        Self(hashes.fold(0, u64::wrapping_add))
    }
}
