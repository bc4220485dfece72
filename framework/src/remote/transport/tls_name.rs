//! Adds the name in the other end's certificate to the error of a failed handshake of TLS.
//!
//! rustls shows a rejected certificate only to the verifier. So the verifiers store the name in a
//! task-local, for the task that does the handshake. The name is not authenticated, and is used
//! only in error messages.

use std::cell::Cell;
use std::io;
use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::tls::explain_io;

tokio::task_local! {
    /// The first DNS name in the certificate that this handshake has rejected.
    static NAME: Cell<Option<String>>;
}

/// Runs a handshake. Its error is a [`Rejected`] if a certificate with a name was rejected.
pub(super) async fn with_name<T>(handshake: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let add_name = |error: io::Error| match (explain_io(&error), NAME.with(Cell::take)) {
        (Some(reason), Some(name)) => io::Error::new(
            error.kind(),
            Rejected {
                reason,
                name,
                error,
            },
        ),
        _ => error,
    };
    let named = async { handshake.await.map_err(add_name) };
    NAME.scope(Cell::new(None), named).await
}

/// Notes the name in a rejected certificate. Does nothing outside of a handshake.
pub(super) fn note(certificate: &CertificateDer<'_>) {
    if let Ok(certificate) = webpki::EndEntityCert::try_from(certificate) {
        let first = certificate.valid_dns_names().next().map(str::to_owned);
        let _ = NAME.try_with(|name| name.set(first));
    }
}

/// A certificate with a name was rejected.
#[derive(Debug, thiserror::Error)]
#[error("{} (the certificate names `{}`)", .reason, .name)]
pub(super) struct Rejected {
    reason: String,
    name: String,
    pub(super) error: io::Error,
}

/// Leaves all decisions to another verifier, and [notes](note) the certificates that it rejects.
#[derive(Debug)]
pub(super) struct NotingVerifier(pub(super) Arc<dyn ClientCertVerifier>);

impl ClientCertVerifier for NotingVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.0.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.0.verify_client_cert(end_entity, intermediates, now);
        verified.inspect_err(|_| note(end_entity))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}
