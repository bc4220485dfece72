//! Schedules that break simpler protocols. Each runs with the real rules, and then with a fault.
//!
//! The numbers in the names count the 22 schedules. The 17th is about the map of format 1, and so
//! stands in `regions/src/persistence/migration/tests.rs`. `K` is the key, and 10 its first state.
//! The states 11 and 20 both come of 10, but not of each other.

use quorate_protocol::mutations::Mutation;
use quorate_protocol::records::{RecordOp, RecordRequest, ShardOp};

use super::world::{TERM, TICK, World, neighbour};

pub(super) const A: usize = 0;
pub(super) const B: usize = 1;
pub(super) const C: usize = 2;
pub(super) const D: usize = 3;
pub(super) const E: usize = 4;
pub(super) const ALL: &[usize] = &[A, B, C, D, E];
pub(super) const K: &str = "k";

pub(super) fn play(regions: usize, faults: &[Mutation], schedule: impl Fn(&mut World)) {
    let mut world = World::new(regions, None);
    schedule(&mut world);
    world.calm();
    assert_eq!(world.violation, None);
    for fault in faults {
        let mut world = World::new(regions, Some(*fault));
        schedule(&mut world);
        assert!(world.violation.is_some(), "{fault:?} breaks nothing");
    }
}

impl World {
    /// Lets a first holder in `near` save 10 in these regions only. Returns the holder.
    pub(super) fn begin(&mut self, near: usize, regions: &[usize]) -> usize {
        let holder = self.take_over(near);
        self.start(K);
        self.run(ALL);
        self.save_in(K, regions);
        holder
    }

    /// Saves the next state. The requests to other regions fail.
    pub(super) fn save_in(&mut self, key: &str, regions: &[usize]) {
        self.save(key);
        self.run(regions);
        self.fail_saves();
    }

    /// Deletes a key in these regions, and lets the holder sweep there.
    pub(super) fn sweep_in(&mut self, key: &str, regions: &[usize]) {
        self.delete(key);
        self.run(regions);
        self.fail_saves();
        self.pass(TICK);
        self.run(regions);
    }

    fn fail_saves(&mut self) {
        let is_save = |it: &RecordRequest| matches!(op(it), Some(ShardOp::Save { .. }));
        for packet in self.take(|it| is_save(&it.request)) {
            self.answer(&packet, None);
        }
    }

    /// Lets the requests of a holder arrive in these regions. Their answers are lost.
    pub(super) fn arrive(&mut self, holder: usize, regions: &[usize]) {
        for packet in self.take(|it| it.holder == holder && regions.contains(&it.region)) {
            self.deliver(packet.region, &packet.request);
        }
    }

    /// Lets the earlier writes with a record arrive again in these regions.
    fn repeat_records(&mut self, regions: &[usize]) {
        for (region, request) in self.delivered.clone() {
            let has_record = matches!(
                op(&request),
                Some(ShardOp::Save {
                    record: Some(_),
                    ..
                })
            );
            if has_record && regions.contains(&region) {
                self.deliver(region, &request);
            }
        }
    }

    /// Starts the actor at a new holder, which reaches only these regions. Returns the holder.
    pub(super) fn start_from(&mut self, regions: &[usize]) -> usize {
        let holder = self.take_over(regions[0]);
        self.restart_from(regions);
        holder
    }

    pub(super) fn restart_from(&mut self, regions: &[usize]) {
        self.stop(K);
        self.start(K);
        self.run(regions);
    }

    pub(super) fn wipe(&mut self, region: usize) {
        let region = &mut self.regions[region];
        region.restore(self.now, region.empty.clone());
    }
}

pub(super) fn op(request: &RecordRequest) -> Option<&ShardOp> {
    match &request.ops[0] {
        RecordOp::Write(_, _, op) => Some(op),
        _ => None,
    }
}

