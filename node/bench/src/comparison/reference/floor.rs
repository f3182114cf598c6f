//! The minimum cost of a durable append: sequential 600-byte writes to a preallocated file, each
//! synced before the next.

use std::path::Path;
use std::sync::Arc;

use schema_env::{Disk, DiskFile, OpenMode};

use super::Work;
use crate::error::BenchError;

/// The size of one append in bytes, about what one observation adds to the log.
const APPEND_BYTES: u64 = 600;
/// The size of the file, in bytes. Appends wrap around at the end.
const FILE_BYTES: u64 = 64 * 1024 * 1024;

/// A workload of individually synced appends.
pub struct Floor {
    file: Arc<dyn DiskFile>,
    offset: u64,
}

impl Floor {
    /// Prepares the file.
    ///
    /// # Errors
    /// Returns [`BenchError::Outside`] if the file cannot be created.
    pub fn open(disk: &Arc<dyn Disk>, folder: &Path) -> Result<Self, BenchError> {
        let failed = |error: schema_env::DiskError| BenchError::outside("floor file", error);
        disk.create_dir(folder).map_err(failed)?;
        let file = disk.open(&folder.join("floor"), OpenMode::CreateNew).map_err(failed)?;
        file.allocate(FILE_BYTES).map_err(failed)?;
        file.sync_data().map_err(failed)?;
        Ok(Self { file, offset: 0 })
    }
}

impl Work for Floor {
    fn step(&mut self) -> Result<u32, String> {
        let bytes = [0x5a_u8; 600];
        if self.offset + APPEND_BYTES > FILE_BYTES {
            self.offset = 0;
        }
        let written = self.file.write_at(self.offset, &bytes);
        self.offset += APPEND_BYTES;
        let durable = written.and_then(|()| self.file.sync_data());
        durable.map(|()| 1).map_err(|error| error.to_string())
    }
}
