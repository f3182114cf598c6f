//! Tests scope syntax and the effect of scopes on access decisions.

use actors_core::Facts;
use actors_core::access::AuthorizationRequest;
use schema_types::audit::AuditAction::{self, Create, Delete, Execute, Read, Update};
use schema_types::ids::{EntityId, EntityKind, PrincipalId, TenantId};
use schema_types::privacy::ConsentDecision;

use super::*;

fn grant(scopes: &str) -> Grant {
    Grant { scopes: Some(clinical(scopes)), patient: "p1".to_owned(), ..Grant::default() }
}

fn is_reached(grant: &Grant, action: AuditAction, operation: &str, key: &str) -> bool {
    let is_patient = key.len() == 2;
    let kind = if is_patient { EntityKind::Patient } else { EntityKind::Facility };
    scopes_allow(&AuthorizationRequest {
        principal: &PrincipalId::new("app"),
        grant,
        purpose: "TREAT",
        action,
        operation,
        entity: &EntityId::new(TenantId::new("t"), kind, key),
        facts: &Facts::default(),
        consent: ConsentDecision::Unstated,
    })
}

#[test]
fn scopes_are_bound_to_types_actions_and_the_patient() {
    for (scopes, action, operation, key, wanted) in [
        ("user/Observation.rs", Read, "fhir-read Observation", "p2", true),
        ("user/Observation.r", Read, "fhir-search Observation", "p2", false),
        ("user/Observation.rs", Read, "fhir-read Condition", "p2", false),
        ("user/Observation.rs", Create, "fhir-create Observation", "p2", false),
        ("system/*.cruds", Delete, "fhir-delete Observation", "p2", true),
        ("system/*.read", Read, "show", "p2", true),
        ("system/*.write", Update, "adt-a01", "p2", true),
        ("user/Observation.rs", Read, "show", "p2", false),
        ("user/Observation.rs", Read, "query", "query", false),
        ("user/*.rs?_tag=x", Read, "query", "query", false),
        ("user/*.cruds", Read, "accounts", "accounts", false),
        ("patient/*.rs", Read, "query", "query", false),
        ("patient/*.cruds", Execute, "merge", "p1", false),
        ("patient/Observation.rs", Read, "fhir-read Observation", "p1", true),
        ("patient/Observation.rs", Read, "fhir-read Observation", "p2", false),
        ("user/Observation.rs?category=laboratory", Read, "fhir-read Observation", "p2", false),
        ("openid fhirUser", Read, "fhir-read Observation", "p2", false),
    ] {
        let found = is_reached(&grant(scopes), action, operation, key);
        assert_eq!(found, wanted, "{scopes}: {operation} of {key}");
    }
}

#[test]
fn the_fhir_interface_is_still_limited_to_types_and_records() {
    let fhir_records = Some(vec!["p1".to_owned(), "p3".to_owned()]);
    let grant = Grant { fhir_records, ..grant("patient/Observation.rs?category=laboratory") };
    for (action, operation, key, wanted) in [
        (Read, "fhir-search Observation", "p3", true),
        (Read, "fhir-search Observation", "directory.Observation", true),
        (Read, "fhir-search Observation", "p2", false),
        (Read, "fhir-search Condition", "p1", false),
        (Read, "fhir-unknown Observation", "p1", false),
        (Read, "fhir-search Observation", "audit", false),
        (Create, "fhir-transaction", "p1", false),
    ] {
        assert_eq!(is_reached(&grant, action, operation, key), wanted, "{operation} of {key}");
    }
}

#[test]
fn only_scopes_that_can_be_enforced_are_valid() {
    for valid in [
        "patient/*.*",
        "user/Patient.read",
        "system/Observation.rs?category=http://example.org/c|lab&status=final",
        "user/Observation.s?encounter.class=AMB",
        "user/*.rs?category=laboratory",
    ] {
        assert!(Scope::parse(valid).is_some(), "{valid}");
    }
    for invalid in [
        "openid",
        "group/Patient.r",
        "user/Observation.sr",
        "user/Observations.rs",
        "user/Observation.rs?",
        "user/Observation.rs?category",
        "user/Observation.rs?category=",
        "user/Observation.rs?colour=red",
        "user/Observation.rs?status=final&_count=1",
    ] {
        assert!(Scope::parse(invalid).is_none(), "{invalid}");
    }
    assert!(is_bound("openid user/Observation.rs?x=1") && is_bound("openid launch/patient"));
    assert!(!is_bound("openid profile user"));
}

#[test]
fn several_scopes_together_cover_another() {
    let limits = grant("user/*.r user/Observation.s?status=final patient/Patient.u");
    for (scopes, wanted) in [
        ("user/Observation.rs?code=1&status=final", true),
        ("user/Observation.rs", false),
        ("user/*.r patient/Patient.u", true),
        ("system/Patient.r", false),
    ] {
        assert_eq!(includes(&limits, &grant(scopes)), wanted, "{scopes}");
    }
    let another = Grant { patient: "p2".to_owned(), ..grant("patient/Patient.u") };
    assert!(!includes(&limits, &another) && !includes(&limits, &Grant::default()));
    assert!(includes(&Grant::default(), &limits));
}

#[test]
fn scopes_in_other_notations_are_understood_or_grant_nothing() {
    for (word, wanted) in [
        ("http://smarthealthit.org/fhir/scopes/patient/Observation.rs", "patient/Observation.rs"),
        ("http://smarthealthit.org/FHIR/scopes/user/*.read", "user/*.read"),
        ("patient.Observation.read", "patient/Observation.read"),
        ("system.all.all", "system/*.*"),
        ("user.Observation.rs?code=a.b", "user/Observation.rs?code=a.b"),
        ("launch.patient", ""),
        ("patient.Observations.read", ""),
        ("patient-Observation.read", ""),
        ("Patient/Observation.rs", ""),
        ("patient%2FObservation.rs", ""),
        ("api://medulla/patient.all.read", ""),
        ("openid,patient/Observation.rs", ""),
        ("https://smarthealthit.org/fhir/scopes/x", ""),
    ] {
        assert!(is_bound(word), "{word}");
        assert_eq!(clinical(word).join(" "), wanted, "{word}");
    }
    assert!(!is_bound("User.Read User.Read.All user_impersonation https://api.example/user/read"));
}

#[test]
fn requested_scopes_stay_within_the_registered_ones() {
    for (requested, wanted) in [
        ("", "system/*.rs"),
        ("system/*.cruds", "system/*.rs"),
        ("system/Patient.read system/Patient.c", "system/Patient.read"),
        ("user/*.rs", ""),
    ] {
        let granted = restrict_grant(grant("system/*.rs"), requested).scopes.unwrap();
        assert_eq!(granted.join(" "), wanted, "{requested}");
    }
}