#[test]
fn s01_a_restart_in_place_goes_on_from_the_newest_state_that_was_sent() {
    play(3, &[Mutation::ForgetsFailedSaves], |w| {
        let holder = w.begin(C, ALL);
        w.save(K);
        w.arrive(holder, &[A, B]);
        w.fail_saves();
        w.pass(TERM);
        w.restart_from(&[C]);
        w.save(K);
        w.arrive(holder, &[C]);
        w.start_from(&[A, B]);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s02_late_saves_of_an_old_holder_reach_no_majority() {
    play(3, &[Mutation::NoFence], |w| {
        let old = w.begin(A, ALL);
        w.save(K);
        let next = w.start_from(&[A, C]);
        w.save(K);
        w.arrive(next, &[A]);
        w.arrive(old, &[B, C]);
        w.start_from(&[B, C]);
        w.start_from(&[A, B]);
    });
}

#[test]
fn s03_a_replica_that_lags_answers_no_load() {
    play(3, &[Mutation::ReadsStaleReplicas], |w| {
        w.begin(C, ALL);
        w.regions[C].lagging = Some(w.regions[C].leader.clone());
        w.save_in(K, ALL);
        w.restart_from(&[C]);
    });
}

#[test]
fn s04_a_region_that_has_missed_a_save_is_no_source() {
    play(3, &[Mutation::KeepsLaggingSources], |w| {
        w.begin(C, ALL);
        w.save_in(K, &[A, B]);
        w.restart_from(&[C]);
    });
}

#[test]
fn s05_a_repeated_save_revives_no_swept_key() {
    play(3, &[Mutation::NoFloor], |w| {
        w.begin(A, ALL);
        w.sweep_in(K, ALL);
        w.repeat_records(&[B, C]);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s06_a_copy_of_an_earlier_recovery_replaces_no_newer_row() {
    play(3, &[Mutation::IgnoresLabels], |w| {
        w.begin(A, ALL);
        w.wipe(C);
        w.recover(C);
        let mut delivered = w.delivered.iter().map(|it| it.1.clone());
        let late = delivered.find(|it| matches!(op(it), Some(ShardOp::Import(..))));
        w.save_in(K, &[A, C]);
        w.regions[C].begin_recovery(w.now);
        w.import(C, &[]);
        w.deliver(C, &late.expect("the first recovery has copied the key"));
        w.end_recovery(C);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s07_a_tombstone_does_not_agree_with_a_key_that_was_never_saved() {
    play(3, &[Mutation::TombstonesAgree], |w| {
        let holder = w.begin(A, &[A, B]);
        w.delete(K);
        w.arrive(holder, &[A]);
        w.start_from(&[A, C]);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s08_a_region_that_was_away_revives_no_swept_key() {
    play(3, &[Mutation::IgnoresFloors], |w| {
        w.begin(A, ALL);
        w.sweep_in(K, &[A, B]);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s09_restored_regions_keep_no_key_that_the_others_have_swept() {
    play(3, &[Mutation::KeepsOwnRows], |w| {
        w.begin(A, ALL);
        let backups = [B, C].map(|region| (region, w.regions[region].leader.clone()));
        w.sweep_in(K, ALL);
        for (region, backup) in backups {
            w.regions[region].restore(w.now, backup);
            w.recover(region);
        }
        w.start_from(&[B, C]);
    });
}

#[test]
fn s10_a_region_that_returns_with_old_records_recovers_first() {
    play(3, &[Mutation::NeverRecovers], |w| {
        w.begin(A, ALL);
        let backup = w.regions[C].leader.clone();
        w.sweep_in(K, &[A, C]);
        w.regions[C].restore(w.now, backup);
        w.recover(C);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s11_a_copy_of_an_unconfirmed_save_makes_no_majority() {
    play(3, &[Mutation::CopiesAgree], |w| {
        let old = w.begin(A, ALL);
        w.save(K);
        w.arrive(old, &[A]);
        let next = w.start_from(&[B, C]);
        w.save(K);
        w.regions[C].begin_recovery(w.now);
        w.recover(C);
        w.arrive(next, &[B]);
        w.start_from(&[A, C]);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s12_a_new_group_answers_no_holder_before_it_has_imported() {
    play(3, &[Mutation::ServesWhileRecovering], |w| {
        w.begin(A, &[B, C]);
        w.replace(C);
        w.start_from(&[A, C]);
    });
}

#[test]
fn s13_a_late_sweep_hides_no_record_that_a_recovered_region_lacks() {
    play(3, &[Mutation::SweepsAfterRecovery], |w| {
        let holder = w.begin(A, &[A, C]);
        w.delete(&neighbour(K));
        w.run(ALL);
        w.pass(TICK);
        w.wipe(C);
        w.import(C, &[A]);
        w.end_recovery(C);
        w.arrive(holder, &[C]);
        w.start_from(&[A, C]);
    });
}

#[test]
fn s14_a_late_answer_to_open_makes_no_source_of_a_bucket_that_was_written() {
    play(3, &[Mutation::CountsLateOpens], |w| {
        w.begin(A, ALL);
        w.take_over(C);
        w.restart_from(&[A, B]);
        w.save_in(K, &[A, B]);
        w.run(&[C]);
        w.restart_from(&[C]);
    });
}

#[test]
fn s15_a_restored_region_gets_its_fence_back() {
    play(3, &[Mutation::ImportsNoFence], |w| {
        let old = w.begin(A, ALL);
        let backup = w.regions[C].leader.clone();
        w.save(K);
        let next = w.start_from(&[A, C]);
        w.save(K);
        w.regions[C].restore(w.now, backup);
        w.recover(C);
        w.arrive(next, &[A]);
        w.arrive(old, &[B, C]);
        w.start_from(&[B, C]);
        w.start_from(&[A, B]);
    });
}

#[test]
fn s16_an_answer_that_its_region_has_forgotten_confirms_no_save() {
    let faults = [Mutation::ImportsEarly, Mutation::EndlessRounds];
    play(3, &faults, |w| {
        w.begin(A, ALL);
        let backup = w.regions[C].leader.clone();
        w.save(K);
        w.run(&[C]);
        w.regions[C].restore(w.now, backup);
        w.recover(C);
        w.run(&[A]);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s18_records_outlive_two_changes_of_the_configuration() {
    play(3, &[Mutation::ImportsNothing], |w| {
        w.begin(A, &[A, B]);
        for region in [A, B] {
            w.replace(region);
            w.recover(region);
        }
        w.start_from(&[A, C]);
    });
}

#[test]
fn s19_no_save_is_confirmed_under_the_old_configuration_after_the_import() {
    play(3, &[Mutation::IgnoresBinding], |w| {
        w.begin(A, ALL);
        w.replace(C);
        w.recover(C);
        w.save_in(K, &[A, C]);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s20_two_lost_regions_do_not_rely_on_each_other() {
    play(5, &[Mutation::ImportsFromTooFew], |w| {
        w.begin(A, &[A, B, E]);
        w.wipe(A);
        w.wipe(B);
        w.recover(A);
        w.recover(B);
        w.start_from(&[A, B, C]);
    });
}

#[test]
fn s21_a_repeated_save_revives_no_swept_key_in_restored_regions() {
    play(3, &[Mutation::ImportsNoFloors], |w| {
        w.begin(A, ALL);
        w.sweep_in(K, ALL);
        for region in [B, C] {
            w.wipe(region);
            w.recover(region);
        }
        w.repeat_records(&[B, C]);
        w.start_from(&[B, C]);
    });
}

#[test]
fn s22_a_replica_from_before_a_recovery_answers_no_load() {
    play(3, &[Mutation::ReadsStaleReplicas], |w| {
        w.begin(A, ALL);
        let late = w.regions[C].leader.clone();
        w.save_in(K, &[B, C]);
        w.stop(K);
        w.wipe(C);
        w.recover(C);
        w.delete(&neighbour(K));
        w.run(&[B, C]);
        w.regions[C].lagging = Some(late);
        w.restart_from(&[A, C]);
    });
}

#[test]
fn a_recovery_ends_only_after_its_import() {
    play(3, &[Mutation::EndsRecoveryEarly], |w| {
        w.begin(A, &[A, C]);
        w.wipe(C);
        w.recover(C);
        w.start_from(&[B, C]);
    });
}

#[test]
fn an_import_reads_no_replica_that_lags() {
    play(3, &[Mutation::ReadsStaleReplicas], |w| {
        w.begin(A, ALL);
        w.regions[A].lagging = Some(w.regions[A].leader.clone());
        w.save_in(K, &[A, C]);
        w.wipe(C);
        w.pass(TERM + TICK);
        for _ in 0..8 {
            for request in w.import_requests(C) {
                let answer = w.deliver_import(&request);
                w.regions[C].answer_recovery(w.now, request.tag, answer);
            }
        }
        w.regions[A].lagging = None;
        w.recover(C);
        w.start_from(&[B, C]);
    });
}

#[test]
fn a_load_ignores_what_a_region_had_answered_before_it_became_a_source() {
    play(3, &[Mutation::TrustsLaterSources], |w| {
        w.begin(A, ALL);
        w.save(K);
        w.run(&[B, C]);
        let late = w.network[0].clone();
        w.fail_saves();
        w.restart_from(&[A]);
        let reads = w.take(|_| true);
        w.deliver(A, &late.request);
        w.pass(TICK);
        w.run(ALL);
        w.network.extend(reads);
        w.run(ALL);
    });
}

#[test]
fn a_late_save_revives_no_swept_key_in_a_region_that_has_missed_the_delete() {
    play(3, &[Mutation::TakesLateSaves], |w| {
        w.take_over(C);
        w.restart_from(ALL);
        w.save(K);
        w.run(&[A, B]);
        let late = w.network[0].clone();
        w.fail_saves();
        w.sweep_in(K, &[A, B]);
        w.run(ALL);
        w.deliver(C, &late.request);
        w.restart_from(&[C]);
    });
}

#[test]
fn a_region_that_has_recovered_is_no_source() {
    play(5, &[Mutation::IgnoresGenerations], |w| {
        let old = w.begin(A, ALL);
        w.save(K);
        w.arrive(old, &[E]);
        w.start_from(&[C, A, B]);
        w.regions[C].begin_recovery(w.now);
        w.recover(C);
        w.restart_from(&[C]);
        w.start_from(&[A, B, D]);
    });
}

#[test]
fn a_repair_saves_the_record_from_which_an_actor_runs() {
    play(3, &[Mutation::PinsNothing], |w| {
        let old = w.begin(A, ALL);
        w.save(K);
        w.arrive(old, &[C]);
        w.start_from(&[A, B]);
        // The holder starts over without sources, and then reaches the unconfirmed 11.
        w.replace(A);
        w.load(K, false);
        w.run(&[B, C]);
        w.save_in(K, &[B, C]);
    });
}

#[test]
fn a_sweep_hides_no_save_that_a_region_lacks() {
    for (fault, is_failed) in [
        (Mutation::SweepsAll, true),
        (Mutation::SweepsDuringSaves, false),
    ] {
        play(3, &[fault], |w| {
            let holder = w.take_over(A);
            w.start(K);
            w.delete(&neighbour(K));
            w.run(ALL);
            w.save(K);
            w.run(&[A, B]);
            if is_failed {
                w.fail_saves();
            }
            w.take(|_| true);
            w.pass(TICK);
            w.arrive(holder, &[C]);
            w.start_from(&[B, C]);
        });
    }
}
