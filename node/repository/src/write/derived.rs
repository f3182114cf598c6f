//! FHIR resources that the node derives from data received through other interfaces. They are
//! stored like any other resource, so reads, versioning, search and erasure treat them the same.
//! Their content is not applied again to the patient record they were derived from.

use actors_patient::Patient;
use actors_patient::command::WriteMode;
use actors_patient::resource_write::ResourceWrite;
use actors_runtime::{Precondition, SubmitError, load, query};
use actors_store::{Mutation, Snapshot};
use bytes::Bytes;
use futures::FutureExt;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_fhir::Resource;
use schema_fhir::render::encounter_id;
use schema_types::clinical::Location;
use schema_types::ids::{EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::plan::{PlannedWrite, WriteRequest, content_digest, plan, without_version};
use super::{condition, store};
use crate::exchange::Exchange;
use crate::stored;

/// The identifier system for locations.
const LOCATION_SYSTEM: &str = "urn:medulla:place";
/// The separator between facility, ward, room and bed, as in HL7 v2.
const LOCATION_SEPARATOR: char = '^';

/// Returns the FHIR identifier of a location.
pub fn location_identifier(place: &Location) -> Value {
    let Location { facility, ward, room, bed } = place;
    let parts = [facility, ward, room, bed].map(|part| part.replace(LOCATION_SEPARATOR, " "));
    let value = parts.join("^");
    json!({ "system": LOCATION_SYSTEM, "value": value.trim_end_matches(LOCATION_SEPARATOR) })
}

/// Parses the location from a reference whose identifier is in the location system.
pub(crate) fn parse_location_reference(reference: &Value) -> Option<Location> {
    let identifier = reference.get("identifier")?;
    let text = |name: &str| identifier.get(name).and_then(Value::as_str);
    let value = text("value").filter(|_| text("system") == Some(LOCATION_SYSTEM))?;
    let mut parts = value.split(LOCATION_SEPARATOR).map(str::to_owned);
    let mut next = || parts.next().unwrap_or_default();
    Some(Location { facility: next(), ward: next(), room: next(), bed: next() })
}

/// Maps the id of an Encounter resource to the internal encounter key. The two are equal unless the
/// key is not a valid FHIR id.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(crate) async fn resolve_encounter_key(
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

/// The stored state of a resource.
#[derive(Clone)]
pub struct StoredBody {
    /// The resource without its version and timestamp, or `None` if it was deleted.
    pub body: Option<Value>,
    /// The version number.
    pub version: u64,
}

/// Loads the latest version of a patient's resource that is stored as FHIR.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn load_stored_body(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    (resource_type, id): (&str, &str),
) -> Result<Option<StoredBody>, SubmitError> {
    let found = query::resource(snapshot, owner, resource_type, id, None).await?;
    Ok(found.map(|found| StoredBody { body: stored::json(&found), version: found.meta.version }))
}

/// Writes derived resources on behalf of the sender of the source message.
pub struct DerivedWriter {
    exchange: Exchange,
}

/// The write of a derived resource, with the rows and preconditions for its commit.
#[derive(Debug, Clone)]
pub struct DerivedWrite {
    /// The entity that stores the resource.
    pub owner: EntityId,
    /// The write to submit to the owner.
    pub write: ResourceWrite,
    /// The additional rows to commit.
    pub rows: Vec<Mutation>,
    /// The preconditions of the commit.
    pub preconditions: Vec<Precondition>,
}

impl DerivedWriter {
    /// Creates a writer for the resources that are derived from one message.
    pub fn new(
        gateway: &Gateway,
        caller: &Caller,
        source: SourceId,
        message: MessageDigest,
        received_at: Timestamp,
    ) -> Self {
        let exchange =
            Exchange::internal(gateway, caller, source, message, received_at, Bytes::new());
        Self { exchange }
    }

    /// Returns the digest of the source message.
    pub const fn message(&self) -> MessageDigest {
        self.exchange.message
    }

    /// Returns the context for extracting clinical facts from resources.
    pub fn extract_context(&self) -> schema_fhir::ExtractContext {
        self.exchange.extract_context()
    }

