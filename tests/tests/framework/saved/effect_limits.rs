//! Past a limit, an effect is refused or waits, and none that was saved is lost.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use quorate::durable::{Effect, GaveUp, MemoryStore, Table};
use quorate::message::Message;
use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

const MINUTE: Duration = Duration::from_mins(1);

/// Takes a padding, and answers with as many bytes.
static ECHO: Effect<Vec<u8>, Vec<u8>> = Effect::new("echo").concurrency(4);
static NOTES: Table<u8, Vec<u8>> = Table::new("notes");
static OPAQUE: Effect<(), HandWritten> = Effect::new("opaque");

#[derive(rkyv::Archive, rkyv::Serialize, rkyv::Deserialize)]
struct HandWritten(u8);

impl Message for HandWritten {
    const SHAPE: u64 = 1;
}

#[actor]
#[derive(Default)]
struct Hoard(#[autosaved] (Vec<u8>, u32));

#[actor]
impl Hoard {
    pub fn resize(&mut self, size: u32, cx: &mut Context<Self>) {
        self.0.0.resize(size as usize, 0);
        cx.put(NOTES, &0, &vec![0; 3_000]).stage();
    }

    pub async fn ask(&mut self, size: u32, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let padding = vec![0; size as usize];
        cx.run(ECHO.with(padding).then(Self::echoed)).await
    }

    pub fn echoed(&mut self, _answer: Result<Vec<u8>, GaveUp>) {
        self.0.1 += 1;
    }

    pub async fn ask_opaque(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.run(OPAQUE.with(()).then(Self::got)).await
    }

    pub fn got(&mut self, _answer: Result<HandWritten, GaveUp>) {}

    pub fn answers(&self) -> u32 {
        self.0.1
    }
}

#[tokio::test(start_paused = true)]
async fn an_answer_that_does_not_fit_fails_no_save_and_comes_when_the_state_has_shrunk() {
    let (system, attempts) = (System::new("shop"), Arc::new(AtomicUsize::new(0)));
    let counted = Arc::clone(&attempts);
    system.effect(ECHO, async move |_, _| {
        counted.fetch_add(1, Ordering::Relaxed);
        Ok(vec![0; 8_000])
    });
    let mut store = ScriptedStore::default();
    store.bytes_max = Some(16 << 10);
    let hoard = system.spawn(Hoard::spec().store(store)).await.unwrap();
    assert_eq!(hoard.resize(6_000).await, Ok(()));
    assert_eq!(hoard.ask(0).await, Ok(Ok(())));
    sleep(MINUTE).await;
    assert_eq!(hoard.resize(6_001).await, Ok(()));
    assert_eq!(hoard.answers().await, Ok(0));
    assert_eq!(hoard.resize(1_000).await, Ok(()));
    sleep(MINUTE).await;
    assert_eq!(hoard.answers().await, Ok(1));
    assert_eq!(attempts.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn a_flood_of_effects_is_refused_at_the_limit_and_each_saved_one_is_answered() {
    let system = System::new("shop");
    system.effect(ECHO, async |_, _| {
        sleep(MINUTE / 4).await;
        Ok(Vec::new())
    });
    let spec = Hoard::spec().store(MemoryStore::default());
    let (hoard, mut saved) = (system.spawn(spec).await.unwrap(), 0);
    let refusal = loop {
        match hoard.ask(60_000).await.map(Result::unwrap) {
            Ok(()) => saved += 1,
            Err(refusal) => break refusal.to_string(),
        }
    };
    assert!(
        saved > 200 && refusal.contains("unsent"),
        "{saved}: {refusal}"
    );
    sleep(60 * MINUTE).await;
    assert_eq!(hoard.answers().await, Ok(saved));
    assert_eq!(hoard.ask(60_000).await, Ok(Ok(())));
}

#[tokio::test]
async fn an_output_that_could_not_be_converted_fails_the_save() {
    let system = System::new("shop");
    system.effect(OPAQUE, async |_, ()| Ok(HandWritten(1)));
    let spec = Hoard::spec().store(MemoryStore::default());
    let saved = system.spawn(spec).await.unwrap().ask_opaque().await;
    let refusal = saved.unwrap().unwrap_err().to_string();
    assert!(refusal.contains("hand-written `Message`"), "{refusal}");
}
