//! [`BackupFile`]: a backup that can be read several times, from its own file or a temporary one.

use std::io::{self, Read, Seek, SeekFrom};

use quorate::host::Mutex;

/// The size of the blocks in which a temporary backup is sealed and read.
pub(super) const BLOCK_BYTES: usize = 64 << 10;

/// As with a `File`, a shared reference can read and seek.
pub(crate) struct BackupFile(Mutex<Box<dyn Source>>);

trait Source: Read + Seek + Send {}

impl<T: Read + Seek + Send> Source for T {}

impl BackupFile {
    pub(super) fn new(source: impl Read + Seek + Send + 'static) -> Self {
        Self(Mutex::new(Box::new(source)))
    }
}

impl Read for &BackupFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.lock().read(buffer)
    }
}

impl Seek for &BackupFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.lock().seek(to)
    }
}
