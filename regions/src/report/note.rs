//! `MemberNote`: the facts that each node publishes about itself in the member table of its region.
//! Pure code.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::access::AccessRules;
use crate::config::COMMON_SECTIONS;
use crate::format::{self, FormatVersion};
use crate::id::{MemberName, hash};
use crate::upgrade;

use super::formats::MemberFormats;

/// The maximum number of problems that a node publishes. `PROBLEM_BYTES_MAX` limits the text of
/// each.
const PROBLEMS_MAX: usize = 4;
const PROBLEM_BYTES_MAX: usize = 400;

/// The position of the digest of the access rules in [`MemberNote::settings`]. This digest and the
/// values after it are appended to that list instead of having fields, because the previous release
/// ignores extra numbers but could not decode a note with an extra field.
const RULES_AT: usize = COMMON_SECTIONS.len();
const REVOCATIONS_AT: usize = RULES_AT + 1;
/// The position of the count of names that the node's program can run. A digest of each of those
/// names follows the count, and then the two numbers of the [`MemberFormats`].
const HOSTED_AT: usize = REVOCATIONS_AT + 1;
/// The most digests of names in a note. A node with more names lists none, and other nodes then
/// assume that it can run every name.
const HOSTED_MAX: usize = 64;

/// A node's note in its member record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberNote {
    /// The release of this crate.
    release: String,
    /// The digests of the [`COMMON_SECTIONS`], of the access rules, of the known revocations, and
    /// of the names that the node can run.
    settings: Vec<u64>,
    /// Sentences about what an operator should mend on this node.
    pub(crate) problems: Vec<String>,
}

impl MemberNote {
    pub(crate) fn new(settings: [u64; 4]) -> Self {
        let mut note = Self {
            release: env!("CARGO_PKG_VERSION").to_owned(),
            settings: [&settings[..], &[0, 0]].concat(),
            problems: Vec::new(),
        };
        note.set_access(AccessRules::Unknown, 0);
        note
    }

    /// Adds the names, with their scopes, that the node's program can run. Call it only once, on a
    /// new note.
    pub(crate) fn with_hosted(mut self, names: &BTreeSet<String>) -> Self {
        self.settings.push(names.len() as u64);
        if names.len() <= HOSTED_MAX {
            self.settings.extend(names.iter().map(|it| name_digest(it)));
        }
        self
    }

    /// Returns false if the node is known to have a program that cannot run a name.
    pub(super) fn may_host(&self, name: &str) -> bool {
        let listed = self.settings.get(HOSTED_AT..).and_then(|numbers| {
            let (count, digests) = numbers.split_first()?;
            digests.get(
                ..usize::try_from(*count)
                    .ok()
                    .filter(|it| *it <= HOSTED_MAX)?,
            )
        });
        listed.is_none_or(|digests| digests.contains(&name_digest(name)))
    }

    /// Returns the formats of the node; `None` if its release publishes none.
    pub(crate) fn formats(&self) -> Option<MemberFormats> {
        let [written, of_region, ..] = *self.settings.get(self.formats_at()?..)? else {
            return None;
        };
        let version = |number| FormatVersion::common(u16::try_from(number).unwrap_or(u16::MAX));
        Some(MemberFormats {
            written: version(written),
            of_region: version(of_region),
        })
    }

    /// Replaces the formats of a note that has its names. Returns whether they have changed.
    pub(crate) fn set_formats(&mut self, formats: MemberFormats) -> bool {
        let Some(at) = self
            .formats_at()
            .filter(|_| self.formats() != Some(formats))
        else {
            return false;
        };
        self.settings.truncate(at);
        let versions = [formats.written, formats.of_region];
        (self.settings).extend(versions.map(|it| u64::from(it.number())));
        true
    }

    fn formats_at(&self) -> Option<usize> {
        let count = usize::try_from(*self.settings.get(HOSTED_AT)?).ok()?;
        Some(HOSTED_AT + 1 + if count <= HOSTED_MAX { count } else { 0 })
    }

    /// Returns the node's access rules.
    pub(crate) fn access_rules(&self) -> AccessRules {
        match self.settings.get(RULES_AT) {
            Some(0) => AccessRules::NoFile,
            Some(1) | None => AccessRules::Unknown,
            Some(digest) => AccessRules::File(*digest),
        }
    }

    /// Returns the digest of the node's table of revocations; `None` if it has no such list.
    pub(crate) fn revocations(&self) -> Option<u64> {
        let digest = self.settings.get(REVOCATIONS_AT);
        digest.copied().filter(|it| *it != 0)
    }

    /// Replaces the rules and the digest of the revocations. Returns whether they have changed.
    pub(crate) fn set_access(&mut self, rules: AccessRules, revocations: u64) -> bool {
        let rules = match rules {
            AccessRules::NoFile => 0,
            AccessRules::Unknown => 1,
            AccessRules::File(digest) => digest,
        };
        let known = &mut self.settings[RULES_AT..=REVOCATIONS_AT];
        let has_changed = *known != [rules, revocations];
        known.copy_from_slice(&[rules, revocations]);
        has_changed
    }

