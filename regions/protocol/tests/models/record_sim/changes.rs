//! Records while regions are added and removed: a region imports them while it serves holders.

use quorate_protocol::controller::RegionSettling;
use quorate_protocol::id::{RaftGroupId, RegionName};
use quorate_protocol::mutations::Mutation;
use quorate_protocol::records::{ImportAnswer, ImportRequest, ShardOp};

use super::super::lease_sim::dice::Dice;
use super::region::Region;
use super::schedules::{A, ALL, B, C, D, E, K, op, play};
use super::world::{TERM, TICK, World, neighbour};

const SEEDS: u64 = 300;
const STEPS: usize = 600;

impl World {
    /// Adds an empty region, and lets all regions use the new set.
    fn add_region(&mut self) {
        let at = self.regions.len();
        let name = RegionName::new(&format!("new-{at}")).expect("a name");
        self.config = self
            .config
            .replacing(&name, RaftGroupId(1_000 + at as u128));
        let new = Region::entering(&name, &self.config);
        self.regions.push(new);
        self.activate_all();
    }

    fn remove_region(&mut self, region: usize) {
        self.config = self.config.removing(&self.regions[region].name);
        self.activate_all();
    }

    fn activate_all(&mut self) {
        for region in &mut self.regions {
            region.activate(&self.config);
        }
    }

    /// Lets a request of a region that settles arrive, or get lost.
    fn answer_settling(&mut self, region: usize, request: &ImportRequest, is_lost: bool) {
        let answer = if is_lost {
            ImportAnswer::Silent
        } else {
            self.deliver_import(request)
        };
        self.regions[region].answer_settling(self.now, request.tag, answer);
    }

    /// Lets a region settle. The `silent` regions do not answer.
    fn settle_region(&mut self, region: usize, silent: &[usize]) {
        for _ in 0..1_000 {
            let requests = self.regions[region].settle(self.now);
            if self.regions[region].has_settled() {
                return;
            }
            if requests.is_empty() {
                self.pass(TICK);
            }
            for request in requests {
                let is_lost = silent
                    .iter()
                    .any(|at| self.regions[*at].name == request.region);
                self.answer_settling(region, &request, is_lost);
            }
        }
        panic!("the region {region} does not settle");
    }

    /// Ends the imports of the regions that were added, for which the repairs wait.
    pub(super) fn settle_new_regions(&mut self) {
        for region in self.voting() {
            if self.regions[region].name.as_str().starts_with("new-") {
                self.regions[region].settling = RegionSettling::default();
                self.settle_region(region, &[]);
            }
        }
    }

    /// Lets a new holder start the key by these regions.
    fn start_by(&mut self, regions: &[usize]) {
        self.take_over(regions[0]);
        self.start(K);
        self.run(regions);
        self.pass(TICK);
        self.run(regions);
        assert!(self.actors.contains_key(K) || self.violation.is_some());
    }
}

#[test]
fn a_record_without_a_holder_reaches_the_regions_that_are_added() {
    play(1, &[Mutation::ImportsNothing], |world| {
        world.begin(A, &[A]);
        world.add_region();
        world.settle_region(B, &[]);
        world.add_region();
        world.start_by(&[B, C]);
    });
}

#[test]
fn a_region_settles_only_after_its_import_however_long_that_takes() {
    play(1, &[Mutation::SettlesEarly], |world| {
        world.begin(A, &[A]);
        world.add_region();
        for _ in 0..4 {
            for request in world.regions[B].settle(world.now) {
                world.answer_settling(B, &request, true);
            }
            world.pass(TERM);
        }
        world.settle_region(B, &[]);
        world.add_region();
        world.start_by(&[B, C]);
    });
}

#[test]
fn a_record_of_a_removed_region_reaches_one_that_had_missed_it() {
    play(3, &[Mutation::ImportsNothing], |world| {
        world.begin(B, &[B, C]);
        world.remove_region(C);
        world.settle_region(A, &[B]);
        world.remove_region(B);
        world.start_by(&[A]);
    });
}

