//! Random walks of the vote about one version, while the disks of a region go back in time (L36).
//!
//! New groups of different regions propose themselves, and the old groups still answer. Messages
//! are lost, doubled and reordered. No region hears of a decision, so the vote goes on after it.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_protocol::controller::{ControllerCommand, RecoveryAnswer, RegionRecovery};
use quorate_protocol::formation::{ClusterCommand, ClusterFormation, ClusterSettings, RegionView};
use quorate_protocol::id::{ConfigVersion, ProcessId, RaftGroupId, RegionName, StoreGeneration};
use quorate_protocol::lease::{
    Acceptor, ConfigBallot, ConfigVote, Drift, Op, OpKind, Outcome, RegionSet, RequestKind, Time,
};

use super::controller::{empty_answer, leader_of, recover};
use super::dice::Dice;
use super::scenario::{TERM, active};
use super::{SEEDS, seeds};

const TICK: Duration = Duration::from_millis(250);
const TICKS: usize = 60;
/// The age of a recovery whose wait is over, and that still needs the answers of enough regions.
const WAITED: Duration = TERM.saturating_add(Duration::from_secs(1));

#[derive(Clone)]
enum Message {
    /// `from` is the region that recovers by this proposal.
    Proposal {
        from: Option<usize>,
        to: usize,
        ballot: ConfigBallot,
        config: Option<RegionSet>,
    },
    Vote {
        from: usize,
        to: usize,
        vote: ConfigVote,
    },
    View {
        to: usize,
        view: Box<RegionView>,
    },
}

struct Walk {
    dice: Dice,
    now: Time,
    config: RegionSet,
    regions: Vec<(Acceptor, RegionRecovery)>,
    proposers: Vec<ClusterFormation>,
    messages: Vec<Message>,
    log_index: u64,
    /// The groups of each configuration that a proposer has found decided.
    decided: BTreeSet<Vec<RaftGroupId>>,
}

fn name(region: usize) -> RegionName {
    RegionName::new(&format!("r{region}")).unwrap()
}

fn number(region: &RegionName) -> usize {
    region.as_str()[1..].parse().unwrap()
}

impl Walk {
    fn new(seed: u64, count: usize) -> Self {
        let groups = (0..count)
            .map(|at| (name(at), RaftGroupId(at as u128)))
            .collect();
        let config = RegionSet::common(ConfigVersion::FIRST, groups, Drift::DEFAULT, TERM);
        let region = |at| {
            let acceptor = active(&config, &name(at), StoreGeneration(0));
            (
                acceptor,
                RegionRecovery::new(name(at), ProcessId(at as u128)),
            )
        };
        Self {
            dice: Dice::new(seed),
            now: Time(0),
            regions: (0..count).map(region).collect(),
            config,
            proposers: Vec::new(),
            messages: Vec::new(),
            log_index: 1,
            decided: BTreeSet::new(),
        }
    }

    fn add_proposer(&mut self) {
        let (lost, id) = (self.dice.below(self.regions.len()), self.dice.any().into());
        let settings = ClusterSettings {
            process: ProcessId(id),
            region: name(lost),
            regions: self.config.regions.keys().cloned().collect(),
            lost_group: Some(RaftGroupId(lost as u128)),
            first_version: ConfigVersion::FIRST,
            drift: Drift::DEFAULT,
            term_max: TERM,
            poll_interval: TICK,
        };
        let own = RegionView {
            region: name(lost),
            current: RegionSet::local(name(lost), RaftGroupId(id), Drift::DEFAULT, TERM),
            accepted: None,
            vote: ConfigVote::default(),
            group: RaftGroupId(id),
        };
        let mut proposer = ClusterFormation::new(settings, self.now);
        proposer.handle_own(self.now, own);
        self.proposers.push(proposer);
    }

    fn apply(&mut self, region: usize, kind: OpKind) -> Outcome {
        let (acceptor, _) = &mut self.regions[region];
        let (binding, process) = (acceptor.binding().unwrap(), ProcessId(0));
        self.log_index += 1;
        acceptor
            .apply(
                self.log_index,
                &[Op {
                    binding,
                    process,
                    kind,
                }],
            )
            .remove(0)
    }

    fn tick(&mut self) {
        self.now = self.now.after(TICK);
        (0..self.proposers.len()).for_each(|at| self.propose(at));
        (0..self.regions.len()).for_each(|at| self.recover(at, WAITED));
        for message in std::mem::take(&mut self.messages) {
            let fate = self.dice.below(10);
            if fate < 3 {
                self.messages.push(message.clone());
            }
            if (2..9).contains(&fate) {
                self.deliver(message);
            }
        }
    }

