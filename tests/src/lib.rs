//! Helpers that several test files share, and the programs of the manual, which compile here as
//! documentation tests.

pub mod authority;
pub mod counter;
pub mod crash_storm;
pub mod dice;
pub mod event_counter;
pub mod frames;
pub mod log_capture;
#[cfg(all(doctest, feature = "regions"))]
mod manual;
pub mod ports;
pub mod processor_share;
pub mod scripted_store;
pub mod test_process;
#[cfg(feature = "regions")]
pub mod three_regions;
pub mod workers;

/// The longest time for a step of a test. It is far longer than any step takes, even on a busy
/// machine, so it ends only a test that hangs.
pub const PATIENCE: std::time::Duration = std::time::Duration::from_mins(2);

/// The pause after an attempt that failed at once.
const PAUSE: std::time::Duration = std::time::Duration::from_millis(10);

/// Tries until there is a result, as a caller must after an error in doubt.
///
/// # Panics
///
/// When there is none within [`PATIENCE`]. `what` says what is missing then.
pub async fn until<T>(what: &'static str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let found = async {
        loop {
            if let Some(found) = attempt().await {
                return found;
            }
            tokio::time::sleep(PAUSE).await;
        }
    };
    let found = tokio::time::timeout(PATIENCE, found).await;
    found.unwrap_or_else(|_| panic!("not within {PATIENCE:?}: {what}"))
}

/// Runs a test in a simulation of one seed. `.ci/run scenarios` plays it twice.
#[track_caller]
pub fn simulate<T: quorate::testing::SimulationOutcome>(test: impl AsyncFn() -> T + Sync) {
    if cfg!(target_os = "linux") {
        quorate::testing::Simulation::new().replays(0).run(test);
    } else {
        skip("a simulation needs Linux");
    }
}

/// Returns how many of its seeds a model plays: all with the feature `slow`, and else a tenth.
pub const fn seed_count(all: u64) -> u64 {
    if cfg!(feature = "slow") {
        all
    } else {
        all.div_ceil(10)
    }
}

/// Returns how many of its rounds a test plays: all with the feature `slow`, and else a tenth.
pub const fn round_count(all: u64) -> u64 {
    seed_count(all)
}

/// Reports a test that this machine cannot run.
///
/// # Panics
///
/// If the variable `CI` is set, because a run there must not pass without the test.
pub fn skip(why: &str) {
    let is_required = std::env::var_os("CI").is_some();
    assert!(!is_required, "{why}, and CI must run this test");
    eprintln!("{why}: this test was skipped");
}
