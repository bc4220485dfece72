//! A flood of requests finds a short queue, although the gateway's timeout is long (A10).

use quorate::testing::{Simulation, compute};
use quorate_regions::gateway::{Gateway, Routes, Target};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::program::User;
use super::{Browser, problem};

static MILLS: Name<Mill> = Name::new("mills");

const SECOND: Duration = Duration::from_secs(1);
/// The calls that a node answers in a second.
const CAPACITY: u32 = 50;
/// The seconds in which a flood finds its level, and those in which that level is measured.
const ONSET: u32 = 4;
const STEADY: u32 = 3;

#[actor]
struct Mill(#[autosaved] u32);

#[actor]
impl Mill {
    pub fn grind(&mut self) {
        compute(SECOND / CAPACITY);
        self.0 += 1;
    }
}

#[derive(Clone, Copy, Debug)]
struct Flood {
    factor: u32,
    keys: u32,
    has_idempotency_keys: bool,
    /// The region of the gateway. The actors run in `east`.
    region: &'static str,
}

impl Flood {
    fn check(self) {
        Simulation::new().replays(0).run(async || {
            let regions = [("east", 1), ("west", 1), ("north", 1)];
            let cluster = TestCluster::start_with(
                &regions[..if self.region == "east" { 1 } else { 3 }],
                |it| it.set("singletons.mills.home", ["east"]),
                |it| it.keyed(MILLS, |_| Mill::spec()),
            );
            let cluster = cluster.await.unwrap();
            cluster.settle().await.unwrap();
            let mill = |(user, key): &(User, axum::extract::Path<String>)| {
                Target::new(&user.name, [&key.0])
            };
            let mills = Routes::keyed(MILLS, "/{key}", mill).post_once(|it| it.grind);
            let gateway = Gateway::new().routes(mills.allow_missing_key());
            let router = gateway.router(&cluster.node(self.region, 0).cluster());
            let ann = Browser {
                router: router.unwrap(),
                user: "ann",
            };
            for (second, times) in self.send(&ann).await.iter_mut().enumerate() {
                times.sort();
                let median = times.get(times.len() / 2);
                assert!(
                    median.is_none_or(|it| *it < SECOND),
                    "{self:?}: {median:?} in {second}"
                );
            }
        });
    }

    /// Returns the times of the accepted requests, for each second after the onset.
    async fn send(self, user: &Browser) -> Vec<Vec<Duration>> {
        let (rate, began, mut requests) = (CAPACITY * self.factor, Instant::now(), JoinSet::new());
        for number in 0..rate * (ONSET + STEADY) {
            sleep_until(began + SECOND * number / rate).await;
            let (user, sent) = (user.clone(), Instant::now());
            let key = self.has_idempotency_keys.then(|| number.to_string());
            requests.spawn(async move {
                let path = format!("/{}/grind", number % self.keys);
                let answer = user.post(&path, &key.unwrap_or_default(), "").await;
                (number / rate, answer, sent.elapsed())
            });
        }
        let mut seconds = vec![Vec::new(); (ONSET + STEADY) as usize];
        for (second, answer, time) in requests.join_all().await {
            match answer.0 {
                200 => seconds[second as usize].push(time),
                _ => assert_eq!(problem(answer), "503 unavailable no"),
            }
        }
        let steady = seconds.split_off(ONSET as usize);
        let answered = steady.iter().flatten().count() as u32;
        assert!(
            answered >= CAPACITY * STEADY * 6 / 10,
            "{self:?}: {answered}"
        );
        steady
    }
}

#[test]
fn a_flood_is_answered_within_a_second_from_its_fifth_second_on() {
    let flood = Flood {
        factor: 3,
        keys: 10,
        has_idempotency_keys: true,
        region: "east",
    };
    flood.check();
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn each_kind_of_flood_is_answered_within_a_second_from_its_fifth_second_on() {
    for region in ["east", "west"] {
        for keys in [1, 40, u32::MAX] {
            for (factor, has_idempotency_keys) in [(3, false), (3, true), (10, false), (10, true)] {
                let flood = Flood {
                    factor,
                    keys,
                    has_idempotency_keys,
                    region,
                };
                flood.check();
            }
        }
    }
}
