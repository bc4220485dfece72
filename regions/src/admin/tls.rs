//! The certificate of the HTTP server, which is read again when its files change.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate::host::{erased, spawn_disk_work};
use quorate::remote::{Pem, Tls};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::access::{REREAD_INTERVAL, WatchedAccess};
use crate::certificates::expiry_problem;

const LAST_STAYS: &str = "the last certificate of [admin] stays in use";

/// The contents of the certificate's file and of the key's file, or the reason why there are none.
type Contents = Result<[Vec<u8>; 2], String>;

/// Reads the certificate and the key at these paths, and spawns a task in `tasks` that watches
/// them. The task reports problems to `access`, so that they appear in the status.
pub(super) async fn watch(
    paths: (PathBuf, PathBuf),
    access: WatchedAccess,
    tasks: &mut JoinSet<()>,
) -> io::Result<watch::Receiver<TlsAcceptor>> {
    let mut in_use = read(&paths).await;
    let (sender, receiver) = watch::channel(acceptor(&in_use).map_err(io::Error::other)?);
    tasks.spawn(erased(async move {
        loop {
            let (next, mut problem) = (read(&paths).await, None);
            if next != in_use {
                match acceptor(&next).map(|it| sender.send_replace(it)) {
                    Ok(_) => {
                        tracing::info!("the certificate of [admin] has changed, and is in use now");
                        in_use = next;
                    }
                    Err(why) => problem = Some(format!("{LAST_STAYS}: {why}")),
                }
            }
            let left = valid_for(&in_use);
            access.set_http_valid_for(left);
            let expiry = || expiry_problem(left?, "[admin]", "admin");
            access.set_http_problem(problem.or_else(expiry));
            tokio::time::sleep(REREAD_INTERVAL).await;
        }
    }));
    Ok(receiver)
}

/// Returns the time until the first certificate of the chain expires. A `Tls` is built only to read
/// that time. It needs certificate authorities but never checks a peer, so the chain itself is
/// passed in their place.
fn valid_for(contents: &Contents) -> Option<Duration> {
    let [certificate, key] = contents.as_ref().ok()?;
    let pem = Pem {
        authorities: certificate,
        certificate,
        key,
    };
    Tls::new(pem).ok()?.valid_for()
}

async fn read(paths: &(PathBuf, PathBuf)) -> Contents {
    let (cert, key) = paths.clone();
    let read = |path: PathBuf| {
        std::fs::read(&path).map_err(|error| format!("{} cannot be read: {error}", path.display()))
    };
    let contents = spawn_disk_work(move || Ok([read(cert)?, read(key)?])).await;
    contents.map_err(|error| error.to_string())?
}

fn acceptor(contents: &Contents) -> Result<TlsAcceptor, String> {
    let [cert, key] = contents.as_ref()?;
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(cert).collect();
    let chain = chain.map_err(|error| format!("admin.cert is no PEM file: {error}"))?;
    let key = PrivateKeyDer::from_pem_slice(key);
    let key = key.map_err(|error| format!("admin.key has no private key as PEM: {error}"))?;
    let config = ServerConfig::builder_with_provider(Arc::new(quorate::host::crypto_provider()))
        .with_safe_default_protocol_versions()
        .and_then(|it| it.with_no_client_auth().with_single_cert(chain, key));
    let config = config.map_err(|error| format!("admin.cert and admin.key do not fit: {error}"))?;
    Ok(TlsAcceptor::from(Arc::new(config)))
}
