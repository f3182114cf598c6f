//! Merges and unmerges patients for the JSON API and for FHIR `$merge`.

use std::sync::Arc;

use actors_patient::Patient;
use actors_patient::command::Command;
use schema_api::patient::Merged;
use schema_types::clinical::Provenance;
use schema_types::ids::MessageDigest;

use crate::access::{WriteBody, audit_denial, command};
use crate::app::App;
use crate::patient_lookup;
use crate::request::RequestHead;
use crate::response::ApiResult;

/// Merges the record specified in the body into another record, or reverses that merge.
///
/// # Errors
///
/// Fails if `retired` is missing, a patient cannot be resolved, access is denied or the command
/// fails.
pub async fn merge_from_body(
    app: &Arc<App>,
    head: &RequestHead,
    posted: &WriteBody,
    id: &str,
    joins: bool,
) -> ApiResult<(Merged, bool)> {
    let operation = if joins { "merge" } else { "unmerge" };
    let survivor = patient_lookup::patient(app, head, id, operation).await?;
    let retired = patient_lookup::patient(app, head, posted.text("retired")?, operation).await?;
    if let Err(refused) = app.gateway.check_may_merge(&head.caller, &retired).await {
        return Err(audit_denial(app, head, retired, operation, refused.into()).await);
    }
    let at = app.gateway.runtime.now();
    let provenance = Provenance {
        source: posted.origin.source.clone(),
        message: MessageDigest::default(),
        position: operation.to_owned(),
    };
    let wanted = if joins {
        Command::Merge { retired: retired.clone(), at, provenance }
    } else {
        Command::Unmerge { retired: retired.clone(), at }
    };
    let (patient, retired) = (survivor.key().to_owned(), retired.key().to_owned());
    let answer = Merged { patient, retired, merged: joins };
    let result = command::<Patient>(&app.gateway, head, posted, survivor, wanted).await?;
    Ok((answer, result.is_repeat))
}
