//! Stores planned writes atomically: one command per owner, combined into an atomic group if there
//! are several owners.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use actors_core::resource::{ResourceFacts, ResourceWrite as SharedWrite, TRANSFERRED};
use actors_core::{AuditDescription, Authority, RecordFormat, Rejection};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_patient::command::{StoredVersion, WriteMode, WriteOutcome};
use actors_patient::resource_write::ResourceWrite;
use actors_runtime::{Group, Member, Outcome, Precondition, SubmitError, query};
use actors_store::Mutation;
use node_gateway::context::{Caller, Origin};
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::audit::AuditAction;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::Value;

use super::address::FormerOwner;
use super::conditional_create::UsedClaims;
use super::follow_up;
use super::plan::PlannedWrite;
use crate::exchange::Exchange;
use crate::limits::ARCHIVE_INLINE_BYTES_MAX;
use crate::stored::unexpected;

/// The writes to store at one owner.
#[derive(Default)]
struct OwnerWrites {
    /// The writes with their bundle entry index. The index is `None` for derived writes, such as
    /// the removal from a previous owner.
    writes: Vec<(Option<usize>, ResourceWrite)>,
    rows: Vec<Mutation>,
    preconditions: Vec<Precondition>,
    /// Whether the client requested any of these writes. Otherwise they are all derived from writes
    /// at other owners.
    is_requested: bool,
}

/// The key of a written resource with its bundle entry index, which is `None` for derived writes.
type EntryResourceKey = (Option<usize>, ResourceKey);

/// The outcome of one write.
#[derive(Debug, Clone)]
pub struct StoredWrite {
    /// The index of the bundle entry.
    pub index: usize,
    pub owner: EntityId,
    pub version: StoredVersion,
    /// Whether an earlier request with the same idempotency key already executed the command
    /// (ONCE-1).
    pub repeated: bool,
    /// The reason why a merge or association requested by the stored resource was not performed
    /// (LOSS-1).
    pub warning: Option<String>,
}

impl StoredWrite {
    /// Whether the request changed nothing.
    pub fn is_duplicate(&self) -> bool {
        self.repeated || self.version.outcome == WriteOutcome::Unchanged
    }

    /// The warning as an OperationOutcome.
    pub fn warning_outcome(&self) -> Option<Value> {
        let warning = self.warning.as_ref()?;
        Some(message(warning, "incomplete", IssueSeverity::Warning))
    }
}

/// Stores all writes in one commit.
///
/// # Errors
/// Fails if a write is rejected or the commit fails.
pub(crate) async fn store(
    exchange: &Exchange,
    operation: &str,
    planned: Vec<PlannedWrite>,
    part: &str,
) -> Result<Vec<StoredWrite>, SubmitError> {
    let mut parts: BTreeMap<EntityId, OwnerWrites> = BTreeMap::new();
    let mut follow_ups = Vec::new();
    let mut used_claims = UsedClaims::default();
    for (mut plan, is_requested) in with_companions(planned)? {
        for claim in plan.number_claims.drain(..).filter(|claim| used_claims.insert(claim)) {
            plan.rows.push(claim.row);
            plan.preconditions.push(claim.precondition);
        }
        let index = plan.index;
        follow_ups.extend(plan.follow_ups.drain(..).map(|follow_up| (index, follow_up)));
        add(&mut parts, plan, is_requested, exchange.gateway.runtime.record_form());
    }
    let order: Vec<(EntityId, Vec<EntryResourceKey>)> = parts
        .iter()
        .map(|(owner, part)| {
            let keys = part.writes.iter().map(|(index, write)| (*index, write.key.clone()));
            (owner.clone(), keys.collect())
        })
        .collect();
    let origin = exchange.origin(part);
    let outcomes = if parts.len() == 1 {
        let mut outcomes = Vec::new();
        for (owner, part) in parts {
            outcomes.push(submit(exchange, &origin, owner, part, operation).await?);
        }
        outcomes
    } else {
        store_group(exchange, &origin, parts, operation).await?
    };
    let is_repeat = outcomes.iter().any(|outcome| outcome.repeated);
    let mut warnings = follow_up::run(exchange, &origin, is_repeat, follow_ups).await?;
    let mut stored = Vec::new();
    for ((owner, keys), outcome) in order.into_iter().zip(outcomes) {
        let OwnerOutcome { versions, repeated } = outcome;
        let versions = match versions {
            Some(versions) => versions,
            None => current_versions(exchange, &owner, &keys).await?,
        };
        for ((index, _), version) in keys.into_iter().zip(versions) {
            let Some(index) = index else { continue };
            let warning = warnings.remove(&index);
            stored.push(StoredWrite { index, owner: owner.clone(), version, repeated, warning });
        }
    }
    stored.sort_by_key(|stored| stored.index);
    Ok(stored)
}

