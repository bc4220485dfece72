//! Tests of the campaign.

use super::super::pace::ATTEMPTS_MIN;
use super::super::watched_resource::EXPIRY_MARGIN;
use super::*;
use crate::id::{Ballot, ConfigVersion, RaftGroupId, ResourceName};
use crate::lease::{Drift, LiveGrant};

struct Rank(Option<u32>);

impl RankDelay for Rank {
    fn delay(&self, _: &ResourceId, last_holder: Option<ProcessId>) -> Option<AttemptSlot> {
        assert!(last_holder.is_none_or(|last_holder| last_holder == ProcessId(7)));
        self.0.map(|better| AttemptSlot {
            delay: Duration::from_millis(100) * better,
            better,
        })
    }
}

fn region(name: &str) -> RegionName {
    RegionName::new(name).unwrap()
}

fn billing() -> ResourceId {
    ResourceId::global(ResourceName::new("billing").unwrap())
}

fn config() -> RegionSet {
    let mut config = RegionSet::local(
        region("a"),
        RaftGroupId(1),
        Drift::DEFAULT,
        Duration::from_secs(4),
    );
    config.version = ConfigVersion::FIRST;
    config.regions.insert(region("b"), RaftGroupId(2));
    config.regions.insert(region("c"), RaftGroupId(3));
    config
}

fn result(remaining_ms: Option<u64>) -> ProbeResult {
    let live = remaining_ms.map(|ms| LiveGrant {
        process: ProcessId(7),
        epoch: Epoch(9),
        remaining: Duration::from_millis(ms),
    });
    ProbeResult {
        promised: Ballot(0),
        live,
        promise_age: None,
        name_scope: None,
    }
}

fn campaign() -> Campaign {
    let mut campaign = Campaign::new(Timing::DEFAULT);
    campaign.watch(Time(0), billing(), None);
    campaign.handle_timeout(Time(0), &config());
    let probed_at: Vec<_> = std::iter::from_fn(|| campaign.poll_command()).collect();
    let probe = |name| CampaignCommand::Probe {
        region: region(name),
        resources: vec![billing()],
    };
    assert_eq!(probed_at, [probe("a"), probe("b"), probe("c")]);
    campaign
}

fn hear(
    campaign: &mut Campaign,
    now: Time,
    name: &str,
    remaining_ms: Option<u64>,
    rank: Option<u32>,
) {
    campaign.handle_probe_results(
        now,
        &region(name),
        &[billing()],
        &[result(remaining_ms)],
        &config(),
        &Rank(rank),
    );
}

fn ms(ms: u64) -> Time {
    Time(ms * 1_000_000)
}

#[test]
fn the_first_in_rank_tries_as_soon_as_a_majority_is_open() {
    let mut campaign = campaign();
    hear(&mut campaign, ms(5), "a", None, Some(0));
    campaign.handle_timeout(ms(5), &config());
    assert_eq!(campaign.poll_command(), None);
    hear(&mut campaign, ms(6), "b", None, Some(0));
    campaign.handle_timeout(ms(6), &config());
    assert_eq!(
        campaign.poll_command(),
        Some(CampaignCommand::Try(billing()))
    );
    assert_eq!(
        campaign.next_deadline(),
        None,
        "it is not looked at while it is tried for"
    );
}

#[test]
fn a_later_rank_lets_better_ones_go_first() {
    let mut campaign = campaign();
    campaign.answered(&region("a"), Duration::from_millis(5));
    hear(&mut campaign, ms(5), "a", None, Some(2));
    hear(&mut campaign, ms(6), "c", None, Some(2));
    campaign.handle_timeout(ms(205), &config());
    assert_eq!(campaign.poll_command(), None);
    let slot = campaign.next_deadline().unwrap();
    assert!(
        slot > ms(206) && slot < ms(250),
        "{slot:?}: better nodes need time in proportion to that of the answers"
    );
    campaign.handle_timeout(slot, &config());
    assert_eq!(
        campaign.poll_command(),
        Some(CampaignCommand::Try(billing()))
    );
}

#[test]
fn one_region_with_a_live_grant_does_not_take_a_later_rank_its_slot() {
    for order in [["a", "b", "c"], ["b", "a", "c"], ["b", "c", "a"]] {
        let mut campaign = campaign();
        let mut now = ms(0);
        let mut commands = Vec::new();
        while !commands.contains(&CampaignCommand::Try(billing())) {
            for name in order {
                now = now.after(Duration::from_millis(7));
                let remaining_ms = (name == "a").then_some(4_000);
                hear(&mut campaign, now, name, remaining_ms, Some(12));
            }
            now = campaign.next_deadline().expect("it goes on").max(now);
            // The delay of this rank is longer than the time between two probes.
            assert!(now < ms(2_000), "{order:?}: it has not tried");
            campaign.handle_timeout(now, &config());
            commands = std::iter::from_fn(|| campaign.poll_command()).collect();
        }
    }
}

