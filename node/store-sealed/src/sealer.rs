//! Row encryption and decryption: key selection, nonces, and the layout of an encrypted value.
//!
//! An encrypted value consists of the key generation (1 byte), the owner's incarnation (1), the
//! owner's hash if the row's key does not contain it (8), the nonce (12), the ciphertext, and the
//! tag (16). The plaintext is the length of the key's strings (2), those strings, and the value.
//! The stored key is authenticated as associated data, so a row cannot be moved to another key.
//!
//! Nonces come from `nonces`, and are never reused, even across keys.
//!
//! The owner, or subject, of an encryption key is an entity, a tenant or the store. Its incarnation
//! counts how often its key has been destroyed.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_store::tuple::TupleReader;
use arc_swap::ArcSwap;
use aws_lc_rs::aead::{Aad, LessSafeKey, NONCE_LEN, Nonce};
use schema_types::ids::{EntityId, EntityKind, TenantId};
use sha2::{Digest, Sha256};

use crate::blinding::{
    BlindedStringCache, KeyBlinder, KeyOwner, ParsedKey, StoredKey, UnknownLayout,
};
use crate::keys::{GenerationNumber, Keys, KeysToDestroy, LastKeyChange};
use crate::nonces::Nonces;
use crate::secret::Secret;
use crate::subject::{Subject, first_eight};
use crate::tree::TreeDescent;
use crate::{aead, limits};

const TAG_BYTES: usize = 16;
const HASH_BYTES: usize = 8;
const LENGTH_BYTES: usize = 2;

/// The key currently used to write a subject's rows.
pub(crate) struct CurrentKey {
    /// The `Keys::edition` from which this key was derived. The key is derived again when the
    /// edition changes, after any key rotation or destruction.
    edition: u64,
    generation: GenerationNumber,
    incarnation: u8,
    cipher: LessSafeKey,
}

/// Values cached from the previous row, since the rows of one commit mostly belong to one record.
#[derive(Default)]
pub(crate) struct SealMemo {
    tenant: Option<(Vec<u8>, u64)>,
    current: [Slot; 3],
    texts: Vec<u8>,
    text: BlindedStringCache,
}

impl SealMemo {
    /// Clears the cached keys after a key change.
    pub(crate) fn forget_keys(&mut self) {
        self.current = Default::default();
    }

    fn subject(&mut self, whose: KeyOwner, tenant: &[u8], named: u64) -> Subject {
        let (class, entity) = match whose {
            KeyOwner::Store => return Subject { class: 0, tenant: 0, entity: 0 },
            KeyOwner::Tenant => (1, 0),
            KeyOwner::Entity(hash) => (2, hash),
            KeyOwner::Named(_) => (2, named),
        };
        let known = self.tenant.as_ref().filter(|(name, _)| name == tenant);
        let known = known.map(|(_, hash)| *hash);
        let tenant = known.unwrap_or_else(|| {
            let hash = first_eight(&Sha256::digest(tenant));
            self.tenant = Some((tenant.to_vec(), hash));
            hash
        });
        Subject { class, tenant, entity }
    }
}

/// A direct-mapped cache of the keys of recently written subjects. A later subject evicts the
/// earlier one in its slot, because maintaining an eviction order would cost as much as encrypting
/// a row.
///
/// The slots are grouped into stripes, each of which is allocated on first use.
struct KeyCache(Vec<Mutex<Vec<Slot>>>);

type Slot = Option<(Subject, Arc<CurrentKey>)>;

const CACHE_STRIPES: usize = 1024;

impl KeyCache {
    fn new() -> Self {
        Self((0..CACHE_STRIPES).map(|_| Mutex::default()).collect())
    }

    fn lock_slot(&self, subject: Subject) -> (MutexGuard<'_, Vec<Slot>>, usize) {
        // Both values are hashes, so their low bits are well distributed.
        let mixed = subject.entity ^ subject.tenant.rotate_left(u32::from(subject.class));
        let at = usize::try_from(mixed % (1 << 32)).unwrap_or(0) % limits::KEYS_CACHED_MAX;
        let shelf = self.0[at % CACHE_STRIPES].lock().unwrap_or_else(PoisonError::into_inner);
        (shelf, at / CACHE_STRIPES)
    }

