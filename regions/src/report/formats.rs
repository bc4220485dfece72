//! Decides from the notes of the members which format a region may write (K21). Pure code.

use std::collections::BTreeMap;

use crate::format::FormatVersion;
use crate::id::RegionName;

/// The format versions that a member publishes in its note.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MemberFormats {
    /// The version that the member's replica writes.
    pub(crate) written: FormatVersion,
    /// The member has seen that all nodes of its region know this version.
    pub(crate) of_region: FormatVersion,
}

/// Returns the newest version that the region `own` may write. `regions` has each region of the
/// cluster, with the formats of its live members.
pub(crate) fn agreed_format(
    own: &RegionName,
    regions: &BTreeMap<&RegionName, Vec<MemberFormats>>,
) -> Option<FormatVersion> {
    let known = |members: &Vec<MemberFormats>| members.iter().map(|it| it.of_region).max();
    let known_by_all = regions.values().map(known).min().flatten();
    // The way back has ended with the first region that has changed, so the others need not wait
    // for a region that has become silent since.
    let written = regions.values().flatten().map(|it| it.written).max();
    known_by_all.max(written).min(known(regions.get(own)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_changes_only_when_all_regions_know_the_format_or_one_has_changed() {
        let (old, new) = (FormatVersion::BASELINE, FormatVersion::NEWEST);
        let names: [RegionName; 3] = ["a", "b", "c"].map(|it| it.parse().unwrap());
        let member = |written, of_region| MemberFormats { written, of_region };
        let (unready, ready, changed) = (member(old, old), member(old, new), member(new, new));
        let agreed = |members: [&[MemberFormats]; 3]| {
            let regions = names.iter().zip(members.map(<[_]>::to_vec));
            agreed_format(&names[0], &regions.collect())
        };
        assert_eq!(agreed([&[ready, unready], &[ready], &[ready]]), Some(new));
        assert_eq!(agreed([&[ready], &[unready], &[ready]]), Some(old));
        assert_eq!(agreed([&[ready], &[], &[ready]]), Some(old));
        assert_eq!(agreed([&[ready], &[], &[changed]]), Some(new));
        assert_eq!(agreed([&[unready], &[changed], &[changed]]), Some(old));
    }
}
