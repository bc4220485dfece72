//! Schedules and costs of the requests for many keys (K15 to K17), and of repairs by pages (K7).

use std::time::Duration;

use quorate_protocol::mutations::Mutation;
use quorate_protocol::records::{PAGE_KEYS_MAX, ShardOp};

use super::schedules::{A, ALL, B, C, K, op, play};
use super::world::{Packet, TERM, TICK, World, neighbour};

const ROUND_TRIP: Duration = Duration::from_millis(150);

impl World {
    fn open(&mut self, near: usize) {
        self.take_over(near);
        self.run(ALL);
    }

    fn exchange(&mut self, packets: Vec<Packet>) {
        for packet in packets {
            let answer = self.deliver(packet.region, &packet.request);
            self.answer(&packet, Some(answer));
        }
    }

    fn fail_all(&mut self) {
        for packet in self.take(|_| true) {
            self.answer(&packet, None);
        }
    }

    /// Lets the regions A and B take all requests, until the holder has given up on C.
    fn miss_in_c(&mut self) {
        for _ in 0..4 {
            self.run(&[A, B]);
            self.fail_all();
            self.pass(TERM);
        }
    }

    /// Saves or deletes so many keys.
    fn change_keys(&mut self, count: usize, is_delete: bool) {
        let keys: Vec<_> = (0..count).map(|it| format!("{it:07}")).collect();
        let keys: Vec<_> = keys.iter().map(String::as_str).collect();
        for page in keys.chunks(PAGE_KEYS_MAX) {
            let (saved, deleted) = page.split_at(if is_delete { 0 } else { page.len() });
            self.save_many(saved, deleted);
            self.run(&[A, B]);
        }
    }

    /// Counts the round trips until a condition holds. Meanwhile a page is always under way in
    /// nearly all buckets, and every fourth of them does not reach C at first.
    fn busy_until(&mut self, holds: impl Fn(&mut Self) -> bool) -> usize {
        let trips = (0..2_000).find(|trip| {
            let packets = self.take(|_| true);
            let keys: Vec<_> = (0..100).map(|it| format!("busy-{trip}-{it}")).collect();
            self.save_many(&keys.iter().map(String::as_str).collect::<Vec<_>>(), &[]);
            for lost in self.take(|it| it.region == C && trip % 4 == 3) {
                self.answer(&lost, None);
            }
            self.pass(ROUND_TRIP);
            self.exchange(packets);
            holds(self)
        });
        assert_eq!(self.violation, None);
        trips.expect("the condition holds in the end")
    }
}

fn is_page(packet: &Packet) -> bool {
    matches!(op(&packet.request), Some(ShardOp::SaveMany(_)))
}

#[test]
fn the_own_region_answers_alone_although_it_lacks_a_confirmed_page() {
    let reads: [fn(&mut World); 2] = [World::load_many, |it| it.range("", true, 9)];
    for read in reads {
        play(3, &[Mutation::ReadsPastSaves], |w| {
            w.open(C);
            w.save_many(&[K], &[]);
            w.run(&[A, B]);
            w.take(is_page);
            read(w);
            assert!(w.network.iter().all(|it| it.region == C));
            w.run(&[C]);
            assert_eq!(w.successes, 2);
        });
    }
}

#[test]
fn a_load_goes_on_from_a_page_that_its_source_lacks() {
    play(3, &[Mutation::LoadsPastPages], |w| {
        w.open(C);
        w.save_many(&[K], &[]);
        w.run(&[A, B]);
        w.take(is_page);
        w.restart_from(&[C]);
    });
}

#[test]
fn a_range_of_a_majority_counts_floors_and_ends_with_its_shortest_page() {
    play(
        3,
        &[Mutation::ReadsAnyRegion, Mutation::RangePassesEnd],
        |w| {
            w.open(C);
            w.save_many(&["a", "d"], &[]);
            w.run(ALL);
            w.save_many(&["b", "c"], &["a"]);
            w.miss_in_c();
            w.take_over(C);
            let opens = w.take(|it| it.holder == 1 && it.region != B);
            w.exchange(opens);
            for from in ["", "b"] {
                for limit in 1..4 {
                    w.range(from, false, limit);
                    w.run(&[C]);
                    w.run(&[A]);
                }
            }
            w.range("c", true, 1);
            w.run(&[A, C]);
        },
    );
}

