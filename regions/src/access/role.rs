//! The roles, and the rights of each (Z1). Pure code.

use std::collections::BTreeSet;
use std::fmt;

use serde::Deserialize;

/// A role of a credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AccessRole {
    Client,
    Viewer,
    Backup,
    Operator,
    /// The rights that `[admin]` gives without `write = true`. No file can name this role.
    #[serde(skip)]
    ReadOnly,
    /// The rights that `[admin]` gives with `write = true` and no token. Only a configuration that
    /// is built in code can have that combination.
    #[serde(skip)]
    #[cfg_attr(not(feature = "admin"), expect(dead_code))]
    Tokenless,
}

/// A kind of request that a role may allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Right {
    /// Finding the nodes and the holders.
    Locate,
    /// Using the program's actors, its cluster supervisors and its indexes.
    Call,
    /// Calling the methods that lack a plain `pub`, such as those for reminders and answers.
    CallPrivate,
    /// Seeing the status and the metrics, without keys.
    View,
    /// Seeing the keys in the status and in the tree of a node.
    SeeKeys,
    /// Reading saved data.
    Read,
    /// Changing saved data or the cluster.
    Change,
    /// The requests that nodes send each other. No role has this right.
    Node,
}

/// A role, and the names of actors to which it is limited.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RoleGrant {
    pub(crate) role: AccessRole,
    /// `None` stands for all actors.
    pub(crate) names: Option<BTreeSet<String>>,
}

impl AccessRole {
    /// The roles that a credential can have.
    pub(crate) const ALL: [Self; 4] = [Self::Client, Self::Viewer, Self::Backup, Self::Operator];

    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.as_str() == text)
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Viewer => "viewer",
            Self::Backup => "backup",
            Self::Operator => "operator",
            Self::ReadOnly => "read-only",
            Self::Tokenless => "tokenless",
        }
    }

    pub(crate) fn has(self, right: Right) -> bool {
        match right {
            Right::Locate => true,
            Right::Call => matches!(self, Self::Client | Self::Operator),
            Right::CallPrivate => self == Self::Operator,
            Right::View => self != Self::Client,
            Right::SeeKeys => !matches!(self, Self::Client | Self::Viewer),
            Right::Read => matches!(self, Self::Backup | Self::Operator),
            Right::Change => matches!(self, Self::Operator | Self::Tokenless),
            Right::Node => false,
        }
    }
}

impl Right {
    /// Returns a phrase for an error message, which names the roles that have this right.
    pub(super) fn holders(self) -> String {
        let roles = AccessRole::ALL.into_iter().filter(|it| it.has(self));
        match roles
            .map(AccessRole::as_str)
            .collect::<Vec<_>>()
            .join(" or ")
        {
            roles if roles.is_empty() => "only nodes may do that".to_owned(),
            roles => format!("that needs the role {roles}"),
        }
    }
}

impl RoleGrant {
    /// Returns the grant of a role for all actors.
    pub(crate) fn of(role: AccessRole) -> Self {
        Self { role, names: None }
    }

    /// Creates a grant. The error says which rule the names break.
    pub(crate) fn new(role: AccessRole, names: Option<BTreeSet<String>>) -> Result<Self, String> {
        if names.is_some() && role != AccessRole::Client {
            return Err("only the role client can be limited to names".to_owned());
        }
        Ok(Self { role, names })
    }

    /// Creates a grant as an operator writes it. A client needs names, of which `*` stands for all.
    pub(crate) fn written(
        role: AccessRole,
        names: Option<BTreeSet<String>>,
    ) -> Result<Self, String> {
        if role == AccessRole::Client && names.is_none() {
            return Err("a client needs the `names` of its actors, or \"*\" for all".to_owned());
        }
        let mut grant = Self::new(role, names)?;
        grant.names.take_if(|it| it.contains("*"));
        Ok(grant)
    }

    /// Returns whether the grant covers the actors with a label such as `carts` or `carts@eu`. An
    /// actor without a name is covered only by a grant that is not limited to names.
    pub(super) fn covers(&self, label: Option<&str>) -> bool {
        let Some(names) = &self.names else {
            return true;
        };
        label.is_some_and(|label| {
            let name = label.split_once('@').map_or(label, |(name, _)| name);
            names.contains(label) || names.contains(name)
        })
    }
}

impl fmt::Display for RoleGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.role.as_str())?;
        match &self.names {
            Some(names) => write!(
                f,
                " of [{}]",
                names.iter().cloned().collect::<Vec<_>>().join(", ")
            ),
            None => Ok(()),
        }
    }
}