    /// Plans a new version of a patient's resource on top of `known_version`, which is 0 if the
    /// resource does not exist yet.
    ///
    /// # Errors
    /// Fails if the resource is invalid or the store cannot be read.
    pub async fn plan(
        &self,
        snapshot: &dyn Snapshot,
        owner: &EntityId,
        body: Value,
        known_version: u64,
    ) -> Result<DerivedWrite, ApiError> {
        let mut planned = self.validate_and_plan(snapshot, body, Some(known_version)).await?;
        if planned.owner != *owner || planned.moved_from.is_some() {
            let reason = "the resource belongs to another record";
            return Err(ApiError::bad_request(reason));
        }
        let write = &mut planned.write;
        write.observations.clear();
        write.device_links.clear();
        (write.demographics, write.encounter) = (None, None);
        let PlannedWrite { owner, write, rows, preconditions, .. } = planned;
        Ok(DerivedWrite { owner, write, rows, preconditions })
    }

    async fn validate_and_plan(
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
        let request = WriteRequest {
            index: 0,
            mode,
            if_match,
            resource: &resource,
            digest,
            prefix: "",
            claim: None,
        };
        plan(&self.exchange, snapshot, request).await
    }

    /// Stores new resources in one commit. A conflict with a concurrent write is a transient error.
    ///
    /// # Errors
    /// Fails if a resource is invalid or the commit fails. Nothing is stored in that case.
    pub async fn create(&self, bodies: Vec<Value>) -> Result<(), ApiError> {
        let snapshot = self.exchange.gateway.runtime.snapshot().await?;
        let mut planned = Vec::with_capacity(bodies.len());
        for body in bodies {
            planned.push(self.validate_and_plan(&*snapshot, body, None).await?);
        }
        drop(snapshot);
        let part = format!("+{}", self.exchange.gateway.fresh_id());
        // Boxed to erase the type; otherwise the futures that await this one exceed the compiler's
        // limits.
        let stored = store(&self.exchange, "hl7-directory", planned, &part).boxed();
        stored.await?;
        Ok(())
    }
}

/// Returns the entity that owns a resource, or `None` if the resource never existed.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn find_owner_entity(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
) -> Result<Option<EntityId>, SubmitError> {
    let owner = resource_index::owner(snapshot, &gateway.tenant, resource_type, id).await?;
    Ok(owner.map(|owner| owner.entity))
}

/// Returns the id of the resource of a type that has the identifier, if there is exactly one. Any
/// name of the assigning authority matches.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn find_unique_by_identifier(
    gateway: &Gateway,
    resource_type: &str,
    identifier: &Value,
) -> Result<Option<String>, ApiError> {
    let text = |name: &str| identifier.get(name).and_then(Value::as_str);
    let (Some(system), Some(value)) = (text("system"), text("value")) else { return Ok(None) };
    let requested = [(
        "identifier".to_owned(),
        format!("{}|{}", escape_search_value(system), escape_search_value(value)),
    )];
    let mut found = condition::matching_ids(gateway, resource_type, &requested).await?;
    Ok(if found.len() == 1 { found.pop() } else { None })
}

/// Returns the ids of a patient's resources that have an identifier with the given value, in any
/// system.
///
/// # Errors
/// Fails only on transient errors. The result is empty if the type does not support this search, or
/// if more resources share the value than a condition may match.
pub async fn find_by_identifier_value(
    gateway: &Gateway,
    patient: &EntityId,
    resource_type: &str,
    value: &str,
) -> Result<Vec<String>, ApiError> {
    let requested = [
        ("patient".to_owned(), patient.key().to_owned()),
        ("identifier".to_owned(), escape_search_value(value)),
    ];
    match condition::matching_ids(gateway, resource_type, &requested).await {
        Err(error) if !error.is_transient() => Ok(Vec::new()),
        found => found,
    }
}

/// Loads the latest version of a resource that does not belong to a patient.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn load_directory_resource(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    resource_type: &str,
    id: &str,
) -> Result<Option<Value>, SubmitError> {
    let newest = resource_index::newest(snapshot, &gateway.tenant, resource_type, id).await?;
    Ok(newest.and_then(|(_, stored)| stored::json(&stored)))
}

/// Escapes the special characters in a FHIR search value.
fn escape_search_value(text: &str) -> String {
    text.replace('\\', "\\\\").replace('|', "\\|").replace(',', "\\,").replace('$', "\\$")
}
