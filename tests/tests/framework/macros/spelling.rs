//! Correct programs compile, although their types are spelled like those that cannot travel.

use quorate::message::Archive;
use quorate::{actor, message};

mod stock {
    #[quorate::message]
    pub(super) enum Failure {
        SoldOut,
    }
}

#[message]
enum Failure {
    Stock(stock::Failure),
}

#[message]
struct Digest([u8; Self::BYTES], [u8; Digest::LANES as usize]);

impl Digest {
    const BYTES: usize = 2;
    const LANES: u8 = 1;
}

macro_rules! wrappers {
    ($($name:ident($type:ty)),*) => {
        $(#[message]
        struct $name($type);)*
    };
}

wrappers!(
    Arc(Digest),
    Rc(Failure),
    PathBuf(Rc),
    HashMap(std::collections::HashMap<u8, (Arc, PathBuf)>)
);

#[message]
struct Context<T>(T);

trait Error: Send {}

trait Visitor<'a>: Send {}

#[actor]
struct Remote;

#[actor]
impl Remote {
    pub fn draw(&mut self, context: Context<Arc>, _rc: Rc, _map: HashMap) -> Arc {
        context.0
    }
}

#[actor]
struct Local;

#[actor(local)]
impl Local {
    pub fn fail(&mut self, _error: Box<dyn Error>, _visitor: Box<dyn for<'a> Visitor<'a>>) {}

    pub fn name(&mut self, name: &'static str, _rc: Rc) -> &'static str {
        name
    }
}

#[test]
fn the_length_of_an_array_can_be_a_constant_of_its_message() {
    assert_eq!(Archive::of(&Arc(Digest([1, 2], [3]))).as_bytes(), [1, 2, 3]);
}
