//! Tests the default policies for every combination of role, resource (a functional area or an
//! entity), action, purpose and facility.

use actors_core::Facts;
use schema_types::ids::{EntityId, PrincipalId, TenantId};
use schema_types::privacy::ConsentDecision;

use super::*;

const ROLES: [&str; 7] =
    ["clinician", "system", "operator", "auditor", "administrator", "privacy-officer", "guest"];
const PURPOSES: [&str; 6] = ["TREAT", "ETREAT", "HSYSADMIN", "HRESCH", "PATRQT", ""];

/// Returns the expected decision, implemented independently of the policies.
fn expected(role: &str, resource: &str, action: AuditAction, purpose: &str, place: Place) -> bool {
    let treats = ["TREAT", "ETREAT"].contains(&purpose);
    let reads = action == AuditAction::Read;
    let is_entity = ["patient", "device", "H1"].contains(&resource);
    // Patients may request a copy of their data.
    let copies = reads && purpose == "PATRQT";
    match role {
        "clinician" if is_entity => (treats || copies) && place != Place::Elsewhere,
        "privacy-officer" => copies && resource == "patient",
        // A clinician who is bound to a facility cannot query across all patients.
        "clinician" if resource == "query" => treats && reads && place == Place::Unbound,
        "clinician" => treats && reads && ["alerts", "patients", "facilities"].contains(&resource),
        "system" => is_entity && !reads,
        "operator" => {
            purpose == "HSYSADMIN"
                && ["cluster", "metrics", "quarantine", "messages", "sources"].contains(&resource)
        }
        "auditor" => (reads || action == AuditAction::Execute) && resource == "audit",
        "administrator" => ["accounts", "sessions", "policies", "tenants"].contains(&resource),
        _ => false,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Unbound,
    Here,
    Elsewhere,
    Emergency,
}

fn entity(resource: &str) -> EntityId {
    let kind = match resource {
        "patient" => EntityKind::Patient,
        "device" => EntityKind::Device,
        _ => EntityKind::Facility,
    };
    EntityId::new(TenantId::new("t"), kind, resource)
}

#[test]
fn access_matrix_matches_expectations_and_the_rest_is_denied() {
    let policies = Policies::new(DEFAULT_POLICIES).unwrap();
    let desks = DESKS.iter().map(|(desk, _)| *desk).chain(["patient", "device", "H1"]);
    let mut cells = 0;
    for resource in desks {
        let entity = entity(resource);
        for role in ROLES {
            for action in AuditAction::ALL.iter().copied() {
                for purpose in PURPOSES {
                    for place in [Place::Unbound, Place::Here, Place::Elsewhere, Place::Emergency] {
                        let facilities = match place {
                            Place::Unbound => Vec::new(),
                            Place::Here => vec!["H1".to_owned()],
                            Place::Elsewhere | Place::Emergency => vec!["H2".to_owned()],
                        };
                        let is_emergency = place == Place::Emergency;
                        let grant = Grant {
                            roles: vec![role.to_owned()],
                            facilities,
                            is_emergency,
                            ..Grant::default()
                        };
                        let facts = Facts { facilities: vec!["H1".to_owned()], ..Facts::default() };
                        let ask = AuthorizationRequest {
                            principal: &PrincipalId::new("p"),
                            grant: &grant,
                            purpose,
                            action,
                            operation: "any",
                            entity: &entity,
                            facts: &facts,
                            consent: ConsentDecision::Unstated,
                        };
                        let wanted = expected(role, resource, action, purpose, place);
                        let cell = (resource, role, action, purpose, place);
                        assert_eq!(policies.allows(&ask), wanted, "{cell:?}");
                        cells += 1;
                    }
                }
            }
        }
    }
    assert!(cells > 5_000, "{cells}");
}

#[test]
fn only_privacy_officers_erase_and_not_for_treatment() {
    let policies = Policies::new(DEFAULT_POLICIES).unwrap();
    let grant = |role: &str| Grant { roles: vec![role.to_owned()], ..Grant::default() };
    for role in ROLES {
        for purpose in PURPOSES {
            for resource in ["patient", "device", "H1", "patients"] {
                let ask = AuthorizationRequest {
                    principal: &PrincipalId::new("p"),
                    grant: &grant(role),
                    purpose,
                    action: AuditAction::Delete,
                    operation: ERASE,
                    entity: &entity(resource),
                    facts: &Facts::default(),
                    consent: ConsentDecision::Unstated,
                };
                let is_theirs =
                    (role, purpose, resource) == ("privacy-officer", "PATRQT", "patient");
                assert_eq!(policies.allows(&ask), is_theirs, "{role} {purpose} {resource}");
            }
        }
    }
}

#[test]
fn unparsable_policy_reports_the_position() {
    assert!(Policies::new("permit (principal, action, resource").is_err());
    assert!(Policies::new("").is_ok(), "nothing is allowed then");
}

#[test]
fn replacing_policies_clears_cached_decisions() {
    let policies = Policies::new("permit (principal, action, resource);").unwrap();
    let allows = || {
        policies.allows(&AuthorizationRequest {
            principal: &PrincipalId::new("p"),
            grant: &Grant::default(),
            purpose: "TREAT",
            action: AuditAction::Read,
            operation: "show",
            entity: &entity("patient"),
            facts: &Facts::default(),
            consent: ConsentDecision::Unstated,
        })
    };
    assert!(allows());
    assert!(policies.replace("permit (").is_err() && allows(), "invalid policies change nothing");
    policies.replace("").unwrap();
    assert!(!allows() && policies.count() == 0);
}

#[test]
fn labelled_data_is_visible_by_role_consent_or_emergency() {
    let policies = Policies::new(DEFAULT_POLICIES).unwrap();
    let allows = |roles: &[&str], is_emergency: bool, consent: ConsentDecision| {
        let roles = roles.iter().map(|&role| role.to_owned()).collect();
        policies.allows(&AuthorizationRequest {
            principal: &PrincipalId::new("p"),
            grant: &Grant { roles, is_emergency, ..Grant::default() },
            purpose: "TREAT",
            action: AuditAction::Read,
            operation: "labelled",
            entity: &entity("patient"),
            facts: &Facts { labels: vec!["ETH".to_owned()], ..Facts::default() },
            consent,
        })
    };
    assert!(!allows(&["clinician"], false, ConsentDecision::Unstated));
    assert!(allows(&["clinician", "labelled-records"], false, ConsentDecision::Unstated));
    assert!(
        !allows(&["labelled-records"], false, ConsentDecision::Unstated),
        "it widens no other right"
    );
    assert!(allows(&["clinician"], true, ConsentDecision::Unstated));
    assert!(allows(&["clinician"], false, ConsentDecision::Permit));
}

#[test]
fn consent_is_recorded_only_by_users_who_gain_no_access_from_it() {
    let policies = Policies::new(DEFAULT_POLICIES).unwrap();
    let may_record = |roles: &[&str], label: &str, consent: ConsentDecision| {
        let roles = roles.iter().map(|&role| role.to_owned()).collect();
        let labels = label.split_whitespace().map(str::to_owned).collect();
        policies.allows(&AuthorizationRequest {
            principal: &PrincipalId::new("p"),
            grant: &Grant { roles, is_emergency: true, ..Grant::default() },
            purpose: "TREAT",
            action: AuditAction::Update,
            operation: RECORD_CONSENT,
            entity: &entity("patient"),
            facts: &Facts { labels, ..Facts::default() },
            consent,
        })
    };
    use ConsentDecision::{Deny, Unstated};
    // The roles, and whether they may record consent for: an ordinary record, a record whose
    // consent denies access, and a record with security labels.
    let cells = [
        (&["clinician"][..], [true, false, false]),
        (&["clinician", "labelled-records"], [true, false, true]),
        (&["privacy-officer"], [true; 3]),
        (&["system"], [true; 3]),
        (&["operator", "auditor", "administrator"], [false; 3]),
    ];
    for (roles, wanted) in cells {
        let found = [("", Unstated), ("", Deny), ("ETH", Unstated)]
            .map(|(label, consent)| may_record(roles, label, consent));
        assert_eq!(found, wanted, "{roles:?}");
    }
}

#[test]
fn researchers_billing_and_patients_read_what_their_purpose_needs() {
    let policies = Policies::new(DEFAULT_POLICIES).unwrap();
    let allows = |(role, purpose): (&str, &str), action, (resource, operation), facts: &Facts| {
        let (roles, patient) = (vec![role.to_owned()], "mine".to_owned());
        policies.allows(&AuthorizationRequest {
            principal: &PrincipalId::new("p"),
            grant: &Grant { roles, patient, ..Grant::default() },
            purpose,
            action,
            operation,
            entity: &entity(resource),
            facts,
            consent: ConsentDecision::Unstated,
        })
    };
    let none = Facts::default();
    let merged = Facts { merged: vec!["mine".to_owned()], ..Facts::default() };
    let labelled = Facts { labels: vec!["V".to_owned()], ..merged.clone() };
    let content = Facts { facilities: vec!["directory".to_owned()], ..Facts::default() };
    let users = [("researcher", "HRESCH"), ("billing", "HPAYMT"), ("patient", "PATRQT")];
    let cells = [
        (("patient", "show"), &none, [false, true, false]),
        (("patient", "sql"), &none, [true, true, false]),
        (("patient", "show"), &merged, [false, true, true]),
        (("patient", "labelled"), &labelled, [false, false, true]),
        (("research", "research"), &none, [true, false, false]),
        (("query", "query"), &none, [false; 3]),
        (("audit", "audit"), &none, [false; 3]),
        (("device", "show"), &none, [false; 3]),
        (("H1", "beds"), &none, [false; 3]),
        (("directory.Group", "fhir-search Group"), &none, [false, true, true]),
        (("directory.Group", "fhir-search Group"), &content, [false; 3]),
        (("directory.Practitioner.7", "fhir-read Practitioner"), &content, [false, true, true]),
    ];
    for (what, facts, wanted) in cells {
        let found = users.map(|user| allows(user, AuditAction::Read, what, facts));
        assert_eq!(found, wanted, "{what:?} {facts:?}");
        for user in users {
            assert!(!allows(user, AuditAction::Update, what, facts), "{user:?} {what:?}");
            assert!(!allows((user.0, "TREAT"), AuditAction::Read, what, facts), "{user:?}");
        }
    }
}
