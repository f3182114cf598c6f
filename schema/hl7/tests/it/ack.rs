//! Tests of ACKs: addressing, echoed fields and the two ERR formats.

use schema_hl7::ack::{
    AckCode, AckProblem, Acknowledgement, acknowledge, condition, expects_single_ack, messages,
    requested_acks,
};
use schema_hl7::time::SourceZone;
use schema_hl7::{Header, Message, MessagePosition};
use schema_types::error_code::ErrorCode;

use crate::fixture::{RECEIVED_AT, admission, read, replaced};

fn answer(request: &[u8], code: AckCode) -> String {
    let header = Header::salvage(request);
    let error = read(request).err();
    let problems: Vec<AckProblem<'_>> = error.as_ref().map(AckProblem::from).into_iter().collect();
    let answer =
        Acknowledgement { code, note: "", control_id: "M1", at: RECEIVED_AT, problems: &problems };
    String::from_utf8(acknowledge(header.as_ref(), &answer)).unwrap()
}

#[test]
fn acceptance_goes_back_to_the_sender() {
    assert_eq!(
        answer(&admission(), AckCode::Accept),
        "MSH|^~\\&|MED|NORTH|APP|NORTH|20261123000000+0000||ACK^A01^ACK|M1|P|2.5.1\
         ||||||UNICODE UTF-8\rMSA|AA|C1\r"
    );
}

#[test]
fn errors_report_position_condition_and_code() {
    let request = replaced(&admission(), "4711^^^NORTH^MR", "");
    let text = answer(&request, AckCode::Error);
    let lines: Vec<&str> = text.split('\r').collect();
    assert_eq!(lines[1], "MSA|AE|C1");
    assert_eq!(
        lines[2],
        "ERR||PID^1^3|101^Required field missing^HL70357|E\
         |MED-HL7-009^the field is required^L||PID-3|the field is required"
    );
}

#[test]
fn versions_before_2_5_get_the_legacy_err_format() {
    let request = replaced(&admission(), "|2.5.1|", "|2.3|");
    let request = replaced(&request, "4711^^^NORTH^MR", "");
    let text = answer(&request, AckCode::Error);
    let lines: Vec<&str> = text.split('\r').collect();
    assert_eq!(lines[1], "MSA|AE|C1|MED-HL7-009 at PID-3: the field is required");
    assert_eq!(lines[2], "ERR|PID^1^3^101&Required field missing&HL70357");
}

#[test]
fn delimiters_of_the_sender_are_used() {
    let request = b"MSH#!@%*#A#B#C#D#20261120##ADT!A01#X%F%1#P#2.5\rPID#1\r";
    let text = answer(request, AckCode::Error);
    assert!(text.starts_with("MSH#!@%*#C#D#A#B#"), "{text}");
    assert!(text.contains("\rMSA#AE#X%F%1\r"), "{text}");
    assert!(Message::parse(text.as_bytes()).is_ok());
}

#[test]
fn a_message_without_a_header_gets_an_unaddressed_rejection() {
    let text = answer(b"PID|1||4711", AckCode::Reject);
    let lines: Vec<&str> = text.split('\r').collect();
    assert_eq!(lines[0], "MSH|^~\\&|||||20261123000000+0000||ACK|M1|P|2.5.1");
    assert_eq!(lines[1], "MSA|AR");
    assert!(lines[2].contains("MED-HL7-001"));
}

#[test]
fn an_unsupported_version_is_acknowledged_in_version_2_5_1() {
    let request = replaced(&admission(), "|2.5.1|", "|9.9|");
    let text = answer(&request, AckCode::Reject);
    assert!(text.contains("|P|2.5.1|") && text.contains("MSA|AR|C1"), "{text}");
}

#[test]
fn the_character_set_of_the_sender_is_used() {
    let header = "MSH|^~\\&|B\u{E4}r|N|||20261120||ADT^A01|1|P|2.5||||||8859/1\r";
    let latin: Vec<u8> = header.chars().map(|c| u8::try_from(c).unwrap()).collect();
    let message = Message::parse(&latin).unwrap();
    let header = Header::of(&message, &SourceZone::UTC);
    let plain = Acknowledgement {
        code: AckCode::Accept,
        note: "duplicate",
        control_id: "M1",
        at: RECEIVED_AT,
        problems: &[],
    };
    let bytes = acknowledge(Some(&header), &plain);
    assert!(bytes.windows(3).any(|three| three == b"B\xE4r"));
    assert!(bytes.windows(17).any(|part| part == b"MSA|AA|1|duplicat"));
}

