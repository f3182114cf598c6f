//! Automatically merges duplicate records when the evidence is conclusive, at sites that enable it.
//! Otherwise merges require manual review. A pair is merged at most once, so unmerged records
//! remain separate.

use std::time::Duration;

use actors_core::Authority;
use actors_matching::Verdict;
use actors_patient::Patient;
use actors_patient::command::Command;
use actors_runtime::{Attachments, Outcome, SubmitError};
use schema_types::clinical::Provenance;
use schema_types::ids::{CommandId, EntityId, MessageDigest, PrincipalId, SourceId};
use tokio::sync::watch;

use crate::context::{Caller, Gateway, Origin};
use crate::duplicates::{DuplicateFinder, is_complete};
use crate::limits::{AUTO_MERGE_INTERVAL_SECONDS, PAGE_ITEMS_MAX};

/// The principal recorded in the audit log for automatic merges.
const PRINCIPAL: &str = "node:matching";

/// Merges duplicates periodically until the node stops.
pub async fn run(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let interval = Duration::from_secs(AUTO_MERGE_INTERVAL_SECONDS);
    while tokio::time::timeout(interval, stopping.wait_for(|stop| *stop)).await.is_err() {
        match merge_duplicates(&gateway).await {
            Ok(0) => {}
            Ok(joined) => tracing::info!(joined, "merged duplicate patient records"),
            Err(error) => {
                tracing::warn!(error = %error, "automatic merge could not check all records")
            }
        }
    }
}

/// Merges all pairs that the thresholds classify as the same person, and returns the number of
/// merges.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read or a merge fails. Earlier merges remain in
/// effect.
pub async fn merge_duplicates(gateway: &Gateway) -> Result<u64, SubmitError> {
    let caller = Caller::new(PrincipalId::new(PRINCIPAL), "HOPERAT", Authority::Internal);
    is_complete(gateway).await?;
    let (mut joined, mut after) = (0, None);
    loop {
        let mut finder = DuplicateFinder::new(gateway, &caller, gateway.limits.matching).await?;
        let (pairs, next) = finder.page(after, PAGE_ITEMS_MAX, Verdict::Same).await?;
        for (patient, other) in pairs {
            joined += u64::from(merge(gateway, &caller, patient, other.patient).await?);
        }
        after = next;
        if after.is_none() {
            return Ok(joined);
        }
    }
}

/// Merges the second record into the first. Returns `false` if the merge was already done or is
/// rejected.
async fn merge(
    gateway: &Gateway,
    caller: &Caller,
    patient: EntityId,
    retired: EntityId,
) -> Result<bool, SubmitError> {
    let origin = Origin {
        source: SourceId::new(PRINCIPAL),
        command_id: CommandId::new(format!("join {}", retired.key())),
        content: MessageDigest::default(),
        message: None,
    };
    let provenance = Provenance {
        source: origin.source.clone(),
        message: MessageDigest::default(),
        position: "merge".to_owned(),
    };
    let wanted = Command::Merge { retired, at: gateway.runtime.now(), provenance };
    let envelope = gateway.envelope(caller, &origin, patient, wanted);
    let attachments = Attachments { once: true, ..Attachments::default() };
    match gateway.runtime.submit::<Patient>(envelope, attachments).await {
        Ok(outcome) => Ok(matches!(outcome, Outcome::Done { .. })),
        // A rejection is not an error. For example, one of three duplicates may just have been
        // retired by another merge.
        Err(SubmitError::Rejected(_)) => Ok(false),
        Err(error) => Err(error),
    }
}
