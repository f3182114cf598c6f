//! Tests with complete DICOM files that have identifiers planted in every attribute that can hold
//! one.

use std::sync::Arc;

use chrono::NaiveDate;
use dicom_core::dictionary::{DataDictionary, DataDictionaryEntry, VirtualVr};
use dicom_dictionary_std::{StandardDataDictionary, uids};
use schema_env::fake::SeededRng;

use super::*;

/// Distinctive values for those of the eighteen identifier types of 164.514(b)(2)(i) that are
/// textual.
const PLANTED: [&str; 16] = [
    "ZZNAME",
    "Zzstreet 1",
    "Zzcity",
    "+1-555-0100",
    "Zzfax",
    "zz@mail.example",
    "123-45-6789",
    "MRN-4711",
    "PLAN-9",
    "ACCT-8",
    "PLATE-6",
    "SERIAL-5",
    "https://zz.example",
    "192.0.2.77",
    "1.2.826.0.1.4711",
    "Zzunique",
];

/// The dictionary groups in which identifiers are planted.
const GROUPS: [u16; 36] = [
    0x0008, 0x0010, 0x0012, 0x0014, 0x0016, 0x0018, 0x0020, 0x0022, 0x0024, 0x0028, 0x0032, 0x0034,
    0x0038, 0x003A, 0x0040, 0x0042, 0x0044, 0x0046, 0x0048, 0x0050, 0x0052, 0x0054, 0x0062, 0x0066,
    0x0068, 0x0070, 0x0072, 0x0088, 0x0400, 0x3002, 0x3006, 0x3008, 0x300A, 0x300C, 0x3010, 0x4008,
];

fn export(mode: Mode) -> Export {
    let today = NaiveDate::from_ymd_opt(2026, 12, 18).unwrap();
    Export::new(mode, today, Arc::new(SeededRng::new(3)))
}

fn strings(tag: Tag, vr: VR, value: &str) -> Element {
    DataElement::new(tag, vr, PrimitiveValue::from(value))
}

fn pixels() -> Vec<u16> {
    (0..256).map(|number| number * 257).collect()
}

/// Builds a small image with patient attributes.
fn image(kind: &str, modality: &str) -> InMemDicomObject {
    let pixels = PrimitiveValue::U16(pixels().into());
    InMemDicomObject::from_element_iter([
        strings(tags::SOP_CLASS_UID, VR::UI, kind),
        strings(tags::SOP_INSTANCE_UID, VR::UI, "1.2.826.0.1.4711.1"),
        strings(tags::STUDY_INSTANCE_UID, VR::UI, "1.2.826.0.1.4711.2"),
        strings(tags::MODALITY, VR::CS, modality),
        strings(tags::PATIENT_NAME, VR::PN, "ZZNAME^Ada"),
        strings(tags::PATIENT_ID, VR::LO, "MRN-4711"),
        strings(tags::PATIENT_BIRTH_DATE, VR::DA, "19610504"),
        strings(tags::PATIENT_AGE, VR::AS, "065Y"),
        strings(tags::STUDY_DATE, VR::DA, "20260504"),
        strings(tags::STUDY_TIME, VR::TM, "101112"),
        strings(tags::SLICE_THICKNESS, VR::DS, "2.5"),
        DataElement::new(tags::ROWS, VR::US, PrimitiveValue::from(16_u16)),
        DataElement::new(tags::PIXEL_DATA, VR::OW, pixels),
    ])
}

fn ct() -> InMemDicomObject {
    image(uids::CT_IMAGE_STORAGE, "CT")
}

fn sequence(tag: Tag, item: InMemDicomObject) -> Element {
    let items: C<InMemDicomObject> = [item].into_iter().collect();
    DataElement::new(tag, VR::SQ, Value::Sequence(DataSetSequence::new(items, Length::UNDEFINED)))
}

fn file(object: InMemDicomObject, syntax: &str) -> Vec<u8> {
    let head = FileMetaTableBuilder::new()
        .transfer_syntax(syntax)
        .source_application_entity_title("Zzunique")
        .private_information_creator_uid("1.2.826.0.1.4711")
        .private_information(b"ZZNAME".to_vec());
    let mut bytes = Vec::new();
    object.with_meta(head).unwrap().write_all(&mut bytes).unwrap();
    bytes[..8].copy_from_slice(b"Zzunique");
    bytes
}

