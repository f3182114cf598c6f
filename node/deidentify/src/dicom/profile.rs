//! The action for each DICOM attribute, based on the Basic Application Level Confidentiality
//! Profile (PS3.15, table E.1-1). The standard lists what to remove, whereas this table is an
//! allowlist: text is removed unless it is listed, as is any attribute that is not in the
//! dictionary.

use dicom_core::dictionary::{DataDictionary, DataDictionaryEntry, VirtualVr};
use dicom_core::{Tag, VR};
use dicom_dictionary_std::{StandardDataDictionary, tags};

/// The de-identification action for an attribute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// Remove the attribute.
    Remove,
    /// Keep the attribute, which is required, but clear its value.
    Empty,
    /// Replace the patient ID with a pseudonym for this export.
    Patient,
    /// Replace the UID with one for this export, unless the standard defines it.
    Uid,
    /// A date: reduce it to the year or shift it.
    Date,
    /// A time of day.
    Time,
    /// An age: ages over the limit are aggregated into one group.
    Age,
    /// A number written as text.
    Number,
    /// A code string from a fixed set.
    Word,
    /// Text in which the manufacturer describes the equipment. It is never about a patient.
    Label,
    /// Part of a code: keep it if the coding scheme is public.
    Code,
    /// A code meaning, which is free text: replace it with the code value.
    Meaning,
    /// A sequence: process its items.
    Items,
    /// Keep the attribute unchanged.
    Keep,
}

/// The groups that are removed entirely: clinical trials, camera and location data, orders, visits,
/// encapsulated documents, hanging protocols, signatures, results and padding.
const REMOVED_GROUPS: [u16; 11] =
    [0x0012, 0x0016, 0x0032, 0x0034, 0x0038, 0x0042, 0x0072, 0x0400, 0x4008, 0xFFFA, 0xFFFC];

/// The curve and overlay groups, identified by their high byte.
const CURVE_AND_OVERLAY_GROUPS: [u16; 2] = [0x5000, 0x6000];

/// The attributes whose action differs from the default for their VR.
const TAGS: [(Tag, Action); 75] = [
    (tags::PATIENT_NAME, Action::Empty),
    (tags::PATIENT_ID, Action::Patient),
    (tags::ACCESSION_NUMBER, Action::Empty),
    (tags::REFERRING_PHYSICIAN_NAME, Action::Empty),
    (tags::STUDY_ID, Action::Empty),
    (tags::CODE_VALUE, Action::Code),
    (tags::CODING_SCHEME_DESIGNATOR, Action::Code),
    (tags::CODING_SCHEME_VERSION, Action::Code),
    (tags::CODE_MEANING, Action::Meaning),
    (tags::MANUFACTURER, Action::Label),
    (tags::MANUFACTURER_MODEL_NAME, Action::Label),
    (tags::SEQUENCE_NAME, Action::Label),
    (tags::CONVOLUTION_KERNEL, Action::Label),
    (tags::IMAGED_NUCLEUS, Action::Label),
    (tags::RESCALE_TYPE, Action::Label),
    // Numbers and codes that identify a study or a device.
    (Tag(0x0020, 0x1070), Action::Remove), // Other Study Numbers
    (Tag(0x0020, 0x00AA), Action::Remove), // Report Number
    (Tag(0x0020, 0x3401), Action::Remove), // Modifying Device ID
    (Tag(0x0020, 0x3402), Action::Remove), // Modified Image ID
    // Sequences that describe people or places, as codes or as embedded content.
    (tags::ACQUISITION_CONTEXT_SEQUENCE, Action::Remove),
    (tags::ACTUAL_HUMAN_PERFORMERS_SEQUENCE, Action::Remove),
    (tags::ADMITTING_DIAGNOSES_CODE_SEQUENCE, Action::Remove),
    (tags::ASSERTER_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::AUTHOR_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::AUTHOR_OBSERVER_SEQUENCE, Action::Remove),
    (tags::CONSULTING_PHYSICIAN_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::CONTENT_CREATOR_IDENTIFICATION_CODE_SEQUENCE, Action::Remove),
    (tags::CONTENT_SEQUENCE, Action::Remove),
    (tags::CUSTODIAL_ORGANIZATION_SEQUENCE, Action::Remove),
    (tags::GRAPHIC_ANNOTATION_SEQUENCE, Action::Remove),
    (tags::GROUP_OF_PATIENTS_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::ICON_IMAGE_SEQUENCE, Action::Remove),
    (tags::INSTITUTIONAL_DEPARTMENT_TYPE_CODE_SEQUENCE, Action::Remove),
    (tags::INSTITUTION_CODE_SEQUENCE, Action::Remove),
    (tags::INTENDED_RECIPIENTS_OF_RESULTS_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::ISSUER_OF_ACCESSION_NUMBER_SEQUENCE, Action::Remove),
    (tags::ISSUER_OF_PATIENT_ID_QUALIFIERS_SEQUENCE, Action::Remove),
    (tags::ISSUER_OF_THE_CONTAINER_IDENTIFIER_SEQUENCE, Action::Remove),
    (tags::ISSUER_OF_THE_SPECIMEN_IDENTIFIER_SEQUENCE, Action::Remove),
    (tags::OPERATOR_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::OTHER_PATIENT_I_DS_SEQUENCE, Action::Remove),
    (tags::PARTICIPANT_SEQUENCE, Action::Remove),
    (tags::PATIENT_INSURANCE_PLAN_CODE_SEQUENCE, Action::Remove),
    (tags::PATIENT_PRIMARY_LANGUAGE_CODE_SEQUENCE, Action::Remove),
    (tags::PATIENT_PRIMARY_LANGUAGE_MODIFIER_CODE_SEQUENCE, Action::Remove),
    (tags::PERFORMED_STATION_GEOGRAPHIC_LOCATION_CODE_SEQUENCE, Action::Remove),
    (tags::PERFORMED_STATION_NAME_CODE_SEQUENCE, Action::Remove),
    (tags::PERFORMING_PHYSICIAN_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::PERSON_IDENTIFICATION_CODE_SEQUENCE, Action::Remove),
    (tags::PHYSICIANS_OF_RECORD_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::PHYSICIANS_READING_STUDY_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::PRESCRIPTION_NOTES_SEQUENCE, Action::Remove),
    (tags::PRIVATE_DATA_ELEMENT_CHARACTERISTICS_SEQUENCE, Action::Remove),
    (tags::REASON_FOR_REQUESTED_PROCEDURE_CODE_SEQUENCE, Action::Remove),
    (tags::REFERENCED_PATIENT_PHOTO_SEQUENCE, Action::Remove),
    (tags::REFERENCED_PATIENT_SEQUENCE, Action::Remove),
    (tags::REFERENCED_PERFORMED_PROCEDURE_STEP_SEQUENCE, Action::Remove),
    (tags::REFERENCED_STUDY_SEQUENCE, Action::Remove),
    (tags::REFERRING_PHYSICIAN_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::REQUEST_ATTRIBUTES_SEQUENCE, Action::Remove),
    (tags::ROI_CREATOR_SEQUENCE, Action::Remove),
    (tags::ROI_INTERPRETER_SEQUENCE, Action::Remove),
    (tags::SCHEDULED_HUMAN_PERFORMERS_SEQUENCE, Action::Remove),
    (tags::SCHEDULED_PERFORMING_PHYSICIAN_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::SCHEDULED_STATION_GEOGRAPHIC_LOCATION_CODE_SEQUENCE, Action::Remove),
    (tags::SCHEDULED_STATION_NAME_CODE_SEQUENCE, Action::Remove),
    (tags::SOURCE_PATIENT_GROUP_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::SPECIMEN_PREPARATION_SEQUENCE, Action::Remove),
    (tags::TRANSDUCER_IDENTIFICATION_SEQUENCE, Action::Remove),
    (tags::UDI_SEQUENCE, Action::Remove),
    (Tag(0x0040, 0xA076), Action::Remove), // Documenting Observer Identifier Code Sequence
    (Tag(0x0040, 0xA358), Action::Remove), // Verbal Source Identifier Code Sequence
    (tags::VERIFYING_OBSERVER_IDENTIFICATION_CODE_SEQUENCE, Action::Remove),
    (tags::VERIFYING_OBSERVER_SEQUENCE, Action::Remove),
    (tags::BURNED_IN_ANNOTATION, Action::Word),
];

