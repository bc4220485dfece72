//! Decides whether a certificate is that of the database.
//!
//! The rules are those of rustls, with one exception for certificates made as the PostgreSQL manual
//! describes. A *direct* certificate is itself in the file of the authorities, or is signed by one
//! of them without an intermediate. Such a certificate may have version 1 of X.509, and may name
//! its host only in its common name.

use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms};
use tokio_rustls::rustls::pki_types::{
    CertificateDer, ServerName, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime,
};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use webpki::{RawPublicKeyEntity, spki_for_anchor};

use super::certificate::Certificate;

/// The cases in which a certificate must have the host name of the URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HostCheck {
    Always,
    /// A direct certificate may name an instance in place of a host, as `project:instance` in
    /// Cloud SQL. No public authority issues such a certificate.
    UnlessInstance,
    Never,
}

/// Accepts the servers that certain authorities have certified.
#[derive(Debug)]
pub(super) struct DatabaseVerifier {
    authorities: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    host_check: HostCheck,
    algorithms: WebPkiSupportedAlgorithms,
}

impl DatabaseVerifier {
    /// Returns `None` if no certificate can serve as an authority.
    pub(super) fn new(
        authorities: Vec<CertificateDer<'static>>,
        host_check: HostCheck,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Option<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities.iter().cloned());
        (!roots.is_empty()).then_some(Self {
            authorities,
            roots,
            host_check,
            algorithms,
        })
    }

    /// Returns the certificate if it is direct and valid.
    fn direct<'a>(&self, der: &'a CertificateDer<'_>, now: UnixTime) -> Option<Certificate<'a>> {
        let certificate = Certificate::parse(der).filter(|it| it.is_valid_at(now))?;
        let (signed, signature) = (certificate.signed, &certificate.signature);
        // Skip authorities with name constraints, because this code does not check a common name
        // against such constraints.
        let mut signers = self
            .roots
            .roots
            .iter()
            .filter(|it| it.name_constraints.is_none());
        let is_direct = self.authorities.contains(der)
            || signers
                .any(|it| has_signed(&spki_for_anchor(it), self.algorithms.all, signed, signature));
        is_direct.then_some(certificate)
    }
}

impl ServerCertVerifier for DatabaseVerifier {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(der);
        let parsed = || parsed.as_ref().map_err(Error::clone);
        let (roots, all) = (&self.roots, self.algorithms.all);
        let chain = parsed().and_then(|it| {
            verify_server_cert_signed_by_trust_anchor(it, roots, intermediates, now, all)
        });
        if let Err(error) = chain {
            // Only rustls checks the extensions that may restrict a certificate. So overrule it
            // only for version 1, which has no extensions, or for a certificate that is itself an
            // authority.
            let is_exempt =
                |it: &Certificate<'_>| it.is_version_1 || self.authorities.contains(der);
            self.direct(der, now).filter(is_exempt).ok_or(error)?;
        }
        if self.host_check != HostCheck::Never {
            let named = parsed().map_err(|_| CertificateError::NotValidForName.into());
            if let Err(error) = named.and_then(|it| verify_server_name(it, host)) {
                let direct = self.direct(der, now);
                let name = direct.as_ref().and_then(Certificate::sole_name);
                let name = name.filter(|it| {
                    it.eq_ignore_ascii_case(host.to_str().as_bytes())
                        || (self.host_check == HostCheck::UnlessInstance && is_instance(it))
                });
                name.ok_or(error)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(key) = version_1_key(der) else {
            return crypto::verify_tls12_signature(message, der, signed, &self.algorithms);
        };
        let mut schemes = self
            .algorithms
            .mapping
            .iter()
            .filter(|it| it.0 == signed.scheme);
        if schemes.any(|(_, algorithms)| has_signed(&key, algorithms, message, signed.signature()))
        {
            return Ok(HandshakeSignatureValid::assertion());
        }
        Err(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        der: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.algorithms;
        match version_1_key(der) {
            Some(key) => {
                crypto::verify_tls13_signature_with_raw_key(message, &key, signed, algorithms)
            }
            None => crypto::verify_tls13_signature(message, der, signed, algorithms),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Returns the key of a certificate of version 1, which rustls cannot parse.
fn version_1_key<'a>(der: &'a CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'a>> {
    let certificate = Certificate::parse(der).filter(|it| it.is_version_1)?;
    Some(certificate.public_key.into())
}

fn has_signed(
    key: &SubjectPublicKeyInfoDer<'_>,
    algorithms: &[&dyn SignatureVerificationAlgorithm],
    message: &[u8],
    signature: &[u8],
) -> bool {
    RawPublicKeyEntity::try_from(key).is_ok_and(|key| {
        let mut algorithms = algorithms.iter();
        algorithms.any(|it| key.verify_signature(*it, message, signature).is_ok())
    })
}

/// Returns whether a name has exactly one colon, which no host name and no address has.
fn is_instance(name: &[u8]) -> bool {
    name.split(|byte| *byte == b':').count() == 2
}
