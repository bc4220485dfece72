//! [`WatchedAccess`]: the access file and the HTTP tokens of a node, which are read again while it
//! runs (Z5).

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{Mutex, erased, spawn_disk_work};
use tokio::sync::watch;

use super::audit::RefusalLines;
use super::file::AccessFile;
use super::principal::Principal;
use super::role::{AccessRole, RoleGrant};
use super::token::LoadedToken;
use crate::config::Config;

/// The time between two looks at files that may change.
pub(crate) const REREAD_INTERVAL: Duration = Duration::from_secs(5);

/// The present rights on one node. The default has no files.
#[derive(Clone)]
pub(crate) struct WatchedAccess {
    loaded: watch::Receiver<LoadedAccess>,
    refusals: Arc<RefusalLines>,
    http_problem: Arc<Mutex<Option<String>>>,
}

#[derive(Clone, Default, PartialEq)]
struct LoadedAccess {
    file: Option<Arc<AccessFile>>,
    /// Whether the file was empty at the start, and has not been valid since.
    serves_only_nodes: bool,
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
}

impl WatchedAccess {
    /// Reads the files, and watches them on the present runtime while a clone of the result exists.
    ///
    /// # Errors
    ///
    /// The reason why the access file cannot be used.
    pub(crate) async fn start(config: &Config) -> Result<Self, String> {
        let paths = AccessPaths::of(config);
        if paths.file.is_none() && paths.own_token.is_none() {
            return Ok(Self::default());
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
            ..Self::default()
        })
    }

    pub(crate) fn file(&self) -> Option<Arc<AccessFile>> {
        self.loaded.borrow().file.clone()
    }

    /// Returns whether all credentials are refused, because the node does not know its rules.
    pub(crate) fn serves_only_nodes(&self) -> bool {
        self.loaded.borrow().serves_only_nodes
    }

    /// Returns the name and the role of an HTTP token.
    #[cfg(feature = "admin")]
    pub(crate) fn token(&self, given: &[u8]) -> Option<(String, AccessRole)> {
        let (loaded, given) = (self.loaded.borrow(), LoadedToken::digest_of(given));
        let mut tokens = loaded.tokens.iter().chain(&loaded.own_token);
        let is_revoked = |name| loaded.file.as_ref().is_some_and(|it| it.has_revoked(name));
        let found = tokens.find(|it| it.digest == given && !is_revoked(&it.name))?;
        (!loaded.serves_only_nodes).then(|| (found.name.clone(), found.role))
    }

    /// Returns a sentence for each file that cannot be used.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems = self.loaded.borrow().problems.clone();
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

    /// Completes when the files have changed since the last call on this clone.
    pub(crate) async fn changed(&mut self) {
        if self.loaded.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    pub(crate) fn principal(
        &self,
        credential: String,
        grant: Option<RoleGrant>,
        address: SocketAddr,
    ) -> Arc<Principal> {
        let refusals = Arc::clone(&self.refusals);
        Arc::new(Principal::new(credential, grant, address, refusals))
    }
}

impl Default for WatchedAccess {
    fn default() -> Self {
        Self {
            loaded: watch::channel(LoadedAccess::default()).1,
            refusals: Arc::default(),
            http_problem: Arc::default(),
        }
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
        let file = config.access_file().map(Path::to_owned);
        Self { file, own_token }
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

    /// Keeps the `last` file if the new one has a mistake. One of its tokens ends when its file is
    /// gone, because that is a natural way to revoke it. The token of `[admin]` stays then, because
    /// a deployment may remove its file after the start.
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
        let (mut tokens, entries) = (last.tokens, last.file.as_ref().map(|it| &it.tokens));
        tokens.retain(|it| entries.and_then(|all| all.get(&it.name)) == file.tokens.get(&it.name));
        next.tokens = LoadedToken::read_all(file, path, &tokens, &mut next.problems);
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
