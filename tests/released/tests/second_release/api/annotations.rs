//! The attribute `#[reminded]`, and the restart limit in `#[child]`.

use quorate::MemoryStore;
use quorate::prelude::*;
use quorate::testing::{self, Log};

/// The first version of a program.
#[actor]
#[derive(Default)]
pub struct OldDunning;

#[actor(name = "Dunning")]
impl OldDunning {
    pub async fn plan(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let hour = Duration::from_hours(1);
        cx.remind("warn", |me| me.warn(7), hour).await?;
        cx.remind("sue", |me| me.sue(8, "court"), 2 * hour).await
    }

    pub fn warn(&mut self, _invoice: u32) {}

    pub fn sue(&mut self, _invoice: u32, _text: &str) {}
}

/// The next version, whose methods have other arguments.
#[actor]
pub struct Dunning(Log);

#[actor(name = "Dunning")]
impl Dunning {
    #[init]
    fn open(log: Log) -> Self {
        Self(log)
    }

    #[reminded(from = u32)]
    pub fn warn(&mut self, invoice: u64, fee: Option<u32>) {
        self.0.add(format!("warn {invoice} {fee:?}"));
    }

    #[reminded(from = u32, from = (u32, String))]
    pub fn sue(&mut self, invoice: u64, text: &str) {
        self.0.add(format!("sue {invoice} {text}"));
    }
}

#[test]
fn a_reminder_is_read_with_its_older_arguments() {
    testing::run(async {
        let (store, log) = (MemoryStore::default(), Log::default());
        let system = System::new("old");
        let spec = OldDunning::spec().reminder_store(store.clone());
        let old = system.spawn(spec).await.unwrap();
        assert_eq!(old.plan().await, Ok(Ok(())));
        system.shutdown().await.unwrap();

        let system = System::new("new");
        let spec = Dunning::spec(log.clone()).reminder_store(store);
        system.spawn(spec).await.unwrap();
        testing::advance(Duration::from_hours(3)).await;
        assert_eq!(log.take(), ["warn 7 None", "sue 8 court"]);
    });
}

/// Children with restart limits of their own.
#[supervisor]
pub struct Tolerant {
    #[child(max_children = 100, intensity = 100, period = "5s")]
    sessions: DynamicSupervisor<Dunning>,
    #[child(intensity = 10, period = "1m")]
    parts: PartitionSupervisor<Dunning>,
    #[child(intensity = 10, period = "1m")]
    pool: Pool<Dunning>,
}
