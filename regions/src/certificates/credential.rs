//! The DNS names in the credentials that `quorate issue` signs with the cluster's secret. These
//! names carry the credential's role (Z1). Pure code.
//!
//! ```text
//! NAME.ROLE.CLUSTER.quorate-credential.internal     the first DNS name of every credential
//! HEX[.HEX]..quorate-actor.internal                 one for each actor name that it is limited to
//! ```
//! `HEX` is the actor name in hex digits. A long name is split over several DNS labels.
//!
//! The DNS names of nodes have a different suffix, so a credential never passes for a node. Users
//! already have files with these forms, so the forms must not change.

use crate::access::{AccessRole, RoleGrant};
use crate::id::ClusterName;

const CREDENTIAL_END: &str = ".quorate-credential.internal";
const ACTOR_END: &str = ".quorate-actor.internal";
/// The longest actor name that fits into a DNS name of 253 bytes. Nodes skip longer DNS names, and
/// refuse a client if all its actor names are too long.
#[cfg(feature = "cli")]
pub(crate) const ACTOR_NAME_BYTES_MAX: usize = 113;

/// Returns the DNS names of a credential. Names of actors are written in hex, because they may have
/// dots and capitals.
#[cfg(feature = "cli")]
pub(super) fn dns_names(cluster: &ClusterName, name: &str, grant: &RoleGrant) -> Vec<String> {
    /// The most bytes whose hex digits fit into one DNS label.
    const LABEL_BYTES: usize = 31;
    let of_actor = |name: &String| {
        let labels = name.as_bytes().chunks(LABEL_BYTES).map(hex::encode);
        labels.collect::<Vec<_>>().join(".") + ACTOR_END
    };
    let first = format!("{name}.{}.{cluster}{CREDENTIAL_END}", grant.role.as_str());
    let actors = grant.names.iter().flatten().map(of_actor);
    [first].into_iter().chain(actors).collect()
}

/// Returns the name of a credential, and its grant if the credential is valid in this cluster.
/// Returns `None` if the certificate is not a credential.
pub(super) fn read(cluster: &ClusterName, names: &[String]) -> Option<(String, Option<RoleGrant>)> {
    let (first, actors) = names.split_first()?;
    let mut labels = first.strip_suffix(CREDENTIAL_END)?.splitn(3, '.');
    let name = labels.next()?.to_owned();
    let mut grant = || {
        let role = AccessRole::parse(labels.next()?)?;
        labels.next().filter(|it| *it == cluster.as_str())?;
        let names = actors.iter().map(|it| actor_name(it));
        let names = Some(names.collect::<Option<_>>()?).filter(|_| !actors.is_empty());
        Some(RoleGrant { role, names })
    };
    Some((name, grant()))
}

/// Returns whether the bytes of a certificate contain actor names, while `names`, the valid DNS
/// names parsed from it, has none. That happens, for example, if all actor names are too long. Such
/// a client must be refused, because it would otherwise seem to be allowed to call all actors.
pub(super) fn has_only_unreadable_names(certificate: &[u8], names: &[String]) -> bool {
    let mut windows = certificate.windows(ACTOR_END.len());
    !names.iter().any(|it| it.ends_with(ACTOR_END)) && windows.any(|it| it == ACTOR_END.as_bytes())
}

fn actor_name(dns_name: &str) -> Option<String> {
    let digits = dns_name.strip_suffix(ACTOR_END)?.replace('.', "");
    String::from_utf8(hex::decode(digits).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_names_of_a_credential_keep_their_form() {
        let names = [
            "web.client.shop.quorate-credential.internal",
            "43.615f.quorate-actor.internal",
        ];
        let (names, shop) = (names.map(str::to_owned), "shop".parse().expect("a name"));
        let grant = RoleGrant::new(AccessRole::Client, Some(["Ca_".to_owned()].into())).ok();
        assert_eq!(read(&shop, &names), Some(("web".to_owned(), grant)));
        let cafe = "cafe".parse().expect("a name");
        assert_eq!(read(&cafe, &names), Some(("web".to_owned(), None)));
        assert_eq!(read(&shop, &["n.r.shop.quorate.internal".into()]), None);
    }
}
