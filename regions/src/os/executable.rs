//! Tells one build of this program from another.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::sync::LazyLock;

use quorate::host::spawn_disk_work;
use ring::digest::{Context, SHA256};

use super::{platform, random};

/// Returns a number that differs between two executables with different contents. If the executable
/// cannot be read, the number differs from that of every other process.
pub(crate) async fn id() -> u64 {
    static ID: LazyLock<u64> = LazyLock::new(|| hash().unwrap_or_else(|_| random::u64()));
    #[cfg(feature = "test-util")]
    if quorate::host::is_simulated() {
        return 0;
    }
    let id = spawn_disk_work(|| *ID).await;
    id.unwrap_or_else(|_| random::u64())
}

fn hash() -> io::Result<u64> {
    let mut file = BufReader::with_capacity(1 << 16, File::open(platform::executable()?)?);
    let mut digest = Context::new(&SHA256);
    while let bytes @ [_, ..] = file.fill_buf()? {
        digest.update(bytes);
        let length = bytes.len();
        file.consume(length);
    }
    let first = digest.finish().as_ref().first_chunk().copied();
    Ok(u64::from_le_bytes(first.expect("SHA-256 has 32 bytes")))
}
