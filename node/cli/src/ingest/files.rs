//! Streams messages from files, folders and archives. Memory use depends on the largest message,
//! not on the size of the file.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flate2::read::MultiGzDecoder;
use schema_conversion::Format as Foreign;
use schema_hl7::batch::{BatchItem, split};
use schema_types::error_code::ErrorCode;
use schema_wearable::AppleHealthParts;

use super::documents::{Documents, Piece};
use super::envelope::Envelope;
use super::kind::{Format, HEAD_BYTES, Kind, detect_kind};
use super::utf16;
use crate::failure::Failure;

/// The number of bytes of HL7 text split at a time. A longer message is not cut.
const HL7_CHUNK_BYTES: usize = 2 * 1024 * 1024;
/// The maximum size of a message, resource or line, in bytes. It exceeds the node's limit, so that
/// the node reports oversized input.
const MESSAGE_BYTES_MAX: usize = 65 * 1024 * 1024;

/// Reads a file that is sent in one request. Fails for an oversized file, because the node might
/// accept a truncated copy.
fn read_whole(input: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut whole = Vec::new();
    input.take(u64::try_from(MESSAGE_BYTES_MAX + 1).unwrap_or(u64::MAX)).read_to_end(&mut whole)?;
    match whole.len() > MESSAGE_BYTES_MAX {
        true => Err(io::ErrorKind::FileTooLarge.into()),
        false => Ok(whole),
    }
}

/// A file of a folder or archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Source {
    /// The file's path, followed by the member name if it is in an archive.
    pub(crate) name: String,
    /// The path of the file, or of the archive that contains it.
    pub(crate) file: String,
    /// The folder and file format under which the file is counted in the summary.
    pub(crate) group: String,
}

/// Receives the items that are read. Returning `Err` means that the sink is closed and stops the
/// reader.
pub(crate) trait Sink {
    /// Starts a file of the given kind.
    fn file(&mut self, source: &Arc<Source>, kind: Kind) -> Result<(), Closed>;
    /// Receives an HL7 message of the current file.
    fn hl7(&mut self, source: &Arc<Source>, bytes: Vec<u8>) -> Result<(), Closed>;
    /// Receives a FHIR document of the current file, with its zero-based line number.
    fn fhir(&mut self, source: &Arc<Source>, line: u64, bytes: Vec<u8>) -> Result<(), Closed>;
    /// Receives the entire current file, in a format that the node converts to FHIR.
    fn whole(&mut self, source: &Arc<Source>, kind: Kind, bytes: Vec<u8>) -> Result<(), Closed>;
    /// Reports a file that cannot be read to its end.
    fn broken(&mut self, source: &Arc<Source>, reason: String) -> Result<(), Closed>;
    /// Reports content in the current file that is not a document. The remaining documents are
    /// still read.
    fn fault(&mut self, source: &Arc<Source>, line: u64, reason: &str) -> Result<(), Closed> {
        self.broken(source, format!("line {}: {reason}", line + 1))
    }
    /// Reports that the current file was read to its end, but is incomplete, for example according
    /// to the counts in its HL7 batch trailers.
    fn incomplete(&mut self, _source: &Arc<Source>, _reason: &str) {}
    /// Reports that the documents of the current file were in a JSON array.
    fn list(&mut self, _source: &Arc<Source>) {}
}

/// The error returned when the sink no longer accepts items.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Closed;

/// Lists all files under the paths recursively. The entries of each folder are sorted by name.
///
/// # Errors
/// Returns [`Failure::Usage`] if a path does not exist.
pub(crate) fn find(paths: &[PathBuf]) -> Result<Vec<PathBuf>, Failure> {
    let mut found = Vec::new();
    for path in paths {
        let missing =
            |error: io::Error| Failure::usage(format!("{}: {}", path.display(), error.kind()));
        let metadata = fs::metadata(path).map_err(missing)?;
        if metadata.is_dir() { walk(path, &mut found)? } else { found.push(path.clone()) }
    }
    Ok(found)
}

fn walk(folder: &Path, found: &mut Vec<PathBuf>) -> Result<(), Failure> {
    let failed =
        |error: io::Error| Failure::failed(format!("{}: {}", folder.display(), error.kind()));
    let mut entries = fs::read_dir(folder)
        .map_err(failed)?
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<io::Result<Vec<_>>>()
        .map_err(failed)?;
    entries.sort();
    for entry in entries {
        if entry.is_dir() { walk(&entry, found)? } else { found.push(entry) }
    }
    Ok(())
}

