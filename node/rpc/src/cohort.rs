//! The cohort capability: a query over all entities. The live query engine runs, audits and limits
//! it. The caller can cancel it explicitly or by dropping the call.

use std::rc::Rc;

use node_query::{QueryAnswer, QueryCaller, QueryError, QueryLimits, QueryScope, Value};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_wire::rpc_capnp as wire;
use schema_wire::rpc_capnp::{Field, cohort};
use tokio::sync::Notify;

use crate::access::{AccessRights, Permission};
use crate::connection::{Permit, RpcConnection};
use crate::failure::Failure;
use crate::to_wire;

/// The maximum size of a query's text, in bytes.
const TEXT_BYTES_MAX: usize = 16 * 1024;

/// The capability for one query.
pub(crate) struct CohortServer {
    connection: Rc<RpcConnection>,
    access: AccessRights,
    text: String,
    cancelled: Notify,
    _permit: Permit,
}

impl CohortServer {
    pub(crate) fn new(
        connection: &Rc<RpcConnection>,
        access: AccessRights,
        text: String,
    ) -> Result<Self, Failure> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(Failure::bad_request("the query is too long"));
        }
        Ok(Self {
            connection: Rc::clone(connection),
            access,
            text,
            cancelled: Notify::new(),
            _permit: connection.capability()?,
        })
    }

    async fn ask(&self, limits: QueryLimits) -> Result<QueryAnswer, Failure> {
        let service = &self.connection.service;
        let question = service.query_origin();
        let asker = QueryCaller {
            principal: self.access.caller.principal.clone(),
            purpose: self.access.caller.purpose.clone(),
            source: question.source,
            command_id: question.command_id,
            authority: self.access.caller.authority.clone(),
            client: self.access.caller.client,
            view: None,
        };
        let (runtime, tenant) = (&service.gateway.runtime, &service.gateway.tenant);
        Ok(node_query::ask(runtime, tenant, &self.text, &asker, limits).await?)
    }
}

impl From<QueryError> for Failure {
    fn from(error: QueryError) -> Self {
        let retry_after_ms = match &error {
            QueryError::Overloaded { retry_after_ms } => *retry_after_ms,
            QueryError::Text { .. }
            | QueryError::Limit { .. }
            | QueryError::TooLong
            | QueryError::PurposeRefused
            | QueryError::Node(_) => 0,
        };
        Self { code: error.code(), message: error.to_string().into(), retry_after_ms }
    }
}

/// The fields that a capability must allow in order to run a query, because a query can read any
/// column.
const NEEDS: [Field; 5] =
    [Field::Demographics, Field::Vitals, Field::Scores, Field::Alerts, Field::Stays];

fn write(mut builder: wire::cohort_result::Builder<'_>, answer: &QueryAnswer) {
    builder.set_is_truncated(answer.truncated);
    builder.set_is_complete(answer.complete);
    builder.set_entities_read(answer.scanned);
    builder.set_entities_matched(answer.matched);
    builder.set_store_version(answer.version);
    let mut columns = builder.reborrow().init_columns(to_wire::count(answer.columns.len()));
    for (place, column) in (0..).zip(&answer.columns) {
        let mut output = columns.reborrow().get(place);
        output.set_name(&column.name[..]);
        output.set_unit(column.unit);
    }
    let mut rows = builder.init_rows(to_wire::count(answer.rows.len()));
    let entities = answer.entities.iter().map(Some).chain(std::iter::repeat(None));
    for ((place, row), entity) in (0..).zip(&answer.rows).zip(entities) {
        let mut output = rows.reborrow().get(place);
        if let Some(entity) = entity {
            output.set_key(entity.key());
        }
        let mut values = output.init_values(to_wire::count(row.len()));
        for (place, one) in (0..).zip(row) {
            value(values.reborrow().get(place), one);
        }
    }
}

fn value(mut builder: wire::cohort_value::Builder<'_>, value: &Value) {
    match value {
        Value::Missing => builder.set_missing(()),
        Value::Number(number) => builder.set_number(*number),
        Value::Text(text) => builder.set_text(&text[..]),
        Value::Truth(truth) => builder.set_flag(*truth),
        Value::Time(at) => builder.set_time_unix_micros(at.unix_micros()),
        Value::Word(word) => builder.set_text(*word),
    }
}

impl cohort::Server for CohortServer {
    async fn run(
        self: Rc<Self>,
        params: cohort::RunParams,
        mut results: cohort::RunResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.connection.begin(&self.access, Permission::Life).await?;
        for field in NEEDS {
            self.access.check(Permission::See(field))?;
        }
        let gateway = &self.connection.service.gateway;
        let access_request = self.access.caller.access_request();
        if QueryScope::of(&gateway.runtime, &gateway.tenant, access_request) == QueryScope::None {
            self.connection.admit(&self.access, AuditAction::Read, "query").await?;
        }
        let params = params.get()?;
        let mut limits = QueryLimits::default();
        if params.get_rows_max() > 0 {
            limits.rows_max = usize::try_from(params.get_rows_max()).unwrap_or(limits.rows_max);
        }
        let work =
            self.connection.service.with_deadline(params.get_deadline_ms(), self.ask(limits));
        let answer = tokio::select! {
            answer = work => answer?,
            () = self.cancelled.notified() => {
                let reason = "the query was cancelled";
                return Err(Failure::new(ErrorCode::CallCancelled, reason).into());
            }
        };
        write(results.get().init_result(), &answer);
        Ok(())
    }

    async fn cancel(
        self: Rc<Self>,
        _: cohort::CancelParams,
        _: cohort::CancelResults,
    ) -> Result<(), capnp::Error> {
        self.cancelled.notify_waiters();
        Ok(())
    }
}
