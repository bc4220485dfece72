//! [`Tls`]: mutual TLS 1.3, by which both ends of a session prove their identity.
//!
//! Each end shows a certificate, and accepts those that one of its authorities has signed. This
//! module checks signatures and dates. Who may do what follows from the names in the certificate:
//! the [`PeerCheck`](crate::remote::PeerCheck) of the listener and that of the connecting end
//! decide that.
//!
//! - TLS 1.3 only, by rustls with ring. The key exchange is X25519 or P-256.
//! - No session tickets and no early data: each connection is checked anew, and none can be
//!   replayed.
//! - No server name is sent, as it would travel unencrypted.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore,
    ServerConfig, SignatureScheme,
};
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::socket::Socket;
use super::tls_name::{self, NotingVerifier, Rejected, with_name};

/// The certificates of one end, as PEM text.
#[derive(Clone, Copy)]
pub struct Pem<'a> {
    /// The certificates of the authorities whose nodes may connect. At least one.
    pub authorities: &'a [u8],
    /// This end's certificate, and then those between it and the authority, if any. Its extended
    /// key usage must allow `clientAuth` and `serverAuth`, or be absent.
    pub certificate: &'a [u8],
    /// The private key of the certificate.
    pub key: &'a [u8],
}

/// The certificates by which a node proves its identity, and by which it checks others.
///
/// A clone is the same value: [`replace`](Self::replace) changes the certificates of all listeners
/// and connections that use it.
#[derive(Clone)]
pub struct Tls {
    configs: Arc<watch::Sender<Arc<Configs>>>,
}

struct Configs {
    accepting: Arc<ServerConfig>,
    connecting: Arc<ClientConfig>,
    clients: Arc<dyn ClientCertVerifier>,
    servers: Arc<ServerVerifier>,
    expires_at: Option<UnixTime>,
}

impl Tls {
    /// Reads the certificates.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn new(pem: Pem<'_>) -> Result<Self, TlsError> {
        let configs = Arc::new(Configs::new(pem)?);
        Ok(Self {
            configs: Arc::new(watch::Sender::new(configs)),
        })
    }

    /// Replaces the certificates. New sessions use the new ones. Open sessions go on, unless the
    /// new authorities do not accept the other end's certificate: such a session is closed.
    ///
    /// # Errors
    /// [`TlsError`]. The present certificates stay in use.
    pub fn replace(&self, pem: Pem<'_>) -> Result<(), TlsError> {
        self.configs.send_replace(Arc::new(Configs::new(pem)?));
        Ok(())
    }

    /// Returns the time until this end's certificate expires, or one between it and the authority.
    /// Zero when that has happened, and `None` when no date can be read.
    pub fn valid_for(&self) -> Option<Duration> {
        let end = self.configs.borrow().expires_at?.as_secs();
        Some(Duration::from_secs(
            end.saturating_sub(UnixTime::now().as_secs()),
        ))
    }

    pub(super) async fn accept(&self, socket: Socket) -> io::Result<TlsConnection> {
        let accepting = Arc::clone(&self.configs.borrow().accepting);
        let stream = with_name(TlsAcceptor::from(accepting).accept(socket)).await?;
        Ok(TlsConnection::new(self, stream.into()))
    }

    pub(super) async fn connect(&self, socket: Socket) -> io::Result<TlsConnection> {
        let connecting = Arc::clone(&self.configs.borrow().connecting);
        // A placeholder, which is neither sent nor verified, because discovery knows only
        // addresses.
        let name = ServerName::IpAddress(std::net::Ipv4Addr::UNSPECIFIED.into());
        let connected = with_name(TlsConnector::from(connecting).connect(name, socket)).await;
        let stream = connected.map_err(explain_end)?;
        Ok(TlsConnection::new(self, stream.into()))
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").finish_non_exhaustive()
    }
}

