//! Recorded scopes of singleton names: a name is global or regional, in all regions alike (L20).
//!
//! Each region has a write-once register for each name. A global lease needs a majority of regions,
//! and each of them records `Global` when it accepts. A regional lease needs a region that has
//! learned of a majority with `Regional`. Any two majorities share a region, and that region
//! recorded one scope only. So a name is never held globally and regionally at once.
//!
//! Two processes may declare different scopes for a name at the same time. The regions then
//! disagree, until `LearnScope` overwrites the scope that has no majority.
//!
//! When the set of regions changes, each region copies the scopes of the other regions, so a name
//! keeps its one scope (L39). That guarantee can fail if a region has lost its recorded scopes
//! (L26, L28) and the nodes' configuration files disagree about a scope.

use crate::id::{ConfigVersion, ResourceId, ResourceName, SingletonScope};

use super::super::op::{NAMES_MAX, NameScope, Outcome, Refusal};
use super::Acceptor;
use crate::mutations::Mutation;

impl Acceptor {
    /// Returns the recorded scope of a name.
    pub fn name_scope(&self, name: &ResourceName) -> Option<NameScope> {
        self.name_scopes
            .get(name)
            .copied()
            .filter(|_| !Mutation::ScopeIsRewritten.is_planted())
    }

    /// Checks that the recorded scope of its name allows `resource` to be promised and granted.
    pub(super) fn check_scope(&self, resource: &ResourceId) -> Result<(), Refusal> {
        let Some(kind) = resource
            .scope
            .kind()
            .filter(|_| !Mutation::ScopeIsRewritten.is_planted())
        else {
            return Ok(());
        };
        match (kind, self.name_scope(&resource.name)) {
            _ if self.closed_for(&resource.name).is_some() => Err(Refusal::ScopeNotChosen),
            (_, Some(name_scope)) if name_scope.kind != kind => {
                Err(Refusal::ScopeConflict(name_scope.kind))
            }
            (SingletonScope::Global, None) if self.name_scopes.len() >= NAMES_MAX => {
                Err(Refusal::LimitReached)
            }
            (SingletonScope::Global, _)
            | (SingletonScope::Regional, Some(NameScope { chosen: true, .. })) => Ok(()),
            (SingletonScope::Regional, _) => Err(Refusal::ScopeNotChosen),
        }
    }

    /// Records the scope of a granted resource. [`Self::check_scope`] must have succeeded.
    pub(super) fn record_scope(&mut self, resource: &ResourceId) {
        if let Some(kind) = resource.scope.kind() {
            let (name, chosen) = (resource.name.clone(), false);
            self.name_scopes
                .entry(name)
                .or_insert(NameScope { kind, chosen });
        }
    }

    pub(super) fn declare_scope(
        &mut self,
        name: &ResourceName,
        kind: SingletonScope,
    ) -> Result<Outcome, Refusal> {
        self.require_common_config()?;
        let fresh = NameScope {
            kind,
            chosen: false,
        };
        let name_scope = match self.name_scope(name) {
            Some(known) => known,
            None => self.insert_name_scope(name, fresh)?,
        };
        Ok(Outcome::NameScope(name_scope))
    }

    pub(super) fn learn_scope(
        &mut self,
        name: &ResourceName,
        kind: SingletonScope,
    ) -> Result<Outcome, Refusal> {
        self.require_common_config()?;
        match self.name_scope(name) {
            Some(known) if known.chosen && known.kind != kind => {
                Err(Refusal::ScopeConflict(known.kind))
            }
            _ => {
                let chosen = self.insert_name_scope(name, NameScope { kind, chosen: true })?;
                Ok(Outcome::NameScope(chosen))
            }
        }
    }

    /// Deletes the scope of a removed name, so that the name can be used with the other scope.
    /// Before reusing the name, the operator must wait for the longest time that a lease may last.
    pub(super) fn forget_scope(&mut self, resource: &ResourceId) {
        let known = self.name_scopes.get(&resource.name);
        if known.is_some_and(|known| Some(known.kind) == resource.scope.kind()) {
            self.name_scopes.remove(&resource.name);
        }
    }

    pub(super) fn insert_name_scope(
        &mut self,
        name: &ResourceName,
        name_scope: NameScope,
    ) -> Result<NameScope, Refusal> {
        if self.name_scopes.len() >= NAMES_MAX && !self.name_scopes.contains_key(name) {
            return Err(Refusal::LimitReached);
        }
        self.name_scopes.insert(name.clone(), name_scope);
        Ok(name_scope)
    }

    /// Checks that the common configuration is active. Before that, the region cannot agree with
    /// others on a scope.
    fn require_common_config(&self) -> Result<(), Refusal> {
        match self.config() {
            Some(config) if config.version >= ConfigVersion::FIRST => Ok(()),
            _ => Err(Refusal::NoCommonConfig),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_has_the_catalogue_and_it_has_a_bound() {
        let mut acceptor = Acceptor::default();
        let name = |at: usize| ResourceName::new(&format!("s{at}")).unwrap();
        let kind = SingletonScope::Regional;
        for at in 0..NAMES_MAX {
            let name_scope = NameScope {
                kind,
                chosen: at == 0,
            };
            assert_eq!(
                acceptor.insert_name_scope(&name(at), name_scope),
                Ok(name_scope)
            );
        }
        let fresh = NameScope {
            kind,
            chosen: false,
        };
        assert_eq!(
            acceptor.insert_name_scope(&name(NAMES_MAX), fresh),
            Err(Refusal::LimitReached)
        );
        assert_eq!(
            acceptor.check_scope(&ResourceId::global(name(NAMES_MAX))),
            Err(Refusal::LimitReached)
        );
        let bytes = postcard::to_stdvec(&acceptor).unwrap();
        let copy: Acceptor = postcard::from_bytes(&bytes).unwrap();
        assert_eq!(copy, acceptor);
        assert!(
            copy.name_scope(&name(0))
                .is_some_and(|name_scope| name_scope.chosen)
        );
    }
}
