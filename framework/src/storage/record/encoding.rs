//! Reads and writes the numbers, byte strings and states of the [packed form](super::packed).

use crate::storage::StoredState;

/// The shape and the bytes of a state.
pub(super) type BorrowedState<'a> = (u64, &'a [u8]);

pub(crate) fn owned((shape, bytes): BorrowedState<'_>) -> StoredState {
    let bytes = bytes.to_vec();
    StoredState { shape, bytes }
}

pub(crate) fn put_state(out: &mut Vec<u8>, state: &StoredState) {
    out.extend(state.shape.to_le_bytes());
    put_bytes(out, &state.bytes);
}

pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    let length = u32::try_from(bytes.len()).expect("the offsets in an archive have 32 bits");
    out.extend(length.to_le_bytes());
    out.extend(bytes);
}

pub(crate) fn put_text(text: &str, out: &mut Vec<u8>) {
    put_bytes(out, text.as_bytes());
}

/// Writes 0, or 1 followed by the value.
pub(crate) fn put_option<T>(out: &mut Vec<u8>, value: Option<T>, put: fn(T, &mut Vec<u8>)) {
    out.push(value.is_some().into());
    if let Some(value) = value {
        put(value, out);
    }
}

/// A cursor over the packed bytes that have not been read yet.
pub(crate) struct PackedInput<'a>(pub(crate) &'a [u8]);

impl<'a> PackedInput<'a> {
    pub(crate) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    pub(crate) fn number(&mut self) -> Option<u64> {
        self.array().map(u64::from_le_bytes)
    }

    pub(crate) fn id(&mut self) -> Option<u128> {
        self.array().map(u128::from_le_bytes)
    }

    pub(crate) fn flag(&mut self) -> Option<bool> {
        Some(self.array()? != [0])
    }

    pub(crate) fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = u32::from_le_bytes(self.array()?);
        self.0.split_off(..usize::try_from(length).ok()?)
    }

    pub(crate) fn text(&mut self) -> Option<String> {
        String::from_utf8(self.bytes()?.to_vec()).ok()
    }

    /// Undoes [`put_option`].
    #[allow(clippy::option_option, reason = "the outer `None` means damage")]
    pub(crate) fn option<T>(&mut self, take: fn(&mut Self) -> Option<T>) -> Option<Option<T>> {
        match self.array()? {
            [0] => Some(None),
            [1] => take(self).map(Some),
            _ => None,
        }
    }

    pub(crate) fn state(&mut self) -> Option<BorrowedState<'a>> {
        Some((u64::from_le_bytes(self.array()?), self.bytes()?))
    }
}
