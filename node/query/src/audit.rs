//! Writes the audit record of a query (AUD-1): the caller, the query text without literals and the
//! amount of data read. Rejected queries are also recorded.

use actors_runtime::Runtime;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, TenantId};

use crate::caller::QueryCaller;
use crate::error::QueryError;
use crate::text::without_literals;

/// The prefix of a query's operation name in the audit log.
const OPERATION: &str = "query";

fn draft(
    runtime: &Runtime,
    tenant: &TenantId,
    asker: &QueryCaller,
    operation: String,
    outcome: AuditOutcome,
) -> AuditDraft {
    AuditDraft {
        at: runtime.now(),
        principal: asker.principal.clone(),
        purpose: asker.purpose.clone(),
        action: AuditAction::Read,
        entity: EntityId::new(tenant.clone(), EntityKind::Facility, OPERATION),
        operation,
        outcome,
        source: asker.source.clone(),
        command_id: asker.command_id.clone(),
        message: None,
        sequence: 0,
        events: 0,
        client: asker.client,
    }
}

/// A summary of the data that a query read.
pub(crate) struct QuerySummary<'a> {
    pub(crate) redacted: &'a str,
    pub(crate) matched: u64,
    pub(crate) scanned: u64,
    pub(crate) returned: usize,
    pub(crate) entities: &'a [EntityId],
}

/// Records a successful query and links the record from every entity that the query discloses.
pub(crate) async fn record_success(
    runtime: &Runtime,
    tenant: &TenantId,
    asker: &QueryCaller,
    seen: &QuerySummary<'_>,
) -> Result<(), QueryError> {
    let QuerySummary { redacted, matched, scanned, returned, entities } = seen;
    let operation =
        format!("{OPERATION} {redacted} [matched {matched} of {scanned}, returned {returned}]");
    let draft = draft(runtime, tenant, asker, operation, AuditOutcome::Done);
    let Some(view) = &asker.view else {
        return Ok(runtime.record_touching(draft, entities).await?);
    };
    let look = view.begin_access(&draft.entity, redacted).await;
    let unseen = view.unseen(entities);
    if !look.is_recorded() || !unseen.is_empty() {
        runtime.record_touching(draft, &unseen).await?;
        view.mark_audited(&unseen);
        look.record();
    }
    Ok(())
}

/// Records a rejected query and returns the error.
pub async fn refuse(
    runtime: &Runtime,
    tenant: &TenantId,
    asker: &QueryCaller,
    text: &str,
    error: QueryError,
) -> QueryError {
    let code = error.code();
    let outcome = if matches!(code, ErrorCode::PurposeRefused | ErrorCode::AccessDenied) {
        AuditOutcome::Denied(code)
    } else {
        AuditOutcome::Rejected(code)
    };
    let operation = format!("{OPERATION} {}", without_literals(text));
    let draft = draft(runtime, tenant, asker, operation, outcome);
    match runtime.record(draft, Vec::new()).await {
        Ok(()) => error,
        Err(failure) => failure.into(),
    }
}
