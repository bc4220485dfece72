//! Forming the first common configuration, with real acceptors.

use std::time::Duration;

use quorate_protocol::formation::{
    ClusterCommand, ClusterFormation, ClusterProblem, ClusterSettings, RegionView,
};
use quorate_protocol::id::{
    ConfigVersion, ProcessId, RaftGroupId, RegionName, ResourceId, ResourceName, StoreGeneration,
};
use quorate_protocol::lease::{
    Acceptor, ApplyTimes, Binding, Decision, Drift, Op, OpKind, Outcome, RegionSet, Request,
    RequestKind, Seq, Time,
};

const TERM: Duration = Duration::from_secs(4);

pub(crate) fn name(text: &str) -> RegionName {
    RegionName::new(text).unwrap()
}

pub(crate) fn settings(region: &str, regions: &[&str], drift: Drift) -> ClusterSettings {
    ClusterSettings {
        process: ProcessId(1),
        region: name(region),
        regions: regions.iter().map(|text| name(text)).collect(),
        lost_group: None,
        first_version: ConfigVersion::FIRST,
        drift,
        term_max: TERM,
        poll_interval: Duration::from_millis(500),
    }
}

/// A region whose log applies each operation at once.
pub(crate) struct Region {
    pub(crate) name: RegionName,
    pub(crate) group: RaftGroupId,
    pub(crate) acceptor: Acceptor,
    pub(crate) cluster: ClusterFormation,
    index: u64,
    pub(crate) reports: Vec<ClusterProblem>,
    /// Whether its nodes were told to discard their replicas.
    pub(crate) is_discarded: bool,
}

impl Region {
    pub(crate) fn new(text: &str, group: u128, regions: &[&str], drift: Drift) -> Self {
        let settings = settings(text, regions, drift);
        let mut region = Self {
            name: name(text),
            group: RaftGroupId(group),
            acceptor: Acceptor::default(),
            cluster: ClusterFormation::new(settings, Time(0)),
            index: 0,
            reports: Vec::new(),
            is_discarded: false,
        };
        let config = RegionSet::local(name(text), RaftGroupId(group), drift, TERM);
        let form = OpKind::Form {
            region: name(text),
            config,
            generation: StoreGeneration(group),
        };
        assert_eq!(region.apply(form), Outcome::Formed);
        region
    }

    /// Handles a request of another region's leader.
    pub(crate) fn handle(&mut self, binding: Binding, kind: RequestKind) {
        let request = Request {
            binding,
            process: ProcessId(1),
            seq: Seq::default(),
            kind,
        };
        let decision = ApplyTimes::default().decide(&self.acceptor, Time(0), &request);
        if let Decision::Propose(op) = decision {
            self.index += 1;
            self.acceptor.apply(self.index, &[op]);
        }
    }

    pub(crate) fn apply(&mut self, kind: OpKind) -> Outcome {
        self.index += 1;
        let config = self
            .acceptor
            .config()
            .map_or(ConfigVersion::LOCAL, |config| config.version);
        let binding = Binding {
            config,
            group: self.group,
        };
        let mut outcomes = self.acceptor.apply(
            self.index,
            &[Op {
                binding,
                process: ProcessId(1),
                kind,
            }],
        );
        outcomes.pop().expect("one outcome for one operation")
    }

    pub(crate) fn view(&self) -> RegionView {
        RegionView::of(&self.acceptor).expect("it has formed")
    }

    pub(crate) fn version(&self) -> ConfigVersion {
        self.view().current.version
    }
}

/// Runs the commands of all regions for this many rounds. The region `down` neither sends nor
/// answers.
pub(crate) fn run(regions: &mut [Region], rounds: std::ops::Range<u64>, down: Option<usize>) {
    for round in rounds {
        let now = Time(round * 500_000_000);
        for index in (0..regions.len()).filter(|index| Some(*index) != down) {
            let view = regions[index].view();
            regions[index].cluster.handle_own(now, view);
            regions[index].cluster.handle_timeout(now);
            while let Some(command) = regions[index].cluster.poll_command() {
                match command {
                    ClusterCommand::Send {
                        region,
                        binding,
                        kind,
                    } => {
                        let mut up = regions.iter_mut().enumerate();
                        let asked = up.find(|(other, it)| {
                            Some(*other) != down && it.name == region && it.group == binding.group
                        });
                        if let Some((_, asked)) = asked {
                            asked.handle(binding, kind);
                        }
                    }
                    ClusterCommand::Discard => regions[index].is_discarded = true,
                    ClusterCommand::Query(asked) => {
                        let up = regions
                            .iter()
                            .enumerate()
                            .filter(|(other, _)| Some(*other) != down);
                        let views: Vec<_> = up
                            .filter(|(_, other)| other.name == asked)
                            .map(|(_, other)| other.view())
                            .collect();
                        // Deliver the answers in a different order to every second region.
                        let turned = views.iter().rev().filter(|_| index % 2 == 1).cloned();
                        let straight = views.iter().filter(|_| index % 2 == 0).cloned();
                        for view in turned.chain(straight) {
                            regions[index].cluster.handle_view(now, view);
                        }
                    }
                    ClusterCommand::Accept(config) => {
                        assert_eq!(
                            regions[index].apply(OpKind::AcceptConfig(config)),
                            Outcome::ConfigAccepted
                        );
                    }
                    ClusterCommand::Activate(config) => {
                        assert_eq!(
                            regions[index].apply(OpKind::ActivateConfig(config)),
                            Outcome::ConfigActive
                        );
                    }
                    ClusterCommand::Report(problem) => regions[index].reports.push(problem),
                }
                let view = regions[index].view();
                regions[index].cluster.handle_own(now, view);
            }
        }
    }
}

