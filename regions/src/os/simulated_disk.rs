//! The disk of a simulated machine. It uses real files, and records every change that a loss of
//! power may undo.
//!
//! At a loss of power, chance decides for each sector that was written since the last sync of
//! its file whether the write is kept or lost. The same goes for the growth of a file, and for the
//! file names that have changed since the last sync of the directory. A sector is never torn, and a
//! truncation is never undone. Synced data changes only by the [faults](super::disk_faults) that a
//! test asks for.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate::host::Mutex;
use quorate::host::world::{SimulatedHost, random_below};
use redb::{BackendError, StorageBackend};

use super::disk_faults::{DiskDamage, DiskFailure, DiskFaults};

const SECTOR_BYTES: usize = 512;
/// The size that each simulated disk reports. The free space of the real disk is not used, because
/// it would differ between two runs with the same seed.
const DISK_BYTES: u64 = 1 << 40;

thread_local! {
    static DISKS: RefCell<BTreeMap<SimulatedHost, SimulatedDisk>> = RefCell::default();
}

/// One data directory. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct SimulatedDisk {
    host: SimulatedHost,
    dir: PathBuf,
    state: Arc<Mutex<DiskState>>,
}

#[derive(Debug, Default)]
struct DiskState {
    /// The number of the machine's present process. Files that an earlier process has opened refuse
    /// all writes.
    process: u64,
    /// Whether the machine loses power in the middle of its next sync.
    is_failing: bool,
    /// The changes since the last sync of their files, the oldest first.
    unsynced: Vec<(u64, Arc<File>, Undo)>,
    faults: DiskFaults,
    /// The number of writes and syncs that come before a fault, and the function that causes it.
    #[cfg(test)]
    planned: Option<(u64, PlannedFault)>,
}

#[cfg(test)]
pub(crate) type PlannedFault = fn(&SimulatedDisk);

#[derive(Debug)]
enum Undo {
    Write { offset: u64, old: Vec<u8> },
    Growth { old_length: u64 },
}

/// A file as redb uses it.
#[derive(Debug)]
pub(super) struct SimulatedFile {
    disk: SimulatedDisk,
    process: u64,
    inode: u64,
    file: Arc<File>,
}

impl SimulatedDisk {
    /// Gives a machine its disk.
    pub(crate) fn attach(host: SimulatedHost, dir: PathBuf) -> io::Result<Self> {
        let disk = Self {
            host,
            dir,
            state: Arc::default(),
        };
        disk.replace_files(&[])?;
        make_empty(&disk.memory_directory())?;
        DISKS.with_borrow_mut(|disks| disks.insert(host, disk.clone()));
        Ok(disk)
    }

    /// Returns the disk of the machine whose code runs.
    pub(crate) fn current() -> Option<Self> {
        let host = SimulatedHost::current()?;
        DISKS.with_borrow(|disks| disks.get(&host).cloned())
    }

    /// Closes the files of the last process, before the next one starts.
    pub(crate) fn begin_process(&self) {
        self.state.lock().process += 1;
    }

    /// Turns the machine off at its next sync, which is the worst moment.
    pub(crate) fn fail_at_next_sync(&self) {
        self.state.lock().is_failing = true;
    }

    /// Calls `fault` after so many further writes and syncs of files.
    #[cfg(test)]
    pub(crate) fn plan_fault(&self, operations: u64, fault: PlannedFault) {
        self.state.lock().planned = Some((operations, fault));
    }

    /// Cancels the planned fault. Returns whether it was still to come.
    #[cfg(test)]
    pub(crate) fn cancel_fault(&self) -> bool {
        self.state.lock().planned.take().is_some()
    }

    #[cfg(test)]
    fn count_operation(&self) {
        let planned = self.state.lock().planned.take();
        match planned {
            Some((0, fault)) => fault(self),
            Some((left, fault)) => self.plan_fault(left - 1, fault),
            None => {}
        }
    }

    /// Undoes a random part of the changes that were not synced. The machine must be off.
    pub(crate) fn lose_unsynced(&self) -> io::Result<()> {
        let mut state = self.state.lock();
        state.is_failing = false;
        let percent = [0, 10, 50, 100][random_below(4) as usize];
        let is_lost = || random_below(100) < percent;
        for (_, file, undo) in state.unsynced.drain(..).rev() {
            match undo {
                Undo::Write { offset, old } => {
                    let sectors = (offset..)
                        .step_by(SECTOR_BYTES)
                        .zip(old.chunks(SECTOR_BYTES));
                    let length = file.metadata()?.len();
                    for (offset, sector) in sectors.filter(|it| it.0 < length && is_lost()) {
                        file.write_all_at(sector, offset)?;
                    }
                }
                Undo::Growth { old_length } if is_lost() => file.set_len(old_length)?,
                Undo::Growth { .. } => {}
            }
        }
        if is_lost() {
            link_all(&self.durable_names(), &self.dir)?;
        } else {
            link_all(&self.dir, &self.durable_names())?;
        }
        make_empty(&self.memory_directory())
    }