/// Returns the requested writes followed by the writes derived from them (companions), each with a
/// flag for whether it was requested. If a companion's resource is also written explicitly, the
/// companion is dropped and the explicit write inherits its expected version.
fn with_companions(planned: Vec<PlannedWrite>) -> Result<Vec<(PlannedWrite, bool)>, SubmitError> {
    let mut all: Vec<(PlannedWrite, bool)> = Vec::with_capacity(planned.len());
    let mut following = Vec::new();
    for mut plan in planned {
        following.append(&mut plan.companions);
        all.push((plan, true));
    }
    for mut companion in following {
        let key = &companion.write.key;
        let if_match = companion.write.if_match;
        match all.iter_mut().find(|(one, _)| one.write.key == *key) {
            Some((asked, true)) => asked.write.if_match = asked.write.if_match.or(if_match),
            Some((_, false)) if if_match.is_some() => {
                let reason = "two entries book the same slot";
                let note = AuditDescription::new(AuditAction::Update, "fhir-book");
                let refused = Rejection::invalid(ErrorCode::SlotTaken, reason, note);
                return Err(SubmitError::Rejected(refused));
            }
            Some((_, false)) => {}
            None => {
                let further = std::mem::take(&mut companion.companions);
                all.push((companion, false));
                all.extend(further.into_iter().map(|one| (one, false)));
            }
        }
    }
    Ok(all)
}

fn add(
    parts: &mut BTreeMap<EntityId, OwnerWrites>,
    plan: PlannedWrite,
    is_requested: bool,
    form: RecordFormat,
) {
    let PlannedWrite { index, owner, mut write, rows, preconditions, moved_from, .. } = plan;
    if let Some(FormerOwner { entity, version, is_deleted }) = moved_from {
        let mut facts = ResourceFacts::default();
        // Earlier releases cannot continue version numbers across owners (UPG-1).
        if form >= RecordFormat::Fourth {
            write.mode = WriteMode::Transfer { version, is_deleted };
            TRANSFERRED.clone_into(&mut facts.status);
        }
        let mut removal =
            ResourceWrite::new(write.key.clone(), WriteMode::Delete, Vec::new(), facts);
        (removal.if_match, write.if_match) = (Some(version), None);
        parts.entry(entity).or_default().writes.push((None, removal));
    }
    let part = parts.entry(owner).or_default();
    part.writes.push((is_requested.then_some(index), write));
    part.is_requested |= is_requested;
    part.rows.extend(rows);
    part.preconditions.extend(preconditions);
}

/// The outcome of the writes of one owner.
struct OwnerOutcome {
    /// The versions from the command's original reply, or `None` if that reply is no longer
    /// available.
    versions: Option<Vec<StoredVersion>>,
    /// Whether the command had already been executed.
    repeated: bool,
}