pub(crate) fn three() -> Vec<Region> {
    let names = ["east", "north", "west"];
    (1..)
        .zip(names)
        .map(|(group, text)| Region::new(text, group, &names, Drift::DEFAULT))
        .collect()
}

#[test]
fn all_regions_accept_the_configuration_once_and_then_use_it() {
    let mut regions = three();
    run(&mut regions, 0..10, None);
    for region in &regions {
        assert_eq!(region.version(), ConfigVersion::FIRST, "{}", region.name);
        assert_eq!(region.view().current, regions[0].view().current);
        assert_eq!(
            (region.index, &region.reports),
            (3, &Vec::new()),
            "form, accept and activate, once each"
        );
        assert!(region.cluster.is_active());
    }
    assert_eq!(regions[0].view().current.regions.len(), 3);
}

#[test]
fn a_majority_is_not_enough_for_the_first_configuration() {
    let mut regions = three();
    run(&mut regions, 0..10, Some(2));
    assert!(
        regions
            .iter()
            .all(|region| region.version() == ConfigVersion::LOCAL)
    );
    assert!(
        regions
            .iter()
            .all(|region| region.view().accepted.is_none())
    );
    run(&mut regions, 10..20, None);
    assert!(
        regions
            .iter()
            .all(|region| region.version() == ConfigVersion::FIRST)
    );
}

#[test]
fn a_region_that_was_unreachable_adopts_the_active_configuration() {
    let mut regions = three();
    // All regions have accepted. One is unreachable when the others activate the configuration.
    let groups = regions
        .iter()
        .map(|region| (region.name.clone(), region.group));
    let (version, drift) = (ConfigVersion::FIRST, Drift::DEFAULT);
    let common = RegionSet::common(version, groups.collect(), drift, TERM);
    for region in &mut regions {
        region.apply(OpKind::AcceptConfig(common.clone()));
    }
    regions[0].apply(OpKind::ActivateConfig(common.clone()));
    run(&mut regions, 0..5, Some(1));
    assert_eq!(regions[2].version(), ConfigVersion::FIRST);
    assert_eq!(regions[1].version(), ConfigVersion::LOCAL);
    run(&mut regions, 5..10, None);
    assert_eq!(regions[1].version(), ConfigVersion::FIRST);
}

#[test]
fn a_second_group_of_a_region_gets_no_vote_and_reports_it() {
    let mut regions = three();
    run(&mut regions, 0..10, None);
    let names = ["east", "north", "west"];
    regions.push(Region::new("west", 9, &names, Drift::DEFAULT));
    run(&mut regions, 10..20, None);
    let second = &regions[3];
    assert_eq!(second.version(), ConfigVersion::LOCAL);
    let listed = ClusterProblem::NotListed {
        by: name("east"),
        instead: Some(RaftGroupId(3)),
    };
    assert_eq!(second.reports, [listed]);
    assert!(
        regions[..3]
            .iter()
            .all(|region| region.version() == ConfigVersion::FIRST)
    );
}

#[test]
fn two_groups_of_a_region_prevent_the_first_configuration() {
    let names = ["east", "north", "west"];
    let mut regions = three();
    regions.push(Region::new("west", 9, &names, Drift::DEFAULT));
    run(&mut regions, 0..10, None);
    assert!(
        regions
            .iter()
            .all(|region| region.version() == ConfigVersion::LOCAL)
    );
    let twice = ClusterProblem::TwoGroups {
        region: name("west"),
        one: RaftGroupId(3),
        other: RaftGroupId(9),
    };
    assert_eq!(
        (&regions[0].reports, &regions[1].reports),
        (&vec![twice.clone()], &vec![twice])
    );
    let undecided = regions[..2]
        .iter()
        .all(|region| region.view().accepted.is_none());
    assert!(undecided, "who hears both takes neither for the region");

    // Without the second group, the cluster forms.
    regions.pop();
    run(&mut regions, 20..40, None);
    assert!(
        regions
            .iter()
            .all(|region| region.version() == ConfigVersion::FIRST)
    );
}

