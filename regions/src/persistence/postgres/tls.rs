//! Lets the PostgreSQL client use rustls, with TLS 1.3 or 1.2.

use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use ring::digest::digest;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::Socket;
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{self, AlertDescription, CertificateError, ClientConfig};
use tokio_rustls::{TlsConnector, client};

use super::certificate::Certificate;
use super::verifier::{DatabaseVerifier, HostCheck};

/// The parts of a URL that concern TLS.
pub(super) struct TlsSettings {
    pub(super) authorities: PathBuf,
    pub(super) host_check: HostCheck,
    /// Whether authentication uses channel binding, which ties it to the server's certificate. It
    /// is on only if the URL demands it, because it fails behind a proxy that terminates TLS.
    pub(super) binds_channel: bool,
    /// The files with the certificate and the key of this client.
    pub(super) identity: Option<(PathBuf, PathBuf)>,
}

/// Encrypts connections to servers that certain authorities have certified.
#[derive(Clone)]
pub(super) struct DatabaseTls {
    connector: TlsConnector,
    binds_channel: bool,
}

/// Encrypts one connection to the host with this name.
pub(super) struct HostTls(DatabaseTls, String);

/// An encrypted connection.
pub(super) struct EncryptedSocket {
    stream: client::TlsStream<Socket>,
    binds_channel: bool,
}

impl DatabaseTls {
    /// Reads the PEM files that the settings name.
    pub(super) fn read(settings: &TlsSettings) -> Result<Self, String> {
        let provider = Arc::new(quorate::host::crypto_provider());
        let (ca, algorithms) = (
            &settings.authorities,
            provider.signature_verification_algorithms,
        );
        let verifier =
            DatabaseVerifier::new(certificates("ca", ca)?, settings.host_check, algorithms);
        let verifier =
            verifier.ok_or_else(|| unreadable("ca", ca, "it has no certificate in PEM"))?;
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match &settings.identity {
            None => builder.with_no_client_auth(),
            Some((chain, key)) => {
                // The errors of the parser may quote the key.
                let no_key = |_| unreadable("sslkey", key, "it is missing, encrypted or not PEM");
                let key = PrivateKeyDer::from_pem_file(key).map_err(no_key)?;
                let config = builder.with_client_auth_cert(certificates("sslcert", chain)?, key);
                config.map_err(|error| unreadable("sslcert", chain, error))?
            }
        };
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(Self {
            connector: Arc::new(config).into(),
            binds_channel: settings.binds_channel,
        })
    }
}

fn certificates(setting: &str, file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let read = CertificateDer::pem_file_iter(file).and_then(Iterator::collect);
    read.map_err(|error| unreadable(setting, file, error))
}

fn unreadable(setting: &str, file: &Path, why: impl std::fmt::Display) -> String {
    format!("cannot read the {setting} {}: {why}", file.display())
}

impl MakeTlsConnect<Socket> for DatabaseTls {
    type Stream = EncryptedSocket;
    type TlsConnect = HostTls;
    type Error = Infallible;

    fn make_tls_connect(&mut self, host: &str) -> Result<HostTls, Infallible> {
        Ok(HostTls(self.clone(), host.to_owned()))
    }
}

impl TlsConnect<Socket> for HostTls {
    type Stream = EncryptedSocket;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<EncryptedSocket>>;

    fn connect(self, socket: Socket) -> Self::Future {
        let Self(tls, host) = self;
        Box::pin(async move {
            let host = ServerName::try_from(host).map_err(io::Error::other)?;
            Ok(EncryptedSocket {
                stream: tls
                    .connector
                    .connect(host, socket)
                    .await
                    .map_err(with_advice)?,
                binds_channel: tls.binds_channel,
            })
        })
    }
}

fn with_advice(error: io::Error) -> io::Error {
    let advice = match error.get_ref().and_then(|it| it.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(cause)))
            if cause.0.downcast_ref() == Some(&webpki::Error::UnsupportedCertVersion) =>
        {
            "it has version 1 of X.509, so it must be unexpired and signed directly by a \
             certificate in the ca; add the intermediate that has signed it to the ca, or sign it \
             again with a subjectAltName"
        }
        Some(rustls::Error::InvalidCertificate(_)) => {
            "the ca must have signed it, and it needs the URL's host name unless the URL has \
             sslmode=verify-ca"
        }
        Some(rustls::Error::AlertReceived(AlertDescription::HandshakeFailure)) => {
            "the server's key must be of RSA, P-256, P-384 or Ed25519, and the server may demand \
             sslcert"
        }
        _ => return error,
    };
    io::Error::other(format!("{error} ({advice})"))
}

impl TlsStream for EncryptedSocket {
    fn channel_binding(&self) -> ChannelBinding {
        let chain = self.stream.get_ref().1.peer_certificates();
        let hash = chain.filter(|_| self.binds_channel).and_then(|chain| {
            let der = chain.first()?;
            let hash = digest(Certificate::parse(der)?.hash_function()?, der);
            Some(hash.as_ref().to_vec())
        });
        hash.map_or_else(ChannelBinding::none, ChannelBinding::tls_server_end_point)
    }
}

impl AsyncRead for EncryptedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for EncryptedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