/// Reads one file into the sink.
///
/// # Errors
/// Returns [`Closed`] if the sink is closed.
pub(crate) fn read(path: &Path, format: Format, sink: &mut dyn Sink) -> Result<(), Closed> {
    read_as(path, &path.display().to_string(), format, sink)
}

/// Reads one file into the sink under a different name, such as that of the object it was copied
/// from.
///
/// # Errors
/// Returns [`Closed`] if the sink is closed.
pub(crate) fn read_as(
    path: &Path,
    name: &str,
    format: Format,
    sink: &mut dyn Sink,
) -> Result<(), Closed> {
    let (name, lower) = (name.to_owned(), name.to_ascii_lowercase());
    let folder = Path::new(&name).parent();
    let folder = folder.map(|folder| folder.display().to_string()).unwrap_or_default();
    let mut reader = Reader { format, file: name.clone(), folder, sink };
    let file = match File::open(path) {
        Ok(file) => BufReader::new(file),
        Err(error) => return reader.fail(&name, &error),
    };
    if lower.ends_with(".tar.gz") || lower.ends_with(".tgz") {
        reader.folder.clone_from(&name);
        reader.archive(&name, MultiGzDecoder::new(file))
    } else if lower.ends_with(".tar") {
        reader.folder.clone_from(&name);
        reader.archive(&name, file)
    } else if lower.ends_with(".gz") {
        reader.document(&name, &name[..name.len() - 3], &mut MultiGzDecoder::new(file))
    } else {
        reader.document(&name, &name, &mut { file })
    }
}

struct Reader<'a> {
    format: Format,
    file: String,
    folder: String,
    sink: &'a mut dyn Sink,
}

