//! [`SealedFile`]: temporary bytes that may exceed the memory, and that no disk has in the clear.
//!
//! Each full block is sealed with AES-256-GCM, under a key that only this value has, and appended
//! to an unnamed file. A block is written once, so its number is a safe nonce.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::FileExt as _;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, Nonce, UnboundKey};
use ring::error::Unspecified;
use ring::rand::{SystemRandom, generate};

/// Writes always append. Reads begin at the position, which only reads and seeks change.
pub(crate) struct SealedFile {
    block_bytes: usize,
    /// `None` until the first block is full.
    disk: Option<(File, LessSafeKey)>,
    sealed_blocks: u64,
    /// The bytes after the last sealed block.
    tail: Vec<u8>,
    position: u64,
    /// The number and the bytes of the sealed block that was read last.
    opened: Option<(u64, Vec<u8>)>,
}

impl SealedFile {
    /// Creates an empty file, which stays in memory until it has `block_bytes`.
    pub(crate) fn new(block_bytes: usize) -> Self {
        Self {
            block_bytes,
            disk: None,
            sealed_blocks: 0,
            tail: Vec::new(),
            position: 0,
            opened: None,
        }
    }

    pub(crate) fn is_on_disk(&self) -> bool {
        self.disk.is_some()
    }

    fn seal_tail(&mut self) -> io::Result<()> {
        let number = self.sealed_blocks;
        let offset = self.offset_of(number);
        let (file, key) = match &mut self.disk {
            Some(disk) => disk,
            none => none.insert((tempfile::tempfile()?, new_key().map_err(failed)?)),
        };
        // Count the block first, so that a failed write cannot lead to a second use of its nonce.
        self.sealed_blocks += 1;
        let mut block = std::mem::take(&mut self.tail);
        (key.seal_in_place_append_tag(nonce(number), Aad::empty(), &mut block)).map_err(failed)?;
        file.write_all_at(&block, offset)
    }

    fn block(&mut self, number: u64) -> io::Result<&[u8]> {
        let Some((file, key)) = self.disk.as_ref().filter(|_| number < self.sealed_blocks) else {
            let is_last = number == self.sealed_blocks;
            return Ok(if is_last { &self.tail } else { &[] });
        };
        let block = match self.opened.take() {
            Some((opened, block)) if opened == number => block,
            _ => {
                let mut block = vec![0; self.block_bytes + MAX_TAG_LEN];
                file.read_exact_at(&mut block, self.offset_of(number))?;
                (key.open_in_place(nonce(number), Aad::empty(), &mut block)).map_err(failed)?;
                block.truncate(self.block_bytes);
                block
            }
        };
        Ok(&self.opened.insert((number, block)).1)
    }

    fn offset_of(&self, block: u64) -> u64 {
        block * (self.block_bytes + MAX_TAG_LEN) as u64
    }
}

impl Write for SealedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.tail.len() == self.block_bytes {
            self.seal_tail()?;
        }
        let count = bytes.len().min(self.block_bytes - self.tail.len());
        self.tail.extend(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for SealedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let (position, size) = (self.position, self.block_bytes as u64);
        let block = self.block(position / size)?;
        let mut rest = block.get((position % size) as usize..).unwrap_or_default();
        let count = rest.read(buffer)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for SealedFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let length = self.sealed_blocks * self.block_bytes as u64 + self.tail.len() as u64;
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::Current(step) => self.position.checked_add_signed(step),
            SeekFrom::End(step) => length.checked_add_signed(step),
        };
        self.position = position.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}

fn new_key() -> Result<LessSafeKey, Unspecified> {
    let bytes: [u8; 32] = generate(&SystemRandom::new())?.expose();
    Ok(LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &bytes)?))
}

fn nonce(block: u64) -> Nonce {
    let mut bytes = [0; 12];
    bytes[..8].copy_from_slice(&block.to_le_bytes());
    Nonce::assume_unique_for_key(bytes)
}

fn failed(_: Unspecified) -> io::Error {
    io::Error::other("a temporary file is damaged, or cannot be encrypted")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_position_reads_what_was_written_and_the_disk_has_none_of_it() {
        for length in [0, 15, 16, 17, 32, 100] {
            let text: Vec<u8> = b"secret!".iter().copied().cycle().take(length).collect();
            let mut file = SealedFile::new(16);
            text.chunks(5).for_each(|it| file.write_all(it).unwrap());
            for start in (0..length + 40).rev() {
                let mut read = Vec::new();
                file.seek(SeekFrom::Start(start as u64)).unwrap();
                file.read_to_end(&mut read).unwrap();
                assert_eq!(read, text.get(start..).unwrap_or_default());
            }
            assert_eq!(file.is_on_disk(), length > 16);
            if let Some((disk, _)) = &mut file.disk {
                let mut stored = Vec::new();
                disk.read_to_end(&mut stored).unwrap();
                assert!(stored.len() > 16 && !stored.windows(6).any(|it| it == b"secret"));
            }
        }
    }
}
