//! The parts of an actor that serve only an upgrade from 0.1.4. The next release deletes this
//! folder.

mod by_hand;

use crate::actor::context::AnyContext;
use crate::message::{EncodeError, Storable};
use crate::storage::StoredState;

/// Encodes an `#[autosaved] Option<S>`. If `saved` is a plain `S`, a program that saves by hand has
/// written it, and may still run on other nodes. The value then keeps that form.
///
/// # Errors
/// The value cannot be encoded.
pub fn encode_optional<S: Storable>(
    state: &Option<S>,
    saved: Option<&StoredState>,
) -> Result<StoredState, EncodeError>
where
    Option<S>: Storable,
{
    match state {
        Some(plain) if saved.is_some_and(StoredState::is_of::<S>) => StoredState::try_of(plain),
        _ => StoredState::try_of(state),
    }
}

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
