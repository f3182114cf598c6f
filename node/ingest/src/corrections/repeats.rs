//! Statements that did not change the record. If two people in one record have the same
//! allergy, only the first message about it is in the journal, but both must keep it.

use std::collections::BTreeSet;

use actors_runtime::{SubmitError, trail};
use futures::FutureExt as _;
use schema_types::audit::{AuditDraft, AuditOutcome};
use schema_types::ids::{EntityId, MessageDigest};

use super::record::{Record, Version};
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::gateway::{Caller, Gateway};
use crate::hl7::stated_items;
use crate::limits::PAGE_ITEMS_MAX;

/// The audit record of the first command of each message that a record has accepted, in order. Only
/// the audit trail has the messages that caused no event.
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

/// Attributes to each message the versions that it repeated, as if it had written them again.
pub(super) async fn add_versions(
    (gateway, caller): (&Gateway, &Caller),
    record: &mut Record,
    accepted: &[(MessageDigest, AuditDraft)],
) -> Result<(), SubmitError> {
    for (digest, audit) in accepted {
        let (message, sequence) = (Some(*digest), audit.sequence);
        for key in stated_items((gateway, caller), &record.entity, *digest).boxed().await? {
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
