//! Registry: unique and duplicate keys of incarnations, by Elixir's rules (R34 to R37) and under
//! the names of its cases.

mod listeners;
pub mod registrant;

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use quorate::prelude::*;
use quorate::registry::{Unique, UpdateError};
use quorate::testing::{self, Log, TestLease};

use registrant::{Key, Registrant, Registries, Taken, crash, events, key};

#[test]
fn r34_a_unique_key_has_one_owner_a_duplicate_key_many() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let [one, two] = [registries.registrant().await, registries.registrant().await];
        assert_eq!(one.register(a.clone(), 1).await, Ok(Ok(())));
        assert!(two.register(a.clone(), 2).await.unwrap().is_err());
        for (registrant, value) in [(&one, 1), (&two, 2), (&one, 3)] {
            registrant.subscribe(a.clone(), value).await.unwrap();
        }
        assert_eq!(
            registries.values(&a),
            [1, 2, 3],
            "in the order of registration"
        );
        assert_eq!(registries.keys.lookup(&a).map(|entry| entry.value), Some(1));
        assert_eq!((registries.keys.count(), registries.topics.count()), (1, 3));
        assert_eq!(registries.topics.keys(&one), [a], "each key is listed once");
    });
}

#[test]
fn r35_the_keys_of_an_actor_are_removed_before_its_end_is_reported() {
    testing::run(async {
        let registries = Registries::start();
        let (stopped, killed, crashed) = (
            registries.registrant().await,
            registries.registrant().await,
            registries.registrant().await,
        );
        let all = [("s", &stopped), ("k", &killed), ("c", &crashed)];
        for (name, registrant) in all {
            assert_eq!(registrant.register(key(name), 1).await, Ok(Ok(())));
            registrant.subscribe(key("all"), 1).await.unwrap();
        }
        ActorRef::stop(&stopped);
        assert_eq!(ActorRef::exited(&stopped).await, ExitReason::Normal);
        assert_eq!((registries.keys.count(), registries.topics.count()), (2, 2));
        ActorRef::kill(&killed);
        assert_eq!(ActorRef::exited(&killed).await, ExitReason::Killed);
        assert_eq!((registries.keys.count(), registries.topics.count()), (1, 1));
        crash(&crashed).await;
        assert_eq!((registries.keys.count(), registries.topics.count()), (0, 0));
        for (name, registrant) in all {
            assert!(registries.keys.lookup(&key(name)).is_none());
            assert!(registries.keys.keys(registrant).is_empty());
        }
    });
}

#[test]
fn r35_a_key_belongs_to_one_incarnation() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let spec = Registrant::spec(
            registries.keys.clone(),
            registries.topics.clone(),
            Some(a.clone()),
        );
        let registrant = registries
            .system
            .spawn(spec.restart(Restart::Permanent))
            .await
            .unwrap();
        let first = registries.keys.lookup(&a).unwrap().actor;
        assert_eq!(first, ActorRef::pin(&registrant));
        crash(&registrant).await;
        registrant.received().await.expect("it has been restarted");
        let second = registries.keys.lookup(&a).unwrap().actor;
        assert_ne!(first, second);
        assert_eq!(first.received().await, Err(CallError::Gone));
        assert_eq!(second.received().await, Ok(vec![]));
        assert_eq!(registries.keys.keys(&registrant), [a]);
        assert!(registries.keys.keys(&first).is_empty());
    });
}

#[test]
fn a_start_that_fails_leaves_no_key() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let spec = Registrant::spec(
            registries.keys.clone(),
            registries.topics.clone(),
            Some(a.clone()),
        );
        let registrant = registries.system.spawn(spec.clone()).await.unwrap();
        // The second start fails because the key is taken.
        assert!(registries.system.spawn(spec).await.is_err());
        assert_eq!(
            registries.keys.lookup(&a).map(|entry| entry.actor),
            Some(ActorRef::pin(&registrant))
        );
        assert_eq!(registries.keys.count(), 1);
    });
}

#[test]
fn r36_update_value_only_by_the_owner() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let [owner, other] = [registries.registrant().await, registries.registrant().await];
        assert_eq!(owner.register(a.clone(), 21).await, Ok(Ok(())));
        assert_eq!(
            other.double(a.clone()).await,
            Ok(Err(UpdateError::NotOwner))
        );
        assert_eq!(
            owner.double(key("b")).await,
            Ok(Err(UpdateError::NotOwner)),
            "the key has no owner"
        );
        assert_eq!(
            registries.keys.lookup(&a).map(|entry| entry.value),
            Some(21)
        );
    });
}

/// The owner of a unique key can update its value.
#[test]
fn update_value() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let owner = registries.registrant().await;
        assert_eq!(owner.register(a.clone(), 21).await, Ok(Ok(())));
        assert_eq!(
            owner.double(a.clone()).await,
            Ok(Ok(21)),
            "the value before the update"
        );
        assert_eq!(
            registries.keys.lookup(&a).map(|entry| entry.value),
            Some(42)
        );
    });
}