    fn get(&self, subject: Subject) -> Option<Arc<CurrentKey>> {
        let (shelf, at) = self.lock_slot(subject);
        let (whose, key) = shelf.get(at)?.as_ref()?;
        (*whose == subject).then(|| Arc::clone(key))
    }

    fn put(&self, subject: Subject, key: Arc<CurrentKey>) {
        let (mut shelf, at) = self.lock_slot(subject);
        if shelf.is_empty() {
            shelf.resize(limits::KEYS_CACHED_MAX.div_ceil(CACHE_STRIPES), None);
        }
        shelf[at] = Some((subject, key));
    }
}

/// Encrypts and decrypts rows.
pub(crate) struct Sealer {
    places: KeyBlinder,
    keys: ArcSwap<Keys>,
    /// The cached path through the key tree to the last derived key, with the edition of the keys
    /// that it belongs to.
    descent: Mutex<(TreeDescent, u64)>,
    ready: KeyCache,
    pub(crate) nonces: Nonces,
    /// The counter for key edition numbers.
    editions: AtomicU64,
    /// Whether the stored keyring still contains destroyed keys.
    is_unsaved: AtomicBool,
}

/// The position of a row in a buffer.
pub(crate) struct RowSpan {
    pub(crate) key: Range<usize>,
    pub(crate) value: Range<usize>,
}

/// The result of decrypting a row.
pub(crate) enum OpenedRow {
    Row(RowSpan),
    /// The row's encryption key was destroyed, so the row is treated as absent.
    Destroyed,
    /// The row was modified or moved.
    Damaged,
}

impl Sealer {
    pub(crate) fn new(keys: Keys, blinding: &Secret, nonces: Nonces) -> Self {
        Self {
            places: KeyBlinder::new(blinding.expose()),
            // Editions start at 1, because 0 marks the empty initial `descent`.
            keys: ArcSwap::from_pointee(keys.with_edition(1)),
            descent: Mutex::default(),
            ready: KeyCache::new(),
            nonces,
            editions: AtomicU64::new(2),
            is_unsaved: AtomicBool::new(false),
        }
    }

    pub(crate) const fn blinder(&self) -> &KeyBlinder {
        &self.places
    }

    pub(crate) fn keys(&self) -> Arc<Keys> {
        self.keys.load_full()
    }

    pub(crate) fn set_saved(&self, is_saved: bool) {
        self.is_unsaved.store(!is_saved, Ordering::Release);
    }

    pub(crate) fn is_unsaved(&self) -> bool {
        self.is_unsaved.load(Ordering::Acquire)
    }

    /// Assigns the keys a unique edition number.
    pub(crate) fn assign_edition(&self, keys: Keys) -> Keys {
        keys.with_edition(self.editions.fetch_add(1, Ordering::Relaxed))
    }

    fn edition(&self, keys: Keys) -> Arc<Keys> {
        Arc::new(self.assign_edition(keys))
    }

    /// Replaces the keys used for writing, and returns the former ones.
    pub(crate) fn change_keys(&self, keys: Keys) -> Arc<Keys> {
        self.keys.swap(self.edition(keys))
    }

    /// Adopts keys that any node has changed, unless newer keys are already in use.
    pub(crate) fn adopt_keys(&self, keys: Keys) -> Arc<Keys> {
        let keys = self.edition(keys);
        self.keys.rcu(|current| {
            Arc::clone(if keys.key_change > current.key_change { &keys } else { current })
        });
        keys
    }

    /// Destroys the keys in this process (KEY-1). If `key_change` is given, the remaining keys are
    /// current as of that change.
    pub(crate) fn destroy(&self, to_destroy: &[KeysToDestroy], key_change: Option<LastKeyChange>) {
        self.keys.rcu(|current| {
            let key_change = current.key_change.max(key_change);
            self.edition(current.without(to_destroy).with_last_change(key_change))
        });
    }

    fn current(
        &self,
        memo: &mut SealMemo,
        keys: &Keys,
        subject: Subject,
    ) -> Option<Arc<CurrentKey>> {
        let last = &mut memo.current[usize::from(subject.class)];
        if let Some((known, current)) = last
            && *known == subject
        {
            return Some(Arc::clone(current));
        }
        let current = match self.ready.get(subject) {
            Some(ready) if ready.edition == keys.edition => ready,
            Some(_) | None => {
                let made = Arc::new(self.derive_key(keys, subject)?);
                self.ready.put(subject, Arc::clone(&made));
                made
            }
        };
        *last = Some((subject, Arc::clone(&current)));
        Some(current)
    }

