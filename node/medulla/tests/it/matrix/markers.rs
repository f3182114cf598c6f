//! Marker strings, and the search for them in responses. A marker is `zq`, the name of a patient
//! and the name of a kind of data, such as `zqplainresult`.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;

/// The minimum length of a run of characters that can be an alias (see `Scanner::aliases`) or a
/// base64-encoded marker.
const RUN_BYTES_MIN: usize = 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Patient {
    Plain,
    /// A patient whose consent denies access to the caller `refused`.
    Refusing,
    /// A patient with a result that has the security label `HIV`.
    Hiv,
    /// A patient whose Patient resource has the security label `V`.
    Vip,
    /// A patient in the facility `SOUTH`. All others are in `NORTH`.
    South,
    /// A patient who opted out of research.
    OptOut,
    /// A patient of another organisation.
    Foreign,
    /// A patient who is erased before the main run.
    Erased,
}

impl Patient {
    pub(super) const ALL: [(Self, &'static str); 8] = [
        (Self::Plain, "plain"),
        (Self::Refusing, "refusing"),
        (Self::Hiv, "hiv"),
        (Self::Vip, "vip"),
        (Self::South, "south"),
        (Self::OptOut, "optout"),
        (Self::Foreign, "foreign"),
        (Self::Erased, "erased"),
    ];

    /// Returns the prefix of the patient's markers.
    pub(super) fn prefix(self) -> String {
        format!("zq{}", Self::ALL[self as usize].1)
    }

    pub(super) fn key(self) -> String {
        format!("{}key", self.prefix())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// The key of the record, or its digest in the lake.
    Key,
    Name,
    Mrn,
    Stay,
    /// A condition or a procedure.
    Diagnosis,
    /// A laboratory result.
    Lab,
    /// The result with the label `HIV`.
    Secret,
    /// A vital sign, a note or a report.
    Finding,
    /// The critical value that triggered an alert.
    Alert,
    Document,
    Binary,
    Device,
    Claim,
    /// An order, an appointment, a medication or the like.
    Care,
    /// The description or the pixels of a study.
    Image,
    /// The UID of a study.
    Study,
    /// The content of a quarantined message.
    Unfiled,
}

impl Kind {
    pub(super) const ALL: [(Self, &'static str); 17] = [
        (Self::Key, "key"),
        (Self::Name, "name"),
        (Self::Mrn, "mrn"),
        (Self::Stay, "stay"),
        (Self::Diagnosis, "diagnosis"),
        (Self::Lab, "result"),
        (Self::Secret, "secret"),
        (Self::Finding, "finding"),
        (Self::Alert, "alert"),
        (Self::Document, "document"),
        (Self::Binary, "binary"),
        (Self::Device, "device"),
        (Self::Claim, "claim"),
        (Self::Care, "care"),
        (Self::Image, "image"),
        (Self::Study, "uid"),
        (Self::Unfiled, "unfiled"),
    ];
}

pub(super) type Marker = (Patient, Kind);

/// Finds markers, including upper-case and base64 forms.
#[derive(Default)]
pub(super) struct Scanner {
    /// Numbers and digests that act as markers in fields that cannot contain free text.
    pub(super) aliases: BTreeMap<Vec<u8>, Marker>,
}

impl Scanner {
    pub(super) fn scan(&self, bytes: &[u8]) -> BTreeSet<Marker> {
        let mut found = BTreeSet::new();
        self.scan_into(bytes, &mut found);
        found
    }

    // Uses an index instead of iterators, because this loop scans every response in an unoptimised
    // build.
    fn scan_into(&self, bytes: &[u8], found: &mut BTreeSet<Marker>) {
        let (mut start, mut at, end) = (0, 0, bytes.len());
        while at <= end {
            match if at < end { bytes[at] } else { 0 } {
                b'z' | b'Z' => found.extend(marker_at(&bytes[at..])),
                b'a'..=b'y' | b'A'..=b'Y' | b'0'..=b'9' | b'+' | b'/' => {}
                _ => {
                    if at - start >= RUN_BYTES_MIN {
                        self.scan_run(&bytes[start..at], found);
                    }
                    start = at + 1;
                }
            }
            at += 1;
        }
    }

    fn scan_run(&self, run: &[u8], found: &mut BTreeSet<Marker>) {
        let first = run.split(|byte| *byte == b'/').next().unwrap();
        found.extend(self.aliases.get(first));
        if let Ok(decoded) = STANDARD_NO_PAD.decode(run) {
            self.scan_into(&decoded, found);
        }
    }
}

fn marker_at(bytes: &[u8]) -> Option<Marker> {
    fn after<'a>(bytes: &'a [u8], word: &str) -> Option<&'a [u8]> {
        let (head, rest) = bytes.split_at_checked(word.len())?;
        head.eq_ignore_ascii_case(word.as_bytes()).then_some(rest)
    }
    let rest = after(bytes, "zq")?;
    let (patient, rest) =
        Patient::ALL.iter().find_map(|(patient, word)| Some((*patient, after(rest, word)?)))?;
    let (kind, _) = Kind::ALL.iter().find(|(_, word)| after(rest, word).is_some())?;
    Some((patient, *kind))
}
