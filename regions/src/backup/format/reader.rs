//! Reads a backup, and checks each line (B6). The checksum is at the end of the file, so the items
//! can be trusted only once the end has been reached.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek as _};
use std::ops::Range;
use std::path::Path;

use bytes::Bytes;
use quorate::host::EntryReader;
use ring::digest::{Context, SHA256};

use super::backup_file::BLOCK_BYTES;
use super::lines::{Counts, FileHeader, LINE_BYTES_MAX, Line, MAGIC, VERSION, checksum_line};
use super::{BackupFile, SealedFile, is_standard};
use crate::backup::protocol::{BackupItem, NameKind, Part};
use crate::lease::STATE_BYTES_MAX;
use crate::persistence::stored;

/// Formats in which a backup may be wrapped: their first bytes, a description, and the command that
/// unwraps them.
const WRAPPINGS: [(&[u8], &str, &str); 11] = [
    (b"\x1f\x8b", "compressed with gzip", "gzip -dc"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd", "zstd -dc"),
    (b"\xfd7zXZ", "compressed with xz", "xz -dc"),
    (b"BZh", "compressed with bzip2", "bzip2 -dc"),
    (b"\x04\x22\x4d\x18", "compressed with lz4", "lz4 -dc"),
    (b"PK\x03\x04", "a zip archive", "unzip -p"),
    (b"age-encryption.org", "encrypted with age", "age -d -i KEY"),
    (b"-----BEGIN AGE", "encrypted with age", "age -d -i KEY"),
    (b"-----BEGIN PGP", "encrypted with PGP", "gpg -d"),
    (b"\xff\xfe", "in UTF-16", "iconv -f UTF-16 -t UTF-8"),
    (b"\xfe\xff", "in UTF-16", "iconv -f UTF-16 -t UTF-8"),
];

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

pub(crate) struct BackupReader<R> {
    lines: Lines<R>,
    digest: Context,
    pub(crate) header: FileHeader,
    /// The part of the last actor.
    pub(crate) part: Part,
    pub(crate) items: ItemCheck,
}

/// Counts items, and checks that each may follow those before it.
#[derive(Default)]
pub(crate) struct ItemCheck {
    pub(crate) counts: Counts,
    /// The decoder for the entries of the last actor.
    pub(crate) entries: EntryReader,
    last_entry: Option<(usize, Bytes)>,
    /// The last key of each part. Keys rise, so none occurs twice.
    pub(crate) last_keys: BTreeMap<Part, String>,
}

/// Reads a file line by line, and never buffers much more than the longest valid line.
pub(crate) struct Lines<R> {
    input: BufReader<R>,
    /// The last line, without its line end.
    text: Vec<u8>,
    number: u64,
    /// The byte range of the last line in the input.
    pub(crate) span: Range<u64>,
}

impl<R: Read> BackupReader<R> {
    pub(crate) fn new(input: R) -> Result<Self, String> {
        let mut lines = Lines::new(input);
        let first = lines.advance();
        if lines.text.starts_with(BYTE_ORDER_MARK) {
            lines.text.drain(..BYTE_ORDER_MARK.len());
        }
        if let Some((_, kind, tool)) = WRAPPINGS.iter().find(|it| lines.text.starts_with(it.0)) {
            return Err(format!(
                "the file is {kind}; pipe `{tool} FILE` into this command, with - as its file"
            ));
        }
        let Some(rest) = lines.text.strip_prefix(MAGIC) else {
            let is_empty = lines.text.is_empty() && !first?;
            return Err(if is_empty {
                "the file is empty"
            } else {
                "the file is no backup of Quorate, or its first line is damaged"
            }
            .to_owned());
        };
        first?;
        let has = |version| rest.starts_with(format!("{version},").as_bytes());
        if !(1..=VERSION).any(has) {
            return Err(
                "the backup is of a later release of Quorate, or its first line is damaged"
                    .to_owned(),
            );
        }
        let header: FileHeader = lines.parse()?;
        if !header
            .names
            .keys()
            .chain([&header.cluster])
            .all(|it| it.bytes().all(|it| it.is_ascii_graphic()))
        {
            return Err(lines.damaged());
        }
        let mut digest = Context::new(&SHA256);
        lines.add_to(&mut digest);
        Ok(Self {
            lines,
            digest,
            header,

            part: Part {
                name: String::new(),
                shard: 0,
            },
            items: ItemCheck::default(),
        })
    }

    /// Returns the next item, or `None` when the whole file has proved to be sound. It must not be
    /// called again after that.
    pub(crate) fn next(&mut self) -> Result<Option<BackupItem>, String> {
        self.lines.expect_line()?;
        self.lines.add_to(&mut self.digest);
        let line = self.lines.parse()?;
        match &line {
            Line::End { counts, .. } => return self.check_end(*counts).map(|()| None),
            Line::Actor { name, .. } => self.part.name.clone_from(name),
            Line::Entry { .. } => {}
        }
        let item = line.into_item().filter(|it| self.admit(it));
        item.map(Some).ok_or_else(|| self.lines.damaged())
    }

    /// Returns the byte range of the last item in the file.
    pub(crate) fn span(&self) -> Range<u64> {
        self.lines.span.clone()
    }

    fn admit(&mut self, item: &BackupItem) -> bool {
        let Some(&kind) = self.header.names.get(&self.part.name) else {
            return false;
        };
        if let BackupItem::Actor(actor) = item {
            self.part.shard = kind.shard_of(&actor.key);
        }
        self.items.admit(&self.part, kind, item)
    }

    fn check_end(&mut self, counts: Counts) -> Result<(), String> {
        self.lines.expect_line()?;
        let checksum = checksum_line(self.digest.clone());
        if self.lines.text.len() < checksum.len() && !self.lines.has_line_end() {
            return Err(self.lines.cut_off());
        }
        if self.lines.text != checksum.as_bytes() || counts != self.items.counts {
            return Err(
                "the backup is damaged or was edited: its checksum does not fit its lines"
                    .to_owned(),
            );
        }
        while self.lines.advance()? {
            if !self.lines.text.is_empty() {
                return Err(format!(
                    "the file goes on after the end of its backup, in line {}",
                    self.lines.number
                ));
            }
        }
        Ok(())
    }
}

impl ItemCheck {
    pub(crate) fn admit(&mut self, part: &Part, kind: NameKind, item: &BackupItem) -> bool {
        self.counts.count(item);
        match item {
            BackupItem::Actor(actor) => {
                let last = self.last_keys.insert(part.clone(), actor.key.clone());
                let entries = match &actor.state {
                    Some(state) => EntryReader::of(&stored(state.clone())),
                    None => actor.arguments.as_ref().map(|_| EntryReader::default()),
                };
                let Some(entries) = entries else { return false };
                (self.entries, self.last_entry) = (entries, None);
                kind.can_have(actor) && last.as_ref() < Some(&actor.key)
            }
            BackupItem::Entry(entry) => {
                let last = self.last_entry.replace((entry.space, entry.key.clone()));
                last < self.last_entry
                    && self.entries.fits(entry.space, &entry.key)
                    && entry.value.len() <= STATE_BYTES_MAX
            }
        }
    }

    pub(crate) fn last_key(&self, part: &Part) -> &str {
        self.last_keys.get(part).map_or("", String::as_str)
    }
}

impl<R: Read> Lines<R> {
    pub(crate) fn new(input: R) -> Self {
        Self {
            input: BufReader::new(input),
            text: Vec::new(),
            number: 0,
            span: 0..0,
        }
    }

    /// Returns the next item of a file that has been checked.
    pub(crate) fn next_item(&mut self) -> Result<Option<BackupItem>, String> {
        if !self.advance()? {
            return Ok(None);
        }
        let item = self.parse().ok().and_then(Line::into_item);
        item.map(Some)
            .ok_or_else(|| "the file has changed since it was checked".to_owned())
    }

    /// Reads the next line. Returns false at the end of the input.
    fn advance(&mut self) -> Result<bool, String> {
        self.text.clear();
        let mut line = (&mut self.input).take(LINE_BYTES_MAX as u64 + 2);
        let bytes = line
            .read_until(b'\n', &mut self.text)
            .map_err(|it| unread(&it))?;
        (self.number, self.span) = (self.number + 1, self.span.end..self.span.end + bytes as u64);
        if self.text.pop_if(|it| *it == b'\n').is_some() {
            self.text.pop_if(|it| *it == b'\r');
        }
        if self.text.len() > LINE_BYTES_MAX {
            return Err(format!(
                "the backup is damaged: line {} is longer than {} MiB",
                self.number,
                LINE_BYTES_MAX >> 20
            ));
        }
        Ok(bytes > 0)
    }

    fn expect_line(&mut self) -> Result<(), String> {
        self.advance()?.then_some(()).ok_or_else(|| self.cut_off())
    }

    fn parse<T: serde::de::DeserializeOwned>(&self) -> Result<T, String> {
        serde_json::from_slice(&self.text).map_err(|_| {
            if self.has_line_end() {
                self.damaged()
            } else {
                self.cut_off()
            }
        })
    }

    fn has_line_end(&self) -> bool {
        self.span.end - self.span.start > self.text.len() as u64
    }

    fn add_to(&self, digest: &mut Context) {
        digest.update(&self.text);
        digest.update(b"\n");
    }

    fn damaged(&self) -> String {
        format!(
            "the backup is damaged or was edited, in line {} or just before it",
            self.number
        )
    }

    fn cut_off(&self) -> String {
        format!(
            "the backup is cut off at line {}; its command has failed, or the copy is not whole",
            self.number
        )
    }
}

/// Opens a file or the standard input, for one pass.
pub(crate) fn open_stream(path: &Path) -> Result<Box<dyn Read>, String> {
    Ok(if is_standard(path) {
        Box::new(io::stdin())
    } else {
        Box::new(open_file(path)?)
    })
}

/// Opens a backup so that it can be read several times. A pipe is copied to an unnamed temporary
/// file. The data is checked while it is copied, so that endless input which is not a backup cannot
/// fill the disk.
pub(crate) fn open_for_passes(path: &Path) -> Result<BackupFile, String> {
    if !is_standard(path) && path.is_file() {
        return open_file(path).map(BackupFile::new);
    }
    let mut copy = SealedFile::new(BLOCK_BYTES);
    let mut reader = BackupReader::new(Copying(open_stream(path)?, &mut copy))?;
    while reader.next()?.is_some() {}
    drop(reader);
    Ok(BackupFile::new(copy))
}

/// Begins a pass over a file.
pub(crate) fn from_start(mut file: &BackupFile) -> Result<BackupReader<&BackupFile>, String> {
    file.rewind().map_err(|it| unread(&it))?;
    BackupReader::new(file)
}

pub(crate) fn unread(error: &io::Error) -> String {
    format!("the backup cannot be read: {error}")
}

pub(crate) fn no_temporary(error: &io::Error) -> io::Error {
    io::Error::other(format!(
        "a temporary file cannot be written ({error}); set TMPDIR to a folder with room"
    ))
}

fn open_file(path: &Path) -> Result<File, String> {
    File::open(path).map_err(|error| format!("{} cannot be read: {error}", path.display()))
}

/// Writes all that is read to a file.
struct Copying<'a>(Box<dyn Read>, &'a mut SealedFile);

impl Read for Copying<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        io::Write::write_all(self.1, &buffer[..count]).map_err(|it| no_temporary(&it))?;
        Ok(count)
    }
}
