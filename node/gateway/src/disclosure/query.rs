//! The access decision for queries over all patients.
//!
//! Policies may grant a query in two ways. If they let the caller read any patient for the stated
//! purpose, each patient is authorised as in every other interface. Alternatively, they may grant
//! access only to the entity that represents the query interface (`desk`), as for analysts who may
//! not open records. The policies are then evaluated for that entity, together with each patient's
//! consents and labels, and a caller who is assigned to facilities is restricted to those
//! facilities.

use actors_core::Entity as _;
use actors_core::access::{Authority, Facts};
use actors_core::purpose::WithheldData;
use actors_patient::{Patient, State, Withheld};
use schema_types::ids::EntityId;
use schema_types::privacy::{ConsentDecision, Provision};

use super::Permit;
use crate::context::{Caller, Gateway};

/// Decides which patients a query may read.
pub struct QueryAccess {
    gateway: Gateway,
    caller: Caller,
    /// The query entity, if access is checked against it instead of each patient.
    desk: Option<EntityId>,
    /// A placeholder ID that stands for any patient. It suffices because policies distinguish
    /// patients only by their `Facts`.
    anyone: EntityId,
    /// The operation for which policies are evaluated.
    operation: &'static str,
}

impl QueryAccess {
    /// Creates the access check for an SQL query. `facility_sets` are the distinct sets of
    /// facilities that patients have.
    #[must_use]
    pub fn new(
        gateway: &Gateway,
        caller: &Caller,
        desk: EntityId,
        facility_sets: &[&[String]],
    ) -> Self {
        Self::for_operation(gateway, caller, desk, "sql", facility_sets)
    }

    pub(super) fn for_operation(
        gateway: &Gateway,
        caller: &Caller,
        desk: EntityId,
        operation: &'static str,
        facility_sets: &[&[String]],
    ) -> Self {
        let anyone = gateway.patient("*");
        let may_read = |facilities: &&[String]| {
            let consent = Provision { stance: ConsentDecision::Permit, ..Provision::default() };
            let (facilities, consents) = (facilities.to_vec(), vec![consent]);
            let facts = Facts { facilities, consents, ..Facts::default() };
            gateway.runtime.may_read_by_facts(caller.access_request(), &anyone, facts, operation)
        };
        let reads_patients = [own_facilities(caller)].iter().chain(facility_sets).any(may_read);
        let desk = (!reads_patients).then_some(desk);
        Self { gateway: gateway.clone(), caller: caller.clone(), desk, anyone, operation }
    }

    fn decide(&self, patient: &EntityId, facts: Facts) -> bool {
        let (request, own) = (self.caller.access_request(), own_facilities(&self.caller));
        let is_elsewhere = !own.is_empty()
            && !facts.facilities.is_empty()
            && !facts.facilities.iter().any(|facility| own.contains(facility));
        if self.desk.is_some() && is_elsewhere && !request.is_emergency() {
            return false;
        }
        let subject = self.desk.as_ref().unwrap_or(patient);
        self.gateway.runtime.may_read_by_facts(request, subject, facts, self.operation)
    }

    /// Returns whether the caller may read patients of these facilities who have no consents or
    /// labels.
    #[must_use]
    pub fn allows(&self, facilities: &[String]) -> bool {
        self.decide(&self.anyone, Facts { facilities: facilities.to_vec(), ..Facts::default() })
    }

    /// Returns whether data with a label may be read without a patient's consent.
    #[must_use]
    pub fn allows_label(&self, label: &str) -> bool {
        self.allows_label_at(own_facilities(&self.caller), label)
    }

    /// Like `allows_label`, for the patients of these facilities.
    #[must_use]
    pub fn allows_label_at(&self, facilities: &[String], label: &str) -> bool {
        let (facilities, labels) = (facilities.to_vec(), vec![label.to_owned()]);
        self.decide(&self.anyone, Facts { facilities, labels, ..Facts::default() })
    }

    /// Returns whether a patient's data with the given label may be read.
    #[must_use]
    pub fn allows_label_of(&self, patient: &EntityId, state: &State, label: &str) -> bool {
        let facts = Facts { labels: vec![label.to_owned()], ..Patient::facts(patient, state) };
        self.decide(patient, facts)
    }

    /// Authorises access to a patient who is known to have no consents or labels.
    #[must_use]
    pub fn check_unmarked(&self, patient: &EntityId, facilities: &[String]) -> Option<Permit> {
        let facts = Facts { facilities: facilities.to_vec(), ..Facts::default() };
        let needless = WithheldData::of(&self.caller.purpose).map(|one| one.label().to_owned());
        let labels = needless.into_iter().collect();
        self.decide(patient, facts).then(|| permit(patient, &State::default(), labels))
    }

    /// Authorises access to a patient from the state of the record.
    #[must_use]
    pub fn check(&self, patient: &EntityId, state: &State) -> Option<Permit> {
        if !self.decide(patient, Patient::facts(patient, state)) {
            return None;
        }
        let subject = self.desk.as_ref().unwrap_or(patient);
        let labels = self.gateway.runtime.withheld_labels::<Patient>(
            self.caller.access_request(),
            subject,
            state,
        );
        Some(permit(patient, state, labels))
    }
}

fn permit(patient: &EntityId, state: &State, labels: Vec<String>) -> Permit {
    Permit { patient: patient.clone(), withheld: Withheld::of(state, &labels), labels }
}

fn own_facilities(caller: &Caller) -> &[String] {
    match &caller.authority {
        Authority::Granted(grant) => &grant.facilities,
        Authority::Internal | Authority::Unproven => &[],
    }
}
