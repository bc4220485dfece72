//! [`WatchedAccess`]: the access file and the HTTP tokens of a node, which the node rereads while
//! it runs (Z5), and the revocations that it has learnt from other nodes (Z8).

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use quorate::host::{Mutex, erased, spawn_disk_work};
use tokio::sync::watch;
use tokio::time::Instant;

use super::audit::RefusalLines;
use super::audited_keys::AuditedKeys;
use super::file::{AccessFile, AccessRules, is_among};
use super::in_use::{CredentialUse, CredentialsInUse};
use super::principal::Principal;
use super::revocations::{RevocationTable, RevokedNames};
use super::role::{AccessRole, RoleGrant};
use super::saved::{KnownRevocations, SavedRevocations};
use super::token::LoadedToken;
use crate::config::Config;
use crate::id::hash_bytes;

/// The interval at which files that may change are read again.
pub(crate) const REREAD_INTERVAL: Duration = Duration::from_secs(5);

/// The current access rules of one node. The default value has no files.
#[derive(Clone)]
pub(crate) struct WatchedAccess {
    loaded: watch::Receiver<LoadedAccess>,
    saved: Arc<SavedRevocations>,
    known: watch::Receiver<Arc<KnownRevocations>>,
    refusals: Arc<RefusalLines>,
    pub(crate) keys: Arc<AuditedKeys>,
    in_use: Arc<Mutex<CredentialsInUse>>,
    http_problem: Arc<Mutex<Option<String>>>,
    /// The remaining validity of the HTTP server's certificate when it was last read.
    http_valid_for: Arc<Mutex<Option<Duration>>>,
}

#[derive(Clone, Default, PartialEq)]
struct LoadedAccess {
    file: Option<Arc<AccessFile>>,
    /// Whether the file was empty at the start, and has not been valid since.
    serves_only_nodes: bool,
    rules: AccessRules,
    /// The revocations of the file that the other nodes learn.
    shared: RevokedNames,
    tokens: Vec<LoadedToken>,
    /// The token of `[admin]`.
    own_token: Option<LoadedToken>,
    problems: Vec<String>,
}

/// The files that a configuration names.
#[derive(Clone)]
struct AccessPaths {
    file: Option<PathBuf>,
    own_token: Option<(PathBuf, AccessRole)>,
    /// Whether tokens cross the network without TLS.
    is_unencrypted: bool,
}

impl WatchedAccess {
    /// Reads the files, and watches them on the present runtime while a clone of the result exists.
    ///
    /// # Errors
    ///
    /// The reason why the access file cannot be used.
    pub(crate) async fn start(config: &Config) -> Result<Self, String> {
        let (paths, dir) = (AccessPaths::of(config), config.node.data_dir.clone());
        let own = format!("{}/{}", config.node.region, config.node.name);
        let saved = spawn_disk_work(move || SavedRevocations::open(dir, own)).await;
        let mut without_files = Self::with(saved.map_err(|error| error.to_string())?);
        without_files.keys = Arc::new(AuditedKeys::new(config));
        if paths.file.is_none() && paths.own_token.is_none() {
            return Ok(without_files);
        }
        let first = paths.read_again(LoadedAccess::default()).await;
        if paths.file.is_some() && first.file.is_none() {
            return Err(first.problems.join("; "));
        }
        first.log_problems();
        let (sender, loaded) = watch::channel(first);
        tokio::spawn(erased(paths.watch(sender)));
        Ok(Self {
            loaded,
            ..without_files
        })
    }

    fn with(saved: SavedRevocations) -> Self {
        Self {
            loaded: watch::channel(LoadedAccess::default()).1,
            known: saved.known.subscribe(),
            saved: Arc::new(saved),
            refusals: Arc::default(),
            keys: Arc::default(),
            in_use: Arc::default(),
            http_problem: Arc::default(),
            http_valid_for: Arc::default(),
        }
    }

    pub(crate) fn file(&self) -> Option<Arc<AccessFile>> {
        self.loaded.borrow().file.clone()
    }

    /// Returns whether all credentials are refused, because the node does not know its rules.
    pub(crate) fn serves_only_nodes(&self) -> bool {
        self.loaded.borrow().serves_only_nodes
    }

    pub(crate) fn rules(&self) -> AccessRules {
        self.loaded.borrow().rules
    }