#[test]
fn regions_with_different_clock_drift_do_not_form_a_cluster() {
    let names = ["east", "north", "west"];
    let other = Drift::from_ppm(2_000).unwrap();
    let mut regions = three();
    regions[1] = Region::new("north", 2, &names, other);
    run(&mut regions, 0..10, None);
    assert!(
        regions
            .iter()
            .all(|region| region.version() == ConfigVersion::LOCAL)
    );
    let problem = ClusterProblem::BoundsDiffer {
        region: name("north"),
        drift: other,
        term_max: TERM,
    };
    assert_eq!(regions[0].reports, [problem]);
}

#[test]
fn regions_with_different_lists_of_regions_do_not_form_a_cluster() {
    let mut regions = vec![
        Region::new("east", 1, &["east", "west"], Drift::DEFAULT),
        Region::new("west", 2, &["east", "north", "west"], Drift::DEFAULT),
    ];
    run(&mut regions, 0..10, None);
    // West waits for north, which does not run. East must not continue without it.
    assert!(
        regions
            .iter()
            .all(|region| region.version() == ConfigVersion::LOCAL)
    );
}

#[test]
fn two_clusters_have_different_epochs_and_a_replacement_has_higher_ones() {
    let names = ["east", "north", "west"];
    let first_ballot = |groups: [u128; 3], version| {
        let mut regions = Vec::new();
        for (text, group) in names.into_iter().zip(groups) {
            let mut region = Region::new(text, group, &names, Drift::DEFAULT);
            let settings = ClusterSettings {
                first_version: version,
                ..settings(text, &names, Drift::DEFAULT)
            };
            region.cluster = ClusterFormation::new(settings, Time(0));
            regions.push(region);
        }
        run(&mut regions, 0..10, None);
        let billing = ResourceId::global(ResourceName::new("billing").unwrap());
        let promised = regions
            .iter()
            .map(|region| region.acceptor.promised(&billing));
        let promised: Vec<_> = promised.collect();
        assert!(
            promised.iter().all(|ballot| *ballot == promised[0]),
            "{promised:?}"
        );
        assert_eq!(promised[0].version(), version);
        promised[0]
    };
    let blue = first_ballot([1, 2, 3], ConfigVersion::FIRST);
    let green = first_ballot([1, 2, 4], ConfigVersion::FIRST);
    let rounds = blue.0.abs_diff(green.0);
    assert!(rounds > 1 << 16, "{rounds} between the two");
    assert!(first_ballot([1, 2, 3], ConfigVersion(2)) > blue.max(green));
}

#[test]
fn regions_that_replace_different_clusters_do_not_form_one() {
    let names = ["east", "north", "west"];
    let mut regions = three();
    let other = ClusterSettings {
        first_version: ConfigVersion(2),
        ..settings("north", &names, Drift::DEFAULT)
    };
    regions[1].cluster = ClusterFormation::new(other, Time(0));
    run(&mut regions, 0..10, None);
    assert!(
        regions
            .iter()
            .all(|region| region.version() == ConfigVersion::LOCAL)
    );
    let reports: Vec<_> = regions[0].reports.iter().map(ToString::to_string).collect();
    assert_eq!(
        reports,
        [
            "the region north forms this cluster with the configuration v2, and this region with v1; give all nodes the same \
          cluster.epochs_after"
        ]
    );
}

#[test]
fn problems_tell_an_operator_what_to_do() {
    let problems = [
        ClusterProblem::TwoGroups {
            region: name("west"),
            one: RaftGroupId(1),
            other: RaftGroupId(2),
        },
        ClusterProblem::NotListed {
            by: name("west"),
            instead: Some(RaftGroupId(2)),
        },
    ];
    let lacking = ClusterProblem::NotListed {
        by: name("west"),
        instead: None,
    };
    assert!(lacking.to_string().contains("quorate add-region"));
    assert!(
        problems
            .iter()
            .all(|problem| problem.to_string().contains("data directories"))
    );
    let bounds = ClusterProblem::BoundsDiffer {
        region: name("west"),
        drift: Drift::DEFAULT,
        term_max: TERM,
    };
    assert!(bounds.to_string().contains("give all regions the same"));
}
