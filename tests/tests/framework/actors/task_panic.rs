//! The panic of an actor's task is in the log at once.

use quorate::prelude::*;
use quorate::testing::{self, settle};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

#[actor]
#[derive(Default)]
struct Quotes;

#[actor(local)]
impl Quotes {
    pub fn subscribe(&mut self, cx: &mut Context<Self>) {
        cx.spawn(async { panic!("no price") }).unwrap();
    }

    pub fn ping(&mut self) {}
}

#[test]
fn the_panic_of_the_only_task_is_logged_with_its_actor_and_its_place() {
    if run_alone(the_panic_of_the_only_task_is_logged_with_its_actor_and_its_place) {
        return;
    }
    let (lines, _guard) = LogCapture::install(Level::ERROR);
    testing::run(async {
        let spec = Quotes::spec().name(Name::new("prices"));
        let quotes = System::new("test").spawn(spec).await.unwrap();
        let incarnation = ActorRef::pin(&quotes);
        quotes.subscribe().await.unwrap();
        settle().await;
        let lines = lines.take();
        let parts = ["a task", "prices", "Quotes", "no price", "task_panic.rs"];
        let tells = |line: &String| parts.iter().all(|it| line.contains(it));
        assert!(lines.len() == 1 && tells(&lines[0]), "{lines:#?}");
        assert_eq!(incarnation.ping().await, Ok(()));
    });
}
