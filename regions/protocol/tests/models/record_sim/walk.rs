//! Random walks: messages are lost, late and repeated, holders change, and regions go back.

use std::ops::Range;

use quorate_protocol::lease::majority;
use quorate_protocol::mutations::Mutation;
use quorate_protocol::records::{ImportAnswer, ImportRequest, ImportTag, RecordAnswer};

use super::region::Replica;
use super::world::{Packet, TERM, TICK, World, neighbour};
use crate::lease_sim::dice::Dice;

const SEEDS: u64 = 400;
const STEPS: usize = 600;
/// The most seeds in which the walks must find a deliberate fault.
const FAULT_SEEDS: u64 = 3_000;

struct Walk {
    world: World,
    dice: Dice,
    keys: [String; 3],
    /// The answers that are under way.
    answers: Vec<(Packet, RecordAnswer)>,
    /// The requests and the answers of imports that are under way, with the importing region.
    /// The region is `None` if its leader has restarted since the request.
    imports: Vec<(Option<usize>, ImportRequest)>,
    imported: Vec<(Option<usize>, ImportTag, ImportAnswer)>,
    /// An earlier state of each region.
    backups: Vec<Replica>,
    /// The region to which all requests fail.
    away: Option<usize>,
    recoveries: usize,
}

impl Walk {
    fn run(seed: u64, mutation: Option<Mutation>) -> Self {
        let regions = [3, 3, 3, 5, 3, 3, 5, 1][seed as usize % 8];
        let world = World::new(regions, mutation);
        let mut walk = Self {
            dice: Dice::new(seed),
            keys: ["k".to_owned(), neighbour("k"), "other".to_owned()],
            answers: Vec::new(),
            imports: Vec::new(),
            imported: Vec::new(),
            backups: world.regions.iter().map(|it| it.leader.clone()).collect(),
            away: None,
            recoveries: 0,
            world,
        };
        walk.world.take_over(0);
        for _ in 0..STEPS {
            walk.step();
            if !seed.is_multiple_of(3) && walk.dice.percent(10) {
                walk.world.use_pages(&mut walk.dice, &walk.keys);
            }
        }
        for (packet, answer) in std::mem::take(&mut walk.answers) {
            walk.world.answer(&packet, Some(answer));
        }
        walk.world.calm();
        walk
    }

    fn step(&mut self) {
        let region = self.dice.below(self.world.regions.len());
        let key = self.keys[self.dice.below(self.keys.len())].clone();
        let (world, dice) = (&mut self.world, &mut self.dice);
        match dice.below(200) {
            0..45 => self.send(),
            45..85 => self.receive(),
            105..117 => world.start(&key),
            117..131 => world.save(&key),
            131..137 => world.stop(&key),
            137..141 => world.delete(&key),
            141..145 => world.load(&key, false),
            145..148 => world.list(dice.percent(50), dice.within(1, 6) as u16),
            148..156 => world.pass(TICK),
            156..158 => world.pass(TERM),
            158..161 => drop(world.take_over(region)),
            85..105 | 161..165 => {
                let is_reached = |it: &usize| Some(*it) != self.away && dice.percent(75);
                let reached: Vec<_> = (0..world.regions.len()).filter(is_reached).collect();
                world.run(&reached);
            }
            165..169 if !world.delivered.is_empty() => {
                let (region, request) = world.delivered[dice.below(world.delivered.len())].clone();
                // A region's own imports pass no network.
                if !world.regions[region].is_recovering() {
                    world.deliver(region, &request);
                }
            }
            169..172 => self.away = dice.percent(60).then_some(region),
            172..175 => self.backups[region] = world.regions[region].leader.clone(),
            175..178 => {
                let lagging = dice.percent(40).then(|| self.backups[region].clone());
                world.regions[region].lagging = lagging;
            }
            178 => world.regions[region].lacks_room = dice.percent(30),
            179 => world.regions[region].activate(&world.config),
            180 => self.lose(region),
            _ => self.import(),
        }
    }

    /// Delivers a request, mostly a recent one.
    fn send(&mut self) {
        let count = self.world.network.len();
        let Some(packet) = pick(&mut self.dice, count).map(|it| self.world.network.remove(it))
        else {
            return;
        };
        if self.away == Some(packet.region) || self.dice.percent(10) {
            self.world.answer(&packet, None);
            if self.dice.percent(50) {
                // The request is still under way.
                self.world.network.insert(0, packet);
            }
            return;
        }
        let answer = self.world.deliver(packet.region, &packet.request);
        self.answers.push((packet, answer));
    }

    fn receive(&mut self) {
        if let Some(at) = pick(&mut self.dice, self.answers.len()) {
            let (packet, answer) = self.answers.remove(at);
            let answer = Some(answer).filter(|_| self.dice.percent(90));
            self.world.answer(&packet, answer);
        }
    }

