use quorate::prelude::*;

#[actor]
pub struct ByHand(#[saved] u64);

#[actor]
impl ByHand {
    pub fn close(&mut self, cx: &mut Context<Self>) {
        cx.forget().stage();
    }
}

#[actor]
pub struct Unmarked(u64);

#[actor]
impl Unmarked {
    #[init]
    fn open(#[autosaved] count: u64) -> Self {
        Self(count)
    }
}

fn main() {}