async fn submit(
    exchange: &Exchange,
    origin: &Origin,
    owner: EntityId,
    part: OwnerWrites,
    operation: &str,
) -> Result<OwnerOutcome, SubmitError> {
    let OwnerWrites { writes, rows, preconditions, .. } = part;
    let writes = writes.into_iter().map(|(_, write)| write).collect();
    let mut attachments = exchange.attachments();
    attachments.rows = rows;
    attachments.preconditions = preconditions;
    let gateway = &exchange.gateway;
    let runtime = &gateway.runtime;
    let caller = &exchange.caller;
    match owner.kind() {
        EntityKind::Patient => {
            let command = patient_command(operation, writes);
            let envelope = gateway.envelope(caller, origin, owner, command);
            let outcome = runtime.submit::<Patient>(envelope, attachments).await?;
            patient_outcome(outcome)
        }
        EntityKind::Device => {
            let command = device_command(operation, writes);
            let envelope = gateway.envelope(caller, origin, owner, command);
            let outcome = runtime.submit::<Device>(envelope, attachments).await?;
            device_outcome(outcome)
        }
        EntityKind::Facility => {
            let command = facility_command(operation, writes);
            let envelope = gateway.envelope(caller, origin, owner, command);
            let outcome = runtime.submit::<Facility>(envelope, attachments).await?;
            facility_outcome(outcome)
        }
    }
}

/// A member of an atomic group, by entity kind.
enum PendingMember {
    Patient(Member<actors_patient::Reply>),
    Device(Member<actors_device::Reply>),
    Facility(Member<actors_facility::Reply>),
}

async fn store_group(
    exchange: &Exchange,
    origin: &Origin,
    parts: BTreeMap<EntityId, OwnerWrites>,
    operation: &str,
) -> Result<Vec<OwnerOutcome>, SubmitError> {
    let mut group = exchange.gateway.runtime.group();
    let mut members = Vec::with_capacity(parts.len());
    // The group requires its members in entity id order.
    for (owner, part) in parts {
        members.push(prepare(exchange, &mut group, origin, operation, owner, part).await?);
    }
    group.commit().await?;
    let mut outcomes = Vec::with_capacity(members.len());
    for member in members {
        outcomes.push(match member {
            PendingMember::Patient(member) => patient_outcome(member.outcome().await?)?,
            PendingMember::Device(member) => device_outcome(member.outcome().await?)?,
            PendingMember::Facility(member) => facility_outcome(member.outcome().await?)?,
        });
    }
    Ok(outcomes)
}

async fn prepare(
    exchange: &Exchange,
    group: &mut Group,
    origin: &Origin,
    operation: &str,
    owner: EntityId,
    part: OwnerWrites,
) -> Result<PendingMember, SubmitError> {
    let OwnerWrites { writes, rows, preconditions, is_requested } = part;
    let writes = writes.into_iter().map(|(_, write)| write).collect();
    let mut attachments = exchange.attachments();
    attachments.rows = rows;
    attachments.preconditions = preconditions;
    let gateway = &exchange.gateway;
    // A caller who may book appointments does not necessarily have write access to slots, so the
    // node updates them on the caller's behalf.
    let for_them = Caller { authority: Authority::Internal, ..exchange.caller.clone() };
    let is_calendar = !is_requested && owner.kind() == EntityKind::Facility;
    let caller = if is_calendar { &for_them } else { &exchange.caller };
    Ok(match owner.kind() {
        EntityKind::Patient => {
            let command = patient_command(operation, writes);
            let envelope = gateway.envelope(caller, origin, owner, command);
            PendingMember::Patient(group.prepare::<Patient>(envelope, attachments).await?)
        }
        EntityKind::Device => {
            let command = device_command(operation, writes);
            let envelope = gateway.envelope(caller, origin, owner, command);
            PendingMember::Device(group.prepare::<Device>(envelope, attachments).await?)
        }
        EntityKind::Facility => {
            let command = facility_command(operation, writes);
            let envelope = gateway.envelope(caller, origin, owner, command);
            PendingMember::Facility(group.prepare::<Facility>(envelope, attachments).await?)
        }
    })
}

pub(crate) fn patient_command(
    operation: &str,
    writes: Vec<ResourceWrite>,
) -> actors_patient::Command {
    actors_patient::Command::StoreResources { operation: operation.to_owned(), writes }
}

fn shared(writes: Vec<ResourceWrite>) -> Vec<SharedWrite> {
    writes
        .into_iter()
        .map(|write| SharedWrite {
            key: write.key,
            mode: write.mode,
            body: write.body,
            if_match: write.if_match,
            facts: write.facts,
        })
        .collect()
}

