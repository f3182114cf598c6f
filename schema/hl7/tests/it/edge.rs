//! Tests which quirks of real senders are accepted and which are rejected, with one fixture each.

use schema_hl7::{AckRefusal, Message, MessageContent, decode};
use schema_types::clinical::ObservationValue;
use schema_types::error_code::ErrorCode;
use schema_types::patient::FieldUpdate;

use crate::fixture::{PID, PV1, admission, evn, join, msh, read, replaced};

fn refused(bytes: &[u8], expected: &str, refusal: AckRefusal) {
    let error = read(bytes).unwrap_err();
    assert!(error.to_string().starts_with(expected), "{error} instead of {expected}");
    assert_eq!(error.refusal, refusal, "{error}");
}

#[test]
fn a_byte_order_mark_is_ignored() {
    let marked = [b"\xEF\xBB\xBF", admission().as_slice()].concat();
    assert_eq!(read(&marked).unwrap(), {
        let context = crate::fixture::context(&marked);
        decode(&Message::parse(&admission()).unwrap(), &context).unwrap()
    });
}

#[test]
fn undeclared_latin_1_is_accepted_and_decoded_correctly() {
    let undeclared = replaced(&admission(), "UNICODE UTF-8", "");
    let latin: Vec<u8> = String::from_utf8(replaced(&undeclared, "Canary", "Bj\u{F6}rn"))
        .unwrap()
        .chars()
        .map(|character| u8::try_from(character).unwrap())
        .collect();
    assert!(read(&latin).is_ok());
    let message = Message::parse(&latin).unwrap();
    assert_eq!(message.field("PID", 5).component(1).text(), "Bj\u{F6}rn");
}

#[test]
fn line_feeds_and_a_missing_final_cr_are_accepted() {
    let text = String::from_utf8(admission()).unwrap();
    assert!(read(text.replace('\r', "\n").as_bytes()).is_ok());
    assert!(read(text.trim_end().as_bytes()).is_ok());
}

#[test]
fn truncated_or_incomplete_messages_are_rejected() {
    refused(&admission()[120..], "MED-HL7-001", AckRefusal::Reject);
    let cut = join(&[&msh("ADT^A01"), &evn("A01"), "PID|1||4711^^^NORTH^MR||Canary^Ada||1961"]);
    assert_eq!(read(&cut).unwrap().warnings.len(), 1, "an admission without PV1");
    refused(&join(&[&msh("ADT^A01"), &evn("A01"), PV1]), "MED-HL7-008 at PID", AckRefusal::Error);
    refused(
        &join(&[&msh("ORU^R01"), PV1, "OBX|1|ST|X||v"]),
        "MED-HL7-008 at PID",
        AckRefusal::Error,
    );
    let unidentified = join(&[&msh("ADT^A01"), &evn("A01"), "PID|1", PV1]);
    refused(&unidentified, "MED-HL7-009 at PID-3", AckRefusal::Error);
    let unmerged = join(&[&msh("ADT^A40"), &evn("A40"), PID]);
    refused(&unmerged, "MED-HL7-008 at MRG", AckRefusal::Error);
}

#[test]
fn header_fields_are_checked() {
    let cases = [
        ("|2.5.1|", "|9.9|", "MED-HL7-007 at MSH-12", AckRefusal::Reject),
        ("|P|2.5.1|", "|T|2.5.1|", "MED-HL7-014 at MSH-11", AckRefusal::Reject),
        ("ADT^A01^ADT_A01", "ADT^A99", "MED-HL7-006 at MSH-9", AckRefusal::Reject),
        ("ADT^A01^ADT_A01", "ZZZ^Z12", "MED-HL7-006 at MSH-9", AckRefusal::Reject),
        ("ADT^A01^ADT_A01", "", "MED-HL7-009 at MSH-9", AckRefusal::Error),
        ("MSH|^~\\&|", "MSH|^~^&|", "MED-HL7-002 at MSH-2", AckRefusal::Reject),
    ];
    for (from, to, expected, refusal) in cases {
        refused(&replaced(&admission(), from, to), expected, refusal);
    }
    for version in ["2.1", "2.3.1", "2.7.1", "2.9", "2.5^DEU", ""] {
        let bytes = replaced(&admission(), "|2.5.1|", &format!("|{version}|"));
        assert!(read(&bytes).is_ok(), "{version}");
    }
    let long = replaced(&admission(), "|C1|", &format!("|{}|", "9".repeat(200)));
    refused(&long, "MED-HL7-010 at MSH-10", AckRefusal::Error);
}

#[test]
fn lower_case_segment_names_are_accepted_with_a_warning() {
    let bytes = replaced(&admission(), "PID|", "pid|");
    let message = Message::parse(&bytes).unwrap();
    assert_eq!(message.warnings().len(), 1);
    assert_eq!(message.warnings()[0].code, ErrorCode::Hl7Segment);
    assert_eq!(message, Message::parse(&admission()).unwrap());
    assert!(read(&bytes).is_ok());
}

#[test]
fn z_segments_anywhere_are_kept_and_ignored() {
    let bytes = join(&[&msh("ADT^A01"), &evn("A01"), "ZPI|early|z", PID, "ZZ9", PV1]);
    assert!(read(&bytes).is_ok());
    assert_eq!(Message::parse(&bytes).unwrap().field("ZPI", 2).text(), "z");
}

#[test]
fn all_escape_sequences_are_resolved_in_text() {
    let obx = "OBX|1|FT|8251-1^Note^LN||a\\F\\b\\S\\c\\T\\d\\R\\e\\E\\f\\.br\\g\\H\\h\\N\\\\X41\\";
    let incoming = read(&join(&[&msh("ORU^R01"), PID, obx])).unwrap();
    let MessageContent::Observations(people) = incoming.payload else { panic!("no ORU") };
    let ObservationValue::Text(text) = &people[0].observations[0].value else { panic!("no text") };
    assert_eq!(text.expose(), "a|b^c&d~e\\f\nghA");
}

#[test]
fn empty_address_and_phone_keep_the_stored_values() {
    let update = replaced(&admission(), "1 Quay^^Port^^1000||555-0100", "||");
    let MessageContent::Adt(adt) = read(&update).unwrap().payload else { panic!("no ADT") };
    assert_eq!(adt[0].patient.patch.address, FieldUpdate::Keep);
    assert_eq!(adt[0].patient.patch.phone, FieldUpdate::Keep);
}

#[test]
fn only_duplicates_have_the_same_content_digest() {
    let digest = |bytes: &[u8]| Message::parse(bytes).unwrap().content_digest();
    assert_eq!(digest(&admission()), digest(&replaced(&admission(), "\r", "\r\n")));
    assert_ne!(digest(&admission()), digest(&replaced(&admission(), "Canary", "Finch")));
}