    fn derive_key(&self, keys: &Keys, subject: Subject) -> Option<CurrentKey> {
        let generation = keys.newest();
        let tree = keys.tree(generation)?;
        let incarnation = keys.incarnation(generation, subject)?;
        let mut last = self.descent.lock().unwrap_or_else(PoisonError::into_inner);
        if last.1 != keys.edition {
            *last = (TreeDescent::default(), keys.edition);
        }
        let leaf = tree.leaf(&subject.path(incarnation), &mut last.0)?;
        Some(CurrentKey {
            edition: keys.edition,
            generation,
            incarnation,
            cipher: aead::cipher(&leaf)?,
        })
    }

    /// Takes the key of a `Family::DataKey` row, which represents an entity's encryption key.
    /// Returns the row's key in the underlying store, and the subject that owns the encryption key.
    pub(crate) fn subject(
        &self,
        memo: &mut SealMemo,
        key: &[u8],
    ) -> Result<(Vec<u8>, Subject), UnknownLayout> {
        let (mut place, mut texts) = (Vec::new(), Vec::new());
        let seen = self.places.blind_key(key, &mut place, &mut texts)?;
        let whose = seen.key_owner().ok_or(UnknownLayout)?;
        let subject = memo.subject(whose, seen.tenant(), 0);
        Ok((place, subject))
    }

    /// Encrypts a row and appends its stored form to `out`.
    pub(crate) fn seal(
        &self,
        memo: &mut SealMemo,
        keys: &Keys,
        key: &[u8],
        value: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<RowSpan, UnknownLayout> {
        let mut texts = std::mem::take(&mut memo.texts);
        texts.clear();
        let place = out.len();
        let seen = self.places.blind_key_cached(&mut memo.text, key, out, &mut texts)?;
        let whose = seen.key_owner().ok_or(UnknownLayout)?;
        let named = match whose {
            KeyOwner::Named(kind) => hash_of(&seen, kind).ok_or(UnknownLayout)?,
            KeyOwner::Store | KeyOwner::Tenant | KeyOwner::Entity(_) => 0,
        };
        let subject = memo.subject(whose, seen.tenant(), named);
        let current = self.current(memo, keys, subject).ok_or(UnknownLayout)?;
        let begin = out.len();
        out.extend_from_slice(&[current.generation.0, current.incarnation]);
        if matches!(whose, KeyOwner::Named(_)) {
            out.extend_from_slice(&named.to_be_bytes());
        }
        let nonce = self.nonces.next();
        out.extend_from_slice(&nonce);
        let inside = out.len();
        let length = u16::try_from(texts.len()).map_err(|_| UnknownLayout)?;
        out.extend_from_slice(&length.to_be_bytes());
        out.extend_from_slice(&texts);
        out.extend_from_slice(value);
        let (before, plain) = out.split_at_mut(inside);
        let (nonce, place) = (Nonce::assume_unique_for_key(nonce), place..begin);
        let tag = current.cipher.seal_in_place_separate_tag(
            nonce,
            Aad::from(&before[place.clone()]),
            plain,
        );
        out.extend_from_slice(tag.map_err(|_| UnknownLayout)?.as_ref());
        memo.texts = texts;
        Ok(RowSpan { key: place, value: begin..out.len() })
    }

    /// Returns a subject's key if it is cached.
    fn cached_key(
        &self,
        subject: Subject,
        edition: u64,
        sealed_with: (u8, u8),
    ) -> Option<Arc<CurrentKey>> {
        let ready = self.ready.get(subject)?;
        let is_same = (ready.generation.0, ready.incarnation) == sealed_with;
        (ready.edition == edition && is_same).then_some(ready)
    }
}

/// Returns the hash of the entity that the last string of a key names.
fn hash_of(seen: &ParsedKey<'_>, kind: u8) -> Option<u64> {
    let tenant = [&[0x02][..], seen.tenant(), &[0]].concat();
    let tenant = TupleReader::new(&tenant).text().ok()?;
    let key = TupleReader::new(seen.last_text()).text().ok()?;
    let kind = EntityKind::from_number(kind)?;
    Some(EntityId::new(TenantId::new(tenant), kind, &key).hash())
}

/// Decrypts the rows of one read in sequence.
pub(crate) struct Opener<'a> {
    sealer: &'a Sealer,
    keys: Arc<Keys>,
    descents: [(TreeDescent, GenerationNumber); 2],
    last: Option<((Subject, u8, u8), Arc<CurrentKey>)>,
    memo: SealMemo,
    /// Whether to consult the write key cache. That is not worthwhile when reading many records.
    is_single: bool,
}

