//! What an archive needs to know of a file that it stores.

use std::io::Read as _;

use flate2::read::DeflateDecoder;
use schema_drafts::Refusal;
use schema_types::error_code::ErrorCode;

use crate::attributes::Attributes;
use crate::file::DicomFile;
use crate::levels::{Level, attribute_level};
use crate::limits::INFLATED_DATA_SET_BYTES_MAX;
use crate::part::{check, check_is_of_patient, place};
use crate::rejection::RejectionNote;

/// An object, ready to be stored: it names itself, its series and its study.
#[derive(Debug, Clone)]
pub struct StoredFile {
    /// By what it is found, of all levels.
    pub attributes: Attributes,
    /// UID of the encoding of its data set.
    pub syntax: String,
    /// Where the data set begins in the file.
    pub data_set_at: u64,
    /// What is damaged, in words; empty: nothing.
    pub warning: String,
    /// What it rejects, if it is a rejection note.
    pub rejection: Option<RejectionNote>,
    /// What marks it as a phantom or test image, if anything.
    pub test_mark: Option<Refusal>,
}

impl StoredFile {
    /// Reads a file up to its pixels.
    ///
    /// # Errors
    /// When it is no DICOM, names no study, series or object, or is a directory of files, or cannot
    /// be inflated.
    pub fn read(bytes: &[u8]) -> Result<Self, Refusal> {
        let file = DicomFile::open_received(bytes)?;
        let mut attributes =
            Attributes::read(file.elements(), |tag| attribute_level(tag).is_some());
        check(&file, &mut attributes)?;
        check_inflates(&file, bytes)?;
        let rejection = RejectionNote::read(&file, &attributes)?;
        let test_mark = check_is_of_patient(&file).err();
        let cut = file.cut_in();
        let warning = cut.map(|tag| format!("the file ends within {}", place(tag)));
        let data_set_at = u64::try_from(file.data_set_at).unwrap_or(u64::MAX);
        let warning = warning.unwrap_or_default();
        Ok(Self { attributes, syntax: file.syntax, data_set_at, warning, rejection, test_mark })
    }

    /// The attributes of some levels.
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
