//! Converts the reports in a message, and links them to the orders they fulfil and to their
//! specimens.

use actors_patient::command::{Command, ObservationReport};
use actors_runtime::{SubmitError, query};
use node_gateway::merged;
use node_repository::write::derived;
use schema_conversion::DraftName;
use schema_fhir::render::encounter_id;
use schema_hl7::message::Segment;
use schema_hl7_to_fhir::Action;
use schema_types::ids::EntityId;
use serde_json::{Map, Value, json};

use super::item_identity::Item;
use super::item_lookup::{Located, Lookup, LookupScope};
use super::report::{Order, ReportedResults, numbered_orders, with_results};
use super::resource_set::{Draft, Drafts};
use super::{ResourceBuilder, is_vital};
use crate::message::merged_results::{LOOKUPS_AT_ONCE_MAX, patient_specific_id};
use crate::message::plan::PlannedCommand;

const REQUEST: &str = "ServiceRequest";

impl ResourceBuilder<'_> {
    /// Gives a result a patient-specific id if its id is already used by another patient, which
    /// happens when a filler number is reused.
    pub(super) async fn disambiguate_result_ids(
        &self,
        step: &mut PlannedCommand,
    ) -> Result<(), SubmitError> {
        let Command::RecordObservations(report) = &mut step.command else { return Ok(()) };
        if is_vital(&report.observations) {
            return Ok(());
        }
        let (patient, mut records) = (&step.patient, None);
        for chunk in report.observations.chunks_mut(LOOKUPS_AT_ONCE_MAX) {
            let mut lookups = Vec::with_capacity(chunk.len());
            for one in chunk.iter() {
                let (tenant, id) = (&self.gateway.tenant, one.id.as_str());
                lookups.push(query::resource_owners(self.snapshot, tenant, "Observation", id));
            }
            let owners = futures::future::try_join_all(lookups).await?;
            for (observation, owners) in chunk.iter_mut().zip(owners) {
                if owners.is_empty() || owners.contains(patient) {
                    continue;
                }
                if records.is_none() {
                    records = Some(merged::records(self.snapshot, patient).await?);
                }
                if records.iter().flatten().any(|record| owners.contains(record)) {
                    continue;
                }
                let own = patient_specific_id(&observation.id, patient);
                // Retain the original id, by which the patient actor recognises a result that a
                // correction has moved away.
                let mut others = report.other_names.remove(&observation.id).unwrap_or_default();
                others.push(observation.id.clone());
                report.other_names.insert(own.clone(), others);
                observation.id = own;
            }
        }
        Ok(())
    }

    /// Returns a DiagnosticReport for each order with a placer or filler number, the Encounter if
    /// it does not exist yet, and the reference to that Encounter. Messages from patient monitors
    /// usually produce neither resource and cost at most one lookup.
    pub(super) async fn convert_results(
        &self,
        patient: &EntityId,
        report: &ObservationReport,
        segments: &[Segment<'_>],
    ) -> Result<(Drafts, Option<String>), SubmitError> {
        let mut orders = numbered_orders(segments);
        if is_vital(&report.observations) || !self.has_reports {
            orders.clear();
        }
        let named = report.observations.iter().find_map(|one| one.encounter.clone());
        let mut stay = None;
        if let Some(named) = &named {
            let place = ("Encounter", &*encounter_id(patient.key(), named.as_str()));
            let owner = derived::find_owner_entity(self.gateway, self.snapshot, place).await?;
            stay = owner.map(|_| named.clone());
        }
        let mut drafts = Drafts::new(patient, &report.labels, false);
        if stay.is_none() && (named.is_some() || !orders.is_empty()) {
            let command = Command::RecordObservations(Box::new(report.clone()));
            let Some(state) = self.preview(patient, command).await? else {
                return Ok((drafts, None));
            };
            stay = state.affected_encounters.last().cloned().or(named);
            if let Some(id) = &stay {
                let place = ("Encounter", &*encounter_id(patient.key(), id.as_str()));
                if derived::load_stored_body(self.snapshot, patient, place).await?.is_none() {
                    let words = self.mapping.visit_details(segments);
                    self.stay(&mut drafts, patient, id, &state, words).await?;
                }
            }
        }
        let stay =
            stay.map(|stay| format!("Encounter/{}", encounter_id(patient.key(), stay.as_str())));
        let results = ReportedResults {
            observations: &report.observations,
            other_names: &report.other_names,
        };
        for order in &orders {
            let Some((mut converted, results)) = self.mapping.report(order, &results) else {
                continue;
            };
            converted.set("encounter", stay.as_ref().map(|stay| json!({ "reference": stay })));
            let request = self.link_to_order(&mut drafts, order, converted.body()).await?;
            converted.set("basedOn", request);
            let add = |before: &[Value]| with_results(before, &results);
            drafts.add_with_list(self, converted, "result", &add).await?;
        }
        Ok((drafts, stay))
    }

    /// Returns `DiagnosticReport.basedOn`: the order that an earlier message placed. A final result
    /// marks the order as completed, so that no further results are expected.
    async fn link_to_order(
        &self,
        drafts: &mut Drafts,
        order: &Order<'_>,
        report: &Map<String, Value>,
    ) -> Result<Option<Value>, SubmitError> {
        let name = |(field, kind): (usize, &str)| {
            let number = order.number(field)?.component(1).subcomponent(1).value();
            Some(DraftName::Sender(format!("{kind}\n{number}")).as_text())
        };
        let names = [(3, "filler"), (2, "placer")].into_iter().filter_map(name).collect();
        let code = report.get("code").and_then(|code| code.pointer("/coding/0/code")?.as_str());
        let code = code.map(str::to_owned);
        let item = Item {
            resource_type: REQUEST,
            names,
            body: report,
            aliases: &[],
            action: Action::Other,
        };
        let reach = LookupScope { suffix: code.as_ref(), searches: false };
        let Lookup::Found(mut found) = drafts.items.find(self, &item, reach).await? else {
            return Ok(None);
        };
        // If several orders match, the report fulfils the first active one.
        let is_active = |one: &Located| one.body().is_some_and(|body| body["status"] == "active");
        let located = found.swap_remove(found.iter().position(is_active).unwrap_or(0));
        let reference = format!("{REQUEST}/{}", located.id);
        if order.is_final() && is_active(&located) && drafts.find(REQUEST, &located.id).is_none() {
            let mut done = Draft::of_item(REQUEST, located);
            done.body.insert("status".to_owned(), Value::from("completed"));
            drafts.push(Some(done));
        }
        Ok(Some(json!([{ "reference": reference }])))
    }
}

/// Pairs SPM segments with their OBR, by sequence number. In specimen-oriented results (`is_first`)
/// the specimen precedes the order; otherwise it follows it.
pub(super) fn specimens_of(segments: &[Segment<'_>], is_first: bool) -> Vec<(usize, usize)> {
    let (mut specimen, mut order, mut pairs) = (None, None, Vec::new());
    for segment in segments {
        if segment.is("SPM") {
            specimen = Some(segment.sequence());
            pairs.extend(specimen.zip(order).filter(|_| !is_first));
        } else if segment.is("OBR") {
            order = Some(segment.sequence());
            pairs.extend(specimen.zip(order).filter(|_| is_first));
        }
    }
    pairs
}