#[test]
fn an_empty_range_is_not_empty_everywhere_while_a_region_has_a_row() {
    play(3, &[Mutation::RangeIsEverywhere], |w| {
        w.open(A);
        w.save_many(&[K], &[]);
        w.run(ALL);
        w.save_many(&[], &[K]);
        for step in [
            |it: &mut World| it.run(&[A, B]),
            World::miss_in_c,
            World::settle,
        ] {
            step(w);
            w.range("", false, 9);
            w.run(&[A]);
            if w.page.is_everywhere != (w.summary(C).totals.records == 0) {
                w.check(Err("the page is wrong about C".to_owned()));
            }
        }
    });
}

#[test]
fn a_sweep_hides_no_page_that_a_source_lacks() {
    play(3, &[Mutation::SweepsPastPages], |w| {
        w.open(A);
        w.save_many(&[], &[&neighbour(K)]);
        w.run(ALL);
        w.save_many(&[K], &[]);
        w.run(&[A, B]);
        w.take(is_page);
        w.pass(TICK);
        w.run(ALL);
        w.start_from(&[B, C]);
    });
}

#[test]
fn a_sweep_hides_no_record_that_a_repair_has_left_to_a_page() {
    play(3, &[Mutation::SweepsNewSources], |w| {
        w.begin(A, &[A, B]);
        w.take_over(A);
        w.run(&[A, B]);
        let open = w.take(|it| it.holder == 1);
        w.exchange(open);
        w.save_many(&[], &[&neighbour(K)]);
        let deletes = w.take(is_page);
        w.exchange(deletes);
        w.save_many(&[K], &[]);
        w.take(is_page);
        w.run(ALL);
        w.pass(TICK);
        w.run(ALL);
        w.start_from(&[B, C]);
    });
}

#[test]
fn a_repair_replaces_no_save_that_has_overtaken_it() {
    play(3, &[Mutation::RepairsSavedKeys], |w| {
        w.begin(A, &[A, B]);
        w.take_over(A);
        // The digests, the question for new regions, and the heads.
        for _ in 0..3 {
            let packets = w.take(|it| it.holder == 1);
            w.exchange(packets);
        }
        let load = w.network.pop().expect("the repair loads the key");
        let answer = w.deliver(load.region, &load.request);
        w.save_many(&[K], &[]);
        w.run(ALL);
        w.answer(&load, Some(answer));
        w.run(ALL);
        w.start_from(&[A, B]);
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn tombstones_go_quickly_although_saves_never_pause() {
    let mut world = World::new(3, None);
    world.open(A);
    world.change_keys(10_000, true);
    world.range("", false, 1);
    world.run(ALL);
    assert_eq!(world.page.last.as_deref(), Some("0001023"));
    let trips = world.busy_until(|it| it.summary(C).buckets.values().all(|it| it.tombstones == 0));
    assert!(trips < 12, "{trips} round trips");
}

/// Returns the round trips in which a region catches up on so many rows.
fn catch_up(rows: usize) -> usize {
    let mut world = World::new(3, None);
    world.open(C);
    world.change_keys(rows, false);
    world.miss_in_c();
    world.busy_until(|it| !it.newest().backlog().is_empty());
    let trips = world.busy_until(|it| it.newest().backlog().is_empty());
    world.range("y", false, 1);
    world.run(&[C]);
    assert!(world.page.is_everywhere && world.summary(C).totals.records > rows as u64);
    println!("{rows} rows in {trips} round trips");
    trips
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_region_catches_up_in_one_scan_although_it_misses_further_pages() {
    assert!(catch_up(10_000) < 20);
}
