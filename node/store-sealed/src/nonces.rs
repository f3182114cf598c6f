//! Nonces that are unique across all keys. Each consists of a per-process prefix, which the keyring
//! issues only once, and a counter.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::aead::NonceBytes;

/// The length of the per-process prefix of a nonce. The remaining bytes are the counter.
const NONCE_PREFIX_BYTES: usize = 6;

/// The nonce prefix of one process start.
pub(crate) type NoncePrefix = [u8; NONCE_PREFIX_BYTES];

/// The nonce generator of one process.
pub(crate) struct Nonces {
    start: NoncePrefix,
    used: AtomicU64,
}

impl Nonces {
    pub(crate) const fn new(start: NoncePrefix) -> Self {
        Self { start, used: AtomicU64::new(0) }
    }

    pub(crate) fn next(&self) -> NonceBytes {
        // 2^48 nonces last for nine years at a million rows per second.
        let count = self.used.fetch_add(1, Ordering::Relaxed);
        let mut nonce = NonceBytes::default();
        nonce[..NONCE_PREFIX_BYTES].copy_from_slice(&self.start);
        nonce[NONCE_PREFIX_BYTES..].copy_from_slice(&count.to_be_bytes()[8 - NONCE_PREFIX_BYTES..]);
        nonce
    }
}
