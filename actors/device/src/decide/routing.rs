//! Routes observations to their owner: the associated patient, or the device itself if there was
//! none (DEV-4).

use std::collections::BTreeMap;

use actors_core::{Context, Effect, IndexEntry, ResourceBody};
use schema_types::clinical::{Observation, ObservationStatus, ResourceKey, ResourceMeta};
use schema_types::ids::EntityId;
use schema_types::patient::PatientNotice;

use super::send;

/// The observations of one decision, by patient.
#[derive(Default)]
pub(super) struct Deliveries<'a> {
    by_patient: BTreeMap<&'a EntityId, Vec<Observation>>,
    unattributed: Vec<Observation>,
}

impl<'a> Deliveries<'a> {
    /// Adds an observation for a patient, or for the device itself if `patient` is `None`.
    pub(super) fn add(&mut self, patient: Option<&'a EntityId>, observation: Observation) {
        match patient {
            Some(patient) => self.by_patient.entry(patient).or_default().push(observation),
            None => self.unattributed.push(observation),
        }
    }

    /// Returns the number of observations sent to patients and the number stored with the device.
    pub(super) fn counts(&self) -> (u32, u32) {
        let count = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
        (count(self.by_patient.values().map(Vec::len).sum()), count(self.unattributed.len()))
    }

    pub(super) fn into_effects(self, context: &Context<'_>) -> Vec<Effect> {
        let kept = self.unattributed.into_iter().flat_map(|one| store_unattributed(context, one));
        let sent = self.by_patient.into_iter().map(|(patient, observations)| {
            let device = context.entity.clone();
            send(patient, PatientNotice::DeviceObservations { device, observations })
        });
        kept.chain(sent).collect()
    }
}

/// Stores an observation that has no patient, separately from the journal, and indexes it. It is
/// excluded from the live state so that an unassociated device cannot make that state grow.
fn store_unattributed(context: &Context<'_>, observation: Observation) -> [Effect; 2] {
    let (resource_type, id) = ("Observation".to_owned(), observation.id.as_str().to_owned());
    let meta = ResourceMeta {
        key: ResourceKey { resource_type: resource_type.clone(), id: id.clone() },
        // The journal sequence only increases, so a correction never overwrites the version it
        // corrects.
        version: context.sequence + 1,
        updated_at: context.now,
        deleted: false,
        digest: observation.provenance.message,
        date: Some(observation.effective_at),
        codes: vec![observation.code.clone()],
        categories: Vec::new(),
        status: status_code(observation.status).to_owned(),
    };
    let body = ResourceBody::Observation(Box::new(observation));
    [
        Effect::PutResource { meta, body },
        Effect::PutIndex(IndexEntry::Resource { resource_type, id }),
    ]
}

/// Returns the FHIR `Observation.status` code.
const fn status_code(status: ObservationStatus) -> &'static str {
    match status {
        ObservationStatus::Preliminary => "preliminary",
        ObservationStatus::Final => "final",
        ObservationStatus::Corrected => "corrected",
        ObservationStatus::Withdrawn => "entered-in-error",
    }
}
