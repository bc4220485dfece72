//! [`ArchiveStore`]: the folder or the S3 bucket of an archive, with its encryption keys.
//!
//! It relies on nothing but whole objects and their names, because some S3 servers ignore
//! conditional writes.

use std::fmt::Display;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use object_store::buffered::BufWriter;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectStore, ObjectStoreExt as _};
use quorate::host::erased;
use tempfile::TempDir;
use tokio::io::AsyncWriteExt as _;

use super::bucket;
use super::keys::ArchiveKeyRing;
use crate::archive::ArchiveError;
use crate::backup::format::writer::folder_of;
use crate::config::{ArchiveConfig, Config};
use crate::id::PlaceName;

/// The size of each part of a multipart upload. S3 accepts at most 10,000 parts.
const PART_BYTES: usize = 8 << 20;

pub(crate) struct ArchiveStore {
    objects: Arc<dyn ObjectStore>,
    pub(in crate::archive) config: ArchiveConfig,
    pub(in crate::archive) keys: ArchiveKeyRing,
    pub(in crate::archive) place: Option<PlaceName>,
    /// The folder of a temporary archive, which is deleted with it.
    _temporary: Option<TempDir>,
}

/// An object while it is written. Readers see it only when it is finished.
pub(super) struct ObjectUpload {
    store: Arc<ArchiveStore>,
    /// `None` once the upload is being finished.
    writer: Option<BufWriter>,
}

impl ArchiveStore {
    /// Opens the archive of a confined place, or else the common one.
    pub(crate) fn open(config: &Config, place: Option<&PlaceName>) -> Result<Arc<Self>, String> {
        bucket::check_all(config)?;
        let start = &config.folder;
        let found = config.archives().find(|it| it.0 == place);
        let config = found.map(|it| it.1.clone()).ok_or_else(|| {
            let section = place.map_or("archive".to_owned(), |it| format!("archives.{it}"));
            format!("the file has no section [{section}]; add one with `url` and `key_file`")
        })?;
        let keys = ArchiveKeyRing::read(&config.key_file)?;
        let objects = match config.url.split_once("://") {
            Some(("s3", place)) => bucket::open(place, &config),
            Some(("file", path)) => folder(&start.join(path)),
            None => folder(&start.join(&config.url)),
            Some(_) => Err("write s3://BUCKET/PREFIX, or the path of a folder".to_owned()),
        };
        let objects =
            objects.map_err(|why| format!("the archive {} cannot be opened: {why}", config.url))?;
        #[cfg(feature = "test-util")]
        let objects = simulated_folder(&config.key_file).unwrap_or(objects);
        Ok(Arc::new(Self {
            objects,
            config,
            keys,
            place: place.cloned(),
            _temporary: None,
        }))
    }

    /// Creates an archive in a new folder whose path begins with `prefix`. Its key is only in
    /// memory.
    pub(in crate::archive) fn temporary(prefix: &std::path::Path) -> Result<Arc<Self>, String> {
        let failed = |why: &dyn Display| format!("{}… cannot be written: {why}", prefix.display());
        let name = prefix.file_name().unwrap_or_default();
        let folder = TempDir::with_prefix_in(name, folder_of(prefix)).map_err(|it| failed(&it))?;
        let objects = LocalFileSystem::new_with_prefix(&folder).map_err(|it| failed(&it))?;
        let objects: Arc<dyn ObjectStore> = Arc::new(objects);
        #[cfg(feature = "test-util")]
        let objects = if quorate::host::is_simulated() {
            Arc::new(object_store::memory::InMemory::new())
        } else {
            objects
        };
        Ok(Arc::new(Self {
            objects,
            config: ArchiveConfig::of_folder(folder.path()),
            keys: ArchiveKeyRing::random(),
            place: None,
            _temporary: Some(folder),
        }))
    }

    /// Prefixes a message with the name of the confined place, if this archive belongs to one.
    pub(in crate::archive) fn about(&self, sentence: String) -> String {
        match &self.place {
            Some(place) => format!("for the place {place}, {sentence}"),
            None => sentence,
        }
    }

    /// Returns the names of the folders at the top.
    pub(in crate::archive) async fn folders(&self) -> Result<Vec<String>, ArchiveError> {
        let listed = self.objects.list_with_delimiter(None).await;
        let folders = listed
            .map_err(|it| self.failure("listed", &it))?
            .common_prefixes;
        Ok(folders.iter().map(ToString::to_string).collect())
    }

    /// Returns the names of all objects below a folder, in their order.
    pub(in crate::archive) async fn list(&self, folder: &str) -> Result<Vec<String>, ArchiveError> {
        let listed = self.objects.list(Some(&Path::from(folder)));
        let listed = listed
            .map_ok(|it| it.location.to_string())
            .try_collect()
            .await;
        let mut names: Vec<_> = listed.map_err(|it| self.failure("listed", &it))?;
        names.sort_unstable();
        Ok(names)
    }

    /// Returns a part of an object, and the position at which that part begins.
    pub(super) async fn read(
        &self,
        name: &str,
        range: GetRange,
    ) -> Result<(u64, Bytes), ArchiveError> {
        let (path, options) = (Path::from(name), GetOptions::new().with_range(Some(range)));
        let read = async {
            let found = self.objects.get_opts(&path, options).await?;
            Ok((found.range.start, found.bytes().await?))
        };
        match read.await {
            Ok(part) => Ok(part),
            Err(object_store::Error::NotFound { .. }) => {
                Err(ArchiveError::Missing(name.to_owned()))
            }
            // An empty object fails every range request. Report it as damaged.
            Err(_) if self.objects.head(&path).await.is_ok_and(|it| it.size == 0) => {
                Err(ArchiveError::Damaged(name.to_owned()))
            }
            Err(error) => Err(self.failure("read", &error)),
        }
    }

