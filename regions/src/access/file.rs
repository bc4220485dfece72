//! [`AccessFile`]: the roles of certificates and tokens, and the revoked credentials. Pure code.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use quorate::host::without_bom;
use serde::Deserialize;

use super::role::{AccessRole, Right, RoleGrant};
use crate::id::hash;

/// The most bytes of revoked names that a node shares with the other nodes.
const SHARED_BYTES_MAX: usize = 128 << 10;

/// A summary of a node's access rules, by which nodes check that their rules are the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AccessRules {
    #[default]
    NoFile,
    /// The node's file is empty, or the node has only just started.
    Unknown,
    /// The digest of the file's rules. The digest is never 0 or 1.
    File(u64),
}

/// The contents of the file that `cluster.access_file` names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AccessFile {
    /// The names of credentials and tokens, and the DNS names of certificates, in lower case.
    pub(crate) revoked: BTreeSet<String>,
    /// The roles of certificates from the user's own certificate authority, by a DNS name that may
    /// begin with `*`.
    pub(crate) certificates: BTreeMap<String, RoleGrant>,
    pub(crate) tokens: BTreeMap<String, TokenEntry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TokenEntry {
    pub(crate) role: AccessRole,
    /// The file with the token. A relative path is resolved from the folder of the access file.
    pub(crate) file: PathBuf,
}

impl TokenEntry {
    /// Fails if the token is too powerful for an address at which it would be sent unencrypted.
    pub(crate) fn check_unencrypted(&self) -> Result<(), String> {
        if self.role.has(Right::Read) {
            return Err(format!(
                "the role {} would cross the network unencrypted; set `cert` and `key` in [admin], \
                 or `behind_tls_proxy = true` if a proxy encrypts",
                self.role.as_str()
            ));
        }
        Ok(())
    }
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Written {
    revoked: Vec<String>,
    certificates: BTreeMap<String, CertificateEntry>,
    tokens: BTreeMap<String, TokenEntry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CertificateEntry {
    role: AccessRole,
    names: Option<BTreeSet<String>>,
}

impl AccessFile {
    /// Returns whether the text of a file is empty. That happens while the file is being rewritten,
    /// or after a write to a full disk, so an empty file may have lost its revocations.
    pub(super) fn is_blank(text: &str) -> bool {
        without_bom(text).trim().is_empty()
    }

    /// Reads the text of a file. The error is one line, which names the first mistake.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        if Self::is_blank(text) {
            return Err("it is empty; restore it, or write `revoked = []` to have no rules".into());
        }
        let written: Written = toml::from_str(text).map_err(|error| {
            let start = error.span().map_or(0, |it| it.start);
            let line = text.bytes().take(start).filter(|it| *it == b'\n').count() + 1;
            let lines = text.lines().take(line).map(str::trim_start);
            let mut in_sections = lines.skip_while(|it| !it.starts_with('['));
            if in_sections.any(|it| it.split([' ', '=']).next() == Some("revoked")) {
                return format!("line {line}: put `revoked` above the first section");
            }
            format!("line {line}: {}", error.message())
        })?;
        let mut certificates = BTreeMap::new();
        for (pattern, it) in written.certificates {
            let in_section = |why| format!("[certificates.{pattern:?}]: {why}");
            let grant = RoleGrant::written(it.role, it.names).map_err(in_section)?;
            if pattern.strip_prefix("*.").unwrap_or(&pattern).contains('*') {
                return Err(in_section("`*` can only be the first label".to_owned()));
            }
            certificates.insert(pattern.to_ascii_lowercase(), grant);
        }
        let mut tokens = written.tokens.iter();
        if let Some((name, _)) = tokens.find(|(_, it)| it.role == AccessRole::Client) {
            return Err(format!(
                "[tokens.{name:?}]: HTTP has no calls; choose viewer, backup or operator"
            ));
        }
        Ok(Self {
            revoked: (written
                .revoked
                .iter()
                .map(|it| it.trim().to_ascii_lowercase()))
            .collect(),
            certificates,
            tokens: written.tokens,
        })
    }

    /// Returns a warning for each revoked name that looks like a file name, and another if the list
    /// is too long to share with the other nodes. These are not errors, because an error would
    /// reject the whole file, including its valid revocations.
    pub(crate) fn doubts(&self) -> impl Iterator<Item = String> {
        let is_file = |it: &&String| it.contains('/') || it.rsplit('.').next() == Some("pem");
        let files = self.revoked.iter().filter(is_file).map(|name| {
            format!("the access file revokes {name:?}, which looks like a file; write the name that the credential was issued with")
        });
        let excess = self.revoked.len() - self.shared_revocations().count();
        files.chain((excess > 0).then(|| {
            format!("the access file revokes so many names that the last {excess} do not reach the other nodes; remove those of expired credentials")
        }))
    }

