//! The messages that requests take, and work that needs several pages.

use quorate_protocol::records::PAGE_KEYS_MAX;

use super::world::{TICK, World};

const ALL: &[usize] = &[0, 1, 2];

/// Returns a world in which these regions have so many keys, and no actor runs.
fn filled(keys: usize, regions: &[usize]) -> World {
    let mut world = World::new(3, None);
    world.take_over(0);
    for key in (0..keys).map(|it| it.to_string()) {
        world.start(&key);
        world.run(regions);
        world.save(&key);
        world.run(regions);
        world.stop(&key);
        for packet in world.take(|_| true) {
            world.answer(&packet, None);
        }
    }
    world
}

#[test]
fn a_take_over_is_one_request_to_each_region_and_a_first_load_one_read_nearby() {
    let mut world = filled(200, ALL);
    world.take_over(1);
    let opens = world.take(|_| true);
    assert_eq!(opens.len(), 3);
    for packet in opens {
        let answer = world.deliver(packet.region, &packet.request);
        world.answer(&packet, Some(answer));
    }
    world.pass(TICK);
    assert!(world.network.is_empty() && world.holders[1].next_deadline().is_none());

    world.start("17");
    let asked = world
        .network
        .iter()
        .map(|it| (it.region, it.request.is_write()));
    assert_eq!(asked.collect::<Vec<_>>(), [(1, false)]);
    world.run(&[1]);
    assert!(world.actors.contains_key("17") && world.network.is_empty());
}

#[test]
fn a_region_that_is_away_causes_no_requests_to_the_others() {
    let mut world = filled(10, &[0, 1]);
    for _ in 0..200 {
        world.pass(TICK);
        for packet in world.take(|_| true) {
            assert_eq!(packet.region, 2);
            world.answer(&packet, None);
        }
    }
    world.settle();
    assert_eq!(
        (world.summary(2).totals.records, world.violation),
        (10, None)
    );
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn repairs_imports_and_sweeps_go_through_all_pages() {
    let keys = 2 * PAGE_KEYS_MAX + 100;
    let mut world = filled(keys, &[0, 1]);
    world.settle();
    assert_eq!(world.summary(2).totals.records, keys as u64);

    world.replace(1);
    world.recover(1);
    assert_eq!(world.summary(1).totals.records, keys as u64);
    let copies = world.summary(1).buckets.into_values().map(|it| it.copies);
    assert_eq!(
        copies.sum::<u64>(),
        0,
        "two regions agree, so nothing needs a repair"
    );

    (0..keys).for_each(|key| world.delete(&key.to_string()));
    world.settle();
    let tombstones = world
        .summary(0)
        .buckets
        .into_values()
        .map(|it| it.tombstones);
    assert_eq!(tombstones.sum::<u64>(), 0);
    world.calm();
    assert_eq!(world.violation, None);
}

#[test]
fn a_tombstone_goes_also_if_its_sweep_is_lost() {
    let mut world = filled(1, ALL);
    world.delete("0");
    world.run(ALL);
    world.pass(TICK);
    let sweeps = world.take(|_| true);
    assert_eq!(sweeps.len(), 3);
    for packet in sweeps {
        world.answer(&packet, None);
    }
    world.settle();
    for &region in ALL {
        let buckets = world.summary(region).buckets.into_values();
        assert_eq!(buckets.map(|it| it.tombstones).sum::<u64>(), 0);
    }
}

#[test]
fn records_stop_growing_when_no_majority_has_room_and_go_on_when_there_is() {
    let mut world = filled(2, ALL);
    let succeeds = |world: &mut World, act: fn(&mut World, &str), key: &str| {
        world.start(key);
        world.run(ALL);
        let before = world.successes;
        act(world, key);
        world.run(ALL);
        world.stop(key);
        world.successes > before
    };
    world.regions[0].lacks_room = true;
    assert!(succeeds(&mut world, World::save, "new"));
    world.regions[1].lacks_room = true;
    assert!(succeeds(&mut world, World::save, "0"), "it keeps its size");
    assert!(!succeeds(&mut world, World::save, "newer"));
    assert!(succeeds(&mut world, World::delete, "1"));
    world.regions[1].lacks_room = false;
    world.pass(4 * TICK);
    assert!(succeeds(&mut world, World::save, "newer"));
}

#[test]
fn k9_a_key_that_is_saved_without_a_pause_confirms_each_save_after_one_round_trip() {
    let mut world = World::new(3, None);
    world.take_over(0);
    world.start("k");
    world.settle();
    world.save("k");
    for _ in 0..10 {
        let (older, before) = (world.take(|_| true), world.successes);
        world.save("k");
        for packet in older {
            let answer = world.deliver(packet.region, &packet.request);
            world.answer(&packet, Some(answer));
        }
        assert_eq!(world.successes, before + 1);
    }
    world.calm();
    assert_eq!(world.violation, None);
}
