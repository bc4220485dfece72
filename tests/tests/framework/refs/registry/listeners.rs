//! Listeners of a registry: one event for each registration and its end, and the number of events
//! that a slow listener has missed.

use quorate::prelude::*;
use quorate::registry::{LISTENER_MAX, RegistryEvent};
use quorate::testing;

use super::registrant::{Registries, crash, events, key};

#[test]
fn r37_listeners_get_register_and_unregister() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let registrant = registries.registrant().await;
        let mut listener = registries.keys.listen();
        assert_eq!(registrant.register(a.clone(), 1).await, Ok(Ok(())));
        let Some(RegistryEvent::Registered { key, actor, value }) = listener.recv().await else {
            panic!("expected a registration")
        };
        assert_eq!(
            (key, actor, value),
            (a.clone(), ActorRef::pin(&registrant), 1)
        );
        let pinned = ActorRef::pin(&registrant);
        crash(&registrant).await;
        let Some(RegistryEvent::Unregistered { key, actor }) = listener.recv().await else {
            panic!("expected its end")
        };
        assert_eq!((key, actor), (a, pinned));
    });
}

#[test]
fn a_slow_listener_receives_the_number_of_missed_events() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let registrant = registries.registrant().await;
        let mut listener = registries.topics.listen();
        let mut other = registries.topics.listen();
        for value in 0..LISTENER_MAX as u32 + 5 {
            registrant.subscribe(a.clone(), value).await.unwrap();
            drop(other.try_recv());
        }
        let first = events(&mut listener);
        assert_eq!(first.len(), LISTENER_MAX + 1);
        assert_eq!(first.last().map(String::as_str), Some("missed 5"));
        registrant.subscribe(a.clone(), 1).await.unwrap();
        assert_eq!(events(&mut listener), ["+a 1"]);
        assert_eq!(
            events(&mut other),
            ["+a 1"],
            "a slow listener delays no other"
        );

        ActorRef::stop(&registrant);
        ActorRef::exited(&registrant).await;
        let (ended, Registries { topics, .. }) = (events(&mut listener).len(), registries);
        assert_eq!(ended, LISTENER_MAX + 1);
        drop((registrant, topics));
        assert!(listener.recv().await.is_none(), "the registry is gone");
    });
}
