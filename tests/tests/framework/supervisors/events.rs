//! Log events of restarts and escalations, which carry the child's spec.

use quorate::prelude::*;
use quorate::testing::{self, Log};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tests::workers::{plans, settle_restarts, trio_spec};
use tracing::Level;

/// Parent of a trio, which restarts the trio after an escalation.
#[supervisor]
struct Tree {
    #[child]
    trio: tests::workers::Trio,
}

#[test]
fn restarts_and_escalations_are_logged_with_the_childs_spec() {
    if run_alone(restarts_and_escalations_are_logged_with_the_childs_spec) {
        return;
    }
    testing::run(async {
        let (captured, _guard) = LogCapture::install(Level::INFO);
        let system = System::new("test");
        let spec = Tree::spec(trio_spec(&plans(&Log::default())));
        let tree = system.spawn(spec).await.unwrap();
        assert_eq!(
            captured.take(),
            Vec::<String>::new(),
            "a start is not logged"
        );

        assert!(tree.trio.a.crash().await.is_err());
        settle_restarts().await;
        let lines = captured.take();
        let has = |line: &str, texts: &[&str]| texts.iter().all(|text| line.contains(text));
        let path = "tests::Tree/trio/a";
        assert_eq!(lines.len(), 2, "{lines:#?}");
        assert!(
            has(
                &lines[0],
                &["ERROR", "quorate::exit", "an actor ended", "crash"]
            ),
            "{lines:#?}"
        );
        let restart = [
            "INFO",
            "quorate::supervision",
            "a child is restarted",
            path,
            "restarts=1",
            "last_exit=panicked at",
            "restart=Permanent",
            "shutdown=After(5s)",
        ];
        assert!(has(&lines[1], &restart), "{lines:#?}");

        for _ in 0..3 {
            assert!(tree.trio.a.crash().await.is_err());
            settle_restarts().await;
        }
        let lines = captured.take();
        let count = |texts: &[&str]| lines.iter().filter(|line| has(line, texts)).count();
        let restarts = |path: &str| count(&[&format!("a child is restarted path=\"{path}\"")]);
        assert_eq!(
            (restarts(path), restarts("tests::Tree/trio")),
            (2, 1),
            "{lines:#?}"
        );
        assert_eq!(
            count(&["too many restarts path=\"tests::Tree/trio\""]),
            1,
            "{lines:#?}"
        );
    });
}
