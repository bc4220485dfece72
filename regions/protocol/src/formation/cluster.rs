//! Forming the cluster: all regions agree on the first *common configuration*, which lists every
//! region with its Raft group (L19, L21). Until then, each region has a configuration that lists
//! only itself.
//!
//! The leader of each region runs a [`ClusterFormation`]. No region leads the others. Each region
//! *accepts* the set of regions that it sees, by writing that set to its own log. When it has seen
//! every region accept the same set, it *activates* the set as its current configuration.
//!
//! A second Raft group of a region, or a region of another cluster, is not in the set of any
//! region. It therefore has no vote, and is reported to the operator. If an operator has confirmed
//! that a region's first group is lost, the second group takes its place (L28).
//!
//! Later the leaders go on asking each other, so that each region learns of a newer configuration.
//! The rules are in `docs/internals/lease-protocol.md`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{ConfigVersion, ProcessId, RaftGroupId, RegionName};
use crate::lease::{Acceptor, Binding, ConfigVote, Drift, RegionSet, RequestKind, Time};

use super::replacement::Replacement;

/// A region's answer is ignored after this many poll intervals.
const FRESH_POLLS: u32 = 4;
/// All regions must have given the same answers for this many poll intervals before a region
/// accepts the configuration.
const STABLE_POLLS: u32 = 2;
/// The factor by which the poll interval grows once the region uses a common configuration.
const ACTIVE_POLL_FACTOR: u32 = 8;

/// Settings of the cluster, from the configuration file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSettings {
    /// This process.
    pub process: ProcessId,
    /// This region.
    pub region: RegionName,
    /// All regions, including this one.
    pub regions: BTreeSet<RegionName>,
    /// The group of this region that an operator has confirmed to be lost.
    pub lost_group: Option<RaftGroupId>,
    /// The version of the first common configuration. It is [`ConfigVersion::FIRST`], or later if
    /// the cluster replaces a lost one.
    pub first_version: ConfigVersion,
    /// `r`: the bound on the clock drift of every host.
    pub drift: Drift,
    /// `D_max`: the longest lease term that a region grants.
    pub term_max: Duration,
    /// Time between two requests to the other regions, and between two repetitions of a proposal.
    pub poll_interval: Duration,
}

/// A region's formation state, as it is recorded in the region's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionView {
    /// The region.
    pub region: RegionName,
    /// Its current configuration. Before the first common one, it lists this region alone and has
    /// version 0.
    pub current: RegionSet,
    /// The first common configuration, if the region has accepted one.
    pub accepted: Option<RegionSet>,
    /// The region's vote on the next configuration. A recovering region shows an empty vote,
    /// because it may have forgotten its real vote (L36).
    pub vote: ConfigVote,
    /// The region's Raft group.
    pub group: RaftGroupId,
}

impl RegionView {
    /// Returns the state of the region behind `acceptor`, or `None` before it has formed.
    pub fn of(acceptor: &Acceptor) -> Option<Self> {
        Some(Self {
            region: acceptor.region()?.clone(),
            current: acceptor.config()?.clone(),
            accepted: acceptor.joined_config().cloned(),
            vote: match acceptor.recovery() {
                None => acceptor.config_vote().clone(),
                Some(_) => ConfigVote::default(),
            },
            group: acceptor.binding()?.group,
        })
    }

    /// Whether the region uses a common configuration.
    pub fn is_active(&self) -> bool {
        self.current.version >= ConfigVersion::FIRST
    }
}

/// A command to the driver, which must run them in this order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterCommand {
    /// Ask this region for its [`RegionView`].
    Query(RegionName),
    /// Propose [`OpKind::AcceptConfig`](crate::lease::OpKind::AcceptConfig) in this region's own
    /// log.
    Accept(RegionSet),
    /// Propose [`OpKind::ActivateConfig`](crate::lease::OpKind::ActivateConfig) in this region's
    /// own log.
    Activate(RegionSet),
    /// Send this request to another region. The answer is not needed, because the next
    /// [`RegionView`] of that region shows the result.
    Send {
        /// The region.
        region: RegionName,
        /// Its group and configuration.
        binding: Binding,
        /// The request.
        kind: RequestKind,
    },
    /// Discard this node's replica, because another Raft group has taken the place of its group.
    Discard,
    /// Report this problem to an operator.
    Report(ClusterProblem),
}

