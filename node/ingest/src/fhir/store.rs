//! Stores planned writes: one command per owner, and one atomic group if there are several owners.
//! All of it takes effect or nothing does.

use std::collections::BTreeMap;

use actors_core::resource::{ResourceFacts, ResourceWrite as SharedWrite, TRANSFERRED};
use actors_core::{AuditNote, Authority, RecordForm, Rejection};
use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_patient::command::{ResourceWrite, StoredVersion, WriteMode, WriteOutcome};
use actors_runtime::{Group, Member, Outcome, Precondition, SubmitError, query};
use actors_store::Mutation;
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::audit::AuditAction;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use serde_json::Value;

use super::address::FormerOwner;
use super::claim::MadeClaims;
use super::exchange::Exchange;
use super::follow_up;
use super::plan::PlannedWrite;
use crate::gateway::{Caller, Origin};

/// What is to be stored at one owner.
#[derive(Default)]
struct OwnerWrites {
    /// With the place in the bundle; `None`: taken from a former owner.
    writes: Vec<(Option<usize>, ResourceWrite)>,
    rows: Vec<Mutation>,
    preconditions: Vec<Precondition>,
    /// Whether somebody asked for one of the writes; others follow from what was asked elsewhere.
    is_asked: bool,
}

/// A written resource with its place in the bundle; `None`: taken from a former owner.
type PlacedKey = (Option<usize>, ResourceKey);

/// The outcome of one write.
#[derive(Debug, Clone)]
pub(crate) struct StoredWrite {
    /// The place in the bundle.
    pub(crate) index: usize,
    pub(crate) owner: EntityId,
    pub(crate) version: StoredVersion,
    /// Whether the command was done by an earlier request with the same key (ONCE-1).
    pub(crate) repeated: bool,
    /// Why a merge or association that the stored resource asks for was not carried out (LOSS-1).
    pub(crate) warning: Option<String>,
}

impl StoredWrite {
    /// Whether the request changed nothing.
    pub(crate) fn is_duplicate(&self) -> bool {
        self.repeated || self.version.outcome == WriteOutcome::Unchanged
    }

    /// The warning as an OperationOutcome.
    pub(crate) fn warning_outcome(&self) -> Option<Value> {
        let warning = self.warning.as_ref()?;
        Some(message(warning, "incomplete", IssueSeverity::Warning))
    }
}

/// Stores all writes in one commit.
///
/// # Errors
/// Why nothing was stored.
pub(crate) async fn store(
    exchange: &Exchange,
    operation: &str,
    planned: Vec<PlannedWrite>,
    part: &str,
) -> Result<Vec<StoredWrite>, SubmitError> {
    let mut parts: BTreeMap<EntityId, OwnerWrites> = BTreeMap::new();
    let mut follow_ups = Vec::new();
    let mut made = MadeClaims::default();
    for mut plan in with_companions(planned)? {
        for claim in plan.0.number_claims.drain(..).filter(|claim| made.insert(claim)) {
            plan.0.rows.push(claim.row);
            plan.0.preconditions.push(claim.precondition);
        }
        let index = plan.0.index;
        follow_ups.extend(plan.0.follow_ups.drain(..).map(|follow_up| (index, follow_up)));
        add(&mut parts, plan, exchange.gateway.runtime.record_form());
    }
    let order: Vec<(EntityId, Vec<PlacedKey>)> = parts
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
            outcomes.push(submit(exchange, &origin, (owner, part), operation).await?);
        }
        outcomes
    } else {
        store_group(exchange, &origin, parts, operation).await?
    };
    let is_repeat = outcomes.iter().any(|outcome| outcome.repeated);
    let mut warnings = follow_up::run(exchange, (&origin, is_repeat), follow_ups).await?;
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

/// The writes that were asked for, and those that follow from them: unless the same resource is
/// asked for, too, which then has to meet what was expected of it.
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
                let reason = "two entries take the same slot";
                let note = AuditNote::new(AuditAction::Update, "fhir-book");
                let refused = Rejection::wrong(ErrorCode::SlotTaken, reason, note);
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
    (plan, is_asked): (PlannedWrite, bool),
    form: RecordForm,
) {
    let PlannedWrite { index, owner, mut write, rows, preconditions, moved_from, .. } = plan;
    if let Some(FormerOwner { entity, version, is_deleted }) = moved_from {
        let mut facts = ResourceFacts::default();
        // Earlier releases cannot continue the count (UPG-1).
        if form >= RecordForm::Fourth {
            write.mode = WriteMode::Transfer { version, is_deleted };
            TRANSFERRED.clone_into(&mut facts.status);
        }
        let mut removal =
            ResourceWrite::new(write.key.clone(), WriteMode::Delete, Vec::new(), facts);
        (removal.if_match, write.if_match) = (Some(version), None);
        parts.entry(entity).or_default().writes.push((None, removal));
    }
    let part = parts.entry(owner).or_default();
    part.writes.push((is_asked.then_some(index), write));
    part.is_asked |= is_asked;
    part.rows.extend(rows);
    part.preconditions.extend(preconditions);
}

/// The outcome of the writes of one owner.
struct OwnerOutcome {
    /// As the command was answered the first time; `None` when that can no longer be told.
    versions: Option<Vec<StoredVersion>>,
    /// Whether the command was done before.
    repeated: bool,
}

async fn submit(
    exchange: &Exchange,
    origin: &Origin,
    (owner, part): (EntityId, OwnerWrites),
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

/// A member of a group by its kind.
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
    // In the order of the ids, as the group demands.
    for part in parts {
        members.push(prepare(exchange, &mut group, (origin, operation), part).await?);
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
    (origin, operation): (&Origin, &str),
    (owner, part): (EntityId, OwnerWrites),
) -> Result<PendingMember, SubmitError> {
    let OwnerWrites { writes, rows, preconditions, is_asked } = part;
    let writes = writes.into_iter().map(|(_, write)| write).collect();
    let mut attachments = exchange.attachments();
    attachments.rows = rows;
    attachments.preconditions = preconditions;
    let gateway = &exchange.gateway;
    // Who may book need not be somebody who may write calendars: the node does that for them.
    let for_them = Caller { authority: Authority::Internal, ..exchange.caller.clone() };
    let is_calendar = !is_asked && owner.kind() == EntityKind::Facility;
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

pub(super) fn patient_command(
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

/// An entity answered something else than it was asked: a broken contract, whose outcome only the
/// store knows.
pub(crate) const fn unexpected<T>() -> Result<T, SubmitError> {
    Err(SubmitError::OutcomeUnknown)
}

/// Takes the versions out of an outcome. An answer to another question is a broken contract.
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

/// What a repeat shows when its first answer can no longer be told: the versions that are current.
async fn current_versions(
    exchange: &Exchange,
    owner: &EntityId,
    keys: &[PlacedKey],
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
