//! One-shot AES-256-GCM encryption, for keyrings and the keys that wrap them.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use crate::secret::Secret;

pub(crate) type NonceBytes = [u8; NONCE_LEN];

/// Creates a cipher for a key. Never returns `None`, because the type guarantees the key length.
pub(crate) fn cipher(key: &Secret) -> Option<LessSafeKey> {
    UnboundKey::new(&AES_256_GCM, key.expose()).ok().map(LessSafeKey::new)
}

/// Returns the ciphertext with its tag. The caller must never reuse a nonce with the same key.
pub(crate) fn seal(key: &Secret, nonce: NonceBytes, bytes: &[u8]) -> Option<Vec<u8>> {
    let mut sealed = bytes.to_vec();
    let nonce = Nonce::assume_unique_for_key(nonce);
    cipher(key)?.seal_in_place_append_tag(nonce, Aad::empty(), &mut sealed).ok()?;
    Some(sealed)
}

/// Returns the plaintext, or `None` if the key is wrong or the ciphertext was modified.
pub(crate) fn open(key: &Secret, nonce: NonceBytes, sealed: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = sealed.to_vec();
    let nonce = Nonce::assume_unique_for_key(nonce);
    let length = cipher(key)?.open_in_place(nonce, Aad::empty(), &mut bytes).ok()?.len();
    bytes.truncate(length);
    Some(bytes)
}
