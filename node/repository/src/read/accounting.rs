//! Collects the accounting of disclosures from the audit trail of a patient (45 CFR 164.528).

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::trail::TrailEntry;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::time::{MICROS_PER_DAY, Timestamp};
use serde_json::Value;

use crate::limits::{RECIPIENTS_MAX, REPORT_RECORDS_MAX};
use crate::read::trail::Trail;

/// The period that the accounting covers, in days.
pub const DAYS: i64 = 6 * 366;

/// Purposes of use that are exempt from the accounting: treatment, payment and operations,
/// (a)(1)(i), and patients' own requests, (a)(1)(ii).
const NOT_ACCOUNTED: [&str; 6] = ["ETREAT", "HOPERAT", "HPAYMT", "HSYSADMIN", "PATRQT", "TREAT"];

/// Prefix of the audit operation that records a disclosure made outside this node. The details
/// follow as JSON.
pub const DISCLOSED: &str = "disclosed ";

/// Prefix of the audit operation that records a recipient's request to suspend the accounting of
/// disclosures to it, (a)(2).
pub const SUSPENDED: &str = "disclosures-suspended ";

/// The disclosures to one recipient for one purpose.
pub struct Disclosed {
    /// The recipient's address.
    pub address: String,
    /// Descriptions of the disclosed data.
    pub what: BTreeSet<String>,
    /// The time of the first disclosure.
    pub first: Timestamp,
    /// The time of the last disclosure.
    pub last: Timestamp,
    /// The number of disclosures.
    pub times: u64,
}

/// An accounting of the disclosures of a patient's data in a period.
pub struct DisclosureAccounting {
    /// The start of the period.
    pub from: Timestamp,
    /// The end of the period.
    pub to: Timestamp,
    /// The disclosures, keyed by recipient and purpose.
    pub rows: BTreeMap<(String, String), Disclosed>,
    /// The time until which the accounting is suspended, by recipient.
    pub suspended: BTreeMap<String, Timestamp>,
    /// Whether the accounting is incomplete because a limit was reached.
    pub is_cut: bool,
}

impl DisclosureAccounting {
    /// Adds an audit record to the accounting if it describes a disclosure.
    pub fn add_trail_entry(&mut self, entry: &TrailEntry) {
        let record = &entry.record;
        if record.outcome != AuditOutcome::Done {
            return;
        }
        let note = |begin| {
            let parts = record.operation.strip_prefix(begin)?;
            serde_json::from_str::<Value>(parts).ok()
        };
        if let Some(parts) = note(SUSPENDED) {
            let until = moment(&parts, "until").unwrap_or(record.at);
            self.suspended.insert(part(&parts, "recipient"), until);
        } else if let Some(parts) = note(DISCLOSED) {
            let at = moment(&parts, "at").unwrap_or(record.at);
            let [who, address, what, why] =
                ["recipient", "address", "what", "why"].map(|name| part(&parts, name));
            self.add(at, (who, why), address, what);
        } else if is_disclosure(record) {
            let (who, why) =
                (record.principal.as_str().to_owned(), purpose_display_text(&record.purpose));
            self.add(record.at, (who, why), String::new(), disclosed_data_text(&record.operation));
        }
    }

    fn add(&mut self, at: Timestamp, key: (String, String), address: String, what: String) {
        if at < self.from || at >= self.to {
            return;
        }
        if self.rows.len() >= RECIPIENTS_MAX && !self.rows.contains_key(&key) {
            self.is_cut = true;
            return;
        }
        let new = || Disclosed { address, what: BTreeSet::new(), first: at, last: at, times: 0 };
        let row = self.rows.entry(key).or_insert_with(new);
        (row.first, row.last, row.times) = (row.first.min(at), row.last.max(at), row.times + 1);
        row.what.insert(what);
    }
}

fn is_disclosure(record: &AuditDraft) -> bool {
    record.action == AuditAction::Read && !NOT_ACCOUNTED.contains(&record.purpose.as_str())
}

fn part(parts: &Value, name: &str) -> String {
    parts.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn moment(parts: &Value, name: &str) -> Option<Timestamp> {
    parts.get(name).and_then(Value::as_i64).map(Timestamp::from_unix_micros)
}

/// Returns the display text for a purpose of use.
pub fn purpose_display_text(purpose: &str) -> String {
    match purpose {
        "HRESCH" => "research".to_owned(),
        "PUBHLTH" => "public health".to_owned(),
        other => other.to_owned(),
    }
}

/// Describes the data that an operation disclosed, in terms that a patient understands where
/// possible.
pub fn disclosed_data_text(operation: &str) -> String {
    let (word, rest) = operation.split_once(' ').unwrap_or((operation, ""));
    match word {
        "show" | "as-of" => "the record as it was then".to_owned(),
        "timeline" => "the history of the record".to_owned(),
        "explain" => "scores and their inputs".to_owned(),
        "alerts" => "open alerts".to_owned(),
        "list-patients" => "your number in a list of patients".to_owned(),
        "facility-bed-board" => "the bed that you occupy".to_owned(),
        "query" => "values in a list of patients".to_owned(),
        "fhir-read" | "fhir-vread" | "fhir-search" if !rest.is_empty() => rest.to_owned(),
        "hl7-send" if rest.starts_with("ADT") => {
            "your identity and location in the hospital".to_owned()
        }
        "hl7-send" => "results and scores".to_owned(),
        _ => word.to_owned(),
    }
}

/// The recipients whose disclosures are currently withheld from the patient (45 CFR 164.528(a)(2)).
pub(crate) struct Suspensions(BTreeSet<String>);

impl Suspensions {
    /// Reads the active suspensions from an audit trail.
    pub(crate) async fn of(gateway: &Gateway, trail: &Trail) -> Result<Self, ApiError> {
        let now = gateway.runtime.now();
        let (rows, suspended) = (BTreeMap::new(), BTreeMap::new());
        let mut found = DisclosureAccounting { from: now, to: now, rows, suspended, is_cut: false };
        let snapshot = gateway.runtime.snapshot().await?;
        let period = (now.plus_micros(-DAYS * MICROS_PER_DAY), Timestamp::MAX);
        let take = |entry: TrailEntry| found.add_trail_entry(&entry);
        if !trail.visit(&*snapshot, period, REPORT_RECORDS_MAX, take).await? {
            return Err(crate::read::search::too_many());
        }
        let in_force = found.suspended.into_iter().filter(|(_, until)| now < *until);
        Ok(Self(in_force.map(|(recipient, _)| recipient).collect()))
    }

    /// Returns whether an audit record is hidden from the patient: either it records an access by a
    /// suspended recipient, or it is a manually entered disclosure or suspension, which is used
    /// only for the accounting.
    pub(crate) fn hide(&self, record: &AuditDraft) -> bool {
        [DISCLOSED, SUSPENDED].iter().any(|note| record.operation.starts_with(note))
            || self.0.contains(record.principal.as_str())
    }
}
