//! Converts changed resources to rows of the views defined on them.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::sync::Arc;

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_repository::read::current;
use node_repository::resources;
use schema_fhir::extract::security_labels;
use schema_fhir::{ExtractContext, FhirFacts, Resource, extract};
use schema_types::clinical::{Observation, ResourceKey, ResourceMeta};
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::patient::PatientEvent;
use schema_types::time::Timestamp;
use schema_views::omop::Mapped;
use serde_json::Value;

use super::locations::LocationHistory;
use super::non_patient::{GROUP, OBSERVATION, is_public};
use super::patient::{Changes, observation_cells, resource_of};
use super::{LakeWriter, context, omop_rows, other_patients};
use crate::date::Day;
use crate::error::LakeError;
use crate::privacy::index;
use crate::privacy::index::PATIENT_ACCESS;
use crate::rejected::{Rejection, Source};
use crate::rows::{Cell, Row};
use crate::tables::LAKE_ERROR;
use crate::views::{ViewTable, instant};
use crate::{omop, shape};

/// The changed resources of one owning entity.
#[derive(Default)]
pub(super) struct Touched {
    /// Each resource with the sequence number and day of its last change.
    resources: BTreeMap<ResourceKey, (u64, Day)>,
    /// `None` if the owner is not a patient.
    whereabouts: Option<Arc<LocationHistory>>,
    /// The `_context_keys` value that each Observation has in the table `observation`, by id.
    contexts: BTreeMap<String, String>,
    /// Whether the owner is a device that was ever associated with a patient.
    pub(super) is_of_worn_device: bool,
}

impl Touched {
    pub(super) fn in_record(whereabouts: Arc<LocationHistory>) -> Self {
        Self { whereabouts: Some(whereabouts), ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.resources.is_empty()
    }

    pub(super) fn add_earlier(&mut self, earlier: Self) {
        for (key, place) in earlier.resources {
            self.resources.entry(key).or_insert(place);
        }
    }

    pub(super) fn record_context(&mut self, value: &Observation, context: String) {
        self.contexts.insert(resource_of(value.id.as_str()).to_owned(), context);
    }

    pub(super) fn record_stored(&mut self, meta: &ResourceMeta, order: u64) {
        self.resources.insert(meta.key.clone(), (order, Day::of(meta.updated_at)));
    }

    /// Records the resources that a patient event changes.
    pub(super) fn record_event(&mut self, patient: &EntityId, event: &PatientEvent, order: u64) {
        let key = |resource_type: &str, id: &str| ResourceKey {
            resource_type: resource_type.to_owned(),
            id: id.to_owned(),
        };
        if let PatientEvent::ResourceStored { meta } = event {
            self.record_stored(meta, order);
        } else if let PatientEvent::ObservationRecorded {
            observation,
            recorded_at,
            as_resource,
            ..
        } = event
        {
            if *as_resource {
                let key = key("Observation", observation.id.as_str());
                self.resources.insert(key, (order, Day::of(*recorded_at)));
            }
        } else if let PatientEvent::DemographicsStated { stated_at, .. } = event {
            self.resources.insert(key("Patient", patient.key()), (order, Day::of(*stated_at)));
        } else if let PatientEvent::LinkAdded { at, .. } | PatientEvent::LinkRemoved { at, .. } =
            event
        {
            self.resources.insert(key("Patient", patient.key()), (order, Day::of(*at)));
        } else if let PatientEvent::CorrectionRecorded { correction, identity: Some(_) } = event {
            self.resources.insert(key("Patient", patient.key()), (order, Day::of(correction.at)));
        }
    }
}

/// The values that all rows of one resource share.
struct Target<'a> {
    owner: &'a EntityId,
    touched: &'a Touched,
    resource: &'a ResourceKey,
    patient: &'a Arc<str>,
    row_key: i64,
    order: u64,
    day: Day,
    version: i64,
}

/// Returns the table for the values of an Observation that has no patient. A patient's values are
/// derived from events instead.
fn values_table(owner: &EntityId, resource_type: &str) -> Option<&'static str> {
    match owner.kind() {
        EntityKind::Facility if resource_type == "Observation" => Some("observation"),
        EntityKind::Device if resource_type == "Observation" => Some("device_observation"),
        EntityKind::Patient | EntityKind::Facility | EntityKind::Device => None,
    }
}