#[test]
fn each_mode_gets_the_requested_acknowledgements() {
    let cases = [
        ("", "", "AA", "AE", "AR"),
        ("AL", "NE", "CA", "CE", "CR"),
        ("AL", "", "CA", "CE", "CR"),
        ("AL", "AL", "CA AA", "CE", "CR"),
        ("AL", "ER", "CA", "CE", "CR"),
        ("AL", "SU", "CA AA", "CE", "CR"),
        ("NE", "AL", "AA", "AE", "AR"),
        ("", "AL", "AA", "AE", "AR"),
        ("ER", "AL", "AA", "CE", "CR"),
        ("SU", "AL", "CA AA", "AE", "AR"),
        ("SU", "ER", "CA", "AE", "AR"),
        ("NE", "ER", "", "AE", "AR"),
        ("NE", "NE", "", "", ""),
        ("ER", "NE", "", "CE", "CR"),
        ("al", "ne", "CA", "CE", "CR"),
    ];
    for (accept, application, success, error, reject) in cases {
        let request = replaced(&admission(), "|||AL|NE|", &format!("|||{accept}|{application}|"));
        let header = Header::salvage(&request).unwrap();
        let outcomes =
            [(AckCode::Accept, success), (AckCode::Error, error), (AckCode::Reject, reject)];
        for (outcome, expected) in outcomes {
            let codes: Vec<&str> =
                requested_acks(Some(&header), outcome).into_iter().map(AckCode::as_str).collect();
            assert_eq!(codes.join(" "), expected, "{accept} {application} {outcome:?}");
        }
        let is_once = [success, error, reject].iter().all(|codes| codes.len() == 2);
        assert_eq!(expects_single_ack(&header), is_once, "{accept} {application}");
    }
    assert_eq!(requested_acks(None, AckCode::Reject), [AckCode::Reject]);
}

#[test]
fn two_acknowledgements_are_two_messages_and_a_batch_is_one() {
    let first = answer(&admission(), AckCode::CommitAccept);
    let second = answer(&admission(), AckCode::Accept);
    let both = format!("{first}{second}");
    assert_eq!(
        messages(both.as_bytes()).collect::<Vec<_>>(),
        [first.as_bytes(), second.as_bytes()]
    );
    assert_eq!(messages(b"").count(), 0);
    let batch = format!("BHS|^~\\&\r{both}BTS|2\r");
    assert_eq!(messages(batch.as_bytes()).count(), 1);
}

/// An ACK for a message accepted with warnings lists their positions and reports no error.
#[test]
fn an_accepting_ack_can_include_warnings() {
    let position = MessagePosition::segment("OBX", 2).with_field(5);
    let warning =
        |reason| AckProblem { code: ErrorCode::Hl7DataType, position, reason, is_warning: true };
    let problems = [warning("the value is not a number"), warning("the unit is unknown, too")];
    let answer_to = |version: &str| {
        let request = replaced(&admission(), "|2.5.1|", &format!("|{version}|"));
        let header = Header::salvage(&request).unwrap();
        let code = AckCode::Accept;
        let answer = Acknowledgement {
            code,
            note: "",
            control_id: "M1",
            at: RECEIVED_AT,
            problems: &problems,
        };
        String::from_utf8(acknowledge(Some(&header), &answer)).unwrap()
    };
    let text = answer_to("2.5.1");
    let errors: Vec<&str> = text.split('\r').filter(|line| line.starts_with("ERR")).collect();
    assert_eq!(errors.len(), 2, "{text}");
    assert!(text.contains("\rMSA|AA|C1\r"), "{text}");
    assert!(errors[0].starts_with("ERR||OBX^2^5|102^Data type error^HL70357|W|MED-HL7-010^"));
    let text = answer_to("2.3");
    assert!(!text.contains("ERR"), "{text}");
    let expected_msa = "MSA|AA|C1|MED-HL7-010 at OBX[2]-5: the value is not a number\r";
    assert!(text.ends_with(expected_msa), "{text}");
}

#[test]
fn utf_16_messages_are_acknowledged_in_utf_8() {
    let request = replaced(&admission(), "UNICODE UTF-8", "UNICODE UTF-16");
    let text = String::from_utf8(request).unwrap();
    let wide: Vec<u8> =
        std::iter::once(0xFEFF).chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    let header = Header::of(&Message::parse(&wide).unwrap(), &SourceZone::UTC);
    let answer = Acknowledgement {
        code: AckCode::Accept,
        note: "",
        control_id: "M1",
        at: RECEIVED_AT,
        problems: &[],
    };
    let text = String::from_utf8(acknowledge(Some(&header), &answer)).unwrap();
    assert!(text.contains("|UNICODE UTF-8\r"), "{text}");
}

#[test]
fn every_code_of_this_format_has_a_condition() {
    for code in ErrorCode::ALL.iter().filter(|code| code.as_str().starts_with("MED-HL7")) {
        assert_ne!(condition(*code).0, "207", "{code}");
    }
    assert_eq!(condition(ErrorCode::Overloaded).0, "207");
}
