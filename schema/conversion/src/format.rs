//! Detects the format of a file from its first bytes and its name.

/// The file formats that a node accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Format {
    /// HL7 v2 messages, batches or recorded MLLP streams.
    Hl7,
    /// FHIR R4, in JSON or XML.
    Fhir,
    /// A clinical document (C-CDA, eICR, RR).
    Cda,
    /// X12.
    X12,
    /// DICOM.
    Dicom,
    /// Open mHealth data points.
    OpenMHealth,
    /// An Apple Health export.
    AppleHealth,
    /// Fitbit CSV tables.
    Fitbit,
    /// Device gateway messages, in JSON.
    DeviceMessages,
    /// A table that is converted with its source's mapping.
    Table,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 10] = [
        Self::Hl7,
        Self::Fhir,
        Self::Cda,
        Self::X12,
        Self::Dicom,
        Self::OpenMHealth,
        Self::AppleHealth,
        Self::Fitbit,
        Self::DeviceMessages,
        Self::Table,
    ];

    /// Returns the name used in commands and requests.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Hl7 => "hl7",
            Self::Fhir => "fhir",
            Self::Cda => "cda",
            Self::X12 => "x12",
            Self::Dicom => "dicom",
            Self::OpenMHealth => "open-mhealth",
            Self::AppleHealth => "apple-health",
            Self::Fitbit => "fitbit",
            Self::DeviceMessages => "device-messages",
            Self::Table => "table",
        }
    }

    /// Returns the media type under which files of this format are stored.
    #[must_use]
    pub const fn media_type(self) -> &'static str {
        match self {
            Self::Hl7 => "x-application/hl7-v2+er7",
            Self::Fhir => "application/fhir+json",
            Self::Cda => "application/hl7-cda+xml",
            Self::X12 => "application/edi-x12",
            Self::Dicom => "application/dicom",
            Self::OpenMHealth => "application/vnd.openmhealth+json",
            Self::AppleHealth => "application/vnd.apple.health+xml",
            Self::Fitbit => "text/vnd.fitbit+csv",
            Self::DeviceMessages => "application/vnd.medulla.device+json",
            Self::Table => "text/csv",
        }
    }

    /// Detects the format from the first bytes of a file or, if they are inconclusive, from its
    /// name. Returns `None` if the format is not recognised.
    #[must_use]
    pub fn guess(name: &str, head: &[u8]) -> Option<Self> {
        const DICOM_MARK: std::ops::Range<usize> = 128..132;
        if head.get(DICOM_MARK) == Some(b"DICM") {
            return Some(Self::Dicom);
        }
        // Drop zero bytes, because text files from Windows may be UTF-16.
        let text: Vec<u8> = head.iter().copied().filter(|byte| *byte != 0).collect();
        let text = String::from_utf8_lossy(&text);
        let text = text.trim_start_matches(|letter: char| {
            letter.is_whitespace() || letter.is_control() || !letter.is_ascii()
        });
        let has = |word: &str| text.contains(word);
        let lower = name.to_ascii_lowercase();
        let lower = lower.strip_suffix(".gz").unwrap_or(&lower);
        if text.starts_with('<') {
            return match () {
                () if has("<ClinicalDocument") || has(":ClinicalDocument") => Some(Self::Cda),
                () if has("<HealthData") || has("<!DOCTYPE HealthData") => Some(Self::AppleHealth),
                () if has("http://hl7.org/fhir") => Some(Self::Fhir),
                () => None,
            };
        }
        if text.starts_with(['{', '[']) {
            return match () {
                () if has("\"resourceType\"") => Some(Self::Fhir),
                () if has("\"schema_id\"") => Some(Self::OpenMHealth),
                () if has("\"device") => Some(Self::DeviceMessages),
                () => None,
            };
        }
        let begins = |names: &[&str]| {
            let (first, rest) = text.split_at_checked(3).unwrap_or(("", ""));
            let separates = |letter: char| !letter.is_alphanumeric() && !letter.is_whitespace();
            names.contains(&first.to_ascii_uppercase().as_str()) && rest.starts_with(separates)
        };
        match () {
            () if begins(&["ISA"]) => Some(Self::X12),
            () if begins(&["MSH", "FHS", "BHS"]) => Some(Self::Hl7),
            () if is_fitbit(text) => Some(Self::Fitbit),
            () if [".csv", ".tsv"].iter().any(|ending| lower.ends_with(ending)) => {
                Some(Self::Table)
            }
            () if lower.ends_with(".dcm") => Some(Self::Dicom),
            () => None,
        }
    }

    /// Parses a media type, or a format name as returned by [`Format::as_str`].
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let name = name.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        Self::ALL.into_iter().find(|one| one.as_str() == name || one.media_type() == name)
    }
}

/// Returns whether the text is a Fitbit table, whose first columns are the user id and a time.
fn is_fitbit(text: &str) -> bool {
    let columns = text.lines().next().unwrap_or_default().to_ascii_lowercase();
    let columns = columns.replace(['"', ' '], "");
    let times = ["activitydate", "activityday", "activityhour", "activityminute", "sleepday"];
    let mut columns = columns.split([',', ';', '\t']);
    columns.next() == Some("id")
        && columns
            .next()
            .is_some_and(|next| times.contains(&next) || matches!(next, "time" | "date" | "logid"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_media_types_parse_to_a_format() {
        for format in Format::ALL {
            assert_eq!(Format::named(format.as_str()), Some(format));
            assert_eq!(
                Format::named(&format!("{}; charset=utf-8", format.media_type())),
                Some(format)
            );
        }
        assert_eq!(Format::named("text/plain"), None);
    }

    #[test]
    fn content_takes_precedence_over_the_file_name() {
        let dicom = [&[0; 128][..], b"DICM"].concat();
        let cases: [(&str, &[u8], Option<Format>); 14] = [
            ("a", &dicom, Some(Format::Dicom)),
            ("a.txt", b"\xEF\xBB\xBF ISA*00*", Some(Format::X12)),
            ("a.txt", b"\x0BMSH|^~\\&|", Some(Format::Hl7)),
            ("a.txt", b"\xFF\xFEM\0S\0H\0|\0", Some(Format::Hl7)),
            ("a", b"<?xml version=\"1.0\"?>\n<cda:ClinicalDocument", Some(Format::Cda)),
            ("export.xml", b"<!DOCTYPE HealthData [", Some(Format::AppleHealth)),
            ("export.xml", b"<HealthData locale=", Some(Format::AppleHealth)),
            ("a.json", b"{ \"resourceType\": ", Some(Format::Fhir)),
            ("a.json", b"{\"header\":{\"schema_id\":{", Some(Format::OpenMHealth)),
            ("a.json", b"{\"device_id\":", Some(Format::DeviceMessages)),
            ("a.csv", b"Id,ActivityDate,TotalSteps", Some(Format::Fitbit)),
            ("a.csv.gz", b"patient;value", Some(Format::Table)),
            ("a.txt", b"isabella was here", None),
            ("a", b"", None),
        ];
        for (name, head, expected) in cases {
            assert_eq!(Format::guess(name, head), expected, "{name}");
        }
    }
}
