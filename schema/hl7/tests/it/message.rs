//! Tests of segment, field and component access, and of encoding round trips.

use proptest::prelude::*;
use schema_hl7::Message;
use schema_hl7::message::{Presence, escape};
use schema_types::error_code::ErrorCode;

use crate::fixture::{admission, replaced, vitals};

#[test]
fn fields_are_counted_as_the_standard_does() {
    let bytes = replaced(&admission(), "4711^^^NORTH^MR", "4711^^^NORTH&1.2&ISO^MR~88^^^SSA^SS");
    let message = Message::parse(&bytes).unwrap();
    assert_eq!(message.field("MSH", 1).text(), "|");
    assert_eq!(message.field("MSH", 2).text(), "^~\\&");
    assert_eq!(message.field("MSH", 3).text(), "APP");
    assert_eq!(message.field("MSH", 9).component(2).text(), "A01");
    let identifiers = message.field("PID", 3);
    assert_eq!(identifiers.repetitions().count(), 2);
    assert_eq!(identifiers.repetition(1).component(4).subcomponent(2).text(), "1.2");
    assert_eq!(identifiers.repetition(2).component(1).text(), "88");
    for absent in [
        message.field("PID", 99),
        message.field("ZZZ", 1),
        message.field("PID", 0),
        identifiers.repetition(3),
        identifiers.repetition(0),
        identifiers.component(0),
    ] {
        assert_eq!(absent.presence(), Presence::Empty);
    }
}

#[test]
fn empty_keeps_and_two_quotes_delete() {
    let message = Message::parse_text("MSH|^~\\&|A\rPID|1||\"\"|x\r").unwrap();
    let presence = |field| message.field("PID", field).presence();
    assert_eq!((presence(2), presence(3)), (Presence::Empty, Presence::Null));
    assert_eq!((presence(4), presence(5)), (Presence::Value, Presence::Empty));
}

#[test]
fn any_line_ends_give_the_same_message() {
    let standard = Message::parse(&vitals()).unwrap();
    let text = String::from_utf8(vitals()).unwrap();
    let ends = ["\r", "\n", "\r\n", "\r\r", "\n\n", "\r\n\n"];
    for end in ends {
        for tail in [text.replace('\r', end), text.trim_end().replace('\r', end)] {
            let message = Message::parse(format!("\r\n{tail}").as_bytes()).unwrap();
            assert_eq!(message, standard, "{end:?}");
            assert_eq!(message.content_digest(), standard.content_digest());
        }
    }
}

#[test]
fn line_feeds_in_text_are_preserved_when_cr_ends_segments() {
    let text = "MSH|^~\\&|A\rOBX|1|TX|||first\nsecond|x\rOBX|2\nOBX|3\r";
    let message = Message::parse_text(text).unwrap();
    assert_eq!(message.field("OBX", 5).text(), "first\nsecond");
    assert_eq!(message.segments().count(), 4);
}

/// Returns the text of OBX-5 in a report and the number of segments.
fn report(text: &str) -> (String, usize) {
    let message = Message::parse_text(text).unwrap();
    assert_eq!(message.field("OBX", 11).value(), "F", "{text:?}");
    let again = Message::parse(&message.to_bytes().unwrap()).unwrap();
    assert_eq!(again, message, "{text:?}");
    (message.field("OBX", 5).text().into_owned(), message.segments().count())
}

#[test]
fn text_preserves_line_breaks_and_blank_lines() {
    let texts = [
        "Findings: clear lungs.\nImpression: normal.",
        "Findings: clear lungs.\n\nImpression: normal.",
        "Lungs\n\n\nclear\n",
        "\n\nLungs: clear.\nHeart: normal.",
        "Examination:\nMRI\nResult: 5^6 & more",
        "one\nnte|two\nthree",
    ];
    for text in texts {
        let text = text.replace(['|', '^', '&'], " ");
        for end in ["\r", "\r\n", "\n"] {
            let obx = format!("OBX|1|TX|11502-2^Report^LN||{text}||||||F");
            let message = ["MSH|^~\\&|A", "PID|1||7", &obx, "NTE|1||seen", ""].join(end);
            let (found, count) = report(&message);
            assert_eq!((found.as_str(), count), (text.as_str(), 4), "{message:?}");
        }
        let returns = format!("MSH|^~\\&|A\rOBX|1|TX|R||{text}||||||F\r").replace('\n', "\r");
        assert_eq!(report(&returns), (text, 2), "carriage returns inside text");
    }
}

#[test]
fn a_segment_wrapped_by_an_editor_is_rejoined() {
    let whole = "MSH|^~\\&|LAB\nPID|1||4711^^^N^MR||Canary^Ada||19610504|F\nPV1|1|I|W1";
    let standard = Message::parse_text(whole).unwrap();
    for place in ["11^^^N", "|Canary", "anary^", "9610504", "^^N", "||19", "ry^Ada", "a||19"] {
        for end in ["\n", "\r", "\r\n", "\n\n"] {
            let broken = whole.replacen(place, &format!("\n{place}"), 1).replace('\n', end);
            let message = Message::parse_text(&broken).unwrap();
            assert_eq!(message, standard, "{broken:?}");
            assert_eq!(message.warnings().len(), 1);
            assert_eq!(message.warnings()[0].position.to_string(), "line 3");
        }
    }
    let tail = Message::parse_text(&format!("{whole}\n-- end of file --\n")).unwrap();
    assert_eq!((&tail, tail.warnings().len()), (&standard, 1));
}

