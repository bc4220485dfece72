//! The measured time of a type's `#[init]`, for starts that do not wait. It decides what an inline
//! start costs its task, and whether a thread that is no worker may run it.
//!
//! The times are hints, in one small table of the process. A type that loses its place to another
//! one is measured again.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use super::handler_time::FAST_MAX;
use crate::runtime::sync::set;

const TYPES_MAX: usize = 256;
/// One in so many starts of fast types is measured. Not a power of two, so that types which take
/// turns are all measured.
const PERIOD: u8 = 31;

/// The low half of a type's address, and below it the nanoseconds of its last measured start.
static TIMES: [AtomicU64; TYPES_MAX] = [const { AtomicU64::new(0) }; TYPES_MAX];

thread_local! {
    /// The starts of fast types on this thread until the next measured one.
    static UNTIL_NEXT: Cell<u8> = const { Cell::new(0) };
}

/// The place of one type in the table.
#[derive(Clone, Copy)]
pub(crate) struct StartTime {
    place: &'static AtomicU64,
    tag: u32,
}

impl StartTime {
    /// Finds the place by the address of the type's description.
    #[inline]
    pub(crate) fn of<T>(actor_type: &'static T) -> Self {
        let address = std::ptr::from_ref(actor_type).addr();
        Self {
            place: &TIMES[address / size_of::<T>() % TYPES_MAX],
            tag: address as u32,
        }
    }

    /// Returns the nanoseconds of the last measured start.
    #[inline]
    pub(crate) fn nanos(self) -> Option<u32> {
        let entry = self.place.load(Ordering::Relaxed);
        ((entry >> u32::BITS) as u32 == self.tag).then_some(entry as u32)
    }

    /// Whether the last measured start was fast. False for a type that was not measured.
    #[inline]
    pub(crate) fn is_fast(self) -> bool {
        self.nanos().is_some_and(|nanos| nanos <= FAST_MAX)
    }

    /// Returns the present time, if the start that begins now is to be [noted](Self::note).
    #[inline]
    pub(crate) fn begin(self) -> Option<Instant> {
        let left = UNTIL_NEXT.get().checked_sub(1).filter(|_| self.is_fast());
        set(&UNTIL_NEXT, left.unwrap_or(PERIOD - 1));
        left.is_none().then(Instant::now)
    }

    #[cold]
    pub(crate) fn note(self, begun: Instant) {
        let nanos = u32::try_from(begun.elapsed().as_nanos()).unwrap_or(u32::MAX);
        let entry = u64::from(self.tag) << u32::BITS | u64::from(nanos);
        self.place.store(entry, Ordering::Relaxed);
    }
}