    /// Returns whether this node's own file revokes a name. If the file has been empty since the
    /// start, the node's saved list of revocations is used instead.
    pub(crate) fn is_revoked_here(&self, name: &str) -> bool {
        if self.serves_only_nodes() {
            return is_among(&self.revocations().table.list_of(&self.saved.own), name);
        }
        self.file().is_some_and(|it| it.has_revoked(name))
    }

    /// Returns whether the file of another member revokes a name.
    pub(crate) fn is_revoked_elsewhere(&self, name: &str) -> bool {
        is_among(&self.revocations().of_others, name)
    }

    pub(crate) fn revocations(&self) -> Arc<KnownRevocations> {
        Arc::clone(&self.known.borrow())
    }

    /// Returns whether a change of the access file has not reached the table yet, or a change of
    /// the table has not reached the disk.
    pub(crate) fn has_unsaved_revocations(&self) -> bool {
        let listed = self.revocations().table.list_of(&self.saved.own);
        self.own_list().is_some_and(|it| it != listed) || self.saved.problem().is_some()
    }

    /// Applies `change` to the table of revocations, updates this node's own list from its access
    /// file, and saves the table.
    pub(crate) async fn change_revocations(
        &self,
        change: impl FnOnce(&mut RevocationTable) + Send + 'static,
    ) {
        let access = self.clone();
        let changed = spawn_disk_work(move || {
            access.saved.change(|table| {
                change(table);
                if let Some(names) = access.own_list() {
                    table.set_list(&access.saved.own, names);
                }
            });
        });
        // An error means that the runtime shuts down.
        drop(changed.await);
    }

    /// Merges the encoded table of another node, and returns its digest.
    pub(crate) async fn merge_revocations(&self, bytes: Vec<u8>) -> u64 {
        let digest = hash_bytes(&bytes);
        let merge = move |table: &mut RevocationTable| {
            if let Some(heard) = RevocationTable::from_bytes(&bytes) {
                table.merge(heard);
            } else {
                tracing::error!(
                    "the revocations of another node cannot be read; upgrade this node"
                );
            }
        };
        self.change_revocations(merge).await;
        digest
    }

    /// Returns the names that this node's list should have; `None` while its file is not known.
    fn own_list(&self) -> Option<RevokedNames> {
        let loaded = self.loaded.borrow();
        (!loaded.serves_only_nodes).then(|| Arc::clone(&loaded.shared))
    }

    /// Returns the name and the role of an HTTP token.
    #[cfg(feature = "admin")]
    pub(crate) fn token(&self, given: &[u8]) -> Option<(String, AccessRole)> {
        let (loaded, given) = (self.loaded.borrow(), LoadedToken::digest_of(given));
        let mut tokens = loaded.tokens.iter().chain(&loaded.own_token);
        let is_revoked = |name| {
            loaded.file.as_ref().is_some_and(|it| it.has_revoked(name))
                || self.is_revoked_elsewhere(name)
        };
        let found = tokens.find(|it| it.digest == given && !is_revoked(&it.name))?;
        (!loaded.serves_only_nodes).then(|| (found.name.clone(), found.role))
    }

    /// Returns a sentence for each file that cannot be used.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = self.loaded.borrow().problems.clone();
        problems.extend(self.saved.problem());
        problems.extend(self.http_problem.lock().clone());
        problems
    }

    /// Sets the problem with the certificate of the HTTP server, and logs it if it is new.
    #[cfg(feature = "admin")]
    pub(crate) fn set_http_problem(&self, problem: Option<String>) {
        let last = std::mem::replace(&mut *self.http_problem.lock(), problem.clone());
        if let Some(problem) = problem.filter(|it| last.as_ref() != Some(it)) {
            tracing::warn!("{problem}");
        }
    }

    #[cfg(feature = "admin")]
    pub(crate) fn set_http_valid_for(&self, time: Option<Duration>) {
        *self.http_valid_for.lock() = time;
    }

    pub(crate) fn http_valid_for(&self) -> Option<Duration> {
        *self.http_valid_for.lock()
    }

    /// Records that a session uses a credential. Returns the credential's remaining validity at its
    /// previous use, if known.
    pub(crate) fn note_use(
        &self,
        name: &str,
        end: SystemTime,
        used: CredentialUse,
    ) -> Option<Duration> {
        self.in_use.lock().insert(name, end, used)
    }

    /// Returns, for each role, the time until the first of its credentials in use expires.
    pub(crate) fn credential_ends(&self) -> [(AccessRole, Duration); 4] {
        self.in_use.lock().review(Instant::now())
    }

    /// Completes when the files or the revocations have changed since the last call on this clone.
    pub(crate) async fn changed(&mut self) {
        tokio::select! {
            biased;
            // On a node without files, the sender is gone. The pattern ignores that error.
            Ok(()) = self.loaded.changed() => {}
            _ = self.known.changed() => {}
        }
    }

    pub(crate) fn principal(
        &self,
        credential: String,
        grant: Option<RoleGrant>,
        address: SocketAddr,
    ) -> Arc<Principal> {
        let refusals = Arc::clone(&self.refusals);
        Arc::new(Principal::new(
            credential,
            grant,
            address,
            refusals,
            Arc::clone(&self.keys),
        ))
    }
}

