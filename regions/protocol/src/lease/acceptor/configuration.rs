//! The operations that create a region's state, and that take the region to the first common
//! configuration and to later ones (L19, L21, L28).

use crate::id::{Ballot, ConfigVersion, RegionName, StoreGeneration};

use super::super::op::{Binding, OpIndex, Outcome, Refusal};
use super::super::region_set::{ConfigBallot, ConfigVote, RegionSet};
use super::{Acceptor, FormedRegion};
use crate::mutations::Mutation;

impl Acceptor {
    pub(super) fn form(
        &mut self,
        binding: &Binding,
        region: &RegionName,
        config: &RegionSet,
        generation: StoreGeneration,
    ) -> Result<Outcome, Refusal> {
        if self.formed.is_some() {
            return Err(Refusal::AlreadyFormed);
        }
        let alone = config.regions.len() == 1 && config.regions.get(region) == Some(&binding.group);
        if config.version != ConfigVersion::LOCAL || !alone {
            return Err(Refusal::ConfigConflict(Box::new(config.clone())));
        }
        let (region, config) = (region.clone(), config.clone());
        self.formed = Some(FormedRegion {
            region,
            group: binding.group,
            generation,
            config,
        });
        Ok(Outcome::Formed)
    }

    /// Accepts the first common configuration, and from then on refuses any other. Accepting a
    /// second one would merge two clusters, or list this region twice.
    pub(super) fn accept_config(
        &mut self,
        binding: &Binding,
        config: &RegionSet,
    ) -> Result<Outcome, Refusal> {
        let formed = self.check_group(binding)?;
        let known = self.joined_config.as_ref().unwrap_or(&formed.config);
        let fits = match &self.joined_config {
            Some(first) => first == config,
            None => {
                config.version > ConfigVersion::LOCAL
                    && config.regions.get(&formed.region) == Some(&formed.group)
                    && (config.drift, config.term_max) == (known.drift, known.term_max)
            }
        };
        if !fits {
            return Err(Refusal::ConfigConflict(Box::new(known.clone())));
        }
        self.joined_config = Some(config.clone());
        Ok(Outcome::ConfigAccepted)
    }

    /// Makes a configuration of the region's own cluster the current one, unless the region already
    /// has a later one.
    ///
    /// If this Raft group has never accepted a common configuration, it either replaces a lost
    /// group of its region or has lost its own log entries. It must then recover before it votes,
    /// because leases that it knows nothing about may still be valid.
    pub(super) fn activate_config(
        &mut self,
        index: OpIndex,
        binding: &Binding,
        config: &RegionSet,
    ) -> Result<Outcome, Refusal> {
        let formed = self.check_group(binding)?;
        let is_listed = config.regions.get(&formed.region) == Some(&formed.group);
        let (is_agreed, is_replacement) = match &self.joined_config {
            Some(first) => (first == config || config.supersedes(first), false),
            None => (is_listed && config.version >= ConfigVersion::FIRST, true),
        };
        if !is_agreed {
            return Err(Refusal::ConfigNotAccepted);
        }
        if is_replacement {
            self.joined_config = Some(config.clone());
            self.begin_recovery(index);
        }
        self.adopt(config);
        Ok(Outcome::ConfigActive)
    }

    /// Changes to a configuration, unless the region has it or a later one.
    pub(super) fn adopt(&mut self, config: &RegionSet) {
        let formed = self.formed.as_mut();
        if let Some(formed) = formed.filter(|formed| formed.config.version < config.version) {
            let left = std::mem::replace(&mut formed.config, config.clone());
            self.note_previous(left);
            self.config_vote = ConfigVote::default();
            self.raise_floor(config.floor());
        }
    }

    /// Votes about the next configuration, as an acceptor of Paxos.
    pub(super) fn propose_config(
        &mut self,
        binding: &Binding,
        ballot: ConfigBallot,
        config: Option<&RegionSet>,
    ) -> Result<Outcome, Refusal> {
        self.check_binding(binding, None)?;
        let current = self.config().ok_or(Refusal::NotFormed)?;
        if current.version == ConfigVersion::LOCAL {
            return Err(Refusal::NoCommonConfig);
        }
        let is_any = Mutation::ChangesAnything.is_planted();
        if config.is_some_and(|next| !is_any && !current.may_become(next)) {
            return Err(Refusal::ConfigConflict(Box::new(current.clone())));
        }
        let vote = &mut self.config_vote;
        if Some(ballot) >= vote.promised {
            vote.promised = Some(ballot);
            if let Some(config) = config {
                vote.accepted = Some((ballot, config.clone()));
            }
        }
        Ok(Outcome::ConfigVote(vote.clone()))
    }

    pub(super) fn raise_floor(&mut self, floor: Ballot) {
        self.floor = self.floor.max(floor);
        self.highest_ballot = self.highest_ballot.max(floor);
        for state in self
            .resources
            .values_mut()
            .filter(|state| state.promised < floor)
        {
            (state.promised, state.promised_to) = (floor, None);
        }
    }
}
