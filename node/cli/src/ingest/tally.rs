//! Ingest statistics: outcome counts per folder and file format, and per error code.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::client::delivery::DeliveryOutcome;
use crate::screen::{Screen, Table};

/// The counts for one folder and kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) files: u64,
    pub(crate) skipped: u64,
    pub(crate) messages: u64,
    pub(crate) accepted: u64,
    pub(crate) duplicate: u64,
    pub(crate) quarantined: u64,
    pub(crate) failed: u64,
}

impl Counts {
    fn add(&mut self, other: &Self) {
        self.files += other.files;
        self.skipped += other.skipped;
        self.messages += other.messages;
        self.accepted += other.accepted;
        self.duplicate += other.duplicate;
        self.quarantined += other.quarantined;
        self.failed += other.failed;
    }
}

/// The counts for an entire run.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// The counts by folder and kind.
    groups: BTreeMap<String, Counts>,
    /// The number of quarantined and failed messages, by error code or reason.
    codes: BTreeMap<String, u64>,
    /// The number of skipped files, by reason.
    skipped: BTreeMap<&'static str, u64>,
    /// The number of entries that the node rejected in otherwise accepted bundles.
    entries_refused: u64,
    /// The number of files that contained a JSON array of resources.
    lists: u64,
    /// The first errors, each with its file and line.
    places: Vec<String>,
    /// The files and archives that contain data. Omissions from any other file, such as a README,
    /// are not reported.
    data_files: BTreeSet<String>,
    /// The parts of each file or archive that were not sent, with the reason. Only the first few
    /// are recorded.
    omissions: BTreeMap<String, Vec<String>>,
}

/// The maximum number of reasons printed.
const REASONS_SHOWN_MAX: usize = 30;
/// The maximum number of error locations printed.
const LOCATIONS_SHOWN_MAX: usize = 20;

impl Tally {
    fn group(&mut self, group: &str) -> &mut Counts {
        if !self.groups.contains_key(group) {
            self.groups.insert(group.to_owned(), Counts::default());
        }
        self.groups.entry(group.to_owned()).or_default()
    }

    pub(crate) fn file(&mut self, group: &str) {
        self.group(group).files += 1;
    }

    /// Counts a file that has no content to send, or no configured destination.
    pub(crate) fn skip(&mut self, group: &str, reason: &'static str) {
        self.group(group).skipped += 1;
        *self.skipped.entry(reason).or_default() += 1;
    }

    pub(crate) fn message(&mut self, group: &str, fate: &DeliveryOutcome) {
        let counts = self.group(group);
        counts.messages += 1;
        let code = match fate {
            DeliveryOutcome::Accepted => {
                counts.accepted += 1;
                return;
            }
            DeliveryOutcome::Duplicate => {
                counts.duplicate += 1;
                return;
            }
            DeliveryOutcome::Quarantined(code) => {
                counts.quarantined += 1;
                code.clone()
            }
            DeliveryOutcome::Failed(reason) => {
                counts.failed += 1;
                format!("failed: {reason}")
            }
        };
        *self.codes.entry(code).or_default() += 1;
    }

    /// Counts a rejected entry of an accepted batch.
    pub(crate) fn count_rejected_entry(&mut self, code: &str) {
        self.entries_refused += 1;
        *self.codes.entry(format!("entry: {code}")).or_default() += 1;
    }

    /// Counts a file with a JSON array of resources, which are sent individually.
    pub(crate) const fn list(&mut self) {
        self.lists += 1;
    }

    /// Records an error at a line of a file.
    pub(crate) fn record_error_location(&mut self, file: &str, line: u64, reason: &str) {
        if self.places.len() < LOCATIONS_SHOWN_MAX {
            self.places.push(format!("{file}, line {}: {reason}", line + 1));
        }
    }

    /// Records that a file or archive contains data.
    pub(crate) fn data_file(&mut self, file: &str) {
        if !self.data_files.contains(file) {
            self.data_files.insert(file.to_owned());
        }
    }

    /// Records that a part of a file or archive was not sent.
    pub(crate) fn omit(&mut self, file: &str, part: &str, reason: &str) {
        let parts = self.omissions.entry(file.to_owned()).or_default();
        if parts.len() < LOCATIONS_SHOWN_MAX {
            parts.push(format!("incomplete: {part}: {reason}"));
        }
    }

    /// Returns the omissions of each file that was only partly sent (LOSS-1).
    fn incomplete(&self) -> impl Iterator<Item = &Vec<String>> {
        let files = self.omissions.iter().filter(|(file, _)| self.data_files.contains(*file));
        files.map(|(_, parts)| parts)
    }

    /// Returns whether the node accepted all of the input.
    pub(crate) fn is_all_accepted(&self) -> bool {
        let Counts { messages, skipped, quarantined, failed, .. } = self.total();
        let is_nothing = messages == 0 && skipped > 0;
        let is_complete = self.incomplete().next().is_none();
        !is_nothing && is_complete && quarantined + failed + self.entries_refused == 0
    }

