//! The key that signs the Merkle tree heads of the audit logs (AUD-2). It is generated once and
//! stored outside the store, so that write access to the store is not enough to forge signatures.
//! The public key is stored next to it.

use std::path::{Path, PathBuf};

use actors_audit::HeadSigner;
use schema_env::{Disk, OpenMode, Rng, read_file};

use crate::error::NodeError;

const SECRET_FILE: &str = "audit-signing.key";
const PUBLIC_FILE: &str = "audit-signing.pub";

/// Loads the signer of a data directory, generating a key if there is none.
///
/// # Errors
/// Returns [`NodeError::SigningKey`] if the file is not a valid key, or [`NodeError::Disk`] if it
/// cannot be read or written.
pub fn load_or_create(
    disk: &dyn Disk,
    rng: &dyn Rng,
    data: &Path,
) -> Result<HeadSigner, NodeError> {
    let path = data.join(SECRET_FILE);
    if let Some(secret) = read_key(disk, &path)? {
        return Ok(HeadSigner::new(&secret));
    }
    let mut secret = [0; 32];
    rng.fill(&mut secret);
    put(disk, data, &secret)?;
    disk.sync_dir(data)?;
    Ok(HeadSigner::new(&secret))
}

/// Returns the path of a data directory's public key.
pub(crate) fn public_path(data: &Path) -> PathBuf {
    data.join(PUBLIC_FILE)
}

/// Returns the secret key, if any, for a backup to wrap.
pub(crate) fn secret(disk: &dyn Disk, data: &Path) -> Result<Option<[u8; 32]>, NodeError> {
    read_key(disk, &data.join(SECRET_FILE))
}

/// Writes a secret key and its public key to a data directory.
pub(crate) fn put(disk: &dyn Disk, data: &Path, secret: &[u8; 32]) -> Result<(), NodeError> {
    write_key(disk, &public_path(data), &HeadSigner::new(secret).public())?;
    write_key(disk, &data.join(SECRET_FILE), secret)
}

/// Returns the public key of a data directory, or `None` if it has none.
///
/// # Errors
/// Fails in the same cases as [`load_or_create`].
pub fn public_key(disk: &dyn Disk, data: &Path) -> Result<Option<[u8; 32]>, NodeError> {
    read_key(disk, &public_path(data))
}

fn read_key(disk: &dyn Disk, path: &Path) -> Result<Option<[u8; 32]>, NodeError> {
    let Some(bytes) = read_file(disk, path)? else { return Ok(None) };
    bytes.try_into().map(Some).map_err(|_| NodeError::SigningKey)
}

fn write_key(disk: &dyn Disk, path: &Path, key: &[u8; 32]) -> Result<(), NodeError> {
    let file = disk.open(path, OpenMode::CreateOrOpen)?;
    file.truncate(0)?;
    file.write_at(0, key)?;
    file.sync_data()?;
    Ok(())
}