    fn propose(&mut self, proposer: usize) {
        self.proposers[proposer].handle_timeout(self.now);
        while let Some(command) = self.proposers[proposer].poll_command() {
            match command {
                ClusterCommand::Query(region) => {
                    let view = RegionView::of(&self.regions[number(&region)].0);
                    let (to, view) = (proposer, Box::new(view.unwrap()));
                    self.messages.push(Message::View { to, view });
                }
                ClusterCommand::Send { region, kind, .. } => match kind {
                    RequestKind::ProposeConfig { ballot, config } => {
                        let (from, to) = (None, number(&region));
                        self.messages.push(Message::Proposal {
                            from,
                            to,
                            ballot,
                            config,
                        });
                    }
                    RequestKind::ActivateConfig(config) => {
                        self.decided.insert(config.regions.into_values().collect());
                    }
                    other => panic!("{other:?}"),
                },
                other => panic!("{other:?}"),
            }
        }
    }

    fn recover(&mut self, region: usize, elapsed: Duration) {
        let (acceptor, recovery) = &mut self.regions[region];
        for command in recover(recovery, self.now, &leader_of(acceptor), acceptor, elapsed) {
            let (to, ballot, config) = match command {
                ControllerCommand::Propose(op) => {
                    let OpKind::ProposeConfig { ballot, config } = op.kind else {
                        self.apply(region, op.kind);
                        continue;
                    };
                    (region, ballot, config)
                }
                ControllerCommand::Ask(other, request) => {
                    let RequestKind::ProposeConfig { ballot, config } = request.kind else {
                        let (_, recovery) = &mut self.regions[region];
                        recovery.handle_answer(other, empty_answer(request));
                        continue;
                    };
                    (number(&other), ballot, config)
                }
                other => panic!("{other:?}"),
            };
            self.messages.push(Message::Proposal {
                from: Some(region),
                to,
                ballot,
                config,
            });
        }
    }

    fn deliver(&mut self, message: Message) {
        match message {
            Message::Proposal {
                from,
                to,
                ballot,
                config,
            } => {
                let outcome = self.apply(to, OpKind::ProposeConfig { ballot, config });
                if let (Some(asker), Outcome::ConfigVote(vote)) = (from, outcome)
                    && asker != to
                {
                    let (from, to) = (to, asker);
                    self.messages.push(Message::Vote { from, to, vote });
                }
            }
            Message::Vote { from, to, vote } => {
                let (_, recovery) = &mut self.regions[to];
                let answer = RecoveryAnswer::Voted(self.config.version, vote);
                recovery.handle_answer(name(from), answer);
            }
            Message::View { to, view } => self.proposers[to].handle_view(self.now, *view),
        }
    }

    fn is_recovering(&self) -> bool {
        self.regions.iter().any(|(it, _)| it.recovery().is_some())
    }
}

/// Returns the number of contents that were decided for the version.
fn contents(seed: u64, recovers: bool) -> usize {
    let mut walk = Walk::new(seed, [3, 3, 4, 5][seed as usize % 4]);
    let region = walk.dice.below(walk.regions.len());
    let starts = [0, walk.dice.below(20), walk.dice.below(40)];
    let goes_back = 1 + walk.dice.below(20);
    let mut copies = Vec::new();
    for tick in 0..TICKS {
        if starts.contains(&tick) {
            walk.add_proposer();
        }
        if tick < goes_back {
            copies.push(walk.regions[region].0.clone());
        } else if tick == goes_back {
            walk.regions[region].0 = copies.swap_remove(walk.dice.below(tick));
            if recovers {
                walk.apply(region, OpKind::Recover([].into()));
            }
        }
        walk.tick();
    }
    walk.decided.len()
}

#[test]
fn l36_a_version_has_one_content_although_a_region_forgets_its_vote() {
    let mut decided = 0;
    for seed in seeds(SEEDS) {
        let contents = contents(seed, true);
        assert!(contents <= 1, "seed {seed}");
        decided += contents;
    }
    assert!(
        decided >= seeds(SEEDS).count() / 2,
        "only {decided} walks decided"
    );
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_region_that_votes_on_after_it_went_back_breaks_i9() {
    assert!((0..SEEDS).any(|seed| contents(seed, false) > 1));
}

#[test]
fn l36_regions_that_recover_together_all_regain_their_votes() {
    for seed in 0..100 {
        let mut walk = Walk::new(seed, 1 + seed as usize % 5);
        if walk.regions.len() > 2 {
            walk.add_proposer();
        }
        (0..walk.dice.below(15)).for_each(|_| walk.tick());
        walk.proposers.clear();
        walk.messages
            .retain(|it| !matches!(it, Message::View { .. }));
        for region in 0..walk.regions.len() {
            walk.apply(region, OpKind::Recover([].into()));
        }
        (0..2 * TICKS).for_each(|_| walk.tick());
        assert!(!walk.is_recovering(), "seed {seed}");
    }
}

#[test]
fn l36_a_lost_region_delays_the_recovery_of_another_one_but_not_for_ever() {
    let mut walk = Walk::new(0, 3);
    walk.apply(0, OpKind::Recover([].into()));
    for (elapsed, waits) in [(WAITED, true), (3 * TERM, false)] {
        for _ in 0..10 {
            walk.now = walk.now.after(TICK);
            walk.recover(0, elapsed);
            while let Some(message) = walk.messages.pop() {
                if !matches!(message, Message::Proposal { to: 2, .. }) {
                    walk.deliver(message);
                }
            }
        }
        assert_eq!(walk.is_recovering(), waits);
    }
}
