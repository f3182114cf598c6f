//! Trained models in shadow mode. They are evaluated hourly for every patient in a bed, in addition
//! to the regular scores, and their results appear only in the lake. The input features are stored
//! with each result, so that drift and calibration can be assessed later.

use std::sync::Arc;

use actors_core::encounter::fold_encounter;
use actors_facility::locations::{Site, occupied_location};
use actors_patient::Patient;
use actors_patient::person::person_at;
use actors_patient::view::{Timeline, View};
use actors_risk::trees::{Model, Status, features};
use actors_runtime::{SubmitError, load};
use actors_store::Snapshot;
use schema_types::facility::FacilityState;
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use serde_json::Value;

use super::LakeWriter;
use super::patient::Changes;
use crate::date::Day;
use crate::files::Files;
use crate::rows::{Cell, Row};

/// The file extension of models.
const MODEL_EXTENSION: &str = ".trees";

/// Loads the models in the site's folder. Invalid files are logged and skipped.
pub(super) fn models(folder: Option<&Files>) -> Vec<Model> {
    let mut found = Vec::new();
    for (name, bytes) in folder.into_iter().flat_map(|files| files.read_all(MODEL_EXTENSION)) {
        match Model::read(&bytes) {
            Ok(model) => found.push(model),
            Err(error) => {
                let line = error.line;
                tracing::warn!(%name, line, "a learned model cannot be used: {}", error.reason);
            }
        }
    }
    found
}

impl LakeWriter {
    /// Evaluates the models for every patient who occupies a bed in the hospital.
    pub(super) async fn run_shadow_models(
        &self,
        snapshot: &dyn Snapshot,
        hospital: &EntityId,
        state: &FacilityState,
        now: Timestamp,
        version: i64,
        changes: &mut Changes,
    ) -> Result<(), SubmitError> {
        if self.models.is_empty() {
            return Ok(());
        }
        let rows = &mut changes.entry("model_result".to_owned()).or_default().rows;
        for stay in state.stays.values() {
            let folded = fold_encounter(&stay.movements, Some(now));
            let Some(place) = occupied_location(Site(hospital), &folded) else { continue };
            let patient = load::load::<Patient>(snapshot, &stay.patient).await?.state;
            let person = person_at(&patient.demographics, now);
            let view = View::of(&patient, Timeline::Present);
            for model in self.models.iter().filter(|model| model.is_for(&person)) {
                let values = features(model, &view, now, &person);
                let prediction = model.predict(&values);
                let name = self.names.entity(&stay.patient);
                let fingerprint = model.fingerprint().to_hex();
                let at = now.unix_micros().to_string();
                rows.push(Row {
                    day: Day::of(now),
                    key: self.names.row(&[&name, "model", &fingerprint, &at]),
                    order: 0,
                    patient: Arc::clone(&name),
                    cells: vec![
                        Cell::Instant(now),
                        Cell::text(hospital.key()),
                        Cell::text(place.ward.as_str()),
                        Cell::text(model.name()),
                        Cell::text(fingerprint),
                        Cell::text(match model.status() {
                            Status::Trial => "trial",
                            Status::Usable => "usable",
                        }),
                        Cell::Number(prediction.probability),
                        Cell::Number(prediction.calibrated),
                        Cell::text(Value::from(values).to_string()),
                        Cell::Whole(version),
                    ],
                });
            }
        }
        Ok(())
    }
}