#[test]
fn who_becomes_a_candidate_tries_without_asking_again() {
    let mut campaign = campaign();
    hear(&mut campaign, ms(5), "a", None, None);
    hear(&mut campaign, ms(6), "c", None, None);
    campaign.handle_timeout(ms(10), &config());
    assert_eq!(campaign.poll_command(), None);
    campaign.reconsider(ms(20), &Rank(Some(0)));
    campaign.handle_timeout(ms(20), &config());
    assert_eq!(
        campaign.poll_command(),
        Some(CampaignCommand::Try(billing()))
    );
}

#[test]
fn a_live_grant_is_probed_again_when_it_should_expire() {
    let mut campaign = campaign();
    hear(&mut campaign, ms(5), "a", Some(500), Some(0));
    hear(&mut campaign, ms(5), "b", Some(300), Some(0));
    hear(&mut campaign, ms(5), "c", Some(900), Some(0));
    // Two of three regions have no live grant once the second one expires.
    assert_eq!(campaign.next_deadline(), Some(ms(505).after(EXPIRY_MARGIN)));
    assert_eq!(
        campaign.holder(ms(10), &billing(), &config()),
        Some((ProcessId(7), Epoch(9)))
    );
}

#[test]
fn what_one_region_alone_says_is_no_holder() {
    let mut campaign = campaign();
    hear(&mut campaign, ms(5), "a", Some(500), None);
    hear(&mut campaign, ms(5), "b", None, None);
    assert_eq!(campaign.holder(ms(10), &billing(), &config()), None);
}

#[test]
fn a_hint_moves_the_moment_and_nothing_else() {
    let mut campaign = campaign();
    campaign.yield_to_others(ms(1), &billing(), Duration::from_secs(2));
    hear(&mut campaign, ms(5), "a", None, Some(0));
    hear(&mut campaign, ms(5), "b", None, Some(0));
    campaign.handle_timeout(ms(500), &config());
    assert_eq!(campaign.poll_command(), None);
    campaign.try_first(ms(600), &billing(), Duration::from_secs(1));
    campaign.handle_timeout(ms(600), &config());
    assert_eq!(
        campaign.poll_command(),
        Some(CampaignCommand::Try(billing()))
    );
}

#[test]
fn who_was_asked_to_go_first_tries_again_after_a_loss() {
    let mut campaign = campaign();
    campaign.try_first(ms(10), &billing(), Duration::from_secs(1));
    campaign.handle_timeout(ms(10), &config());
    assert_eq!(
        campaign.poll_command(),
        Some(CampaignCommand::Try(billing()))
    );
    campaign.lost(ms(30), &billing(), Duration::from_millis(20));
    campaign.handle_timeout(ms(50), &config());
    assert_eq!(
        campaign.poll_command(),
        Some(CampaignCommand::Try(billing()))
    );
    campaign.lost(ms(1_000), &billing(), Duration::from_millis(20));
    campaign.handle_timeout(ms(1_020), &config());
    assert!(
        matches!(campaign.poll_command(), Some(CampaignCommand::Probe { .. })),
        "its time to go first is over"
    );
}

#[test]
fn after_a_loss_it_probes_again() {
    let mut campaign = campaign();
    campaign.won(ms(0), &billing());
    assert_eq!(campaign.next_deadline(), None);
    campaign.lost(ms(50), &billing(), Duration::from_millis(20));
    assert_eq!(campaign.next_deadline(), Some(ms(70)));
}

/// A campaign for the shards of one name, whose probes all regions answer at once.
struct Shards {
    campaign: Campaign,
    all: Vec<ResourceId>,
    /// The number of shards that one region was asked about.
    probed: usize,
}

impl Shards {
    fn new(count: usize) -> Self {
        let name = |n| ResourceName::new(&format!("a.shard-{n:03}")).unwrap();
        let all: Vec<_> = (0..count).map(name).map(ResourceId::global).collect();
        let mut campaign = Campaign::new(Timing::DEFAULT);
        for shard in &all {
            campaign.watch(ms(0), shard.clone(), Some("a".to_owned()));
        }
        Self {
            campaign,
            all,
            probed: 0,
        }
    }

    /// Runs everything that is due at `now`. Returns the resources for which an attempt begins.
    fn step(
        &mut self,
        now: Time,
        remaining_ms: Option<u64>,
        rank: &impl RankDelay,
    ) -> Vec<ResourceId> {
        let mut tried = Vec::new();
        while self.campaign.next_deadline().is_some_and(|at| at <= now) {
            self.campaign.handle_timeout(now, &config());
            while let Some(command) = self.campaign.poll_command() {
                match command {
                    CampaignCommand::Try(resource) => tried.push(resource),
                    CampaignCommand::Probe { region, resources } => {
                        self.probed += resources.len() * usize::from(region.as_str() == "a");
                        let results = vec![result(remaining_ms); resources.len()];
                        self.campaign.handle_probe_results(
                            now,
                            &region,
                            &resources,
                            &results,
                            &config(),
                            rank,
                        );
                    }
                }
            }
        }
        tried
    }
}

