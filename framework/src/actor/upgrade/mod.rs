//! The parts of an actor that serve only an upgrade from 0.1.4. The next release deletes this
//! folder.

use crate::actor::context::AnyContext;

/// Logs, once for each method, that an `Err` within an `Ok` has failed a turn. In 0.1.4 such a turn
/// succeeded, and no error shows a program that relies on that.
#[cold]
pub(super) fn warn_of_nested_error(cx: &AnyContext<'_>) {
    const TEXT: &str = "a method has replied with an `Err` within an `Ok`, which counts as an `Err` \
                        and undoes an autosaved turn; if its changes must stay, reply with an enum \
                        of your own";
    let (actor, method) = (cx.header().type_name(), cx.header().handling());
    if cx.is_first_warning(TEXT, method) {
        tracing::warn!(target: "quorate::exit", actor, method, "{TEXT}");
    }
}
