//! Encrypts each object with its own key (AES-256-GCM), in chunks so that it can be read partially.
//! An encrypted object consists of the content, encrypted in place, followed by the tag of each
//! chunk.

use std::ops::Range;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use schema_env::Rng;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{ObjectError, ObjectName};
use crate::limits::CIPHER_CHUNK_BYTES;

const TAG_BYTES: usize = 16;

/// The key of one object. It is never used for any other content, so chunk numbers are safe to use
/// as nonces.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ObjectKey([u8; 32]);

impl std::fmt::Debug for ObjectKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("ObjectKey")
    }
}

/// The byte ranges of an encrypted object that are needed to decrypt a range of its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ChunkRanges {
    /// The range of the ciphertext.
    pub(crate) content: Range<u64>,
    /// The range of the authentication tags.
    pub(crate) tags: Range<u64>,
}

impl ChunkRanges {
    /// Returns the ranges of the chunks that cover `range` in a content of `length` bytes.
    pub(crate) fn of(range: &Range<u64>, length: u64) -> Self {
        let (piece, tag) = (CIPHER_CHUNK_BYTES as u64, TAG_BYTES as u64);
        let end = range.end.min(length);
        let (first, last) = (range.start.min(end) / piece, end.div_ceil(piece));
        let tags = length + first * tag..length + last * tag;
        Self { content: first * piece..(last * piece).min(length), tags }
    }
}

impl ObjectKey {
    pub(crate) fn random(rng: &dyn Rng) -> Self {
        let mut key = [0; 32];
        rng.fill(&mut key);
        Self(key)
    }

    /// Derives the object name from this key and the content digest.
    pub(crate) fn name(&self, digest: &[u8; 32]) -> ObjectName {
        ObjectName(Sha256::new().chain_update(self.0).chain_update(digest).finalize().into())
    }

    fn cipher(&self) -> Result<LessSafeKey, ObjectError> {
        let key = UnboundKey::new(&AES_256_GCM, &self.0).map_err(|_| ObjectError::Damaged)?;
        Ok(LessSafeKey::new(key))
    }

    /// Encrypts the content and appends the tags.
    pub(crate) fn seal(&self, mut content: Vec<u8>) -> Result<Vec<u8>, ObjectError> {
        let cipher = self.cipher()?;
        let mut tags = Vec::with_capacity(content.len().div_ceil(CIPHER_CHUNK_BYTES) * TAG_BYTES);
        for (number, piece) in content.chunks_mut(CIPHER_CHUNK_BYTES).enumerate() {
            let tag = cipher.seal_in_place_separate_tag(nonce(number as u64), Aad::empty(), piece);
            tags.extend_from_slice(tag.map_err(|_| ObjectError::Damaged)?.as_ref());
        }
        content.append(&mut tags);
        Ok(content)
    }

    /// Returns whether an encrypted object is the intact encryption, with this key, of a content of
    /// `length` bytes.
    pub(crate) fn authenticates(&self, sealed: &[u8], length: u64) -> bool {
        (0..length).step_by(CIPHER_CHUNK_BYTES).all(|start| {
            let piece = ChunkRanges::of(&(start..start + 1), length);
            let part = |range: &Range<u64>| {
                sealed.get(usize::try_from(range.start).ok()?..usize::try_from(range.end).ok()?)
            };
            part(&piece.content).zip(part(&piece.tags)).is_some_and(|(content, tags)| {
                self.open(&piece, content.to_vec(), tags, &piece.content).is_ok()
            })
        })
    }

    /// Decrypts chunks from their ciphertext and tags, and returns the requested range of the
    /// content.
    pub(crate) fn open(
        &self,
        piece: &ChunkRanges,
        mut bytes: Vec<u8>,
        tags: &[u8],
        wanted: &Range<u64>,
    ) -> Result<Vec<u8>, ObjectError> {
        let length = usize::try_from(piece.content.end - piece.content.start);
        let tag_count = bytes.len().div_ceil(CIPHER_CHUNK_BYTES);
        if length != Ok(bytes.len()) || tags.len() != tag_count * TAG_BYTES {
            return Err(ObjectError::Damaged);
        }
        let (cipher, first) = (self.cipher()?, piece.content.start / CIPHER_CHUNK_BYTES as u64);
        let pieces = bytes.chunks_mut(CIPHER_CHUNK_BYTES).zip(tags.as_chunks::<TAG_BYTES>().0);
        for (number, (piece, tag)) in pieces.enumerate() {
            let nonce = nonce(first + number as u64);
            let opened = cipher.open_in_place_separate_tag(nonce, Aad::empty(), tag, piece);
            opened.map_err(|_| ObjectError::Damaged)?;
        }
        let start = usize::try_from(wanted.start.saturating_sub(piece.content.start));
        let start = start.unwrap_or(0).min(bytes.len());
        let end = usize::try_from(wanted.end.saturating_sub(piece.content.start));
        bytes.truncate(end.unwrap_or(usize::MAX));
        bytes.drain(..start.min(bytes.len()));
        Ok(bytes)
    }
}

fn nonce(number: u64) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[..8].copy_from_slice(&number.to_le_bytes());
    Nonce::assume_unique_for_key(nonce)
}

#[cfg(test)]
mod tests {
    use schema_env::fake::SeededRng;

    use super::*;

    #[test]
    fn any_range_decrypts_and_any_change_is_detected() {
        let length = 2 * CIPHER_CHUNK_BYTES + 100;
        let content: Vec<u8> = (0..length).map(|at| u8::try_from(at % 251).unwrap()).collect();
        let key = ObjectKey::random(&SeededRng::new(1));
        let sealed = key.seal(content.clone()).unwrap();
        assert_eq!(sealed.len(), length + 3 * TAG_BYTES);
        let read = |sealed: &[u8], range: &Range<u64>| {
            let piece = ChunkRanges::of(range, length as u64);
            let part = |range: &Range<u64>| {
                sealed[usize::try_from(range.start).unwrap()..usize::try_from(range.end).unwrap()]
                    .to_vec()
            };
            key.open(&piece, part(&piece.content), &part(&piece.tags), range)
        };
        let piece = CIPHER_CHUNK_BYTES as u64;
        let (all, end) = (0..length as u64, length as u64);
        for range in
            [all.clone(), 0..1, piece - 1..piece + 1, piece..piece, end - 1..end, 5..end + 9]
        {
            let from = usize::try_from(range.start).unwrap();
            let to = usize::try_from(range.end).unwrap().min(length);
            assert_eq!(read(&sealed, &range).unwrap(), content[from..to], "{range:?}");
        }
        for at in [0, CIPHER_CHUNK_BYTES, length - 1, length, sealed.len() - 1] {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert_eq!(read(&changed, &all), Err(ObjectError::Damaged), "{at}");
        }
        assert_eq!(
            key.open(&ChunkRanges::of(&(0..0), 0), Vec::new(), &[], &(0..0)),
            Ok(Vec::new())
        );
    }
}
