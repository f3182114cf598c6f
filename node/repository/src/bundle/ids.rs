//! Id assignment for resources that a bundle creates. A `fullUrl` placeholder is never used as an
//! id, because senders reuse placeholders for other patients. The id is derived from the
//! `urn:uuid:` placeholder, the patient, and the identifier or content of the resource. A resent
//! bundle therefore maps to the resources it created before, and an organisation that appears in
//! many bundles remains a single resource.

use std::collections::BTreeSet;

use actors_runtime::query;
use actors_store::Snapshot;
use node_gateway::error::ApiError;
use node_gateway::ids::derived_id;
use node_gateway::resource_index;
use schema_fhir::bundle::BundleEntry;
use schema_types::ids::{EntityId, MessageDigest};
use schema_wire::journal::StoredResource;
use serde_json::Value;

use crate::exchange::Exchange;
use crate::stored;

/// Maximum number of earlier versions of a resource that an entry is compared with to detect a
/// duplicate.
const EARLIER_VERSIONS_MAX: u64 = 256;

/// The effect of storing an entry under its assigned id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    /// The id is unused, or the resource stored under it has the same content.
    Create,
    /// The entry updates the stored resource.
    Update,
    /// The entry duplicates an earlier version and has no effect.
    None,
}

/// The patients and encounters that an entry refers to, as `Type/id`.
#[derive(Default)]
pub(crate) struct Context {
    pub(crate) patients: BTreeSet<String>,
    pub(crate) encounters: BTreeSet<String>,
}

/// An entry that creates a resource.
pub(crate) struct NewEntry<'a> {
    pub(crate) entry: &'a BundleEntry,
    /// The digest of the resource as it was sent.
    pub(crate) digest: MessageDigest,
    pub(crate) context: &'a Context,
    /// Whether the entry has a condition that matched nothing. Such an entry never updates an
    /// existing resource.
    pub(crate) is_conditional: bool,
}

/// Returns the UUID that identifies an entry: its `urn:uuid:` placeholder, or else its resource id
/// if that is a UUID.
pub(crate) fn sent_uuid(entry: &BundleEntry) -> Option<&str> {
    let placeholder = entry.full_url.as_deref().and_then(|url| url.strip_prefix("urn:uuid:"));
    placeholder.or_else(|| own_id(entry).filter(|id| has_uuid_form(id)))
}

fn own_id(entry: &BundleEntry) -> Option<&str> {
    entry.resource.as_ref().and_then(|resource| resource.id())
}

fn has_uuid_form(text: &str) -> bool {
    let is_hex = |part: &str| part.bytes().all(|byte| byte.is_ascii_hexdigit());
    let lengths: Vec<usize> = text.split('-').map(str::len).collect();
    lengths == [8, 4, 4, 4, 12] && text.split('-').all(is_hex)
}

