//! Reads the parts of an X.509 certificate (RFC 5280) that rustls does not show.
//!
//! It decides nothing about trust. Malformed bytes give `None` or `false`.

use ring::digest::{Algorithm, SHA256, SHA384, SHA512};
use tokio_rustls::rustls::pki_types::UnixTime;
use x509_cert::certificate::{CertificateInner, Raw, Version};
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::oid::db::rfc4519::COMMON_NAME;
use x509_cert::der::oid::db::rfc5280::ID_CE_SUBJECT_ALT_NAME;
use x509_cert::der::oid::db::rfc5912 as ids;
use x509_cert::der::{Decode as _, Encode as _, Reader as _, SliceReader};
use x509_cert::spki::AlgorithmIdentifierRef;

/// A parsed certificate.
pub(super) struct Certificate<'a> {
    /// The bytes that the issuer has signed.
    pub(super) signed: &'a [u8],
    pub(super) signature: Vec<u8>,
    /// The whole `SubjectPublicKeyInfo`.
    pub(super) public_key: Vec<u8>,
    /// Whether the certificate has version 1 of X.509, which knows no extensions.
    pub(super) is_version_1: bool,
    parsed: CertificateInner<Raw>,
}

impl<'a> Certificate<'a> {
    pub(super) fn parse(bytes: &'a [u8]) -> Option<Self> {
        let parsed = CertificateInner::<Raw>::from_der(bytes).ok()?;
        let fields = parsed.tbs_certificate();
        Some(Self {
            signed: first_in(AnyRef::from_der(bytes).ok()?.value())?,
            signature: parsed.signature().as_bytes()?.to_vec(),
            public_key: fields.subject_public_key_info().to_der().ok()?,
            is_version_1: fields.version() == Version::V1 && fields.extensions().is_none(),
            parsed,
        })
    }

    pub(super) fn is_valid_at(&self, now: UnixTime) -> bool {
        let validity = self.parsed.tbs_certificate().validity();
        let [first, last] =
            [validity.not_before, validity.not_after].map(|it| it.to_unix_duration().as_secs());
        (first..=last).contains(&now.as_secs())
    }

    /// Returns the common name, unless a `subjectAltName` replaces it (RFC 2818).
    pub(super) fn sole_name(&self) -> Option<&[u8]> {
        let fields = self.parsed.tbs_certificate();
        let mut extensions = fields.extensions().into_iter().flatten();
        if extensions.any(|it| it.extn_id == ID_CE_SUBJECT_ALT_NAME) {
            return None;
        }
        let name = fields.subject().iter().find(|it| it.oid == COMMON_NAME)?;
        Some(name.value.value())
    }

    /// Returns the hash function of the signature, for channel binding (RFC 5929).
    pub(super) fn hash_function(&self) -> Option<&'static Algorithm> {
        let algorithm = self.parsed.signature_algorithm();
        let mut id = algorithm.oid;
        if id == ids::ID_RSASSA_PSS {
            // RSA-PSS names the function at the start of its parameters.
            let tagged = first_in(algorithm.parameters.as_ref()?.value())?;
            let named = AlgorithmIdentifierRef::from_der(AnyRef::from_der(tagged).ok()?.value());
            id = named.ok()?.oid;
        }
        match id {
            // SHA-256 also takes the place of MD5 and SHA-1.
            ids::MD_5_WITH_RSA_ENCRYPTION
            | ids::SHA_1_WITH_RSA_ENCRYPTION
            | ids::SHA_256_WITH_RSA_ENCRYPTION
            | ids::ECDSA_WITH_SHA_256
            | ids::ID_SHA_256 => Some(&SHA256),
            ids::SHA_384_WITH_RSA_ENCRYPTION | ids::ECDSA_WITH_SHA_384 | ids::ID_SHA_384 => {
                Some(&SHA384)
            }
            ids::SHA_512_WITH_RSA_ENCRYPTION | ids::ECDSA_WITH_SHA_512 | ids::ID_SHA_512 => {
                Some(&SHA512)
            }
            _ => None,
        }
    }
}

/// Returns the bytes of the first value in the content of a sequence.
fn first_in(content: &[u8]) -> Option<&[u8]> {
    SliceReader::new(content).ok()?.tlv_bytes().ok()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn no_damaged_certificate_panics() {
        let made = rcgen::generate_simple_self_signed(["db".to_owned()]).expect("a certificate");
        let (whole, now) = (
            made.cert.der().to_vec(),
            UnixTime::since_unix_epoch(Duration::from_secs(1 << 31)),
        );
        let read = |bytes: &[u8]| {
            let it = Certificate::parse(bytes)?;
            Some((
                it.is_valid_at(now),
                it.sole_name().is_some(),
                it.hash_function(),
            ))
        };
        assert_eq!(read(&whole), Some((true, false, Some(&SHA384))));
        for position in 0..whole.len() {
            assert_eq!(read(&whole[..position]), None);
            for byte in [0, 0x7f, 0x80, 0x81, 0x82, 0xff] {
                let mut damaged = whole.clone();
                damaged[position] = byte;
                read(&damaged);
            }
        }
    }
}