/// Problem that keeps the regions from forming a cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum ClusterProblem {
    /// A region has two groups.
    TwoGroups {
        /// The region.
        region: RegionName,
        /// The first group.
        one: RaftGroupId,
        /// The second group.
        other: RaftGroupId,
    },
    /// A region has a different bound on clock drift (`r`) or a different longest lease term
    /// (`D_max`) than this region.
    BoundsDiffer {
        /// The other region.
        region: RegionName,
        /// Its `r`.
        drift: Drift,
        /// Its `D_max`.
        term_max: Duration,
    },
    /// A region has accepted the same regions with another version.
    VersionsDiffer {
        /// The region.
        region: RegionName,
        /// Its version.
        theirs: ConfigVersion,
        /// The version that follows from this node's file.
        ours: ConfigVersion,
    },
    /// A region has accepted or uses another set of regions.
    RegionsDiffer {
        /// The region.
        region: RegionName,
        /// Its set of regions.
        theirs: BTreeMap<RegionName, RaftGroupId>,
    },
    /// The cluster does not list this node's Raft group for this region. The group has no vote,
    /// unless the cluster lists another group and an operator confirms that the listed group is
    /// lost.
    NotListed {
        /// The region that reported it.
        by: RegionName,
        /// The listed group, if there is one.
        instead: Option<RaftGroupId>,
    },
}

impl ClusterSettings {
    /// Returns the common configuration that these regions would form.
    fn common<'a>(&self, views: impl Iterator<Item = &'a RegionView>) -> RegionSet {
        let regions = views.map(|view| (view.region.clone(), view.group));
        let regions = regions.collect();
        RegionSet::common(self.first_version, regions, self.drift, self.term_max)
    }
}

impl fmt::Display for ClusterProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TwoGroups { region, one, other } => write!(
                f,
                "the region {region} has two Raft groups, {one} and {other}; stop the nodes of the wrong one, empty their data \
                 directories and start them again"
            ),
            Self::BoundsDiffer {
                region,
                drift,
                term_max,
            } => write!(
                f,
                "the region {region} has a clock drift of {drift} and a lease_max of {term_max:?}, which differ from this region's; give \
                 all regions the same"
            ),
            Self::VersionsDiffer {
                region,
                theirs,
                ours,
            } => write!(
                f,
                "the region {region} forms this cluster with the configuration {theirs}, and this region with {ours}; give all nodes \
                 the same cluster.epochs_after"
            ),
            Self::RegionsDiffer { region, theirs } => {
                write!(
                    f,
                    "the region {region} has other regions in its configuration than this one:"
                )?;
                theirs
                    .iter()
                    .try_for_each(|(name, group)| write!(f, " {name} ({group})"))?;
                f.write_str("; give all nodes the same regions")
            }
            Self::NotListed { by, instead: None } => write!(
                f,
                "the region {by} belongs to a running cluster that lacks this region; add it with `quorate add-region`"
            ),
            Self::NotListed {
                by,
                instead: Some(group),
            } => write!(
                f,
                "the configuration of the region {by} does not have this Raft group but {group} for this region; this group has no vote: \
                 empty the data directories of its nodes and start them again, so that they join the other group. If the disks of the \
                 other group are lost for good, set lost_group = \"{group}\" for this region and start its nodes again: then this group \
                 takes its place"
            ),
        }
    }
}

