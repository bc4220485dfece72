//! The lines that the Raft engine writes into the log of the program.

use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

use super::region::{Region, fast_timing};

#[tokio::test]
async fn the_loss_of_a_leader_is_logged_without_the_state_of_the_engine() {
    if run_alone(the_loss_of_a_leader_is_logged_without_the_state_of_the_engine) {
        return;
    }
    let log = LogCapture::install_for_all_threads(Level::INFO);
    let mut region = Region::of_three(fast_timing()).await;
    let lost = region.name_of(&region.leader().await);
    region.stop(&lost).await;
    let next = region.name_of(&region.leader().await);
    let lines = log.take();
    let of_engine: Vec<_> = lines.iter().filter(|it| it.contains("openraft")).collect();
    assert!(of_engine.is_empty(), "{}: {of_engine:#?}", of_engine.len());
    let elected = format!("leader={next}");
    assert!(lines.iter().any(|it| it.contains(&elected)), "{lines:#?}");
}

#[tokio::test]
async fn the_engine_logs_at_the_level_debug() {
    if run_alone(the_engine_logs_at_the_level_debug) {
        return;
    }
    let log = LogCapture::install_for_all_threads(Level::DEBUG);
    Region::of_three(fast_timing()).await;
    assert!(log.take().iter().any(|it| it.contains("openraft::engine")));
}