impl LakeWriter {
    /// Returns the tables that are derived from a resource type.
    fn tables_of(&self, resource_type: &str) -> Vec<String> {
        let views = self.views.iter().filter(|view| view.resource() == resource_type);
        let omop = omop::of_type(resource_type).iter().filter(|_| self.omop.is_some());
        views
            .map(|view| view.shape.name.clone())
            .chain(omop.map(|name| shape::name(name)))
            .collect()
    }

    /// Replaces the rows of resources that changed. Each resource gets its rows or a row in
    /// `lake_error`; any other failure fails the batch (LOSS-1).
    pub(super) async fn view(
        &self,
        snapshot: &dyn Snapshot,
        owner: &EntityId,
        touched: Touched,
        version: i64,
        changes: &mut Changes,
    ) -> Result<(), LakeError> {
        let name = self.names.entity(owner);
        let patient: Arc<str> = match owner.kind() {
            EntityKind::Patient => Arc::clone(&name),
            EntityKind::Device | EntityKind::Facility => Arc::from(""),
        };
        for (resource, (order, day)) in &touched.resources {
            let (ResourceKey { resource_type, id }, order, day) = (resource, *order, *day);
            let mut tables = self.tables_of(resource_type);
            tables.extend(values_table(owner, resource_type).map(str::to_owned));
            if tables.is_empty() {
                continue;
            }
            let row_key = self.names.owned_row(&name, &[owner.kind().name(), resource_type, id]);
            let target = Target {
                owner,
                touched: &touched,
                resource,
                patient: &patient,
                row_key,
                order,
                day,
                version,
            };
            let rejections = match Box::pin(self.resource_rows(snapshot, &target, changes)).await {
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
                rejection.into_row(row_key, order, Arc::clone(&patient), version)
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
        if name.0 == GROUP && target.owner.kind() != EntityKind::Patient {
            return Box::pin(self.group_rows(snapshot, target, changes)).await;
        }
        let resource = self.load_exportable(snapshot, target).await?;
        let context = resource.as_ref().map(|resource| self.context(resource, target));
        let context = context.transpose()?.unwrap_or_default();
        let mut rejections = Vec::new();
        if let Some(mapper) = self.omop.as_ref().filter(|_| !omop::of_type(name.0).is_empty()) {
            let (mapped, is_complete) = match &resource {
                Some(resource) => {
                    Box::pin(omop_rows::map_with_references(
                        mapper,
                        &self.gateway,
                        snapshot,
                        resource,
                    ))
                    .await?
                }
                None => (Mapped::default(), true),
            };
            let tables = omop::of_type(name.0).iter().filter(|_| !is_complete);
            rejections.extend(tables.map(|table| {
                let reason = "the mapping needs too many referenced resources".to_owned();
                Rejection::new(&shape::name(table), Source::Resource, reason)
            }));
            let Target { row_key, order, day, patient, version, .. } = *target;
            let metadata =
                omop_rows::RowMetadata { row_key, order, day, patient, version, context: &context };
            omop_rows::replace_omop_rows(name.0, mapped, metadata, changes);
        }
        for view in self.views.iter().filter(|view| view.resource() == name.0) {
            let parts = resource.iter().map(|resource| (target.patient, resource));
            rejections.extend(view_rows(view, parts, target, &context, changes));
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

    /// Returns a resource's current version without references to other patients, or `None` if the
    /// resource must have no rows in the lake.
    async fn load_exportable(
        &self,
        snapshot: &dyn Snapshot,
        target: &Target<'_>,
    ) -> Result<Option<Value>, LakeError> {
        let name = (target.resource.resource_type.as_str(), target.resource.id.as_str());
        // A Binary inherits the security labels of the resources that attach it. Lake rows could
        // not track those labels, so a Binary gets no rows.
        if name.0 == "Binary" || name.0 == OBSERVATION && target.touched.is_of_worn_device {
            return Ok(None);
        }
        let resource = current::current(&self.gateway, snapshot, target.owner, name).await?;
        if target.owner.kind() != EntityKind::Patient {
            return Ok(resource.filter(is_public));
        }
        Ok(resource.map(|one| {
            other_patients::remove(one, &|id| self.gateway.patient(id) == *target.owner)
        }))
    }

    /// Returns the `_context_keys` value of a resource: the keys of related resources whose
    /// security labels also apply to its rows.
    fn context(&self, resource: &Value, target: &Target<'_>) -> Result<String, SubmitError> {
        let Some(whereabouts) = &target.touched.whereabouts else { return Ok(String::new()) };
        if target.resource.resource_type != OBSERVATION {
            return Ok(context::of_resource(&self.names, resource));
        }
        if let Some(known) = target.touched.contexts.get(&target.resource.id) {
            return Ok(known.clone());
        }
        let values = self.facts(resource.clone(), updated_at(resource)?)?.observations;
        let first = values.first().map(|value| context::of_value(&self.names, whereabouts, value));
        Ok(first.unwrap_or_default())
    }

    /// Adds the rows and security labels of a Group that is stored outside patient records.
    async fn group_rows(
        &self,
        snapshot: &dyn Snapshot,
        target: &Target<'_>,
        changes: &mut Changes,
    ) -> Result<Vec<Rejection>, LakeError> {
        let Target { row_key, order, version, .. } = *target;
        let name = (GROUP, target.resource.id.as_str());
        let group = current::current(&self.gateway, snapshot, target.owner, name).await?;
        let labels = match &group {
            Some(group) => security_labels(group),
            // The Group was deleted, but earlier versions of the lake still have its rows, so keep
            // the labels of its last content.
            None => {
                let last = resources::latest_content(&self.gateway, snapshot, name).await?;
                security_labels(&last.unwrap_or_default())
            }
        };
        let access = changes.entry(PATIENT_ACCESS.to_owned()).or_default();
        if labels.is_empty() {
            access.gone.push((row_key, order));
        } else {
            let (day, patient) = (Day::default(), Arc::from(""));
            let cells = index::group_cells(labels, version);
            access.rows.push(Row { day, key: row_key, order, patient, cells });
        }
        let group = self.split(snapshot, group.unwrap_or_default()).await?;
        let views = self.views.iter().filter(|view| view.resource() == GROUP);
        Ok(views.filter_map(|view| view_rows(view, group.parts(), target, "", changes)).collect())
    }

    /// Runs FHIR extraction on a stored resource.
    fn facts(&self, resource: Value, received_at: Timestamp) -> Result<FhirFacts, SubmitError> {
        let context = ExtractContext {
            tenant: self.gateway.tenant.clone(),
            source: SourceId::new(""),
            message: MessageDigest::default(),
            received_at,
        };
        let damaged = |_| SubmitError::Damaged { place: "resource body".to_owned() };
        Ok(extract(&Resource::from_value(resource).map_err(damaged)?, &context))
    }

    /// Returns the rows of an Observation that has no patient. There is always at least one.
    fn value_rows(&self, resource: Value, target: &Target<'_>) -> Result<Vec<Row>, SubmitError> {
        let received_at = updated_at(&resource)?;
        let facts = self.facts(resource, received_at)?;
        let rows = facts.observations.iter().map(|one| {
            let mut cells = observation_cells(&self.names, one, received_at, None, None);
            cells.push(Cell::Whole(target.version));
            let (day, patient) = (Day::of(one.effective_at), Arc::clone(target.patient));
            Row { day, key: target.row_key, order: target.order, patient, cells }
        });
        Ok(rows.collect())
    }
}

fn updated_at(resource: &Value) -> Result<Timestamp, SubmitError> {
    let updated = resource.pointer("/meta/lastUpdated").and_then(Value::as_str);
    let damaged = || SubmitError::Damaged { place: "resource body".to_owned() };
    updated.and_then(instant).ok_or_else(damaged)
}

/// Replaces the rows of a resource in one view. `parts` yields the resource, or the per-patient
/// parts of a Group, each with its patient's key. Returns a `Rejection` if the rows are incomplete.
fn view_rows<'a>(
    view: &ViewTable,
    parts: impl Iterator<Item = (&'a Arc<str>, impl Borrow<Value>)>,
    target: &Target<'_>,
    context: &str,
    changes: &mut Changes,
) -> Option<Rejection> {
    let Target { row_key, order, day, version, .. } = *target;
    let change = changes.entry(view.shape.name.clone()).or_default();
    change.moved.insert(row_key);
    let (before, mut reason) = (change.rows.len(), None);
    for (patient, part) in parts {
        match view.convert(part.borrow()) {
            Ok((rows, column)) => {
                let unfit = |name| format!("a value does not fit the type of column {name}");
                reason = reason.or_else(|| column.map(unfit));
                change.rows.extend(rows.into_iter().map(|mut cells| {
                    cells.extend([Cell::Whole(version), Cell::text(context)]);
                    Row { day, key: row_key, order, patient: Arc::clone(patient), cells }
                }));
            }
            Err(error) => reason = Some(error.to_string()),
        }
    }
    if change.rows.len() == before {
        change.gone.push((row_key, order));
    }
    reason.map(|reason| Rejection::new(&view.shape.name, Source::Resource, reason))
}
