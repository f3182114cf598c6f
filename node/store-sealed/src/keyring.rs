//! The keyring: what all keys are made from, wrapped by the root key. Where it is kept is in
//! `keyring_storage`.
//!
//! It is replaced as a whole. Who has a copy and the root key has the keys that were not destroyed
//! when it was written. The root key, which may be a service far away, is asked when a process
//! starts and in the background; while somebody waits only by a node that has not heard yet of a
//! keyring that is wrapped again.

use node_env::Rng;
use serde::{Deserialize, Serialize};
use zeroize::Zeroize;

use crate::aead::{self, NonceBytes};
use crate::error::SealError;
use crate::keys::{Generation, Keys, KeysToDestroy};
use crate::limits::STARTS_MAX;
use crate::nonces::NonceStart;
use crate::root::RootKey;
use crate::secret::Secret;

const FORMAT: u16 = 2;
/// The key that wraps was made again at each start and its uses were counted.
const FORMAT_COUNTED: u16 = 1;

/// What a keyring says once it is unwrapped.
#[derive(Serialize, Deserialize)]
struct KeyringContent {
    /// Which store it belongs to.
    store: [u8; 16],
    blinding: Secret,
    /// Starts of processes, each with its own nonces.
    starts: Vec<NonceStart>,
    generations: Vec<Generation>,
}

/// A key that encrypts keyrings, and the same as the root key wrapped it.
#[derive(Clone)]
pub(crate) struct Wrapping {
    key: Secret,
    pub(crate) wrapped: Vec<u8>,
}

impl Wrapping {
    /// A new one.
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
    starts: Vec<NonceStart>,
    pub(crate) keys: Keys,
    pub(crate) wrapping: Wrapping,
}

/// Whether a root key opens a keyring as it is kept.
///
/// # Errors
/// [`SealError`]: it does not, or there is none.
pub async fn open_keyring(bytes: &[u8], root: &dyn RootKey) -> Result<(), SealError> {
    Keyring::unwrap(bytes, (root, None)).await.map(drop)
}

/// Which generation of keys a keyring writes with: another one once all keys are being changed.
///
/// # Errors
/// Like [`open_keyring`].
pub async fn keyring_generation(bytes: &[u8], root: &dyn RootKey) -> Result<u8, SealError> {
    Ok(Keyring::unwrap(bytes, (root, None)).await?.keys.newest().0)
}

impl Keyring {
    /// A keyring for a store that has none.
    pub(crate) async fn new(rng: &dyn Rng, root: &dyn RootKey) -> Result<Self, SealError> {
        let mut store = [0; 16];
        rng.fill(&mut store);
        let blinding = Secret::draw(rng);
        let keys = Keys::first(Secret::draw(rng));
        let wrapping = Wrapping::draw(rng, root).await?;
        Ok(Self { store, blinding, starts: Vec::new(), keys, wrapping })
    }

    /// Unwraps a keyring. The root key is not asked for what `known` wraps.
    pub(crate) async fn unwrap(
        bytes: &[u8],
        (root, known): (&dyn RootKey, Option<&Wrapping>),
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
        let keys = Keys::from_kept(generations).ok_or(SealError::KeyringDamaged)?;
        Ok(Self { store, blinding, starts, keys, wrapping: Wrapping { key, wrapped } })
    }

    /// The bytes to keep. The nonce is used for nothing else.
    pub(crate) fn wrap(&self, nonce: NonceBytes) -> Result<Vec<u8>, SealError> {
        let content = KeyringContent {
            store: self.store,
            blinding: self.blinding.clone(),
            starts: self.starts.clone(),
            generations: self.keys.to_kept(),
        };
        let mut plain = postcard::to_stdvec(&content).map_err(|_| SealError::KeyringDamaged)?;
        let sealed = aead::seal(&self.wrapping.key, nonce, &plain);
        plain.zeroize();
        let sealed = sealed.ok_or(SealError::KeyringDamaged)?;
        let whole = (FORMAT, &self.wrapping.wrapped, nonce, sealed);
        postcard::to_stdvec(&whole).map_err(|_| SealError::KeyringDamaged)
    }

    /// Notes a start of a process: the beginning of its nonces. It counts when this keyring is
    /// kept; else another one is taken, so that none is ever used by two.
    pub(crate) fn take_start(&mut self, rng: &dyn Rng) -> NonceStart {
        let mut start = NonceStart::default();
        while start == NonceStart::default() || self.starts.contains(&start) {
            rng.fill(&mut start);
        }
        let surplus = (self.starts.len() + 1).saturating_sub(STARTS_MAX);
        self.starts.drain(..surplus);
        self.starts.push(start);
        start
    }

    /// KEY-1: without keys that were named.
    pub(crate) fn destroy(&mut self, doomed: &[KeysToDestroy]) {
        self.keys = self.keys.without(doomed);
    }
}

/// The wrapped key, the nonce and what was encrypted.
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
    use node_env::fake::{FakeDisk, SeededRng};

    use super::*;
    use crate::FileRoot;

    /// Keyrings of the first format are read, and their nonces never met again.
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
        let read = block_on(Keyring::unwrap(&former, (&root, None))).unwrap();
        assert_eq!((read.store, read.blinding), (ring.store, ring.blinding));
        let later = postcard::to_stdvec(&(9_u16, 1_u8)).unwrap();
        let refused = block_on(Keyring::unwrap(&later, (&root, None)));
        assert!(matches!(refused, Err(SealError::KeyringDamaged)));
    }
}
