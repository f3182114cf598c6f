//! Key blinding: maps a row's key to its key in the underlying store by replacing the strings with
//! keyed digests.
//!
//! A row's key is a tuple of strings and numbers. Its first element, the family tag, names the kind
//! of row. That tag, the index name, the tenant and all numbers stay in plaintext. So does the
//! qualifier in the key of an entity's row: a source, a timer name or a resource type. A replaced
//! element has a fixed length, so a prefix range maps to a range in the underlying store. The order
//! of strings is lost, and callers must not depend on it.

use actors_store::KeyRange;
use actors_store::keys::Family;
use actors_store::tuple::{CODE_BYTES, CODE_TEXT, Element, element};
use aes::Aes256Enc;
use aes::cipher::KeyInit;
use bytes::Bytes;
use cmac::digest::core_api::CoreWrapper;
use cmac::digest::crypto_common::InnerInit;
use cmac::{Cmac, CmacCore, Mac};
use smallvec::SmallVec;

/// The byte that `prefix_end` produces from the zero that terminates a string.
const CODE_AFTER_END: u8 = 0x01;
/// The length of the digest that replaces a string. Among a billion strings, the probability of a
/// collision is one in a hundred billion.
const BLIND_BYTES: usize = 12;

/// The key does not match the key layout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UnknownLayout;

/// The tags of the families that contain no personal data and are not encrypted: shard owners,
/// shard fencing tokens (`Family::HoldMark`) and store metadata. Any family added to the layout is
/// encrypted by default.
const PLAINTEXT_TAGS: [&[u8]; 3] = [b"own", b"h", b"meta"];

/// Returns whether the row with this key, or a range that starts with it, is stored in plaintext.
pub(crate) fn is_clear(key: &[u8]) -> bool {
    PLAINTEXT_TAGS.into_iter().any(|tag| has_tag(key, tag))
}

/// Returns whether this is the key of a data key row: a virtual row that represents an entity's
/// encryption key. Clearing the row destroys that encryption key.
pub(crate) fn is_data_key(key: &[u8]) -> bool {
    has_tag(key, b"k")
}

fn has_tag(key: &[u8], tag: &[u8]) -> bool {
    let rest = key.strip_prefix(&[CODE_TEXT]).and_then(|key| key.strip_prefix(tag));
    rest.and_then(<[u8]>::first).is_some_and(|end| *end <= CODE_AFTER_END)
}

/// The owner of the key that encrypts a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyOwner {
    /// The store-wide key.
    Store,
    /// The tenant's key.
    Tenant,
    /// The key of the entity with this hash.
    Entity(u64),
    /// The encryption key of the entity that has this kind and is named by the last string in the
    /// row's key. The row's key does not contain that entity's hash.
    Named(u8),
}

/// The elements found while parsing a key.
#[derive(Debug, Default)]
pub(crate) struct ParsedKey<'a> {
    family: Option<Family>,
    texts: u8,
    /// The index of the string that is the tenant. Earlier strings stay in plaintext.
    tenant_at: u8,
    /// The index of a string after the tenant that also stays in plaintext.
    besides_at: Option<u8>,
    tenant: &'a [u8],
    numbers: SmallVec<[u64; 4]>,
    /// The number directly before the last string, if the key ends with a string.
    before_last: Option<u64>,
    last_number: Option<u64>,
    /// The last string in the key, still in its tuple encoding.
    last_text: &'a [u8],
}