/// The state machine that leads one region to the first common configuration.
///
/// Call a `handle_*` method for each event. Then call [`Self::poll_command`] until it returns
/// `None`, and [`Self::handle_timeout`] at [`Self::next_deadline`] at the latest.
#[derive(Debug)]
pub struct ClusterFormation {
    pub(super) settings: ClusterSettings,
    own: Option<RegionView>,
    /// Recent answers of the other regions, with the time when each arrived.
    pub(super) views: BTreeMap<(RegionName, RaftGroupId), (Time, RegionView)>,
    /// The configuration that all regions would form, and since when it has been the same.
    common: Option<(RegionSet, Time)>,
    next_poll: Time,
    next_proposal: Time,
    commands: VecDeque<ClusterCommand>,
    reported: BTreeSet<ClusterProblem>,
    pub(super) problem: Option<ClusterProblem>,
    pub(super) replacement: Replacement,
}

impl ClusterFormation {
    /// Creates the state of a region that has heard nothing from the others.
    pub fn new(settings: ClusterSettings, now: Time) -> Self {
        Self {
            settings,
            own: None,
            views: BTreeMap::new(),
            common: None,
            next_poll: now,
            next_proposal: now,
            commands: VecDeque::new(),
            reported: BTreeSet::new(),
            problem: None,
            replacement: Replacement::default(),
        }
    }

    /// Whether this region uses the first common configuration or a later one.
    pub fn is_active(&self) -> bool {
        self.own.as_ref().is_some_and(RegionView::is_active)
    }

    /// Sets the regions that are asked, this one included.
    pub fn set_regions(&mut self, regions: BTreeSet<RegionName>) {
        self.settings.regions = regions;
    }

    /// Handles a change of this region's own state.
    pub fn handle_own(&mut self, now: Time, view: RegionView) {
        if self.own.as_ref() != Some(&view) {
            self.own = Some(view);
            self.next_proposal = now;
        }
        self.advance(now);
    }

    /// Handles the answer of another region.
    pub fn handle_view(&mut self, now: Time, view: RegionView) {
        if view.region == self.settings.region || !self.settings.regions.contains(&view.region) {
            return;
        }
        self.views
            .insert((view.region.clone(), view.group), (now, view));
        self.advance(now);
    }

    /// Handles the passing of time.
    pub fn handle_timeout(&mut self, now: Time) {
        self.advance(now);
    }

    /// Returns the next command.
    pub fn poll_command(&mut self) -> Option<ClusterCommand> {
        self.commands.pop_front()
    }

    /// Returns when [`Self::handle_timeout`] must be called; `None` before the region has a state.
    pub fn next_deadline(&self) -> Option<Time> {
        self.own.as_ref().map(|_| self.next_poll)
    }

    fn advance(&mut self, now: Time) {
        let Some(own) = self.own.clone() else { return };
        let factor = if own.is_active() {
            ACTIVE_POLL_FACTOR
        } else {
            1
        };
        let interval = self.settings.poll_interval * factor;
        if now >= self.next_poll {
            self.next_poll = now.after(interval);
            let others = self
                .settings
                .regions
                .iter()
                .filter(|region| **region != self.settings.region);
            self.commands
                .extend(others.cloned().map(ClusterCommand::Query));
        }
        let oldest = now.before(interval * FRESH_POLLS);
        self.views.retain(|_, (heard, _)| *heard >= oldest);
        let decided = self.decide(now, &own);
        self.problem = decided.as_ref().err().cloned();
        match decided {
            Err(problem) => self.report(problem),
            Ok(proposals) if !proposals.is_empty() && now >= self.next_proposal => {
                self.next_proposal = now.after(self.settings.poll_interval);
                self.commands.extend(proposals);
            }
            Ok(_) => {}
        }
    }

