//! Scripted schedules in which a simpler protocol loses saved states (L29 to L34).
//!
//! Each is played with the rule and without it. A state is a number. The question is always: from
//! which state does the next instance start?

use std::time::Duration;

use quorate::host::{PlantedFault, plant};
use quorate_protocol::id::{
    Ballot, ConfigVersion, ProcessId, RaftGroupId, RegionName, ResourceId, ResourceName,
    StoreGeneration,
};
use quorate_protocol::lease::{
    Acceptor, Binding, Drift, GrantTerms, Op, OpKind, Outcome, RegionSet, SaveLabel, State,
};
use quorate_protocol::mutations::Mutation;

const TERM: Duration = Duration::from_secs(4);
/// The regions.
const A: usize = 0;
const B: usize = 1;
const C: usize = 2;
const D: usize = 3;
const E: usize = 4;
/// The first holder, and later ones.
const H: u128 = 1;
const X: u128 = 2;
const Y: u128 = 3;
const Z: u128 = 4;

/// A state with its label; `None` for nothing.
type Saved = Option<(SaveLabel, u32)>;

/// Regions without clocks: the test says when a grant has expired.
struct Regions {
    all: Vec<Acceptor>,
    resource: ResourceId,
    index: u64,
    _fault: PlantedFault,
}

impl Regions {
    fn new(count: usize) -> Self {
        Self::with(count, None)
    }

    fn with(count: usize, mutation: Option<Mutation>) -> Self {
        let fault = plant(mutation);
        let name = |at| RegionName::new(&format!("region-{at}")).unwrap();
        let group = |at| RaftGroupId(at as u128);
        let config = RegionSet {
            version: ConfigVersion::FIRST,
            regions: (0..count).map(|at| (name(at), group(at))).collect(),
            first_ballot: 0,
            drift: Drift::DEFAULT,
            term_max: TERM,
        };
        let region = |at| {
            let local = RegionSet::local(name(at), group(at), config.drift, TERM);
            let binding = Binding {
                config: local.version,
                group: group(at),
            };
            let kinds = [
                OpKind::Form {
                    region: name(at),
                    config: local,
                    generation: StoreGeneration(0),
                },
                OpKind::AcceptConfig(config.clone()),
                OpKind::ActivateConfig(config.clone()),
            ];
            let ops = kinds.map(|kind| Op {
                binding,
                process: ProcessId(0),
                kind,
            });
            let mut acceptor = Acceptor::default();
            acceptor.apply(1, &ops);
            acceptor
        };
        Self {
            all: (0..count).map(region).collect(),
            resource: ResourceId::global(ResourceName::new("billing").unwrap()),
            index: 1,
            _fault: fault,
        }
    }

    fn apply(&mut self, region: usize, process: u128, kind: OpKind) -> Outcome {
        self.index += 1;
        let op = Op {
            binding: self.all[region].binding().unwrap(),
            process: ProcessId(process),
            kind,
        };
        self.all[region].apply(self.index, &[op]).remove(0)
    }

    /// A Prepare that arrives after another process's grant has expired there.
    fn promise(&mut self, region: usize, process: u128, ballot: u64) {
        let acceptor = &self.all[region];
        let grant = acceptor.grant(&self.resource);
        let evidence = grant.map(|grant| acceptor.evidence(grant));
        let kind = OpKind::Promise {
            resource: self.resource.clone(),
            ballot: at(ballot),
            evidence,
        };
        let outcome = self.apply(region, process, kind);
        assert!(matches!(outcome, Outcome::Promised { .. }), "{outcome:?}");
    }

    /// Returns the state that the region had when it accepted.
    fn accept(&mut self, region: usize, process: u128, ballot: u64, epoch: u64) -> Saved {
        let terms = GrantTerms {
            ballot: at(ballot),
            epoch: at(epoch).into(),
            term: TERM,
            lock_delay: Duration::ZERO,
        };
        let kind = OpKind::Accept {
            resource: self.resource.clone(),
            terms,
        };
        let outcome = self.apply(region, process, kind);
        assert!(matches!(outcome, Outcome::Accepted { .. }), "{outcome:?}");
        self.saved(region)
    }

    fn saved(&self, region: usize) -> Saved {
        let saved = self.all[region].saved(&self.resource)?;
        let bytes = &saved.state.as_ref()?.bytes[..];
        Some((saved.label, u32::from_le_bytes(bytes.try_into().unwrap())))
    }

    /// Whether the region confirms that it has this state or a later one of the epoch.
    fn save(&mut self, region: usize, process: u128, label: (u64, u64), state: u32) -> bool {
        let label = SaveLabel {
            epoch: at(label.0).into(),
            version: label.1,
        };
        let bytes = state.to_le_bytes().to_vec().into();
        let kind = OpKind::Save {
            resource: self.resource.clone(),
            label,
            state: Some(State { shape: 0, bytes }),
        };
        match self.apply(region, process, kind) {
            Outcome::Saved(known) => known.is_some_and(|it| it.epoch == label.epoch && it >= label),
            _ => false,
        }
    }

