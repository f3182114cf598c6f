//! Resources that the node itself makes of what came by other interfaces. They are stored like any
//! other, so that reads, versions, searches and erasure know of no difference; what they say has no
//! second effect on the record that they were made from.

use actors_patient::Patient;
use actors_patient::command::{ResourceWrite, WriteMode};
use actors_runtime::{Precondition, SubmitError, load, query};
use actors_store::{Mutation, Snapshot};
use bytes::Bytes;
use futures::FutureExt;
use schema_fhir::Resource;
use schema_fhir::render::encounter_id;
use schema_types::clinical::Location;
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::conditional;
use super::exchange::Exchange;
use super::plan::{PlannedWrite, WriteRequest, content_digest, plan, without_version};
use super::{index, store, stored};
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};

pub(crate) use super::exchange::derived_id;

/// The system of the identifiers of places.
const PLACES: &str = "urn:medulla:place";
/// What stands between facility, ward, room and bed, as in HL7 v2.
const WITHIN: char = '^';

/// The identifier of a place.
pub(crate) fn place_identifier(place: &Location) -> Value {
    let Location { facility, ward, room, bed } = place;
    let parts = [facility, ward, room, bed].map(|part| part.replace(WITHIN, " "));
    let value = parts.join("^");
    json!({ "system": PLACES, "value": value.trim_end_matches(WITHIN) })
}

/// The place that a reference with such an identifier means.
pub(crate) fn place_meant(reference: &Value) -> Option<Location> {
    let identifier = reference.get("identifier")?;
    let text = |name: &str| identifier.get(name).and_then(Value::as_str);
    let value = text("value").filter(|_| text("system") == Some(PLACES))?;
    let mut parts = value.split(WITHIN).map(str::to_owned);
    let mut next = || parts.next().unwrap_or_default();
    Some(Location { facility: next(), ward: next(), room: next(), bed: next() })
}

/// The name of the stay that an Encounter is about: its id, unless the stay has a name that no id
/// can have.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn stay_meant(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    id: &str,
) -> Result<Option<String>, SubmitError> {
    let is_other = id.starts_with("x-") || id.starts_with(owner.key());
    if is_other && owner.kind() == EntityKind::Patient {
        let stays = load::load::<Patient>(snapshot, owner).await?.state.encounters;
        let named = stays.into_keys().find(|stay| encounter_id(owner.key(), stay.as_str()) == id);
        if let Some(named) = named {
            return Ok(Some(named.as_str().to_owned()));
        }
    }
    Ok(Some(id.to_owned()))
}

/// A resource as it is stored.
#[derive(Clone)]
pub(crate) struct Known {
    /// Without version and time; `None`: it was deleted.
    pub(crate) body: Option<Value>,
    pub(crate) version: u64,
}

/// The newest version of a patient's resource that is stored as FHIR.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn known(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    (resource_type, id): (&str, &str),
) -> Result<Option<Known>, SubmitError> {
    let found = query::resource(snapshot, owner, resource_type, id, None).await?;
    Ok(found.map(|found| Known { body: stored::json(&found), version: found.meta.version }))
}

/// Makes resources on behalf of whoever sent what they are made of.
pub(crate) struct Maker {
    exchange: Exchange,
}

/// A write with what goes into its commit.
#[derive(Debug, Clone)]
pub(crate) struct MadeWrite {
    pub(crate) owner: EntityId,
    pub(crate) write: ResourceWrite,
    pub(crate) rows: Vec<Mutation>,
    pub(crate) preconditions: Vec<Precondition>,
}

impl Maker {
    pub(crate) fn new(
        (gateway, caller): (&Gateway, &Caller),
        source: SourceId,
        message: MessageDigest,
        received_at: Timestamp,
    ) -> Self {
        let sent = (source, message, received_at);
        let exchange = Exchange::internal((gateway, caller), sent, (Bytes::new(), Bytes::new()));
        Self { exchange }
    }

    /// The message that they are made of.
    pub(crate) const fn message(&self) -> MessageDigest {
        self.exchange.message
    }

    /// For reading facts out of resources.
    pub(crate) fn extract_context(&self) -> schema_fhir::ExtractContext {
        self.exchange.extract_context()
    }

