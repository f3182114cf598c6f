//! The final report of the demo: the messages sent, the node's totals and the results of the census
//! and audit checks.

use node_cli::commands::formatting::at;
use node_cli::failure::Failure;
use node_cli::screen::{Colour, Screen};
use serde_json::{Value, json};

use crate::outcome::StoredTotals;
use crate::replay::SendOutcomes;

/// The results of the demo.
#[derive(Debug, Clone)]
pub(crate) struct Summary {
    pub(crate) sent: SendOutcomes,
    pub(crate) held: StoredTotals,
    /// The differences between the node's census and the expected census.
    pub(crate) differences: Vec<String>,
    pub(crate) hours: u32,
    pub(crate) seconds: f64,
    /// The part of `seconds` that was spent sending messages.
    pub(crate) sending_seconds: f64,
}

/// The result of verifying the audit log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AuditVerification {
    pub(crate) ok: bool,
    pub(crate) records: u64,
    pub(crate) shards: usize,
    pub(crate) first_bad: Option<String>,
}

impl AuditVerification {
    /// Parses the verification response of a running node.
    ///
    /// # Errors
    /// Returns [`Failure::Failed`] if the response is malformed.
    pub(crate) fn from_response(answer: &Value) -> Result<Self, Failure> {
        let number = |name: &str| answer.get(name).and_then(Value::as_u64);
        let malformed = || Failure::failed("the node's audit verification response is malformed");
        let first_bad = answer.get("first_bad").filter(|bad| !bad.is_null());
        Ok(Self {
            ok: answer.get("ok").and_then(Value::as_bool).ok_or_else(malformed)?,
            records: number("records").ok_or_else(malformed)?,
            shards: number("shards").and_then(|n| n.try_into().ok()).ok_or_else(malformed)?,
            first_bad: first_bad
                .map(|bad| format!("shard {} index {}", at(bad, "/shard"), at(bad, "/index"))),
        })
    }
}

/// The maximum number of lines printed per list of problems.
const PROBLEMS_SHOWN_MAX: usize = 10;

impl Summary {
    /// Prints the summary, ending with the results of the census and audit checks.
    ///
    /// # Errors
    /// Returns [`Failure::Checked`] if a check failed or an outcome was unexpected.
    pub(crate) fn conclude(
        &self,
        screen: &Screen,
        verified: &AuditVerification,
    ) -> Result<(), Failure> {
        self.print(screen, verified);
        let is_exact = self.differences.is_empty();
        let good = |words: &str| screen.paint(Colour::Green, words);
        let bad = |words: &str| screen.paint(Colour::Red, words);
        let unexpected = self.sent.unexpected.iter();
        for (what, count) in unexpected.clone().take(PROBLEMS_SHOWN_MAX) {
            screen.say(format!("{} {count} times: {what}", bad("unexpected")));
        }
        for difference in self.differences.iter().take(PROBLEMS_SHOWN_MAX) {
            screen.say(format!("  {difference}"));
        }
        let hours = self.hours;
        screen.say(if is_exact {
            format!("{}: every ward of every hour, {hours} hours", good("census exact"))
        } else {
            format!("{} in {} of {hours} hours", bad("census wrong"), self.differences.len())
        });
        let AuditVerification { ok, records, shards, first_bad } = verified;
        screen.say(if *ok {
            format!("{}: {records} records in {shards} shards", good("audit verified"))
        } else {
            let first = first_bad.as_deref().unwrap_or("none, only the chain heads are incorrect");
            format!("{}: first bad record: {first}", bad("audit log does not verify"))
        });
        screen.result(&self.json(verified));
        if *ok && is_exact && unexpected.count() == 0 { Ok(()) } else { Err(Failure::Checked) }
    }

    fn quarantined(&self) -> u64 {
        self.sent.quarantined.values().sum()
    }