    fn release(&mut self, region: usize, process: u128, epoch: u64) {
        let kind = OpKind::Release {
            resource: self.resource.clone(),
            epoch: at(epoch).into(),
            highest_ballot: at(epoch),
        };
        self.apply(region, process, kind);
    }

    /// Wins the resource in these regions. Returns what they had.
    fn win(&mut self, regions: &[usize], process: u128, ballot: u64) -> Vec<Saved> {
        for region in regions {
            self.promise(*region, process, ballot);
        }
        let accept = |region: &usize| self.accept(*region, process, ballot, ballot);
        regions.iter().map(accept).collect()
    }

    /// The first holder wins everywhere, and saves state 10.
    fn hold(&mut self) {
        let all: Vec<_> = (0..self.all.len()).collect();
        self.win(&all, H, 1);
        self.save_in(&all, H, (1, 1), 10);
    }

    fn save_in(&mut self, regions: &[usize], process: u128, label: (u64, u64), state: u32) {
        for region in regions {
            assert!(self.save(*region, process, label, state));
        }
    }
}

fn at(ballot: u64) -> Ballot {
    Ballot(Ballot::floor(ConfigVersion::FIRST).0 + ballot)
}

fn latest(saved: &[Saved]) -> u32 {
    saved.iter().flatten().max().expect("something is saved").1
}

/// X starts from 10 although H had sent 11. X saves 20, which only region a hears. Without the
/// start state under its own epoch, Y starts from 11, and Z from 20, which does not come of 11.
fn late_saves_after_a_successor(saves_start: bool) -> bool {
    let mut regions = Regions::new(3);
    regions.hold();
    regions.promise(B, X, 4);
    regions.accept(B, H, 5, 1);
    regions.promise(C, X, 4);
    regions.promise(A, X, 4);
    let read = [regions.accept(A, X, 4, 4), regions.accept(C, X, 4, 4)];
    assert_eq!(latest(&read), 10);
    if saves_start {
        regions.save_in(&[A, C], X, (4, 1), 10);
    }
    regions.save(A, X, (4, 2), 20);
    regions.release(C, X, 4);
    regions.accept(C, H, 5, 1);
    for region in [B, C] {
        regions.save(region, H, (1, 2), 11);
    }
    let next = latest(&regions.win(&[B, C], Y, 7));
    if saves_start {
        regions.save_in(&[B, C], Y, (7, 1), next);
    }
    let last = latest(&regions.win(&[A, B], Z, 8));
    next == 11 && last == 20
}

#[test]
fn l31_a_start_state_is_saved_even_if_all_regions_agree() {
    assert!(late_saves_after_a_successor(false));
    assert!(!late_saves_after_a_successor(true));
}

/// H restarts in place from 10, and this start state reaches region c alone. X starts from 11.
fn restart_in_place(saves_start: bool) -> bool {
    let mut regions = Regions::new(3);
    regions.hold();
    regions.save_in(&[A, B, C], H, (1, 2), 11);
    regions.save(C, H, (1, 3), 10);
    let next = latest(&regions.win(&[A, B], X, 4));
    if saves_start {
        regions.save_in(&[A, B], X, (4, 1), next);
    }
    next == 11 && latest(&regions.win(&[B, C], Y, 5)) != 11
}

#[test]
fn l31_a_start_state_that_reached_one_region_comes_back_no_more() {
    assert!(restart_in_place(false));
    assert!(!restart_in_place(true));
}

/// Which answers X takes its start state from.
#[derive(PartialEq)]
enum Load {
    Promises,
    Accepts,
}

/// X has two promises while H still holds by the others. Returns whether X misses a saved state.
fn save_between_promise_and_accept(mutation: Option<Mutation>, load: &Load) -> bool {
    let mut regions = Regions::with(3, mutation);
    regions.hold();
    regions.promise(C, X, 2);
    let promised_by_c = regions.saved(C);
    regions.accept(C, H, 3, 1);
    regions.promise(B, X, 2);
    let promised_by_b = regions.saved(B);
    let by_b = regions.accept(B, X, 2, 2);
    let other = if mutation.is_some() { B } else { A };
    let is_saved = regions.save(C, H, (1, 2), 11) && regions.save(other, H, (1, 2), 11);
    regions.promise(A, X, 2);
    let by_a = regions.accept(A, X, 2, 2);
    let start = match load {
        Load::Promises => latest(&[promised_by_b, promised_by_c]),
        Load::Accepts => latest(&[by_a, by_b]),
    };
    is_saved && start != 11
}

