//! The names of the generated enum and handle are free in the actor's module.

use quorate::prelude::*;

pub struct RecorderHandle;

#[actor]
#[derive(Default)]
pub struct Recorder;

#[actor]
impl Recorder {}

pub enum PlayerMessage {}

#[actor]
#[derive(Default)]
pub struct Player;

#[actor]
impl Player {}

fn main() {}
