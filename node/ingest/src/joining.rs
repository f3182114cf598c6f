//! Joins duplicate records automatically where the evidence leaves no doubt, for sites that have
//! switched this on. Everywhere else a person decides. A pair is joined at most once: records that
//! somebody separated stay separate.

use std::time::Duration;

use actors_core::Authority;
use actors_matching::Verdict;
use actors_patient::Patient;
use actors_patient::command::Command;
use actors_runtime::{Attachments, Outcome, SubmitError};
use schema_types::clinical::Provenance;
use schema_types::ids::{CommandId, EntityId, MessageDigest, PrincipalId, SourceId};
use tokio::sync::watch;

use crate::duplicates::{DuplicateFinder, is_complete};
use crate::gateway::{Caller, Gateway, Origin};
use crate::limits::{JOIN_INTERVAL_SECONDS, PAGE_ITEMS_MAX};

/// Who joins, for the audit log.
const PRINCIPAL: &str = "node:matching";

/// Joins now and then until the node stops.
pub async fn run(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let interval = Duration::from_secs(JOIN_INTERVAL_SECONDS);
    while tokio::time::timeout(interval, stopping.wait_for(|stop| *stop)).await.is_err() {
        match join(&gateway).await {
            Ok(0) => {}
            Ok(joined) => tracing::info!(joined, "records of one person were joined"),
            Err(error) => tracing::warn!(error = %error, "not all records could be looked at"),
        }
    }
}

/// Joins all pairs that are one person by the thresholds. Returns how many.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read or a merge fails; earlier ones hold.
pub async fn join(gateway: &Gateway) -> Result<u64, SubmitError> {
    let caller = Caller::new(PrincipalId::new(PRINCIPAL), "HOPERAT", Authority::Internal);
    is_complete(gateway).await?;
    let (mut joined, mut after) = (0, None);
    loop {
        let mut finder = DuplicateFinder::new(gateway, &caller, gateway.limits.matching).await?;
        let (pairs, next) = finder.page(after, PAGE_ITEMS_MAX, Verdict::Same).await?;
        for (patient, other) in pairs {
            joined += u64::from(merge(gateway, &caller, (patient, other.patient)).await?);
        }
        after = next;
        if after.is_none() {
            return Ok(joined);
        }
    }
}

/// Retires the second record into the first, unless that was done before or cannot be.
async fn merge(
    gateway: &Gateway,
    caller: &Caller,
    (patient, retired): (EntityId, EntityId),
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
        // One of three that was retired a moment ago, for example.
        Err(SubmitError::Rejected(_)) => Ok(false),
        Err(error) => Err(error),
    }
}
