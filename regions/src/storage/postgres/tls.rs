//! Lets the PostgreSQL client use rustls. The server's certificate and name are always checked.

use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::Socket;
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tokio_rustls::{TlsConnector, client};

/// Encrypts connections to servers that certain authorities have certified.
pub(super) struct DatabaseTls(TlsConnector);

/// Encrypts one connection to the host with this name.
pub(super) struct HostTls(TlsConnector, String);

/// An encrypted connection.
pub(super) struct EncryptedSocket(client::TlsStream<Socket>);

impl DatabaseTls {
    /// Reads the authorities from a PEM file.
    pub(super) fn read(ca: &Path) -> Result<Self, Box<dyn Error>> {
        let mut roots = RootCertStore::empty();
        let certificates: Result<Vec<_>, _> = CertificateDer::pem_file_iter(ca)?.collect();
        roots.add_parsable_certificates(certificates?);
        if roots.is_empty() {
            return Err("it has no certificate in PEM".into());
        }
        #[allow(deprecated, reason = "the other provider needs C++ and cmake")]
        let mut config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(Self(Arc::new(config).into()))
    }
}

impl MakeTlsConnect<Socket> for DatabaseTls {
    type Stream = EncryptedSocket;
    type TlsConnect = HostTls;
    type Error = Infallible;

    fn make_tls_connect(&mut self, host: &str) -> Result<HostTls, Infallible> {
        Ok(HostTls(self.0.clone(), host.to_owned()))
    }
}

impl TlsConnect<Socket> for HostTls {
    type Stream = EncryptedSocket;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<EncryptedSocket>>;

    fn connect(self, socket: Socket) -> Self::Future {
        let Self(connector, host) = self;
        Box::pin(async move {
            let host = ServerName::try_from(host).map_err(io::Error::other)?;
            connector.connect(host, socket).await.map(EncryptedSocket)
        })
    }
}

impl TlsStream for EncryptedSocket {
    fn channel_binding(&self) -> ChannelBinding {
        ChannelBinding::none()
    }
}

impl AsyncRead for EncryptedSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for EncryptedSocket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
