//! A record that belongs to no actor, and has only a secret of its cluster (J7). It has no state,
//! so a program needs no type to read it.

use super::packed::Contents;
use crate::storage::StoredState;

const SECRET_TAG: u8 = 18;

#[doc(hidden)]
impl StoredState {
    /// Returns the content of a record with this secret.
    pub fn of_secret(secret: Vec<u8>) -> Option<Self> {
        let mut contents = Contents::default();
        contents.extras.unknown.push((SECRET_TAG, secret));
        contents.pack()
    }

    /// Undoes [`of_secret`](Self::of_secret).
    pub fn secret(&self) -> Option<Vec<u8>> {
        let mut entries = self.extras()?.unknown.into_iter();
        Some(entries.find(|(tag, _)| *tag == SECRET_TAG)?.1)
    }
}
