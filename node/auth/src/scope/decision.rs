//! Applies SMART scopes to access decisions.
//!
//! When a patient, device or facility actor authorises an access, it knows the operation but not
//! the content of the resource. By default a scope therefore applies only if it can be checked
//! without the content: it must have no filter, and a `patient/` scope must refer to the record
//! being accessed. The FHIR interface checks the scopes against each resource itself, and sets
//! `Grant::fhir_records` to show that it does. For its requests, this module is a second, coarser
//! check.

use actors_core::access::AuthorizationRequest;
use actors_core::entity::resource_type;
use schema_types::audit::AuditAction;
use schema_types::ids::EntityKind;

use super::{Context, Scope};

/// Administrative resources without health data, which no scope covers.
const ADMINISTRATION: [&str; 5] = ["accounts", "cluster", "policies", "sessions", "tenants"];
/// The operation that checks whether the caller may see data with a security label. It discloses
/// nothing by itself.
const LABELLED: &str = "labelled";
const WRITES: &str = "cud";

/// Returns whether the scopes of a grant allow an access. A grant without scopes is not restricted.
pub(crate) fn scopes_allow(ask: &AuthorizationRequest<'_>) -> bool {
    if ask.grant.scopes.is_none() || ask.operation == LABELLED {
        return true;
    }
    let key = ask.entity.key();
    let is_desk = ask.entity.kind() == EntityKind::Facility && !key.starts_with("directory.");
    if is_desk && ADMINISTRATION.contains(&key) {
        return false;
    }
    match &ask.grant.fhir_records {
        Some(records) if !is_desk => through_fhir(ask, records),
        Some(_) | None => without_content(ask, ask.grant.is_for_record(ask.entity, ask.facts)),
    }
}

/// Checks an access without knowing the resource's content. An operation that is not specific to
/// one type needs a scope for all types.
fn without_content(ask: &AuthorizationRequest<'_>, is_patients: bool) -> bool {
    let letter = match ask.action {
        AuditAction::Create => "c",
        AuditAction::Read if ask.operation.starts_with("fhir-search") => "s",
        AuditAction::Read => "r",
        AuditAction::Update | AuditAction::Execute => "u",
        AuditAction::Delete => "d",
    };
    let named = resource_type(ask.operation).unwrap_or("*");
    // A `patient/` scope applies only to reads here, because a command such as a merge affects more
    // than the record that it is sent to.
    let stays_in_record = is_patients && ask.action == AuditAction::Read;
    Scope::all(ask.grant).any(|scope| {
        scope.filter.is_empty()
            && (scope.context != Context::Patient || stays_in_record)
            && scope.names(named)
            && scope.has_any(letter)
    })
}

fn through_fhir(ask: &AuthorizationRequest<'_>, records: &[String]) -> bool {
    let is_patients = match ask.entity.kind() {
        EntityKind::Patient => records.iter().any(|key| key == ask.entity.key()),
        EntityKind::Device | EntityKind::Facility => !records.is_empty(),
    };
    // Treat `Bundle` as no specific type, because a bundle may contain several types.
    let named = resource_type(ask.operation).filter(|name| *name != "Bundle");
    let has = |is_patients: bool, named: Option<&str>, letters: &str| {
        Scope::all(ask.grant).any(|scope| {
            (is_patients || scope.context != Context::Patient)
                && named.is_none_or(|name| scope.names(name))
                && scope.has_any(letters)
        })
    };
    let is_device_write =
        ask.entity.kind() == EntityKind::Device && ask.action != AuditAction::Read;
    match ask.operation.split(' ').next().unwrap_or_default() {
        "search" | "fhir-read" | "fhir-search" | "fhir-history" | "fhir-export" | "fhir-match" => {
            has(is_patients, named, "rs")
        }
        // Update permission also suffices, because a patch reads the version that it changes.
        "fhir-vread" => has(is_patients, named, "rus"),
        // A patient without a stored Patient resource is rendered from the record with `show`, so
        // this counts as reading a Patient.
        "show" if ask.entity.kind() == EntityKind::Patient => {
            has(is_patients, Some("Patient"), "rs")
        }
        // Any permission suffices, because a batch may consist of reads only.
        "fhir-post" if named.is_none() => has(is_patients, None, "cruds"),
        "fhir-validate" => has(is_patients, named, "cruds"),
        "fhir-post" | "fhir-put" | "fhir-create" | "fhir-update" | "fhir-patch" | "fhir-delete"
        | "fhir-batch" | "fhir-transaction" | "fhir-record" => has(is_patients, named, WRITES),
        "fhir-import" => has(false, None, WRITES),
        // Storing a FHIR Device or Observation can also write a patient association or measured
        // values to the device actor, so a write scope for either type suffices.
        _ if is_device_write => {
            ["Device", "Observation"].into_iter().any(|name| has(false, Some(name), WRITES))
        }
        _ => {
            let is_terminology = matches!(named, Some("CodeSystem" | "ConceptMap" | "ValueSet"));
            let is_record = ask.entity.kind() == EntityKind::Patient;
            without_content(ask, is_patients && (is_record || is_terminology))
        }
    }
}
