//! [`Principal`]: the credential behind one session or one HTTP request. Every check of a right
//! happens here (Z2).

use std::any::Any;
use std::net::SocketAddr;
use std::sync::Arc;

use quorate::ReplyPort;
use quorate::host::{AccessKind, ActorAccess, SessionGuard, guard_of};

use super::audit::{AuditedAction, RefusalLines, SessionLines};
use super::audited_keys::AuditedKeys;
use super::methods::{internal_type, right_of};
use super::role::{AccessRole, Right, RoleGrant};
use crate::id::ShardName;

/// The name in the audit log of a principal with neither a certificate nor a known token.
pub(crate) const ANONYMOUS: &str = "anonymous";

/// A person or a program that is not a node of the cluster.
pub(crate) struct Principal {
    pub(super) credential: String,
    /// `None` if the credential has no role, or has lost it.
    grant: Option<RoleGrant>,
    pub(super) address: SocketAddr,
    pub(super) lines: SessionLines,
    refusals: Arc<RefusalLines>,
    pub(super) keys: Arc<AuditedKeys>,
}

impl Principal {
    pub(super) fn new(
        credential: String,
        grant: Option<RoleGrant>,
        address: SocketAddr,
        refusals: Arc<RefusalLines>,
        keys: Arc<AuditedKeys>,
    ) -> Self {
        Self {
            credential,
            grant,
            address,
            lines: SessionLines::default(),
            refusals,
            keys,
        }
    }

    /// Returns the sender of a call to an internal actor; `None` if it is a node.
    pub(crate) fn of<T>(reply: &ReplyPort<T>) -> Option<Arc<Self>> {
        let guard: Arc<dyn Any + Send + Sync> = guard_of(reply)?;
        guard.downcast().ok()
    }

    pub(crate) fn has(&self, right: Right) -> bool {
        self.grant.as_ref().is_some_and(|it| it.role.has(right))
    }

    /// Returns whether the principal may call only the actors of some names.
    pub(crate) fn has_names(&self) -> bool {
        self.grant.as_ref().is_some_and(|it| it.names.is_some())
    }

    /// # Errors
    ///
    /// The role lacks the right. The refusal is logged.
    pub(crate) fn require(
        &self,
        right: Right,
        action: impl FnOnce() -> AuditedAction,
    ) -> Result<(), String> {
        if self.has(right) {
            return Ok(());
        }
        Err(self.deny(&action(), &right.holders()))
    }

    /// Logs a refusal, and returns its reason.
    pub(crate) fn refuse(&self, action: &AuditedAction, why: String) -> String {
        self.refusals.log(self, action, &why);
        why
    }

    /// Returns whether the rights are those of `[admin]` without `write = true`.
    #[cfg(feature = "admin")]
    pub(crate) fn is_read_only(&self) -> bool {
        (self.grant.as_ref()).is_some_and(|it| it.role == AccessRole::ReadOnly)
    }

    pub(super) fn role_name(&self) -> &'static str {
        self.grant.as_ref().map_or("none", |it| it.role.as_str())
    }

    fn deny(&self, action: &AuditedAction, rule: &str) -> String {
        let (name, role, denied) = (&self.credential, self.role_name(), action.describe());
        let why = format!("the credential {name:?} ({role}) may not use {denied}: {rule}");
        self.refuse(action, why)
    }

    /// Checks the right as [`require`](Self::require) does. For `Right::Call`, also checks that
    /// `label` is among the actor names to which the principal is limited.
    pub(crate) fn check_use(
        &self,
        right: Right,
        label: Option<&str>,
        action: impl Fn() -> AuditedAction,
    ) -> Result<(), String> {
        self.require(right, &action)?;
        if right == Right::Call && !self.grant.as_ref().is_some_and(|it| it.covers(label)) {
            return Err(self.deny(&action(), "its names do not include that actor"));
        }
        Ok(())
    }
}

impl SessionGuard for Principal {
    fn is_trusted(&self) -> bool {
        (self.grant.as_ref()).is_some_and(|it| it.role == AccessRole::Operator)
    }

    fn check(&self, access: &ActorAccess<'_>) -> Result<(), String> {
        let action = |name: &str| match access.kind {
            AccessKind::Monitor => AuditedAction::new("monitor", name),
            _ => AuditedAction::new(access.method().unwrap_or("call"), name),
        };
        if let Some(actor) = internal_type(access.actor) {
            let shard = access.registered.and_then(ShardName::parse);
            let label = shard.map(ShardName::label).unwrap_or_default();
            return self.check_use(internal_right(actor, access), Some(&label), || {
                action(&label)
            });
        }
        let (name, key) = access.ref_name.unzip();
        let label = name.map(label_in).or(access.registered);
        let key = key.filter(|it| !it.is_empty());
        let action = || action(label.unwrap_or(access.actor)).key(key);
        self.check_use(Right::Call, label, action)?;
        if access.is_private() && !self.has(Right::CallPrivate) {
            return Err(self.deny(
                &action(),
                "a client may call only methods with a plain `pub` that take no `GaveUp`",
            ));
        }
        Ok(())
    }

    fn allows_ref(&self, name: Option<&str>) -> bool {
        let label = name.map(label_in);
        let action = || AuditedAction::new("ref", label.unwrap_or_default());
        self.check_use(Right::Call, label, action).is_ok()
    }
}

fn internal_right(actor: &str, access: &ActorAccess<'_>) -> Right {
    match (access.kind, access.method()) {
        (AccessKind::Monitor, _) => Right::Locate,
        (AccessKind::Call(_), Some(method)) => right_of(actor, method),
        // A cast or a `once` call hides its sender from the handler, which could not audit it.
        _ => Right::Node,
    }
}

/// Returns the label, such as `carts@eu`, from the name of a ref. That name has the form
/// `CLUSTER/LABEL` or `CLUSTER/REGION/LABEL`.
fn label_in(ref_name: &str) -> &str {
    ref_name.rsplit('/').next().unwrap_or(ref_name)
}