    fn decide(
        &mut self,
        now: Time,
        own: &RegionView,
    ) -> Result<Vec<ClusterCommand>, ClusterProblem> {
        let views: Vec<_> = self.views.values().map(|(_, view)| view).collect();
        let active = views.iter().filter(|view| view.is_active());
        let newest = active.min_by_key(|view| Reverse(view.current.version));
        let newest = newest.copied();
        if own.is_active() {
            let newer = newest.filter(|newest| newest.current.supersedes(&own.current));
            return Ok(newer.map_or(Vec::new(), |newer| Self::follow(own, &newer.current)));
        }
        if let Some(newest) = newest.cloned() {
            return self.join_active(now, own, &newest);
        }
        if let Some([one, other]) = views
            .array_windows()
            .find(|[one, other]| one.region == other.region)
        {
            let (region, one, other) = (one.region.clone(), one.group, other.group);
            return Err(ClusterProblem::TwoGroups { region, one, other });
        }
        if views.len() + 1 < self.settings.regions.len() {
            return Ok(Vec::new());
        }
        let common = self.settings.common(views.iter().copied().chain([own]));
        for view in &views {
            let RegionSet {
                drift, term_max, ..
            } = view.current;
            if (drift, term_max) != (common.drift, common.term_max) {
                return Err(ClusterProblem::BoundsDiffer {
                    region: view.region.clone(),
                    drift,
                    term_max,
                });
            }
        }
        for view in views.iter().copied().chain([own]) {
            if let Some(other) = view
                .accepted
                .as_ref()
                .filter(|accepted| **accepted != common)
            {
                if other.regions == common.regions && other.version != common.version {
                    return Err(ClusterProblem::VersionsDiffer {
                        region: view.region.clone(),
                        theirs: other.version,
                        ours: common.version,
                    });
                }
                return Err(other_regions(view, other));
            }
        }
        let by_all = views.iter().all(|view| view.accepted.is_some());
        let since = match &self.common {
            Some((same, since)) if *same == common => *since,
            _ => now,
        };
        self.common = Some((common.clone(), since));
        // Wait before accepting, because a region accepts a first configuration only once, and can
        // never change it. The delay leaves time to notice that some region has two Raft groups.
        // Only another region can notice that, so a sole region does not wait.
        let settled =
            views.is_empty() || now.since(since) >= self.settings.poll_interval * STABLE_POLLS;
        let next = match &own.accepted {
            None => settled.then_some(ClusterCommand::Accept(common)),
            Some(_) if by_all => Some(ClusterCommand::Activate(common)),
            Some(_) => None,
        };
        Ok(next.into_iter().collect())
    }

    /// Handles the case that another region already uses a common configuration, while this region
    /// does not. There are three possibilities: this region has accepted the same configuration, it
    /// takes the place of a lost Raft group, or it does not belong to that cluster.
    fn join_active(
        &mut self,
        now: Time,
        own: &RegionView,
        newest: &RegionView,
    ) -> Result<Vec<ClusterCommand>, ClusterProblem> {
        let config = &newest.current;
        let listed = config.regions.get(&own.region).copied();
        let is_listed = listed == Some(own.group);
        match &own.accepted {
            Some(accepted) if accepted == config || config.supersedes(accepted) => {
                Ok(Self::follow(own, config))
            }
            None if is_listed || (listed.is_some() && listed == self.settings.lost_group) => {
                Ok(self.replace(now, own, config))
            }
            _ if is_listed => Err(other_regions(newest, config)),
            _ => Err(ClusterProblem::NotListed {
                by: newest.region.clone(),
                instead: listed,
            }),
        }
    }

    /// Activates a newer configuration of this cluster. Discards the replica instead if that
    /// configuration lists another Raft group for this region. A region that was removed keeps its
    /// data, because the other regions may have to copy it (L40).
    fn follow(own: &RegionView, newer: &RegionSet) -> Vec<ClusterCommand> {
        vec![match newer.regions.get(&own.region) {
            Some(group) if *group != own.group => ClusterCommand::Discard,
            _ => ClusterCommand::Activate(newer.clone()),
        }]
    }

    fn report(&mut self, problem: ClusterProblem) {
        if self.reported.insert(problem.clone()) {
            self.commands.push_back(ClusterCommand::Report(problem));
        }
    }
}

fn other_regions(view: &RegionView, theirs: &RegionSet) -> ClusterProblem {
    ClusterProblem::RegionsDiffer {
        region: view.region.clone(),
        theirs: theirs.regions.clone(),
    }
}
