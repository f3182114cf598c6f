//! Identity resolution for patients described by a FHIR Patient resource, whether sent to the FHIR
//! API or converted from documents, claims, images, tables or wearable data.

use actors_matching::identity::demographics::Traits;
use actors_matching::identity::{Contradiction, IdentifierKind, Intent};
use actors_patient::Patient;
use actors_patient::matching::{person, person_of};
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use futures::FutureExt as _;
use schema_fhir::extract::demographics;
use schema_types::ids::EntityId;
use schema_types::patient::{DemographicsPatch, Identifier};
use serde_json::Value;

use super::registry::knowledge;
use super::resolve::{Description, PatientResolver, Resolution, ResolvedPatient};
use crate::context::Gateway;
use crate::resource_index;

/// The number of years by which a reported age may differ from the age implied by the record's
/// birth date.
const AGE_TOLERANCE_YEARS: u32 = 2;

/// The patient that a resource describes.
pub struct DescribedPatient {
    /// The demographics that the input specifies.
    pub patch: DemographicsPatch,
    /// Medical record numbers first, otherwise in the order of the resource.
    pub identifiers: Vec<Identifier>,
}

impl DescribedPatient {
    /// Extracts the demographics and identifiers from a resource.
    pub fn of(resource: &Value) -> Self {
        let patch = demographics(resource);
        let (order, mut identifiers) =
            (resource_index::identifiers(resource), patch.identifiers.clone());
        identifiers.sort_by_cached_key(|one| {
            let own = (one.system.as_str(), one.value.expose().as_str());
            let position = order.iter().position(|stated| *stated == own);
            (IdentifierKind::of(one) != IdentifierKind::MedicalRecord, position)
        });
        Self { patch, identifiers }
    }

    /// Resolves the patient that this description refers to.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn resolve(
        &self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
    ) -> Result<Resolution, SubmitError> {
        let knowledge = knowledge(gateway).await?;
        let resolver = PatientResolver { gateway, snapshot, knowledge: &knowledge, facility: "" };
        resolver.resolve(self.description(gateway, Intent::Reference)).await
    }

    /// Checks this description against a selected record. See [`PatientResolver::verify`].
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn verify(
        &self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
        intent: Intent,
        selects: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Option<Contradiction>, SubmitError> {
        let knowledge = knowledge(gateway).await?;
        let resolver = PatientResolver { gateway, snapshot, knowledge: &knowledge, facility: "" };
        resolver.verify(patient, self.description(gateway, intent), selects).boxed().await
    }

    /// Returns whether a birth year computed from an age contradicts the resolved record. The check
    /// is skipped if the input has a birth date, and for unidentified patients, whose age is a
    /// guess.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn contradicts_age(
        &self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
        found: &ResolvedPatient,
        estimated: i32,
    ) -> Result<bool, SubmitError> {
        if !found.is_known || birth_year(person_of(&self.patch).birth_date.expose()).is_some() {
            return Ok(false);
        }
        let mut years = Vec::new();
        for id in [&found.patient, &found.survivor] {
            let loaded = gateway.runtime.cached_state::<Patient>(snapshot, id).await?;
            let record = person(&loaded.state.demographics);
            if !Traits::from(&record).is_unidentified() {
                let dates = std::iter::once(&record.birth_date).chain(&record.other_birth_dates);
                years.extend(dates.filter_map(|date| birth_year(date.expose())));
            }
        }
        let distance = years.into_iter().map(|year| year.abs_diff(estimated)).min();
        Ok(distance.is_some_and(|years| years > AGE_TOLERANCE_YEARS))
    }

    fn description(&self, gateway: &Gateway, intent: Intent) -> Description<'_> {
        let stated_at = gateway.runtime.now();
        Description { identifiers: &self.identifiers, patch: &self.patch, intent, stated_at }
    }
}

/// Returns the year of a birth date, or `None` for a placeholder such as 1900-01-01.
fn birth_year(date: &str) -> Option<i32> {
    date.get(..4)?.parse().ok().filter(|year| (1901..9999).contains(year))
}