impl<'a> Opener<'a> {
    pub(crate) fn new(sealer: &'a Sealer, keys: Arc<Keys>, is_single: bool) -> Self {
        let (descents, memo) = (Default::default(), SealMemo::default());
        Self { sealer, keys, descents, last: None, memo, is_single }
    }

    /// Returns whether the key of a stored row is in plaintext.
    pub(crate) fn is_plain(place: &[u8]) -> bool {
        StoredKey::read(place).is_some_and(|stored| stored.is_plain())
    }

    /// Decrypts a stored row into a buffer.
    pub(crate) fn open(&mut self, key: &[u8], sealed: &[u8], out: &mut Vec<u8>) -> OpenedRow {
        self.try_open(key, sealed, out).unwrap_or(OpenedRow::Damaged)
    }

    fn try_open(&mut self, key: &[u8], sealed: &[u8], out: &mut Vec<u8>) -> Option<OpenedRow> {
        let stored = StoredKey::read(key)?;
        let whose = stored.seen.key_owner()?;
        let (&[generation, incarnation], rest) = sealed.split_first_chunk()?;
        let (named, rest) = match whose {
            KeyOwner::Named(_) => {
                let (hash, rest) = rest.split_first_chunk::<HASH_BYTES>()?;
                (u64::from_be_bytes(*hash), rest)
            }
            KeyOwner::Store | KeyOwner::Tenant | KeyOwner::Entity(_) => (0, rest),
        };
        let (nonce, rest) = rest.split_first_chunk::<NONCE_LEN>()?;
        let subject = self.memo.subject(whose, stored.seen.tenant(), named);
        let generation = GenerationNumber(generation);
        self.keys.tree(generation)?;
        let Some(current) = self.key(subject, generation, incarnation) else {
            return Some(OpenedRow::Destroyed);
        };
        let begin = out.len();
        out.extend_from_slice(rest);
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let opened = current.cipher.open_in_place(nonce, Aad::from(key), &mut out[begin..]);
        let Ok(length) = opened.map(|plain| plain.len()) else {
            out.truncate(begin);
            return Some(OpenedRow::Damaged);
        };
        debug_assert_eq!(length + TAG_BYTES, rest.len());
        let texts = begin + LENGTH_BYTES;
        let count = out.get(begin..texts)?.try_into().ok().map(u16::from_be_bytes)?;
        let value = texts + usize::from(count)..begin + length;
        let place = out.len();
        if !self.is_single {
            let texts = out.get(texts..value.start)?.to_vec();
            stored.unblind(&texts, out)?;
        }
        Some(OpenedRow::Row(RowSpan { key: place..out.len(), value }))
    }

    fn key(
        &mut self,
        subject: Subject,
        generation: GenerationNumber,
        incarnation: u8,
    ) -> Option<Arc<CurrentKey>> {
        let wanted = (subject, generation.0, incarnation);
        if let Some((known, current)) = &self.last
            && *known == wanted
        {
            return Some(Arc::clone(current));
        }
        let edition = self.keys.edition;
        let ready = self
            .is_single
            .then(|| self.sealer.cached_key(subject, edition, (generation.0, incarnation)))
            .flatten();
        let current = match ready {
            Some(ready) => ready,
            None => {
                // Entity keys and tenant keys share little of their path through the key tree, so
                // each kind has its own cached path.
                let last = &mut self.descents[usize::from(subject.class == 2)];
                if last.1 != generation {
                    *last = (TreeDescent::default(), generation);
                }
                let tree = self.keys.tree(generation)?;
                let leaf = tree.leaf(&subject.path(incarnation), &mut last.0)?;
                let cipher = aead::cipher(&leaf)?;
                Arc::new(CurrentKey { edition, generation, incarnation, cipher })
            }
        };
        self.last = Some((wanted, Arc::clone(&current)));
        Some(current)
    }
}
