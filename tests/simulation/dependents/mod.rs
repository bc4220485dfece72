//! Attachments, tasks and children end with their incarnation, in whichever way that ends.
//!
//! The [`host`] draws them together with panics, failed saves, stops and kills: in one system,
//! where it is also drained, and as a singleton under all faults.

mod host;

use std::sync::Arc;

use quorate::durable::{MemoryStore, StateStore, StoredState, Storing};
use quorate::host::{ActorMutation, WallClock};
use quorate::testing::{Simulation, note, random_below};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::sleep;

use self::host::{Host, SEEN, Step, next_number};
use crate::planted::is_found;
use crate::sweeps::some_faults;
use crate::{Outcome, handlers, observer, one_of, seed_count};

#[test]
fn no_dependent_outlives_its_incarnation() {
    Simulation::new().seeds(seed_count(40)).run(in_one_system);
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn attachments_end_with_each_instance_of_a_singleton() {
    Simulation::new().seeds(4).run(in_a_cluster);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_an_item_of_an_old_attachment() {
    is_found(
        ActorMutation::HandlesVoidItems,
        in_one_system,
        "old attachment",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_child_that_outlives_its_parent() {
    is_found(
        ActorMutation::LeavesChildren,
        in_one_system,
        "outlived its parent",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_message_of_a_dependent_at_a_successor() {
    is_found(
        ActorMutation::PinsNoDependent,
        in_one_system,
        "reached a successor",
    );
}

async fn pause(millis_max: u64) {
    if millis_max > 0 {
        sleep(Duration::from_millis(random_below(millis_max))).await;
    }
}

fn draw_step() -> Step {
    let usual = [
        Step::Attach,
        Step::Every,
        Step::Cancel,
        Step::Task,
        Step::Child,
        Step::Stall,
    ];
    match random_below(5) {
        0 => one_of(&[Step::Save, Step::Save, Step::Panic, Step::Stop, Step::Kill]),
        _ => one_of(&usual),
    }
}

/// A store in which half of the saves fail.
#[derive(Default)]
struct FailingStore(MemoryStore);

impl StateStore for FailingStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.0.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        match random_below(2) {
            0 => Box::pin(async { Err(SaveError::InDoubt) }),
            _ => self.0.save(state),
        }
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        self.0.clock()
    }
}

async fn in_one_system() -> Outcome {
    handlers::watch_panics();
    let system = System::new("dependents");
    for _ in 0..6 {
        let spec = Host::spec().store(FailingStore::default());
        let host = system.spawn(spec.mailbox(one_of(&[2, 16, 1_024]))).await?;
        for _ in 0..30 {
            let step = draw_step();
            note(format_args!("plays {step:?}"));
            drop(host.play(step).cast_when_room().await);
            pause(300).await;
        }
        let marks = (0..20).map(|_| next_number());
        let marks: Vec<_> = marks.filter(|it| host.mark(*it).cast().is_ok()).collect();
        match random_below(3) {
            0 => drop(system.terminate(&host).await),
            _ if system.drain(&host).await => {
                let is_handled = |mark| SEEN.with_borrow(|it| it.marks.contains(mark));
                assert!(marks.iter().all(is_handled), "a drain has lost a message");
            }
            _ => {}
        }
        ActorRef::gone(&host).await;
        if SEEN.with_borrow(|it| it.children.values().any(|it| *it > 0)) {
            observer::violate("a child has outlived its parent".to_owned());
        }
    }
    system.shutdown().await?;
    check()
}

async fn in_a_cluster() -> Outcome {
    static HOST: Name<Host> = Name::new("host");
    handlers::watch_panics();
    let regions = [("east", 1), ("west", 1), ("south", 1)];
    let cluster = TestCluster::start(&regions, |it| it.singleton(HOST, Host::spec())).await?;
    cluster.settle().await?;
    let faults = cluster.disturb(some_faults());
    for _ in 0..150 {
        let host = cluster.any_node().await.singleton(HOST);
        drop(host.play(draw_step()).timeout(Duration::from_secs(1)).await);
        pause(500).await;
    }
    faults.end().await?;
    check()
}

fn check() -> Outcome {
    observer::check()?;
    let items = SEEN.take().items;
    assert!(items > 0, "no item was handled, so nothing was checked");
    Ok(())
}