#[test]
fn malformed_messages_are_rejected_with_a_position() {
    let cases = [
        ("", "MED-HL7-001 at line 1"),
        ("PID|1", "MED-HL7-001 at line 1"),
        ("msh|^~\\&|A", "MED-HL7-001 at line 1"),
        ("MSH", "MED-HL7-002 at MSH-1"),
        ("MSH|^^\\&|A", "MED-HL7-002 at MSH-2"),
        ("MSHA^~\\&|A", "MED-HL7-001 at line 1"),
        ("MSH|^~\\&|A\rPIDX|1", "MED-HL7-013 at line 2"),
        ("MSH|^~\\&|A\rPV|1", "MED-HL7-013 at line 2"),
        ("MSH|^~\\&|A\rEVN|1\r P1|1", "MED-HL7-013 at line 3"),
        ("MSH|^~\\&|A\rpv-1|1", "MED-HL7-013 at line 2"),
        ("MSH|^~\\&|A\rMSH|^~\\&|B", "MED-HL7-013 at line 2"),
    ];
    for (text, expected) in cases {
        let error = Message::parse(text.as_bytes()).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{text:?} gave {error}");
    }
}

#[test]
fn limits_are_enforced_lim_1() {
    let many_fields = format!("MSH|^~\\&|A\rPID{}", "|".repeat(1_001));
    let many_segments = format!("MSH|^~\\&|A\r{}", "ZZZ\r".repeat(50_000));
    let large = format!("MSH|^~\\&|{}", "x".repeat(16 << 20));
    for text in [many_fields, many_segments, large] {
        let error = Message::parse(text.as_bytes()).unwrap_err();
        assert_eq!(error.code, ErrorCode::Hl7TooLarge);
    }
}

/// PHI-1: neither `Debug` output nor errors contain message content.
#[test]
fn debug_and_errors_contain_no_content_phi_1() {
    let message = Message::parse(&admission()).unwrap();
    let incoming = crate::fixture::read(&admission()).unwrap();
    let debug_texts = [
        format!("{message:?} {:?}", message.segments().collect::<Vec<_>>()),
        format!("{:?}", message.field("PID", 5)),
        format!("{incoming:?}"),
    ];
    for text in debug_texts {
        for canary in ["Canary", "Ada", "4711", "555-0100", "Quay", "1961"] {
            assert!(!text.contains(canary), "{canary} in {text}");
        }
    }
    for (from, to) in [("19610504", "CANARY"), ("PV1|1", "CANARY|1"), ("20261120083000", "CANARY")]
    {
        let read = crate::fixture::read(&replaced(&admission(), from, to));
        let errors = read.map_or_else(|error| vec![error], |incoming| incoming.warnings);
        let text = format!("{errors:?} {}", errors[0]);
        assert!(!text.contains("CANARY"), "{text}");
    }
}

fn any_field() -> impl Strategy<Value = String> {
    prop_oneof![
        "[ -~]{0,12}",
        "[\\\\|^~&#\"\\x00-\\x1F]{0,6}",
        "\\PC{0,8}",
        Just("\"\"".to_owned()),
        Just(String::new()),
    ]
}

const SEGMENTS: &str = "(\r(PID|PV1|OBX|OBR|EVN|MRG|PRT)(\\|[0-9A-Z^~&\"\\\\.+-]{0,9}){0,24}){0,6}";

proptest! {
    #[test]
    fn encoding_is_undone_by_parsing(
        fields in proptest::collection::vec(proptest::collection::vec(any_field(), 1..4), 1..8),
        header in prop_oneof![Just("MSH|^~\\&"), Just("MSH#!@%*"), Just("MSH|^~\\&#")],
    ) {
        let delimiters = schema_hl7::delimiters::Delimiters::of_header(header.as_bytes()).unwrap();
        let [field, component] = [delimiters.field, delimiters.component].map(char::from);
        let mut text = format!("{header}\rZZZ");
        for components in &fields {
            text.push(field);
            let escaped: Vec<String> =
                components.iter().map(|one| escape(one, &delimiters)).collect();
            text.push_str(&escaped.join(&component.to_string()));
        }
        let message = Message::parse_text(&text).unwrap();
        for (index, components) in fields.iter().enumerate() {
            let found = message.field("ZZZ", index + 1);
            for (place, expected) in components.iter().enumerate() {
                let part = found.component(place + 1);
                prop_assert_eq!(part.text(), expected.as_str());
                prop_assert!(!part.is_null());
            }
        }
        let again = Message::parse(&message.to_bytes().unwrap()).unwrap();
        prop_assert_eq!(again, message);
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        schema_hl7::fuzz_entry(&bytes);
    }

    #[test]
    fn arbitrary_segments_do_not_panic(body in SEGMENTS) {
        for kind in ["ADT^A01", "ADT^A40", "ADT^A37", "ADT^A08", "ORU^R01"] {
            let text = format!("MSH|^~\\&|A|B|C|D|20261120||{kind}|1|P|2.5{body}");
            schema_hl7::fuzz_entry(text.as_bytes());
        }
    }
}