#[test]
fn a_key_that_is_deleted_and_swept_during_its_import_does_not_come_back() {
    play(1, &[Mutation::NoFloor], |world| {
        world.begin(A, &[A]);
        world.add_region();
        let mut held_back = Vec::new();
        while held_back.is_empty() {
            for request in world.regions[B].settle(world.now) {
                if matches!(op(&request.request), Some(ShardOp::Import(..))) {
                    held_back.push(request);
                } else {
                    world.answer_settling(B, &request, false);
                }
            }
        }
        world.start_by(&[A, B]);
        world.settle();
        world.sweep_in(K, &[A, B]);
        world.answer_settling(B, &held_back[0], false);
        world.remove_region(A);
        world.start_by(&[B]);
    });
}

#[test]
fn a_late_save_of_an_old_holder_during_an_import_revives_no_key() {
    play(1, &[Mutation::ImportsFenceLate], |world| {
        let old = world.begin(A, &[A]);
        world.save(K);
        world.take_over(A);
        world.sweep_in(K, &[A]);
        world.add_region();
        // The old holder learns of the new region, and sends its save there too.
        for packet in world.take(|it| it.holder == old) {
            let answer = world.deliver(packet.region, &packet.request);
            world.answer(&packet, Some(answer));
        }
        while !world.regions[B].has_settled() {
            for request in world.regions[B].settle(world.now) {
                let op = op(&request.request);
                if matches!(op, Some(ShardOp::ImportFloors(floors)) if !floors.is_empty()) {
                    world.arrive(old, &[B]);
                }
                world.answer_settling(B, &request, false);
            }
        }
        world.remove_region(A);
        world.start_by(&[B]);
    });
}

#[test]
fn a_removed_region_that_recovers_deletes_no_key_in_another_region() {
    play(3, &[Mutation::ImportsWhenRemoved], |world| {
        world.begin(A, ALL);
        world.start(&neighbour(K));
        world.run(ALL);
        world.save_in(&neighbour(K), ALL);
        world.sweep_in(&neighbour(K), ALL);
        world.remove_region(C);
        world.regions[C].begin_recovery(world.now);
        let mut late_floors = Vec::new();
        for _ in 0..10 {
            world.pass(TERM);
            for request in world.import_requests(C) {
                if matches!(op(&request.request), Some(ShardOp::ImportFloors(_))) {
                    late_floors.push(request);
                } else {
                    let answer = world.deliver_import(&request);
                    world.regions[C].answer_recovery(world.now, request.tag, answer);
                }
            }
        }
        world.wipe(A);
        for request in &late_floors {
            world.deliver_import(request);
        }
        world.recover(A);
        world.start_by(&[A, B]);
    });
}

#[test]
fn the_last_region_settles_while_the_removed_one_stays_in_its_recovery() {
    play(1, &[], |world| {
        world.begin(A, &[A]);
        world.add_region();
        world.settle_region(B, &[]);
        world.settle_region(A, &[]);
        world.remove_region(B);
        world.regions[B].begin_recovery(world.now);
        for _ in 0..10 {
            world.pass(TERM);
            assert!(world.import_requests(B).is_empty());
            assert!(!world.regions[B].has_proposed_end());
        }
        world.settle_region(A, &[]);
        world.start_by(&[A]);
    });
}

#[test]
fn a_holder_does_not_start_from_a_copy_that_its_source_has_imported() {
    play(5, &[Mutation::TrustsCopies], |world| {
        world.begin(A, ALL);
        world.save_in(K, &[C]);
        world.replace(E);
        world.activate_all();
        world.pass(TERM);
        world.import(E, &[C]);
        world.end_recovery(E);
        world.take_over(A);
        world.run(&[A, B, D]);
        world.settle_region(A, &[]);
        world.start(K);
        world.run(&[A, B, D]);
        world.start_by(&[B, D, E]);
    });
}

