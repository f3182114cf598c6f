//! What a file, or a study that grows, amounts to.

use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use schema_drafts::{Draft, DraftName, LeftOut, Part, Reading, Refusal, link};
use schema_types::error_code::ErrorCode;

use crate::attributes::Attributes;
use crate::file::DicomFile;
use crate::levels::{Level, attribute_level};
use crate::person;
use crate::study::{SeriesContent, StudyContent, imaging_study};

/// Reads one file: an object of a series.
///
/// # Errors
/// When it is no DICOM, names no study, series or object, or is a directory of files.
pub fn read(bytes: &[u8], reading: &Reading<'_>) -> Result<Vec<Part>, Refusal> {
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
    if let Some(tag) = file.cut_in() {
        let reason = "the file ends within this element";
        part.left.push(LeftOut::new(ErrorCode::FileCut, place(tag), reason));
    }
    Ok(vec![part])
}

/// Sees to it that an object can be stored: it names itself, its series and its study. What is only
/// in the head of the file is added.
///
/// # Errors
/// What is missing, or that it is no object of a patient.
pub(crate) fn check(file: &DicomFile<'_>, attributes: &mut Attributes) -> Result<(), Refusal> {
    if file.sop_class == uids::MEDIA_STORAGE_DIRECTORY_STORAGE {
        let reason = "this is a directory of files: send the files";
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
            return Err(Refusal::new(ErrorCode::FileMissing, place(tag), "there is no UID"));
        }
        if !is_uid(uid) {
            return Err(Refusal::new(ErrorCode::FileValue, place(tag), "this is no UID"));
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

/// Rejects phantom, quality control and service images. Quality Control Image `BOTH` shows a
/// patient together with a phantom, and Content Qualification `RESEARCH` a real person.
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

/// The place of an attribute, as people of the field write it.
pub(crate) fn place(tag: Tag) -> String {
    use dicom_core::dictionary::{DataDictionary as _, DataDictionaryEntry as _};

    let entry = dicom_dictionary_std::StandardDataDictionary.by_tag(tag);
    entry.map_or_else(|| tag.to_string(), |entry| format!("{} {tag}", entry.alias()))
}

/// A study as far as it is known, with its patient. Their numbers are taken to be of `issuer` where
/// the data set names none.
#[must_use]
pub fn study_part(study: &StudyContent, reading: &Reading<'_>, issuer: &str) -> Part {
    let attributes = &study.attributes;
    let (system, number) = person::own_number(attributes, issuer);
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
