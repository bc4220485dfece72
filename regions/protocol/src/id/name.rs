//! Names of clusters, regions, nodes and singletons.
//!
//! A name is checked once, when it is created. Cluster, region and node names are DNS labels, so
//! that they fit into host names and file names. Singleton names may also have capitals, `_` and
//! `.`, as actor names do.

use std::borrow::Borrow;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// Maximum length of a name in bytes: that of a DNS label (RFC 1035, section 2.3.4).
pub const NAME_BYTES_MAX: usize = 63;

/// Error: the text is not a valid name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a name; a name is {}", .rule)]
pub struct NameError {
    /// Rule for names of this kind.
    pub rule: &'static str,
}

const LABEL_RULE: &str = "1 to 63 of a-z, 0-9 and '-', with a letter or digit first and last";
const RESOURCE_RULE: &str =
    "1 to 63 of A-Z, a-z, 0-9, '-', '_' and '.', with a letter or digit first and last";

macro_rules! name_type {
    ($(#[$doc:meta])* $name:ident, $is_inner:ident, $rule:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub Arc<str>);

        impl $name {
            /// Rule for names of this kind, for error messages.
            pub const RULE: &'static str = $rule;

            /// Creates a name.
            ///
            /// # Errors
            ///
            /// [`NameError`] if the text does not follow [`Self::RULE`].
            pub fn new(text: &str) -> Result<Self, NameError> {
                if is_name(text, $is_inner) { Ok(Self(text.into())) } else { Err(NameError { rule: $rule }) }
            }

            /// Returns the name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl TryFrom<String> for $name {
            type Error = NameError;

            fn try_from(text: String) -> Result<Self, NameError> {
                Self::new(&text)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.as_str().into()
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_string(NameVisitor(Self::new))
            }
        }

        impl FromStr for $name {
            type Err = NameError;

            fn from_str(text: &str) -> Result<Self, NameError> {
                Self::new(text)
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl AsRef<str> for $name {
            fn as_ref(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

name_type!(
    /// Name of a cluster. Nodes of different clusters do not talk to each other.
    ClusterName, is_label_inner, LABEL_RULE
);
name_type!(
    /// Name of a region, as in `[regions.us-east]`.
    RegionName, is_label_inner, LABEL_RULE
);
name_type!(
    /// Name of a node, unique in its region.
    NodeName, is_label_inner, LABEL_RULE
);
name_type!(
    /// Name of a resource within its scope. For a singleton it is the name in
    /// `[singletons.billing]` and `Name::new("billing")`; for a membership it is the node's name.
    ResourceName, is_resource_inner, RESOURCE_RULE
);

/// Name of a *place*, such as `eu` in `carts@eu`, which decides in which regions a keyed actor
/// runs. It follows the same rule as a region's name, because for actors with regional scope each
/// region is a place.
pub type PlaceName = RegionName;
/// Name of a database, as in `[databases.eu]`. A database is often named after a place.
pub type DatabaseName = RegionName;

impl From<&NodeName> for ResourceName {
    fn from(node: &NodeName) -> Self {
        Self(Arc::clone(&node.0))
    }
}

/// Decodes a name without allocating a temporary `String`. This runs very often, because each save
/// contains the name of its shard.
struct NameVisitor<T>(fn(&str) -> Result<T, NameError>);

impl<T> de::Visitor<'_> for NameVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        self.0(text).map_err(E::custom)
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<T, E> {
        self.visit_str(&String::from_utf8_lossy(bytes))
    }
}

fn is_name(text: &str, is_inner: fn(u8) -> bool) -> bool {
    let edge = |byte: Option<&u8>| {
        byte.is_some_and(|byte| is_inner(*byte) && byte.is_ascii_alphanumeric())
    };
    let bytes = text.as_bytes();
    bytes.len() <= NAME_BYTES_MAX
        && bytes.iter().all(|byte| is_inner(*byte))
        && edge(bytes.first())
        && edge(bytes.last())
}

fn is_label_inner(byte: u8) -> bool {
    matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-')
}

fn is_resource_inner(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_region_is_a_dns_label() {
        for good in ["a", "us-east", "7", "a--b", &"x".repeat(63)] {
            assert!(RegionName::new(good).is_ok(), "{good}");
        }
        for bad in [
            "",
            "-",
            "a-",
            "-a",
            "US",
            "a_b",
            "a.b",
            "a b",
            "ü",
            &"x".repeat(64),
        ] {
            assert!(RegionName::new(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_singleton_may_be_named_like_an_actor() {
        for good in ["billing", "Billing", "shop.billing_v2"] {
            assert!(ResourceName::new(good).is_ok(), "{good}");
        }
        for bad in ["", ".", "a/b", "_a", "a "] {
            assert!(ResourceName::new(bad).is_err(), "{bad}");
        }
    }
}
