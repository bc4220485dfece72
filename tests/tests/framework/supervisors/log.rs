//! Log of unexpected exits (R20).

use quorate::prelude::*;
use quorate::testing::{self, Log};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tests::workers::{settle_restarts, trio};
use tracing::Level;

#[test]
fn r20_only_unexpected_exits_are_logged() {
    if run_alone(r20_only_unexpected_exits_are_logged) {
        return;
    }
    testing::run(async {
        let (lines, _guard) = LogCapture::install(Level::WARN);
        let logged = || lines.take().join("\n");
        let (system, log) = (System::new("test"), Log::default());
        let (trio, _) = trio(&system, &log).await;
        ActorRef::stop(&trio.a);
        settle_restarts().await;
        assert!(matches!(&lines.take()[..], [line] if line.contains("permanent by default")));
        ActorRef::stop(&trio.a);
        ActorRef::terminate_child(&trio, "b").await.unwrap();
        settle_restarts().await;
        assert_eq!(logged(), "");
        trio.c.fail().await.unwrap();
        settle_restarts().await;
        let line = logged();
        assert!(
            line.contains("an actor ended") && line.contains("on request"),
            "{line}"
        );
        ActorRef::kill(&trio.c);
        settle_restarts().await;
        assert!(logged().contains("was killed"));
        system.shutdown().await.unwrap();
        assert_eq!(logged(), "");
    });
}
