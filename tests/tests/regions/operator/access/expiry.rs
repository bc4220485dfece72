//! The command and the metrics tell of a credential or a certificate that ends soon.

use std::time::{Duration, SystemTime};

use quorate_regions::cli::Exit;
use tests::authority::Authority;
use tests::test_process::{TestProcess, run_alone};
use tests::three_regions::until;

use super::Site;
use super::http::with_tokens;

const RUNS_COMMANDS: &str = "TEST_RUNS_COMMANDS";

#[test]
fn the_command_warns_on_the_standard_error_before_its_credential_expires() {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(Box::pin(async {
        if std::env::var_os(RUNS_COMMANDS).is_none() {
            let test = the_command_warns_on_the_standard_error_before_its_credential_expires;
            let process = TestProcess::start(test, &[(RUNS_COMMANDS, "1")]);
            let (status, errors) = process.ended().await;
            assert!(status.success(), "{errors}");
            assert_eq!(errors.matches("Warning").count(), 1, "{errors}");
            return assert!(errors.contains("expires within 3 days"), "{errors}");
        }
        let site = Site::new();
        let _cluster = site.start().await;
        for (name, time) in [("brief", "60h"), ("lasting", "15d")] {
            let options = format!("--role backup --valid-for {time}");
            site.issue(name, &options).await;
            let (exit, output) = site.run(name, "keys purses").await;
            assert_eq!((exit, &*output), (Exit::Well, "ann\n"));
        }
    }));
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_metrics_have_the_ends_of_the_http_certificate_and_of_used_credentials() {
    if run_alone(the_metrics_have_the_ends_of_the_http_certificate_and_of_used_credentials) {
        return;
    }
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(Box::pin(async {
        let authority = Authority::generate();
        let site = with_tokens(&authority);
        let end = SystemTime::now() + Duration::from_hours(60);
        let (cert, key) = authority.issue_ending("127.0.0.1", end);
        site.write("admin.pem", &cert);
        site.write("admin.key", &key);
        let cluster = site.start().await;
        site.issue("nightly", "--role backup --valid-for 30h").await;
        site.run("nightly", "keys purses").await;

        let at = cluster.admin_addr().expect("it listens");
        for (series, hours) in [
            ("quorate_certificate_valid_seconds", 60.0),
            ("quorate_credential_valid_seconds{role=\"backup\"}", 30.0),
        ] {
            until(series, async || {
                let token = super::http::token("viewer");
                let metrics = super::http::answer(&site, at, "/metrics", &token).await?;
                let value = metrics.lines().find_map(|it| it.strip_prefix(series))?;
                let seconds: f64 = value.trim().parse().ok()?;
                ((seconds / 3_600.0 - hours).abs() < 1.0).then_some(())
            })
            .await;
        }
    }));
}
