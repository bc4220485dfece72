//! The `Context` of another crate is an argument like any other, and so cannot be borrowed.

use quorate::prelude::*;

mod egui {
    #[derive(Clone)]
    pub struct Context;
}

#[actor]
pub struct Window;

#[actor(local)]
impl Window {
    #[init]
    fn new(_screen: &egui::Context) -> Self {
        Self
    }

    pub fn paint(&mut self, _screen: &egui::Context) {}
}

fn main() {}