impl<'a> ParsedKey<'a> {
    /// Returns the tenant's name as it appears in the key.
    pub(crate) const fn tenant(&self) -> &'a [u8] {
        self.tenant
    }

    /// Returns the last string as it appears in the key, with its type code and terminator.
    pub(crate) const fn last_text(&self) -> &'a [u8] {
        self.last_text
    }

    fn stays_plaintext(&self, code: u8) -> bool {
        let is_before = self.texts <= self.tenant_at;
        code == CODE_TEXT && (is_before || Some(self.texts) == self.besides_at)
    }

    fn chars(&mut self, raw: &'a [u8]) {
        self.before_last = self.last_number.take();
        self.last_text = raw;
        if raw[0] != CODE_TEXT {
            return;
        }
        self.texts = self.texts.saturating_add(1);
        if self.texts == 1 {
            self.begin(&raw[1..raw.len() - 1]);
        } else if self.texts == self.tenant_at + 1 {
            self.tenant = &raw[1..raw.len() - 1];
        }
    }

    fn begin(&mut self, tag: &[u8]) {
        self.family = Family::from_tag(tag);
        let is_of_record = match self.family {
            Some(
                Family::Journal
                | Family::Snapshot
                | Family::CommandDone
                | Family::Outbox
                | Family::Inbox
                | Family::Timer
                | Family::Resource
                | Family::Moment
                | Family::DataKey
                | Family::AuditByEntity,
            ) => true,
            Some(
                Family::Owner
                | Family::HoldMark
                | Family::MessageDone
                | Family::AuditLeaf
                | Family::AuditHead
                | Family::Index
                | Family::Quarantine
                | Family::Raw
                | Family::Meta,
            )
            | None => false,
        };
        // The name of an index precedes the tenant.
        self.tenant_at = if self.family == Some(Family::Index) { 2 } else { 1 };
        // The qualifier (source, timer name or resource type) is the fourth string, after the
        // family tag, the tenant and the entity key.
        self.besides_at = is_of_record.then_some(3);
    }

    fn number(&mut self, value: u64) {
        self.numbers.push(value);
        (self.last_number, self.before_last) = (Some(value), None);
    }

    /// Returns the owner of the row's encryption key. An index row belongs to an entity if the
    /// row's key ends with the entity's kind and entity key, or with its hash and entity key.
    pub(crate) fn key_owner(&self) -> Option<KeyOwner> {
        Some(match self.family? {
            Family::Journal
            | Family::Snapshot
            | Family::CommandDone
            | Family::Outbox
            | Family::Inbox
            | Family::Resource
            | Family::Moment
            | Family::DataKey => KeyOwner::Entity(*self.numbers.first()?),
            // The hash follows the shard and the time.
            Family::Timer => KeyOwner::Entity(*self.numbers.get(2)?),
            // Audit index rows and message idempotency records are retained longer than the
            // patient's data, so they use the tenant's encryption key.
            Family::AuditByEntity | Family::MessageDone => KeyOwner::Tenant,
            Family::Raw => match self.numbers.first() {
                Some(kind) if !self.tenant.is_empty() => KeyOwner::Named(u8::try_from(*kind).ok()?),
                Some(_) | None => KeyOwner::Store,
            },
            Family::Index => match self.before_last {
                Some(number) => {
                    u8::try_from(number).map_or(KeyOwner::Entity(number), KeyOwner::Named)
                }
                None if self.tenant.is_empty() => KeyOwner::Store,
                None => KeyOwner::Tenant,
            },
            Family::AuditLeaf
            | Family::AuditHead
            | Family::Quarantine
            | Family::Owner
            | Family::HoldMark
            | Family::Meta => KeyOwner::Store,
        })
    }
}

/// A cache of the last blinded string, since the rows of one commit mostly belong to one record.
#[derive(Debug, Default)]
pub(crate) struct BlindedStringCache {
    raw: SmallVec<[u8; 32]>,
    blind: [u8; BLIND_BYTES],
}

/// Maps keys to their blinded form.
#[derive(Clone)]
pub(crate) struct KeyBlinder {
    /// The cipher for AES-CMAC (NIST SP 800-38B), chosen because it needs only a few
    /// hardware-accelerated AES operations and a commit has about a dozen strings.
    cipher: Aes256Enc,
}

impl KeyBlinder {
    pub(crate) fn new(secret: &[u8; 32]) -> Self {
        Self { cipher: Aes256Enc::new(secret.into()) }
    }

    fn digest(&self, raw: &[u8]) -> [u8; BLIND_BYTES] {
        // Use the cipher by reference, since copying it costs a kilobyte.
        let digest: Cmac<&Aes256Enc> = CoreWrapper::from_core(CmacCore::inner_init(&self.cipher));
        let digest = digest.chain_update(raw).finalize().into_bytes();
        std::array::from_fn(|at| digest[at])
    }

    fn blind(&self, raw: &[u8], stored: &mut Vec<u8>) {
        stored.push(raw[0]);
        stored.extend_from_slice(&self.digest(raw));
    }

