//! Tests generated acknowledgements against the rules for TA1, 997 and 999.

use schema_x12::{Verdict, X12Acknowledgement};

use crate::{file, reading};

const CLAIM: &str = "BHT*0019*00*1*20261201*1100*CH
    HL*1**20*1
    NM1*85*2*CLINIC*****XX*1234567893
    HL*2*1*22*0
    SBR*P*18*******CI
    NM1*IL*1*DOE*ANNA****MI*A1
    NM1*PR*2*PAYER*****PI*P1
    CLM*C1*100.00***11:B:1*Y*A*Y*Y
    HI*ABK:I10
    LX*1
    SV1*HC:99213*100.00*UN*1***1
    DTP*472*D8*20261115";

fn answers(text: &str) -> Vec<X12Acknowledgement> {
    schema_x12::acknowledge(text.as_bytes(), &reading(), 5).unwrap()
}

/// Returns the verdict and the acknowledgement's segments from AK1 to AK9, plus any TA1.
fn ack_summary(text: &str) -> (Verdict, Vec<String>) {
    let answer = answers(text).remove(0);
    let lines = answer.text.expose().lines().map(|line| line.trim_end_matches('~').to_owned());
    let is_reported =
        |line: &String| ["AK", "IK", "CTX", "TA1"].iter().any(|name| line.starts_with(name));
    (answer.verdict, lines.filter(is_reported).collect())
}

#[test]
fn valid_file_is_accepted() {
    let text = file("HC", "005010X222A1", CLAIM);
    let answer = answers(&text).remove(0);
    assert_eq!((answer.interchange.as_str(), answer.verdict), ("000000042", Verdict::Accepted));
    let expected = "\
ISA*00*          *00*          *ZZ*RECEIVER       *ZZ*SENDER         *\
261224*0700*^*00501*000000005*0*T*:~
GS*FA*RECEIVER*SENDER*20261224*0700*5001*X*005010X231A1~
ST*999*0001*005010X231A1~
AK1*HC*7*005010X222A1~
AK2*837*0001*005010X222A1~
IK5*A~
AK9*A*1*1*1~
SE*6*0001~
GE*1*5001~
IEA*1*000000005~
";
    assert_eq!(answer.text.expose(), expected);
}

#[test]
fn ta1_is_sent_when_requested() {
    let text = file("HC", "005010X222A1", CLAIM).replace("000000042*0*T", "000000042*1*T");
    assert_eq!(ack_summary(&text).1[0], "TA1*000000042*261201*1200*A*000");
}

#[test]
fn envelope_mismatches_are_reported_with_their_codes() {
    let plain = file("HC", "005010X222A1", CLAIM);
    let cases = [
        ("SE*14*0001", "SE*15*0001", Verdict::Rejected, "IK5*R*4"),
        ("SE*14*0001", "SE*14*0002", Verdict::Rejected, "IK5*R*3"),
        ("SE*14*0001~\n", "", Verdict::Rejected, "IK5*R*2"),
        ("GE*1*7", "GE*2*7", Verdict::AcceptedWithErrors, "AK9*E*2*1*1*5"),
        ("GE*1*7", "GE*1*8", Verdict::AcceptedWithErrors, "AK9*E*1*1*1*4"),
        ("GE*1*7~\n", "", Verdict::AcceptedWithErrors, "AK9*E*1*1*1*3"),
        ("IEA*1*", "IEA*2*", Verdict::AcceptedWithErrors, "TA1*000000042*261201*1200*E*021"),
        (
            "IEA*1*000000042",
            "IEA*1*000000043",
            Verdict::AcceptedWithErrors,
            "TA1*000000042*261201*1200*E*001",
        ),
        ("IEA*1*000000042~\n", "", Verdict::AcceptedWithErrors, "TA1*000000042*261201*1200*R*023"),
    ];
    for (from, to, verdict, expected) in cases {
        let (found, lines) = ack_summary(&plain.replace(from, to));
        assert_eq!(found, verdict, "{to}");
        assert!(lines.iter().any(|line| line == expected), "{to}: {lines:?}");
    }
}

