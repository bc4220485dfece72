//! [`Group`] and its name.

use std::fmt;
use std::marker::PhantomData;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate::host::erased;
use quorate::sending::{Method, Redirector};
use quorate::{Actor, ActorRef, ExitReason, Request, System};

use crate::os::random;

use super::events::GroupEvents;
use super::node_groups::NodeGroups;

/// The pause before a ref whose member has ended chooses a new member. Without the pause, this
/// node's table of members might still list the ended member, and the ref could choose it again.
const CHOICE_PAUSE: Duration = Duration::from_millis(5);
/// The time between two checks of whether any call still waits for a member.
const WAIT_CHECK: Duration = Duration::from_secs(1);

/// The name of a [`Group`] of actors of type `A`.
pub struct GroupName<A> {
    name: &'static str,
    actor: PhantomData<fn() -> A>,
}

impl<A> GroupName<A> {
    /// Creates a group name. Actors of different types form different groups, even under the same
    /// name. All instantiations of a generic actor count as one type, so give each of them its own
    /// name.
    pub const fn new(name: &'static str) -> Self {
        let actor = PhantomData;
        Self { name, actor }
    }

    /// Returns the name as text.
    pub const fn as_str(self) -> &'static str {
        self.name
    }
}

impl<A: Actor> GroupName<A> {
    /// Returns the text by which all nodes know the group.
    pub(super) fn key(self) -> String {
        format!("{}\0{}", self.name, A::NAME)
    }
}

/// All actors, on any node, whose specs name the same [group](crate::InGroup::group), as far as
/// this node knows them. [`Cluster::group`](crate::Cluster::group) returns this handle.
///
/// The page on [groups] has an example, and says how up to date this node's view is.
///
/// [groups]: https://docs.rs/crate/quorate/latest/source/docs/how-to/groups.md
pub struct Group<A>(Arc<GroupView>, PhantomData<fn() -> A>);

/// A group without the type of its actors.
pub(super) struct GroupView {
    pub(super) key: String,
    /// The error says why the system has no groups.
    pub(super) groups: Result<Arc<NodeGroups>, String>,
    pub(super) system: System,
}

impl<A: Actor> Group<A> {
    pub(crate) fn new(
        name: GroupName<A>,
        groups: Result<Arc<NodeGroups>, String>,
        system: &System,
    ) -> Self {
        let view = GroupView {
            key: name.key(),
            groups,
            system: system.clone(),
        };
        Self(Arc::new(view), PhantomData)
    }

    /// Returns a ref to a random member of the nearest region that has one.
    ///
    /// The ref stays with its member, and chooses another one when a call finds that member gone.
    /// While the group is empty, a call waits within its deadline, and a cast fails with `Gone`.
    /// A cast never chooses again, so take a new ref for each one.
    pub fn any(&self) -> ActorRef<A> {
        let (view, is_choosing) = (Arc::clone(&self.0), Arc::new(AtomicBool::new(false)));
        let locate = move |redirector: Redirector<A>| match &view.groups {
            Err(why) => redirector.fail(ExitReason::error(why)),
            Ok(_) if is_choosing.swap(true, Ordering::SeqCst) => {}
            Ok(groups) => {
                let (view, is_choosing) = (Arc::clone(&view), Arc::clone(&is_choosing));
                let choosing = choose_again(view, Arc::clone(groups), redirector, is_choosing);
                groups.runtime.spawn(erased(choosing));
            }
        };
        let (redirector, actor) = ActorRef::located_by(locate);
        redirector.choose_among_many();
        if let Some(member) = self.0.choose() {
            redirector.set(&member, 0);
        }
        actor
    }

    /// Returns a ref to each member, in no certain order.
    pub fn each(&self) -> Vec<ActorRef<A>> {
        let view = &*self.0;
        let addresses = view.groups.iter().flat_map(|groups| {
            groups.read(|table| {
                let members = table.members(&view.key).flatten();
                members
                    .map(|(_, address)| address.clone())
                    .collect::<Vec<_>>()
            })
        });
        addresses
            .filter_map(|it| it.into_ref(&view.system))
            .collect()
    }

    /// Casts a message to each member, and returns how many casts were accepted.
    ///
    /// Each member gets the message at most once. A member that has just joined may miss it. A
    /// member also misses it if its mailbox, or the session to its node, is full.
    pub fn cast_all<M: Method<Actor = A>>(
        &self,
        mut message: impl FnMut(&ActorRef<A>) -> Request<'_, M>,
    ) -> usize {
        let members = self.each().into_iter();
        members.filter(|it| message(it).cast().is_ok()).count()
    }

    /// Returns the number of members.
    pub fn len(&self) -> usize {
        let count = |groups: &Arc<NodeGroups>| {
            groups.read(|table| table.members(&self.0.key).map(<[_]>::len).sum())
        };
        self.0.groups.as_ref().map_or(0, count)
    }

    /// Returns whether the group has no member.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the events of members that join or leave from now on. The first events are a
    /// `Joined` for each present member.
    pub fn events(&self) -> GroupEvents<A> {
        GroupEvents::new(&self.0)
    }
}

impl GroupView {
    fn choose<A: Actor>(&self) -> Option<ActorRef<A>> {
        let (groups, random) = (self.groups.as_ref().ok()?, random::u64());
        let address = groups.read(|table| table.choose(&self.key, random).cloned())?;
        address.into_ref(&self.system)
    }
}

/// Points the ref of `redirector` at a member, as soon as the group has one. Gives up when no call
/// waits for the ref any more.
async fn choose_again<A: Actor>(
    view: Arc<GroupView>,
    groups: Arc<NodeGroups>,
    redirector: Redirector<A>,
    is_choosing: Arc<AtomicBool>,
) {
    tokio::time::sleep(CHOICE_PAUSE).await;
    loop {
        let changed = pin!(groups.changed.notified());
        if let Some(member) = view.choose() {
            // Clear the flag before `set` releases the waiting calls. If the new member refuses one
            // of them, that call must be able to begin the next choice.
            is_choosing.store(false, Ordering::SeqCst);
            return redirector.set(&member, 0);
        }
        let _ = tokio::time::timeout(WAIT_CHECK, changed).await;
        is_choosing.store(false, Ordering::SeqCst);
        // A call that arrived before the flag was cleared has not started a choice of its own. So
        // this task continues if a call waits, unless another task has started meanwhile.
        if !redirector.is_awaited() || is_choosing.swap(true, Ordering::SeqCst) {
            return;
        }
    }
}

impl<A> Clone for Group<A> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0), PhantomData)
    }
}

impl<A> fmt::Debug for Group<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.0.key.split('\0').next();
        write!(f, "Group({:?})", name.unwrap_or_default())
    }
}

impl<A> Clone for GroupName<A> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<A> Copy for GroupName<A> {}

impl<A> fmt::Debug for GroupName<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "GroupName({:?})", self.name)
    }
}
