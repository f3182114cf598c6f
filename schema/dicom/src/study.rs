//! Converts a study to an ImagingStudy, following the DICOM mapping in FHIR.

use dicom_dictionary_std::tags;
use schema_conversion::{ConversionContext, Moment, coding, oid_system, strip_empty_json};
use serde_json::{Value, json};

use crate::attributes::Attributes;
use crate::limits::NAMED_INSTANCES_MAX;
use crate::person::{IDENTIFIER_TYPES, display};

const DICOM: &str = "http://dicom.nema.org/resources/ontology/DCM";
const SNOMED: &str = "http://snomed.info/sct";
/// The default modality of a series: `OT` (other).
const OTHER: &str = "OT";

/// The attributes and series of a study.
#[derive(Debug, Clone, Default)]
pub struct StudyContent {
    /// The attributes of the study and its patient.
    pub attributes: Attributes,
    /// The series of the study.
    pub series: Vec<SeriesContent>,
}

/// The attributes and instances of a series.
#[derive(Debug, Clone, Default)]
pub struct SeriesContent {
    /// The attributes of the series.
    pub attributes: Attributes,
    /// The instances to list individually.
    pub instances: Vec<Attributes>,
    /// The total number of instances.
    pub instance_count: usize,
}

/// The defined terms of BodyPartExamined and their codes (PS3.16, annex L).
const BODY_PARTS: [(&str, &str, &str); 44] = [
    ("ABDOMEN", "818981001", "Abdomen"),
    ("ABDOMENPELVIS", "818982008", "Abdomen and Pelvis"),
    ("ANKLE", "70258002", "Ankle joint"),
    ("AORTA", "15825003", "Aorta"),
    ("BLADDER", "89837001", "Bladder"),
    ("BRAIN", "12738006", "Brain"),
    ("BREAST", "76752008", "Breast"),
    ("CALCANEUS", "80144004", "Calcaneus"),
    ("CAROTID", "69105007", "Carotid Artery"),
    ("CHEST", "816094009", "Chest"),
    ("CHESTABDOMEN", "416550000", "Chest and Abdomen"),
    ("CHESTABDPELVIS", "416775004", "Chest, Abdomen and Pelvis"),
    ("CLAVICLE", "51299004", "Clavicle"),
    ("COLON", "71854001", "Colon"),
    ("CORONARYARTERY", "41801008", "Coronary artery"),
    ("CSPINE", "122494005", "Cervical spine"),
    ("ELBOW", "16953009", "Elbow joint"),
    ("EXTREMITY", "66019005", "Extremity"),
    ("EYE", "81745001", "Eye"),
    ("FACE", "89545001", "Face"),
    ("FEMUR", "71341001", "Femur"),
    ("FINGER", "7569003", "Finger"),
    ("FOOT", "56459004", "Foot"),
    ("FOREARM", "14975008", "Forearm"),
    ("HAND", "85562004", "Hand"),
    ("HEAD", "69536005", "Head"),
    ("HEADNECK", "774007", "Head and Neck"),
    ("HEART", "80891009", "Heart"),
    ("HIP", "24136001", "Hip joint"),
    ("HUMERUS", "85050009", "Humerus"),
    ("JAW", "661005", "Jaw region"),
    ("KIDNEY", "64033007", "Kidney"),
    ("KNEE", "72696002", "Knee"),
    ("LSPINE", "122496007", "Lumbar spine"),
    ("NECK", "45048000", "Neck"),
    ("PELVIS", "816092008", "Pelvis"),
    ("SCAPULA", "79601000", "Scapula"),
    ("SHOULDER", "16982005", "Shoulder"),
    ("SKULL", "89546000", "Skull"),
    ("SSPINE", "54735007", "Sacrum"),
    ("THIGH", "68367000", "Thigh"),
    ("TOE", "29707007", "Toe"),
    ("TSPINE", "122495006", "Thoracic spine"),
    ("WHOLEBODY", "38266002", "Entire body"),
];

