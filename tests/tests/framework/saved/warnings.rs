//! The log names each method that may lose its work, and each pipe that is cut.

use metrics_exporter_prometheus::PrometheusBuilder;
use quorate::durable::MemoryStore;
use quorate::prelude::*;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::time::sleep;
use tracing::Level;

#[actor]
struct Clerk(#[autosaved] u32);

#[actor(name = "Clerk")]
impl Clerk {
    pub async fn plan(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("quick", |me| me.fetch(1), Duration::ZERO)
            .remind("slow", |me| me.fetch(1_000), Duration::ZERO)
            .await
    }

    pub fn fetch(&self, seconds: u64, cx: &mut Context<Self>) {
        cx.pipe(sleep(Duration::from_secs(seconds)), |me, ()| me.tries())
            .unwrap();
    }

    pub fn tries(&self) -> u32 {
        self.0
    }
}

#[test]
fn open_work_and_a_cut_pipe_are_each_reported_once() {
    if run_alone(open_work_and_a_cut_pipe_are_each_reported_once) {
        return;
    }
    let metrics = PrometheusBuilder::new().install_recorder().unwrap();
    let (log, _guard) = LogCapture::install(Level::WARN);
    quorate::testing::run(async {
        let system = System::new("office");
        let clerk = system
            .spawn(Clerk::spec().store(MemoryStore::default()))
            .await
            .unwrap();
        clerk.plan().await.unwrap().unwrap();
        sleep(Duration::from_mins(1)).await;
        system.shutdown().await.unwrap();
    });
    let lines = log.take();
    for words in [["counts as handled", "fetch"], ["was cut", "pipe"]] {
        let found = lines
            .iter()
            .filter(|line| words.iter().all(|it| line.contains(it)));
        assert_eq!(found.count(), 1, "{words:?} in {lines:#?}");
    }
    let count = r#"quorate_lost_messages_total{actor="Clerk",reason="pipe"} 1"#;
    assert!(metrics.render().lines().any(|it| it == count));
}

#[actor]
#[derive(Default)]
struct Tags(#[autosaved] Vec<u8>);

#[actor(name = "Tags")]
impl Tags {
    pub async fn plan(&self, cx: &mut Context<Self>) {
        let later = Duration::from_hours(1);
        cx.remind("tell", |me| me.tell(None), later).await.unwrap();
    }

    pub fn tell(&self, _other: Option<ActorRef<Tags>>) {}
}

/// Returns the warnings about two actors that each get these calls, and then stop.
fn warnings_of(calls: impl AsyncFn(&ActorRef<Tags>)) -> Vec<String> {
    let (log, _guard) = LogCapture::install(Level::WARN);
    quorate::testing::run(async move {
        let system = System::new("office");
        for _ in 0..2 {
            let spec = Tags::spec().store(MemoryStore::default());
            calls(
                &system
                    .spawn(spec.restart(Restart::Temporary))
                    .await
                    .unwrap(),
            )
            .await;
        }
        sleep(Duration::from_secs(1)).await;
        system.shutdown().await.unwrap();
    });
    log.take()
}

#[test]
fn a_reminder_whose_arguments_can_have_a_ref_is_reported_once() {
    if run_alone(a_reminder_whose_arguments_can_have_a_ref_is_reported_once) {
        return;
    }
    let lines = warnings_of(async |tags| tags.plan().await.unwrap());
    let [line] = lines.try_into().unwrap();
    assert!(
        line.contains("`ActorRef`") && line.contains("tell"),
        "{line}"
    );
}
