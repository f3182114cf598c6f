//! Locates the data set in a DICOM file (PS3.10). Tolerates files that lack the preamble or the
//! file meta information, or whose transfer syntax is missing or wrong.

use std::borrow::Cow;
use std::io::Read as _;

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use flate2::read::DeflateDecoder;
use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

use crate::elements::{Elements, Encoding};
use crate::limits::{INFLATED_BYTES_MAX, INFLATED_BYTES_MIN, INFLATION_RATIO_MAX};

/// Transfer syntax UIDs.
pub mod syntaxes {
    /// Implicit VR Little Endian, which every implementation supports.
    pub const IMPLICIT_LITTLE: &str = "1.2.840.10008.1.2";
    /// Explicit VR Little Endian.
    pub const EXPLICIT_LITTLE: &str = "1.2.840.10008.1.2.1";
    /// Deflated Explicit VR Little Endian.
    pub const DEFLATED: &str = "1.2.840.10008.1.2.1.99";
    /// Explicit VR Big Endian.
    pub const EXPLICIT_BIG: &str = "1.2.840.10008.1.2.2";
}

const PREAMBLE_BYTES: usize = 128;
const MARK: &[u8] = b"DICM";
const HEAD_GROUP: u16 = 0x0002;
/// The groups that a data set can start with.
const FIRST_GROUPS: [u16; 6] = [0x0004, 0x0008, 0x0009, 0x0010, 0x0018, 0x0020];

/// An opened DICOM file.
#[derive(Clone)]
pub struct DicomFile<'a> {
    /// The transfer syntax UID, as declared or otherwise as detected.
    pub syntax: String,
    /// The encoding of the data set.
    pub encoding: Encoding,
    /// The SOP class UID in the file meta information; may be empty.
    pub sop_class: String,
    /// The SOP instance UID in the file meta information; may be empty.
    pub sop_instance: String,
    /// The offset of the data set in the file.
    pub data_set_at: usize,
    /// Whether the file has file meta information.
    pub has_head: bool,
    data_set: Cow<'a, [u8]>,
    /// Whether `data_set` is complete. False if inflation stopped at a limit or an error.
    is_complete: bool,
}

impl std::fmt::Debug for DicomFile<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { syntax, data_set, .. } = self;
        write!(formatter, "DicomFile {{ {syntax}, {} bytes }}", data_set.len())
    }
}

impl<'a> DicomFile<'a> {
    /// Parses the file meta information and locates the data set.
    ///
    /// # Errors
    /// Fails with `MED-FILE-002` if the input is not DICOM.
    pub fn open(bytes: &'a [u8]) -> Result<Self, Refusal> {
        Self::open_within(bytes, INFLATED_BYTES_MAX)
    }

    /// Like [`DicomFile::open`], but for a file that is being received. A deflated data set is
    /// inflated only up to a limit proportional to its size.
    ///
    /// # Errors
    /// Fails in the same cases as [`DicomFile::open`].
    pub fn open_received(bytes: &'a [u8]) -> Result<Self, Refusal> {
        Self::open_within(bytes, received_limit(bytes))
    }

