//! Anchors the audit logs outside the store (AUD-2) by periodically appending each shard's latest
//! signed Merkle tree head (log size and root hash) to a file. The file reveals a truncated or
//! rolled-back log, which the store alone cannot. A cluster also anchors heads in its Raft state.
//! On a standalone node, copy the file to another machine.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use actors_audit::SignedTreeHead;
use actors_runtime::Runtime;
use schema_env::{Disk, DiskError, DiskFile, OpenMode};

use crate::error::NodeError;

const ANCHOR_FILE: &str = "audit-anchors.log";

/// The path of the anchor file of a data directory.
#[must_use]
pub fn path(data: &Path) -> PathBuf {
    data.join(ANCHOR_FILE)
}

/// Returns every head in the anchor file that is signed by one of `public_keys`. Torn or corrupt
/// rows are skipped.
///
/// # Errors
/// Returns [`NodeError::Disk`] if the file cannot be read.
pub fn read(
    disk: &dyn Disk,
    data: &Path,
    public_keys: &[[u8; 32]],
) -> Result<Vec<SignedTreeHead>, NodeError> {
    let mut heads = rows(disk, data)?;
    heads.retain(|signed| is_signed(signed, public_keys));
    Ok(heads)
}

fn is_signed(signed: &SignedTreeHead, public_keys: &[[u8; 32]]) -> bool {
    public_keys.iter().any(|public| signed.verify(public).is_ok())
}

/// Returns the rows that decode as heads, oldest first, without verifying their signatures.
fn rows(disk: &dyn Disk, data: &Path) -> Result<Vec<SignedTreeHead>, NodeError> {
    let file = match disk.open(&path(data), OpenMode::Read) {
        Ok(file) => file,
        Err(DiskError::NotFound { .. }) => return Ok(Vec::new()),
        Err(error) => return Err(error.into()),
    };
    let mut heads = Vec::new();
    let mut row = [0; SignedTreeHead::ENCODED_UNBATCHED_BYTES];
    let mut offset = 0;
    while file.read_at(offset, &mut row)? == row.len() {
        heads.extend(SignedTreeHead::decode(&row));
        offset += row_bytes();
    }
    Ok(heads)
}

fn row_bytes() -> u64 {
    u64::try_from(SignedTreeHead::ENCODED_UNBATCHED_BYTES).unwrap_or(u64::MAX)
}

/// Appends heads to the anchor file.
pub struct AnchorWriter {
    file: Arc<dyn DiskFile>,
    state: Mutex<AnchorState>,
}

struct AnchorState {
    offset: u64,
    sizes: BTreeMap<u16, u64>,
}

impl AnchorWriter {
    /// Opens the anchor file for appending after its last complete row. Only heads signed by one of
    /// `public_keys` are treated as already anchored.
    ///
    /// # Errors
    /// Returns [`NodeError::Disk`] if the file cannot be read or opened.
    pub fn open(disk: &dyn Disk, data: &Path, public_keys: &[[u8; 32]]) -> Result<Self, NodeError> {
        let known = rows(disk, data)?;
        let file = disk.open(&path(data), OpenMode::CreateOrOpen)?;
        disk.sync_dir(data)?;
        let rows = file.length()? / row_bytes();
        let mut sizes = BTreeMap::new();
        for signed in known.iter().rev() {
            // Log sizes only grow and signature checks are slow, so verify only the last head of
            // each shard.
            if let Entry::Vacant(unknown) = sizes.entry(signed.head.shard.0)
                && is_signed(signed, public_keys)
            {
                unknown.insert(signed.head.size);
            }
        }
        let state = AnchorState { offset: rows * row_bytes(), sizes };
        Ok(Self { file, state: Mutex::new(state) })
    }

    /// Appends the latest durable head of each local shard whose log has grown since the last call,
    /// and returns the heads.
    ///
    /// # Errors
    /// [`NodeError`] when the store cannot be read or the file cannot be written.
    pub async fn write(&self, runtime: &Runtime) -> Result<Vec<SignedTreeHead>, NodeError> {
        let heads = runtime.anchor_heads().await?;
        self.append(&heads)?;
        Ok(heads)
    }