#[test]
fn invalid_segments_and_elements_are_reported_with_their_codes() {
    let cases: [(&str, &str, &[&str]); 12] = [
        ("HI*ABK:I10", "REF*EA*7", &["IK3*HI*11**3", "CTX*CLM01:C1", "IK5*E*5"]),
        ("HI*ABK:I10", "HI*ABK:I10~XYZ*1", &["IK3*XYZ*11**1", "CTX*CLM01:C1", "IK5*R*4*5"]),
        ("NM1*PR*2*PAYER*****PI*P1", "LUI***ES", &["IK3*LUI*8**6", "IK5*E*5"]),
        (
            "D8*20261115",
            "D8*20261315",
            &["IK3*DTP*13**8", "CTX*CLM01:C1", "IK4*3*1251*8*20261315", "IK5*E*5"],
        ),
        ("DTP*472", "DTP*999", &["IK3*DTP*13**8", "CTX*CLM01:C1", "IK4*1*374*7*999", "IK5*E*5"]),
        ("HL*2*1*22*0", "HL*2*1*22*7", &["IK3*HL*5**8", "IK4*4*736*7*7", "IK5*E*5"]),
        ("NM1*85*2*", "NM1*85**", &["IK3*NM1*4**8", "IK4*2*1065*1", "IK5*E*5"]),
        ("SBR*P*18*", "SBR*P*188*", &["IK3*SBR*6**8", "IK4*2*1069*5*188", "IK5*E*5"]),
        (
            "UN*1***1",
            "UN*one***1",
            &["IK3*SV1*12**8", "CTX*CLM01:C1", "IK4*4*380*6*one", "IK5*E*5"],
        ),
        ("SBR*P*18*******CI", "DMG*D8*19700102*F", &["IK3*SBR*6**3", "IK5*E*5"]),
        // No part of the transaction could be accepted.
        (
            "CLM*C1*100.00",
            "CLM*C1*much",
            &["IK3*CLM*9**8", "CTX*CLM01:C1", "IK4*2*782*6*much", "IK5*R*5"],
        ),
        (
            "SV1*HC:99213*100.00*UN*1***1",
            "NTE*ADD*NOTHING",
            &["IK3*LX*11**I6", "CTX*CLM01:C1", "IK3*SV1*12**3", "CTX*CLM01:C1", "IK5*R*5"],
        ),
    ];
    for (from, to, expected) in cases {
        let text = file("HC", "005010X222A1", CLAIM).replace(from, to);
        let (_, lines) = ack_summary(&text);
        let inner = &lines[2..lines.len() - 1];
        assert_eq!(inner, expected, "{to}");
    }
}

#[test]
fn one_of_two_transactions_is_accepted() {
    let plain = file("HC", "005010X222A1", CLAIM);
    let begin = plain.find("ST*837").unwrap();
    let end = plain.find("GE*1").unwrap();
    let second = plain[begin..end].replace("*0001", "*0002").replace("SE*14", "SE*99");
    let text = format!("{}{second}GE*2*7~\nIEA*1*000000042~\n", &plain[..end]);
    let (verdict, lines) = ack_summary(&text);
    assert_eq!(verdict, Verdict::PartlyAccepted);
    assert_eq!(lines.last().unwrap(), "AK9*P*2*2*1");
    let twice = text.replace("*0002", "*0001");
    assert!(ack_summary(&twice).1.contains(&"IK5*R*4*23".to_owned()));
}

#[test]
fn version_4010_is_acknowledged_with_997() {
    let text = file("HC", "004010X098A1", CLAIM).replace("UN*1*", "UN*one*");
    let answer = answers(&text).remove(0).text.expose().clone();
    for expected in [
        "*U*00401*",
        "*X*004010~",
        "ST*997*0001~",
        "AK1*HC*7~",
        "AK2*837*0001~",
        "AK3*SV1*12**8~",
        "AK4*4*380*6*one~",
        "AK5*E*5~",
    ] {
        assert!(answer.contains(expected), "{expected}\n{answer}");
    }
    assert!(!answer.contains("CTX"));
}

#[test]
fn acks_are_not_acknowledged_and_rejections_are_reported() {
    let answer = file("FA", "005010X231A1", "AK1*HC*7\nAK2*837*0001\nIK5*A\nAK9*A*1*1*1")
        .replace("ST*FA", "ST*999");
    assert!(answers(&answer).is_empty());
    assert!(schema_x12::read(answer.as_bytes(), &reading()).unwrap().is_empty());
    let refused = answer.replace("IK5*A", "IK5*R*5").replace("AK9*A*1*1*1", "AK9*R*1*1*0");
    let parts = schema_x12::read(refused.as_bytes(), &reading()).unwrap();
    let expected = "the receiver rejected transaction 0001 (837) that we sent, codes 5";
    assert_eq!((parts.len(), parts[0].left[0].reason.as_str()), (1, expected));
}

#[test]
fn other_transactions_are_not_supported() {
    let (verdict, lines) = ack_summary(&file("PO", "005010", "BEG*00*SA*1"));
    assert_eq!(verdict, Verdict::Rejected);
    assert!(lines.contains(&"IK5*R*1".to_owned()), "{lines:?}");
}