    /// Returns an object that [`put`](Self::put) has written, if it exists.
    pub(in crate::archive) async fn get(&self, name: &str) -> Result<Option<Bytes>, ArchiveError> {
        let read = async { self.objects.get(&Path::from(name)).await?.bytes().await };
        match read.await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(self.failure("read", &error)),
        }
    }

    /// Deletes an object. It is no error if another command has deleted it already.
    pub(in crate::archive) async fn delete(&self, name: &str) -> Result<(), ArchiveError> {
        match self.objects.delete(&Path::from(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failure("cleaned", &error)),
        }
    }

    /// Writes a short object without encryption. Returns its version, if the store keeps old
    /// versions of its objects.
    pub(in crate::archive) async fn put(
        &self,
        name: &str,
        bytes: Vec<u8>,
    ) -> Result<Option<String>, ArchiveError> {
        let written = self.objects.put(&Path::from(name), bytes.into()).await;
        let version = written.map_err(|it| self.failure("written", &it))?.version;
        Ok(version.filter(|it| it != "null"))
    }

    /// Returns whether the store still has this version of an object.
    pub(in crate::archive) async fn has_version(
        &self,
        name: &str,
        version: &str,
    ) -> Result<bool, ArchiveError> {
        let options = GetOptions::new().with_version(Some(version));
        match self.objects.get_opts(&Path::from(name), options).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(self.failure("read", &error)),
        }
    }

    pub(super) fn upload(self: &Arc<Self>, name: String) -> ObjectUpload {
        let writer = BufWriter::with_capacity(Arc::clone(&self.objects), name.into(), PART_BYTES);
        ObjectUpload {
            store: Arc::clone(self),
            writer: Some(writer.with_max_concurrency(1)),
        }
    }

    fn failure(&self, action: &str, error: &dyn std::error::Error) -> ArchiveError {
        let mut why = error.to_string();
        let mut cause = error.source();
        while let Some(inner) = cause {
            why = Some(inner.to_string())
                .filter(|it| !why.contains(it))
                .map_or_else(|| why.clone(), |it| format!("{why}: {it}"));
            cause = inner.source();
        }
        ArchiveError::Other(format!(
            "the archive {} cannot be {action}; check that it exists, has room, and allows this: {why}",
            self.config.url
        ))
    }
}

impl ObjectUpload {
    pub(super) async fn write(&mut self, bytes: &[u8]) -> Result<(), ArchiveError> {
        let writer = self.writer.as_mut().expect("only `finish` takes it");
        let written = writer.put(Bytes::copy_from_slice(bytes)).await;
        written.map_err(|it| self.store.failure("written", &it))
    }

    pub(super) async fn finish(mut self) -> Result<(), ArchiveError> {
        let mut writer = self.writer.take().expect("only `finish` takes it");
        let finished = writer.shutdown().await;
        finished.map_err(|it| self.store.failure("written", &it))
    }
}

impl Drop for ObjectUpload {
    /// Aborts the upload, because S3 keeps and bills its parts otherwise.
    fn drop(&mut self) {
        let runtime = tokio::runtime::Handle::try_current().ok();
        if let Some((mut writer, runtime)) = self.writer.take().zip(runtime) {
            runtime.spawn(erased(async move { drop(writer.abort().await) }));
        }
    }
}

fn folder(path: &std::path::Path) -> Result<Arc<dyn ObjectStore>, String> {
    // Do not create the folder, because that might hide a volume that is not mounted.
    if !path.is_dir() {
        return Err("there is no such folder; create it, or mount its volume".to_owned());
    }
    let folder = LocalFileSystem::new_with_prefix(path).map_err(|it| it.to_string())?;
    Ok(Arc::new(folder.with_fsync(true)))
}

/// In a simulation, returns an in-memory store with the delays of a bucket, because a simulation
/// has no threads that could wait for files. The store is chosen by the path of the key file, so
/// that the URL can be the same in each run.
#[cfg(feature = "test-util")]
fn simulated_folder(key_file: &std::path::Path) -> Option<Arc<dyn ObjectStore>> {
    use std::cell::RefCell;
    use std::collections::BTreeMap;
    use std::path::PathBuf;
    use std::time::Duration;

    use object_store::memory::InMemory;
    use object_store::throttle::{ThrottleConfig, ThrottledStore};

    thread_local! {
        static FOLDERS: RefCell<BTreeMap<PathBuf, Arc<InMemory>>> = RefCell::default();
    }
    if !quorate::host::is_simulated() {
        return None;
    }
    let delay = Duration::from_millis(20);
    let delays = ThrottleConfig {
        wait_delete_per_call: delay,
        wait_get_per_call: delay,
        wait_list_per_call: delay,
        wait_put_per_call: delay,
        ..ThrottleConfig::default()
    };
    let folder = FOLDERS.with_borrow_mut(|all| Arc::clone(all.entry(key_file.into()).or_default()));
    Some(Arc::new(ThrottledStore::new(folder, delays)))
}