/// Coding scheme designators and their code systems (PS3.16 8).
const SCHEMES: [(&str, &str); 12] = [
    ("SCT", SNOMED),
    ("99SDM", "http://snomed.info/srt"),
    ("SRT", "http://snomed.info/srt"),
    ("SNM3", "http://snomed.info/srt"),
    ("LN", "http://loinc.org"),
    ("DCM", DICOM),
    ("C4", "http://www.ama-assn.org/go/cpt"),
    ("I10", "http://hl7.org/fhir/sid/icd-10"),
    ("I10C", "http://hl7.org/fhir/sid/icd-10-cm"),
    ("I10P", "http://www.cms.gov/Medicare/Coding/ICD10"),
    ("RADLEX", "http://www.radlex.org"),
    ("UCUM", "http://unitsofmeasure.org"),
];

/// Returns the coding scheme designator of a code system.
pub(crate) fn scheme_of(system: &str) -> Option<&'static str> {
    SCHEMES.iter().find(|(_, known)| *known == system).map(|(scheme, _)| *scheme)
}

/// Builds the ImagingStudy for a study of the given subject.
#[must_use]
pub fn imaging_study(
    study: &StudyContent,
    reading: &ConversionContext<'_>,
    subject: &str,
) -> Value {
    let attributes = &study.attributes;
    let total = study.series.iter().map(|series| series.instance_count).sum::<usize>();
    let are_named = total <= NAMED_INSTANCES_MAX;
    let accession = attributes.first(tags::ACCESSION_NUMBER).trim();
    let accession = (!accession.is_empty()).then(|| {
        let kind = json!({ "coding": [coding(IDENTIFIER_TYPES, "ACSN", "Accession ID")] });
        json!({ "type": kind, "value": accession })
    });
    let order =
        accession.clone().map(|number| json!([{ "type": "ServiceRequest", "identifier": number }]));
    let uid = format!("urn:oid:{}", attributes.first(tags::STUDY_INSTANCE_UID).trim());
    let mut modalities: Vec<&str> = study.series.iter().map(modality).collect();
    modalities.sort_unstable();
    modalities.dedup();
    let named = |tag| match display(attributes.first(tag)) {
        name if name.is_empty() => Value::Null,
        name => json!({ "display": name }),
    };
    strip_empty_json(json!({
        "resourceType": "ImagingStudy",
        "identifier": [{ "system": "urn:dicom:uid", "value": uid }, accession],
        "status": "available",
        "modality": modalities.iter().map(|one| coding(DICOM, one, "")).collect::<Vec<_>>(),
        "subject": { "reference": subject },
        "started": moment(attributes, tags::STUDY_DATE, tags::STUDY_TIME, attributes, reading),
        "basedOn": order,
        "referrer": named(tags::REFERRING_PHYSICIAN_NAME),
        "interpreter": [named(tags::NAME_OF_PHYSICIANS_READING_STUDY)],
        "numberOfSeries": study.series.len(),
        "numberOfInstances": total,
        "procedureCode": codes(attributes, tags::PROCEDURE_CODE_SEQUENCE),
        "description": attributes.text(tags::STUDY_DESCRIPTION).trim(),
        "series": study.series.iter()
            .map(|one| series(one, attributes, are_named, reading)).collect::<Vec<_>>(),
    }))
}

fn modality(series: &SeriesContent) -> &str {
    match series.attributes.first(tags::MODALITY).trim() {
        "" => OTHER,
        modality => modality,
    }
}

fn series(
    series: &SeriesContent,
    study: &Attributes,
    are_named: bool,
    reading: &ConversionContext<'_>,
) -> Value {
    let attributes = &series.attributes;
    let started =
        moment(attributes, tags::SERIES_DATE, tags::SERIES_TIME, study, reading).or_else(|| {
            moment(
                attributes,
                tags::PERFORMED_PROCEDURE_STEP_START_DATE,
                tags::PERFORMED_PROCEDURE_STEP_START_TIME,
                study,
                reading,
            )
        });
    let performers = [tags::PERFORMING_PHYSICIAN_NAME, tags::OPERATORS_NAME];
    let performers = performers.iter().flat_map(|tag| attributes.text(*tag).split('\\'));
    let performers = performers.map(display).filter(|name| !name.is_empty());
    let performers = performers.map(|name| json!({ "actor": { "display": name } }));
    let instances = if are_named { &series.instances[..] } else { &[] };
    json!({
        "uid": attributes.first(tags::SERIES_INSTANCE_UID).trim(),
        "number": number(attributes, tags::SERIES_NUMBER),
        "modality": coding(DICOM, modality(series), ""),
        "description": attributes.text(tags::SERIES_DESCRIPTION).trim(),
        "numberOfInstances": series.instance_count,
        "bodySite": body_site(attributes),
        "laterality": laterality(attributes.first(tags::LATERALITY).trim()),
        "started": started,
        "performer": performers.collect::<Vec<_>>(),
        "instance": instances.iter().map(instance).collect::<Vec<_>>(),
    })
}

