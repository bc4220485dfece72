//! The sweeps find deliberate faults in the code that joins the protocols.

use quorate::host::plant;
use quorate::testing::Simulation;
use quorate_protocol::mutations::Mutation;
use quorate_regions::testing::Faults;

use crate::workload::Program;
use crate::{Outcome, sweeps};

/// Asserts that some seed of the scenario fails with the fault, and for this reason.
pub(crate) fn is_found(
    fault: impl std::fmt::Debug + Copy + Send + Sync + 'static,
    scenario: impl AsyncFn() -> Outcome + Sync,
    reason: &str,
) {
    let search = Simulation::new().seeds(200).one_at_a_time().replays(0);
    let failure = search.find_failure(async || {
        let _fault = plant(Some(fault));
        scenario().await
    });
    let failure = failure.unwrap_or_else(|| panic!("no seed finds {fault:?}"));
    // A fault may have several symptoms, and the schedule decides which of them shows first.
    let mut symptoms = reason.split(" | ");
    assert!(
        symptoms.any(|it| failure.reason().contains(it)),
        "{failure}"
    );
    println!(
        "{fault:?} is found by seed {}: {}",
        failure.seed(),
        failure.reason()
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn a_reply_before_its_save() {
    let kinds = || Faults::CUTS | Faults::KILLS;
    let scenario = async || sweeps::disturbed(&[1, 1, 1], Program::Keys, kinds).await;
    is_found(
        Mutation::RepliesBeforeSave,
        scenario,
        "was lost | two different replies",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn a_missing_sync() {
    // A region that has lost log entries may not come back. The search must go on to a lost save.
    let scenario = async || match sweeps::faults().await {
        Err(error) if format!("{error:?}").contains("has not joined") => Ok(()),
        outcome => outcome,
    };
    is_found(Mutation::SkipsSync, scenario, "was lost");
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn a_recovery_that_ends_too_early() {
    is_found(
        Mutation::EndsRecoveryEarly,
        sweeps::restored_region,
        "was lost",
    );
}