impl Reader<'_> {
    fn source(&self, name: &str, kind: &str) -> Arc<Source> {
        let group = format!("{} ({kind})", self.folder);
        Arc::new(Source { name: name.to_owned(), file: self.file.clone(), group })
    }

    fn fail(&mut self, name: &str, error: &io::Error) -> Result<(), Closed> {
        let source = self.source(name, "unreadable");
        self.sink.broken(&source, error.kind().to_string())
    }

    fn archive(&mut self, name: &str, reader: impl Read) -> Result<(), Closed> {
        let mut archive = tar::Archive::new(reader);
        // Ignore the zero blocks that end an archive. Otherwise only the first of several
        // concatenated archives would be read.
        archive.set_ignore_zeros(true);
        let entries = match archive.entries() {
            Ok(entries) => entries,
            Err(error) => return self.fail(name, &error),
        };
        for entry in entries {
            let mut entry = match entry {
                Ok(entry) => entry,
                // Stop reading the archive, because entries after a corrupt header cannot be
                // located.
                Err(error) => return self.fail(name, &error),
            };
            if !entry.header().entry_type().is_file() {
                continue;
            }
            let inner = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            let full = format!("{name}/{inner}");
            match inner.strip_suffix(".gz") {
                Some(plain) => self.document(&full, plain, &mut MultiGzDecoder::new(entry))?,
                None => self.document(&full, &inner, &mut entry)?,
            }
        }
        Ok(())
    }

    /// Reads one decompressed file. `plain` is its name without the compression suffix.
    fn document(&mut self, name: &str, plain: &str, input: &mut dyn Read) -> Result<(), Closed> {
        let mut head = Vec::new();
        let limit = u64::try_from(HEAD_BYTES).unwrap_or(u64::MAX);
        if let Err(error) = input.take(limit).read_to_end(&mut head) {
            return self.fail(name, &error);
        }
        if self.format != Format::Hl7 && utf16::is_json(&head) {
            let whole = read_whole(&mut head.chain(input));
            return match whole.and_then(|whole| utf16::utf16_to_utf8(&mut whole.as_slice())) {
                Ok(narrow) => self.document(name, plain, &mut narrow.as_slice()),
                Err(error) => self.fail(name, &error),
            };
        }
        let kind = detect_kind(plain, &head, self.format);
        let label = match kind {
            Kind::Hl7 => "hl7",
            Kind::Json | Kind::Lines | Kind::Xml => "fhir",
            Kind::Foreign(format) => format.as_str(),
            Kind::Skipped(_) => "other",
        };
        let source = self.source(name, label);
        self.sink.file(&source, kind)?;
        let mut input = head.chain(input);
        let read = match kind {
            Kind::Skipped(_) => Ok(Ok(())),
            Kind::Hl7 => self.hl7(&source, &mut input),
            Kind::Foreign(Foreign::AppleHealth) => Ok(self.export(&source, kind, &mut input)),
            Kind::Xml | Kind::Foreign(_) => {
                read_whole(&mut input).map(|whole| self.sink.whole(&source, kind, whole))
            }
            Kind::Json | Kind::Lines => self.documents(&source, &mut BufReader::new(input)),
        };
        match read {
            Ok(taken) => taken,
            Err(error) => self.sink.broken(&source, error.kind().to_string()),
        }
    }

    /// Sends an Apple Health export in parts, because it can contain years of data.
    fn export(
        &mut self,
        source: &Arc<Source>,
        kind: Kind,
        input: &mut dyn Read,
    ) -> Result<(), Closed> {
        for (number, part) in (0..).zip(AppleHealthParts::new(BufReader::new(input))) {
            match part {
                Ok(part) => self.sink.whole(source, kind, part)?,
                Err(refusal) => self.sink.fault(source, number, &refusal.to_string())?,
            }
        }
        Ok(())
    }

    fn documents(&mut self, source: &Arc<Source>, input: &mut dyn BufRead) -> ReadOutcome {
        let mut documents = Documents::new(input, MESSAGE_BYTES_MAX);
        loop {
            let pieces = documents.next()?;
            if pieces.is_empty() {
                if documents.has_list() {
                    self.sink.list(source);
                }
                return Ok(Ok(()));
            }
            for piece in pieces {
                let taken = match piece {
                    Piece::Document { line, bytes } => self.sink.fhir(source, line, bytes),
                    Piece::Fault { line, reason } => self.sink.fault(source, line, reason),
                };
                if let Err(closed) = taken {
                    return Ok(Err(closed));
                }
            }
        }
    }

    /// Cuts the stream into chunks at message boundaries and passes each chunk to the batch
    /// splitter.
    fn hl7(&mut self, source: &Arc<Source>, input: &mut dyn Read) -> ReadOutcome {
        let mut held: Vec<u8> = Vec::new();
        let mut wanted = HL7_CHUNK_BYTES;
        let mut envelope = Envelope::default();
        loop {
            let more = wanted.saturating_sub(held.len());
            let limit = u64::try_from(more).unwrap_or(u64::MAX);
            let read = input.take(limit).read_to_end(&mut held)?;
            let is_end = read < more;
            let cut = if is_end { Some(held.len()) } else { last_boundary(&held) };
            let Some(cut) = cut.or((held.len() >= MESSAGE_BYTES_MAX).then_some(held.len())) else {
                // The message is longer than the chunk, so continue reading to its end.
                wanted = held.len() + HL7_CHUNK_BYTES;
                continue;
            };
            let rest = held.split_off(cut);
            envelope.read(&held);
            if let Err(closed) = self.pieces(source, &held) {
                return Ok(Err(closed));
            }
            if is_end {
                if !envelope.is_complete() {
                    let reason = "the batch trailers (BTS, FTS) do not match the file's content";
                    self.sink.incomplete(source, &format!("{}: {reason}", ErrorCode::Hl7Batch));
                }
                return Ok(Ok(()));
            }
            (held, wanted) = (rest, HL7_CHUNK_BYTES);
        }
    }

    fn pieces(&mut self, source: &Arc<Source>, bytes: &[u8]) -> Result<(), Closed> {
        for item in split(bytes) {
            match item {
                BatchItem::Message { bytes, .. } | BatchItem::Refused { bytes, .. } => {
                    // Content that is not a valid message is also sent, so that the node
                    // quarantines it.
                    self.sink.hl7(source, bytes.into_exposed())?;
                }
                // Ignore warnings. Each is either about a heading between messages, or about a
                // problem that `Envelope` reports for the entire file.
                BatchItem::Warning(_) => {}
            }
        }
        Ok(())
    }
}

/// The outer result is the file's I/O result, and the inner result is the sink's.
type ReadOutcome = io::Result<Result<(), Closed>>;

/// Returns the offset of the last message in a chunk: its MLLP start block or, if unframed, its MSH
/// segment.
fn last_boundary(bytes: &[u8]) -> Option<usize> {
    let is_framed = bytes.contains(&schema_hl7::mllp::START_BLOCK);
    let found = if is_framed {
        bytes.iter().rposition(|byte| *byte == schema_hl7::mllp::START_BLOCK)
    } else {
        let starts = |window: &[u8]| matches!(window[0], b'\r' | b'\n') && &window[1..] == b"MSH";
        bytes.windows(4).rposition(starts).map(|at| at + 1)
    };
    found.filter(|at| *at > 0)
}

#[cfg(test)]
#[path = "files_test.rs"]
mod tests;
