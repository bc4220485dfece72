use quorate::prelude::*;

#[actor]
#[derive(Default)]
pub struct Unsaved(u64);

#[actor]
impl Unsaved {
    pub fn count(&self) -> u64 {
        self.0
    }
}

#[actor]
pub struct Caller(#[autosaved] u64);

#[actor]
impl Caller {
    pub fn ask(&mut self, other: ActorRef<Unsaved>, cx: &mut Context<Self>) {
        cx.send(other.count().then(Self::heard)).stage();
    }

    pub fn heard(&mut self, count: u64) {
        self.0 = count;
    }
}

fn main() {}