#[test]
fn r37_dispatch_to_all_of_a_duplicate_key() {
    testing::run(async {
        let (registries, news) = (Registries::start(), key("news"));
        let [one, two, three] = [
            registries.registrant().await,
            registries.registrant().await,
            registries.registrant().await,
        ];
        for registrant in [&one, &two] {
            registrant.subscribe(news.clone(), 1).await.unwrap();
        }
        three.subscribe(key("weather"), 1).await.unwrap();
        let dispatched = registries.topics.dispatch(&news, |entries| {
            for entry in entries {
                entry.actor.receive(9).cast().unwrap();
            }
            // `dispatch` holds no lock, so the registry may be used meanwhile.
            assert_eq!(registries.topics.lookup(&news).len(), 2);
        });
        assert_eq!(dispatched, 2);
        for (registrant, received) in [(&one, vec![9]), (&two, vec![9]), (&three, vec![])] {
            assert_eq!(registrant.received().await, Ok(received));
        }
    });
}

/// A unique key is refused to a second actor until its owner has ended.
#[test]
fn unique_across_processes() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let [one, two] = [registries.registrant().await, registries.registrant().await];
        assert_eq!(one.register(a.clone(), 1).await, Ok(Ok(())));
        let by = ActorRef::pin(&one);
        let taken = |value| {
            Ok(Err(Taken {
                by: by.clone(),
                value,
            }))
        };
        assert_eq!(two.register(a.clone(), 2).await, taken(2));
        assert_eq!(
            one.register(a.clone(), 3).await,
            taken(3),
            "also by its own owner"
        );
        ActorRef::stop(&one);
        ActorRef::exited(&one).await;
        assert_eq!(two.register(a.clone(), 4).await, Ok(Ok(())));
        assert_eq!(registries.keys.lookup(&a).map(|entry| entry.value), Some(4));
    });
}

/// The key of a stuck actor is free once the supervisor has given the actor up.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unique_even_when_delayed() {
    let (registries, a) = (Registries::start(), key("a"));
    let spec = registries
        .spec()
        .shutdown(Shutdown::After(Duration::from_millis(10)));
    let stuck = registries.system.spawn(spec).await.unwrap();
    let mut listener = registries.keys.listen();
    stuck.register(a.clone(), 1).await.unwrap().unwrap();
    let (release, hold) = std::sync::mpsc::channel::<()>();
    let entered = Arc::new(AtomicBool::new(false));
    stuck
        .block(Arc::clone(&entered), Arc::new(Mutex::new(hold)))
        .cast()
        .unwrap();
    while !entered.load(Ordering::SeqCst) {
        tokio::task::yield_now().await;
    }
    assert!(
        !registries.system.terminate(&stuck).await,
        "its handler does not yield"
    );
    // The stuck handler still holds a clone of the key, but the key is free.
    assert!(registries.keys.lookup(&a).is_none());
    assert!(registries.keys.keys(&stuck).is_empty());
    let next = registries.registrant().await;
    assert_eq!(next.register(a.clone(), 2).await, Ok(Ok(())));
    assert_eq!(events(&mut listener), ["+a 1", "-a", "+a 2"]);
    let clones = Arc::strong_count(&a);
    drop(release);
    // Unregisters nothing of the new owner when the stuck handler returns at last.
    while Arc::strong_count(&a) == clones {
        tokio::task::yield_now().await;
    }
    assert_eq!(registries.keys.lookup(&a).map(|entry| entry.value), Some(2));
    assert_eq!(
        (registries.keys.count(), events(&mut listener).len()),
        (1, 0)
    );
}

#[test]
fn dispatch_to_a_key_without_entries_calls_nothing() {
    testing::run(async {
        let registries = Registries::start();
        let dispatched = registries
            .topics
            .dispatch(&key("none"), |_| panic!("the key has no entries"));
        assert_eq!(dispatched, 0);
    });
}

/// An actor can remove its own keys, and no others.
#[test]
fn unregister_by_key() {
    testing::run(async {
        let (registries, a, b) = (Registries::start(), key("a"), key("b"));
        let [one, two] = [registries.registrant().await, registries.registrant().await];
        for name in [&a, &b] {
            one.register(name.clone(), 1).await.unwrap().unwrap();
        }
        assert_eq!(
            two.unregister(a.clone()).await,
            Ok(false),
            "the key of another actor"
        );
        assert_eq!(one.unregister(a.clone()).await, Ok(true));
        assert_eq!(one.unregister(a.clone()).await, Ok(false));
        assert!(registries.keys.lookup(&a).is_none());
        assert_eq!(registries.keys.keys(&one), [b]);

        for (registrant, value) in [(&one, 1), (&two, 2), (&one, 3)] {
            registrant.subscribe(a.clone(), value).await.unwrap();
        }
        assert_eq!(one.unsubscribe(a.clone()).await, Ok(true));
        assert_eq!(registries.values(&a), [2], "only the entries of its own");
    });
}

