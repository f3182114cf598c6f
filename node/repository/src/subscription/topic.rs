//! The fixed set of subscription topics, each with a URL. A topic is matched against the changed
//! version and, for state transitions, the previous version.

use schema_types::ids::AlertId;
use serde_json::Value;

/// The prefix of all topic URLs.
const PREFIX: &str = "urn:medulla:topic:";
/// The inpatient encounter classes (HL7 v3 ActCode).
const INPATIENT: [&str; 5] = ["IMP", "ACUTE", "NONAC", "OBSENC", "SS"];
/// The statuses of verified results.
const ISSUED: [&str; 4] = ["final", "amended", "corrected", "appended"];

/// The trigger of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicTrigger {
    /// A resource was created.
    Created,
    /// A resource was updated.
    Updated,
    /// A resource was deleted.
    Deleted,
    /// A resource was created, updated or deleted.
    Changed,
    /// An encounter started.
    EncounterStarts,
    /// An encounter ended.
    EncounterEnds,
    /// A patient was admitted.
    Admission,
    /// A laboratory result was stored.
    LaboratoryResult,
    /// An alert was raised.
    Alert,
}

/// A topic.
#[derive(Debug, PartialEq, Eq)]
pub struct Topic {
    name: &'static str,
    /// The trigger that produces the topic's events.
    pub happening: TopicTrigger,
    /// The resource types that the topic covers. Empty means all.
    pub types: &'static [&'static str],
}

const ENCOUNTER: &[&str] = &["Encounter"];

/// All topics.
pub const TOPICS: [Topic; 9] = [
    Topic { name: "resource-created", happening: TopicTrigger::Created, types: &[] },
    Topic { name: "resource-updated", happening: TopicTrigger::Updated, types: &[] },
    Topic { name: "resource-deleted", happening: TopicTrigger::Deleted, types: &[] },
    Topic { name: "resource-changed", happening: TopicTrigger::Changed, types: &[] },
    Topic { name: "encounter-start", happening: TopicTrigger::EncounterStarts, types: ENCOUNTER },
    Topic { name: "encounter-end", happening: TopicTrigger::EncounterEnds, types: ENCOUNTER },
    Topic { name: "patient-admission", happening: TopicTrigger::Admission, types: ENCOUNTER },
    Topic {
        name: "laboratory-result",
        happening: TopicTrigger::LaboratoryResult,
        types: &["Observation", "DiagnosticReport"],
    },
    Topic { name: "alert-raised", happening: TopicTrigger::Alert, types: &["Patient"] },
];

impl Topic {
    /// Returns the topic's URL.
    pub fn url(&self) -> String {
        format!("{PREFIX}{}", self.name)
    }

    /// Returns the topic with the given URL.
    pub fn at(url: &str) -> Option<&'static Self> {
        let name = url.strip_prefix(PREFIX)?;
        TOPICS.iter().find(|topic| topic.name == name)
    }
}

impl TopicTrigger {
    /// Returns whether a change of this kind can fire the trigger.
    pub fn applies_to_action(self, action: &Action) -> bool {
        match (self, action) {
            (Self::Alert, Action::Alert(_))
            | (Self::Created | Self::Changed, Action::Created)
            | (Self::Updated | Self::Changed, Action::Updated)
            | (Self::Deleted | Self::Changed, Action::Deleted) => true,
            (
                Self::EncounterStarts
                | Self::EncounterEnds
                | Self::Admission
                | Self::LaboratoryResult,
                action,
            ) => matches!(action, Action::Created | Action::Updated),
            (
                Self::Alert | Self::Created | Self::Updated | Self::Deleted | Self::Changed,
                _other,
            ) => false,
        }
    }

