//! The reports of a message, the orders that they answer, and the specimens that they are about.

use actors_patient::command::{Command, ObservationReport};
use actors_runtime::{SubmitError, query};
use schema_drafts::DraftName;
use schema_fhir::render::encounter_id;
use schema_hl7::message::Segment;
use schema_types::ids::EntityId;
use schema_v2map::Action;
use serde_json::{Map, Value, json};

use super::item_identity::Item;
use super::item_lookup::{Located, Lookup, Reach};
use super::made::{Draft, Drafts};
use super::report::{Order, ReportedResults, numbered_orders, with_results};
use super::{KnownThen, ResourceMaker, is_vital};
use crate::fhir::derived;
use crate::hl7::merged_results::{LOOKUPS_AT_ONCE_MAX, patient_specific_id};
use crate::hl7::plan::PlannedCommand;
use crate::merged;

const REQUEST: &str = "ServiceRequest";

impl ResourceMaker<'_> {
    /// A filler number that is reused for another patient gives a result the id of that patient's.
    /// Such a result gets an id that includes its own patient.
    pub(super) async fn keep_results_apart(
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
                // By its first id the patient recognises a result that a correction has moved away.
                let mut others = report.other_names.remove(&observation.id).unwrap_or_default();
                others.push(observation.id.clone());
                report.other_names.insert(own.clone(), others);
                observation.id = own;
            }
        }
        Ok(())
    }

    /// The reports of orders with a number, and the stay if nobody told of it before, with its
    /// reference. What monitors send has neither, and costs one look at most.
    pub(super) async fn of_results(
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
            let keeper = derived::keeper(self.gateway, self.snapshot, place).await?;
            stay = keeper.map(|_| named.clone());
        }
        let mut drafts = Drafts::new(patient, &report.labels, false);
        if stay.is_none() && (named.is_some() || !orders.is_empty()) {
            let command = Command::RecordObservations(Box::new(report.clone()));
            let Some(known) = self.rehearse(patient, command).await? else {
                return Ok((drafts, None));
            };
            let KnownThen { state, stays } = known;
            stay = stays.into_iter().next_back().or(named);
            if let Some(id) = &stay {
                let place = ("Encounter", &*encounter_id(patient.key(), id.as_str()));
                if derived::known(self.snapshot, patient, place).await?.is_none() {
                    let words = self.mapping.visit(segments);
                    self.stay(&mut drafts, (patient, id), &state, words).await?;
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
            let Some((mut made, results)) = self.mapping.report(order, &results) else { continue };
            made.set("encounter", stay.as_ref().map(|stay| json!({ "reference": stay })));
            let request = self.answered(&mut drafts, order, made.body()).await?;
            made.set("basedOn", request);
            let add = |before: &[Value]| with_results(before, &results);
            drafts.add_listing(self, made, ("result", &add)).await?;
        }
        Ok((drafts, stay))
    }

    /// `DiagnosticReport.basedOn`: the order that somebody placed by message. With its last result
    /// it is completed, so that nobody waits for more.
    async fn answered(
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
        let reach = Reach { suffix: code.as_ref(), searches: false };
        let Lookup::Found(mut found) = drafts.items.find(self, &item, reach).await? else {
            return Ok(None);
        };
        // Of several equal orders the first open one is answered.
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

/// Which SPM segments belong to which OBR, by their numbers. Results by specimen have the specimen
/// first, all others behind the order.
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
