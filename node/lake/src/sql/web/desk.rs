//! Who may ask the lake over HTTP, and the record of it.

use std::sync::{Arc, Mutex};

use actors_core::purpose::{self, Needless};
use axum::body::Body;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use node_ingest::error::ApiError;
use node_ingest::gateway::{Caller, Gateway};
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, SourceId};
use serde::Serialize;

use crate::day::web::CountedDay;
use crate::harvest::Places;
use crate::privacy::index::Index;
use crate::sql::warehouse::Warehouse;
use crate::tables::{ACCESSES, PEOPLE};

/// The desk at which policies let somebody ask over all patients.
const DESK: &str = "query";
/// The desk of the role `researcher`: aggregates of de-identified data, and no live queries.
const RESEARCH_DESK: &str = "research";
/// The one at which they let somebody see who saw what.
const AUDIT_DESK: &str = "audit";

/// What the paths of a lake share.
#[derive(Clone)]
pub(crate) struct LakeDesk {
    pub(crate) gateway: Gateway,
    pub(crate) warehouse: Arc<Warehouse>,
    pub(crate) places: Places,
    pub(crate) counted: Arc<CountedDay>,
    /// The version of `patient_access` that was read last.
    pub(crate) index: Arc<Mutex<Option<Arc<Index>>>>,
}

/// Whether somebody asks for what can do without knowing who people are.
pub(crate) fn is_nameless(caller: &Caller) -> bool {
    Needless::of(&caller.purpose) == Some(Needless::Identity)
}

impl LakeDesk {
    /// The desk by which a caller passed [`LakeDesk::check`].
    pub(crate) fn granted_to(&self, caller: &Caller) -> EntityId {
        self.gateway.facility(if self.may_read(caller, DESK) { DESK } else { RESEARCH_DESK })
    }

    /// The entity under which queries are recorded.
    pub(crate) fn entity(&self) -> EntityId {
        self.gateway.facility(DESK)
    }

    fn may_read(&self, caller: &Caller, desk: &str) -> bool {
        let entity = self.gateway.facility(desk);
        self.gateway.is_allowed(caller, AuditAction::Read, (&entity, desk))
    }

    /// Whether somebody may ask over all patients.
    ///
    /// # Errors
    /// [`ErrorCode::PurposeRefused`], [`ErrorCode::AccessDenied`].
    pub(crate) fn check(&self, caller: &Caller) -> Result<(), ApiError> {
        let is_findingless = Needless::of(&caller.purpose) == Some(Needless::Findings);
        if purpose::check(&caller.purpose).is_err() || is_findingless {
            let reason = "the purpose of use is missing, or does not need findings";
            return Err(ApiError::new(ErrorCode::PurposeRefused, reason));
        }
        if self.may_read(caller, DESK)
            || is_nameless(caller) && self.may_read(caller, RESEARCH_DESK)
        {
            return Ok(());
        }
        Err(ApiError::new(ErrorCode::AccessDenied, "no policy lets you ask over all patients"))
    }

    /// Areas of the lake whose tables are not there for somebody.
    pub(crate) fn hidden_areas(&self, caller: &Caller) -> Vec<String> {
        let is_nameless = is_nameless(caller);
        let may_audit = || self.may_read(caller, AUDIT_DESK);
        let hidden = [(PEOPLE, is_nameless), (ACCESSES, is_nameless || !may_audit())];
        let hidden = hidden.into_iter().filter(|(_, is_hidden)| *is_hidden);
        hidden.map(|(area, _)| area.to_owned()).collect()
    }

    /// The audit record of a look.
    pub(crate) fn record(
        &self,
        caller: &Caller,
        operation: String,
        outcome: AuditOutcome,
    ) -> AuditDraft {
        AuditDraft {
            at: self.gateway.runtime.now(),
            principal: caller.principal.clone(),
            purpose: caller.purpose.clone(),
            action: AuditAction::Read,
            entity: self.entity(),
            operation,
            outcome,
            source: SourceId::new("api"),
            command_id: CommandId::new(self.gateway.fresh_id()),
            message: None,
            sequence: 0,
            events: 0,
            client: caller.client,
        }
    }
}

/// What became of a look, for its record.
pub(crate) fn outcome<T>(looked: &Result<T, ApiError>) -> AuditOutcome {
    match looked {
        Ok(_) => AuditOutcome::Done,
        Err(error)
            if [ErrorCode::PurposeRefused, ErrorCode::AccessDenied].contains(&error.code) =>
        {
            AuditOutcome::Denied(error.code)
        }
        Err(error) => AuditOutcome::Rejected(error.code),
    }
}

/// The answer as JSON, or the error instead.
pub(crate) fn finish(answered: Result<impl Serialize, ApiError>) -> Response {
    let text = answered.and_then(|answered| {
        serde_json::to_vec(&answered)
            .map_err(|error| ApiError::new(ErrorCode::DataDamaged, error.to_string()))
    });
    match text {
        Ok(text) => {
            let mut response = Response::new(Body::from(text));
            let json = HeaderValue::from_static("application/json");
            response.headers_mut().insert(header::CONTENT_TYPE, json);
            response
        }
        Err(error) => error.into_json(),
    }
}
