//! The rules for nodes of other releases. The next release deletes all of it but
//! `NO_SUCH_CHILD`, because its handshake refuses the nodes that are meant here.
//!
//! The hello of 0.1.3 is that of 0.1.4, so the handshake lets 0.1.3 pass. Its nodes are kept out by
//! their format instead: they cannot read the baseline, and a request in an older format wins no
//! lease. `words` has the texts that 0.1.4 sends or needs in place of a code.
//!
//! The other folders of this name are in `replica`, `persistence/quorum`, `persistence/migration`,
//! `node/runtime`, `sharding`, `backup`, and in the framework. Each says what the next release
//! deletes there.

mod words;

pub(crate) use words::{NO_SUCH_CHILD, REFUSED_CREDENTIAL, refuses_credential, says_no_such_child};

use std::collections::BTreeMap;

use quorate::host::RecordFormat;

use crate::format::{self, FormatVersion};
use crate::id::MemberName;
use crate::lease::{Request, RequestKind};

/// The way out for a cluster with nodes that are too old.
const WAY_OUT: &str = "Quorate 0.1.5 runs only beside 0.1.4. Upgrade all nodes to 0.1.4 first, or \
                       stop all nodes and then start them with the new release";

/// Returns whether a node whose replica writes this format may store and send what 0.1.4 would
/// misread (K21). The result never becomes false again.
pub(crate) fn is_complete(written: FormatVersion) -> bool {
    written > FormatVersion::BASELINE
}

/// Returns the format of the records and messages of a node whose replica writes this format.
pub(crate) fn record_format(written: Option<FormatVersion>) -> RecordFormat {
    if written.is_some_and(is_complete) {
        RecordFormat::Typed
    } else {
        RecordFormat::Previous
    }
}

/// Returns whether a message must be refused because its sender may not know the format that is
/// `written`, and so could not handle the data of an actor (K18). A node that knows the format
/// repeats the message in it.
pub(crate) fn bars(version: FormatVersion, written: FormatVersion, requests: &[Request]) -> bool {
    let wants_an_actor = |request: &Request| match &request.kind {
        RequestKind::Prepare { resource, .. }
        | RequestKind::Accept { resource, .. }
        | RequestKind::Claim { resource, .. } => resource.scope.kind().is_some(),
        RequestKind::Renew => true,
        _ => false,
    };
    version < written && requests.iter().any(wants_an_actor)
}

/// Returns the reason why a voter could not decode this message, if it must be too old.
pub(crate) fn why_unreadable(message: &[u8]) -> Option<String> {
    let is_baseline = format::version(message) == Ok(FormatVersion::BASELINE);
    is_baseline.then(|| format!("it has a node that is older than 0.1.4. {WAY_OUT}"))
}

/// Returns a sentence about the members that are too old, given the release of each member.
pub(crate) fn too_old(releases: &BTreeMap<&MemberName, &str>) -> Option<String> {
    // 0.1.1 and 0.1.2 call themselves 0.1.0.
    let old = releases
        .iter()
        .filter(|(_, it)| ["0.1.0", "0.1.3"].contains(it));
    let names: Vec<_> = old.map(|(name, _)| name.to_string()).collect();
    let names = Some(names.join(", ")).filter(|it| !it.is_empty())?;
    Some(format!(
        "the release of {names} is older than 0.1.4. {WAY_OUT}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Ballot, ConfigVersion, ProcessId, RaftGroupId, ResourceId};
    use crate::lease::{Binding, Seq};

    #[test]
    fn a_message_in_an_old_format_wins_and_keeps_no_lease_of_an_actor() {
        let is_barred = |version, written, kind| {
            let (config, group) = (ConfigVersion::FIRST, RaftGroupId(1));
            let request = Request {
                binding: Binding { config, group },
                process: ProcessId(2),
                seq: Seq(1),
                kind,
            };
            bars(version, written, &[request])
        };
        let prepare = RequestKind::Prepare {
            resource: ResourceId::global("tickets".parse().unwrap()),
            ballot: Ballot(1),
        };
        let (old, new) = (FormatVersion::BASELINE, FormatVersion::NEWEST);
        for kind in [prepare, RequestKind::Renew] {
            assert!(is_barred(FormatVersion::PAGES, old, kind.clone()));
            assert!(!is_barred(old, old, kind.clone()));
            assert!(is_barred(old, new, kind));
        }
        assert!(!is_barred(FormatVersion::OLDEST, new, RequestKind::Members));
    }

    #[test]
    fn only_members_before_the_previous_release_are_named() {
        let [a, b]: [MemberName; 2] = ["east/a", "east/b"].map(|it| it.parse().unwrap());
        assert_eq!(too_old(&[(&a, "0.1.4"), (&b, "0.1.5")].into()), None);
        let sentence = too_old(&[(&a, "0.1.4"), (&b, "0.1.3")].into()).unwrap();
        assert!(sentence.starts_with("the release of east/b is older"));
    }
}
