//! What became of what was sent: counts per folder and kind, and per code.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::client::delivery::Fate;
use crate::screen::{Screen, Table};

/// Counts of one folder and kind.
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

/// Counts of a whole run.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// By folder and kind.
    groups: BTreeMap<String, Counts>,
    /// Quarantined and failed, by code or reason.
    codes: BTreeMap<String, u64>,
    /// Why files were skipped.
    skipped: BTreeMap<&'static str, u64>,
    /// Entries that the node refused within bundles that it took.
    entries_refused: u64,
    /// Files that held a list of resources.
    lists: u64,
    /// What was wrong where, for the first of them.
    places: Vec<String>,
    /// Files and archives that contain data. Any other is a stray file, such as a README.
    data_files: BTreeSet<String>,
    /// The first parts of each file or archive that were not sent, with the reason.
    omissions: BTreeMap<String, Vec<String>>,
}

/// How many lines of reasons a person gets.
const REASONS_SHOWN_MAX: usize = 30;
/// How many places are named.
const PLACES_SHOWN_MAX: usize = 20;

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

    /// A file that holds nothing to send, or for which there is nowhere to send it.
    pub(crate) fn skip(&mut self, group: &str, reason: &'static str) {
        self.group(group).skipped += 1;
        *self.skipped.entry(reason).or_default() += 1;
    }

    pub(crate) fn message(&mut self, group: &str, fate: &Fate) {
        let counts = self.group(group);
        counts.messages += 1;
        let code = match fate {
            Fate::Accepted => {
                counts.accepted += 1;
                return;
            }
            Fate::Duplicate => {
                counts.duplicate += 1;
                return;
            }
            Fate::Quarantined(code) => {
                counts.quarantined += 1;
                code.clone()
            }
            Fate::Failed(reason) => {
                counts.failed += 1;
                format!("failed: {reason}")
            }
        };
        *self.codes.entry(code).or_default() += 1;
    }

    /// An entry that was refused within a batch that was taken.
    pub(crate) fn refused_entry(&mut self, code: &str) {
        self.entries_refused += 1;
        *self.codes.entry(format!("entry: {code}")).or_default() += 1;
    }

    /// A file held a list of resources, each of which was sent by itself.
    pub(crate) const fn list(&mut self) {
        self.lists += 1;
    }

    /// Says what is wrong with a place in a file.
    pub(crate) fn place(&mut self, file: &str, line: u64, reason: &str) {
        if self.places.len() < PLACES_SHOWN_MAX {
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
        if parts.len() < PLACES_SHOWN_MAX {
            parts.push(format!("incomplete: {part}: {reason}"));
        }
    }

    /// The omissions of each file that was sent only in part (LOSS-1).
    fn incomplete(&self) -> impl Iterator<Item = &Vec<String>> {
        let files = self.omissions.iter().filter(|(file, _)| self.data_files.contains(*file));
        files.map(|(_, parts)| parts)
    }

    /// Whether the node has all that was to be sent.
    pub(crate) fn is_all_taken(&self) -> bool {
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

    /// Why not everything was taken, without patient data.
    pub(crate) fn reasons(&self) -> Vec<String> {
        let skipped = self.skipped.keys().map(|why| format!("skipped: {why}"));
        let codes = self.codes.keys().cloned();
        let places = self.places.iter().chain(self.incomplete().flatten());
        skipped.chain(codes).chain(places.cloned()).collect()
    }

    /// The JSON that programs read.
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

    /// The tables that people read.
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
            let what = "files with a list of resources, each sent by itself";
            screen.note(format!("{:>8}  {what}", self.lists));
        }
        let omissions = self.incomplete().flatten().take(PLACES_SHOWN_MAX);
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
        let quarantined = Fate::Quarantined("MED-HL7-009".to_owned());
        for fate in [Fate::Accepted, Fate::Accepted, Fate::Duplicate, quarantined] {
            tally.message("a (hl7)", &fate);
        }
        tally.message("b (fhir)", &Fate::Failed("HTTP 500".to_owned()));
        tally.refused_entry("MED-FHIR-002");
        let shown = tally.json(1.5);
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
            assert_eq!(shown[key], json!(value), "{key}");
        }
        assert_eq!(shown["codes"]["MED-HL7-009"], json!(1));
        assert_eq!(shown["codes"]["failed: HTTP 500"], json!(1));
        assert_eq!(shown["seconds"], json!(1.5));
    }

    #[test]
    fn anything_refused_is_not_all_taken() {
        let after = |change: &dyn Fn(&mut Tally)| {
            let mut tally = Tally::default();
            tally.message("a", &Fate::Accepted);
            change(&mut tally);
            tally.is_all_taken()
        };
        assert!(after(&|_| {}));
        assert!(after(&|tally| tally.message("a", &Fate::Duplicate)));
        assert!(after(&|tally| tally.skip("a", "not data")));
        assert!(!after(&|tally| tally.message("a", &Fate::Quarantined("c".to_owned()))));
        assert!(!after(&|tally| tally.message("a", &Fate::Failed("c".to_owned()))));
        assert!(!after(&|tally| tally.refused_entry("c")));
        assert!(Tally::default().is_all_taken(), "an empty folder");
        let mut tally = Tally::default();
        tally.skip("a", "not data");
        assert!(!tally.is_all_taken(), "nothing was sent of what was named");
    }
}
