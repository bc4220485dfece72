//! `NodeGroups`: a node's table of group members behind a lock, and the listeners to its changes.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate::host::{ActorAddress, Mutex, erased};
use quorate::{Actor, ActorId, ActorRef};
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};

use super::group::GroupName;
use super::table::{GroupTable, MemberChange, MemberId, OWN};
use crate::id::MemberName;

/// The groups of one node.
pub(crate) struct NodeGroups {
    pub(super) own: MemberName,
    pub(super) runtime: Handle,
    /// Whether this node has ever had a member. Until then it sends nothing.
    pub(super) is_used: watch::Sender<bool>,
    /// Wakes the calls that wait for a member.
    pub(super) changed: Notify,
    state: Mutex<GroupsState>,
}

struct GroupsState {
    table: GroupTable,
    /// The members on this node, by group. This set keeps a restarted actor from joining a second
    /// time.
    joined: HashSet<(String, ActorId)>,
    last_number: u64,
    listeners: Vec<Weak<GroupListener>>,
    has_ended: bool,
}

/// The changes that one reader has not taken.
///
/// If a member leaves while its join is still unread, the two changes cancel out. So the unread
/// changes are bounded: at most one join for each present member, and one departure for each member
/// whose join the reader has taken.
pub(super) struct GroupListener {
    /// The group to listen to. `None` listens to this node's own members, in all groups.
    group: Option<String>,
    /// `None` when the node has stopped.
    unread: Mutex<Option<BTreeMap<MemberId, MemberChange>>>,
    changed: Notify,
}

impl NodeGroups {
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    pub(crate) fn new(own: MemberName) -> Self {
        let state = GroupsState {
            table: GroupTable::new(own.region.to_string()),
            joined: HashSet::new(),
            last_number: 0,
            listeners: Vec::new(),
            has_ended: false,
        };
        Self {
            own,
            runtime: Handle::current(),
            is_used: watch::Sender::new(false),
            changed: Notify::new(),
            state: Mutex::new(state),
        }
    }

    /// Makes an actor of this node a member of the group until the actor is gone. Does nothing if
    /// the actor is already a member.
    pub(crate) fn join<A: Actor>(self: &Arc<Self>, name: GroupName<A>, actor: ActorRef<A>) {
        let (member, address) = ((name.key(), ActorRef::id(&actor)), ActorAddress::of(&actor));
        let mut state = self.state.lock();
        if !state.joined.insert(member.clone()) {
            return;
        }
        state.last_number += 1;
        let mut change = MemberChange {
            group: member.0.clone(),
            number: state.last_number,
            address,
        };
        state.apply(OWN, &change);
        drop(state);
        self.changed.notify_waiters();
        self.is_used
            .send_if_modified(|it| !std::mem::replace(it, true));
        let groups = Arc::clone(self);
        self.runtime.spawn(erased(async move {
            loop {
                ActorRef::gone(&actor).await;
                let mut state = groups.state.lock();
                // Check again under the lock. The actor may have been started again meanwhile. Its
                // call of `join` then found it in `joined` and did nothing, so it must not be
                // removed now.
                if ActorRef::is_gone(&actor) {
                    change.address = None;
                    state.joined.remove(&member);
                    return state.apply(OWN, &change);
                }
            }
        }));
    }

    /// Opens a stream of changes from a node in `region`, and returns the stream's source id.
    pub(super) fn open(&self, region: String) -> u64 {
        self.state.lock().table.open(region)
    }

    /// Applies the changes of another node. Returns false if their stream has ended.
    pub(super) fn update(
        &self,
        source: u64,
        round_trip: Duration,
        changes: &[MemberChange],
    ) -> bool {
        let mut state = self.state.lock();
        let is_open = state.table.measure(source, round_trip);
        for change in changes.iter().filter(|_| is_open) {
            state.apply(source, change);
        }
        drop(state);
        self.changed.notify_waiters();
        is_open
    }

    pub(super) fn close(&self, source: u64) {
        self.state.lock().close(source);
    }

    /// Ends all listeners, because the node stops.
    pub(super) fn end(&self) {
        let mut state = self.state.lock();
        state.has_ended = true;
        for listener in state.listeners.drain(..).filter_map(|it| it.upgrade()) {
            *listener.unread.lock() = None;
            listener.changed.notify_one();
        }
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&GroupTable) -> T) -> T {
        read(&self.state.lock().table)
    }

    /// Listens to a group or, with `None`, to this node's own members in all groups. The first
    /// changes are a join for each present member.
    pub(super) fn listen(&self, group: Option<String>) -> Arc<GroupListener> {
        let mut state = self.state.lock();
        let joins = state.table.joins(group.as_deref());
        let unread = joins
            .map(|(source, join)| ((source, join.number), join))
            .collect();
        let listener = Arc::new(GroupListener {
            group,
            unread: Mutex::new((!state.has_ended).then_some(unread)),
            changed: Notify::new(),
        });
        state.listeners.retain(|it| it.strong_count() > 0);
        state.listeners.push(Arc::downgrade(&listener));
        listener
    }
}

impl GroupsState {
    fn apply(&mut self, source: u64, change: &MemberChange) {
        if self.table.apply(source, change) {
            self.announce(source, change);
        }
    }

    fn close(&mut self, source: u64) {
        for loss in self.table.close(source) {
            self.announce(source, &loss);
        }
    }

    fn announce(&self, source: u64, change: &MemberChange) {
        for listener in self.listeners.iter().filter_map(Weak::upgrade) {
            let group = listener.group.as_ref();
            if group.map_or(source == OWN, |group| *group == change.group)
                && let Some(unread) = &mut *listener.unread.lock()
            {
                let id = (source, change.number);
                if unread.remove(&id).is_none() {
                    unread.insert(id, change.clone());
                    listener.changed.notify_one();
                }
            }
        }
    }
}

impl GroupListener {
    /// Waits for changes, and takes up to `limit` of them. Returns `None` when the node has
    /// stopped. This method is cancel safe.
    pub(super) async fn take(&self, limit: usize) -> Option<Vec<(MemberId, MemberChange)>> {
        loop {
            let taken: Vec<_> = {
                let mut unread = self.unread.lock();
                let unread = unread.as_mut()?;
                std::iter::from_fn(|| unread.pop_first())
                    .take(limit)
                    .collect()
            };
            if !taken.is_empty() {
                return Some(taken);
            }
            self.changed.notified().await;
        }
    }
}