    /// Returns the revoked names that the other nodes learn.
    pub(super) fn shared_revocations(&self) -> impl Iterator<Item = &String> {
        let mut bytes = 0;
        self.revoked.iter().take_while(move |name| {
            bytes += name.len() + 1;
            bytes <= SHARED_BYTES_MAX
        })
    }

    /// Returns a digest of the rules, which is the same in every release. It leaves out the files
    /// of the tokens, whose paths and values may differ between machines.
    pub(super) fn rules(&self) -> AccessRules {
        let revoked = self.revoked.iter().map(|name| format!("revoked {name}\n"));
        let certificates = self.certificates.iter().map(|(pattern, it)| {
            let names = it.names.clone().map(|it| Vec::from_iter(it).join(","));
            let names = names.as_deref().unwrap_or("*");
            format!("certificate {pattern} {} {names}\n", it.role.as_str())
        });
        let tokens = self.tokens.iter();
        let tokens = tokens.map(|(name, it)| format!("token {name} {}\n", it.role.as_str()));
        let text: String = revoked.chain(certificates).chain(tokens).collect();
        AccessRules::File(hash(&[&text]).max(2))
    }

    pub(crate) fn has_revoked(&self, name: &str) -> bool {
        is_among(&self.revoked, name)
    }

    /// Looks up the role for a certificate with these DNS names. Returns the name that has matched,
    /// and its grant. An exact match takes precedence over the entries with `*`.
    pub(crate) fn grant_of<'a>(&self, names: &'a [String]) -> Option<(&'a String, RoleGrant)> {
        let find = |matches: fn(&str, &str) -> bool| {
            names.iter().find_map(|name| {
                let mut entries = self.certificates.iter();
                let (_, grant) = entries.find(|(pattern, _)| matches(pattern, name))?;
                Some((name, grant.clone()))
            })
        };
        find(str::eq_ignore_ascii_case).or_else(|| find(matches_dns_name))
    }
}

/// Returns whether a name fits one of these patterns.
pub(super) fn is_among(patterns: &BTreeSet<String>, name: &str) -> bool {
    patterns.iter().any(|it| matches_dns_name(it, name))
}

/// Returns whether a name fits a pattern, in which a leading `*` stands for one label.
pub(crate) fn matches_dns_name(pattern: &str, name: &str) -> bool {
    let domains = pattern.strip_prefix("*.").zip(name.split_once('.'));
    pattern.eq_ignore_ascii_case(name)
        || domains.is_some_and(|(wanted, (_, domain))| wanted.eq_ignore_ascii_case(domain))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_stands_for_one_label() {
        for (name, expected) in [
            ("a.east.internal", true),
            ("A.East.internal", true),
            ("*.east.internal", true),
            ("east.internal", false),
            ("a.b.east.internal", false),
            ("a.west.internal", false),
            ("internal", false),
        ] {
            let matches = matches_dns_name("*.east.internal", name);
            assert_eq!(matches, expected, "{name}");
        }
    }

    #[test]
    fn a_file_is_read_as_windows_saves_it_and_an_exact_name_comes_first() {
        let text = "\u{feff}revoked = ['Ann']\r\n[certificates]\r\n\
                    '*.ops' = { role = 'operator' }\r\n'new.ops' = { role = 'viewer' }\r\n";
        let file = AccessFile::parse(text).expect("it is valid");
        let role = |name: &str| Some(file.grant_of(&[name.to_owned()])?.1.role);
        let expected = [Some(AccessRole::Operator), Some(AccessRole::Viewer), None];
        assert_eq!(["old.ops", "new.ops", "ops"].map(role), expected);
        assert!(file.has_revoked("ann") && !file.has_revoked("anna"));
    }

    #[test]
    fn a_mistake_that_could_give_too_much_is_refused() {
        for (text, words) in [
            ("revoke = ['ann']", "line 1: unknown field `revoke`"),
            ("[certificates.a]\nrole = 'client'\nname = ['x']", "line 3"),
            ("[certificates.a]\nrole = 'readonly'", "unknown variant"),
            ("[certificates.a]\nrole = 'backup'\nnames = []", "client"),
            ("[certificates.a]\nrole = 'client'", "needs the `names`"),
            ("[certificates.'a*']\nrole = 'viewer'", "first label"),
            ("[tokens.a]\nrole = 'client'\nfile = 'a'", "no calls"),
        ] {
            let mistake = AccessFile::parse(text).expect_err(text);
            assert!(mistake.contains(words), "{mistake}");
        }
    }
}