    /// Damages a random place of the files, and returns a text that names it.
    pub(crate) fn damage(&self, damage: DiskDamage) -> io::Result<String> {
        self.state.lock().faults.damage(&self.dir, damage)
    }

    /// Sets the failure that the disk reports from now on.
    pub(crate) fn set_failure(&self, failure: Option<DiskFailure>) {
        self.state.lock().faults.failure = failure;
    }

    /// Returns the size of the disk and its free space, in bytes.
    pub(super) fn volume(&self) -> (u64, u64) {
        let free = match self.state.lock().faults.failure {
            Some(DiskFailure::Full) => 0,
            Some(DiskFailure::NearlyFull) => 768 << 20,
            _ => DISK_BYTES,
        };
        (DISK_BYTES, free)
    }

    /// Returns the name and the bytes of each file.
    pub(crate) fn files(&self) -> io::Result<Vec<(PathBuf, Vec<u8>)>> {
        let read = |entry: fs::DirEntry| Ok((entry.file_name().into(), fs::read(entry.path())?));
        fs::read_dir(&self.dir)?.map(|entry| read(entry?)).collect()
    }

    /// Replaces all files, and makes the new files durable. No process may be running on the
    /// machine.
    pub(crate) fn replace_files(&self, files: &[(PathBuf, Vec<u8>)]) -> io::Result<()> {
        self.state.lock().faults = DiskFaults::default();
        make_empty(&self.dir)?;
        for (name, bytes) in files {
            let mut file = quorate::host::private_file();
            io::Write::write_all(
                &mut file.truncate(true).open(self.dir.join(name))?,
                bytes.as_ref(),
            )?;
        }
        link_all(&self.dir, &self.durable_names())
    }

    pub(super) fn open(self, file: File) -> io::Result<SimulatedFile> {
        let process = self.state.lock().process;
        Ok(SimulatedFile {
            disk: self,
            process,
            inode: file.metadata()?.ino(),
            file: Arc::new(file),
        })
    }

    pub(super) fn sync_names(&self) -> io::Result<()> {
        self.begin_sync()?;
        link_all(&self.dir, &self.durable_names())
    }

    pub(super) fn memory_directory(&self) -> PathBuf {
        self.dir.with_added_extension("memory")
    }

    /// Returns a directory with a hard link for each name that is durable.
    fn durable_names(&self) -> PathBuf {
        self.dir.with_added_extension("durable")
    }

    fn begin_sync(&self) -> io::Result<()> {
        if self.state.lock().is_failing {
            self.host.turn_off();
        }
        self.state.lock().faults.check(DiskFailure::Syncs)?;
        self.host.is_running().then_some(()).ok_or_else(killed)
    }
}

impl SimulatedFile {
    /// Fails if the process that opened the file has ended. The destructors of a simulated process
    /// still run after its crash, and would otherwise close the file cleanly.
    fn check_process(&self) -> io::Result<()> {
        #[cfg(test)]
        self.disk.count_operation();
        let is_alive =
            self.disk.state.lock().process == self.process && self.disk.host.is_running();
        is_alive.then_some(()).ok_or_else(killed)
    }

    fn note(&self, undo: Undo) {
        self.disk
            .state
            .lock()
            .unsynced
            .push((self.inode, Arc::clone(&self.file), undo));
    }
}

impl StorageBackend for SimulatedFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.file.metadata()?.len())
    }

    fn read(&self, offset: u64, bytes: &mut [u8]) -> Result<(), BackendError> {
        (self.disk.state.lock().faults).check_read(self.inode, offset, bytes.len())?;
        Ok(self.file.read_exact_at(bytes, offset)?)
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        self.check_process()?;
        let old_length = self.len()?;
        if length > old_length {
            self.disk.state.lock().faults.check(DiskFailure::Full)?;
            self.note(Undo::Growth { old_length });
        }
        Ok(self.file.set_len(length)?)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        self.check_process()?;
        self.disk.state.lock().faults.check(DiskFailure::Writes)?;
        let mut old = vec![0; bytes.len()];
        // The read may be short, because a simulated fault may have truncated the file.
        self.file.read_at(&mut old, offset)?;
        (self.disk.state.lock().faults).note_write((self.inode, &self.file), offset, &old);
        self.note(Undo::Write { offset, old });
        Ok(self.file.write_all_at(bytes, offset)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.check_process()?;
        self.disk.begin_sync()?;
        self.disk
            .state
            .lock()
            .unsynced
            .retain(|(inode, ..)| *inode != self.inode);
        Ok(())
    }
}

fn killed() -> io::Error {
    io::Error::other("the simulated process has ended")
}

fn make_empty(dir: &Path) -> io::Result<()> {
    if dir.exists() {
        fs::remove_dir_all(dir)?;
    }
    fs::create_dir_all(dir)
}

/// Gives the directory `to` exactly the files of `from`.
fn link_all(from: &Path, to: &Path) -> io::Result<()> {
    make_empty(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        fs::hard_link(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}