    /// Lets a region recover. It loses its memory too, unless a majority would then be lost.
    fn lose(&mut self, region: usize) {
        let (world, count) = (&mut self.world, self.backups.len());
        let lost = world.regions.iter().filter(|it| it.is_lost).count();
        let may_lose = lost < count - majority(count);
        match self.dice.below(4) {
            0 if may_lose => {
                world.replace(region);
                self.backups[region] = world.regions[region].leader.clone();
                self.imports.retain(|it| it.0 != Some(region));
                self.imported.retain(|it| it.0 != Some(region));
            }
            1 | 2 if may_lose => {
                world.regions[region].restore(world.now, self.backups[region].clone());
                let askers = self.imports.iter_mut().map(|it| &mut it.0);
                for asker in askers.chain(self.imported.iter_mut().map(|it| &mut it.0)) {
                    asker.take_if(|it| *it == region);
                }
            }
            _ => world.regions[region].begin_recovery(world.now),
        }
    }

    /// Takes one step of the imports. The regions always answer those, or records may be lost.
    fn import(&mut self) {
        let world = &mut self.world;
        for region in 0..world.regions.len() {
            if !world.regions[region].is_recovering() {
                continue;
            }
            for request in world.import_requests(region) {
                if request.region == world.regions[region].name {
                    self.imported
                        .push((Some(region), request.tag, answer(world, &request)));
                } else {
                    self.imports.push((Some(region), request));
                }
            }
            if world.regions[region].has_proposed_end() {
                world.end_recovery(region);
                self.recoveries += 1;
            }
        }
        for (region, request) in self.imports.extract_if(.., |_| self.dice.percent(70)) {
            self.imported
                .push((region, request.tag, answer(world, &request)));
        }
        for (region, tag, answer) in self.imported.extract_if(.., |_| self.dice.percent(70)) {
            if let Some(region) = region {
                world.regions[region].answer_recovery(world.now, tag, answer);
            }
        }
    }
}

/// Returns the answer of the true leader of a region.
fn answer(world: &mut World, request: &ImportRequest) -> ImportAnswer {
    let lagging: Vec<_> = world
        .regions
        .iter_mut()
        .map(|it| it.lagging.take())
        .collect();
    let answer = world.deliver_import(request);
    for (region, lagging) in world.regions.iter_mut().zip(lagging) {
        region.lagging = lagging;
    }
    answer
}

/// Picks one of so many messages, mostly one of the last.
fn pick(dice: &mut Dice, count: usize) -> Option<usize> {
    let among = if dice.percent(80) {
        count.min(6)
    } else {
        count
    };
    (count > 0).then(|| count - 1 - dice.below(among))
}

pub(super) fn seeds(usual: u64) -> Range<u64> {
    let parse = |text: String| {
        let (from, to) = text.split_once("..")?;
        Some(from.parse().ok()?..to.parse().ok()?)
    };
    let asked = std::env::var("RECORD_SEEDS");
    asked.map_or(0..crate::seed_count(usual), |text| {
        parse(text).expect("RECORD_SEEDS is FROM..TO")
    })
}

#[test]
fn no_walk_loses_forks_or_revives_a_state_and_each_one_settles() {
    let (mut successes, mut recoveries) = (0, 0);
    for seed in seeds(SEEDS) {
        let walk = Walk::run(seed, None);
        assert_eq!(walk.world.violation, None, "seed {seed}");
        successes += walk.world.successes;
        recoveries += walk.recoveries;
    }
    let count = seeds(SEEDS).count();
    println!("{count} walks: {successes} requests succeeded, {recoveries} imports ended");
    assert!(
        count < 100 || (successes > 30 * count && recoveries > count / 2),
        "the walks do too little: {successes} requests, {recoveries} imports"
    );
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn walks_find_deliberate_faults() {
    let faults = [
        Mutation::IgnoresLabels,
        Mutation::IgnoresFloors,
        Mutation::NoFloor,
        Mutation::SweepsAll,
        Mutation::SweepsDuringSaves,
        Mutation::LoadsFromTooFew,
        Mutation::ListsFromTooFew,
        Mutation::KeepsLaggingSources,
        Mutation::ReadsStaleReplicas,
        Mutation::ServesWhileRecovering,
        Mutation::ImportsNothing,
        Mutation::EndsRecoveryEarly,
        Mutation::ConfirmsLaterSaves,
        Mutation::ReadsPastSaves,
        Mutation::ReadsAnyRegion,
        Mutation::LoadsPastPages,
        Mutation::RangePassesEnd,
    ];
    let is_found = |fault| {
        let mut seeds = 0..FAULT_SEEDS;
        let found = seeds.find(|it| Walk::run(*it, Some(fault)).world.violation.is_some());
        println!("{fault:?}: seed {found:?}");
        found.is_some()
    };
    let missed: Vec<_> = faults.into_iter().filter(|it| !is_found(*it)).collect();
    assert_eq!(missed, []);
}
