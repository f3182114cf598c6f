//! The keyring: the secrets from which all keys are derived, wrapped by the root key. Its storage
//! is handled in `keyring_storage`.
//!
//! A keyring is replaced atomically. A copy of it together with the root key yields all keys that
//! had not been destroyed when it was written. The root key may be a remote service, so it is used
//! at process startup and in the background. A request waits for the root key only if another node
//! has rewrapped the keyring and this node has not loaded it yet.

use schema_env::Rng;
use serde::{Deserialize, Serialize};
use zeroize::Zeroize;

use crate::aead::{self, NonceBytes};
use crate::error::SealError;
use crate::keys::{Generation, Keys, KeysToDestroy};
use crate::limits::NONCE_PREFIXES_MAX;
use crate::nonces::NoncePrefix;
use crate::root::RootKey;
use crate::secret::Secret;

const FORMAT: u16 = 2;
/// The earlier format, in which the wrapping key was regenerated at each startup and its uses were
/// counted.
const FORMAT_COUNTED: u16 = 1;

/// The contents of an unwrapped keyring.
#[derive(Serialize, Deserialize)]
struct KeyringContent {
    /// The id of the store that it belongs to.
    store: [u8; 16],
    blinding: Secret,
    /// The nonce prefixes issued so far, one per process start.
    starts: Vec<NoncePrefix>,
    generations: Vec<Generation>,
}

/// A key that encrypts keyrings, in plaintext and as wrapped by the root key.
#[derive(Clone)]
pub(crate) struct WrappingKey {
    key: Secret,
    pub(crate) wrapped: Vec<u8>,
}

impl WrappingKey {
    /// Generates a new wrapping key.
    pub(crate) async fn draw(rng: &dyn Rng, root: &dyn RootKey) -> Result<Self, SealError> {
        let key = Secret::draw(rng);
        let wrapped = root.wrap(&key).await?;
        Ok(Self { key, wrapped })
    }
}

/// A keyring in memory.
#[derive(Clone)]
pub(crate) struct Keyring {
    pub(crate) store: [u8; 16],
    pub(crate) blinding: Secret,
    starts: Vec<NoncePrefix>,
    pub(crate) keys: Keys,
    pub(crate) wrapping: WrappingKey,
}

/// Checks that a root key can unwrap a stored keyring.
///
/// # Errors
/// Returns [`SealError`] if the root key is missing or wrong, or the keyring is corrupt.
pub async fn open_keyring(bytes: &[u8], root: &dyn RootKey) -> Result<(), SealError> {
    Keyring::unwrap(bytes, root, None).await.map(drop)
}

/// Returns the key generation that a keyring uses for writes. It changes when a key rotation
/// starts.
///
/// # Errors
/// Same as [`open_keyring`].
pub async fn keyring_generation(bytes: &[u8], root: &dyn RootKey) -> Result<u8, SealError> {
    Ok(Keyring::unwrap(bytes, root, None).await?.keys.newest().0)
}

impl Keyring {
    /// Creates a keyring for a new store.
    pub(crate) async fn new(rng: &dyn Rng, root: &dyn RootKey) -> Result<Self, SealError> {
        let mut store = [0; 16];
        rng.fill(&mut store);
        let blinding = Secret::draw(rng);
        let keys = Keys::first(Secret::draw(rng));
        let wrapping = WrappingKey::draw(rng, root).await?;
        Ok(Self { store, blinding, starts: Vec::new(), keys, wrapping })
    }

    /// Decrypts a stored keyring. If its wrapping key is the one already unwrapped in `known`, the
    /// root key is not called.
    pub(crate) async fn unwrap(
        bytes: &[u8],
        root: &dyn RootKey,
        known: Option<&WrappingKey>,
    ) -> Result<Self, SealError> {
        let (wrapped, nonce, content) = parts(bytes).ok_or(SealError::KeyringDamaged)?;
        let key = match known.filter(|known| known.wrapped == wrapped) {
            Some(known) => known.key.clone(),
            None => root.unwrap(&wrapped).await?,
        };
        let mut plain = aead::open(&key, nonce, &content).ok_or(SealError::KeyringDamaged)?;
        let content = postcard::from_bytes(&plain);
        plain.zeroize();
        let content: KeyringContent = content.map_err(|_| SealError::KeyringDamaged)?;
        let KeyringContent { store, blinding, starts, generations } = content;
        let keys = Keys::from_stored(generations).ok_or(SealError::KeyringDamaged)?;
        Ok(Self { store, blinding, starts, keys, wrapping: WrappingKey { key, wrapped } })
    }

