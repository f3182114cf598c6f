//! Reads files from the import folder configured by the operator, starting at any offset.

use node_gateway::error::ApiError;
use schema_env::DiskFile;
use schema_types::error_code::ErrorCode;

/// Number of bytes read at a time.
const PIECE_BYTES: usize = 1024 * 1024;

/// Reads the next chunk of a file at `offset`. The result is empty at the end of the file.
///
/// # Errors
/// Fails on a disk error.
pub(super) fn read(file: &dyn DiskFile, offset: u64) -> Result<Vec<u8>, ApiError> {
    let mut piece = vec![0; PIECE_BYTES];
    let failed = |_| ApiError::new(ErrorCode::StoreStopped, "an import file cannot be read");
    let length = file.read_at(offset, &mut piece).map_err(failed)?;
    piece.truncate(length);
    Ok(piece)
}
