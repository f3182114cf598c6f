//! Tests that a file parses identically in the layouts that editors and other systems produce.

use schema_conversion::Part;

use crate::{file, reading};

fn claim() -> String {
    file(
        "HC",
        "005010X222A1",
        "BHT*0019*00*1*20261201*1100*CH
        NM1*41*2*SENDER*****46*S1
        NM1*40*2*PAYER*****46*P1
        HL*1**20*1
        NM1*85*2*CLINIC*****XX*1234567893
        N3*1 MAIN ST
        N4*MIAMI*FL*33111
        HL*2*1*22*0
        SBR*P*18*******CI
        NM1*IL*1*MÜLLER*ANNA****MI*A1
        DMG*D8*19700102*F
        NM1*PR*2*PAYER*****PI*P1
        CLM*C1*100.00***11:B:1*Y*A*Y*Y
        HI*ABK:E1165*ABF:I10
        LX*1
        SV1*HC:99213:25*100.00*UN*1***1:2
        DTP*472*D8*20261115",
    )
}

fn drafts(parts: &[Part]) -> Vec<String> {
    let drafts = parts.iter().flat_map(|part| &part.drafts);
    drafts.map(|draft| format!("{:?} {}", draft.name, draft.resource.expose())).collect()
}

#[test]
fn every_layout_reads_the_same() {
    let plain = claim();
    let expected = drafts(&crate::read(&plain));
    assert_eq!(expected.len(), 5);
    let in_one_line = plain.replace("~\n", "~");
    let latin: Vec<u8> = plain.chars().map(|letter| u8::try_from(letter).unwrap()).collect();
    let utf_16: Vec<u8> = "\u{FEFF}"
        .chars()
        .chain(plain.chars())
        .collect::<String>()
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    let wrapped: Vec<String> = in_one_line
        .chars()
        .collect::<Vec<char>>()
        .chunks(80)
        .map(|line| line.iter().collect())
        .collect();
    let other_marks = plain.replace('*', "|").replace(':', "\\").replace('~', "!");
    let variants: [(&str, Vec<u8>); 12] = [
        ("one line", in_one_line.clone().into()),
        ("CRLF", plain.replace('\n', "\r\n").into()),
        ("line ends only", plain.replace("~\n", "\n").into()),
        ("CRLF only", plain.replace("~\n", "\r\n").into()),
        ("Latin-1", latin),
        ("UTF-16", utf_16),
        ("BOM and blank lines", format!("\u{FEFF}\n\n{}", plain.replace('\n', "\n\n")).into()),
        ("80 columns", wrapped.join("\r\n").into()),
        ("other marks", other_marks.into()),
        ("trailing blanks", plain.replace("~\n", " ~ \n").into()),
        ("trimmed ISA", plain.replace("          ", "").replace("  ", "").into()),
        ("indented", plain.replace('\n', "\n    ").into()),
    ];
    for (name, bytes) in variants {
        let parts = schema_x12::read(&bytes, &reading()).unwrap();
        assert_eq!(drafts(&parts), expected, "{name}");
    }
}

#[test]
fn one_file_can_mix_interchanges_with_different_delimiters() {
    let second = claim().replace('*', "|").replace("C1|", "C2|").replace('~', "'");
    let parts = crate::read(&(claim() + &second));
    let places: Vec<&str> = parts.iter().map(|part| part.place.as_str()).collect();
    assert_eq!(places, ["ST[1].CLM[14]", "ST[2].CLM[14]"]);
}

#[test]
fn missing_or_miscounted_trailers_are_tolerated() {
    let plain = claim();
    let expected = drafts(&crate::read(&plain));
    let without = |name: &str| -> String {
        plain
            .lines()
            .filter(|line| !line.starts_with(name))
            .map(|line| format!("{line}\n"))
            .collect()
    };
    let variants = [
        plain.replace("SE*19*", "SE*7*"),
        plain.replace("GE*1*7", "GE*3*8"),
        plain.replace("IEA*1*000000042", "IEA*9*1"),
        without("SE*"),
        without("GE*"),
        without("IEA*"),
        without("GS*"),
        plain.replace("HI*ABK:E1165*ABF:I10~", "HI*ABK:E1165*ABF:I10"),
    ];
    for variant in variants {
        let parts = schema_x12::read(variant.as_bytes(), &reading()).unwrap();
        assert_eq!(drafts(&parts), expected, "{variant}");
    }
}
