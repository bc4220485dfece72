//! The new parts of the schema check and of simulations.

use std::fmt::{Debug, Display};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::{Duration, SystemTime};

use quorate::message::Storable;
use quorate::testing::{SchemaCheck, Simulation, compute};
use quorate::{Effect, Message};
use quorate_regions::testing::{DiskDamage, DiskFailure, Faults, TestNode};
use released::{any, implements};

#[test]
fn faults_of_clocks_and_disks_are_only_caused_on_request() {
    for fault in [
        Faults::CLOCK_JUMPS,
        Faults::DISK_DAMAGE,
        Faults::DISK_FAILURES,
    ] {
        assert_eq!(Faults::all() - fault, Faults::all());
        assert_ne!(Faults::all() | fault, Faults::all());
    }
}

#[test]
fn each_kind_of_damage_is_listed() {
    implements!(DiskDamage: Clone + Copy + Debug + Eq);
    implements!(DiskDamage: RefUnwindSafe + Send + Sync + Unpin + UnwindSafe);
    const ALL: &[DiskDamage] = DiskDamage::ALL;
    for damage in [
        DiskDamage::ChangedBit,
        DiskDamage::CutFile,
        DiskDamage::StalePage,
        DiskDamage::UnreadablePage,
        DiskDamage::ZeroedPage,
    ] {
        assert!(ALL.contains(&damage), "{damage:?}");
    }
}

#[test]
fn each_kind_of_failure_is_listed() {
    implements!(DiskFailure: Clone + Copy + Debug + Eq);
    implements!(DiskFailure: RefUnwindSafe + Send + Sync + Unpin + UnwindSafe);
    const ALL: &[DiskFailure] = DiskFailure::ALL;
    for failure in [
        DiskFailure::Full,
        DiskFailure::NearlyFull,
        DiskFailure::Syncs,
        DiskFailure::Writes,
    ] {
        assert!(ALL.contains(&failure), "{failure:?}");
    }
}

fn schema_check<I: Storable, O: Message>() {
    let _: SchemaCheck = any::<SchemaCheck>().effect(any::<Effect<I, O>>());
}

fn simulation<E: Display, I: AsyncFn() -> Result<(), E> + Sync>() {
    let _: () = any::<Simulation>().run_fallible::<E>(any::<I>());
    let _: () = compute(any::<Duration>());
}

fn test_node(node: &TestNode) {
    let _: () = node.damage_disk(any::<DiskDamage>());
    let _: () = node.fail_disk(any::<DiskFailure>());
    let _: () = node.mend_disk();
    let _: () = node.set_disk_delay(any::<Duration>());
    let _: () = node.set_wall_clock(any::<SystemTime>());
}
