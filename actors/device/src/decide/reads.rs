//! Read-only queries. They require a purpose of use and are audited (AUD-1).

use actors_core::{AuditDescription, Context, Decision, Rejection, purpose, resource};
use schema_types::audit::AuditAction;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;

use super::unchanged_decision;
use crate::Device;
use crate::command::{Read, Reply};
use crate::state::State;

pub(super) fn decide_read(
    state: &State,
    context: &Context<'_>,
    read: Read,
) -> Result<Decision<Device>, Rejection> {
    let audit = AuditDescription::new(AuditAction::Read, operation(&read));
    if let Err(refused) = purpose::check(context.purpose) {
        let code = purpose::PurposeRefused::CODE;
        return Err(Rejection::denied(code, refused.to_string(), audit));
    }
    if context.sequence == 0 {
        return Err(Rejection::invalid(ErrorCode::DeviceUnknown, "there is no such device", audit));
    }
    let reply = execute_read(state, read)
        .map_err(|code| Rejection::invalid(code, "there is no such resource", audit.clone()))?;
    Ok(unchanged_decision(reply, audit))
}

fn operation(read: &Read) -> String {
    match read {
        Read::State => "device-state".to_owned(),
        Read::Resource(key) => format!("fhir-read {}", key.resource_type),
        Read::ResourceVersion(key, _) => format!("fhir-vread {}", key.resource_type),
        Read::Resources { types } => format!("fhir-search {}", types.join(",")),
    }
}

fn execute_read(state: &State, read: Read) -> Result<Reply, ErrorCode> {
    match read {
        Read::State => Ok(Reply::State(Box::new(state.clone()))),
        Read::Resource(key) => find(state, key, None),
        Read::ResourceVersion(key, version) => find(state, key, Some(version)),
        Read::Resources { types } => {
            Ok(Reply::Resources(resource::of_types(&state.resources, &types)))
        }
    }
}

fn find(state: &State, key: ResourceKey, version: Option<u64>) -> Result<Reply, ErrorCode> {
    let current = match resource::find(&state.resources, &key, version) {
        Ok(meta) => Some(Box::new(meta.clone())),
        // Observations without a patient exist only in the store, not in the live state.
        Err(ErrorCode::FhirNotFound) if is_only_in_store(state, &key) => None,
        Err(code) => return Err(code),
    };
    Ok(Reply::Resource { key, version, current })
}

fn is_only_in_store(state: &State, key: &ResourceKey) -> bool {
    key.resource_type == "Observation" && !state.resources.contains_key(key)
}
