//! Tests with malformed, truncated and large files.

use schema_types::error_code::ErrorCode;

use crate::corpus::files;
use crate::{file, read, reading, resource};

/// Builds a file with one claim per amount, all for the same subscriber.
fn claims(amounts: &[&str]) -> String {
    let mut body = "BHT*0019*00*1*20261201*1100*CH
        HL*1**20*1
        NM1*85*2*CLINIC*****XX*1234567893
        HL*2*1*22*0
        SBR*P*18*******CI
        NM1*IL*1*DOE*ANNA****MI*A1
        NM1*PR*2*PAYER*****PI*P1"
        .to_owned();
    for (at, amount) in amounts.iter().enumerate() {
        body += &format!(
            "\nCLM*C{at}*{amount}***11:B:1*Y*A*Y*Y
            LX*1
            SV1*HC:99213*{amount}*UN*1***1"
        );
    }
    file("HC", "005010X222A1", &body)
}

#[test]
fn malformed_claim_is_skipped_and_the_rest_are_read() {
    let parts = read(&claims(&["10.00", "ten", "30.00"]));
    let kept: Vec<bool> = parts.iter().map(|part| !part.drafts.is_empty()).collect();
    assert_eq!(kept, [true, false, true]);
    let left = &parts[1].left[0];
    assert_eq!((left.code, left.place.as_str()), (ErrorCode::FileValue, "ST[1].CLM[12]"));
    assert!(!left.reason.contains("ten"));
    // The skipped claim can be corrected and reparsed from its own bytes.
    let own = String::from_utf8(parts[1].bytes.expose().clone()).unwrap();
    let mended = read(&own.replace("ten", "20.00"));
    assert_eq!(resource(&mended[0], "Claim")["total"]["value"].to_string(), "20.00");
}

#[test]
fn a_claim_with_too_many_lines_is_skipped_lim_1() {
    let line = "SV1*HC:99213*10.00*UN*1***1";
    let file = claims(&["10.00", "20.00"]).replace(line, &vec![line; 1_000].join("~LX*2~"));
    let parts = read(&file);
    assert_eq!(parts[0].left[0].code, ErrorCode::FileTooLarge);
    assert!(parts[0].drafts.is_empty() && !parts[1].drafts.is_empty());
}

#[test]
fn last_claim_of_a_truncated_file_is_skipped() {
    let whole = claims(&["10.00", "20.00", "30.00"]);
    let cut = whole.find("SV1*HC:99213*30").unwrap() + 12;
    let parts = read(&whole[..cut]);
    let left: Vec<Option<ErrorCode>> =
        parts.iter().map(|part| part.left.first().map(|left| left.code)).collect();
    assert_eq!(left, [None, None, Some(ErrorCode::FileCut)]);
}

#[test]
fn unsupported_and_missing_transactions_are_reported() {
    let parts =
        schema_x12::read(file("PO", "005010", "BEG*00*SA*1").as_bytes(), &reading()).unwrap();
    assert_eq!(parts[0].left[0].code, ErrorCode::FileKind);
    let refused = |text: &str| schema_x12::read(text.as_bytes(), &reading()).unwrap_err().code;
    assert_eq!(refused("MSH|^~\\&|"), ErrorCode::FileUnreadable);
    let empty: String = claims(&[]).lines().take(1).collect();
    assert_eq!(refused(&empty), ErrorCode::FileMissing);
    assert_eq!(refused("ISA*00*"), ErrorCode::FileUnreadable);
}

#[test]
fn claim_without_a_named_patient_is_skipped() {
    let text = claims(&["10.00"]).replace("NM1*IL*1*DOE*ANNA****MI*A1", "NM1*IL*1");
    let parts = schema_x12::read(text.as_bytes(), &reading()).unwrap();
    assert_eq!(parts[0].left[0].code, ErrorCode::FilePerson);
}

#[test]
fn each_of_ten_thousand_members_retains_only_its_own_segments() {
    let mut body = "BGN*00*1*20261201*1100****4
        N1*P5*EMPLOYER*FI*123456780
        N1*IN*HEALTH PLAN*FI*987654320"
        .to_owned();
    for member in 0..10_000 {
        body += &format!(
            "\nINS*Y*18*030*XN*A***FT\nREF*0F*M{member}\nNM1*IL*1*DOE*ANNA\nHD*030**HLT\n\
             DTP*348*D8*20260101"
        );
    }
    let parts = schema_x12::read(file("BE", "005010X220A1", &body).as_bytes(), &reading()).unwrap();
    assert_eq!(parts.len(), 10_000);
    assert!(parts.iter().all(|part| part.drafts.len() == 4 && part.bytes.expose().len() < 600));
    let last = String::from_utf8(parts[9_999].bytes.expose().clone()).unwrap();
    assert!(last.contains("REF*0F*M9999~") && !last.contains("M9998"));
}

/// A deterministic pseudo-random number generator.
struct Numbers(u64);

impl Numbers {
    fn below(&mut self, limit: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % limit.max(1)
    }
}

#[test]
fn fuzz_smoke_corrupt_input_never_panics() {
    read_corrupted(vec![claims(&["10.00", "20.00"]).into_bytes()]);
}

#[schema_testing::requires(corpus)]
#[test]
fn fuzz_smoke_corrupt_corpus_never_panics() {
    read_corrupted(files().into_iter().map(|(_, bytes)| bytes).collect());
}

/// Reads randomly corrupted copies of each source, and checks that all output is valid FHIR.
fn read_corrupted(sources: Vec<Vec<u8>>) {
    let mut numbers = Numbers(7);
    let mut wrong = std::collections::BTreeSet::new();
    for source in sources {
        for _ in 0..4 {
            let mut damaged = source.clone();
            for _ in 0..=numbers.below(6) {
                let at = numbers.below(damaged.len());
                match numbers.below(4) {
                    0 => damaged.truncate(at.max(1)),
                    1 => damaged[at] = b"*~:^\n\xFF0Z"[numbers.below(8)],
                    2 => drop(damaged.drain(at..(at + numbers.below(60)).min(damaged.len()))),
                    _ => {
                        let copy = damaged[at..(at + 80).min(damaged.len())].to_vec();
                        damaged.splice(at..at, copy);
                    }
                }
                if damaged.is_empty() {
                    damaged.push(b'I');
                }
            }
            let parts = schema_x12::read(&damaged, &reading()).unwrap_or_default();
            wrong.extend(parts.iter().flat_map(crate::errors).map(|error| {
                let (_, what) = error.split_once("] ").unwrap();
                what.replace(|letter: char| letter.is_ascii_digit(), "")
            }));
            let _ = schema_x12::acknowledge(&damaged, &reading(), 1);
        }
    }
    assert_eq!(wrong.into_iter().collect::<Vec<_>>(), [""; 0]);
}
