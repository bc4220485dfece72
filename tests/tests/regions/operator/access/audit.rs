//! The lines of the audit log.

use tests::authority::Authority;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

use super::http::{ask, token, with_tokens};
use super::{JOBS, PURSES, is_denied};

#[test]
fn each_command_and_refusal_has_one_line_without_a_state_or_a_secret() {
    if !run_alone(each_command_and_refusal_has_one_line_without_a_state_or_a_secret) {
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        runtime.block_on(Box::pin(compare_lines()));
    }
}

async fn compare_lines() {
    let log = LogCapture::install_for_all_threads(Level::INFO);
    let site = with_tokens(&Authority::generate());
    let (cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let lines = || {
        let lines = log.take().into_iter();
        let lines = lines.filter_map(|it| Some(it.split_once(" quorate::audit: ")?.1.to_owned()));
        let lines: Vec<_> = lines.collect();
        for line in &lines {
            let has_address = line.contains(" address=127.0.0.1:");
            assert!(
                has_address && !line.contains("=4711") && !line.contains("=="),
                "{line}"
            );
        }
        lines
    };
    let expect = |name: &str, words: &str| {
        let lines = lines();
        let has = |it: &str| it.contains(&format!("credential={name:?}")) && it.contains(words);
        assert!(
            matches!(&lines[..], [line] if has(line)),
            "{words}: {lines:#?}"
        );
    };

    site.run("viewer", "status").await;
    assert_eq!(lines(), [""; 0]);
    site.run("backup", "backup @all --name purses").await;
    let of_backup = lines();
    for name in ["", "global/purses"] {
        let words = format!(r#"action="backup" name={name:?} result="done""#);
        let count = of_backup.iter().filter(|it| it.contains(&words)).count();
        assert_eq!(count, 1, "{of_backup:#?}");
    }
    for (role, command, words) in [
        (
            "backup",
            "state purses ann",
            r#"action="state" name="purses" key="ann" result="done""#,
        ),
        (
            "backup",
            "backup @all --name purses --any-moment",
            r#"action="backup" name="global/purses" result="done""#,
        ),
        (
            "backup",
            "keys purses",
            r#"action="keys" name="purses" result="done""#,
        ),
        (
            "backup",
            "drop-message purses ann 7",
            r#"key="ann" detail="7" result="refused""#,
        ),
        (
            "viewer",
            "state purses ann",
            r#"name="purses" key="ann" result="refused""#,
        ),
        (
            "operator",
            "restart purses a\n\x1b[2J",
            r#"key="a\n\u{1b}[2J" result="failed""#,
        ),
        (
            "client",
            r#"call purses ann add {"cents":0}"#,
            r#"action="call" name="purses" key="ann" detail="add" result="done""#,
        ),
        (
            "backup",
            "call vault total",
            r#"action="call" name="vault" detail="total" result="refused""#,
        ),
        (
            "operator",
            "remove-region east",
            r#"action="remove-region" name="east" result="failed""#,
        ),
        (
            "operator",
            "forget purses ann --yes",
            r#"action="forget" name="purses" key="ann" result="done""#,
        ),
    ] {
        site.run(role, command).await;
        expect(role, words);
    }
    site.run("operator", "restore @all --name purses").await;
    let restore = lines();
    assert!(
        restore.len() <= 3 && restore.iter().any(|it| it.contains(r#"key="ann""#)),
        "{restore:#?}"
    );

    let at = cluster.admin_addr().expect("it listens");
    ask(&site, at, "/state?name=purses&key=ann", &token("backup")).await;
    expect(
        "backup",
        r#"action="state" name="purses" key="ann" result="done""#,
    );
    ask(&site, at, "/state?name=purses&key=b%20b", &token("viewer")).await;
    expect(
        "viewer",
        r#"action="state" name="purses" key="b b" result="refused""#,
    );
    ask(&site, at, "/status", &token("guess")).await;
    expect("anonymous", r#"name="/status" result="refused""#);

    let (operator, viewer) = (site.client("operator").await, site.client("viewer").await);
    assert_eq!(operator.keyed(PURSES).get("ann").total().await, Ok(4711));
    assert_eq!(operator.keyed(PURSES).forget("ann").await, Ok(()));
    expect(
        "operator",
        r#"action="forget" name="purses" key="ann" result="done""#,
    );
    operator
        .supervisor(JOBS)
        .start("a", ())
        .await
        .expect("it starts");
    expect(
        "operator",
        r#"action="start-child" name="jobs" key="a" result="done""#,
    );
    assert_eq!(operator.supervisor(JOBS).stop("a").await, Ok(()));
    expect(
        "operator",
        r#"action="stop-child" name="jobs" key="a" result="done""#,
    );
    for key in 0..200 {
        assert!(is_denied(
            &viewer.keyed(PURSES).get(&key.to_string()).total().await
        ));
    }
    expect("viewer", r#"action="open" name="purses" result="refused""#);
}
