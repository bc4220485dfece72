//! Reads the wall clock of this host, as one vote on the time of the regions. No lease ends by it.

use std::time::SystemTime;

pub(crate) fn now() -> SystemTime {
    SystemTime::now()
}