    /// Appends the blinded form of a key to `stored`, and the replaced strings to `texts`.
    pub(crate) fn blind_key<'a>(
        &self,
        key: &'a [u8],
        stored: &mut Vec<u8>,
        texts: &mut Vec<u8>,
    ) -> Result<ParsedKey<'a>, UnknownLayout> {
        self.blind_key_cached(&mut BlindedStringCache::default(), key, stored, texts)
    }

    /// Blinds a key, reusing the cached digest in `last` from the previous key.
    pub(crate) fn blind_key_cached<'a>(
        &self,
        last: &mut BlindedStringCache,
        key: &'a [u8],
        stored: &mut Vec<u8>,
        texts: &mut Vec<u8>,
    ) -> Result<ParsedKey<'a>, UnknownLayout> {
        let (mut seen, mut at) = (ParsedKey::default(), 0);
        while at < key.len() {
            at = match element(key, at) {
                Element::Chars { end } => {
                    let raw = &key[at..end];
                    if seen.stays_plaintext(raw[0]) {
                        stored.extend_from_slice(raw);
                    } else {
                        // The first blinded string is usually the entity key, which consecutive
                        // rows share, so its digest is cached.
                        if texts.is_empty() && last.raw[..] != *raw {
                            let blind = self.digest(raw);
                            *last = BlindedStringCache { raw: SmallVec::from_slice(raw), blind };
                        }
                        let is_last = texts.is_empty();
                        let blind = if is_last { last.blind } else { self.digest(raw) };
                        stored.push(raw[0]);
                        stored.extend_from_slice(&blind);
                        texts.extend_from_slice(raw);
                    }
                    seen.chars(raw);
                    end
                }
                Element::Number { end, value } => {
                    stored.extend_from_slice(&key[at..end]);
                    seen.number(value);
                    end
                }
                Element::Part => return Err(UnknownLayout),
            };
        }
        if seen.family.is_some() { Ok(seen) } else { Err(UnknownLayout) }
    }

    /// Blinds a range bound, which may be a key, the immediate successor of a key, or the end of a
    /// prefix.
    pub(crate) fn bound(&self, bound: &[u8]) -> Result<Bytes, UnknownLayout> {
        let (mut seen, mut at) = (ParsedKey::default(), 0);
        let mut stored = Vec::with_capacity(bound.len() + 2 * BLIND_BYTES);
        while at < bound.len() {
            let code = bound[at];
            match element(bound, at) {
                Element::Chars { end } => {
                    let raw = &bound[at..end];
                    if seen.stays_plaintext(code) {
                        stored.extend_from_slice(raw);
                    } else {
                        self.blind(raw, &mut stored);
                    }
                    seen.chars(raw);
                    at = end;
                }
                Element::Number { end, value } => {
                    stored.extend_from_slice(&bound[at..end]);
                    seen.number(value);
                    at = end;
                }
                Element::Part
                    if [CODE_BYTES, CODE_TEXT].contains(&code) && !seen.stays_plaintext(code) =>
                {
                    let (&last, text) = bound[at..].split_last().ok_or(UnknownLayout)?;
                    if last != CODE_AFTER_END || text.is_empty() {
                        return Err(UnknownLayout);
                    }
                    self.blind(&[text, &[0]].concat(), &mut stored);
                    return Ok(KeyRange::prefix(&stored).end);
                }
                Element::Part => {
                    stored.extend_from_slice(&bound[at..]);
                    break;
                }
            }
        }
        Ok(Bytes::from(stored))
    }
}

/// A parsed key of the underlying store.
#[derive(Debug)]
pub(crate) struct StoredKey<'a> {
    key: &'a [u8],
    pub(crate) seen: ParsedKey<'a>,
    /// The offsets of the digests that replace strings.
    blinds: SmallVec<[usize; 4]>,
}

impl<'a> StoredKey<'a> {
    pub(crate) fn read(key: &'a [u8]) -> Option<Self> {
        let (mut seen, mut at) = (ParsedKey::default(), 0);
        let mut blinds = SmallVec::new();
        while at < key.len() {
            let code = key[at];
            let is_chars = code == CODE_BYTES || code == CODE_TEXT;
            if is_chars && !seen.stays_plaintext(code) {
                let end = at + 1 + BLIND_BYTES;
                seen.chars(key.get(at..end)?);
                blinds.push(at);
                at = end;
                continue;
            }
            at = match element(key, at) {
                Element::Chars { end } => {
                    seen.chars(&key[at..end]);
                    end
                }
                Element::Number { end, value } => {
                    seen.number(value);
                    end
                }
                Element::Part => return None,
            };
        }
        seen.family.is_some().then_some(Self { key, seen, blinds })
    }

    /// Returns whether the key contains no blinded strings.
    pub(crate) fn is_plain(&self) -> bool {
        self.blinds.is_empty()
    }

    /// Appends the original key, substituting `texts` for the digests.
    pub(crate) fn unblind(&self, texts: &[u8], key: &mut Vec<u8>) -> Option<()> {
        let (mut copied, mut taken) = (0, 0);
        for at in &self.blinds {
            key.extend_from_slice(&self.key[copied..*at]);
            let Element::Chars { end } = element(texts.get(taken..).filter(|t| !t.is_empty())?, 0)
            else {
                return None;
            };
            key.extend_from_slice(&texts[taken..taken + end]);
            (copied, taken) = (at + 1 + BLIND_BYTES, taken + end);
        }
        key.extend_from_slice(&self.key[copied..]);
        (taken == texts.len()).then_some(())
    }
}

#[cfg(test)]
#[path = "blinding_test.rs"]
mod tests;