fn device_command(operation: &str, writes: Vec<ResourceWrite>) -> actors_device::Command {
    let writes = shared(writes);
    actors_device::Command::StoreResources { operation: operation.to_owned(), writes }
}

fn facility_command(operation: &str, writes: Vec<ResourceWrite>) -> actors_facility::Command {
    let writes = shared(writes);
    actors_facility::Command::StoreResources { operation: operation.to_owned(), writes }
}

/// Extracts the stored versions from an outcome. A reply of the wrong kind is a contract violation.
fn part_outcome<R>(
    outcome: Outcome<R>,
    versions: impl FnOnce(R) -> Option<Vec<StoredVersion>>,
) -> Result<OwnerOutcome, SubmitError> {
    let repeated = matches!(outcome, Outcome::Repeated { .. });
    let versions = match outcome.into_reply() {
        Some(reply) => Some(versions(reply).map_or_else(unexpected, Ok)?),
        None => None,
    };
    Ok(OwnerOutcome { versions, repeated })
}

fn patient_outcome(outcome: Outcome<actors_patient::Reply>) -> Result<OwnerOutcome, SubmitError> {
    part_outcome(outcome, |reply| {
        if let actors_patient::Reply::Stored { versions, .. } = reply {
            Some(versions)
        } else {
            None
        }
    })
}

fn device_outcome(outcome: Outcome<actors_device::Reply>) -> Result<OwnerOutcome, SubmitError> {
    part_outcome(outcome, |reply| {
        if let actors_device::Reply::Stored(versions) = reply { Some(versions) } else { None }
    })
}

fn facility_outcome(outcome: Outcome<actors_facility::Reply>) -> Result<OwnerOutcome, SubmitError> {
    part_outcome(outcome, |reply| {
        if let actors_facility::Reply::Stored(versions) = reply { Some(versions) } else { None }
    })
}

/// Returns the current versions, which a retry reports when the original reply is no longer
/// available.
async fn current_versions(
    exchange: &Exchange,
    owner: &EntityId,
    keys: &[EntryResourceKey],
) -> Result<Vec<StoredVersion>, SubmitError> {
    let snapshot = exchange.gateway.runtime.snapshot().await?;
    let mut versions = Vec::with_capacity(keys.len());
    for (_, key) in keys {
        let found = query::resource(&*snapshot, owner, &key.resource_type, &key.id, None).await?;
        let (version, updated_at) =
            found.map_or((0, exchange.received_at), |one| (one.meta.version, one.meta.updated_at));
        let outcome = WriteOutcome::Unchanged;
        versions.push(StoredVersion { key: key.clone(), version, updated_at, outcome });
    }
    Ok(versions)
}

impl Exchange {
    /// Archives the raw message before the commands that refer to it, if it is large or affects
    /// several owners. A message about a single patient is archived under that patient only.
    pub(crate) async fn archive_ahead(&self, planned: &[PlannedWrite]) -> Result<(), SubmitError> {
        let all = planned.iter().flat_map(|one| std::iter::once(one).chain(&one.companions));
        let owners: BTreeSet<&EntityId> = all.map(|one| &one.owner).collect();
        // Moving a resource into or out of a patient record sends a command to both owners, but
        // only the new owner retains the message.
        let changes_record = planned.iter().any(|one| {
            one.moved_from.as_ref().is_some_and(|former| {
                former.entity.kind() == EntityKind::Patient
                    || former.entity.kind() != one.owner.kind()
            })
        });
        let is_several = owners.len() > 1 || (changes_record && !self.raw.is_empty());
        if self.raw.len() <= ARCHIVE_INLINE_BYTES_MAX && !is_several {
            return Ok(());
        }
        let mut patients = owners.iter().filter(|owner| owner.kind() == EntityKind::Patient);
        let of = match (patients.next(), patients.next()) {
            (Some(patient), None) => Some(*patient),
            (None, _) if owners.len() == 1 => owners.first().copied(),
            _ => None,
        };
        self.gateway.runtime.archive(of, &self.raw).await?;
        self.is_archived.store(true, Ordering::Relaxed);
        Ok(())
    }
}
