//! The call lists of wards: whom to notify about an alert that nobody answers, in which order and
//! how. Kept in the store beside the source profiles; deciding who is called when is the patient
//! entity's job.

use std::collections::BTreeMap;

use actors_patient::limits::{CALL_MINUTES_MAX, CALL_STEPS_MAX, WHOM_CHARACTERS_MAX};
use actors_runtime::SubmitError;
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::clinical::Location;
use schema_types::ids::TenantId;
use schema_types::patient::{CallStep, CallWay};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

/// Call lists of one organisation (LIM-1).
pub(crate) const CALL_LISTS_MAX: usize = 2_000;

/// A call list as the store has it, as JSON: fields may be added.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallList {
    /// The steps, by their time.
    pub steps: Vec<CallStep>,
    /// Who changed it last.
    pub changed_by: String,
    /// When.
    pub changed_at: Timestamp,
}

/// The call lists of an organisation, by facility and ward. One without a ward holds for all wards
/// of its facility that have none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CallLists(pub BTreeMap<(String, String), CallList>);

impl CallLists {
    /// The steps that hold for an alert that was raised somewhere.
    #[must_use]
    pub fn of(&self, place: &Location) -> Option<&[CallStep]> {
        let find = |ward: &str| self.0.get(&(place.facility.clone(), ward.to_owned()));
        find(&place.ward).or_else(|| find("")).map(|list| &*list.steps)
    }

    /// Reads them.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read or a row does not decode.
    pub async fn read(snapshot: &dyn Snapshot, tenant: &TenantId) -> Result<Self, SubmitError> {
        let damaged = || SubmitError::Damaged { place: "call list".to_owned() };
        let prefix = keys::index("call-list", tenant.as_str()).finish();
        // Earlier releases stored any number.
        let query = RangeQuery::forward(KeyRange::prefix(&prefix), usize::MAX);
        let mut lists = BTreeMap::new();
        for (key, value) in query.read(snapshot).await? {
            let mut reader = TupleReader::new(&key[prefix.len()..]);
            let facility = reader.text().map_err(|_| damaged())?;
            let ward = reader.text().map_err(|_| damaged())?;
            let list = serde_json::from_slice(&value).map_err(|_| damaged())?;
            lists.insert((facility, ward), list);
        }
        Ok(Self(lists))
    }
}

fn key(tenant: &TenantId, facility: &str, ward: &str) -> Bytes {
    keys::index("call-list", tenant.as_str()).text(facility).text(ward).finish()
}

/// The row of a ward's list; a list without steps removes it.
pub(crate) fn row(tenant: &TenantId, (facility, ward): (&str, &str), list: &CallList) -> Mutation {
    let key = key(tenant, facility, ward);
    if list.steps.is_empty() {
        return Mutation::clear(key);
    }
    // Plain data: texts and numbers.
    Mutation::set(key, serde_json::to_vec(list).unwrap_or_default())
}

/// What is wrong with the steps of a list, if anything is.
pub(crate) fn problem(steps: &[CallStep], has_pager: bool) -> Option<String> {
    if steps.len() > CALL_STEPS_MAX {
        return Some(format!("a call list has at most {CALL_STEPS_MAX} steps"));
    }
    let mut before = None;
    for step in steps {
        let length = step.whom.trim().chars().count();
        if !(1..=WHOM_CHARACTERS_MAX).contains(&length) {
            return Some(format!("whom is a name or role of 1 to {WHOM_CHARACTERS_MAX} letters"));
        }
        let is_later = before.map_or(step.after_minutes == 0, |before| step.after_minutes > before);
        if !is_later || step.after_minutes > CALL_MINUTES_MAX {
            return Some(
                "steps begin after 0 minutes, each later than the one before, all within a day"
                    .to_owned(),
            );
        }
        if step.way == CallWay::Pager && !has_pager {
            return Some("this node knows no paging system: see [paging] in its file".to_owned());
        }
        before = Some(step.after_minutes);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(after_minutes: u32, whom: &str, way: CallWay) -> CallStep {
        CallStep { after_minutes, whom: whom.to_owned(), way }
    }

    #[test]
    fn a_ward_without_a_list_has_that_of_its_hospital() {
        let list = |whom: &str| CallList {
            steps: vec![step(0, whom, CallWay::Screen)],
            ..CallList::default()
        };
        let named = |ward: &str| ("NORTH".to_owned(), ward.to_owned());
        let lists = CallLists([(named(""), list("all")), (named("ICU1"), list("icu"))].into());
        let whom = |facility: &str, ward: &str| {
            let place = Location {
                facility: facility.to_owned(),
                ward: ward.to_owned(),
                ..Location::default()
            };
            lists.of(&place).map(|steps| steps[0].whom.clone())
        };
        assert_eq!(whom("NORTH", "ICU1").as_deref(), Some("icu"));
        assert_eq!(whom("NORTH", "MED1").as_deref(), Some("all"));
        assert_eq!(whom("SOUTH", "ICU1"), None);
    }

    #[test]
    fn steps_that_could_not_be_followed_are_refused() {
        let good = [step(0, "Sister", CallWay::Screen), step(5, "Doctor", CallWay::Pager)];
        assert_eq!(problem(&good, true), None);
        assert!(problem(&good, false).unwrap().contains("paging"));
        let wrong: [&[CallStep]; 4] = [
            &[step(5, "Doctor", CallWay::Screen)],
            &[step(0, "Sister", CallWay::Screen), step(0, "Doctor", CallWay::Screen)],
            &[step(0, " ", CallWay::Screen)],
            &[step(0, "Sister", CallWay::Screen), step(1_441, "Doctor", CallWay::Screen)],
        ];
        for steps in wrong {
            assert!(problem(steps, true).is_some(), "{steps:?}");
        }
    }
}