fn instance(attributes: &Attributes) -> Value {
    let class = attributes.first(tags::SOP_CLASS_UID).trim();
    let title = match attributes.text(tags::DOCUMENT_TITLE).trim() {
        "" => attributes.text(tags::CONTENT_DESCRIPTION).trim(),
        title => title,
    };
    json!({
        "uid": attributes.first(tags::SOP_INSTANCE_UID).trim(),
        "sopClass": coding("urn:ietf:rfc:3986", &format!("urn:oid:{class}"), ""),
        "number": number(attributes, tags::INSTANCE_NUMBER),
        "title": title,
    })
}

/// Parses a number within the range of a FHIR `unsignedInt`.
fn number(attributes: &Attributes, tag: dicom_core::Tag) -> Option<u32> {
    let number = attributes.first(tag).trim().parse::<u32>().ok();
    number.filter(|number| i32::try_from(*number).is_ok())
}

/// Combines a date and a time, in the time zone of the study.
pub(crate) fn moment(
    attributes: &Attributes,
    date: dicom_core::Tag,
    time: dicom_core::Tag,
    study: &Attributes,
    reading: &ConversionContext<'_>,
) -> Option<String> {
    let date = attributes.first(date).trim().replace('.', "");
    let time = attributes.first(time).trim().replace(':', "");
    let zone = study.first(tags::TIMEZONE_OFFSET_FROM_UTC).trim();
    let with_time = match time.len() {
        0 | 1 => None,
        _ => reading.parse_compact_time(&format!("{date}{time}{zone}")),
    };
    with_time.or_else(|| reading.parse_compact_time(&date)).map(Moment::to_fhir)
}

/// Converts the items of a code sequence to `CodeableConcept`s.
pub(crate) fn codes(attributes: &Attributes, tag: dicom_core::Tag) -> Vec<Value> {
    let items = attributes.items(tag).iter().filter_map(code);
    items.map(|code| json!({ "coding": [code] })).collect()
}

fn code(item: &Attributes) -> Option<Value> {
    let values = [tags::CODE_VALUE, tags::LONG_CODE_VALUE, tags::URN_CODE_VALUE];
    let value = values.iter().map(|tag| item.first(*tag).trim()).find(|value| !value.is_empty())?;
    let scheme = item.first(tags::CODING_SCHEME_DESIGNATOR).trim();
    let known = SCHEMES.iter().find(|(name, _)| *name == scheme).map(|(_, system)| *system);
    let uid = item.first(tags::CODING_SCHEME_UID).trim();
    let system = match known {
        Some(system) => system.to_owned(),
        None if uid.is_empty() => String::new(),
        None => oid_system(uid),
    };
    Some(coding(&system, value, item.text(tags::CODE_MEANING).trim()))
}

fn body_site(attributes: &Attributes) -> Option<Value> {
    if let Some(code) = attributes.items(tags::ANATOMIC_REGION_SEQUENCE).first().and_then(code) {
        return Some(code);
    }
    let stated = attributes.first(tags::BODY_PART_EXAMINED).trim();
    let term = stated.to_ascii_uppercase().replace([' ', '_'], "");
    let known = BODY_PARTS.iter().find(|(name, ..)| *name == term);
    match known {
        Some((_, code, display)) => Some(coding(SNOMED, code, display)),
        None if stated.is_empty() => None,
        None => Some(json!({ "display": stated })),
    }
}

fn laterality(side: &str) -> Option<Value> {
    match side {
        "R" => Some(coding(SNOMED, "24028007", "Right")),
        "L" => Some(coding(SNOMED, "7771000", "Left")),
        "B" => Some(coding(SNOMED, "51440002", "Right and left")),
        _ => None,
    }
}
