//! The incarnation counter of a client, which counts its process starts. It is a small file that is
//! made durable before its number is used, so that no two processes get the same incarnation
//! (OWN-1).

use std::path::{Path, PathBuf};

use schema_env::{Disk, DiskError, read_file, replace_file};

const FILE: &str = "incarnation";
/// The size of the counter in the file, where it is followed by its checksum.
const NUMBER_BYTES: usize = 8;
const FILE_BYTES: usize = NUMBER_BYTES + 4;

/// An error from allocating an incarnation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IncarnationError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The counter does not match its checksum. Manually supply a number higher than any used
    /// before, or give the client a different name.
    #[error("the counter in {path} is corrupt", path = path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
    },
}

/// Durably increments the counter in `directory` and returns the new incarnation, starting at 1.
/// The caller must hold the directory's lock or otherwise have exclusive access.
///
/// # Errors
/// Returns [`IncarnationError`] on failure, in which case no incarnation is issued.
pub fn next_incarnation(disk: &dyn Disk, directory: &Path) -> Result<u64, IncarnationError> {
    disk.create_dir(directory)?;
    let next = read(disk, &directory.join(FILE))?.saturating_add(1);
    let number = next.to_le_bytes();
    let bytes = [&number[..], &crc32c::crc32c(&number).to_le_bytes()].concat();
    replace_file(disk, directory, FILE, &bytes)?;
    Ok(next)
}

fn read(disk: &dyn Disk, path: &Path) -> Result<u64, IncarnationError> {
    let Some(bytes) = read_file(disk, path)? else { return Ok(0) };
    let number = bytes.first_chunk::<NUMBER_BYTES>();
    let checksum = bytes.last_chunk::<4>();
    match (number, checksum) {
        (Some(number), Some(checksum))
            if bytes.len() == FILE_BYTES && crc32c::crc32c(number).to_le_bytes() == *checksum =>
        {
            Ok(u64::from_le_bytes(*number))
        }
        (_, _) => Err(IncarnationError::Damaged { path: path.to_path_buf() }),
    }
}

#[cfg(test)]
mod tests {
    use schema_env::fake::FakeDisk;

    use super::*;

    #[test]
    fn incarnations_increase_across_power_failures_own_1() {
        for seed in 0..20 {
            let disk = FakeDisk::new(seed);
            let directory = Path::new("/client");
            let mut last = 0;
            for cut in 0..60 {
                disk.cut_power_after(cut % 9);
                if let Ok(next) = next_incarnation(&disk, directory) {
                    assert!(next > last, "{next} after {last}");
                    last = next;
                }
                disk.restart();
            }
            assert!(last > 5, "{last}");
        }
    }

    #[test]
    fn a_corrupt_counter_is_reported() {
        let disk = FakeDisk::new(1);
        let directory = Path::new("/client");
        assert_eq!(next_incarnation(&disk, directory), Ok(1));
        assert_eq!(next_incarnation(&disk, directory), Ok(2));
        disk.flip_bit(&directory.join(FILE), 3, 1);
        let found = next_incarnation(&disk, directory);
        assert!(matches!(found, Err(IncarnationError::Damaged { .. })), "{found:?}");
    }
}
