//! The faults of a simulated disk: damage to its data, and operations that fail.

use std::collections::{BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::Arc;

use quorate::host::world::random_below;

const PAGE_BYTES: usize = 4_096;
/// The most overwritten pages that a disk remembers, for [`DiskDamage::StalePage`].
const OVERWRITTEN_MAX: usize = 32;

/// Damage at a random position in a node's files, for
/// [`TestNode::damage_disk`](crate::testing::TestNode::damage_disk). The damage may hit a page that
/// the node no longer needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiskDamage {
    /// One bit changes.
    ChangedBit,
    /// One page has only zeros.
    ZeroedPage,
    /// One page has the bytes from before its last write, as if the disk had lost that write.
    StalePage,
    /// Each read of one page fails, until the page is written again.
    UnreadablePage,
    /// A file loses its end, or all of its bytes.
    CutFile,
}

impl DiskDamage {
    /// All kinds of damage. Later versions may add more.
    pub const ALL: &[Self] = &[
        Self::ChangedBit,
        Self::ZeroedPage,
        Self::StalePage,
        Self::UnreadablePage,
        Self::CutFile,
    ];
}

/// A failure that a disk reports, for [`TestNode::fail_disk`](crate::testing::TestNode::fail_disk).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiskFailure {
    /// Each write fails.
    Writes,
    /// Each sync fails.
    Syncs,
    /// The disk has less free space than the reserve of a replica, so records must not grow.
    NearlyFull,
    /// The disk has no free space, and no file can grow.
    Full,
}

impl DiskFailure {
    /// All kinds of failures. Later versions may add more.
    pub const ALL: &[Self] = &[Self::Writes, Self::Syncs, Self::NearlyFull, Self::Full];
}

/// The faults that one disk has.
#[derive(Debug, Default)]
pub(super) struct DiskFaults {
    pub(super) failure: Option<DiskFailure>,
    /// The inode and the offset of each page that cannot be read.
    unreadable: BTreeSet<(u64, u64)>,
    /// Keeps the files of those pages open, so that no other file gets their inodes.
    unreadable_files: Vec<File>,
    /// The earlier bytes of the last pages that were written, with their files and offsets.
    overwritten: VecDeque<(Arc<File>, u64, Vec<u8>)>,
}

impl DiskFaults {
    /// Fails if the disk has this failure.
    pub(super) fn check(&self, failure: DiskFailure) -> io::Result<()> {
        match failure {
            _ if self.failure != Some(failure) => Ok(()),
            DiskFailure::Full | DiskFailure::NearlyFull => Err(io::ErrorKind::StorageFull.into()),
            DiskFailure::Writes | DiskFailure::Syncs => Err(failed()),
        }
    }

    pub(super) fn check_read(&self, inode: u64, offset: u64, length: usize) -> io::Result<()> {
        let pages = (inode, offset)..(inode, offset + length as u64);
        self.unreadable
            .range(pages)
            .next()
            .map_or(Ok(()), |_| Err(failed()))
    }

    /// Notes a write that replaces the bytes `old`.
    pub(super) fn note_write(&mut self, (inode, file): (u64, &Arc<File>), offset: u64, old: &[u8]) {
        let pages = (inode, offset)..(inode, offset + old.len() as u64);
        self.unreadable.retain(|page| !pages.contains(page));
        if self.overwritten.len() == OVERWRITTEN_MAX {
            self.overwritten.pop_front();
        }
        let page = old[..old.len().min(PAGE_BYTES)].to_vec();
        self.overwritten.push_back((Arc::clone(file), offset, page));
    }

    /// Damages one of the data files in `dir`. Returns a text that says where the damage is.
    pub(super) fn damage(&mut self, dir: &Path, damage: DiskDamage) -> io::Result<String> {
        const NOTHING: &str = "nothing, as it has no data";
        if damage == DiskDamage::StalePage {
            let Some((file, offset, old)) = one_of(self.overwritten.make_contiguous()) else {
                return Ok(NOTHING.to_owned());
            };
            file.write_all_at(old, *offset)?;
            return Ok(format!("the page at byte {offset}"));
        }
        let names = ["quorate.redb", "raft.log", "records.redb"].into_iter();
        let names: Vec<_> = names.filter(|it| dir.join(it).exists()).collect();
        let Some(name) = one_of(&names) else {
            return Ok(NOTHING.to_owned());
        };
        let bytes = fs::read(dir.join(name))?;
        let pages = (0..).step_by(PAGE_BYTES).zip(bytes.chunks(PAGE_BYTES));
        let used = |page: &[u8]| page.iter().rposition(|byte| *byte != 0);
        let pages = pages.filter_map(|(offset, page)| Some((offset, used(page)? as u64 + 1)));
        let Some(&(offset, length)) = one_of(&pages.collect::<Vec<(u64, _)>>()) else {
            return Ok(NOTHING.to_owned());
        };
        let file = File::options().write(true).open(dir.join(name))?;
        match damage {
            DiskDamage::ChangedBit => {
                let at = offset + random_below(length);
                file.write_all_at(&[bytes[at as usize] ^ 1 << random_below(8)], at)?;
            }
            DiskDamage::UnreadablePage => {
                self.unreadable.insert((file.metadata()?.ino(), offset));
                self.unreadable_files.push(file);
            }
            DiskDamage::CutFile => file.set_len(offset)?,
            _ => file.write_all_at(&[0; PAGE_BYTES], offset)?,
        }
        Ok(format!("the page at byte {offset} of {name}"))
    }
}

fn failed() -> io::Error {
    io::Error::other("the simulated disk fails")
}

fn one_of<T>(items: &[T]) -> Option<&T> {
    items.get(random_below(items.len() as u64) as usize)
}