/// Visits the text of every reference in a resource.
pub fn each_reference<'a>(value: &'a Value, visit: &mut dyn FnMut(&'a str)) {
    match value {
        Value::Object(members) => {
            members.get("reference").and_then(Value::as_str).into_iter().for_each(&mut *visit);
            members.values().for_each(|member| each_reference(member, visit));
        }
        Value::Array(items) => items.iter().for_each(|item| each_reference(item, visit)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

impl NewEntry<'_> {
    /// Chooses the id for the entry and determines the effect of storing it under that id.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub(crate) async fn id(
        &self,
        exchange: &Exchange,
        snapshot: &dyn Snapshot,
    ) -> Result<(String, Effect), ApiError> {
        let resource_type = self.entry.resource_type().unwrap_or_default();
        let fresh = || (exchange.new_id(resource_type, self.entry.index), Effect::Create);
        let Some(uuid) = sent_uuid(self.entry) else { return Ok(fresh()) };
        let patients = Vec::from_iter(self.context.patients.iter().map(String::as_str)).join(" ");
        let derived = |parts: [&[u8]; 2]| {
            derived_id(&[uuid.as_bytes(), patients.as_bytes(), parts[0], parts[1]])
        };
        let by_identifier = self.identifiers().into_iter().next();
        let by_identifier =
            by_identifier.map(|(system, value)| derived([system.as_bytes(), value.as_bytes()]));
        let encounters = Vec::from_iter(self.context.encounters.iter().map(String::as_str));
        // Candidate ids, each with a flag for whether it may be assigned to a new resource. Earlier
        // releases assigned the first two candidates, so they are still looked up. The UUID itself
        // is still assigned if it is also `Resource.id`, because other files refer to the resource
        // by that id.
        let candidates = [
            Some((uuid.to_owned(), own_id(self.entry) == Some(uuid))),
            Some((derived_id(&[uuid.as_bytes(), &self.digest.0]), false)),
            by_identifier.map(|id| (id, true)),
            Some((derived([&self.digest.0, encounters.join(" ").as_bytes()]), true)),
        ];
        let candidates = candidates.into_iter().flatten();
        for (id, is_usable) in candidates.filter(|(id, _)| schema_fhir::primitive::is_id(id)) {
            match resource_index::newest(snapshot, &exchange.gateway.tenant, resource_type, &id)
                .await?
            {
                None if is_usable => return Ok((id, Effect::Create)),
                None => {}
                Some((owner, latest)) => {
                    if let Some(effect) = self.effect(snapshot, &owner.entity, latest).await? {
                        return Ok((id, effect));
                    }
                }
            }
        }
        Ok(fresh())
    }

    /// Returns the resource's identifiers that have a system.
    fn identifiers(&self) -> Vec<(&str, &str)> {
        let all =
            self.entry.resource.iter().flat_map(|one| resource_index::identifiers(one.value()));
        all.filter(|(system, _)| !system.is_empty()).collect()
    }

    /// Returns the effect of the entry on a stored resource, or `None` if the entry describes a
    /// different resource.
    async fn effect(
        &self,
        snapshot: &dyn Snapshot,
        owner: &EntityId,
        latest: StoredResource,
    ) -> Result<Option<Effect>, ApiError> {
        let (key, newest, is_deleted) =
            (latest.meta.key.clone(), latest.meta.version, latest.meta.deleted);
        let version = |number: u64| {
            query::resource(snapshot, owner, &key.resource_type, &key.id, Some(number))
        };
        let described = if is_deleted { version(newest - 1).await? } else { Some(latest) };
        let Some(described) = described else { return Ok(None) };
        let Some(body) = stored::json(&described) else { return Ok(None) };
        let mut references = BTreeSet::new();
        each_reference(&body, &mut |text| {
            references.insert(text.split("/_history/").next().unwrap_or(text));
        });
        let has_all =
            |wanted: &BTreeSet<String>| wanted.iter().all(|one| references.contains(&**one));
        let is_same_context = has_all(&self.context.patients) && has_all(&self.context.encounters);
        if described.meta.digest == self.digest && is_same_context {
            return Ok(Some(Effect::Create));
        }
        let is_identified = !self.is_conditional && self.is_identified_as(&body);
        if is_identified && is_deleted {
            return Ok(has_all(&self.context.patients).then_some(Effect::Create));
        }
        // A duplicate of an earlier version must not undo later changes.
        if is_identified || is_same_context {
            for number in (newest.saturating_sub(EARLIER_VERSIONS_MAX).max(1)..newest).rev() {
                if version(number).await?.is_some_and(|one| one.meta.digest == self.digest) {
                    let is_repeat = !is_deleted && has_all(&self.context.patients);
                    return Ok(is_repeat.then_some(Effect::None));
                }
            }
        }
        Ok((is_identified && has_all(&self.context.patients)).then_some(Effect::Update))
    }

    /// Returns whether the entry shares an identifier with a stored resource and has no conflicting
    /// value in any identifier system that both use.
    fn is_identified_as(&self, stored: &Value) -> bool {
        let (sent, stored) = (self.identifiers(), resource_index::identifiers(stored));
        let stored: BTreeSet<(&str, &str)> = stored.into_iter().collect();
        let systems: BTreeSet<&str> = stored.iter().map(|(system, _)| *system).collect();
        let shared = sent.iter().filter(|one| stored.contains(*one));
        let shared: BTreeSet<&str> = shared.map(|(system, _)| *system).collect();
        !shared.is_empty()
            && sent.iter().all(|(system, _)| shared.contains(system) || !systems.contains(system))
    }
}