    fn print(&self, screen: &Screen, verified: &AuditVerification) {
        let StoredTotals { patients, observations, scores, alerts, open_alerts } = self.held;
        let messages = self.sent.messages;
        let codes: Vec<String> =
            self.sent.quarantined.iter().map(|(code, count)| format!("{code} x{count}")).collect();
        let rate = number(messages) / self.sending_seconds.max(0.001);
        let observation_rate = number(observations) / self.sending_seconds.max(0.001);
        let rows = [
            ("patients", patients.to_string()),
            ("messages", format!("{messages}, including {} duplicates", self.sent.repeats)),
            ("observations", observations.to_string()),
            ("scores", scores.to_string()),
            ("alerts", format!("{alerts}, of which {open_alerts} open")),
            ("quarantined", format!("{}: {}", self.quarantined(), codes.join(", "))),
            ("audit records", verified.records.to_string()),
            ("seconds", format!("{:.1}, sending {:.1}", self.seconds, self.sending_seconds)),
            ("rate", format!("{rate:.0} messages/s, {observation_rate:.0} observations/s")),
        ];
        screen.say("");
        for (name, value) in rows {
            screen.say(format!("{name:<14} {value}"));
        }
        screen.say("");
    }

    fn json(&self, verified: &AuditVerification) -> Value {
        let StoredTotals { patients, observations, scores, alerts, .. } = self.held;
        json!({
            "patients": patients,
            "messages": self.sent.messages,
            "observations": observations,
            "scores": scores,
            "alerts": alerts,
            "quarantined": self.sent.quarantined,
            "unexpected": self.sent.unexpected,
            "census_exact": self.differences.is_empty(),
            "audit_records": verified.records,
            "audit_verified": verified.ok,
            "seconds": self.seconds,
        })
    }
}

/// Converts a count to a float. The counts here are small enough to be exact.
fn number(count: u64) -> f64 {
    u32::try_from(count).map_or(f64::MAX, f64::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary() -> Summary {
        Summary {
            sent: SendOutcomes::default(),
            held: StoredTotals {
                patients: 2,
                observations: 9,
                scores: 4,
                alerts: 1,
                open_alerts: 1,
            },
            differences: Vec::new(),
            hours: 1,
            seconds: 1.0,
            sending_seconds: 0.5,
        }
    }

    fn verified(ok: bool) -> AuditVerification {
        AuditVerification { ok, records: 12, shards: 16, first_bad: None }
    }

    #[test]
    fn json_output_has_the_documented_keys() {
        let rendered = summary().json(&verified(true));
        let keys = [
            "patients",
            "messages",
            "observations",
            "scores",
            "alerts",
            "audit_records",
            "audit_verified",
            "seconds",
        ];
        for key in keys {
            assert!(rendered.get(key).is_some(), "{key}");
        }
    }

    #[test]
    fn every_failed_check_fails_the_demo() {
        let screen = Screen::coloured(false, node_cli::screen::Colours::Never);
        assert_eq!(summary().conclude(&screen, &verified(true)), Ok(()));
        assert_eq!(summary().conclude(&screen, &verified(false)), Err(Failure::Checked));
        let mut wrong = summary();
        wrong.differences.push("hour 1".to_owned());
        assert_eq!(wrong.conclude(&screen, &verified(true)), Err(Failure::Checked));
        let mut odd = summary();
        odd.sent.unexpected.insert("a good message was failed".to_owned(), 1);
        assert_eq!(odd.conclude(&screen, &verified(true)), Err(Failure::Checked));
    }

    #[test]
    fn parses_the_audit_verification_response() {
        let answer = json!({"ok": false, "records": 3, "shards": 2,
            "first_bad": {"shard": 1, "index": 7}});
        let verified = AuditVerification::from_response(&answer).unwrap();
        assert_eq!(verified.first_bad.as_deref(), Some("shard 1 index 7"));
        assert!(AuditVerification::from_response(&json!({})).is_err());
    }
}
