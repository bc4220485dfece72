//! The bytes of a state file, with their checksum. These forms are stored for ever.
//!
//! ```text
//! checked     start shape:u64 bytes checksum:u32 end      CRC-32 of the shape and the bytes
//! unchecked   shape:u64 bytes                             as earlier releases wrote it
//! ```
//! A file with either marker (`start` or `end`) counts as checked, so neither truncation nor damage
//! to one marker lets it pass for an unchecked file. An earlier release mistakes `start` for a
//! packed state of a later version, so it neither starts the actor nor deletes any of its rows.

use crate::storage::{StoredState, upgrade};

/// The shape of a packed state, and a byte with which no packed state begins.
const START: [u8; 9] = {
    let mut mark = [0xff; 9];
    let (shape, _) = mark.split_at_mut(8);
    shape.copy_from_slice(&StoredState::PACKED_SHAPE.to_le_bytes());
    mark
};
const END: &[u8] = b"\xffQsum\x9c\xe1\x01";
/// Returns a state in the checked form.
pub(super) fn encode(state: &StoredState) -> Vec<u8> {
    let shape = state.shape.to_le_bytes();
    let mut checksum = crc32fast::Hasher::new();
    checksum.update(&shape);
    checksum.update(&state.bytes);
    let checksum = checksum.finalize().to_le_bytes();
    [&START[..], &shape, &state.bytes, &checksum, END].concat()
}

/// Reads a file of either form. Returns `None` if it is damaged.
pub(super) fn decode(file: &[u8]) -> Option<StoredState> {
    let content = if file.starts_with(&START) || file.ends_with(END) {
        let inner = file.strip_prefix(&START)?.strip_suffix(END)?;
        let (content, checksum) = inner.split_last_chunk()?;
        (crc32fast::hash(content) == u32::from_le_bytes(*checksum)).then_some(content)?
    } else {
        upgrade::unchecked_content(file, &START)?
    };
    let (shape, bytes) = content.split_first_chunk()?;
    Some(StoredState {
        shape: u64::from_le_bytes(*shape),
        bytes: bytes.to_vec(),
    })
}
