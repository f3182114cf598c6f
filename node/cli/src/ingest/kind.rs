//! Detects a file's format from its name and first bytes.

use schema_conversion::Format as Foreign;

/// The values of the `--format` option.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// Detect from the file name and content
    Auto,
    /// HL7 v2 messages, batches or recorded MLLP streams
    Hl7,
    /// FHIR R4: JSON, NDJSON or XML
    Fhir,
    /// Clinical documents: C-CDA, eICR, RR
    Cda,
    /// X12: claims, payments, enrolment
    X12,
    /// DICOM
    Dicom,
    /// Open mHealth data points
    OpenMhealth,
    /// Apple Health export
    AppleHealth,
    /// Fitbit tables
    Fitbit,
    /// Device gateway messages in JSON
    DeviceMessages,
    /// Tables, converted with the mapping of their source system
    Table,
}

impl Format {
    /// Returns the corresponding import format, if the node converts this format to FHIR.
    const fn foreign(self) -> Option<Foreign> {
        match self {
            Self::Auto | Self::Hl7 | Self::Fhir => None,
            Self::Cda => Some(Foreign::Cda),
            Self::X12 => Some(Foreign::X12),
            Self::Dicom => Some(Foreign::Dicom),
            Self::OpenMhealth => Some(Foreign::OpenMHealth),
            Self::AppleHealth => Some(Foreign::AppleHealth),
            Self::Fitbit => Some(Foreign::Fitbit),
            Self::DeviceMessages => Some(Foreign::DeviceMessages),
            Self::Table => Some(Foreign::Table),
        }
    }
}

/// The detected content of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Hl7,
    /// FHIR resources in JSON: a single resource, an array or concatenated resources.
    Json,
    /// FHIR resources in a file whose extension indicates one resource per line.
    Lines,
    /// A FHIR resource in XML.
    Xml,
    /// A file that the node converts to FHIR.
    Foreign(Foreign),
    /// A file that is not sent, with the reason.
    Skipped(&'static str),
}

/// The number of leading bytes examined to detect the format.
pub(crate) const HEAD_BYTES: usize = 4_096;

/// A file that has only white space.
const EMPTY: Kind = Kind::Skipped("empty");
/// Lower-case name prefixes of ancillary files, such as READMEs.
const ACCOMPANYING: [&str; 5] = ["readme", "license", "licence", "._", ".ds_store"];

/// Returns whether an archive member is empty or ancillary, so that skipping it loses no data.
pub(crate) fn is_without_data(path: &str, kind: Kind) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path).to_ascii_lowercase();
    let is_accompanying = ACCOMPANYING.iter().any(|prefix| name.starts_with(prefix));
    kind == EMPTY || is_accompanying && matches!(kind, Kind::Skipped(_))
}

/// Detects a file's kind from its name (without `.gz`) and its first bytes.
pub(crate) fn detect_kind(name: &str, head: &[u8], format: Format) -> Kind {
    let lower = name.to_ascii_lowercase();
    let (_, extension) = lower.rsplit_once('.').unwrap_or(("", ""));
    let is_lines = matches!(extension, "ndjson" | "jsonl");
    if format == Format::Hl7 {
        return Kind::Hl7;
    }
    if format == Format::Fhir {
        return match first_byte(head) {
            _ if is_lines => Kind::Lines,
            Some(b'<') => Kind::Xml,
            Some(_) | None => Kind::Json,
        };
    }
    if let Some(foreign) = format.foreign() {
        return Kind::Foreign(foreign);
    }
    let first = first_byte(head);
    match Foreign::guess(name, head) {
        // Many tables do not contain measurements, so tables are ingested only with an explicit
        // `--format`.
        None | Some(Foreign::Hl7 | Foreign::Table) => {}
        Some(Foreign::Fhir) if first != Some(b'<') => {}
        Some(Foreign::Fhir) => return Kind::Xml,
        Some(foreign) => return Kind::Foreign(foreign),
    }
    match (extension, first) {
        (_, None) => EMPTY,
        ("xml", _) | (_, Some(b'<')) => Kind::Skipped("XML"),
        ("ndjson" | "jsonl", _) => Kind::Lines,
        ("json", Some(b'{')) => Kind::Json,
        ("json", Some(b'[')) if is_list_of_objects(head) => Kind::Json,
        ("json", Some(_)) => Kind::Skipped("JSON, but not a resource"),
        ("hl7" | "er7" | "msg" | "bin", Some(_)) => Kind::Hl7,
        (_, Some(b'{')) => Kind::Json,
        (_, Some(b'[')) if is_list_of_objects(head) => Kind::Json,
        (_, Some(_)) if looks_like_hl7(head) => Kind::Hl7,
        (_, Some(_)) => Kind::Skipped("no format that is known"),
    }
}