    /// Appends the heads whose size exceeds the last anchored size of their shard. A head is
    /// treated as anchored only once it is durable. A head is skipped if a later call has already
    /// anchored a larger head of the same shard.
    fn append(&self, heads: &[SignedTreeHead]) -> Result<(), NodeError> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let known = |shard: u16| state.sizes.get(&shard).copied().unwrap_or(0);
        let is_news = |signed: &&SignedTreeHead| signed.head.size > known(signed.head.shard.0);
        let news: Vec<&SignedTreeHead> = heads.iter().filter(is_news).collect();
        if news.is_empty() {
            return Ok(());
        }
        let mut offset = state.offset;
        for signed in &news {
            self.file.write_at(offset, &signed.encode())?;
            offset += row_bytes();
        }
        self.file.sync_data()?;
        state.offset = offset;
        state.sizes.extend(news.iter().map(|signed| (signed.head.shard.0, signed.head.size)));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use actors_audit::{HeadSigner, KeyId, TreeHead};
    use schema_env::DiskOperation;
    use schema_env::fake::{FakeDisk, Fault};
    use schema_types::ids::ShardId;
    use schema_types::time::Timestamp;

    use super::*;

    fn head(size: u64) -> SignedTreeHead {
        let at = Timestamp::from_unix_micros(0);
        let head = TreeHead { shard: ShardId(3), size, root: [7; 32], at, key_id: KeyId([0; 8]) };
        signer().sign(head)
    }

    fn signer() -> HeadSigner {
        HeadSigner::new(&[7; 32])
    }

    fn sizes(disk: &FakeDisk) -> Vec<u64> {
        let heads = read(disk, Path::new("/data"), &[signer().public()]).unwrap();
        heads.iter().map(|signed| signed.head.size).collect()
    }

    fn writer(disk: &FakeDisk) -> AnchorWriter {
        AnchorWriter::open(disk, Path::new("/data"), &[signer().public()]).unwrap()
    }

    fn disk() -> FakeDisk {
        let disk = FakeDisk::new(1);
        disk.create_dir(Path::new("/data")).unwrap();
        disk
    }

    #[test]
    fn stale_head_is_not_appended_after_a_longer_one_aud_2() {
        let disk = disk();
        let anchors = writer(&disk);
        for size in [5, 4, 5, 6] {
            anchors.append(&[head(size)]).unwrap();
        }
        assert_eq!(sizes(&disk), [5, 6]);
        writer(&disk).append(&[head(6)]).unwrap();
        assert_eq!(sizes(&disk), [5, 6], "known from the file");
    }

    #[test]
    fn head_is_anchored_only_once_durable_aud_2() {
        let disk = disk();
        let anchors = writer(&disk);
        disk.inject(DiskOperation::SyncData, 0, Fault::Io);
        assert!(anchors.append(&[head(5)]).is_err());
        disk.clear_faults();
        anchors.append(&[head(5)]).unwrap();
        let syncs = disk.syncs();
        anchors.append(&[head(5)]).unwrap();
        assert_eq!(disk.syncs(), syncs, "no news");
        disk.cut_power();
        disk.restart();
        assert_eq!(sizes(&disk), [5]);
    }

    /// A power failure may leave the start of a row followed by zeros.
    #[test]
    fn torn_row_is_not_an_anchor_aud_2() {
        let disk = disk();
        writer(&disk).append(&[head(5)]).unwrap();
        let mut torn = head(900).encode();
        torn[20..].fill(0);
        let file = disk.open(&path(Path::new("/data")), OpenMode::ReadWrite).unwrap();
        file.write_at(row_bytes(), &torn).unwrap();
        assert_eq!(sizes(&disk), [5]);
        writer(&disk).append(&[head(6)]).unwrap();
        assert_eq!(sizes(&disk), [5, 6], "a torn row does not count as anchored");
    }
}
