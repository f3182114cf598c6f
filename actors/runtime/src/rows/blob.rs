//! Storage for values that may exceed the store's size limit. Short values are stored inline;
//! longer ones are stored in chunks in the raw archive, addressed by digest (`r/{sha256}/{chunk}`).
//! A one-byte tag distinguishes the two.

use std::sync::Arc;

use actors_store::limits::CHUNK_BYTES_MAX;
use actors_store::{CommitRequest, Mutation, RangeQuery, Snapshot, Store, keys};
use bytes::Bytes;
use schema_env::squeezed;
use schema_types::ids::{EntityId, MessageDigest};

use crate::error::SubmitError;
use crate::limits::{PAGE_ITEMS_MAX, STAGE_BYTES_MAX, VALUE_INLINE_BYTES_MAX};
use crate::rows::entity_ref;

const TAG_INLINE: u8 = 0;
const TAG_DIGEST: u8 = 1;

/// Returns the stored value for `content`, and the chunk rows that must be written with or before
/// it.
#[must_use]
pub fn pack(of: &EntityId, content: &[u8]) -> (Bytes, Vec<Mutation>) {
    if content.len() <= squeezed("value-bytes", VALUE_INLINE_BYTES_MAX, 128) {
        let mut value = Vec::with_capacity(content.len() + 1);
        value.push(TAG_INLINE);
        value.extend_from_slice(content);
        return (Bytes::from(value), Vec::new());
    }
    pack_by_digest(of, content)
}

/// Returns the rows that archive `content` under its digest, either for one entity or shared. An
/// entity's copy becomes unreadable when the entity is erased (KEY-1).
#[must_use]
pub fn chunk_rows(of: Option<&EntityId>, digest: MessageDigest, content: &[u8]) -> Vec<Mutation> {
    let of = of.map(entity_ref);
    let chunk = |(index, bytes): (usize, &[u8])| {
        let number = u32::try_from(index).unwrap_or(u32::MAX);
        Mutation::set(keys::raw_chunk(&digest.0, of, number), Bytes::copy_from_slice(bytes))
    };
    content.chunks(CHUNK_BYTES_MAX).enumerate().map(chunk).collect()
}

/// Returns the content of a packed value.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if chunks are missing or do not match their digest.
pub async fn unpack(snapshot: &dyn Snapshot, value: &[u8]) -> Result<Vec<u8>, SubmitError> {
    match value.split_first() {
        Some((&TAG_INLINE, content)) => Ok(content.to_vec()),
        Some((&TAG_DIGEST, digest)) => {
            let digest = <[u8; 32]>::try_from(digest)
                .map_err(|_| SubmitError::Damaged { place: "blob pointer".to_owned() })?;
            let content = read_archive(snapshot, MessageDigest(digest)).await?;
            content.ok_or_else(|| SubmitError::Damaged { place: "missing blob".to_owned() })
        }
        _ => Err(SubmitError::Damaged { place: "blob tag".to_owned() }),
    }
}

/// Returns the archived bytes for a digest, or `None` if there are none.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the chunks do not match the digest.
pub async fn read_archive(
    snapshot: &dyn Snapshot,
    digest: MessageDigest,
) -> Result<Option<Vec<u8>>, SubmitError> {
    let mut content = Vec::new();
    let mut query = Some(RangeQuery::forward(keys::raw_range(&digest.0), PAGE_ITEMS_MAX));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        query = current.after(&page);
        for (key, chunk) in &page.items {
            let number = keys::parse_raw_chunk(key);
            if number == Ok(0) && !content.is_empty() {
                // This is another copy of the same content, stored for a different entity.
                query = None;
                break;
            }
            content.extend_from_slice(chunk);
        }
    }
    if content.is_empty() && digest != MessageDigest::of(&[]) {
        return Ok(None);
    }
    if MessageDigest::of(&content) != digest {
        return Err(SubmitError::Damaged { place: "archived message".to_owned() });
    }
    Ok(Some(content))
}

/// Writes chunk rows in separate transactions, before the commit that refers to them. The rows are
/// content-addressed, so duplicates and orphans are harmless.
///
/// # Errors
/// Returns [`SubmitError`] if a commit fails.
pub async fn stage(store: &Arc<dyn Store>, rows: Vec<Mutation>) -> Result<(), SubmitError> {
    let mut request = CommitRequest::default();
    let mut bytes = 0;
    for row in rows {
        bytes += row.size_bytes();
        request.mutations.push(row);
        if bytes >= squeezed("stage-bytes", STAGE_BYTES_MAX, 128) {
            store.commit(std::mem::take(&mut request)).await?;
            bytes = 0;
        }
    }
    if !request.mutations.is_empty() {
        store.commit(request).await?;
    }
    Ok(())
}

/// Like [`pack`], but always stores the content by digest.
#[must_use]
pub(crate) fn pack_by_digest(of: &EntityId, content: &[u8]) -> (Bytes, Vec<Mutation>) {
    let digest = MessageDigest::of(content);
    let mut value = vec![TAG_DIGEST];
    value.extend_from_slice(&digest.0);
    (Bytes::from(value), chunk_rows(Some(of), digest, content))
}

/// Returns whether a row's value was created by [`pack`] and has its content inline. Only journal
/// and resource rows are packed.
#[must_use]
pub(crate) fn is_inline(key: &[u8], value: &[u8]) -> bool {
    use actors_store::keys::{Family, open};
    let packed = open(Family::Journal, key).is_ok() || open(Family::Resource, key).is_ok();
    packed && value.first() == Some(&TAG_INLINE)
}
