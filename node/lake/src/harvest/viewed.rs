//! Resources that changed, as rows of the views that are made of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_ingest::resources;
use schema_fhir::{ExtractContext, Resource, extract};
use schema_types::clinical::{ResourceKey, ResourceMeta};
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::patient::PatientEvent;
use schema_views::omop::Mapped;
use serde_json::Value;

use super::patient::{Changes, observation_cells};
use super::{Harvester, researched};
use crate::error::LakeError;
use crate::omop;
use crate::rejected::{LAKE_ERROR, Rejection, Source};
use crate::rows::{Cell, Day, Row};
use crate::views::{ViewTable, instant};

/// The column of views that names a patient.
const PATIENT_ID: &str = "patient_id";

/// Resources of one owner that changed, each with the place of the last change.
#[derive(Default)]
pub(super) struct Touched(BTreeMap<ResourceKey, (u64, Day)>);

impl Touched {
    pub(super) fn stored(&mut self, meta: &ResourceMeta, order: u64) {
        self.0.insert(meta.key.clone(), (order, Day::of(meta.updated_at)));
    }

    /// What an event of a patient says of resources.
    pub(super) fn take(&mut self, patient: &EntityId, event: &PatientEvent, order: u64) {
        let key = |resource_type: &str, id: &str| ResourceKey {
            resource_type: resource_type.to_owned(),
            id: id.to_owned(),
        };
        if let PatientEvent::ResourceStored { meta } = event {
            self.stored(meta, order);
        } else if let PatientEvent::ObservationRecorded {
            observation,
            recorded_at,
            as_resource,
            ..
        } = event
        {
            if *as_resource {
                let key = key("Observation", observation.id.as_str());
                self.0.insert(key, (order, Day::of(*recorded_at)));
            }
        } else if let PatientEvent::DemographicsStated { stated_at, .. } = event {
            self.0.insert(key("Patient", patient.key()), (order, Day::of(*stated_at)));
        } else if let PatientEvent::LinkAdded { at, .. } | PatientEvent::LinkRemoved { at, .. } =
            event
        {
            self.0.insert(key("Patient", patient.key()), (order, Day::of(*at)));
        } else if let PatientEvent::CorrectionRecorded { correction, identity: Some(_) } = event {
            self.0.insert(key("Patient", patient.key()), (order, Day::of(correction.at)));
        }
    }
}

/// The values that all rows of one resource share.
struct Target<'a> {
    owner: &'a EntityId,
    resource: &'a ResourceKey,
    patient: &'a Arc<str>,
    row_key: i64,
    order: u64,
    day: Day,
    version: i64,
}

/// The table for the values of an Observation that has no patient. Those of a patient come from
/// events instead.
fn values_table(owner: &EntityId, resource_type: &str) -> Option<&'static str> {
    match owner.kind() {
        EntityKind::Facility if resource_type == "Observation" => Some("observation"),
        EntityKind::Device if resource_type == "Observation" => Some("device_observation"),
        EntityKind::Patient | EntityKind::Facility | EntityKind::Device => None,
    }
}

impl Harvester {
    /// The tables that are derived from a resource type.
    fn tables_of(&self, resource_type: &str) -> Vec<String> {
        let views = self.views.iter().filter(|view| view.resource() == resource_type);
        let omop = omop::of_type(resource_type).iter().filter(|_| self.omop.is_some());
        views.map(|view| view.shape.name.clone()).chain(omop.map(|name| omop::name(name))).collect()
    }

    /// Replaces the rows of resources that changed. Each resource gets its rows or a row in
    /// `lake_error`; any other failure fails the batch (LOSS-1).
    pub(super) async fn view(
        &self,
        snapshot: &dyn Snapshot,
        (owner, touched): (&EntityId, Touched),
        (version, changes): (i64, &mut Changes),
    ) -> Result<(), LakeError> {
        let name = self.names.entity(owner);
        let patient: Arc<str> = match owner.kind() {
            EntityKind::Patient => Arc::clone(&name),
            EntityKind::Device | EntityKind::Facility => Arc::from(""),
        };
        for (resource, (order, day)) in &touched.0 {
            let (ResourceKey { resource_type, id }, order, day) = (resource, *order, *day);
            let mut tables = self.tables_of(resource_type);
            tables.extend(values_table(owner, resource_type).map(str::to_owned));
            if tables.is_empty() {
                continue;
            }
            let row_key = self.names.owned_row(&name, &[owner.kind().name(), resource_type, id]);
            let target =
                Target { owner, resource, patient: &patient, row_key, order, day, version };
            let rejections = match self.resource_rows(snapshot, &target, changes).await {
                Err(error) if error.is_corrupt_source() => {
                    let reject =
                        |table: &String| Rejection::corrupt(table, Source::Resource, &error);
                    tables.iter().map(reject).collect()
                }
                result => result?,
            };
            let errors = changes.entry(LAKE_ERROR.to_owned()).or_default();
            if rejections.is_empty() {
                errors.gone.push((row_key, order));
            }
            errors.rows.extend(rejections.into_iter().map(|rejection| {
                let rejection =
                    Rejection { resource: format!("{resource_type}/{id}"), ..rejection };
                rejection.into_row((row_key, order), Arc::clone(&patient), version)
            }));
        }
        Ok(())
    }