    fn open_within(bytes: &'a [u8], inflated_max: u64) -> Result<Self, Refusal> {
        let unreadable =
            || Refusal::new(ErrorCode::FileUnreadable, "", "the input is not a DICOM file");
        let begins_at = |at: usize| bytes.get(at..).is_some_and(|rest| rest.starts_with(MARK));
        let start = if begins_at(PREAMBLE_BYTES) {
            PREAMBLE_BYTES + MARK.len()
        } else if begins_at(0) {
            MARK.len()
        } else {
            0
        };
        let after = bytes.get(start..).unwrap_or_default();
        let mut head = Elements::new(after, Encoding::EXPLICIT);
        let (mut syntax, mut sop_class, mut sop_instance) = Default::default();
        let mut rest = head.rest();
        while let Some(element) = head.next().filter(|one| one.tag.0 == HEAD_GROUP && !one.is_cut) {
            rest = head.rest();
            let text = uid(element.value);
            match element.tag {
                tags::TRANSFER_SYNTAX_UID => syntax = text,
                tags::MEDIA_STORAGE_SOP_CLASS_UID => sop_class = text,
                tags::MEDIA_STORAGE_SOP_INSTANCE_UID => sop_instance = text,
                _ => {}
            }
        }
        let data_set_at = bytes.len() - rest.len();
        let has_head = data_set_at > start;
        let (syntax, encoding) = encoding(rest, syntax);
        let (data_set, is_complete) = inflate(rest, &syntax, inflated_max);
        let first = Elements::new(&data_set, encoding).next();
        let is_readable = first.is_some_and(|one| FIRST_GROUPS.contains(&one.tag.0) || has_head);
        if !is_readable && (start == 0 || data_set.is_empty()) {
            return Err(unreadable());
        }
        Ok(Self {
            syntax,
            encoding,
            sop_class,
            sop_instance,
            data_set_at,
            has_head,
            data_set,
            is_complete,
        })
    }

    /// Wraps a data set that was received over an association.
    #[must_use]
    pub fn of_data_set(bytes: &'a [u8], syntax: &str) -> Self {
        let (syntax, encoding) = encoding(bytes, syntax.to_owned());
        let (sop_class, sop_instance) = Default::default();
        let (data_set, is_complete) = inflate(bytes, &syntax, received_limit(bytes));
        let (data_set_at, has_head) = (0, false);
        Self {
            syntax,
            encoding,
            sop_class,
            sop_instance,
            data_set_at,
            has_head,
            data_set,
            is_complete,
        }
    }

    /// Whether [`DicomFile::elements`] covers the whole data set. False for a deflated one that is
    /// corrupt or larger than the inflation limit.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        self.is_complete
    }

    pub(crate) const fn is_inflated(&self) -> bool {
        matches!(self.data_set, Cow::Owned(_))
    }

    /// Returns the elements of the data set. Only the beginning of a deflated data set is inflated.
    #[must_use]
    pub fn elements(&self) -> Elements<'_> {
        Elements::new(&self.data_set, self.encoding)
    }

    /// Returns the tag of the element in which the data set is truncated, if any.
    #[must_use]
    pub fn truncated_in(&self) -> Option<Tag> {
        let last = self.elements().last().filter(|last| last.is_cut && self.is_complete);
        last.map(|last| last.tag)
    }
}

fn received_limit(bytes: &[u8]) -> u64 {
    let justified = (bytes.len() as u64).saturating_mul(INFLATION_RATIO_MAX);
    justified.clamp(INFLATED_BYTES_MIN, INFLATED_BYTES_MAX)
}

/// Returns the data set, inflated if necessary, and whether it is complete.
fn inflate<'a>(bytes: &'a [u8], syntax: &str, bytes_max: u64) -> (Cow<'a, [u8]>, bool) {
    if syntax != syntaxes::DEFLATED || looks_uncompressed(bytes) {
        return (Cow::Borrowed(bytes), true);
    }
    let mut inflated = Vec::new();
    let read = DeflateDecoder::new(bytes).take(bytes_max).read_to_end(&mut inflated);
    let is_complete = read.is_ok_and(|read| (read as u64) < bytes_max);
    (Cow::Owned(inflated), is_complete)
}

/// Decodes a UID value and removes its padding.
pub(crate) fn uid(value: &[u8]) -> String {
    String::from_utf8_lossy(value).trim_matches(['\0', ' ']).to_owned()
}

/// Returns whether the bytes start with an explicit VR element of a group in `FIRST_GROUPS`, in
/// either byte order.
fn looks_uncompressed(data_set: &[u8]) -> bool {
    let Some(&[first, second]) = data_set.first_chunk::<2>() else { return false };
    let groups = [u16::from_le_bytes([first, second]), u16::from_be_bytes([first, second])];
    let states_vr = data_set.get(4..6).is_some_and(|vr| vr.iter().all(u8::is_ascii_uppercase));
    groups.iter().any(|group| FIRST_GROUPS.contains(group)) && states_vr
}

