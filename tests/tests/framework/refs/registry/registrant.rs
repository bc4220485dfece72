//! Actor that registers itself, and the registries that it uses.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use quorate::prelude::*;
use quorate::registry::{Duplicate, RegisterError, RegistryEvent, RegistryListener, UpdateError};
use quorate::testing::{Log, TestLease};

/// Key whose clones a test can count.
pub type Key = Arc<str>;
/// Registry of unique keys.
pub type Keys = Registry<Registrant, Key, u32>;
/// Registry of duplicate keys.
pub type Topics = Registry<Registrant, Key, u32, Duplicate>;

/// Registers itself on request.
#[actor(restart = temporary)]
pub struct Registrant {
    keys: Keys,
    topics: Topics,
    received: Vec<u32>,
}

/// Refusal of a key that is taken.
#[derive(Debug, PartialEq)]
pub struct Taken {
    /// Owner of the key.
    pub by: ActorRef<Registrant>,
    /// Value that was not registered.
    pub value: u32,
}

#[actor(local)]
impl Registrant {
    #[init]
    fn new(
        keys: Keys,
        topics: Topics,
        at_start: Option<Key>,
        cx: &mut Context<Self>,
    ) -> Result<Self, String> {
        if let Some(key) = at_start {
            keys.register(cx, key, 0)
                .map_err(|error| error.to_string())?;
        }
        Ok(Self {
            keys,
            topics,
            received: Vec::new(),
        })
    }

    /// Registers itself under a unique key.
    pub fn register(&mut self, key: Key, value: u32, cx: &mut Context<Self>) -> Result<(), Taken> {
        self.keys
            .register(cx, key, value)
            .map_err(|error| match error {
                RegisterError::AlreadyRegistered { by, value, .. } => Taken { by, value },
                other => panic!("{other}"),
            })
    }

    /// Doubles the value of its key. Returns the value before.
    pub fn double(&mut self, key: Key, cx: &mut Context<Self>) -> Result<u32, UpdateError> {
        self.keys.update_value(cx, &key, |value| value * 2)
    }

    /// Unregisters its unique key. Returns whether it was registered.
    pub fn unregister(&mut self, key: Key, cx: &mut Context<Self>) -> bool {
        self.keys.unregister(cx, &key)
    }

    /// Registers itself under a duplicate key.
    pub fn subscribe(&mut self, topic: Key, value: u32, cx: &mut Context<Self>) {
        self.topics
            .register(cx, topic, value)
            .expect("it has no lease that could expire");
    }

    /// Unregisters all its entries of a duplicate key. Returns whether there were any.
    pub fn unsubscribe(&mut self, topic: Key, cx: &mut Context<Self>) -> bool {
        self.topics.unregister(cx, &topic)
    }

    /// Ends its lease, then tries to register and to update.
    pub fn register_after_expiry(
        &mut self,
        lease: TestLease,
        returned: Log,
        cx: &mut Context<Self>,
    ) {
        lease.expire();
        match self.keys.register(cx, "late".into(), 7) {
            Err(RegisterError::LeaseExpired { key, value }) => {
                returned.add(format!("{key} {value}"));
            }
            other => panic!("{other:?}"),
        }
        let updated = self
            .keys
            .update_value(cx, &"early".into(), |value| value + 1);
        assert_eq!(updated, Err(UpdateError::LeaseExpired));
    }

    /// Keeps the number of a dispatched message.
    pub fn receive(&mut self, what: u32) {
        self.received.push(what);
    }

    /// Returns the numbers of all dispatched messages.
    pub fn received(&mut self) -> Vec<u32> {
        self.received.clone()
    }

    /// Panics.
    pub fn crash(&mut self) {
        panic!("crash");
    }

    /// Blocks its thread until the test drops the sender.
    pub fn block(
        &mut self,
        entered: Arc<AtomicBool>,
        hold: Arc<Mutex<std::sync::mpsc::Receiver<()>>>,
    ) {
        entered.store(true, Ordering::SeqCst);
        let _ = hold.lock().unwrap().recv();
    }
}

/// System, and a registry of each kind.
pub struct Registries {
    /// System of the actors.
    pub system: System,
    /// Registry of unique keys.
    pub keys: Keys,
    /// Registry of duplicate keys.
    pub topics: Topics,
}

impl Registries {
    /// Starts a system on the current runtime, with empty registries.
    pub fn start() -> Self {
        Self {
            system: System::new("test"),
            keys: Registry::unique(),
            topics: Registry::duplicate(),
        }
    }

    /// Returns the spec of an actor that uses both registries.
    pub fn spec(&self) -> ChildSpec<Registrant> {
        Registrant::spec(self.keys.clone(), self.topics.clone(), None)
    }

    /// Starts an actor that uses both registries.
    pub async fn registrant(&self) -> ActorRef<Registrant> {
        self.system.spawn(self.spec()).await.unwrap()
    }

    /// Returns the values under a duplicate key.
    pub fn values(&self, topic: &Key) -> Vec<u32> {
        let entries = self.topics.lookup(topic);
        entries.iter().map(|entry| entry.value).collect()
    }
}

/// Returns a key with this text.
pub fn key(text: &str) -> Key {
    text.into()
}

/// Lets the actor panic, and waits for its end.
pub async fn crash(registrant: &ActorRef<Registrant>) {
    let (crashed, _) = tokio::join!(registrant.crash(), ActorRef::exited(registrant));
    assert!(crashed.is_err());
}

/// Takes all events that the listener has received.
pub fn events(listener: &mut RegistryListener<Registrant, Key, u32>) -> Vec<String> {
    std::iter::from_fn(|| listener.try_recv())
        .map(|event| match event {
            RegistryEvent::Registered { key, value, .. } => format!("+{key} {value}"),
            RegistryEvent::Unregistered { key, .. } => format!("-{key}"),
            RegistryEvent::Missed(missed) => format!("missed {missed}"),
            other => panic!("{other:?}"),
        })
        .collect()
}
