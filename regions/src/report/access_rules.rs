//! Builds the status sentences about access rules (Z9). They name the nodes whose access files
//! differ, and the credentials that are revoked only in the files of nodes which are no longer
//! live. Pure code.

use std::collections::{BTreeMap, BTreeSet};

use crate::access::{AccessRules, RevocationTable};
use crate::id::MemberName;

use super::note::MemberNote;
use super::problem_report::printable;

/// The most credentials that `absent_revocations` reports.
const ABSENT_NAMES_MAX: usize = 8;

/// Returns a sentence for each way in which nodes differ from the most common access file. A
/// cluster without any such file has nothing to compare.
pub(crate) fn other_rules(notes: &BTreeMap<MemberName, MemberNote>) -> Vec<String> {
    let mut nodes: BTreeMap<AccessRules, Vec<String>> = BTreeMap::new();
    for (node, note) in notes {
        let same = nodes.entry(note.access_rules()).or_default();
        same.push(node.to_string());
    }
    let files = (nodes.iter()).filter(|(rules, _)| matches!(rules, AccessRules::File(_)));
    let Some((common, with_common)) = files.max_by_key(|(_, nodes)| nodes.len()) else {
        return Vec::new();
    };
    let example = &with_common[0];
    let others = nodes.iter().filter(|(rules, _)| *rules != common);
    let sentences = others.filter_map(|(rules, nodes)| {
        let nodes = nodes.join(", ");
        Some(match rules {
            AccessRules::NoFile => format!(
                "there is no access file on {nodes}, but {example} has one; set cluster.access_file on all nodes"
            ),
            AccessRules::File(_) => format!(
                "the access file of {nodes} has other rules than that of {example}; give all nodes the same file"
            ),
            // Such a node reports the problem with its empty file itself, so it needs no sentence
            // here.
            AccessRules::Unknown => return None,
        })
    });
    sentences.collect()
}

/// Returns a sentence for each credential that an absent member has revoked, but that no `live`
/// member lists as revoked.
pub(crate) fn absent_revocations(table: &RevocationTable, live: &BTreeSet<String>) -> Vec<String> {
    let (present, absent): (Vec<_>, Vec<_>) = table.lists().partition(|it| live.contains(it.0));
    let mut holders = BTreeMap::new();
    for (member, names) in absent {
        // Skip a list that equals the list of a live member. Most do, and comparing whole lists is
        // far cheaper than searching for each name.
        if present.iter().all(|(_, listed)| *listed != names) {
            let is_alone = |name: &&String| !present.iter().any(|it| it.1.contains(*name));
            holders.extend(names.iter().filter(is_alone).map(|name| (name, member)));
        }
    }
    let sentences = holders.into_iter().map(|(name, member)| {
        let member = printable(member);
        format!(
            "the file of {member} revokes {name:?}, but that node is absent and no live node lists the name; add it to the other files, or allow it again with `quorate unrevoke`"
        )
    });
    sentences.take(ABSENT_NAMES_MAX).collect()
}