fn read(bytes: &[u8]) -> InMemDicomObject {
    OpenFileOptions::new().from_reader(bytes).unwrap().into_inner()
}

#[track_caller]
fn assert_clean(bytes: &[u8]) {
    for planted in PLANTED.iter().chain(&["19610504"]) {
        let is_there = bytes.windows(planted.len()).any(|part| part == planted.as_bytes());
        assert!(!is_there, "{planted}");
    }
}

/// Returns every dictionary attribute that can hold text, each with a planted identifier.
fn everywhere() -> Vec<Element> {
    let of_text = [
        VR::AE,
        VR::LO,
        VR::LT,
        VR::PN,
        VR::SH,
        VR::ST,
        VR::UC,
        VR::UR,
        VR::UT,
        VR::CS,
        VR::IS,
        VR::DS,
        VR::AS,
        VR::DA,
        VR::DT,
        VR::TM,
        VR::UI,
    ];
    let mut planted = PLANTED.iter().cycle();
    let mut elements = Vec::new();
    for group in GROUPS {
        for element in 1..=0xFFFF_u16 {
            let tag = Tag(group, element);
            let Some(entry) = StandardDataDictionary.by_tag(tag) else { continue };
            let VirtualVr::Exact(vr) = entry.vr() else { continue };
            let mut value = planted.next().unwrap();
            // These attributes are kept unless they contain a name from the file, so plant the
            // name.
            if [Action::Label, Action::Word].contains(&action(tag, vr)) {
                value = &PLANTED[0];
            }
            if of_text.contains(&vr) {
                elements.push(strings(tag, vr, value));
            } else if [VR::OB, VR::UN].contains(&vr) {
                let bytes = PrimitiveValue::U8(value.as_bytes().into());
                elements.push(DataElement::new(tag, vr, bytes));
            }
        }
    }
    elements
}

#[test]
fn no_planted_identifier_remains_in_a_dicom_file() {
    let planted = everywhere();
    assert!(planted.len() > 2_500, "{}", planted.len());
    let mut object = InMemDicomObject::from_element_iter(planted.iter().cloned());
    object.extend(ct());
    // Also plant identifiers in a retained sequence, a private block, an overlay and the trailing
    // padding.
    object.put(sequence(
        tags::REFERENCED_IMAGE_SEQUENCE,
        InMemDicomObject::from_element_iter(planted),
    ));
    object.put(strings(Tag(0x0009, 0x0010), VR::LO, "ZZNAME"));
    object.put(strings(Tag(0x0009, 0x1001), VR::UT, "Zzcity"));
    object.put(strings(Tag(0x6000, 0x0022), VR::LO, "MRN-4711"));
    object.put(strings(Tag(0xFFFC, 0xFFFC), VR::OB, "SERIAL-5"));
    // A name encoded under the wrong VR.
    let disguised = PrimitiveValue::U8(b"ZZNAME".as_slice().into());
    object.put(DataElement::new(tags::IMAGE_COMMENTS, VR::OB, disguised));
    for syntax in [uids::EXPLICIT_VR_LITTLE_ENDIAN, uids::IMPLICIT_VR_LITTLE_ENDIAN] {
        let bytes = file(object.clone(), syntax);
        assert!(bytes.windows(6).any(|part| part == b"ZZNAME"));
        for mode in [Mode::SafeHarbor, Mode::ShiftedDates] {
            let image = export(mode).dicom(&bytes, BurnedIn::Checked).unwrap();
            assert_clean(&image.bytes);
            let exported = read(&image.bytes);
            assert_eq!(text(&exported, tags::PATIENT_IDENTITY_REMOVED).unwrap(), "YES");
            assert_eq!(
                exported.get(tags::PIXEL_DATA).unwrap().to_multi_int::<u16>().unwrap(),
                pixels()
            );
        }
    }
}

