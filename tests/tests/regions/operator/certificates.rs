//! A node says when its certificate is not accepted, and before the certificate expires.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use quorate_regions::generate_secret;
use quorate_regions::testing::TestCluster;
use tests::authority::Authority;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tests::three_regions::{ONE_NODE_EACH, until};

use super::admin::get;
use super::until_it_says;

fn write_private(file: &Path, text: &str) {
    fs::write(file, text).unwrap();
    fs::set_permissions(file, PermissionsExt::from_mode(0o600)).unwrap();
}

#[tokio::test]
#[ignore = "slow: .ci/run scenarios"]
async fn a_former_member_with_a_wrong_secret_says_so_and_joins_only_with_the_right_one() {
    if run_alone(a_former_member_with_a_wrong_secret_says_so_and_joins_only_with_the_right_one) {
        return;
    }
    let log = LogCapture::install_for_all_threads(tracing::Level::WARN);
    let folder = tempfile::tempdir().unwrap();
    let [right, wrong] = ["right-secret", "wrong-secret"].map(|name| folder.path().join(name));
    write_private(&right, &generate_secret());
    write_private(&wrong, &generate_secret());
    let cluster = TestCluster::start_with(
        &ONE_NODE_EACH,
        |config| config.set("tls.secret_file", right.clone()),
        |node| node,
    );
    let cluster = cluster.await.unwrap();
    let (east, west) = (cluster.node("east", 0), cluster.node("west", 0));
    let file = fs::read_to_string(east.config_file()).unwrap();
    fs::write(
        east.config_file(),
        file.replace("right-secret", "wrong-secret"),
    )
    .unwrap();

    let mut joining = Box::pin(east.restart());
    let is_reason = |line: &String| line.contains("to join its cluster") && line.contains("secret");
    tokio::select! {
        joined = &mut joining => panic!("join has returned {joined:?}"),
        _ = until("the reason", async || log.take().into_iter().find(is_reason)) => {}
    }
    until_it_says(
        west,
        "status",
        "the region east and this node do not accept",
    )
    .await;
    until("a ready node", async || {
        west.cluster().is_ready().then_some(())
    })
    .await;
    fs::copy(right, wrong).unwrap();
    joining.await.unwrap();
}

#[tokio::test]
async fn a_certificate_is_a_problem_for_its_last_14_days() {
    if run_alone(a_certificate_is_a_problem_for_its_last_14_days) {
        return;
    }
    let (folder, authority) = (tempfile::tempdir().unwrap(), Authority::generate());
    let file = |name| folder.path().join(name);
    let issue = |days: u64| {
        let end = SystemTime::now() + Duration::from_hours(24 * days - 1);
        let (certificate, key) = authority.issue_ending("a.east.internal", end);
        write_private(&file("node"), &(certificate + &key));
    };
    write_private(&file("ca"), &authority.pem);
    issue(14);
    let cluster = TestCluster::start_with(
        &[("east", 1)],
        |config| {
            config
                .set("tls.ca", file("ca"))
                .set("tls.cert", file("node"))
                .set("tls.key", file("node"))
                .set("regions.east.tls_names", ["*.east.internal"])
                .set("admin.listen", "127.0.0.1:0")
        },
        |node| node,
    );
    let cluster = cluster.await.unwrap();
    let node = cluster.node("east", 0);
    until_it_says(node, "status", "expires within 14 days").await;
    let admin = node.cluster().admin_addr().unwrap();
    let (_, metrics) = get(admin, "/metrics", None).await.unwrap();
    let mut lines = metrics.lines();
    let seconds = lines.find_map(|line| line.strip_prefix("quorate_certificate_valid_seconds "));
    assert_eq!(seconds.unwrap().parse::<u64>().unwrap() / 86_400, 13);
    issue(15);
    until_it_says(node, "status", "All is well").await;
}