    /// Adds the rows of a resource to `changes`, and returns what could not be converted.
    async fn resource_rows(
        &self,
        snapshot: &dyn Snapshot,
        target: &Target<'_>,
        changes: &mut Changes,
    ) -> Result<Vec<Rejection>, LakeError> {
        let name = (target.resource.resource_type.as_str(), target.resource.id.as_str());
        let resource = resources::current(&self.gateway, snapshot, target.owner, name).await?;
        let mut rejections = Vec::new();
        if let Some(mapper) = self.omop.as_ref().filter(|_| !omop::of_type(name.0).is_empty()) {
            let (mapped, is_complete) = match &resource {
                Some(resource) => {
                    let means = (&self.gateway, snapshot);
                    Box::pin(researched::mapped(mapper, means, resource)).await?
                }
                None => (Mapped::default(), true),
            };
            let tables = omop::of_type(name.0).iter().filter(|_| !is_complete);
            rejections.extend(tables.map(|table| {
                let reason = "the mapping needs too many referenced resources".to_owned();
                Rejection::new(&omop::name(table), Source::Resource, reason)
            }));
            let place = (target.row_key, target.order, target.day);
            researched::tell((name.0, mapped), place, (target.patient, target.version), changes);
        }
        for view in self.views.iter().filter(|view| view.resource() == name.0) {
            if let Some(reason) = self.view_rows(view, resource.as_ref(), target, changes) {
                rejections.push(Rejection::new(&view.shape.name, Source::Resource, reason));
            }
        }
        if let Some(table) = values_table(target.owner, name.0) {
            let rows = resource.map(|resource| self.value_rows(resource, target)).transpose()?;
            let change = changes.entry(table.to_owned()).or_default();
            change.moved.insert(target.row_key);
            match rows {
                Some(rows) => change.rows.extend(rows),
                None => change.gone.push((target.row_key, target.order)),
            }
        }
        Ok(rejections)
    }

    /// The rows of an Observation that has no patient: at least one.
    fn value_rows(&self, resource: Value, target: &Target<'_>) -> Result<Vec<Row>, SubmitError> {
        let damaged = || SubmitError::Damaged { place: "resource body".to_owned() };
        let updated = resource.pointer("/meta/lastUpdated").and_then(Value::as_str);
        let received_at = updated.and_then(instant).ok_or_else(damaged)?;
        let context = ExtractContext {
            tenant: target.owner.tenant().clone(),
            source: SourceId::new(""),
            message: MessageDigest::default(),
            received_at,
        };
        let facts = extract(&Resource::from_value(resource).map_err(|_| damaged())?, &context);
        let rows = facts.observations.iter().map(|one| {
            let mut cells = observation_cells(&self.names, (one, received_at), None, None);
            cells.push(Cell::Whole(target.version));
            let (day, patient) = (Day::of(one.effective_at), Arc::clone(target.patient));
            Row { day, key: target.row_key, order: target.order, patient, cells }
        });
        Ok(rows.collect())
    }

    /// Adds the rows of a resource in one view. Returns the reason if they are incomplete.
    fn view_rows(
        &self,
        view: &ViewTable,
        resource: Option<&Value>,
        target: &Target<'_>,
        changes: &mut Changes,
    ) -> Option<String> {
        let Target { row_key, order, day, version, .. } = *target;
        let (rows, reason) = match resource.map(|resource| view.convert(resource)) {
            Some(Ok((rows, column))) => {
                (rows, column.map(|name| format!("a value does not fit the type of column {name}")))
            }
            Some(Err(error)) => (Vec::new(), Some(error.to_string())),
            None => (Vec::new(), None),
        };
        let change = changes.entry(view.shape.name.clone()).or_default();
        change.moved.insert(row_key);
        if rows.is_empty() {
            change.gone.push((row_key, order));
        }
        let tenant = target.owner.tenant().as_str();
        let named = view.shape.columns.iter().position(|column| column.name == PATIENT_ID);
        change.rows.extend(rows.into_iter().map(|mut cells| {
            // A member of a group is told under their own key, whoever has the group.
            let patient = match named.and_then(|at| cells.get(at)) {
                Some(Cell::Text(id)) if target.patient.is_empty() => self.names.key(&[tenant, id]),
                _ => Arc::clone(target.patient),
            };
            cells.push(Cell::Whole(version));
            Row { day, key: row_key, order, patient, cells }
        }));
        reason
    }
}
