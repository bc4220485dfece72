use quorate::prelude::*;

#[actor]
pub struct ByHand(#[saved] u64);

#[actor]
impl ByHand {
    pub fn count(&self) -> u64 {
        self.0
    }
}

#[actor]
pub struct Caller(#[autosaved] u64);

#[actor]
impl Caller {
    pub fn ask(&mut self, other: ActorRef<ByHand>, cx: &mut Context<Self>) {
        cx.send(other.count().then(Self::heard)).stage();
    }

    pub fn heard(&mut self, count: u64) {
        self.0 = count;
    }
}

fn main() {}