#[test]
fn research_attributes_and_uid_links_are_preserved() {
    let mut export = export(Mode::SafeHarbor);
    let bytes = file(ct(), uids::EXPLICIT_VR_LITTLE_ENDIAN);
    let mut second = ct();
    second.put(strings(tags::SOP_INSTANCE_UID, VR::UI, "1.2.826.0.1.4711.9"));
    let item = [strings(tags::REFERENCED_SOP_INSTANCE_UID, VR::UI, "1.2.826.0.1.4711.1")];
    let item = InMemDicomObject::from_element_iter(item);
    second.put(sequence(tags::SOURCE_IMAGE_SEQUENCE, item));
    let second = file(second, uids::EXPLICIT_VR_LITTLE_ENDIAN);
    let first = export.dicom(&bytes, BurnedIn::Refused).unwrap();
    let exported = [first.bytes, export.dicom(&second, BurnedIn::Refused).unwrap().bytes];
    let [first_exported, second] = exported.map(|bytes| read(&bytes));
    for tag in [tags::PATIENT_ID, tags::STUDY_INSTANCE_UID] {
        assert_eq!(text(&first_exported, tag).unwrap(), text(&second, tag).unwrap());
    }
    let source = &second.get(tags::SOURCE_IMAGE_SEQUENCE).unwrap().items().unwrap()[0];
    assert_eq!(text(source, tags::REFERENCED_SOP_INSTANCE_UID).unwrap(), first.uid);
    let expected = [
        (tags::PATIENT_BIRTH_DATE, "19610101"),
        (tags::STUDY_DATE, "20260101"),
        (tags::STUDY_TIME, ""),
        (tags::PATIENT_AGE, "065Y"),
        (tags::SLICE_THICKNESS, "2.5"),
        (tags::PATIENT_NAME, ""),
        (tags::SOP_CLASS_UID, uids::CT_IMAGE_STORAGE),
    ];
    for (tag, value) in expected {
        assert_eq!(text(&first_exported, tag).unwrap(), value, "{tag}");
    }
}

#[test]
fn dicom_ages_over_89_are_aggregated() {
    let mut object = ct();
    object.put(strings(tags::PATIENT_AGE, VR::AS, "094Y"));
    object.put(strings(tags::PATIENT_BIRTH_DATE, VR::DA, "1932.05.04"));
    let bytes = file(object, uids::EXPLICIT_VR_LITTLE_ENDIAN);
    let exported = read(&export(Mode::SafeHarbor).dicom(&bytes, BurnedIn::Refused).unwrap().bytes);
    assert_eq!(text(&exported, tags::PATIENT_AGE).unwrap(), "090Y");
    assert_eq!(text(&exported, tags::PATIENT_BIRTH_DATE).unwrap(), "");
}

#[test]
fn shifted_dicom_dates_keep_their_intervals_and_are_labelled() {
    let bytes = file(ct(), uids::EXPLICIT_VR_LITTLE_ENDIAN);
    let exported =
        read(&export(Mode::ShiftedDates).dicom(&bytes, BurnedIn::Refused).unwrap().bytes);
    let day = |tag| NaiveDate::parse_from_str(&text(&exported, tag).unwrap(), "%Y%m%d").unwrap();
    let (born, studied) = (day(tags::PATIENT_BIRTH_DATE), day(tags::STUDY_DATE));
    assert_eq!((studied - born).num_days(), 23_741);
    assert!(studied < NaiveDate::from_ymd_opt(2026, 5, 4).unwrap());
    assert!(text(&exported, tags::DEIDENTIFICATION_METHOD).unwrap().contains("NOT Safe Harbor"));
}

#[test]
fn images_with_possible_burned_in_text_need_a_manual_check() {
    let burned = |word: &str| Some(strings(tags::BURNED_IN_ANNOTATION, VR::CS, word));
    let hidden = Tag(0x6000, 0x0102);
    let hidden = DataElement::new(hidden, VR::US, PrimitiveValue::from(12_u16));
    let screen = strings(tags::IMAGE_TYPE, VR::CS, "DERIVED\\SECONDARY\\SCREEN SAVE");
    let cases = [
        (uids::CT_IMAGE_STORAGE, "CT", None, false),
        (uids::CT_IMAGE_STORAGE, "CT", burned("YES"), true),
        (uids::CT_IMAGE_STORAGE, "CT", Some(hidden), true),
        (uids::CT_IMAGE_STORAGE, "CT", Some(screen), true),
        (uids::ULTRASOUND_IMAGE_STORAGE, "US", None, true),
        (uids::ULTRASOUND_IMAGE_STORAGE, "US", burned("NO"), false),
        (uids::SECONDARY_CAPTURE_IMAGE_STORAGE, "CT", None, true),
        (uids::BASIC_VOICE_AUDIO_WAVEFORM_STORAGE, "AU", None, true),
        (uids::VL_PHOTOGRAPHIC_IMAGE_STORAGE, "XC", None, true),
    ];
    for (kind, modality, more, is_refused) in cases {
        let mut object = image(kind, modality);
        object.extend(more);
        let bytes = file(object, uids::EXPLICIT_VR_LITTLE_ENDIAN);
        let refusal = export(Mode::SafeHarbor).dicom(&bytes, BurnedIn::Refused).err();
        assert_eq!(refusal, is_refused.then_some(Refusal::MayShowPatient), "{kind} {modality}");
        assert!(export(Mode::SafeHarbor).dicom(&bytes, BurnedIn::Checked).is_ok());
    }
}