impl Configs {
    fn new(pem: Pem<'_>) -> Result<Self, TlsError> {
        let provider = Arc::new(provider());
        let chain = certificates(pem.certificate, "the certificate")?;
        let key = PrivateKeyDer::from_pem_slice(pem.key)
            .map_err(|error| TlsError::Pem("the key", error.to_string()))?;
        let mut authorities = RootCertStore::empty();
        for authority in certificates(pem.authorities, "the authorities")? {
            authorities
                .add(authority)
                .map_err(|error| TlsError::Certificate(explain(&error)))?;
        }
        let authorities = Arc::new(authorities);
        let unusable = |error: rustls::Error| TlsError::Certificate(explain(&error));
        let clients = WebPkiClientVerifier::builder_with_provider(
            Arc::clone(&authorities),
            Arc::clone(&provider),
        )
        .build()
        .map_err(|error| TlsError::Certificate(error.to_string()))?;
        let servers = Arc::new(ServerVerifier {
            authorities,
            algorithms: provider.signature_verification_algorithms,
        });
        let expires_at = chain.iter().filter_map(|it| expiry(it, &*clients)).min();
        let mut accepting = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(unusable)?
            .with_client_cert_verifier(Arc::new(NotingVerifier(Arc::clone(&clients))))
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(unusable)?;
        accepting.send_tls13_tickets = 0;
        let mut connecting = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(unusable)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::clone(&servers) as _)
            .with_client_auth_cert(chain, key)
            .map_err(unusable)?;
        connecting.resumption = Resumption::disabled();
        connecting.enable_sni = false;
        Ok(Self {
            accepting: Arc::new(accepting),
            connecting: Arc::new(connecting),
            clients,
            servers,
            expires_at,
        })
    }
}

/// Returns when a certificate expires. rustls reveals the date only in an error, so this verifies
/// the certificate for a time in the far future.
fn expiry(certificate: &CertificateDer<'_>, verifier: &dyn ClientCertVerifier) -> Option<UnixTime> {
    match verifier.verify_client_cert(certificate, &[], UnixTime::since_unix_epoch(Duration::MAX)) {
        Err(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext {
            not_after,
            ..
        })) => Some(not_after),
        _ => None,
    }
}

fn certificates(pem: &[u8], what: &'static str) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let read = read.map_err(|error| TlsError::Pem(what, error.to_string()))?;
    if read.is_empty() {
        return Err(TlsError::Pem(what, "it has no certificate".to_owned()));
    }
    Ok(read)
}

/// Returns ring's algorithms, which need neither C++ nor cmake to build.
///
/// They have no post-quantum key exchange, so traffic that is recorded today could be decrypted by
/// a large quantum computer. For that reason rustls warns of this function.
pub fn crypto_provider() -> CryptoProvider {
    #[allow(deprecated)]
    ring::default_provider()
}

/// Returns the algorithms without secp384r1, which would take three times as long.
fn provider() -> CryptoProvider {
    CryptoProvider {
        kx_groups: vec![ring::kx_group::X25519, ring::kx_group::SECP256R1],
        ..crypto_provider()
    }
}