    /// Returns whether the transition from the previous version to this one fires the trigger.
    pub fn is_fired_by(self, before: Option<&Value>, after: &Value) -> bool {
        let status = |version: &Value| {
            version.get("status").and_then(Value::as_str).unwrap_or_default().to_owned()
        };
        let (was, is) = (before.map(status).unwrap_or_default(), status(after));
        let begins = is == "in-progress" && !matches!(&*was, "in-progress" | "onleave");
        match self {
            Self::Created | Self::Updated | Self::Deleted | Self::Changed | Self::Alert => true,
            Self::EncounterStarts => begins,
            Self::EncounterEnds => is == "finished" && was != "finished",
            Self::Admission => {
                let class = |version: &Value| {
                    let code = version.pointer("/class/code").and_then(Value::as_str);
                    code.is_some_and(|code| INPATIENT.contains(&code))
                };
                // An outpatient encounter that becomes inpatient is an admission at that point.
                let was_in =
                    before.is_some_and(class) && matches!(&*was, "in-progress" | "onleave");
                is == "in-progress" && class(after) && !was_in
            }
            Self::LaboratoryResult => {
                ISSUED.contains(&&*is) && is != was && is_laboratory_result(after)
            }
        }
    }
}

fn is_laboratory_result(resource: &Value) -> bool {
    let listed = |value: &'_ Value, name: &str| {
        value.get(name).and_then(Value::as_array).cloned().unwrap_or_default()
    };
    let categories = listed(resource, "category");
    let mut codings = categories.iter().flat_map(|category| listed(category, "coding"));
    codings.any(|coding| {
        let code = coding.get("code").and_then(Value::as_str).unwrap_or_default();
        // Observations use `laboratory`, and reports use the codes of HL7 table 0074.
        matches!(code, "laboratory" | "LAB")
    })
}

/// The kind of change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// A resource was created.
    Created,
    /// A resource was updated.
    Updated,
    /// A resource was deleted.
    Deleted,
    /// An alert was raised for the patient.
    Alert(AlertId),
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_encounter_starts_and_ends_once() {
        let encounter = |status: &str, class: &str| {
            let class = json!({ "code": class });
            json!({ "resourceType": "Encounter", "status": status, "class": class })
        };
        let (planned, open) = (encounter("planned", "IMP"), encounter("in-progress", "IMP"));
        let (left, over) = (encounter("onleave", "IMP"), encounter("finished", "IMP"));
        let starts = TopicTrigger::EncounterStarts;
        assert!(starts.is_fired_by(None, &open) && starts.is_fired_by(Some(&planned), &open));
        assert!(!starts.is_fired_by(Some(&open), &open) && !starts.is_fired_by(Some(&left), &open));
        assert!(!starts.is_fired_by(None, &planned));
        let ends = TopicTrigger::EncounterEnds;
        assert!(ends.is_fired_by(Some(&open), &over) && !ends.is_fired_by(Some(&over), &over));
        let emergency = encounter("in-progress", "EMER");
        let admission = TopicTrigger::Admission;
        assert!(
            admission.is_fired_by(Some(&emergency), &open) && admission.is_fired_by(None, &open)
        );
        assert!(
            !admission.is_fired_by(None, &emergency) && !admission.is_fired_by(Some(&left), &open)
        );
    }

    #[test]
    fn laboratory_result_triggers_when_it_is_verified() {
        let result = |status: &str, category: &str| {
            let category = json!([{ "coding": [{ "code": category }] }]);
            json!({ "resourceType": "Observation", "status": status, "category": category })
        };
        let found = TopicTrigger::LaboratoryResult;
        let (early, last) = (result("preliminary", "laboratory"), result("final", "laboratory"));
        assert!(found.is_fired_by(None, &last) && found.is_fired_by(Some(&early), &last));
        assert!(found.is_fired_by(Some(&last), &result("corrected", "LAB")));
        assert!(!found.is_fired_by(None, &early) && !found.is_fired_by(Some(&last), &last));
        assert!(!found.is_fired_by(None, &result("final", "vital-signs")));
    }

    #[test]
    fn every_topic_is_found_by_its_url() {
        for topic in &TOPICS {
            assert_eq!(Topic::at(&topic.url()), Some(topic));
        }
        assert_eq!(Topic::at("urn:medulla:topic:"), None);
        assert_eq!(Topic::at("http://example.org/topic"), None);
    }
}
