//! Generic actors with hooks, saved states, reminders, idempotency keys and probes.

use quorate::durable::MemoryStore;
use quorate::prelude::*;
use quorate::testing::{self, Probe, SchemaCheck};

use super::{Cache, CacheMessage};

#[actor]
struct Journal<T>(#[autosaved(from = [T; 1])] Vec<T>);

#[actor]
impl<T: Message + Clone + Sync> Journal<T> {
    #[init]
    fn new(#[autosaved] entries: Vec<T>) -> Self {
        Self(entries)
    }

    #[reminded(from = (T, u8))]
    pub fn add(&mut self, entry: T) {
        self.0.push(entry);
    }

    pub async fn add_later(&mut self, entry: T, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("add", |me| me.add(entry), Duration::from_secs(1))
            .await
    }

    pub fn entries(&self) -> Vec<T> {
        self.0.clone()
    }
}

#[actor]
struct Reporter<F>(F);

#[actor]
impl<F: Fn(&'static str) + Clone + Send + Sync + 'static> Reporter<F> {
    #[init]
    async fn new(report: F, cx: &mut Context<Self>) -> Self {
        tokio::task::yield_now().await;
        cx.go_on();
        Self(report)
    }

    #[continued]
    fn continued(&mut self) {
        (self.0)("continued");
    }

    #[tick(every = "1s")]
    fn tick(&mut self) {
        (self.0)("tick");
    }

    #[stopped]
    fn stopped(&mut self) {
        (self.0)("stopped");
    }

    #[down]
    fn down(&mut self, _: Down) {}

    #[info]
    fn info(&mut self, _: Info) {}

    #[undelivered]
    fn lost(_: ReporterMessage<F>) {}
}

#[test]
fn the_hooks_of_a_generic_actor_run() {
    testing::run(async {
        let system = System::new("test");
        let (sender, mut hooks) = tokio::sync::mpsc::unbounded_channel();
        let spec = Reporter::spec(move |hook| _ = sender.send(hook));
        let reporter = system.spawn(spec).await.unwrap();
        assert_eq!(hooks.recv().await, Some("continued"));
        assert_eq!(hooks.recv().await, Some("tick"));
        ActorRef::stop(&reporter);
        assert_eq!(hooks.recv().await, Some("stopped"));
    });
}

#[test]
fn the_state_the_keys_and_the_reminders_outlive_a_restart() {
    testing::run(async {
        let system = System::new("test");
        let spec = Journal::<u32>::spec().store(MemoryStore::default());
        let journal = system.spawn(spec).await.unwrap();
        journal.add(1).once("first").await.unwrap();
        journal.add_later(2).await.unwrap().unwrap();
        ActorRef::kill(&journal);
        tokio::time::sleep(Duration::from_secs(2)).await;
        journal.add(1).once("first").await.unwrap();
        assert_eq!(journal.entries().await.unwrap(), [1, 2]);
    });
}

#[test]
fn an_instance_does_not_start_from_the_state_of_another() {
    testing::run(async {
        let (system, store) = (System::new("test"), MemoryStore::default());
        let spec = Journal::<u32>::spec().store(store.clone());
        let journal = system.spawn(spec).await.unwrap();
        journal.add(1).await.unwrap();
        let other = Journal::<char>::spec().store(store);
        assert!(system.spawn(other).await.is_err());
    });
}

#[test]
fn one_schema_file_holds_several_instances() {
    let check = SchemaCheck::new()
        .actor::<Journal<u32>>()
        .actor::<Journal<String>>();
    let report = check.compare(&check.compare("").updated);
    assert!(
        report.errors.is_empty() && report.missing.is_empty(),
        "{report}"
    );
}

#[test]
fn a_probe_takes_the_place_of_a_generic_actor() {
    testing::run(async {
        let system = System::new("test");
        let mut probe = Probe::<Cache<u8>>::spawn(&system).await;
        probe.actor().put(1, 2).cast().unwrap();
        let message = probe.next().await;
        assert!(matches!(message, CacheMessage::Put { key: 1, value: 2 }));
    });
}