    #[cfg(feature = "admin")]
    pub(crate) fn release(&self) -> Option<String> {
        Some(self.release.clone()).filter(|it| !it.is_empty())
    }

    /// Replaces the problems. Returns whether they have changed.
    pub(crate) fn set_problems(&mut self, problems: impl Iterator<Item = String>) -> bool {
        let shortened = problems.take(PROBLEMS_MAX).map(|mut problem| {
            problem.truncate(problem.floor_char_boundary(PROBLEM_BYTES_MAX));
            problem
        });
        let problems = shortened.collect();
        std::mem::replace(&mut self.problems, problems) != self.problems
    }

    /// Returns the bytes for the member record.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        // Encoding a note cannot fail. If it did, an empty note would only hide these facts.
        format::encode(FormatVersion::OLDEST, self).unwrap_or_default()
    }

    /// Decodes the note in a member record. A note that this release cannot decode, because another
    /// release has written it, counts as an empty note.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Self {
        format::decode(bytes).map_or_else(|_| Self::default(), |(_, note)| note)
    }
}

/// Returns a digest of 28 bits, so that its variable-length encoding takes at most four bytes.
fn name_digest(name: &str) -> u64 {
    hash(&[name]) >> 36
}

/// Returns a sentence for each node whose settings in one of the common sections differ from those
/// of most nodes with the same release.
pub(crate) fn other_settings(notes: &BTreeMap<MemberName, MemberNote>) -> Vec<String> {
    let releases = notes.iter().map(|(node, note)| (node, &*note.release));
    let mut sentences = Vec::from_iter(upgrade::too_old(&releases.collect()));
    for (section, name) in COMMON_SECTIONS.iter().enumerate() {
        let digest = |note: &MemberNote| Some((note.release.clone(), *note.settings.get(section)?));
        let mut counts: BTreeMap<(String, u64), usize> = BTreeMap::new();
        for digest in notes.values().filter_map(digest) {
            *counts.entry(digest).or_default() += 1;
        }
        for (node, note) in notes {
            let Some(own) = digest(note) else { continue };
            let same_release = counts.iter().filter(|((release, _), _)| *release == own.0);
            let most = same_release.map(|(_, count)| *count).max();
            if most > counts.get(&own).copied() {
                sentences.push(format!(
                    "the file of {node} has other settings in [{name}] than that of most nodes; use the same settings, and start the node again"
                ));
            }
        }
    }
    sentences
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_read_as_it_was_written_and_an_unknown_one_is_empty() {
        let mut note = MemberNote::new([1, 2, 3, 4]);
        assert!(note.set_problems(["x".repeat(1_000)].into_iter()));
        assert!(!note.set_problems(["x".repeat(1_000)].into_iter()));
        assert_eq!(note.problems[0].len(), PROBLEM_BYTES_MAX);
        assert_eq!(MemberNote::from_bytes(&note.to_bytes()), note);
        assert_eq!(MemberNote::from_bytes(b""), MemberNote::default());
        assert_eq!(MemberNote::from_bytes(&[0xff; 20]), MemberNote::default());
        let full = MemberNote {
            problems: vec!["x".repeat(PROBLEM_BYTES_MAX); PROBLEMS_MAX],
            ..note
        };
        let mut full = full.with_hosted(&(0..HOSTED_MAX).map(|it| it.to_string()).collect());
        full.set_access(AccessRules::File(u64::MAX), u64::MAX);
        assert_eq!(full.formats(), None);
        let formats = MemberFormats {
            written: FormatVersion::BASELINE,
            of_region: FormatVersion::NEWEST,
        };
        assert!(full.set_formats(formats) && !full.set_formats(formats));
        assert_eq!(full.formats(), Some(formats));
        assert!(full.may_host("7") && !full.may_host("x"));
        assert!(full.to_bytes().len() < crate::lease::RECORD_BYTES_MAX / 2);
    }

    #[test]
    fn the_node_with_other_settings_is_named_and_the_one_of_another_release_is_not() {
        let mut notes = BTreeMap::new();
        let mut add = |name: &str, note| notes.insert(name.parse().unwrap(), note);
        add("east/a", MemberNote::new([1, 2, 3, 4]));
        add("east/b", MemberNote::new([1, 2, 3, 4]));
        add("west/c", MemberNote::new([1, 2, 3, 5]));
        let next = MemberNote {
            release: "9.0.0".to_owned(),
            ..MemberNote::new([7; 4])
        };
        add("west/d", next);
        add("west/e", MemberNote::default());
        let sentences = other_settings(&notes);
        assert_eq!(sentences.len(), 1, "{sentences:?}");
        assert!(sentences[0].starts_with("the file of west/c has other settings in [singletons]"));
        // With two nodes, nobody knows which one is right.
        notes.retain(|node, _| ["east/a", "west/c"].contains(&&*node.to_string()));
        assert_eq!(other_settings(&notes), [""; 0]);
    }
}