    /// Encrypts and serialises the keyring for storage. The nonce must not be used for anything
    /// else.
    pub(crate) fn wrap(&self, nonce: NonceBytes) -> Result<Vec<u8>, SealError> {
        let content = KeyringContent {
            store: self.store,
            blinding: self.blinding.clone(),
            starts: self.starts.clone(),
            generations: self.keys.to_stored(),
        };
        let mut plain = postcard::to_stdvec(&content).map_err(|_| SealError::KeyringDamaged)?;
        let sealed = aead::seal(&self.wrapping.key, nonce, &plain);
        plain.zeroize();
        let sealed = sealed.ok_or(SealError::KeyringDamaged)?;
        let whole = (FORMAT, &self.wrapping.wrapped, nonce, sealed);
        postcard::to_stdvec(&whole).map_err(|_| SealError::KeyringDamaged)
    }

    /// Allocates a nonce prefix for this process. The prefix may only be used once this keyring has
    /// been stored. If storing fails, a new prefix must be allocated, so that no two processes
    /// share one.
    pub(crate) fn allocate_nonce_prefix(&mut self, rng: &dyn Rng) -> NoncePrefix {
        let mut start = NoncePrefix::default();
        while start == NoncePrefix::default() || self.starts.contains(&start) {
            rng.fill(&mut start);
        }
        let surplus = (self.starts.len() + 1).saturating_sub(NONCE_PREFIXES_MAX);
        self.starts.drain(..surplus);
        self.starts.push(start);
        start
    }

    /// Destroys the given keys (KEY-1).
    pub(crate) fn destroy(&mut self, to_destroy: &[KeysToDestroy]) {
        self.keys = self.keys.without(to_destroy);
    }
}

/// Splits a stored keyring into the wrapped key, the nonce and the ciphertext.
fn parts(bytes: &[u8]) -> Option<(Vec<u8>, NonceBytes, Vec<u8>)> {
    let (format, rest) = postcard::take_from_bytes::<u16>(bytes).ok()?;
    match format {
        FORMAT => postcard::from_bytes(rest).ok(),
        FORMAT_COUNTED => {
            let (key, uses, content): (_, u64, _) = postcard::from_bytes(rest).ok()?;
            let mut nonce = NonceBytes::default();
            nonce[..8].copy_from_slice(&uses.to_be_bytes());
            Some((key, nonce, content))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use futures::executor::block_on;
    use schema_env::fake::{FakeDisk, SeededRng};

    use super::*;
    use crate::FileRoot;

    /// Keyrings in format version 1 can be read, and their nonces are never reused.
    #[test]
    fn keyrings_of_the_first_format_are_read() {
        let rng = Arc::new(SeededRng::new(3));
        let root = FileRoot::new(Arc::new(FakeDisk::new(1)), rng.clone(), "/root.key");
        let ring = block_on(Keyring::new(&*rng, &root)).unwrap();
        let mut nonce = NonceBytes::default();
        nonce[7] = 5;
        let bytes = ring.wrap(nonce).unwrap();
        let (key, _, content) = parts(&bytes).unwrap();
        let former = postcard::to_stdvec(&(FORMAT_COUNTED, key, 5_u64, content)).unwrap();
        let read = block_on(Keyring::unwrap(&former, &root, None)).unwrap();
        assert_eq!((read.store, read.blinding), (ring.store, ring.blinding));
        let later = postcard::to_stdvec(&(9_u16, 1_u8)).unwrap();
        let refused = block_on(Keyring::unwrap(&later, &root, None));
        assert!(matches!(refused, Err(SealError::KeyringDamaged)));
    }
}
