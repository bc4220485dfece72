use quorate::prelude::*;

#[actor]
pub struct Twice(#[autosaved] u64, #[autosaved] u32);

#[actor]
impl Twice {
    pub async fn save_other(&mut self, cx: &mut Context<Self>) {
        let _ = cx.save(&self.1).await;
    }
}

#[actor]
pub enum Door {
    Open(#[autosaved] u64),
}

#[actor]
impl Door {}

#[message]
pub struct Book(u64);

#[actor]
pub struct WithoutDefault(#[autosaved] Book);

#[actor]
impl WithoutDefault {}

#[actor]
pub struct OtherField(#[autosaved] u64, Book);

#[actor]
impl OtherField {}

#[actor]
pub struct Shifted(#[cfg(any())] u8, #[autosaved] u64, u64);

#[actor]
impl Shifted {}

fn main() {
    let _ = OtherField::spec();
}
