//! Writes a backup to its file or to a pipe. A file gets its name only when it is whole and synced.

use std::fs::File;
use std::io::{self, Read as _, Write};
use std::path::{Path, PathBuf};

use ring::digest::{Context, SHA256};
use tempfile::NamedTempFile;

use super::backup_file::BLOCK_BYTES;
use super::lines::{MAGIC, checksum_line};
use super::{BackupFile, SealedFile, is_standard};
use crate::terminal::Printer;

/// The destination of a backup's lines. It hashes them, and `finish` appends the checksum.
pub(crate) struct BackupWriter<'a, 'b> {
    pub(crate) printer: &'a mut Printer<'b>,
    target: Target,
    digest: Context,
    pub(crate) bytes: u64,
}

enum Target {
    Standard,
    Pipe(File),
    Temporary(Box<SealedFile>),
    /// A file with mode 0600, which is deleted when it is dropped.
    File {
        partial: NamedTempFile,
        path: PathBuf,
        is_new: bool,
    },
}

impl<'a, 'b> BackupWriter<'a, 'b> {
    /// Begins a backup, which may replace an earlier one.
    pub(crate) fn open(path: &Path, printer: &'a mut Printer<'b>) -> Result<Self, String> {
        let target = match path.metadata() {
            _ if is_standard(path) && printer.is_terminal() => Err(io::Error::other(
                "it is a terminal; name a file, or use a pipe",
            )),
            _ if is_standard(path) => Ok(Target::Standard),
            Ok(found) if !found.is_file() => {
                File::options().write(true).open(path).map(Target::Pipe)
            }
            Ok(_) => {
                check_replaceable(path).and_then(|()| Target::file(&path.canonicalize()?, false))
            }
            Err(_) => Target::file(path, false),
        };
        Self::new(path, target, printer)
    }

    /// Begins a backup in a file that must not exist.
    pub(crate) fn create(path: &Path, printer: &'a mut Printer<'b>) -> Result<Self, String> {
        Self::new(path, Target::file(path, true), printer)
    }

    /// Begins a backup in the new file `path`, or in an unnamed temporary file if there is no path.
    pub(crate) fn create_or_temporary(
        path: Option<&Path>,
        printer: &'a mut Printer<'b>,
    ) -> Result<Self, String> {
        match path {
            Some(path) => Self::create(path, printer),
            None => Self::new(
                &std::env::temp_dir(),
                Ok(Target::Temporary(Box::new(SealedFile::new(BLOCK_BYTES)))),
                printer,
            ),
        }
    }

    fn new(
        path: &Path,
        target: io::Result<Target>,
        printer: &'a mut Printer<'b>,
    ) -> Result<Self, String> {
        let target =
            target.map_err(|error| format!("{} cannot be written: {error}", path.display()))?;
        Ok(Self {
            printer,
            target,
            digest: Context::new(&SHA256),
            bytes: 0,
        })
    }

    /// Adds the checksum. Returns the file, which its readers must rewind.
    pub(crate) fn finish_for_passes(mut self) -> io::Result<BackupFile> {
        let file = match &self.target {
            Target::File { partial, .. } => partial.as_file().try_clone()?,
            Target::Standard | Target::Pipe(_) | Target::Temporary(_) => {
                self.add_checksum()?;
                return match self.target {
                    Target::Temporary(file) => Ok(BackupFile::new(*file)),
                    _ => Err(io::ErrorKind::NotSeekable.into()),
                };
            }
        };
        self.finish().map(|_| BackupFile::new(file))
    }

    fn add_checksum(&mut self) -> io::Result<()> {
        let line = checksum_line(self.digest.clone());
        self.write_all((line + "\n").as_bytes())
    }

    /// Adds the checksum. Returns the size of the backup.
    pub(crate) fn finish(mut self) -> io::Result<u64> {
        self.add_checksum()?;
        if let Target::File {
            partial,
            path,
            is_new,
        } = self.target
        {
            partial.as_file().sync_all()?;
            if is_new {
                partial.persist_noclobber(&path)?;
            } else {
                partial.persist(&path)?;
            }
            if cfg!(unix) {
                File::open(folder_of(&path))?.sync_all()?;
            }
        }
        Ok(self.bytes)
    }
}

impl Write for BackupWriter<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.target {
            Target::Standard => self.printer.data(bytes),
            Target::Pipe(pipe) => pipe.write_all(bytes),
            Target::Temporary(file) => file.write_all(bytes),
            Target::File { partial, .. } => partial.write_all(bytes),
        }?;
        self.digest.update(bytes);
        self.bytes += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Target {
    fn file(path: &Path, is_new: bool) -> io::Result<Self> {
        let mut prefix = path.file_name().unwrap_or_default().to_owned();
        prefix.push(".partial-");
        let partial = NamedTempFile::with_prefix_in(prefix, folder_of(path))?;
        Ok(Self::File {
            partial,
            path: path.to_owned(),
            is_new,
        })
    }
}

fn check_replaceable(path: &Path) -> io::Result<()> {
    let mut start = Vec::new();
    File::open(path)?
        .take(MAGIC.len() as u64)
        .read_to_end(&mut start)?;
    MAGIC
        .starts_with(&start)
        .then_some(())
        .ok_or_else(|| io::Error::other("it exists, and is no backup"))
}

pub(crate) fn folder_of(path: &Path) -> &Path {
    path.parent()
        .filter(|it| !it.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}
