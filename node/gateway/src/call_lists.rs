//! Ward call lists: who is notified about an unacknowledged alert, in which order and by which
//! channel. They are stored alongside the source profiles. The patient entity decides who is called
//! and when.

use std::collections::BTreeMap;

use actors_patient::limits::{CALL_MINUTES_MAX, CALL_STEPS_MAX, RECIPIENT_CHARACTERS_MAX};
use actors_runtime::SubmitError;
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::clinical::Location;
use schema_types::ids::TenantId;
use schema_types::patient::{CallStep, CallWay};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

/// Maximum number of call lists per tenant (LIM-1).
pub const CALL_LISTS_MAX: usize = 2_000;

/// A stored call list. It is stored as JSON so that fields can be added.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CallList {
    /// The steps, in time order.
    pub steps: Vec<CallStep>,
    /// The user who last changed the list.
    pub changed_by: String,
    /// The time of the last change.
    pub changed_at: Timestamp,
}

/// The call lists of a tenant, by facility and ward. A list without a ward applies to all wards of
/// its facility that have no list of their own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CallLists(pub BTreeMap<(String, String), CallList>);

impl CallLists {
    /// Returns the steps that apply to an alert raised at a location.
    #[must_use]
    pub fn of(&self, place: &Location) -> Option<&[CallStep]> {
        let find = |ward: &str| self.0.get(&(place.facility.clone(), ward.to_owned()));
        find(&place.ward).or_else(|| find("")).map(|list| &*list.steps)
    }

    /// Reads the call lists of a tenant.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read or a row cannot be decoded.
    pub async fn read(snapshot: &dyn Snapshot, tenant: &TenantId) -> Result<Self, SubmitError> {
        let damaged = || SubmitError::Damaged { place: "call list".to_owned() };
        let prefix = keys::index("call-list", tenant.as_str()).finish();
        // Read without a limit, because earlier releases did not limit the number of lists.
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

/// Builds the mutation that stores a ward's list, or removes it if it has no steps.
pub fn row(tenant: &TenantId, facility: &str, ward: &str, list: &CallList) -> Mutation {
    let key = key(tenant, facility, ward);
    if list.steps.is_empty() {
        return Mutation::clear(key);
    }
    // Serialising strings and numbers cannot fail.
    Mutation::set(key, serde_json::to_vec(list).unwrap_or_default())
}

/// Validates the steps of a list and returns an error message if they are invalid.
pub fn problem(steps: &[CallStep], has_pager: bool) -> Option<String> {
    if steps.len() > CALL_STEPS_MAX {
        return Some(format!("a call list can have at most {CALL_STEPS_MAX} steps"));
    }
    let mut before = None;
    for step in steps {
        let length = step.whom.trim().chars().count();
        if !(1..=RECIPIENT_CHARACTERS_MAX).contains(&length) {
            return Some(format!(
                "whom must be a name or role of 1 to {RECIPIENT_CHARACTERS_MAX} characters"
            ));
        }
        let is_later = before.map_or(step.after_minutes == 0, |before| step.after_minutes > before);
        if !is_later || step.after_minutes > CALL_MINUTES_MAX {
            return Some(
                "after_minutes must start at 0, increase with each step and not exceed one day"
                    .to_owned(),
            );
        }
        if step.way == CallWay::Pager && !has_pager {
            return Some(
                "this node has no paging system: see [paging] in its configuration".to_owned(),
            );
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
    fn ward_without_a_list_uses_the_facility_list() {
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
    fn invalid_steps_are_rejected() {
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
