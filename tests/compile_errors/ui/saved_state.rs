use quorate::prelude::*;

#[actor]
pub struct Plain(u64);

#[actor]
impl Plain {
    #[init]
    fn new() -> Self {
        Self(0)
    }

    pub async fn save(&mut self, cx: &mut Context<Self>) {
        let _ = cx.save(&self.0).await;
    }
}

#[actor]
pub struct Unmarked(u64);

#[actor]
impl Unmarked {
    #[init]
    fn new(#[autosaved] total: u64) -> Self {
        Self(total)
    }
}

#[actor]
pub struct Twice(#[autosaved] u64);

#[actor]
impl Twice {
    #[init]
    fn new(#[autosaved] total: u64, #[autosaved] count: u64) -> Self {
        Self(total + count)
    }
}

#[actor]
#[derive(Default)]
pub struct Late(u64);

#[actor]
impl Late {
    pub fn restore(&mut self, #[autosaved] total: u64) {
        self.0 = total;
    }
}

#[actor]
pub struct Upgraded(#[autosaved(form = u32, from = 3)] u64);

#[actor]
impl Upgraded {}

#[message]
#[derive(Default)]
pub struct Total(u64);

#[actor]
pub struct Converted(#[autosaved(from = String)] Total);

#[actor]
impl Converted {}

#[actor]
pub struct ConvertedInInit(#[autosaved] u64);

#[actor]
impl ConvertedInInit {
    #[init]
    fn new(#[autosaved(from = u32)] total: u64) -> Self {
        Self(total)
    }
}

fn main() {}
