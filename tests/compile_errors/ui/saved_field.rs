use quorate::prelude::*;

#[actor]
pub struct Twice(#[saved] u64, #[saved] u32);

#[actor]
impl Twice {
    pub async fn save_other(&mut self, cx: &mut Context<Self>) {
        let _ = cx.save(&self.1).await;
    }
}

#[actor]
pub enum Door {
    Open(#[saved] u64),
}

#[actor]
impl Door {}

#[message]
pub struct Book(u64);

#[actor]
pub struct WithoutDefault(#[saved] Book);

#[actor]
impl WithoutDefault {}

#[actor]
pub struct OtherField(#[saved] u64, Book);

#[actor]
impl OtherField {}

#[actor]
pub struct BothForms(#[saved] u64);

#[actor]
impl BothForms {
    #[init]
    fn new(#[saved] total: Option<u64>) -> Self {
        Self(total.unwrap_or(0))
    }
}

#[actor]
pub struct Shifted(#[cfg(any())] u8, #[saved] u64, u64);

#[actor]
impl Shifted {}

fn main() {
    let _ = OtherField::spec();
}
