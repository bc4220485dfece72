//! [`ArchiveKeyRing`]: the encryption keys in `key_file`, and the sealing (authenticated
//! encryption) of objects (H9). In this file, a *part* is a block, the index or the summary of an
//! object.
//!
//! Each object has a key of its own, which is derived from a line of the file, a random salt and
//! the object's name. The position of a part is its nonce. So no part can be changed, moved within
//! its object, or passed off under another name.

use std::path::Path;

use quorate::host::without_bom;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce};
use ring::{hkdf, hmac};

/// The fewest characters of a key.
const KEY_LETTERS_MIN: usize = 32;

/// The salt of an object, and the id of its key.
pub(super) type SealHead = [u8; 40];

/// The keys of an archive. The first one seals new objects.
pub(in crate::archive) struct ArchiveKeyRing(Vec<ArchiveKey>);

pub(in crate::archive) struct ArchiveKey {
    secret: Vec<u8>,
    signer: hmac::Key,
}

/// Seals or opens the parts of one object.
pub(super) struct ObjectSeal {
    pub(super) head: SealHead,
    key: LessSafeKey,
}

impl ArchiveKeyRing {
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        let unfit = |why: &dyn std::fmt::Display| {
            format!(
                "the key file {} {why}; `openssl rand -base64 32` makes a key",
                path.display()
            )
        };
        let text = std::fs::read_to_string(path);
        let text = text.map_err(|error| unfit(&format_args!("cannot be read: {error}")))?;
        let lines = without_bom(&text).lines().map(str::trim);
        let lines: Vec<_> = lines
            .filter(|it| !it.is_empty() && !it.starts_with('#'))
            .collect();
        if lines.is_empty() || lines.iter().any(|it| it.len() < KEY_LETTERS_MIN) {
            return Err(unfit(&format_args!(
                "must have a key of at least {KEY_LETTERS_MIN} characters in each line"
            )));
        }
        Ok(Self(lines.into_iter().map(ArchiveKey::new).collect()))
    }

    /// Returns a new key that no file has.
    pub(super) fn random() -> Self {
        let line = [(); 2].map(|()| format!("{:032x}", crate::os::random::u128()));
        Self(vec![ArchiveKey::new(&line.concat())])
    }

    /// Returns the keys, the one for new objects first.
    pub(in crate::archive) fn all(&self) -> &[ArchiveKey] {
        &self.0
    }

    pub(super) fn new_seal(&self, name: &str) -> ObjectSeal {
        let mut head = [0; 40];
        for salt in head[..32].chunks_mut(16) {
            salt.copy_from_slice(&crate::os::random::u128().to_le_bytes());
        }
        head[32..].copy_from_slice(&self.0[0].id());
        self.0[0].seal(head, name)
    }

    /// Returns the seal of an existing object, or `None` if its key is not in the key file.
    pub(super) fn seal_of(&self, head: SealHead, name: &str) -> Option<ObjectSeal> {
        let key = self.0.iter().find(|it| it.id() == head[32..])?;
        Some(key.seal(head, name))
    }
}

impl ArchiveKey {
    fn new(line: &str) -> Self {
        let signer = hkdf::Salt::new(hkdf::HKDF_SHA256, &[]).extract(line.as_bytes());
        let signer = signer.expand(&[b"quorate archive names"], hmac::HMAC_SHA256);
        Self {
            secret: line.into(),
            signer: signer.expect("a key is short enough").into(),
        }
    }

    /// Returns a digest of some texts that only the owner of this key can compute.
    pub(in crate::archive) fn sign(&self, texts: &[&str]) -> [u8; 16] {
        let mut digest = hmac::Context::with_key(&self.signer);
        for text in texts {
            digest.update(text.as_bytes());
            // A separator: UTF-8 never contains this byte.
            digest.update(&[0xff]);
        }
        std::array::from_fn({
            let digest = digest.sign();
            move |index| digest.as_ref()[index]
        })
    }

    fn id(&self) -> [u8; 8] {
        let digest = self.sign(&[]);
        std::array::from_fn(|index| digest[index])
    }

    fn seal(&self, head: SealHead, name: &str) -> ObjectSeal {
        let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, &head).extract(&self.secret);
        let purpose = [b"quorate archive object ", name.as_bytes()];
        let key = secret.expand(&purpose, &AES_256_GCM);
        let key = LessSafeKey::new(key.expect("a key is short enough").into());
        ObjectSeal { head, key }
    }
}

impl ObjectSeal {
    /// Compresses and encrypts the part that begins at this position.
    pub(super) fn close(&self, position: u64, plain: &[u8]) -> Vec<u8> {
        let mut part = lz4_flex::block::compress_prepend_size(plain);
        (self
            .key
            .seal_in_place_append_tag(nonce(position), Aad::empty(), &mut part))
        .expect("a part is shorter than 64 GiB");
        part
    }

    /// Decrypts and decompresses a part. Returns `None` if it was changed, or was sealed for
    /// another position.
    pub(super) fn open(&self, position: u64, part: &[u8]) -> Option<Vec<u8>> {
        let mut part = part.to_vec();
        let packed = self
            .key
            .open_in_place(nonce(position), Aad::empty(), &mut part);
        lz4_flex::block::decompress_size_prepended(packed.ok()?).ok()
    }
}

fn nonce(position: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[..8].copy_from_slice(&position.to_le_bytes());
    Nonce::assume_unique_for_key(nonce)
}