#[test]
fn invalid_and_malicious_files_are_rejected() {
    let mut deep = InMemDicomObject::new_empty();
    for _ in 0..40 {
        let tag = tags::REFERENCED_IMAGE_SEQUENCE;
        deep = InMemDicomObject::from_element_iter([sequence(tag, deep)]);
    }
    deep.extend(ct());
    let syntax = uids::EXPLICIT_VR_LITTLE_ENDIAN;
    let whole = file(ct(), syntax);
    let directory = image(uids::MEDIA_STORAGE_DIRECTORY_STORAGE, "CT");
    // The pixel data is the last value, and its length field precedes it.
    let mut claiming = whole.clone();
    let length = whole.len() - 2 * pixels().len() - 4;
    claiming[length..length + 4].copy_from_slice(&0xFFFF_FFF0_u32.to_le_bytes());
    let cases = [
        file(deep, syntax),
        file(directory, syntax),
        whole[..whole.len() - 9].to_vec(),
        claiming,
        b"DICM".to_vec(),
        Vec::new(),
    ];
    for (number, bytes) in cases.iter().enumerate() {
        let refusal = export(Mode::SafeHarbor).dicom(bytes, BurnedIn::Checked).err();
        assert_eq!(refusal, Some(Refusal::Unreadable), "{number}");
    }
}

/// Returns the identifying values of a file.
fn identifying(object: &InMemDicomObject) -> Vec<String> {
    let tags = [
        tags::PATIENT_NAME,
        tags::PATIENT_ID,
        tags::ACCESSION_NUMBER,
        tags::STUDY_INSTANCE_UID,
        tags::SOP_INSTANCE_UID,
        tags::REFERRING_PHYSICIAN_NAME,
        tags::INSTITUTION_NAME,
        tags::STATION_NAME,
        tags::STUDY_DATE,
    ];
    // Short values can occur by chance in the pixel data.
    tags.iter().filter_map(|tag| text(object, *tag)).filter(|text| text.len() >= 6).collect()
}

#[schema_testing::requires(corpus)]
#[test]
#[expect(clippy::disallowed_methods, reason = "the corpus path comes from the environment")]
fn public_dicom_files_are_deidentified() {
    let corpus = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set");
    let folder = std::path::Path::new(&corpus).join("dicom/files");
    let (mut taken, mut refused) = (0, 0);
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let bytes = std::fs::read(&path).unwrap_or_default();
        let Ok(image) = export(Mode::SafeHarbor).dicom(&bytes, BurnedIn::Checked) else {
            refused += 1;
            continue;
        };
        taken += 1;
        let (before, after) = (read(&bytes), read(&image.bytes));
        let pixels =
            |object: &InMemDicomObject| Some(object.get(tags::PIXEL_DATA)?.value().clone());
        assert!(pixels(&before) == pixels(&after), "{path:?}");
        // Some of these files give the manufacturer as the institution.
        let maker = text(&before, tags::MANUFACTURER).unwrap_or_default();
        for word in identifying(&before).into_iter().filter(|word| !maker.contains(word)) {
            let is_there = image.bytes.windows(word.len()).any(|part| part == word.as_bytes());
            // An original date of 1 January is unchanged by the reduction to a year, so it may
            // still appear.
            assert!(!is_there || word.ends_with("0101"), "{path:?}");
        }
    }
    println!("{taken} accepted, {refused} rejected");
    assert!(taken > 0);
}
