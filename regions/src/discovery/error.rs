//! Reasons why a lookup gave no contacts or too few.
//!
//! None of these errors removes a contact. Each message says what stays in use and what an operator
//! can do.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use crate::id::HostPort;

/// A lookup of a region's nodes failed, or its result is incomplete.
///
/// The last good answer stays in use, and the lookup is repeated automatically.
/// [`NoRecords`](Self::NoRecords) *is* an answer: the contacts stay as well, but are no longer
/// listed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DiscoveryError {
    /// No resolver answered in time, or no DNS server runs at the resolvers' addresses.
    NoAnswer {
        /// The queried name.
        name: Arc<str>,
        /// The resolvers that were asked; empty for those of the system.
        resolvers: Vec<SocketAddr>,
        /// Failure of the last resolver.
        cause: Arc<str>,
    },
    /// A resolver answered with an error code, such as SERVFAIL or REFUSED.
    Refused {
        /// The queried name.
        name: Arc<str>,
        /// Text of the error code, such as `Server Failure`.
        code: Arc<str>,
    },
    /// The answer could not be read, or it was truncated and TCP failed.
    BadAnswer {
        /// The queried name.
        name: Arc<str>,
        /// Reason why the answer cannot be used.
        cause: Arc<str>,
    },
    /// The name does not exist or has no records of these types.
    NoRecords {
        /// The queried types: `SRV`, or `A or AAAA`.
        types: &'static str,
        /// The queried name.
        name: Arc<str>,
    },
    /// Some targets have no address. The others are in use.
    Unresolved {
        /// The first target without an address.
        target: HostPort,
        /// Number of further targets without an address.
        more: usize,
    },
    /// The answer named more contacts than are used.
    TooMany {
        /// Number of contacts in the answer.
        named: usize,
        /// Number of contacts that are used.
        used: usize,
    },
    /// The system's resolver settings could not be read.
    NoSystemResolver {
        /// Reason of the failure.
        cause: Arc<str>,
    },
}

impl fmt::Display for DiscoveryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoAnswer {
                name,
                resolvers,
                cause,
            } => {
                write!(f, "no answer for {name} from ")?;
                match resolvers.as_slice() {
                    [] => f.write_str("the system's resolvers")?,
                    [first, rest @ ..] => {
                        write!(f, "{first}")?;
                        rest.iter()
                            .try_for_each(|resolver| write!(f, ", {resolver}"))?;
                    }
                }
                write!(
                    f,
                    " ({cause}); the last answer stays in use; check that a DNS server runs there, or change `resolvers`"
                )
            }
            Self::Refused { name, code } => write!(
                f,
                "the DNS server answered {code} for {name}; the last answer stays in use; look into the server's log"
            ),
            Self::BadAnswer { name, cause } => write!(
                f,
                "the answer for {name} cannot be used ({cause}); the last answer stays in use; \
                 check that `resolvers` names a DNS server that also answers over TCP"
            ),
            Self::NoRecords { types, name } => write!(
                f,
                "there is no {types} record at {name}; earlier contacts are still tried; add the records, or change `discovery.name`; \
                 a Service of Kubernetes needs a name for its port, and `publishNotReadyAddresses: true`"
            ),
            Self::Unresolved { target, more: 0 } => {
                write!(f, "{target} has no address; add an A or AAAA record for it")
            }
            Self::Unresolved { target, more } => {
                write!(
                    f,
                    "{target} and {more} more have no address; add A or AAAA records for them"
                )
            }
            Self::TooMany { named, used } => {
                write!(
                    f,
                    "the answer names {named} nodes, of which {used} are used; list voters and a few seeds only"
                )
            }
            Self::NoSystemResolver { cause } => {
                write!(
                    f,
                    "the system's resolver settings cannot be read ({cause}); write `resolvers = [\"ip:port\"]`"
                )
            }
        }
    }
}
