//! Keeps shards on nodes that can read them, while the nodes run several versions of a program.
//!
//! - A shard spreads only to a *reader*: a node that reads the shapes which the holder saves or has
//!   read. A node that drains prefers a reader.
//! - After a fail-over, any node may have the shard. When that node cannot read the data of a key,
//!   it hands the shard to a node that can, and calls wait meanwhile.
//!
//! The target must also read all data of the shard that the holder reads. So two programs that
//! cannot read each other's data do not pass a shard back and forth.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::Instant;

use super::shapes::Shapes;
use super::states::{SavedStates, ShardStates};
use super::store::LeaseStore;

/// The time for which a shard reuses the result of a search, so that failing calls stay cheap.
const SEARCH_PAUSE: Duration = Duration::from_secs(1);

/// The saved data of a shard under one lease, with the shapes that this node reads.
pub(crate) struct ShardData {
    pub(super) states: Arc<ShardStates>,
    pub(super) readable: Shapes,
    store: Arc<LeaseStore>,
    last_search: Mutex<Option<Search>>,
}

struct Search {
    wanted: Shapes,
    is_found: bool,
    ended: Instant,
}

impl ShardData {
    pub(super) fn new(store: Arc<LeaseStore>, readable: Shapes) -> Self {
        Self {
            states: Arc::new(ShardStates::new(Arc::clone(&store) as _)),
            readable,
            store,
            last_search: Mutex::default(),
        }
    }

    /// Moves the shard if this node cannot read the data of `key`, or `arguments` of this shape,
    /// and another node can. Returns whether the shard moves.
    pub(super) async fn move_if_unreadable(&self, key: &str, arguments: Option<u64>) -> bool {
        let mut wanted = self.states.peek(|all| all.shapes_of(key));
        wanted.arguments.extend(arguments);
        if self.readable.contains(&wanted) {
            return false;
        }
        let mut last = self.last_search.lock().await;
        let is_fresh = |it: &&Search| it.wanted == wanted && it.ended.elapsed() < SEARCH_PAUSE;
        if let Some(search) = last.as_ref().filter(is_fresh) {
            return search.is_found;
        }
        let saved = self.states.peek(SavedStates::shapes);
        let needed = wanted.clone().with_common(&saved, &self.readable);
        let is_found = self.store.move_to_reader(needed).await;
        let ended = Instant::now();
        *last = Some(Search {
            wanted,
            is_found,
            ended,
        });
        is_found
    }
}