#[test]
fn l29_a_save_needs_the_grant_of_its_epoch() {
    let without = Some(Mutation::SavesWithoutGrant);
    assert!(save_between_promise_and_accept(without, &Load::Accepts));
    assert!(!save_between_promise_and_accept(None, &Load::Accepts));
}

#[test]
fn l30_the_state_is_read_with_the_accepts_not_with_the_promises() {
    assert!(save_between_promise_and_accept(None, &Load::Promises));
}

/// X's attempt outlives its grant in region c, where H saves a state meanwhile.
fn attempt_that_outlives_a_grant(reads_first_answers: bool) -> bool {
    let mut regions = Regions::new(5);
    regions.hold();
    regions.promise(C, X, 2);
    regions.promise(D, X, 2);
    regions.accept(D, H, 3, 1);
    regions.promise(E, X, 2);
    let [c, e] = [C, E].map(|region| regions.accept(region, X, 2, 2));
    regions.promise(C, Y, 3);
    regions.accept(C, H, 4, 1);
    regions.save_in(&[A, C, D], H, (1, 2), 11);
    regions.promise(B, X, 2);
    regions.promise(A, X, 2);
    let [b, a] = [B, A].map(|region| regions.accept(region, X, 2, 2));
    let read = if reads_first_answers {
        [c, e, b]
    } else {
        [a, b, e]
    };
    latest(&read) != 11
}

#[test]
fn l30_the_state_is_read_in_the_regions_whose_grants_make_the_win() {
    assert!(attempt_that_outlives_a_grant(true));
    assert!(!attempt_that_outlives_a_grant(false));
}

#[test]
fn l30_the_state_is_read_in_a_majority_of_all_regions() {
    let mut regions = Regions::new(5);
    regions.win(&[A, B, C], H, 1);
    regions.save_in(&[A, B, C], H, (1, 1), 10);
    let read = regions.win(&[C, D, E], X, 5);
    assert_eq!(latest(&read), 10);
    assert_eq!(read[1..], [None; 2], "two of the three know nothing");
}

/// Region c confirms state 11 and returns from an older copy. It copies the states of the others at
/// once or after its wait. Only then does region a get state 11. H counts both answers, unless the
/// save has a deadline that ends before the wait. Returns whether a saved state is lost.
fn recovery(copies_at_once: bool, save_has_deadline: bool) -> bool {
    let mut regions = Regions::new(3);
    regions.hold();
    let copy = regions.all[C].clone();
    regions.save_in(&[C], H, (1, 2), 11);
    regions.all[C] = copy;
    regions.apply(C, 0, OpKind::Recover([].into()));
    let known = regions.all[A].saved(&regions.resource).cloned();
    let states = known.map(|saved| (regions.resource.clone(), saved));
    regions.apply(C, 0, OpKind::ImportStates(states.into_iter().collect()));
    regions.save_in(&[A], H, (1, 2), 11);
    let is_saved = copies_at_once || !save_has_deadline;
    let began = regions.all[C].recovery().expect("it recovers");
    let floor = at(9);
    regions.apply(C, 0, OpKind::EndRecovery { began, floor });
    is_saved && latest(&regions.win(&[B, C], X, 20)) != 11
}

#[test]
fn l34_a_region_copies_states_after_its_wait_and_a_save_has_a_deadline() {
    assert!(recovery(true, true) && recovery(false, false));
    assert!(!recovery(false, true));
}

/// The answers to a save are lost, and it is sent again.
#[test]
fn l29_a_repeated_save_is_confirmed_again() {
    let mut regions = Regions::new(3);
    regions.win(&[A, B], H, 1);
    for _ in 0..2 {
        regions.save_in(&[A, B], H, (1, 1), 10);
    }
}

/// State 11 reaches region a alone. The next instance starts from 10 under the same epoch.
fn versions_after_a_restart(version: u64) -> bool {
    let mut regions = Regions::new(3);
    regions.hold();
    regions.save(A, H, (1, 2), 11);
    let by_all = [A, B].map(|region| regions.save(region, H, (1, version), 20));
    by_all == [true; 2] && latest(&regions.win(&[A, C], X, 5)) != 20
}

#[test]
fn l29_a_version_is_never_used_again() {
    assert!(versions_after_a_restart(2));
    assert!(!versions_after_a_restart(3));
}

/// A planned hand-off: the Release is sent before or after the last save is confirmed.
fn hand_off(releases_first: bool) -> u32 {
    let mut regions = Regions::new(3);
    regions.hold();
    let release = |regions: &mut Regions| {
        for region in [A, B, C] {
            regions.release(region, H, 1);
        }
    };
    if releases_first {
        release(&mut regions);
    }
    for region in [A, B, C] {
        regions.save(region, H, (1, 2), 11);
    }
    release(&mut regions);
    latest(&regions.win(&[A, B], X, 5))
}

#[test]
fn l33_a_lease_is_released_after_the_last_save() {
    assert_eq!([true, false].map(hand_off), [10, 11]);
}
