//! Reads the files that `[tls]` names, and reads them again when they change.

use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use quorate::host::erased;
use quorate::remote::{Pem, Tls, TlsError};
use tokio::task::AbortHandle;

use crate::access::REREAD_INTERVAL;
use crate::config::TlsConfig;

use super::expiry_problem;
use super::secret::Secrets;

/// The line of a credential's file after which the authorities follow.
const KEY_END: &str = "-----END PRIVATE KEY-----";

/// The certificates of this node cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CertificatesError {
    /// The file cannot be read.
    #[error("{}, which [tls] or --credential names, cannot be read: {}", .0.display(), .1)]
    Read(PathBuf, #[source] io::Error),
    /// All users of the machine can read the file.
    #[error(
        "{path} can be read by all users of this machine; run `chmod o= {path}`, or mount it with \
         mode 0440",
        path = .0.display()
    )]
    Public(PathBuf),
    /// The file has no secret at all.
    #[error("{} has no secret", .0.display())]
    NoSecret(PathBuf),
    /// The line with this number, counted from 1, is not a valid secret.
    #[error(
        "line {} of {} is no secret, and the file is no credential; the page `certificates` of \
         the documentation says how to make a secret, and `quorate issue` makes a credential",
        .1,
        .0.display()
    )]
    Secret(PathBuf, usize),
    /// The certificates cannot be used.
    #[error("{0}")]
    Tls(#[source] TlsError),
    /// The file has a credential where the secret is needed.
    #[error(
        "{} is a credential; only the secret lets a node run or issues credentials, so set \
         tls.secret_file, and no tls.credential_file",
        .0.display()
    )]
    Credential(PathBuf),
}

/// The task that watches the files. It ends when this is dropped.
pub(super) struct WatchedFiles {
    task: AbortHandle,
    /// Whether the process has started with a credential from `quorate issue`.
    pub(super) is_issued: bool,
}

impl Drop for WatchedFiles {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The identity of the process that reads the files.
pub(super) struct OwnName {
    /// The name for which a certificate is issued, if there is a secret.
    pub(super) dns_name: String,
    pub(super) is_node: bool,
}

/// Returns the text of a new credential's file, which does not have the secret.
#[cfg(feature = "cli")]
pub(crate) async fn issue_credential(
    secret_file: &Path,
    (cluster, name): (&crate::id::ClusterName, &str),
    grant: &crate::access::RoleGrant,
    end: std::time::SystemTime,
) -> Result<String, CertificatesError> {
    let text = String::from_utf8_lossy(&read_private(secret_file).await?).into_owned();
    let names = super::credential::dns_names(cluster, name, grant);
    let issued = secrets(secret_file, &text)?.issue_credential(names, end);
    issued.map_err(|error| CertificatesError::Tls(TlsError::Certificate(error.to_string())))
}

/// Reads the certificates, and watches their files on the present runtime.
pub(super) async fn load(
    config: TlsConfig,
    name: OwnName,
) -> Result<(Tls, WatchedFiles), CertificatesError> {
    let contents = Contents::read(&config).await?;
    let tls = contents.certificates(&name, Tls::new)?;
    let is_issued = matches!(&contents, Contents::Secret(_, text) if text.contains(KEY_END));
    let task = tokio::spawn(erased(watch(config, name, contents, tls.clone()))).abort_handle();
    Ok((tls, WatchedFiles { task, is_issued }))
}

/// Replaces the certificates when the contents of the files change. Reports each failure once, and
/// goes on with the present certificates.
///
/// Also logs a warning before a client's certificate expires. A client has no status that could
/// show the problem, and the nodes cannot know whether the client's file was renewed already.
async fn watch(config: TlsConfig, name: OwnName, contents: Contents, tls: Tls) {
    let (mut last, mut expiry) = (Ok(contents), None);
    loop {
        tokio::time::sleep(REREAD_INTERVAL).await;
        let now = Contents::read(&config)
            .await
            .map_err(|error| error.to_string());
        if now == last {
            let left = tls.valid_for().filter(|_| !name.is_node);
            let problem = left.and_then(|it| expiry_problem(it, "this client", "tls"));
            if let Some(problem) = problem.as_ref().filter(|_| problem != expiry) {
                tracing::warn!("{problem}");
            }
            expiry = problem;
            continue;
        }
        let replaced = now.as_ref().map_err(String::clone).and_then(|contents| {
            let replaced = contents.certificates(&name, |pem| tls.replace(pem));
            replaced.map_err(|error| error.to_string())
        });
        match replaced {
            Ok(()) => tracing::info!(
                "the files of [tls] have changed: new sessions use the new certificates"
            ),
            Err(error) => tracing::error!(
                "the files of [tls] have changed and cannot be used, so the last certificates stay in use: {error}"
            ),
        }
        last = now;
    }
}

/// The contents of the files.
#[derive(PartialEq)]
enum Contents {
    Secret(PathBuf, String),
    Files {
        ca: Vec<u8>,
        cert: Vec<u8>,
        key: Vec<u8>,
    },
}

impl Contents {
    async fn read(config: &TlsConfig) -> Result<Self, CertificatesError> {
        match config {
            TlsConfig::Secret { secret_file } => {
                let text = String::from_utf8_lossy(&read_private(secret_file).await?).into_owned();
                Ok(Self::Secret(secret_file.clone(), text))
            }
            TlsConfig::Files { ca, cert, key } => Ok(Self::Files {
                ca: read(ca).await?,
                cert: read(cert).await?,
                key: read_private(key).await?,
            }),
        }
    }

    /// Passes the certificates to `use_them`.
    fn certificates<T>(
        &self,
        name: &OwnName,
        use_them: impl FnOnce(Pem<'_>) -> Result<T, TlsError>,
    ) -> Result<T, CertificatesError> {
        let used = match self {
            Self::Secret(path, text) => match text.split_once(KEY_END) {
                Some((own, authorities)) if !name.is_node => use_them(Pem {
                    authorities: authorities.as_bytes(),
                    certificate: &text.as_bytes()[..own.len() + KEY_END.len()],
                    key: text.as_bytes(),
                }),
                _ => secrets(path, text)?
                    .issue(name.dns_name.clone())
                    .map_err(|error| TlsError::Certificate(error.to_string()))
                    .and_then(|issued| use_them(issued.pem())),
            },
            Self::Files { ca, cert, key } => use_them(Pem {
                authorities: ca,
                certificate: cert,
                key,
            }),
        };
        used.map_err(CertificatesError::Tls)
    }
}

fn secrets(path: &Path, text: &str) -> Result<Secrets, CertificatesError> {
    if text.contains(KEY_END) {
        return Err(CertificatesError::Credential(path.to_owned()));
    }
    Secrets::read(text).map_err(|line| match line {
        0 => CertificatesError::NoSecret(path.to_owned()),
        line => CertificatesError::Secret(path.to_owned(), line),
    })
}

async fn read(path: &Path) -> Result<Vec<u8>, CertificatesError> {
    let read = tokio::fs::read(path).await;
    read.map_err(|error| CertificatesError::Read(path.to_owned(), error))
}

/// Reads a file that must be kept secret.
async fn read_private(path: &Path) -> Result<Vec<u8>, CertificatesError> {
    let metadata = tokio::fs::metadata(path).await;
    let metadata = metadata.map_err(|error| CertificatesError::Read(path.to_owned(), error))?;
    if metadata.permissions().mode() & 0o007 != 0 {
        return Err(CertificatesError::Public(path.to_owned()));
    }
    read(path).await
}
