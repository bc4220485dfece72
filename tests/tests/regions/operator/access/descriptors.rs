//! A node shares its file descriptors with the program's server, so a burst of connections can take
//! them all.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tests::three_regions::until;
use tracing::Level;

use super::{PURSES, Site};

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_replica_outlasts_a_lack_of_file_descriptors_at_its_checkpoint() {
    if run_alone(a_replica_outlasts_a_lack_of_file_descriptors_at_its_checkpoint) {
        return;
    }
    let log = LogCapture::install_for_all_threads(Level::WARN);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(Box::pin(async {
        let site = Site::plain();
        let cluster = site.start().await;
        let purse = cluster.keyed(PURSES).get("bob");
        let records = site.path("data/records.redb");

        let limit = getrlimit(Resource::Nofile);
        let current = Some(0);
        setrlimit(Resource::Nofile, Rlimit { current, ..limit }).expect("a lower limit");
        let mut total = 0;
        while !log.take().iter().any(|it| it.contains("LimitNOFILE")) {
            total += 1;
            assert_eq!(purse.add(1).await, Ok(total));
            assert!(total < 20_000 && !records.exists(), "no checkpoint waits");
        }
        assert_eq!(purse.add(1).await, Ok(total + 1));

        setrlimit(Resource::Nofile, limit).expect("the earlier limit");
        until("the checkpoint", async || records.exists().then_some(())).await;
        assert_eq!(purse.add(1).await, Ok(total + 2));
    }));
}
