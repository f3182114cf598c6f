//! Authorisation and auditing of HTTP requests to the lake.

use std::sync::{Arc, Mutex};

use actors_core::purpose::{self, WithheldData};
use axum::body::Body;
use axum::http::{HeaderValue, header};
use axum::response::Response;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use schema_types::audit::{AuditAction, AuditDraft, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, SourceId};
use serde::Serialize;

use crate::cdc::LakeLayout;
use crate::privacy::index::Index;
use crate::sql::warehouse::Warehouse;
use crate::sql::web::day::DayCache;
use crate::tables::{ACCESSES, PEOPLE};

/// The policy resource that grants queries across all patients.
const DESK: &str = "query";
/// The policy resource of the role `researcher`: aggregates of de-identified data, and no live
/// queries.
const RESEARCH_POLICY_RESOURCE: &str = "research";
/// The policy resource that grants access to the audit log.
const AUDIT_DESK: &str = "audit";

/// The state shared by the lake's HTTP handlers.
#[derive(Clone)]
pub(crate) struct LakeApiState {
    pub(crate) gateway: Gateway,
    pub(crate) warehouse: Arc<Warehouse>,
    pub(crate) places: LakeLayout,
    pub(crate) counted: Arc<DayCache>,
    /// The most recently read version of `patient_access`.
    pub(crate) index: Arc<Mutex<Option<Arc<Index>>>>,
}

/// Returns whether the caller's purpose of use needs no patient identities.
pub(crate) fn needs_no_identity(caller: &Caller) -> bool {
    WithheldData::of(&caller.purpose) == Some(WithheldData::Identity)
}

impl LakeApiState {
    /// Returns the policy resource, `query` or `research`, that granted the caller access in
    /// [`LakeApiState::check`].
    pub(crate) fn granted_to(&self, caller: &Caller) -> EntityId {
        self.gateway.facility(if self.may_read(caller, DESK) {
            DESK
        } else {
            RESEARCH_POLICY_RESOURCE
        })
    }

    /// Returns the entity under which queries are audited.
    pub(crate) fn entity(&self) -> EntityId {
        self.gateway.facility(DESK)
    }

    fn may_read(&self, caller: &Caller, entity_key: &str) -> bool {
        let entity = self.gateway.facility(entity_key);
        self.gateway.is_allowed(caller, AuditAction::Read, &entity, entity_key)
    }

    /// Checks that the caller may query across all patients.
    ///
    /// # Errors
    /// Fails with [`ErrorCode::PurposeRefused`] if the purpose of use is unsuitable, or
    /// [`ErrorCode::AccessDenied`] if no policy grants access.
    pub(crate) fn check(&self, caller: &Caller) -> Result<(), ApiError> {
        let is_findingless = WithheldData::of(&caller.purpose) == Some(WithheldData::Findings);
        if purpose::check(&caller.purpose).is_err() || is_findingless {
            let reason =
                "the purpose of use is missing, or does not permit access to clinical data";
            return Err(ApiError::new(ErrorCode::PurposeRefused, reason));
        }
        if self.may_read(caller, DESK)
            || needs_no_identity(caller) && self.may_read(caller, RESEARCH_POLICY_RESOURCE)
        {
            return Ok(());
        }
        Err(ApiError::new(
            ErrorCode::AccessDenied,
            "no policy allows you to query across all patients",
        ))
    }

    /// Returns the lake folders (areas) whose tables are hidden from the caller.
    pub(crate) fn hidden_areas(&self, caller: &Caller) -> Vec<String> {
        let is_nameless = needs_no_identity(caller);
        let may_audit = || self.may_read(caller, AUDIT_DESK);
        let hidden = [(PEOPLE, is_nameless), (ACCESSES, is_nameless || !may_audit())];
        let hidden = hidden.into_iter().filter(|(_, is_hidden)| *is_hidden);
        hidden.map(|(area, _)| area.to_owned()).collect()
    }

    /// Builds the audit record of a read access.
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

/// Returns the audit outcome for the result of a read access.
pub(crate) fn outcome<T>(result: &Result<T, ApiError>) -> AuditOutcome {
    match result {
        Ok(_) => AuditOutcome::Done,
        Err(error)
            if [ErrorCode::PurposeRefused, ErrorCode::AccessDenied].contains(&error.code) =>
        {
            AuditOutcome::Denied(error.code)
        }
        Err(error) => AuditOutcome::Rejected(error.code),
    }
}

/// Converts a result to a JSON response or an error response.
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
