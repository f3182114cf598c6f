//! The metadata that an archive needs to store a file.

use std::io::Read as _;

use flate2::read::DeflateDecoder;
use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

use crate::attributes::Attributes;
use crate::file::DicomFile;
use crate::levels::{Level, attribute_level};
use crate::limits::INFLATED_DATA_SET_BYTES_MAX;
use crate::part::{check, check_is_of_patient, place};
use crate::rejection::RejectionNote;

/// An object that is ready to be stored. It has instance, series and study UIDs.
#[derive(Debug, Clone)]
pub struct StoredFile {
    /// The indexed attributes of all levels.
    pub attributes: Attributes,
    /// The transfer syntax UID of the data set.
    pub syntax: String,
    /// The offset of the data set in the file.
    pub data_set_at: u64,
    /// A description of any corruption; empty if there is none.
    pub warning: String,
    /// The rejected instances, if the object is a rejection note.
    pub rejection: Option<RejectionNote>,
    /// The error that identifies the object as a phantom or test image, if it is one.
    pub test_mark: Option<Refusal>,
}

impl StoredFile {
    /// Reads a file up to its pixel data.
    ///
    /// # Errors
    /// Fails if the input is not DICOM, lacks a study, series or instance UID, is a DICOMDIR, or
    /// cannot be inflated.
    pub fn read(bytes: &[u8]) -> Result<Self, Refusal> {
        let file = DicomFile::open_received(bytes)?;
        let mut attributes =
            Attributes::read(file.elements(), |tag| attribute_level(tag).is_some());
        check(&file, &mut attributes)?;
        check_inflates(&file, bytes)?;
        let rejection = RejectionNote::read(&file, &attributes)?;
        let test_mark = check_is_of_patient(&file).err();
        let cut = file.truncated_in();
        let warning = cut.map(|tag| format!("the file ends within {}", place(tag)));
        let data_set_at = u64::try_from(file.data_set_at).unwrap_or(u64::MAX);
        let warning = warning.unwrap_or_default();
        Ok(Self { attributes, syntax: file.syntax, data_set_at, warning, rejection, test_mark })
    }

    /// Returns the attributes of the given levels.
    #[must_use]
    pub fn of(&self, levels: &[Level]) -> Attributes {
        let is_of = |tag| attribute_level(tag).is_some_and(|level| levels.contains(&level));
        self.attributes.only(is_of)
    }
}

/// Inflates the rest of a deflated data set without keeping it, to detect corruption.
fn check_inflates(file: &DicomFile<'_>, bytes: &[u8]) -> Result<(), Refusal> {
    if file.is_complete() {
        return Ok(());
    }
    let deflated = bytes.get(file.data_set_at..).unwrap_or_default();
    let mut decoder = DeflateDecoder::new(deflated).take(INFLATED_DATA_SET_BYTES_MAX + 1);
    match std::io::copy(&mut decoder, &mut std::io::sink()) {
        Ok(0..=INFLATED_DATA_SET_BYTES_MAX) => Ok(()),
        Ok(_) => {
            let reason =
                format!("the data set inflates to over {INFLATED_DATA_SET_BYTES_MAX} bytes");
            Err(Refusal::new(ErrorCode::FileTooLarge, "", reason))
        }
        Err(_) => Err(Refusal::new(ErrorCode::FileCut, "", "the deflated data set is corrupt")),
    }
}
