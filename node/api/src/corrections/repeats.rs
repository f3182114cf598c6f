//! Finds messages that repeated data without changing the record. If two people in one record have
//! the same allergy, only the first message about it is in the journal, but both people must retain
//! the allergy.

use std::collections::BTreeSet;

use actors_runtime::{SubmitError, trail};
use futures::FutureExt as _;
use node_gateway::context::{Caller, Gateway};
use node_gateway::limits::PAGE_ITEMS_MAX;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_hl7::message::stored_items_in_message;
use schema_types::audit::{AuditDraft, AuditOutcome};
use schema_types::ids::{EntityId, MessageDigest};

use super::record::{Record, Version};

/// Returns, in order, the audit record of the first command of each message that a record has
/// accepted. Messages that caused no event appear only in the audit trail.
pub(super) async fn accepted_messages(
    gateway: &Gateway,
    patient: &EntityId,
) -> Result<Vec<(MessageDigest, AuditDraft)>, SubmitError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let (mut accepted, mut before) = (Vec::new(), None);
    loop {
        let page = trail::last_of_entity(&snapshot, patient, before, PAGE_ITEMS_MAX).await?;
        let Some(oldest) = page.first() else { break };
        before = Some((oldest.shard, oldest.index));
        let records = page.into_iter().rev().map(|entry| entry.record);
        let done =
            records.filter(|one| one.outcome == AuditOutcome::Done && one.entity == *patient);
        accepted.extend(done.filter_map(|one| Some((one.message?, one))));
    }
    accepted.reverse();
    accepted.sort_by_key(|(_, record)| record.sequence);
    let mut seen = BTreeSet::new();
    accepted.retain(|(digest, _)| seen.insert(*digest));
    Ok(accepted)
}

/// Adds a `Version` entry for each message that sent an existing resource again without changing
/// it, as if that message had written the resource.
pub(super) async fn add_versions(
    gateway: &Gateway,
    caller: &Caller,
    record: &mut Record,
    accepted: &[(MessageDigest, AuditDraft)],
) -> Result<(), SubmitError> {
    for (digest, audit) in accepted {
        let (message, sequence) = (Some(*digest), audit.sequence);
        for key in stored_items_in_message(gateway, caller, &record.entity, *digest).boxed().await?
        {
            let Some(versions) = record.versions.get_mut(&key) else { continue };
            let position = versions.partition_point(|one| one.sequence <= sequence);
            let Some(number) = versions[..position].last().map(|one| one.number) else { continue };
            if versions.iter().all(|one| one.message != message) {
                let (at, source) = (audit.at, audit.source.clone());
                let repeat = Version { number, sequence, at, source, message, is_restored: false };
                versions.insert(position, repeat);
            }
        }
    }
    Ok(())
}
