//! Behaviour of types with `#[message]`, and of actors in unusual places.

use std::sync::Mutex;

use quorate::prelude::*;
use quorate::testing;

use super::entry::{Entry, Kind, entry};

static UNDELIVERED: Mutex<Vec<u64>> = Mutex::new(Vec::new());

/// An actor that records the casts which it did not handle.
#[actor(restart = temporary)]
#[derive(Default)]
pub struct Careful;

#[actor]
impl Careful {
    /// Ends the actor.
    pub fn end(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }

    /// Does nothing with `n`.
    pub fn work(&mut self, n: u64) {
        let _ = n;
    }

    #[undelivered]
    fn lost(message: CarefulMessage) {
        if let CarefulMessage::Work { n } = message {
            UNDELIVERED.lock().unwrap().push(n);
        }
    }
}

#[test]
fn the_undelivered_hook_gets_each_cast_that_was_not_handled() {
    testing::run(async {
        let system = System::new("macros");
        let careful = system.spawn(Careful::spec()).await.unwrap();
        careful.end().cast().unwrap();
        careful.work(7).cast().unwrap();
        ActorRef::exited(&careful).await;
        system.shutdown().await.unwrap();
        assert_eq!(*UNDELIVERED.lock().unwrap(), [7]);
    });
}

#[test]
fn the_shape_of_a_message_depends_on_its_structure_and_not_on_its_name() {
    mod other {
        use quorate::prelude::*;

        #[message]
        pub(super) struct Posting {
            pub(super) parties: (String, String),
            pub(super) amount: u64,
            pub(super) kind: super::Kind,
        }

        #[message]
        pub(super) struct Renamed {
            pub(super) parties: (String, String),
            pub(super) sum: u64,
            pub(super) kind: super::Kind,
        }
    }
    assert_eq!(Entry::SHAPE, other::Posting::SHAPE);
    assert_ne!(Entry::SHAPE, other::Renamed::SHAPE);
    assert_ne!(Entry::SHAPE, Kind::SHAPE);
}

#[test]
fn variants_with_named_and_unnamed_fields_have_different_shapes() {
    #[message]
    enum Named {
        Moved { x: u64, y: u64 },
    }

    #[message]
    enum Unnamed {
        Moved(u64, u64),
    }
    assert_ne!(Named::SHAPE, Unnamed::SHAPE);
    let archive = Archive::of(&Named::Moved { x: 1, y: 2 });
    assert!(matches!(
        archive.to_owned(),
        Ok(Named::Moved { x: 1, y: 2 })
    ));
    assert!(matches!(
        Archive::of(&Unnamed::Moved(1, 2)).to_owned(),
        Ok(Unnamed::Moved(1, 2))
    ));
}

#[test]
fn a_message_can_be_archived_and_deserialised() {
    let entry = entry(9);
    let archive = Archive::of(&entry);
    assert_eq!(archive.amount, 9);
    assert_eq!(archive.to_owned().unwrap(), entry);
}

#[test]
fn an_actor_can_be_declared_in_a_function() {
    testing::run(async {
        #[actor]
        #[derive(Default)]
        struct Inner;

        #[actor]
        impl Inner {
            pub fn echo(&mut self, n: u64) -> u64 {
                n
            }
        }

        let system = System::new("macros");
        let inner = system.spawn(Inner::spec()).await.unwrap();
        assert_eq!(inner.echo(1).await, Ok(1));
        system.shutdown().await.unwrap();
    });
}