/// Checks the certificate of a listener: its authority and its dates, but no name, because a node
/// knows only the address of the node that it connects to.
#[derive(Debug)]
struct ServerVerifier {
    authorities: Arc<RootCertStore>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(
            &certificate,
            &self.authorities,
            intermediates,
            now,
            self.algorithms.all,
        )
        .inspect_err(|_| tls_name::note(end_entity))?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("TLS 1.2 is not offered".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// A connection whose both ends have proved their identity.
pub(crate) struct TlsConnection {
    pub(super) stream: TlsStream<Socket>,
    pub(super) trust: Trust,
}

/// The other end's certificate, and the authorities that decide about it.
#[derive(Clone)]
pub(super) struct Trust {
    configs: watch::Receiver<Arc<Configs>>,
    chain: Vec<CertificateDer<'static>>,
    is_accepted: bool,
}

impl TlsConnection {
    fn new(tls: &Tls, stream: TlsStream<Socket>) -> Self {
        let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let trust = Trust {
            configs: tls.configs.subscribe(),
            chain: certificates
                .iter()
                .cloned()
                .map(CertificateDer::into_owned)
                .collect(),
            is_accepted: matches!(stream, TlsStream::Server(_)),
        };
        Self { stream, trust }
    }
}

impl Trust {
    /// Returns the DNS names in the other end's certificate.
    pub(super) fn names(&self) -> Vec<String> {
        let certificate = self
            .chain
            .first()
            .and_then(|der| webpki::EndEntityCert::try_from(der).ok());
        certificate.map_or_else(Vec::new, |certificate| {
            certificate.valid_dns_names().map(str::to_owned).collect()
        })
    }

    /// Returns the other end's certificate as DER.
    pub(super) fn certificate(&self) -> Vec<u8> {
        self.chain.first().map_or_else(Vec::new, |it| it.to_vec())
    }

    /// Returns the time at which the other end's certificate expires.
    pub(super) fn end(&self) -> Option<SystemTime> {
        let end = expiry(self.chain.first()?, &*self.configs.borrow().clients)?;
        SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(end.as_secs()))
    }

    /// Waits until the certificates are [replaced](Tls::replace), and the new authorities do not
    /// accept the other end.
    pub(super) async fn lost(mut self) {
        while self.configs.changed().await.is_ok() {
            let configs = Arc::clone(&self.configs.borrow_and_update());
            if !self.is_trusted(&configs) {
                return;
            }
        }
        std::future::pending::<()>().await;
    }

    fn is_trusted(&self, configs: &Configs) -> bool {
        let Some((end_entity, intermediates)) = self.chain.split_first() else {
            return false;
        };
        let now = UnixTime::now();
        if self.is_accepted {
            configs
                .clients
                .verify_client_cert(end_entity, intermediates, now)
                .is_ok()
        } else {
            let name = ServerName::IpAddress(std::net::Ipv4Addr::UNSPECIFIED.into());
            configs
                .servers
                .verify_server_cert(end_entity, intermediates, &name, &[], now)
                .is_ok()
        }
    }
}

/// The certificates cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TlsError {
    /// This part is no PEM text of the right kind.
    #[error("{0} cannot be read as PEM: {1}")]
    Pem(&'static str, String),
    /// The certificates are readable, and do not fit together or are not supported.
    #[error("the certificates cannot be used: {0}")]
    Certificate(String),
}

/// Adds an explanation if the connection ended during the TLS handshake. That is all that this end
/// sees of a peer without TLS, or of a peer that is stopping.
fn explain_end(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => {
            let why = "the connection ended in the handshake of TLS: the other end is stopping, or does \
                       not speak TLS; give both ends certificates";
            io::Error::new(error.kind(), why)
        }
        _ => error,
    }
}

/// Says in words why TLS failed, and what to check. `None` for an error of the connection itself.
pub(super) fn explain_io(error: &io::Error) -> Option<String> {
    let error = error.get_ref()?;
    let rejected = error.downcast_ref().map(Rejected::to_string);
    rejected.or_else(|| error.downcast_ref().map(explain))
}

/// Returns whether TLS failed because one end does not know the issuer of the other's certificate.
pub(super) fn is_unknown_issuer(error: &io::Error) -> bool {
    use AlertDescription::{BadCertificate, DecryptError, UnknownCA};
    use CertificateError::{BadSignature, UnknownIssuer};
    let rejected = error.get_ref().and_then(|it| it.downcast_ref::<Rejected>());
    let error = rejected.map_or(error, |it| &it.error);
    matches!(
        error.get_ref().and_then(|it| it.downcast_ref()),
        Some(
            rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature)
                | rustls::Error::AlertReceived(UnknownCA | DecryptError | BadCertificate)
        )
    )
}

fn explain(error: &rustls::Error) -> String {
    use rustls::Error as E;
    let text = match error {
        E::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            "the other end's certificate is from an authority, or a secret, that this end does not accept"
        }
        E::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        ) => "the other end's certificate has expired; renew it, or check the clocks",
        E::InvalidCertificate(
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. },
        ) => "the other end's certificate is not valid yet; check the clocks",
        E::InvalidCertificate(
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
        ) => "the other end's certificate must allow both `serverAuth` and `clientAuth`",
        E::NoCertificatesPresented => "the other end has no certificate",
        E::InconsistentKeys(_) => "the key does not belong to the certificate",
        E::InvalidMessage(_) => "the other end does not speak TLS; give both ends certificates",
        E::AlertReceived(
            AlertDescription::UnknownCA
            | AlertDescription::DecryptError
            | AlertDescription::BadCertificate,
        ) => {
            "the other end does not accept this end's certificate: it is from an authority, or a secret, that is not known there"
        }
        E::AlertReceived(AlertDescription::CertificateExpired) => {
            "this end's certificate has expired or is not valid yet, says the other end; renew it, or check the clocks"
        }
        E::AlertReceived(AlertDescription::UnsupportedCertificate) => {
            "this end's certificate must allow both `serverAuth` and `clientAuth`"
        }
        E::AlertReceived(AlertDescription::CertificateRequired) => {
            "the other end wants a certificate, and this end has none"
        }
        other => return other.to_string(),
    };
    text.to_owned()
}