/// Runs one wave of attempts for each entry of `times`, which says how many milliseconds that wave
/// takes. Returns the number of attempts in each wave.
fn waves(round_trip: u64, times: &[u64]) -> Vec<usize> {
    let mut shards = Shards::new(200);
    shards
        .campaign
        .answered(&region("a"), Duration::from_millis(round_trip));
    let (mut now, mut waves) = (0, Vec::new());
    for took in times {
        let tried = shards.step(ms(now), None, &Rank(Some(0)));
        assert_eq!(
            shards.campaign.next_deadline(),
            None,
            "the others wait for room"
        );
        now += took;
        for shard in &tried {
            shards.campaign.won(ms(now), shard);
        }
        waves.push(tried.len());
    }
    waves
}

#[test]
fn quick_attempts_widen_the_window_and_slow_ones_narrow_it() {
    assert_eq!(
        waves(1, &[5, 5, 1_500, 1_500, 1_500, 5]),
        [8, 16, 32, 16, 8, 8]
    );
    assert_eq!(waves(1, &[5, 5, 2_000, 5]), [8, 16, 32, 8]);
}

#[test]
fn a_node_whose_lease_has_expired_begins_with_few_attempts_again() {
    let mut shards = Shards::new(200);
    for (now, count) in [(0, 8), (5, 16), (10, 32), (15, 8)] {
        if now == 15 {
            shards.campaign.expired(ms(now), &billing());
        }
        let tried = shards.step(ms(now), None, &Rank(Some(0)));
        assert_eq!(tried.len(), count);
        for shard in &tried {
            shards.campaign.won(ms(now + 5), shard);
        }
    }
}

#[test]
fn distant_regions_do_not_count_as_slow_ones() {
    assert_eq!(waves(300, &[1_000; 3]), [8, 16, 32]);
}

#[test]
fn a_singleton_does_not_wait_behind_shards() {
    let mut shards = Shards::new(64);
    shards.campaign.watch(ms(0), billing(), None);
    assert_eq!(shards.step(ms(0), None, &Rank(Some(0)))[0], billing());
}

#[test]
fn the_shards_of_one_holder_are_watched_by_one_and_tried_together() {
    let (mut shards, first) = (Shards::new(ATTEMPTS_MIN), Rank(Some(0)));
    let holder = |shards: &Shards, now| shards.campaign.holder(ms(now), &shards.all[5], &config());
    for now in (0..=15_000).step_by(100) {
        assert_eq!(shards.step(ms(now), Some(3_500), &first), []);
        assert_eq!(holder(&shards, now), Some((ProcessId(7), Epoch(9))));
    }
    assert_eq!(shards.probed, ATTEMPTS_MIN + 5);
    assert_eq!(
        holder(&shards, 19_500),
        None,
        "without answers no holder is known"
    );
    assert_eq!(shards.step(ms(18_000), None, &first), shards.all);
}

#[test]
fn another_shard_is_watched_when_the_sample_has_moved() {
    let (mut shards, first) = (Shards::new(4), Rank(Some(0)));
    shards.step(ms(0), Some(3_500), &first);
    shards.campaign.won(ms(10), &shards.all[0]);
    shards.step(ms(10), Some(2_000), &first);
    assert_eq!(shards.step(ms(2_020), None, &first), shards.all[1..]);
}

#[test]
fn free_shards_are_probed_less_often_when_the_regions_are_slow() {
    let probes = [1, 400].map(|round_trip| {
        let mut shards = Shards::new(1);
        shards
            .campaign
            .answered(&region("a"), Duration::from_millis(round_trip));
        shards.campaign.set_urgent(ms(0), &shards.all[0], true);
        for now in 0..12_000 {
            shards.step(ms(now), None, &Rank(None));
        }
        shards.probed
    });
    assert_eq!(probes, [48, 4]);
}

#[test]
fn shards_are_left_to_a_better_node_as_long_as_it_wins_others() {
    let (mut shards, second) = (Shards::new(64), Rank(Some(1)));
    shards
        .campaign
        .answered(&region("a"), Duration::from_millis(200));
    for won in 0..10 {
        let now = ms(won as u64 * 1_000);
        shards.campaign.announced(now, &shards.all[won]);
        assert_eq!(shards.step(now, None, &second), []);
    }
    let tried = shards.step(ms(11_000), None, &second);
    assert!(
        shards.all[10..].iter().all(|it| tried.contains(it)),
        "far regions take all at once"
    );
}

#[test]
fn the_last_holder_goes_first_again_when_it_has_come_back() {
    /// The rank of the best node after the last holder.
    struct Next;

    impl RankDelay for Next {
        fn delay(&self, resource: &ResourceId, last: Option<ProcessId>) -> Option<AttemptSlot> {
            Rank(Some(last.is_none().into())).delay(resource, last)
        }
    }

    let waves = [false, true].map(|has_come_back| {
        let mut shards = Shards::new(2 * ATTEMPTS_MIN);
        shards.step(ms(0), Some(500), &Next);
        for shard in shards.step(ms(600), None, &Next) {
            shards.campaign.won(ms(610), &shard);
        }
        if has_come_back {
            shards.campaign.came_back(ms(610), ProcessId(7), &Next);
        }
        shards.step(ms(610), None, &Next).len()
    });
    assert_eq!(waves, [ATTEMPTS_MIN, 0]);
}
