//! The part that scopes take in every access decision.
//!
//! An entity knows the operation, not the content of a resource. By default a scope therefore
//! counts only if it needs no such knowledge: it has no filter, and a `patient/` scope names this
//! very record. The FHIR interface checks each resource itself, and says so in
//! `Grant::fhir_records`; for its requests the decision here is a second, coarser check.

use actors_core::access::Ask;
use actors_core::entity::resource_type;
use schema_types::audit::AuditAction;
use schema_types::ids::EntityKind;

use super::{Context, Scope};

/// Desks that hold no health data, so that no scope is about them.
const ADMINISTRATION: [&str; 5] = ["accounts", "cluster", "policies", "sessions", "tenants"];
/// The operation that asks whether a label is withheld. It discloses nothing by itself.
const LABELLED: &str = "labelled";
const WRITES: &str = "cud";

/// Whether the scopes of a grant allow an access; without scopes nothing is restricted.
pub(crate) fn reaches(ask: &Ask<'_>) -> bool {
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
        Some(_) | None => without_content(ask, ask.grant.names_record(ask.entity, ask.facts)),
    }
}

/// An operation that is about no single type needs a scope for all types.
fn without_content(ask: &Ask<'_>, is_patients: bool) -> bool {
    let letter = match ask.action {
        AuditAction::Create => "c",
        AuditAction::Read if ask.operation.starts_with("fhir-search") => "s",
        AuditAction::Read => "r",
        AuditAction::Update | AuditAction::Execute => "u",
        AuditAction::Delete => "d",
    };
    let named = resource_type(ask.operation).unwrap_or("*");
    // A command such as a merge reaches beyond the record that it is sent to.
    let stays_in_record = is_patients && ask.action == AuditAction::Read;
    Scope::all(ask.grant).any(|scope| {
        scope.filter.is_empty()
            && (scope.context != Context::Patient || stays_in_record)
            && scope.names(named)
            && scope.has_any(letter)
    })
}

fn through_fhir(ask: &Ask<'_>, records: &[String]) -> bool {
    let is_patients = match ask.entity.kind() {
        EntityKind::Patient => records.iter().any(|key| key == ask.entity.key()),
        EntityKind::Device | EntityKind::Facility => !records.is_empty(),
    };
    // `Bundle` also stands for several types.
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
        // A patch reads the version that it changes.
        "fhir-vread" => has(is_patients, named, "rus"),
        // A patient who has no Patient resource is rendered from the record.
        "show" if ask.entity.kind() == EntityKind::Patient => {
            has(is_patients, Some("Patient"), "rs")
        }
        // A batch may consist of reads.
        "fhir-post" if named.is_none() => has(is_patients, None, "cruds"),
        "fhir-validate" => has(is_patients, named, "cruds"),
        "fhir-post" | "fhir-put" | "fhir-create" | "fhir-update" | "fhir-patch" | "fhir-delete"
        | "fhir-batch" | "fhir-transaction" | "fhir-record" => has(is_patients, named, WRITES),
        "fhir-import" => has(false, None, WRITES),
        // What follows from a stored resource: an association, or values of the device.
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
