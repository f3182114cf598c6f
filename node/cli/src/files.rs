//! Atomic file writes: a partially written file never appears under its final name.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// The mode of a file that only its owner can read.
pub(crate) const PRIVATE: u32 = 0o600;
/// The mode of a world-readable file.
pub(crate) const PUBLIC: u32 = 0o644;

/// Writes a file atomically, replacing any existing file.
///
/// # Errors
/// Fails if the file cannot be written. Any existing file is then unchanged.
pub(crate) fn replace(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let fresh = temporary_path(path);
    let written = write(&fresh, bytes, mode).and_then(|()| fs::rename(&fresh, path));
    remove_on_error(written, &fresh)
}

/// Creates a new file.
///
/// # Errors
/// Returns [`io::ErrorKind::AlreadyExists`] if the file exists, or the error from writing it.
pub(crate) fn create(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    if path.exists() {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    // If two processes create the same file concurrently, this is not detected. Hard links could
    // detect it, but many network drives do not support them.
    replace(path, bytes, mode)
}

/// Returns the temporary path to which a file is written before it is renamed.
fn temporary_path(path: &Path) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.new", std::process::id()));
    path.with_file_name(name)
}

fn write(path: &Path, bytes: &[u8], mode: u32) -> io::Result<()> {
    let mut options = fs::OpenOptions::new();
    let mut file = options.write(true).create(true).truncate(true).mode(mode).open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

fn remove_on_error(written: io::Result<()>, fresh: &Path) -> io::Result<()> {
    if written.is_err() {
        // Ignore a failure to remove the file: the write error is more informative.
        drop(fs::remove_file(fresh));
    }
    written
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn files_are_written_atomically_with_the_requested_mode() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        replace(&path, b"one", PRIVATE).unwrap();
        replace(&path, b"two", PRIVATE).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"two");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, PRIVATE);
        let again = create(&path, b"three", PUBLIC).unwrap_err();
        assert_eq!(again.kind(), io::ErrorKind::AlreadyExists);
        create(&folder.path().join("other"), b"four", PUBLIC).unwrap();
        assert!(replace(&folder.path().join("no/where"), b"", PUBLIC).is_err());
        let names = fs::read_dir(folder.path()).unwrap().count();
        assert_eq!(names, 2, "no other file remains");
    }
}
