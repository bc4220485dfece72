//! Certificates from a secret: each node issues its own, and no authority is needed.
//!
//! A secret is 32 random bytes, written as `quorate-secret-1-`, 64 hex digits, a hyphen and a
//! checksum. The checksum is the first 8 hex digits of the SHA-256 of the 64 digits. The format
//! rules out passphrases on purpose: everybody who connects sees a certificate, and could use it to
//! test guesses.
//!
//! A signing key is derived from the secret, so nodes with the same secret have the same
//! certificate authority. Each node issues itself a certificate for one name,
//! `node.region.cluster.quorate.internal`. The names protect against mistakes, not against somebody
//! who knows the secret.

use quorate::remote::Pem;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, PKCS_ED25519, date_time_ymd,
};
use ring::digest::{SHA256, digest};
use ring::hkdf;

use crate::id::{ClusterName, MemberName};
use crate::os::random;

const PREFIX: &str = "quorate-secret-1-";
/// The bytes before an Ed25519 key in the format PKCS#8 (RFC 8410, section 7).
const PKCS8_HEAD: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Returns a new secret for a cluster, as the text of a
/// [`secret_file`](crate::config::TlsConfig::Secret).
///
/// # Panics
///
/// When the operating system provides no random numbers.
pub fn generate_secret() -> String {
    let digits = format!("{:032x}{:032x}", random::u128(), random::u128());
    format!("{PREFIX}{digits}-{}", short_digest(digits.as_bytes()))
}

/// Returns the first 8 digits of the SHA-256 of `bytes`.
fn short_digest(bytes: &[u8]) -> String {
    let digest = digest(&SHA256, bytes);
    let first = digest.as_ref().first_chunk().copied();
    format!("{:08x}", u32::from_be_bytes(first.unwrap_or_default()))
}

/// The secrets of a file. The first secret signs this node's certificate. A peer's certificate is
/// accepted if any of the secrets has signed it.
pub(super) struct Secrets {
    first: Secret,
    others: Vec<Secret>,
}

impl Secrets {
    /// Reads one secret from each line, and ignores empty lines. The error is the number of the
    /// first invalid line, counted from 1, or 0 if there is no secret at all.
    pub(super) fn read(text: &str) -> Result<Self, usize> {
        let lines = text
            .lines()
            .zip(1_usize..)
            .filter(|(line, _)| !line.trim().is_empty());
        let mut secrets = lines.map(|(line, number)| Secret::read(line.trim()).ok_or(number));
        Ok(Self {
            first: secrets.next().ok_or(0_usize)??,
            others: secrets.collect::<Result<_, _>>()?,
        })
    }

    /// Issues a certificate for `name`.
    pub(super) fn issue(&self, name: String) -> Result<Certificates, rcgen::Error> {
        self.sign(&params(vec![name])?)
    }

    /// Returns the text of a credential: its certificate, its key and the authorities. The
    /// certificate is valid only for TLS clients. So its owner cannot pose as a listening node, not
    /// even to a node of an earlier release that does not check roles.
    #[cfg(feature = "cli")]
    pub(super) fn issue_credential(
        &self,
        names: Vec<String>,
        end: std::time::SystemTime,
    ) -> Result<String, rcgen::Error> {
        let mut params = params(names)?;
        params.not_after = end.into();
        params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ClientAuth];
        let issued = self.sign(&params)?;
        Ok([issued.certificate, issued.key, issued.authorities].concat())
    }

    fn sign(&self, params: &CertificateParams) -> Result<Certificates, rcgen::Error> {
        let (issuer, mut authorities) = self.first.authority()?;
        for secret in &self.others {
            authorities.push_str(&secret.authority()?.1);
        }
        let key = KeyPair::generate_for(&PKCS_ED25519)?;
        let certificate = params.signed_by(&key, &issuer)?;
        Ok(Certificates {
            authorities,
            certificate: certificate.pem(),
            key: key.serialize_pem(),
        })
    }
}