    pub(crate) fn total(&self) -> Counts {
        let mut total = Counts::default();
        self.groups.values().for_each(|counts| total.add(counts));
        total
    }

    /// Returns the reasons why some input was not accepted. They contain no patient data.
    pub(crate) fn reasons(&self) -> Vec<String> {
        let skipped = self.skipped.keys().map(|why| format!("skipped: {why}"));
        let codes = self.codes.keys().cloned();
        let places = self.places.iter().chain(self.incomplete().flatten());
        skipped.chain(codes).chain(places.cloned()).collect()
    }

    /// Returns the summary as JSON for `--json`.
    pub(crate) fn json(&self, seconds: f64) -> Value {
        let Counts { files, skipped, messages, accepted, duplicate, quarantined, failed } =
            self.total();
        json!({
            "files": files,
            "messages": messages,
            "accepted": accepted,
            "duplicate": duplicate,
            "quarantined": quarantined,
            "failed": failed,
            "skipped": skipped,
            "entries_refused": self.entries_refused,
            "files_incomplete": self.incomplete().count(),
            "codes": self.codes,
            "skipped_because": self.skipped,
            "seconds": seconds,
        })
    }

    /// Prints the summary as human-readable tables.
    pub(crate) fn print(&self, screen: &Screen) {
        let mut table = Table::new(&[
            "what",
            "files",
            "skipped",
            "messages",
            "accepted",
            "duplicate",
            "quarantined",
            "failed",
        ]);
        let total = self.total();
        let named = self.groups.iter().map(|(name, counts)| (name.as_str(), counts));
        for (name, counts) in named.chain([("total", &total)]) {
            let numbers = [
                counts.files,
                counts.skipped,
                counts.messages,
                counts.accepted,
                counts.duplicate,
                counts.quarantined,
                counts.failed,
            ];
            let numbers = numbers.iter().map(ToString::to_string);
            table.row(std::iter::once(name.to_owned()).chain(numbers));
        }
        table.lines().iter().for_each(|line| screen.note(line));
        let skipped = self.skipped.iter().map(|(why, count)| (format!("skipped: {why}"), *count));
        let reasons = self.codes.iter().map(|(code, count)| (code.clone(), *count)).chain(skipped);
        for (reason, count) in reasons.take(REASONS_SHOWN_MAX) {
            screen.note(format!("{count:>8}  {reason}"));
        }
        if self.lists > 0 {
            let what = "files with a list of resources, which were sent individually";
            screen.note(format!("{:>8}  {what}", self.lists));
        }
        let omissions = self.incomplete().flatten().take(LOCATIONS_SHOWN_MAX);
        self.places.iter().chain(omissions).for_each(|place| screen.note(place));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_add_up_and_have_the_documented_keys() {
        let mut tally = Tally::default();
        tally.file("a (hl7)");
        tally.file("b (fhir)");
        tally.skip("b (other)", "not data");
        let quarantined = DeliveryOutcome::Quarantined("MED-HL7-009".to_owned());
        for fate in [
            DeliveryOutcome::Accepted,
            DeliveryOutcome::Accepted,
            DeliveryOutcome::Duplicate,
            quarantined,
        ] {
            tally.message("a (hl7)", &fate);
        }
        tally.message("b (fhir)", &DeliveryOutcome::Failed("HTTP 500".to_owned()));
        tally.count_rejected_entry("MED-FHIR-002");
        let summary = tally.json(1.5);
        let expected = [
            ("files", 2),
            ("messages", 5),
            ("accepted", 2),
            ("duplicate", 1),
            ("quarantined", 1),
            ("failed", 1),
            ("skipped", 1),
            ("entries_refused", 1),
        ];
        for (key, value) in expected {
            assert_eq!(summary[key], json!(value), "{key}");
        }
        assert_eq!(summary["codes"]["MED-HL7-009"], json!(1));
        assert_eq!(summary["codes"]["failed: HTTP 500"], json!(1));
        assert_eq!(summary["seconds"], json!(1.5));
    }

    #[test]
    fn any_rejection_makes_the_run_unsuccessful() {
        let after = |change: &dyn Fn(&mut Tally)| {
            let mut tally = Tally::default();
            tally.message("a", &DeliveryOutcome::Accepted);
            change(&mut tally);
            tally.is_all_accepted()
        };
        assert!(after(&|_| {}));
        assert!(after(&|tally| tally.message("a", &DeliveryOutcome::Duplicate)));
        assert!(after(&|tally| tally.skip("a", "not data")));
        assert!(!after(&|tally| tally.message("a", &DeliveryOutcome::Quarantined("c".to_owned()))));
        assert!(!after(&|tally| tally.message("a", &DeliveryOutcome::Failed("c".to_owned()))));
        assert!(!after(&|tally| tally.count_rejected_entry("c")));
        assert!(Tally::default().is_all_accepted(), "an empty folder");
        let mut tally = Tally::default();
        tally.skip("a", "not data");
        assert!(!tally.is_all_accepted(), "none of the given files was sent");
    }
}
