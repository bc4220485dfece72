//! [`InitCasts`]: the delayed casts that the `#[init]` of an actor with a store has planned.
//!
//! Delayed casts outlast a reinitialisation. So an `#[init]` that runs again in the same
//! incarnation must not plan them a second time (G17).

use std::any::Any;
use std::mem::take;

use super::{Header, HeaderRef};
use crate::runtime::sync::Mutex;

/// The handle of a delayed cast, which belongs to a higher module.
type AnyDelayed = Box<dyn Any + Send>;

/// Created with the first delayed cast of an `#[init]`, or with the first undo.
#[derive(Default)]
pub(super) struct InitCasts {
    incarnation: u64,
    follows_undo: bool,
    /// The casts of the last run, each with the hash of its receiver and its method.
    earlier: Vec<(u64, AnyDelayed)>,
    planned: Vec<(u64, AnyDelayed)>,
}

/// The part of a header that knows of its `#[init]`.
#[derive(Default)]
pub(super) struct InitState {
    is_running: bool,
    /// The number of times that a `#[create]` method has begun to create the actor.
    creations: u32,
    casts: Option<Box<InitCasts>>,
}

/// Marks the `#[init]` as running until it is dropped.
pub(crate) struct RunningInit(HeaderRef);

/// The past of a delayed cast that a running `#[init]` plans.
pub(crate) struct EarlierCast {
    /// The same cast of the last run.
    pub(crate) delayed: Option<AnyDelayed>,
    /// Whether the `#[init]` runs again after an undo, which has left all timers as they must be.
    pub(crate) follows_undo: bool,
}

impl HeaderRef {
    pub(crate) fn begin_init(self) -> RunningInit {
        {
            let mut state = self.init_state().lock();
            state.is_running = true;
            (state.casts).take_if(|it| it.incarnation != self.incarnation());
            if let Some(casts) = &mut state.casts {
                casts.earlier = take(&mut casts.planned);
            }
        }
        RunningInit(self)
    }
}

impl Header {
    /// Notes that the actor is created anew, so that its earlier casts to itself are void (G18).
    pub(crate) fn begin_creation(&self) {
        let mut state = self.init_state().lock();
        (state.creations, state.casts) = (state.creations.wrapping_add(1), None);
    }

    /// Returns a number that each [`begin_creation`](Self::begin_creation) changes.
    pub(crate) fn creations(&self) -> u32 {
        self.rare.get().map_or(0, |it| it.init.lock().creations)
    }

    /// Notes whether the reinitialisation that begins follows an undo.
    pub(crate) fn note_undo(&self, follows_undo: bool) {
        self.init_state().lock().casts(self).follows_undo = follows_undo;
    }

    /// Returns what is known of a delayed cast with this hash. `None` unless the `#[init]` runs.
    pub(crate) fn take_init_cast(&self, hash: u64) -> Option<EarlierCast> {
        let mut state = self.rare.get()?.init.lock();
        let casts = state.is_running.then_some(&mut *state)?.casts(self);
        let index = casts.earlier.iter().position(|it| it.0 == hash);
        Some(EarlierCast {
            delayed: index.map(|it| casts.earlier.remove(it).1),
            follows_undo: casts.follows_undo,
        })
    }

    pub(crate) fn add_init_cast(&self, hash: u64, delayed: AnyDelayed) {
        self.init_state()
            .lock()
            .casts(self)
            .planned
            .push((hash, delayed));
    }

    /// Lets a method's cast take the place of one that the `#[init]` has planned with the same
    /// hash, if `successor` returns a handle for it.
    pub(crate) fn replace_init_cast(
        &self,
        hash: u64,
        successor: impl Fn(&AnyDelayed) -> Option<AnyDelayed>,
    ) -> Option<()> {
        let mut state = self.rare.get()?.init.lock();
        let mut same = (state.casts.as_mut()?.planned.iter_mut()).filter(|it| it.0 == hash);
        same.find_map(|it| successor(&it.1).map(|new| it.1 = new))
    }

    fn init_state(&self) -> &Mutex<InitState> {
        &self.rare().init
    }
}

impl InitState {
    fn casts(&mut self, header: &Header) -> &mut InitCasts {
        self.casts.get_or_insert_with(|| {
            Box::new(InitCasts {
                incarnation: header.incarnation(),
                ..InitCasts::default()
            })
        })
    }
}

impl Drop for RunningInit {
    fn drop(&mut self) {
        self.0.init_state().lock().is_running = false;
    }
}
