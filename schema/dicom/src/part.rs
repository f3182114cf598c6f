//! Converts a file, or a study that is still being received, to FHIR resources.

use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use schema_conversion::{ConversionContext, Draft, DraftName, Part, Refusal, SkippedItem, link};
use schema_types::error_code::ErrorCode;

use crate::attributes::Attributes;
use crate::file::DicomFile;
use crate::levels::{Level, attribute_level};
use crate::person;
use crate::study::{SeriesContent, StudyContent, imaging_study};

/// Converts one file, which contains one instance of a series.
///
/// # Errors
/// Fails if the input is not DICOM, lacks a study, series or instance UID, or is a DICOMDIR.
pub fn read(bytes: &[u8], reading: &ConversionContext<'_>) -> Result<Vec<Part>, Refusal> {
    let file = DicomFile::open_received(bytes)?;
    let mut all = Attributes::read(file.elements(), |tag| attribute_level(tag).is_some());
    check(&file, &mut all)?;
    check_is_of_patient(&file)?;
    let of = |levels: &[Level]| {
        all.only(|tag| attribute_level(tag).is_some_and(|level| levels.contains(&level)))
    };
    let series = SeriesContent {
        attributes: of(&[Level::Series]),
        instances: vec![of(&[Level::Instance])],
        instance_count: 1,
    };
    let study =
        StudyContent { attributes: of(&[Level::Patient, Level::Study]), series: vec![series] };
    let mut part = study_part(&study, reading, "");
    if let Some(tag) = file.truncated_in() {
        let reason = "the file is truncated inside this element";
        part.left.push(SkippedItem::new(ErrorCode::FileCut, place(tag), reason));
    }
    Ok(vec![part])
}

/// Checks that an object has the instance, series and study UIDs required to store it. UIDs that
/// appear only in the file meta information are copied to `attributes`.
///
/// # Errors
/// Fails if a UID is missing or invalid, or if the file is not a patient's object.
pub(crate) fn check(file: &DicomFile<'_>, attributes: &mut Attributes) -> Result<(), Refusal> {
    if file.sop_class == uids::MEDIA_STORAGE_DIRECTORY_STORAGE {
        let reason = "the file is a DICOMDIR: send the files that it lists";
        return Err(Refusal::new(ErrorCode::FileKind, "", reason));
    }
    check_header_is_read(file)?;
    let of_head =
        [(tags::SOP_CLASS_UID, &file.sop_class), (tags::SOP_INSTANCE_UID, &file.sop_instance)];
    for (tag, uid) in of_head {
        if attributes.first(tag).is_empty() && !uid.is_empty() {
            attributes.set(tag, uid.clone());
        }
    }
    let needed = [
        tags::SOP_CLASS_UID,
        tags::SOP_INSTANCE_UID,
        tags::STUDY_INSTANCE_UID,
        tags::SERIES_INSTANCE_UID,
    ];
    for tag in needed {
        let uid = attributes.first(tag);
        if uid.is_empty() {
            return Err(Refusal::new(ErrorCode::FileMissing, place(tag), "the UID is missing"));
        }
        if !is_uid(uid) {
            return Err(Refusal::new(
                ErrorCode::FileValue,
                place(tag),
                "the value is not a valid UID",
            ));
        }
    }
    Ok(())
}

pub(crate) fn is_uid(text: &str) -> bool {
    (1..=64).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
}

/// Rejects a deflated data set whose indexed attributes cannot all be read.
fn check_header_is_read(file: &DicomFile<'_>) -> Result<(), Refusal> {
    if file.is_complete() || file.elements().any(|one| one.tag >= tags::CONTENT_SEQUENCE) {
        return Ok(());
    }
    let reason = "the deflated data set is corrupt, or its header is too large to inflate: send it \
                  in another transfer syntax";
    Err(Refusal::new(ErrorCode::FileUnreadable, "", reason))
}

/// Rejects phantom, quality control and service images. Quality Control Image `BOTH` (a patient
/// together with a phantom) and Content Qualification `RESEARCH` (a real person) are accepted.
pub(crate) fn check_is_of_patient(file: &DicomFile<'_>) -> Result<(), Refusal> {
    const MARKS: [(Tag, &str); 3] = [
        (tags::QUALITY_CONTROL_SUBJECT, "YES"),
        (tags::CONTENT_QUALIFICATION, "SERVICE"),
        (tags::QUALITY_CONTROL_IMAGE, "YES"),
    ];
    let mark = file.elements().find_map(|one| {
        let mark = MARKS.iter().find(|(tag, _)| *tag == one.tag)?;
        crate::file::uid(one.value).eq_ignore_ascii_case(mark.1).then_some(mark)
    });
    let Some((tag, value)) = mark else { return Ok(()) };
    let reason = format!("the value {value} marks a phantom or test image, not a patient's");
    Err(Refusal::new(ErrorCode::FileNotProduction, place(*tag), reason))
}

/// Formats an attribute as its keyword and tag, for error messages.
pub(crate) fn place(tag: Tag) -> String {
    use dicom_core::dictionary::{DataDictionary as _, DataDictionaryEntry as _};

    let entry = dicom_dictionary_std::StandardDataDictionary.by_tag(tag);
    entry.map_or_else(|| tag.to_string(), |entry| format!("{} {tag}", entry.alias()))
}

/// Converts the part of a study received so far, together with its patient. `issuer` is the default
/// for a Patient ID without an issuer.
#[must_use]
pub fn study_part(study: &StudyContent, reading: &ConversionContext<'_>, issuer: &str) -> Part {
    let attributes = &study.attributes;
    let (system, number) = person::issuer_and_patient_id(attributes, issuer);
    let patient = DraftName::Sender(format!("{system}|{number}"));
    let subject = link("Patient", &patient);
    let uid = attributes.first(tags::STUDY_INSTANCE_UID).trim();
    let resource = person::patient(attributes, reading, issuer);
    let imaging = imaging_study(study, reading, &subject);
    Part {
        place: format!("study {uid}"),
        drafts: vec![
            Draft::new(patient, place(tags::PATIENT_ID), resource),
            Draft::new(DraftName::World(uid.to_owned()), place(tags::STUDY_INSTANCE_UID), imaging),
        ],
        ..Part::default()
    }
}

#[cfg(test)]
#[path = "part_test.rs"]
mod tests;