/// Determines the encoding from the transfer syntax UID. If the UID is missing or contradicts the
/// bytes, the encoding is detected from the bytes.
fn encoding(data_set: &[u8], stated: String) -> (String, Encoding) {
    let states_vr = data_set.get(4..6).is_some_and(|vr| vr.iter().all(u8::is_ascii_uppercase));
    // Group numbers are small, so a leading zero byte indicates big endian.
    let looks_big =
        data_set.first_chunk::<2>().is_some_and(|[first, second]| *first == 0 && *second > 0);
    let looks = Encoding { is_explicit: states_vr, is_big_endian: looks_big };
    let of_looks = match (states_vr, looks_big) {
        (true, true) => syntaxes::EXPLICIT_BIG,
        (true, false) => syntaxes::EXPLICIT_LITTLE,
        (false, _) => syntaxes::IMPLICIT_LITTLE,
    };
    match stated.as_str() {
        "" => (of_looks.to_owned(), looks),
        syntaxes::IMPLICIT_LITTLE | syntaxes::EXPLICIT_LITTLE | syntaxes::EXPLICIT_BIG
            if data_set.len() >= 8 && stated != of_looks =>
        {
            (of_looks.to_owned(), looks)
        }
        syntaxes::DEFLATED => (stated, Encoding::EXPLICIT),
        syntaxes::IMPLICIT_LITTLE => (stated, Encoding::IMPLICIT),
        // All other transfer syntaxes, including private ones, are explicit VR little endian (PS3.5
        // A.4).
        _ => (stated, looks),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STUDY: &[u8] = b"\x08\0\x60\0CS\x02\0CT\x20\0\x0D\0UI\x04\x001.2\0";

    fn head(syntax: &str) -> Vec<u8> {
        let mut bytes = vec![0; PREAMBLE_BYTES];
        bytes.extend_from_slice(b"DICM\x02\0\x10\0UI");
        bytes.extend_from_slice(&u16::try_from(syntax.len()).unwrap().to_le_bytes());
        bytes.extend_from_slice(syntax.as_bytes());
        bytes
    }

    #[test]
    fn the_data_set_is_found_whatever_the_meta_information() {
        let explicit = [&head(syntaxes::EXPLICIT_LITTLE)[..], STUDY].concat();
        let wrong = [&head(syntaxes::IMPLICIT_LITTLE)[..], STUDY].concat();
        let no_preamble = explicit[PREAMBLE_BYTES..].to_vec();
        for bytes in [&explicit, &wrong, &no_preamble, &STUDY.to_vec()] {
            let file = DicomFile::open(bytes).unwrap();
            assert_eq!(file.syntax, syntaxes::EXPLICIT_LITTLE);
            assert_eq!(file.elements().count(), 2);
            assert_eq!(&bytes[file.data_set_at..], STUDY);
            assert_eq!(file.truncated_in(), None);
        }
        let cut = DicomFile::open(&explicit[..explicit.len() - 1]).unwrap();
        assert_eq!(cut.truncated_in(), Some(tags::STUDY_INSTANCE_UID));
    }

    #[test]
    fn a_deflated_data_set_is_read() {
        use std::io::Write as _;
        let mut packer =
            flate2::write::DeflateEncoder::new(Vec::new(), flate2::Compression::fast());
        packer.write_all(STUDY).unwrap();
        let bytes = [head(syntaxes::DEFLATED), packer.finish().unwrap()].concat();
        assert_eq!(DicomFile::open(&bytes).unwrap().elements().count(), 2);
    }

    #[test]
    fn input_that_is_not_dicom_is_rejected() {
        for bytes in
            [&b""[..], b"MSH|^~\\&|", b"%PDF-1.7 and so on", &[0; 300], b"\xFF\xD8\xFF\xE0"]
        {
            assert_eq!(DicomFile::open(bytes).unwrap_err().code, ErrorCode::FileUnreadable);
        }
    }
}
