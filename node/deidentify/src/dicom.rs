//! De-identification of DICOM files. The attribute table is in `profile`. This module traverses a
//! file, rejects images that may identify the patient and writes a new file meta header.
//!
//! Pixel data is never inspected. It is either copied byte for byte or the file is rejected.

mod pixels;
mod profile;
mod values;

use dicom_core::value::{C, DataSetSequence, PrimitiveValue, Value};
use dicom_core::{DataElement, Length, Tag, VR};
use dicom_dictionary_std::tags;
use dicom_object::{FileMetaTable, FileMetaTableBuilder, InMemDicomObject, OpenFileOptions};
use dicom_parser::dataset::{DataSetReader, DataToken};
use dicom_transfer_syntax_registry::{TransferSyntaxIndex, TransferSyntaxRegistry};
use profile::{Action, action};
use values::{Codes, IdentifyingTerms};

use crate::dates::Dates;
use crate::{DEPTH_MAX, Export, Mode};

/// The length of the preamble, which precedes the file meta header and may contain anything.
const PREAMBLE_BYTES: usize = 128;
/// The UID prefix of storage SOP classes. Directories and messages have other UIDs.
const STORAGE_CLASS_PREFIX: &str = "1.2.840.10008.5.1.4.1.1.";
/// The prefix of UIDs defined by the standard, which identify classes and not instances.
const STANDARD_UID_PREFIX: &str = "1.2.840.10008.";

type Element = dicom_object::mem::InMemElement;

/// How to handle images that may contain burned-in identifying text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BurnedIn {
    /// Reject them.
    Refused,
    /// Accept them: they have been reviewed manually and identify no one.
    Checked,
}

/// The reason why a file is not exported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// The file is not a readable DICOM file (PS3.10), or lacks a storage SOP class or instance
    /// UID.
    Unreadable,
    /// Its pixel or audio data may identify the patient.
    MayShowPatient,
}

/// A de-identified file.
#[derive(Debug)]
pub struct Image {
    /// The file's UID in this export. It is safe to use as a file name.
    pub uid: String,
    /// The contents of the file.
    pub bytes: Vec<u8>,
}

/// The date rules and identifying terms for the patient whom a file is about.
struct Person {
    dates: Dates,
    own: IdentifyingTerms,
}

impl Export {
    /// De-identifies a DICOM file. Needs about three times the file's size in memory.
    ///
    /// # Errors
    /// Returns [`Refusal`] if the file is unreadable or may identify the patient. The error never
    /// quotes the file.
    pub fn dicom(&mut self, file: &[u8], burned_in: BurnedIn) -> Result<Image, Refusal> {
        check_limits(file).ok_or(Refusal::Unreadable)?;
        let file = OpenFileOptions::new().from_reader(file).map_err(|_| Refusal::Unreadable)?;
        let syntax = file.meta().transfer_syntax().to_owned();
        let object = file.into_inner();
        let kind = text(&object, tags::SOP_CLASS_UID).unwrap_or_default();
        if !kind.starts_with(STORAGE_CLASS_PREFIX)
            || text(&object, tags::SOP_INSTANCE_UID).is_none()
        {
            return Err(Refusal::Unreadable);
        }
        if burned_in == BurnedIn::Refused && pixels::may_show_patient(&object, &kind) {
            return Err(Refusal::MayShowPatient);
        }
        let patient = text(&object, tags::PATIENT_ID).filter(|id| !id.is_empty());
        let patient = patient.or_else(|| text(&object, tags::STUDY_INSTANCE_UID));
        let patient = patient.unwrap_or_default();
        let shift_days = self.shift(format!("Patient/{patient}"));
        let dates = Dates { mode: self.mode, today: self.today, shift_days };
        let person = Person { dates, own: IdentifyingTerms::of(&object) };
        let mut kept = self.items(object, &person, 0);
        self.record_method(&mut kept);
        let uid = text(&kept, tags::SOP_INSTANCE_UID).ok_or(Refusal::Unreadable)?;
        let head = FileMetaTableBuilder::new().transfer_syntax(syntax);
        let file = kept.with_meta(head).map_err(|_| Refusal::Unreadable)?;
        let mut bytes = Vec::new();
        file.write_all(&mut bytes).map_err(|_| Refusal::Unreadable)?;
        Ok(Image { uid, bytes })
    }

    /// Records the de-identification method, as PS3.15 E.1.1 requires.
    fn record_method(&self, object: &mut InMemDicomObject) {
        let method = match self.mode {
            Mode::SafeHarbor => "Safe Harbor, 45 CFR 164.514(b)(2); dates are years",
            Mode::ShiftedDates => "shifted dates, NOT Safe Harbor",
        };
        let text = |tag, vr, text: &str| DataElement::new(tag, vr, PrimitiveValue::from(text));
        object.put(text(tags::PATIENT_IDENTITY_REMOVED, VR::CS, "YES"));
        object.put(text(tags::DEIDENTIFICATION_METHOD, VR::LO, method));
        let modified = tags::LONGITUDINAL_TEMPORAL_INFORMATION_MODIFIED;
        object.put(text(modified, VR::CS, "MODIFIED"));
    }

