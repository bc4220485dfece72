//! Seals the keys of a confined place, for the return addresses of durable calls (J7).
//!
//! A *sealed key* is a key that is encrypted with a *secret* of its shard. It belongs to the same
//! shard, so any node can send to it as to a key, and only the holder can tell which key it means.
//!
//! A secret is a record with a random key. So it rests, moves and is restored with the place's
//! data, and a restore adds the secrets of its backup without replacing any.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use quorate::durable::{SaveError, StoredState, Storing};
use ring::{aead, hkdf, hmac};

use crate::id::shard_of;
use crate::os::random;
use crate::records::Record;

use super::convert::{record_of, stored};
use super::shard_records::ShardRecords;

/// The beginning of each sealed key, and of the key of each secret. No actor can have such a key.
const SEALED: &str = "\0quorate:";
const SECRET: &str = "\0quorate:secret:";
/// The most secrets of a shard that are tried. A shard has more than one only after a restore.
const SECRETS_MAX: u16 = 64;

/// Returns whether a key is sealed or belongs to a secret, and so is not the key of any actor.
pub(crate) fn is_sealed(key: &str) -> bool {
    key.starts_with(SEALED)
}

impl ShardRecords {
    /// Seals a key, if the shard is confined. Equal keys give equal results.
    pub(crate) fn sealed_key(self: &Arc<Self>, key: &str) -> Option<Storing<String>> {
        let marker = &self.open_layout()?.marker;
        let is_confined = marker.confinement.is_confined();
        // The replica of a region that was formed anew learns of the upgrade later than this
        // marker, which has an id only since then.
        let is_upgraded = marker.memory.id.is_some() || self.backend.is_upgraded();
        let (records, key) = (Arc::clone(self), key.to_owned());
        let sealing = async move {
            let secret = records.first_secret(shard_of(&key)).await?;
            Ok(Secret::new(&secret).seal(&key))
        };
        (is_confined && is_upgraded).then(|| Box::pin(sealing) as _)
    }

    /// Returns the key that a sealed key means, and any other key as it is.
    pub(crate) async fn unsealed(&self, key: String) -> Result<String, SaveError> {
        if !is_sealed(&key) {
            return Ok(key);
        }
        let secrets = self.secrets().await?;
        let unsealed = secrets.iter().find_map(|it| Secret::new(it).unseal(&key));
        let why =
            "the key is a return address that this place has not made, or has lost by a restore";
        unsealed.ok_or_else(|| SaveError::Failed(why.to_owned()))
    }

    /// Loads the secrets. They are not kept in memory, because a restore may delete one.
    async fn secrets(&self) -> Result<Vec<Vec<u8>>, SaveError> {
        let (_gate, layout) = self.enter().await?;
        let (keys, mut secrets) = (layout.keys(SECRET, SECRETS_MAX).await?.keys, Vec::new());
        for key in keys.iter().filter(|it| it.starts_with(SECRET)) {
            let record = self.load_from(&layout, key).await?.record;
            secrets.extend(record.as_ref().and_then(secret_of));
        }
        self.if_valid(secrets)
    }

    async fn first_secret(&self, shard: usize) -> Result<Vec<u8>, SaveError> {
        if let Some(secret) = self.secrets().await?.into_iter().next() {
            return Ok(secret);
        }
        let _creating = self.locks.lock(SECRET).await;
        if let Some(secret) = self.secrets().await?.into_iter().next() {
            return Ok(secret);
        }
        let secret = [random::u128(), random::u128()]
            .map(u128::to_le_bytes)
            .concat();
        let record = record_of(StoredState::of_secret(secret.clone()), None);
        let key = in_shard(&format!("{SECRET}{:x}", random::u64()), shard);
        self.save(&key, record, None).await?;
        Ok(secret)
    }
}

/// Returns the secret that a record has in place of an actor's data.
pub(super) fn secret_of(record: &Record) -> Option<Vec<u8>> {
    let state = record.state.as_ref().filter(|_| record.shape.is_none())?;
    stored(state.clone()).secret()
}

/// Appends a dot and a number to a text, so that the result is a key of this shard.
fn in_shard(text: &str, shard: usize) -> String {
    let mut keys = (0..u32::MAX).map(|number| format!("{text}.{number}"));
    let key = keys.find(|it| shard_of(it) == shard);
    key.expect("about one in 64 numbers fits")
}

/// The keys that are derived from a secret.
struct Secret {
    cipher: aead::LessSafeKey,
    /// Derives the nonce from the key, so that no nonce is used for two keys.
    nonces: hmac::Key,
}

impl Secret {
    fn new(secret: &[u8]) -> Self {
        let root = hkdf::Salt::new(hkdf::HKDF_SHA256, &[]).extract(secret);
        let cipher = root.expand(&[b"cipher"], &aead::CHACHA20_POLY1305);
        let nonces = root.expand(&[b"nonces"], hmac::HMAC_SHA256);
        Self {
            cipher: aead::LessSafeKey::new(cipher.expect("a key is short").into()),
            nonces: nonces.expect("a key is short").into(),
        }
    }

    fn seal(&self, key: &str) -> String {
        let digest = hmac::sign(&self.nonces, key.as_bytes());
        let nonce = *digest.as_ref().first_chunk().expect("a digest is longer");
        let (unique, mut bytes) = (
            aead::Nonce::assume_unique_for_key(nonce),
            key.as_bytes().to_vec(),
        );
        let sealed = (self.cipher).seal_in_place_append_tag(unique, aead::Aad::empty(), &mut bytes);
        sealed.expect("a key is short");
        let text = BASE64.encode([&nonce[..], &bytes].concat());
        in_shard(&format!("{SEALED}{text}"), shard_of(key))
    }

    fn unseal(&self, sealed: &str) -> Option<String> {
        let (text, _suffix) = sealed.strip_prefix(SEALED)?.split_once('.')?;
        let mut bytes = BASE64.decode(text).ok()?;
        let (nonce, rest) = bytes.split_first_chunk_mut()?;
        let nonce = aead::Nonce::assume_unique_for_key(*nonce);
        let key = self.cipher.open_in_place(nonce, aead::Aad::empty(), rest);
        String::from_utf8(key.ok()?.to_vec()).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sealed_key_stays_in_its_shard_and_opens_only_with_its_secret() {
        let (own, other) = (Secret::new(b"one"), Secret::new(b"other"));
        for key in ["", "order-17", "ä.\0", &"x".repeat(1_024)] {
            let sealed = own.seal(key);
            assert!(is_sealed(&sealed) && !sealed.contains("order"));
            assert_eq!(
                (shard_of(&sealed), own.seal(key)),
                (shard_of(key), sealed.clone())
            );
            assert_eq!(own.unseal(&sealed).as_deref(), Some(key));
            assert_eq!(other.unseal(&sealed), None);
            for end in 0..sealed.len() - 8 {
                assert_eq!(own.unseal(&format!("{}.1", &sealed[..end])), None);
            }
        }
    }
}
