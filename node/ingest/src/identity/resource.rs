//! The identity decision for patients that are described by a FHIR Patient resource: those of the
//! FHIR API, and the drafts of documents, claims, images, tables and wearables.

use actors_matching::identity::{Contradiction, IdentifierKind, Intent};
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use futures::FutureExt as _;
use schema_fhir::extract::demographics;
use schema_types::ids::EntityId;
use schema_types::patient::{DemographicsPatch, Identifier};
use serde_json::Value;

use super::resolve::{Description, PatientResolver, Resolution};
use crate::fhir::index;
use crate::gateway::Gateway;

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

    fn description(&self, gateway: &Gateway, intent: Intent) -> Description<'_> {
        let stated_at = gateway.runtime.now();
        Description { identifiers: &self.identifiers, patch: &self.patch, intent, stated_at }
    }
}
