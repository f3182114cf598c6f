//! The identity decision for patients that are described by a FHIR Patient resource: those of the
//! FHIR API, and the drafts of documents, claims, images, tables and wearables.

use actors_matching::identity::{Contradiction, IdentifierKind, Intent, Traits};
use actors_patient::Patient;
use actors_patient::matching::{person, person_of};
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use futures::FutureExt as _;
use schema_fhir::extract::demographics;
use schema_types::ids::EntityId;
use schema_types::patient::{DemographicsPatch, Identifier};
use serde_json::Value;

use super::resolve::{Description, PatientResolver, Resolution, ResolvedPatient};
use crate::fhir::index;
use crate::gateway::Gateway;

/// Years by which a stated age may differ from the birth date of the record.
const AGE_TOLERANCE_YEARS: u32 = 2;

/// The patient that a resource describes.
pub(crate) struct DescribedPatient {
    pub(crate) patch: DemographicsPatch,
    /// Medical record numbers first, otherwise in the order of the resource.
    pub(crate) identifiers: Vec<Identifier>,
}

impl DescribedPatient {
    pub(crate) fn of(resource: &Value) -> Self {
        let patch = demographics(resource);
        let (order, mut identifiers) = (index::identifiers(resource), patch.identifiers.clone());
        identifiers.sort_by_cached_key(|one| {
            let own = (one.system.as_str(), one.value.expose().as_str());
            let position = order.iter().position(|stated| *stated == own);
            (IdentifierKind::of(one) != IdentifierKind::MedicalRecord, position)
        });
        Self { patch, identifiers }
    }

    /// Decides whom an input with this description is about.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub(crate) async fn resolve(
        &self,
        gateway: &Gateway,
        snapshot: &dyn Snapshot,
    ) -> Result<Resolution, SubmitError> {
        let knowledge = gateway.registry.current(gateway).await?;
        let resolver = PatientResolver { gateway, snapshot, knowledge: &knowledge, facility: "" };
        resolver.resolve(self.description(gateway, Intent::Reference)).await
    }

    /// As [`PatientResolver::verify`].
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub(crate) async fn verify(
        &self,
        (gateway, snapshot): (&Gateway, &dyn Snapshot),
        (patient, intent): (&EntityId, Intent),
        selects: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Option<Contradiction>, SubmitError> {
        let knowledge = gateway.registry.current(gateway).await?;
        let resolver = PatientResolver { gateway, snapshot, knowledge: &knowledge, facility: "" };
        resolver.verify(patient, self.description(gateway, intent), selects).boxed().await
    }

    /// Whether a year of birth that was computed from an age contradicts the resolved record. A
    /// stated birth date takes precedence, and the age of an unidentified patient is a guess.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub(crate) async fn contradicts_age(
        &self,
        (gateway, snapshot): (&Gateway, &dyn Snapshot),
        (found, estimated): (&ResolvedPatient, i32),
    ) -> Result<bool, SubmitError> {
        if !found.is_known || birth_year(person_of(&self.patch).birth_date.expose()).is_some() {
            return Ok(false);
        }
        let mut years = Vec::new();
        for id in [&found.patient, &found.survivor] {
            let loaded = gateway.runtime.known_state::<Patient>(snapshot, id).await?;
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

/// The year of a birth date; `None` for a placeholder such as 1900-01-01.
fn birth_year(date: &str) -> Option<i32> {
    date.get(..4)?.parse().ok().filter(|year| (1901..9999).contains(year))
}