fn first_byte(head: &[u8]) -> Option<u8> {
    head.iter().find(|byte| !byte.is_ascii_whitespace() && !is_bom_byte(**byte)).copied()
}

fn is_list_of_objects(head: &[u8]) -> bool {
    let mut bytes = head.iter().filter(|byte| !byte.is_ascii_whitespace() && !is_bom_byte(**byte));
    bytes.next() == Some(&b'[') && bytes.next() == Some(&b'{')
}

/// Returns whether the byte occurs in a byte-order mark.
const fn is_bom_byte(byte: u8) -> bool {
    matches!(byte, 0xEF | 0xBB | 0xBF | 0xFE | 0xFF)
}

/// Returns whether the data starts with a segment: three letters or digits and a separator,
/// possibly after framing bytes.
fn looks_like_hl7(head: &[u8]) -> bool {
    let plain: Vec<u8> = head.iter().copied().filter(|byte| *byte != 0).take(64).collect();
    let start = plain.iter().position(|byte| byte.is_ascii_alphanumeric()).unwrap_or(0);
    let segment = plain.get(start..).unwrap_or_default();
    let name = segment.get(..3).unwrap_or_default();
    let headers: [&[u8]; 3] = [b"MSH", b"FHS", b"BHS"];
    let is_header = headers.iter().any(|header| name.eq_ignore_ascii_case(header));
    let is_name = |byte: &u8| byte.is_ascii_uppercase() || byte.is_ascii_digit();
    let has_separator = segment.get(3) == Some(&b'|');
    is_header || (has_separator && name.len() == 3 && name.iter().all(is_name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_is_detected_from_name_and_content() {
        let skipped = Kind::Skipped;
        let cases: [(&str, &[u8], Kind); 24] = [
            ("a.hl7", b"MSH|^~\\&|", Kind::Hl7),
            ("a.HL7", b"PID|1", Kind::Hl7),
            ("a.txt", b"MSH|^~\\&|", Kind::Hl7),
            ("a.txt", b"\xEF\xBB\xBFMSH|^~\\&|", Kind::Hl7),
            ("a.txt", b"\xFF\xFEM\0S\0H\0|\0", Kind::Hl7),
            ("a.txt", b"PID|1||2", Kind::Hl7),
            ("a.bin", b"\x0BMSH|^~\\&|", Kind::Hl7),
            ("feed", b"\x0BMSH|^~\\&|", Kind::Hl7),
            ("LICENSE.txt", b"Apache License", skipped("no format that is known")),
            ("index.tsv", b"file\twhat", skipped("no format that is known")),
            ("a.xml", b"<x/>", skipped("XML")),
            ("a.json", b" \n{\"resourceType\"", Kind::Json),
            ("a.json", b"[1]", skipped("JSON, but not a resource")),
            ("a.json", b"\xEF\xBB\xBF[\r\n  {\"resourceType\"", Kind::Json),
            ("a", b"[{\"resourceType\"", Kind::Json),
            ("a.txt", b"[section]", skipped("no format that is known")),
            ("a.txt", b"{\"resourceType\"", Kind::Json),
            ("a.ndjson", b"{}", Kind::Lines),
            ("a.hl7", b"{\"x\"", Kind::Hl7),
            ("a.json", b" \n", skipped("empty")),
            ("a.xml", b"<Patient xmlns=\"http://hl7.org/fhir\">", Kind::Xml),
            ("a.xml", b"<ClinicalDocument xmlns=", Kind::Foreign(Foreign::Cda)),
            ("a.edi", b"ISA*00*", Kind::Foreign(Foreign::X12)),
            ("a.csv", b"day;value\n", skipped("no format that is known")),
        ];
        for (name, head, expected) in cases {
            assert_eq!(detect_kind(name, head, Format::Auto), expected, "{name}");
        }
        assert_eq!(detect_kind("a.tsv", b"x", Format::Hl7), Kind::Hl7);
        assert_eq!(detect_kind("a.ndjson", b"x", Format::Fhir), Kind::Lines);
    }
}