#[test]
fn only_the_first_region_of_a_cluster_proves_a_row_alone() {
    play(3, &[Mutation::TrustsOneRegion], |world| {
        world.begin(A, ALL);
        world.save_in(K, &[A]);
        world.start_from(&[B, C]);
        world.add_region();
        world.settle_region(D, &[]);
        world.settle_region(C, &[]);
        world.save_in(K, &[B]);
        world.start_by(&[A, C, D]);
        world.start_by(&[B, C, D]);
    });
}

#[test]
fn a_holder_saves_nothing_again_while_one_region_grows_to_three() {
    let mut world = World::new(1, None);
    world.begin(A, &[A]);
    for region in [B, C] {
        world.add_region();
        world.delivered.clear();
        world.take_over(A);
        world.run(ALL);
        world.settle_region(region, &[]);
        world.settle();
        assert_eq!(
            (world.saved_in_pages(), world.summary(region).totals.records),
            (0, 1)
        );
    }
    assert_eq!(world.violation, None);
}

/// Takes random steps. The set changes whenever the regions allow it. Returns the changes.
fn walk(seed: u64, mutation: Option<Mutation>) -> (World, usize) {
    let (mut dice, keys) = (
        Dice::new(seed),
        [K.to_owned(), neighbour(K), "x".to_owned()],
    );
    let mut world = World::new([1, 3][(seed % 2) as usize], mutation);
    let (mut imports, mut changes) = (Vec::new(), 0);
    world.take_over(A);
    for _ in 0..STEPS {
        let (key, voting) = (&keys[dice.below(keys.len())], world.voting());
        let region = voting[dice.below(voting.len())];
        match dice.below(25) {
            0 if dice.percent(40) => drop(world.take_over(region)),
            1 | 2 => world.start(key),
            3 | 4 => world.save(key),
            5 if dice.percent(50) => world.delete(key),
            6 => world.stop(key),
            7 => world.pass(if dice.percent(25) { TERM } else { TICK }),
            8 => world.run(&[region]),
            9..=12 if !world.network.is_empty() => {
                let packet = world.network.swap_remove(dice.below(world.network.len()));
                let answer =
                    (dice.percent(85)).then(|| world.deliver(packet.region, &packet.request));
                world.answer(&packet, answer.filter(|_| dice.percent(90)));
            }
            13..=22 => {
                let requests = world.regions[region].settle(world.now);
                imports.extend(requests.into_iter().map(|it| (region, it)));
                for _ in 0..imports.len().min(3) {
                    let (region, request) = imports.swap_remove(dice.below(imports.len()));
                    world.answer_settling(region, &request, dice.percent(3));
                }
            }
            23 => {
                let grows = voting.len() == 1 || (voting.len() < 5 && dice.percent(50));
                let has_settled = |at: &&usize| world.regions[**at].has_settled();
                let settled = voting.iter().filter(has_settled);
                let staying = settled.clone().filter(|at| grows || **at != region).count();
                let stay = voting.len() - usize::from(!grows);
                if 2 * settled.count() > voting.len() && 2 * staying > stay {
                    changes += 1;
                    if grows {
                        world.add_region();
                    } else {
                        world.remove_region(region);
                    }
                }
            }
            24 => world.use_pages(&mut dice, &keys),
            _ => {}
        }
    }
    (world, changes)
}

#[test]
fn no_walk_loses_or_revives_a_record_while_regions_come_and_go() {
    let (mut changes, mut successes) = (0, 0);
    let seeds = super::walk::seeds(SEEDS);
    let count = (seeds.end - seeds.start) as usize;
    for seed in seeds {
        let (mut world, changed) = walk(seed, None);
        world.calm();
        assert_eq!(world.violation, None, "seed {seed}");
        (changes, successes) = (changes + changed, successes + world.successes);
    }
    println!("{count} walks: {changes} changes, {successes} loads and saves");
    assert!(changes > 2 * count && successes > 10 * count);
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn walks_find_regions_that_settle_without_records() {
    let breaks = |seed| {
        walk(seed, Some(Mutation::ImportsNothing))
            .0
            .violation
            .is_some()
    };
    assert!((0..SEEDS).any(breaks));
}
