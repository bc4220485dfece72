//! Generic actors, and recipients.

pub mod forms;
pub mod lifecycle;
pub mod recipients;
pub mod remote;

use std::collections::BTreeMap;

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener, Peer};

/// Serves one system, and connects another to it.
pub(crate) async fn connect(client: &System, server: &System) -> (Listener, Peer) {
    let (address, options) = (([127, 0, 0, 1], 0).into(), ListenOptions::cluster("test"));
    let listener = Listener::bind_with(address, options).await.unwrap();
    listener.serve("app", server).unwrap();
    let options = ConnectOptions::new("test", "app");
    let peer = client.connect(listener.local_addr(), options).await;
    (listener, peer.unwrap())
}

#[actor]
struct Cache<K, V = u64> {
    entries: BTreeMap<K, V>,
}

#[actor]
impl<K: Message + Ord, V> Cache<K, V>
where
    V: Message + Clone,
{
    #[init]
    fn new() -> Self {
        Self {
            entries: BTreeMap::new(),
        }
    }

    pub fn put(&mut self, key: K, value: V) {
        self.entries.insert(key, value);
    }

    pub fn get(&self, key: K) -> Option<V> {
        self.find(&key).cloned()
    }

    pub fn get_from(&self, other: ActorRef<Self>, key: K, reply: ReplyPort<Option<V>>) {
        other.get(key).forward(reply);
    }

    pub fn count(&self) -> u64 {
        self.entries.len() as u64
    }

    fn find(&self, key: &K) -> Option<&V> {
        self.entries.get(key)
    }
}
