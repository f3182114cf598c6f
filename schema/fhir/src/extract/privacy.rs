//! Security labels of a resource, and the rules of a `Consent` (FHIR R4).
//!
//! What a rule says beyond what can be enforced is never a reason to show more: a refusal then
//! holds more widely, and an agreement does not hold.

use schema_types::privacy::{AccessMarks, ConsentDecision, Provision};
use schema_types::time::Timestamp;
use serde_json::Value;

use super::paths::{covered, text};
use crate::reference::Reference;
use crate::resource::Resource;

/// Rules of one consent that are read (LIM-1); of more the whole record is refused.
pub const PROVISIONS_MAX: usize = 64;
/// Names in one list of a rule that are read (LIM-1).
pub const NAMES_MAX: usize = 64;
/// How deep exceptions may have exceptions (LIM-1).
const DEPTH_MAX: usize = 6;

/// The code system of how confidential something is.
pub const CONFIDENTIALITY: &str = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
const CONFIDENTIALITY_OID: &str = "urn:oid:2.16.840.1.113883.5.25";
/// HL7 v2 table 0272, the codes of TXA-18.
const DOCUMENT_CONFIDENTIALITY: &str = "http://terminology.hl7.org/CodeSystem/v2-0272";
/// The code system of why something is sensitive.
pub const SENSITIVITY: &str = "http://terminology.hl7.org/CodeSystem/v3-ActCode";
/// The purpose of use for research.
const RESEARCH: &str = "HRESCH";
/// What `Consent.provision.action` has for looking at data.
const LOOKS: [&str; 3] = ["access", "use", "disclose"];
/// Elements of a rule that narrow it by what is not known when somebody asks.
const NOT_ENFORCED: [&str; 3] = ["code", "data", "dataPeriod"];

/// What a resource says about access; `None` for a consent with more rules or names than are read.
pub(super) fn marks(resource: &Resource) -> Option<AccessMarks> {
    let value = resource.value();
    let labels = labels(value);
    let is_consent = resource.resource_type() == "Consent" && is_in_force(value);
    let consent = if is_consent { Some(consent(value)?) } else { None };
    let consent = match has_scope(value, &["research"]) {
        true => consent.and_then(research_refusal),
        false => consent.filter(|rule| *rule != Provision::default()),
    };
    Some(AccessMarks { labels, consent })
}