/// A crash removes the entries of one actor, and no others.
#[test]
fn cleanup_on_crash() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let [one, two] = [registries.registrant().await, registries.registrant().await];
        for registrant in [&one, &two] {
            registrant.subscribe(a.clone(), 1).await.unwrap();
        }
        crash(&one).await;
        let left = registries.topics.lookup(&a);
        assert_eq!(left.len(), 1);
        assert_eq!(left[0].actor, ActorRef::pin(&two));
    });
}

#[test]
fn a_crash_storm_leaves_no_keys_behind() {
    testing::run(async {
        let (registries, topic) = (Registries::start(), key("all"));
        let names: Vec<Key> = (0..100).map(|n| key(&n.to_string())).collect();
        for _ in 0..5 {
            let mut registrants = Vec::new();
            for name in &names {
                let registrant = registries.registrant().await;
                registrant.register(name.clone(), 1).await.unwrap().unwrap();
                registrant.subscribe(topic.clone(), 1).await.unwrap();
                registrants.push(registrant);
            }
            assert_eq!(
                (registries.keys.count(), registries.topics.count()),
                (100, 100)
            );
            for registrant in &registrants {
                crash(registrant).await;
            }
            assert_eq!((registries.keys.count(), registries.topics.count()), (0, 0));
        }
        assert!(names.iter().all(|name| Arc::strong_count(name) == 1));
        assert_eq!(Arc::strong_count(&topic), 1);
    });
}

/// A refused registration leaves nothing behind.
#[test]
fn does_not_grow_on_already_registered() {
    testing::run(async {
        let (registries, a) = (Registries::start(), key("a"));
        let [one, two] = [registries.registrant().await, registries.registrant().await];
        one.register(a.clone(), 1).await.unwrap().unwrap();
        let clones = Arc::strong_count(&a);
        for registrant in [&one, &two] {
            for value in 0..10 {
                assert!(
                    registrant
                        .register(a.clone(), value)
                        .await
                        .unwrap()
                        .is_err()
                );
            }
        }
        assert_eq!(Arc::strong_count(&a), clones);
        assert_eq!(registries.keys.count(), 1);
        assert!(registries.keys.keys(&two).is_empty());
    });
}

#[test]
fn select_and_for_each_visit_the_entries_of_all_partitions() {
    testing::run(async {
        for partitions in [1, 2, 7] {
            let keys = Registry::<Registrant, Key, u32, Unique>::with_partitions(
                NonZeroUsize::new(partitions).unwrap(),
            );
            let registries = Registries {
                keys,
                ..Registries::start()
            };
            let registrant = registries.registrant().await;
            for n in 0..20 {
                registrant
                    .register(key(&n.to_string()), n)
                    .await
                    .unwrap()
                    .unwrap();
            }
            // `select` holds no lock, so the registry may be used meanwhile.
            let mut odd = registries.keys.select(|key, entry| {
                assert_eq!(
                    registries.keys.lookup(key).map(|entry| entry.value),
                    Some(entry.value)
                );
                (entry.value % 2 == 1).then_some(entry.value)
            });
            odd.sort_unstable();
            assert_eq!(odd, [1, 3, 5, 7, 9, 11, 13, 15, 17, 19]);
            let mut sum = 0;
            registries.keys.for_each(|_, entry| sum += entry.value);
            assert_eq!(sum, 190);
            assert_eq!(
                (
                    registries.keys.count(),
                    registries.keys.keys(&registrant).len()
                ),
                (20, 20)
            );
        }
    });
}

#[test]
fn an_actor_with_an_expired_lease_can_neither_register_nor_update() {
    testing::run(async {
        let registries = Registries::start();
        let (lease, returned) = (TestLease::new(), Log::default());
        let spec = registries.spec().lease(lease.lease("registrant", 1));
        let registrant = registries.system.spawn(spec).await.unwrap();
        registrant.register(key("early"), 1).await.unwrap().unwrap();
        let (lost, ended) = tokio::join!(
            registrant.register_after_expiry(lease, returned.clone()),
            ActorRef::exited(&registrant)
        );
        assert!(lost.is_err());
        assert_eq!(ended, ExitReason::LeaseExpired);
        assert_eq!(
            returned.all(),
            ["late 7"],
            "the error returns key and value"
        );
        assert_eq!(registries.keys.count(), 0);
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn unique_across_processes_that_race_for_a_key() {
    let registries = Registries::start();
    let mut registrants = Vec::new();
    for _ in 0..4 {
        registrants.push(registries.registrant().await);
    }
    for n in 0..100_u32 {
        let race = registrants.iter().map(|registrant| {
            let registrant = registrant.clone();
            tokio::spawn(async move {
                registrant
                    .register(n.to_string().into(), n)
                    .await
                    .unwrap()
                    .is_ok()
            })
        });
        let race: Vec<_> = race.collect();
        let mut winners = 0;
        for one in race {
            winners += usize::from(one.await.unwrap());
        }
        assert_eq!(winners, 1, "of key {n}");
    }
    let owned = registrants
        .iter()
        .map(|registrant| registries.keys.keys(registrant).len());
    assert_eq!((owned.sum::<usize>(), registries.keys.count()), (100, 100));
}