    /// A new version of a resource of a patient, on top of the one that is known; 0: none.
    ///
    /// # Errors
    /// What is wrong with the resource, or why the store cannot be read.
    pub(crate) async fn plan(
        &self,
        snapshot: &dyn Snapshot,
        (owner, body): (&EntityId, Value),
        known_version: u64,
    ) -> Result<MadeWrite, ApiError> {
        let mut planned = self.planned(snapshot, body, Some(known_version)).await?;
        if planned.owner != *owner || planned.moved_from.is_some() {
            let reason = "the resource belongs to another record";
            return Err(ApiError::bad_request(reason));
        }
        let write = &mut planned.write;
        write.observations.clear();
        write.device_links.clear();
        (write.demographics, write.encounter) = (None, None);
        let PlannedWrite { owner, write, rows, preconditions, .. } = planned;
        Ok(MadeWrite { owner, write, rows, preconditions })
    }

    async fn planned(
        &self,
        snapshot: &dyn Snapshot,
        body: Value,
        if_match: Option<u64>,
    ) -> Result<PlannedWrite, ApiError> {
        let resource = without_version(Resource::from_value(body)?);
        let problems = resource.validate();
        if !problems.is_empty() {
            return Err(problems.into());
        }
        let (digest, mode) = (content_digest(&resource), WriteMode::Update);
        let wanted = WriteRequest {
            index: 0,
            mode,
            if_match,
            resource: &resource,
            digest,
            prefix: "",
            claim: None,
        };
        plan(&self.exchange, snapshot, wanted).await
    }

    /// Stores resources that are not there yet, in one commit. A lost race is a transient error.
    ///
    /// # Errors
    /// What is wrong with a resource, or why nothing was stored.
    pub(crate) async fn create(&self, bodies: Vec<Value>) -> Result<(), ApiError> {
        let snapshot = self.exchange.gateway.runtime.snapshot().await?;
        let mut planned = Vec::with_capacity(bodies.len());
        for body in bodies {
            planned.push(self.planned(&*snapshot, body, None).await?);
        }
        drop(snapshot);
        let part = format!("+{}", self.exchange.gateway.fresh_id());
        // Erased, or the compiler gives up on the types of what waits for this.
        let stored = store::store(&self.exchange, "hl7-directory", planned, &part).boxed();
        stored.await?;
        Ok(())
    }
}

/// Who keeps a resource; `None`: it has never been there.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn keeper(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
) -> Result<Option<EntityId>, SubmitError> {
    let owner = index::owner(snapshot, &gateway.tenant, resource_type, id).await?;
    Ok(owner.map(|owner| owner.entity))
}

/// The only resource of a type that carries an identifier, whatever its authority is called.
///
/// # Errors
/// When the store cannot be read.
pub(crate) async fn namesake(
    gateway: &Gateway,
    resource_type: &str,
    identifier: &Value,
) -> Result<Option<String>, ApiError> {
    let text = |name: &str| identifier.get(name).and_then(Value::as_str);
    let (Some(system), Some(value)) = (text("system"), text("value")) else { return Ok(None) };
    let asked = [("identifier".to_owned(), format!("{}|{}", escaped(system), escaped(value)))];
    let mut found = conditional::found(gateway, resource_type, &asked).await?;
    Ok(if found.len() == 1 { found.pop() } else { None })
}

/// The ids of a patient's resources that have an identifier with a value, in any system.
///
/// # Errors
/// A transient failure. A type that cannot be searched in this way has no matches, and neither has
/// a value that more resources share than a condition may match.
pub(crate) async fn numbered(
    gateway: &Gateway,
    patient: &EntityId,
    (resource_type, value): (&str, &str),
) -> Result<Vec<String>, ApiError> {
    let asked = [
        ("patient".to_owned(), patient.key().to_owned()),
        ("identifier".to_owned(), escaped(value)),
    ];
    match conditional::found(gateway, resource_type, &asked).await {
        Err(error) if !error.is_transient() => Ok(Vec::new()),
        found => found,
    }
}

/// The newest version of a resource that belongs to no patient.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn listed(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
) -> Result<Option<Value>, SubmitError> {
    let newest = index::newest(snapshot, &gateway.tenant, resource_type, id).await?;
    Ok(newest.and_then(|(_, stored)| stored::json(&stored)))
}

/// A text as it stands in a search.
fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('|', "\\|").replace(',', "\\,").replace('$', "\\$")
}
