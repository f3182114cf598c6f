//! Detects that a file in a watched folder is still being written, even though it is not changing.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use schema_conversion::Format as Foreign;
use schema_hl7::mllp::END_BLOCK;

use super::kind::{Format, HEAD_BYTES, Kind, detect_kind};

/// The permission bit that a link in `/proc/PID/fd` has if the file is open for writing.
const OWNER_WRITES: u32 = 0o200;

/// Returns the device and inode numbers of a file.
pub(super) fn identity(metadata: &Metadata) -> (u64, u64) {
    (metadata.dev(), metadata.ino())
}

/// Returns the identities of the files with these names that a process has open for writing. Only
/// local processes visible to this user in `/proc` are detected. Without `/proc`, the result is
/// empty.
pub(super) fn open_for_writing(names: &BTreeSet<&OsStr>) -> BTreeSet<(u64, u64)> {
    if names.is_empty() {
        return BTreeSet::new();
    }
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let links = entries(Path::new("/proc")).flat_map(|process| entries(&process.path().join("fd")));
    let written = links.filter_map(|link| {
        // Compare the name first, because the file system of an unrelated file may be unresponsive.
        let target = fs::read_link(link.path()).ok()?;
        if !names.contains(target.file_name()?) || link.metadata().ok()?.mode() & OWNER_WRITES == 0
        {
            return None;
        }
        Some(identity(&fs::metadata(link.path()).ok()?))
    });
    written.collect()
}

/// Whether a file is empty, or is HL7 v2 or a table whose last line has no terminator. Unlike
/// truncated JSON or XML, such a file could be accepted with a truncated value.
pub(super) fn is_unterminated(path: &Path, format: Format) -> io::Result<bool> {
    let (mut file, mut head, mut last) = (File::open(path)?, Vec::new(), [0]);
    (&file).take(u64::try_from(HEAD_BYTES).unwrap_or(u64::MAX)).read_to_end(&mut head)?;
    let kind = detect_kind(&path.to_string_lossy(), &head, format);
    if head.is_empty() || !matches!(kind, Kind::Hl7 | Kind::Foreign(Foreign::Table)) {
        return Ok(head.is_empty());
    }
    file.seek(SeekFrom::End(-1))?;
    file.read_exact(&mut last)?;
    Ok(!matches!(last, [b'\r' | b'\n' | END_BLOCK]))
}