struct Secret([u8; 32]);

impl Secret {
    fn read(text: &str) -> Option<Self> {
        let (digits, sum) = text.strip_prefix(PREFIX)?.split_once('-')?;
        if digits.len() != 64 || sum != short_digest(digits.as_bytes()) {
            return None;
        }
        let mut bytes = [0; 32];
        hex::decode_to_slice(digits, &mut bytes).ok()?;
        Some(Self(bytes))
    }

    /// Returns the authority that is derived from the secret, and its certificate as PEM.
    fn authority(&self) -> Result<(Issuer<'static, KeyPair>, String), rcgen::Error> {
        let key = hkdf::Salt::new(hkdf::HKDF_SHA256, b"quorate").extract(&self.0);
        let mut der = PKCS8_HEAD.to_vec();
        der.resize(PKCS8_HEAD.len() + 32, 0);
        key.expand(&[b"signing key"], hkdf::HKDF_SHA256)
            .and_then(|derived| derived.fill(&mut der[PKCS8_HEAD.len()..]))
            .map_err(|_| rcgen::Error::RingUnspecified)?;
        let key = KeyPair::from_pkcs8_der_and_sign_algo(&der.into(), &PKCS_ED25519)?;
        let mut params = params(Vec::new())?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        // Authorities with equal names could not be told apart in error messages.
        let fingerprint = short_digest(key.public_key_raw());
        params
            .distinguished_name
            .push(DnType::CommonName, format!("quorate {fingerprint}"));
        let pem = params.self_signed(&key)?.pem();
        Ok((Issuer::new(params, key), pem))
    }
}

fn params(names: Vec<String>) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name = rcgen::DistinguishedName::new();
    // Certificates never expire, so a wrong clock cannot stop a node. Operators replace the secret
    // instead.
    params.not_before = date_time_ymd(1970, 1, 1);
    params.not_after = date_time_ymd(9999, 12, 31);
    Ok(params)
}

/// The certificates of one node, as PEM.
pub(super) struct Certificates {
    authorities: String,
    certificate: String,
    key: String,
}

impl Certificates {
    pub(super) fn pem(&self) -> Pem<'_> {
        Pem {
            authorities: self.authorities.as_bytes(),
            certificate: self.certificate.as_bytes(),
            key: self.key.as_bytes(),
        }
    }
}

/// Returns the name in the certificate of a node.
pub(super) fn node_name(cluster: &ClusterName, member: &MemberName) -> String {
    format!(
        "{}.{}.{cluster}.quorate.internal",
        member.node, member.region
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_read_as_it_is_generated() {
        let (one, other) = (generate_secret(), generate_secret());
        assert_ne!(one, other);
        let read = Secrets::read(&format!("{one}\n\n  {other}  \n"));
        assert_eq!(read.map(|secrets| secrets.others.len()), Ok(1));
    }

    /// The secret in this test was made with the shell commands on the manual's page
    /// `certificates`.
    #[test]
    fn a_secret_of_the_shell_is_valid() {
        let secret = format!("quorate-secret-1-{}-271a413b", "ab".repeat(32));
        assert!(Secrets::read(&secret).is_ok());
    }

    #[test]
    fn a_text_that_somebody_made_up_is_no_secret() {
        let good = generate_secret();
        let last = if good.ends_with('0') { "1" } else { "0" };
        let damaged = format!("{}{last}", &good[..good.len() - 1]);
        let long_passphrase = "correct horse battery staple ".repeat(3);
        for bad in ["4711", &long_passphrase, &damaged, &good[..80], &good[17..]] {
            assert_eq!(Secrets::read(bad).err(), Some(1), "{bad}");
            assert_eq!(
                Secrets::read(&format!("{good}\n{bad}")).err(),
                Some(2),
                "{bad}"
            );
        }
        assert_eq!(Secrets::read(" \n").err(), Some(0));
    }
}