impl Default for WatchedAccess {
    fn default() -> Self {
        Self::with(SavedRevocations::default())
    }
}

impl AccessPaths {
    fn of(config: &Config) -> Self {
        let own_token = config.admin.as_ref().and_then(|admin| {
            let role = if admin.write {
                AccessRole::Operator
            } else {
                AccessRole::ReadOnly
            };
            Some((admin.token_file.clone()?, role))
        });
        Self {
            file: config.cluster.access_file.clone(),
            own_token,
            is_unencrypted: config.has_unencrypted_http(),
        }
    }

    async fn watch(self, sender: watch::Sender<LoadedAccess>) {
        while tokio::time::timeout(REREAD_INTERVAL, sender.closed())
            .await
            .is_err()
        {
            let last = sender.borrow().clone();
            let next = self.read_again(last.clone()).await;
            if next != last {
                let revoked = next.file.as_ref().map_or(0, |it| it.revoked.len());
                if next.problems.is_empty() {
                    tracing::info!(
                        revoked,
                        "the access file or a token has changed, and holds now"
                    );
                }
                next.log_problems();
                sender.send_replace(next);
            }
        }
    }

    async fn read_again(&self, last: LoadedAccess) -> LoadedAccess {
        let (paths, unchanged) = (self.clone(), last.clone());
        (spawn_disk_work(move || paths.read(last)).await).unwrap_or(unchanged)
    }

    /// Reads the files. If the access file has a mistake, the `last` version stays in force.
    ///
    /// Each token is stored in a file of its own. A token that the access file lists becomes
    /// invalid when the token's file is gone, because removing that file is a natural way to revoke
    /// it. The token of `[admin]` stays valid without its file, because a deployment may remove
    /// that file after the start.
    fn read(&self, last: LoadedAccess) -> LoadedAccess {
        let mut next = LoadedAccess::default();
        if let Some((path, role)) = &self.own_token {
            let token = std::fs::read_to_string(path).ok();
            let token = token.filter(|it| !it.trim().is_empty());
            let token = token.map(|it| LoadedToken::new("admin.token_file", *role, &it));
            next.own_token = token.or(last.own_token);
        }
        let Some(path) = &self.file else {
            return next;
        };
        let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
        let is_blank = text.as_deref().is_ok_and(AccessFile::is_blank);
        next.file = match text.and_then(|it| AccessFile::parse(&it)) {
            Ok(file) => Some(Arc::new(file)),
            Err(why) => {
                next.serves_only_nodes =
                    last.serves_only_nodes || (is_blank && last.file.is_none());
                let (result, file) = match last.file.clone() {
                    _ if next.serves_only_nodes => (
                        ", so this node serves only other nodes",
                        Some(Arc::default()),
                    ),
                    Some(file) => (", so its last rules stay", Some(file)),
                    None => ("", None),
                };
                let problem = format!("the access file cannot be used{result}: {}", path.display());
                next.problems.push(format!("{problem}: {why}"));
                file
            }
        };
        let Some(file) = &next.file else {
            return next;
        };
        next.shared = Arc::new(file.shared_revocations().cloned().collect());
        next.rules = if next.serves_only_nodes {
            AccessRules::Unknown
        } else {
            file.rules()
        };
        let (mut tokens, entries) = (last.tokens, last.file.as_ref().map(|it| &it.tokens));
        tokens.retain(|it| entries.and_then(|all| all.get(&it.name)) == file.tokens.get(&it.name));
        next.tokens =
            LoadedToken::read_all(file, path, self.is_unencrypted, &tokens, &mut next.problems);
        next.problems.extend(file.doubts());
        next
    }
}

impl LoadedAccess {
    fn log_problems(&self) {
        for problem in &self.problems {
            tracing::error!("{problem}");
        }
    }
}
