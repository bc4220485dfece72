//! A state that is too large for its store undoes its turn, and never makes an actor spin.

use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;
use tokio::time::timeout;

use super::account::SECOND;

#[actor]
struct Heap {
    #[autosaved]
    bytes: Vec<u8>,
    turns: u32,
}

#[actor]
impl Heap {
    pub async fn grow(&mut self, by: u32, saves: bool, cx: &mut Context<Self>) -> (u32, u32) {
        self.turns += 1;
        self.bytes.resize(self.bytes.len() + by as usize, 1);
        if saves {
            drop(cx.save(&self.bytes).await);
        }
        (self.bytes.len() as u32, self.turns)
    }

    pub fn grow_for_ever(&self, cx: &mut Context<Self>) {
        cx.go_on();
    }

    #[continued]
    async fn go_on(&mut self, cx: &mut Context<Self>) {
        assert!(self.grow(3_000, false, cx).await.1 < 100, "it spins");
        cx.go_on();
    }
}

async fn heap(system: &System) -> ActorRef<Heap> {
    let mut store = ScriptedStore::default();
    store.bytes_max = Some(10_000);
    system.spawn(Heap::spec().store(store)).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_state_that_is_too_large_only_undoes_its_turn() {
    let system = System::new("heaps");
    let heap = heap(&system).await;
    for saves in [false, true] {
        let refused = Err(CallError::NotSaved(SaveError::TooLarge(10_000)));
        assert_eq!(heap.grow(20_000, saves).await, refused);
    }
    assert_eq!(heap.grow(1, false).await, Ok((1, 3)));
}

#[tokio::test(start_paused = true)]
async fn a_hook_whose_turn_cannot_be_saved_fails_its_actor() {
    let system = System::new("heaps");
    let heap = heap(&system).await;
    let first = ActorRef::pin(&heap);
    heap.grow_for_ever().cast().unwrap();
    let reason = timeout(SECOND, ActorRef::exited(&first)).await.unwrap();
    assert!(reason.to_string().contains("cannot be saved"), "{reason}");
    assert_eq!(heap.grow(0, false).await, Ok((9_000, 1)));
}