    /// De-identifies a data set or a sequence item.
    fn items(
        &mut self,
        object: InMemDicomObject,
        person: &Person,
        depth: usize,
    ) -> InMemDicomObject {
        let codes = Codes::of(&object);
        let mut kept = Vec::new();
        for element in object {
            kept.extend(self.element(element, person, &codes, depth));
        }
        InMemDicomObject::from_element_iter(kept)
    }

    fn element(
        &mut self,
        element: Element,
        person: &Person,
        codes: &Codes,
        depth: usize,
    ) -> Option<Element> {
        let (tag, vr) = (element.header().tag, element.vr());
        let action = action(tag, vr);
        let value = match action {
            Action::Remove => return None,
            Action::Keep => return Some(element),
            Action::Items => return self.sequence(element, person, depth),
            Action::Empty => PrimitiveValue::Empty,
            Action::Patient => values::map_values(&element, |id| Some(self.id("Patient", id))),
            Action::Uid => values::map_values(&element, |uid| Some(self.uid(uid))),
            Action::Date => {
                values::map_values(&element, |text| values::date(&person.dates, vr, text))
            }
            Action::Time => values::map_values(&element, |text| values::time(&person.dates, text)),
            Action::Age => values::map_values(&element, values::age),
            Action::Number => values::map_values(&element, values::number),
            Action::Word => values::map_values(&element, |text| values::word(&person.own, text)),
            Action::Label => values::map_values(&element, |text| values::label(&person.own, text)),
            Action::Code => values::map_values(&element, |text| codes.part(text)),
            Action::Meaning => values::map_values(&element, |_| codes.value()),
        };
        Some(DataElement::new(tag, vr, value))
    }

    fn sequence(&mut self, element: Element, person: &Person, depth: usize) -> Option<Element> {
        let tag = element.header().tag;
        let items = element.into_value().into_items().filter(|_| depth < DEPTH_MAX)?;
        let items = items.into_iter().map(|item| self.items(item, person, depth + 1));
        let items: C<InMemDicomObject> = items.collect();
        let value = Value::Sequence(DataSetSequence::new(items, Length::UNDEFINED));
        Some(DataElement::new(tag, VR::SQ, value))
    }

    /// Returns the replacement for a UID in this export.
    fn uid(&mut self, uid: &str) -> String {
        let is_plain = uid.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        if uid.starts_with(STANDARD_UID_PREFIX) && is_plain {
            return uid.to_owned();
        }
        let id = self.id("uid", uid);
        // `2.25` is the root for UIDs made from random numbers (PS3.5, B.2).
        format!("2.25.{}", u128::from_str_radix(&id, 16).unwrap_or_default())
    }
}

/// Checks that nesting is within the depth limit and that no value declares a length greater than
/// the file. The parser recurses for each level and allocates the declared length, so a crafted
/// file could otherwise crash the process.
fn check_limits(file: &[u8]) -> Option<()> {
    let mut rest = file.get(PREAMBLE_BYTES..)?;
    let head = FileMetaTable::from_reader(&mut rest).ok()?;
    let syntax = TransferSyntaxRegistry.get(head.transfer_syntax())?;
    let fits = |length: Length| {
        length
            .get()
            .and_then(|length| usize::try_from(length).ok())
            .is_some_and(|length| length <= file.len())
    };
    let mut depth = 0_usize;
    for token in DataSetReader::new_with_ts(rest, syntax).ok()? {
        match token.ok()? {
            DataToken::SequenceStart { .. } | DataToken::PixelSequenceStart => depth += 1,
            DataToken::SequenceEnd => depth = depth.saturating_sub(1),
            DataToken::ElementHeader(header) if !fits(header.len) => return None,
            DataToken::ItemStart { len } if len.is_defined() && !fits(len) => return None,
            DataToken::ElementHeader(_)
            | DataToken::ItemStart { .. }
            | DataToken::ItemEnd
            | DataToken::PrimitiveValue(_)
            | DataToken::ItemValue(_)
            | DataToken::OffsetTable(_) => {}
        }
        if depth > DEPTH_MAX {
            return None;
        }
    }
    Some(())
}

/// Returns the text of an attribute, if it has any.
fn text(object: &InMemDicomObject, tag: Tag) -> Option<String> {
    let text = object.get(tag)?.to_str().ok()?;
    Some(text.trim_matches(['\0', ' ']).to_owned())
}

#[cfg(test)]
#[path = "dicom/dicom_test.rs"]
mod tests;