fn list(value: Option<&Value>) -> &[Value] {
    value.and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Labels that ask for more care than any clinical record does. A Bundle has those of its entries.
fn labels(value: &Value) -> Vec<String> {
    let entries = if text(value, "resourceType") == "Bundle" { value.get("entry") } else { None };
    let within = list(entries).iter().filter_map(|entry| entry.get("resource"));
    let codes = std::iter::once(value).chain(within).flat_map(own_labels);
    let mut labels: Vec<String> = codes.map(str::to_owned).collect();
    labels.sort_unstable();
    labels.dedup();
    labels
}

/// The labels in `meta.security` and in the elements that documents have for them.
fn own_labels(value: &Value) -> Vec<&str> {
    let mut labels: Vec<&str> =
        list(value.pointer("/meta/security")).iter().filter_map(label).collect();
    match text(value, "resourceType") {
        "DocumentReference" => {
            let concepts = list(value.get("securityLabel")).iter();
            let codings = concepts.flat_map(|concept| list(concept.get("coding")));
            labels.extend(codings.filter_map(document_label));
        }
        "Composition" => labels.extend(restriction(text(value, "confidentiality"))),
        _ => {}
    }
    labels
}

fn restriction(code: &str) -> Option<&str> {
    matches!(code, "R" | "V").then_some(code)
}

fn label(coding: &Value) -> Option<&str> {
    let code = text(coding, "code");
    match text(coding, "system") {
        CONFIDENTIALITY => restriction(code),
        SENSITIVITY => (!code.is_empty()).then_some(code),
        _ => None,
    }
}

/// Documents also come with the codes of TXA-18 (`RE` and `VR` in HL7 v2.3), with the OID that CDA
/// uses, or without a code system.
fn document_label(coding: &Value) -> Option<&str> {
    match (text(coding, "system"), text(coding, "code")) {
        (DOCUMENT_CONFIDENTIALITY, "RE") => Some("R"),
        (DOCUMENT_CONFIDENTIALITY, "VR") => Some("V"),
        (DOCUMENT_CONFIDENTIALITY | CONFIDENTIALITY_OID | "", code) => restriction(code),
        _ => label(coding),
    }
}

fn codes(codeables: &[Value]) -> impl Iterator<Item = &str> {
    let codings = codeables.iter().flat_map(|codeable| list(codeable.get("coding")));
    codings.map(|coding| text(coding, "code"))
}

fn has_scope(value: &Value, scopes: &[&str]) -> bool {
    let scope = value.get("scope").map(std::slice::from_ref).unwrap_or_default();
    codes(scope).any(|code| scopes.contains(&code))
}

/// Consents to treatment and advance directives are not about who may see the record.
fn is_in_force(value: &Value) -> bool {
    text(value, "status") == "active" && !has_scope(value, &["treatment", "adr"])
}

/// What a consent with the scope `research` refuses, for that purpose alone. An agreement to take
/// part in a study grants no access.
fn research_refusal(mut rule: Provision) -> Option<Provision> {
    if !rule.purposes.is_empty() && !rule.purposes.iter().any(|purpose| purpose == RESEARCH) {
        return None;
    }
    rule.purposes = vec![RESEARCH.to_owned()];
    if rule.stance != ConsentDecision::Deny {
        rule.stance = ConsentDecision::Unstated;
        rule.exceptions = rule.exceptions.into_iter().filter_map(research_refusal).collect();
    }
    (rule.stance == ConsentDecision::Deny || !rule.exceptions.is_empty()).then_some(rule)
}

fn consent(value: &Value) -> Option<Provision> {
    let mut left = PROVISIONS_MAX;
    let stated = value.get("provision").map_or(Some(Provision::default()), |provision| {
        rule(provision, (&mut left, DEPTH_MAX)).map(Option::unwrap_or_default)
    });
    let mut rule = stated?;
    if rule.stance == ConsentDecision::Unstated {
        let policy = value.get("policyRule").map(std::slice::from_ref).unwrap_or_default();
        rule.stance = match codes(policy).find(|code| code.starts_with("OPT")) {
            Some("OPTOUT" | "OPTOUTE") => ConsentDecision::Deny,
            Some("OPTIN" | "OPTINR") => ConsentDecision::Permit,
            _ => ConsentDecision::Unstated,
        };
    }
    Some(rule)
}

/// `None`: too large to read; `Some(None)`: a rule that never holds when somebody looks.
fn rule(value: &Value, (left, depth): (&mut usize, usize)) -> Option<Option<Provision>> {
    *left = left.checked_sub(1).filter(|_| depth > 0)?;
    let stance = match text(value, "type") {
        "deny" => ConsentDecision::Deny,
        "permit" => ConsentDecision::Permit,
        _ => ConsentDecision::Unstated,
    };
    let mut exceptions = Vec::new();
    for exception in list(value.get("provision")) {
        exceptions.extend(rule(exception, (&mut *left, depth - 1))?);
    }
    let mut actions = codes(list(value.get("action"))).peekable();
    let is_about_looks = actions.peek().is_none() || actions.any(|code| LOOKS.contains(&code));
    let is_narrower = NOT_ENFORCED.iter().any(|name| value.get(*name).is_some());
    let holds = is_about_looks && !(is_narrower && stance == ConsentDecision::Permit);
    let stance = if holds { stance } else { ConsentDecision::Unstated };
    if stance == ConsentDecision::Unstated && exceptions.is_empty() {
        return Some(None);
    }
    let coded = |name: &str| bounded(list(value.get(name)).iter().map(|code| text(code, "code")));
    let period = value.get("period").and_then(covered);
    Some(Some(Provision {
        stance,
        from: period.map_or(Timestamp::MIN, |period| period.begin),
        until: period.map_or(Timestamp::MAX, |period| period.end),
        actors: bounded(list(value.get("actor")).iter().filter_map(actor))?,
        purposes: coded("purpose")?,
        labels: coded("securityLabel")?,
        resource_types: coded("class")?,
        exceptions,
    }))
}

/// The name of whom a rule is about: an identifier before an id, as people have at their provider.
/// Somebody at another server is nobody here of the same id.
fn actor(value: &Value) -> Option<String> {
    let reference = value.get("reference")?;
    let identifier = reference.pointer("/identifier/value").and_then(Value::as_str);
    let stated = text(reference, "reference");
    let id = || match Reference::from_text(stated).kept_here().id() {
        Some(id) => Some(id.to_owned()),
        None => stated.rsplit('/').next().filter(|id| !id.is_empty()).map(str::to_owned),
    };
    let display = || reference.get("display")?.as_str().map(str::to_owned);
    identifier.map(str::to_owned).or_else(id).or_else(display)
}

fn bounded(names: impl Iterator<Item = impl Into<String>>) -> Option<Vec<String>> {
    let names: Vec<String> = names.take(NAMES_MAX + 1).map(Into::into).collect();
    (names.len() <= NAMES_MAX).then_some(names)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn marks_of(value: Value) -> Option<AccessMarks> {
        marks(&Resource::from_value(value).unwrap())
    }

    fn consent_of(provision: &Value) -> Option<AccessMarks> {
        marks_of(json!({
            "resourceType": "Consent", "status": "active",
            "scope": { "coding": [{ "code": "patient-privacy" }] },
            "patient": { "reference": "Patient/p1" }, "provision": provision,
        }))
    }

    #[test]
    fn a_refusal_with_an_exception_is_read_as_it_is_meant() {
        let found = consent_of(&json!({
            "type": "deny", "period": { "start": "2026-01-01" },
            "purpose": [{ "code": "TREAT" }, { "code": "HRESCH" }],
            "provision": [{ "type": "permit", "actor": [
                { "role": {}, "reference": { "reference": "Practitioner/ada" } },
                { "role": {}, "reference": { "identifier": { "value": "grace" } } },
            ] }],
        }));
        let rule = found.unwrap().consent.unwrap();
        assert_eq!((rule.stance, rule.purposes.len()), (ConsentDecision::Deny, 2));
        assert!(rule.from > Timestamp::MIN && rule.until == Timestamp::MAX);
        assert_eq!(rule.exceptions[0].actors, ["ada", "grace"]);
    }

    #[test]
    fn a_research_consent_can_only_refuse_research() {
        let of = |kind: &str| {
            let marks = marks_of(json!({
                "resourceType": "Consent", "status": "active", "provision": { "type": kind },
                "scope": { "coding": [{ "code": "research" }] },
            }));
            marks.unwrap().consent.map(|rule| (rule.stance, rule.purposes))
        };
        assert_eq!(of("deny"), Some((ConsentDecision::Deny, vec![RESEARCH.to_owned()])));
        assert_eq!(of("permit"), None);
    }

    #[test]
    fn what_cannot_be_enforced_never_shows_more() {
        let narrow = |kind: &str| {
            let rule = json!({ "type": kind, "dataPeriod": { "start": "2026-01-01" } });
            consent_of(&rule).unwrap().consent
        };
        assert_eq!(narrow("deny").map(|rule| rule.stance), Some(ConsentDecision::Deny));
        assert_eq!(narrow("permit"), None);
        let collect = json!({ "type": "deny", "action": [{ "coding": [{ "code": "collect" }] }] });
        assert_eq!(consent_of(&collect).unwrap().consent, None, "looks are not what it is about");
        let many: Vec<Value> = (0..PROVISIONS_MAX).map(|_| json!({ "type": "permit" })).collect();
        assert_eq!(consent_of(&json!({ "type": "deny", "provision": many })), None);
    }

    #[test]
    fn only_labels_that_ask_for_care_are_kept() {
        let coding = |system: &str, code: &str| json!({ "system": system, "code": code });
        let security = [
            coding(SENSITIVITY, "PSY"),
            coding(CONFIDENTIALITY, "N"),
            coding(CONFIDENTIALITY, "R"),
            coding("urn:own", "X"),
            coding(SENSITIVITY, "ETH"),
            coding(SENSITIVITY, "ETH"),
        ];
        let found =
            marks_of(json!({ "resourceType": "Condition", "meta": { "security": security } }));
        assert_eq!(found.unwrap().labels, ["ETH", "PSY", "R"]);
    }

    #[test]
    fn documents_are_labelled_by_their_own_elements() {
        let labels = |value: Value| marks_of(value).unwrap().labels.join(" ");
        let cells = [
            (CONFIDENTIALITY, "V", "V"),
            (CONFIDENTIALITY, "N", ""),
            (CONFIDENTIALITY_OID, "R", "R"),
            (DOCUMENT_CONFIDENTIALITY, "R", "R"),
            (DOCUMENT_CONFIDENTIALITY, "VR", "V"),
            (DOCUMENT_CONFIDENTIALITY, "U", ""),
            (SENSITIVITY, "PSY", "PSY"),
            ("urn:own", "R", ""),
        ];
        for (system, code, wanted) in cells {
            let label = json!([{ "coding": [{ "system": system, "code": code }] }]);
            let document = json!({ "resourceType": "DocumentReference", "securityLabel": label });
            assert_eq!(labels(document), wanted, "{system} {code}");
        }
        for (code, wanted) in [("R", "R"), ("V", "V"), ("N", ""), ("M", "")] {
            let resource = json!({ "resourceType": "Composition", "confidentiality": code });
            let bundle = json!({ "resourceType": "Bundle", "entry": [{ "resource": resource }] });
            assert_eq!([labels(resource), labels(bundle)], [wanted; 2], "{code}");
        }
    }
}
