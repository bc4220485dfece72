//! The warning for an actor that was stopped, and is restarted because nobody has chosen otherwise.
//!
//! The default is that of OTP. In other frameworks a stop is final, so a ported session would stay
//! for ever without a sign.

use super::child::Child;
use crate::actor::system::System;
use crate::header::Header;
use crate::header::exit::ExitReason;
use crate::header::policy::Restart;

/// Warns of the restart of a child that has stopped in order, once for each type of actor.
pub(crate) fn warn_if_stopped(child: &dyn Child) {
    let header = child.header();
    // A cluster runs its actors for as long as they have a lease.
    if header.lease().is_none()
        && child.policy().restart == Restart::Permanent
        && let Some(ExitReason::Normal | ExitReason::ShutdownWith(_)) = header.last_exit()
        && let Some(system) = child.system_if_restart_is_default()
        && is_first(system, header)
    {
        tracing::warn!(
            target: "quorate::supervision", path = header.path(), actor = header.type_name(),
            "an actor has stopped, and is started again because actors are permanent by default; write `#[actor(restart = transient)]` to let it finish, or `restart = permanent` to keep the restarts"
        );
    }
}

/// Notes that the program has chosen `permanent` for an actor of this type, by using up the one
/// warning of that type.
pub(super) fn silence(system: &System, header: &Header) {
    is_first(system, header);
}

fn is_first(system: &System, header: &Header) -> bool {
    let words = ["default restart", header.type_name(), ""];
    system.repetitions().is_first_warning(words)
}