/// Returns the action for an attribute with the given tag and VR.
pub(crate) fn action(tag: Tag, vr: VR) -> Action {
    let Tag(group, element) = tag;
    let is_private = !group.is_multiple_of(2);
    let is_drawn = CURVE_AND_OVERLAY_GROUPS.contains(&(group & 0xFF00));
    if is_private || is_drawn || group < 8 || element == 0 || REMOVED_GROUPS.contains(&group) {
        return Action::Remove;
    }
    // Check the VR against the dictionary, because a name could be encoded under a numeric VR.
    let Some(expected) = StandardDataDictionary.by_tag(tag).map(DataDictionaryEntry::vr) else {
        return Action::Remove;
    };
    if !matches_vr(expected, vr) {
        return Action::Remove;
    }
    let listed = TAGS.iter().find(|(listed, _)| *listed == tag);
    listed.map_or_else(|| default_action(expected, vr), |(_, action)| *action)
}

fn matches_vr(expected: VirtualVr, vr: VR) -> bool {
    match expected {
        VirtualVr::Exact(exact) => exact == vr,
        VirtualVr::Xs => [VR::US, VR::SS].contains(&vr),
        VirtualVr::Ox | VirtualVr::Px => [VR::OB, VR::OW].contains(&vr),
        VirtualVr::Lt => [VR::US, VR::SS, VR::OW].contains(&vr),
        _ => false,
    }
}

fn default_action(expected: VirtualVr, vr: VR) -> Action {
    match vr {
        VR::SQ => Action::Items,
        VR::UI => Action::Uid,
        VR::DA | VR::DT => Action::Date,
        VR::TM => Action::Time,
        VR::AS => Action::Age,
        VR::IS | VR::DS => Action::Number,
        VR::CS => Action::Word,
        // Sample data may be OB or OW. An attribute that is always OB may be an embedded file
        // containing text.
        VR::OB if expected.exact().is_some() => Action::Remove,
        VR::AT | VR::FD | VR::FL | VR::SL | VR::SS | VR::SV | VR::UL | VR::US | VR::UV => {
            Action::Keep
        }
        VR::OB | VR::OD | VR::OF | VR::OL | VR::OV | VR::OW => Action::Keep,
        VR::AE | VR::LO | VR::LT | VR::PN | VR::SH | VR::ST => Action::Remove,
        VR::UC | VR::UN | VR::UR | VR::UT => Action::Remove,
    }
}
