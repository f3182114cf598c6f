//! Extracts the security labels of a resource and the provisions of a `Consent`
//! (<https://hl7.org/fhir/R4/consent.html>).
//!
//! Conditions that cannot be enforced never widen access: a deny provision applies as if it had no
//! such condition, and a permit provision with one does not apply.

use schema_types::privacy::{AccessMarks, ConsentDecision, Provision, is_handling_code};
use schema_types::time::Timestamp;
use serde_json::Value;

use super::paths::{text, to_interval};
use crate::reference::Reference;

/// The maximum number of provisions in one consent (LIM-1). Beyond it, the entire record is denied.
pub const PROVISIONS_MAX: usize = 64;
/// The maximum number of actors, purposes, security labels or resource types in one provision
/// (LIM-1).
pub const NAMES_MAX: usize = 64;
/// The maximum nesting depth of provisions (LIM-1).
const DEPTH_MAX: usize = 6;

/// The confidentiality code system.
pub const CONFIDENTIALITY: &str = "http://terminology.hl7.org/CodeSystem/v3-Confidentiality";
const CONFIDENTIALITY_OID: &str = "urn:oid:2.16.840.1.113883.5.25";
/// HL7 v2 table 0272, the codes of TXA-18.
const DOCUMENT_CONFIDENTIALITY: &str = "http://terminology.hl7.org/CodeSystem/v2-0272";
/// The code system of sensitivity labels.
pub const SENSITIVITY: &str = "http://terminology.hl7.org/CodeSystem/v3-ActCode";
/// The purpose of use for research.
const RESEARCH: &str = "HRESCH";
/// The `Consent.provision.action` codes that cover read access.
const READ_ACTIONS: [&str; 3] = ["access", "use", "disclose"];
/// The elements that narrow a provision by criteria that are not available when access is decided.
const NOT_ENFORCED: [&str; 3] = ["code", "data", "dataPeriod"];
/// The other elements that narrow a provision, except `period`.
const ENFORCED: [&str; 5] = ["action", "actor", "class", "purpose", "securityLabel"];

/// The roles of a consent actor that is the custodian of the data, in lower case.
const CUSTODIANS: [&str; 3] = ["cst", "custodian", "datacustodian"];
/// The roles, in lower case, of actors other than custodians that do not receive the data.
const SOURCES: [&str; 16] = [
    "aut",
    "authen",
    "author",
    "consenter",
    "conswit",
    "datacollector",
    "datasubject",
    "ent",
    "grantor",
    "inf",
    "informant",
    "la",
    "pat",
    "rct",
    "sbj",
    "wit",
];

/// Extracts the security labels and consent rules of a resource. Returns `None` for a consent that
/// exceeds `PROVISIONS_MAX`, `NAMES_MAX` or `DEPTH_MAX`.
#[must_use]
pub fn access_marks(value: &Value) -> Option<AccessMarks> {
    let labels = security_labels(value);
    let is_consent = text(value, "resourceType") == "Consent" && is_in_force(value);
    let consent = if is_consent { Some(consent(value)?) } else { None };
    let consent = match has_scope(value, &["research"]) {
        true => consent.and_then(research_denial),
        false => consent.filter(|rule| *rule != Provision::default()),
    };
    Some(AccessMarks { labels, consent })
}

fn list(value: Option<&Value>) -> &[Value] {
    value.and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// The labels that restrict a resource, including those of the resources inside it.
#[must_use]
pub fn security_labels(value: &Value) -> Vec<String> {
    let mut labels = Vec::new();
    collect_labels(value, &mut labels);
    labels.sort_unstable();
    labels.dedup();
    labels
}

/// Collects the labels of a resource and of the resources inside it. The recursion is bounded by
/// the JSON nesting limit.
fn collect_labels(value: &Value, labels: &mut Vec<String>) {
    let security = value.get("meta").and_then(|meta| meta.get("security"));
    labels.extend(list(security).iter().filter_map(label));
    match text(value, "resourceType") {
        "DocumentReference" => {
            labels.extend(list(value.get("securityLabel")).iter().flat_map(document_labels));
        }
        "Composition" => labels.extend(confidentiality(text(value, "confidentiality"))),
        "Bundle" => {
            let entries = list(value.get("entry")).iter().filter_map(|one| one.get("resource"));
            entries.for_each(|resource| collect_labels(resource, labels));
        }
        _ => {}
    }
    list(value.get("contained")).iter().for_each(|resource| collect_labels(resource, labels));
}

/// Returns the label for a confidentiality code or its name, ignoring case. `RE`, `UC` and `VR` are
/// the HL7 v2.3 codes. An unknown code is restrictive and becomes its own label.
fn confidentiality(code: &str) -> Option<String> {
    let code = code.trim().to_ascii_uppercase();
    match code.split_whitespace().next()? {
        "U" | "UC" | "L" | "M" | "N" | "LOW" | "MODERATE" | "NORMAL" | "USUAL" | "UNRESTRICTED"
        | "NONE" | "NOT" => None,
        "R" | "RE" | "RESTRICTED" => Some("R".to_owned()),
        "V" | "VR" | "VERY" => Some("V".to_owned()),
        _ => (!is_handling_code(&code)).then_some(code),
    }
}

/// Like [`confidentiality`], but for a code that may not be a confidentiality code at all. Unknown
/// codes are therefore ignored, and only `R` and `V` restrict.
fn stated_restriction(code: &str) -> Option<String> {
    confidentiality(code).filter(|label| matches!(label.as_str(), "R" | "V"))
}

fn label(coding: &Value) -> Option<String> {
    let code = text(coding, "code").trim();
    match text(coding, "system") {
        CONFIDENTIALITY | CONFIDENTIALITY_OID | DOCUMENT_CONFIDENTIALITY => confidentiality(code),
        SENSITIVITY => (!code.is_empty() && !is_handling_code(code)).then(|| code.to_owned()),
        "" => stated_restriction(code),
        _ => None,
    }
}

/// Returns the labels of one `securityLabel`. If it has no code, its text is restrictive unless it
/// names an unrestricted level.
fn document_labels(concept: &Value) -> Vec<String> {
    let codings = list(concept.get("coding"));
    let is_coded = codings.iter().any(|coding| !text(coding, "code").is_empty());
    let displays = codings.iter().map(|coding| text(coding, "display"));
    let of_words = |words: &str| {
        let is_unknown = !is_coded && confidentiality(words).is_some();
        stated_restriction(words).or_else(|| is_unknown.then(|| "R".to_owned()))
    };
    let of_coding = |coding: &Value| match text(coding, "system") {
        "" => confidentiality(text(coding, "code")),
        _ => label(coding),
    };
    let words = displays.chain([text(concept, "text")]).filter_map(of_words);
    codings.iter().filter_map(of_coding).chain(words).collect()
}

fn codes(codeables: &[Value]) -> impl Iterator<Item = &str> {
    let codings = codeables.iter().flat_map(|codeable| list(codeable.get("coding")));
    codings.map(|coding| text(coding, "code"))
}

fn has_scope(value: &Value, scopes: &[&str]) -> bool {
    let scope = value.get("scope").map(std::slice::from_ref).unwrap_or_default();
    codes(scope).any(|code| scopes.contains(&code))
}

/// Returns whether a consent is active and governs access. Treatment consents and advance
/// directives do not.
fn is_in_force(value: &Value) -> bool {
    text(value, "status") == "active" && !has_scope(value, &["treatment", "adr"])
}

/// Returns the denials of a consent with the scope `research`, limited to that purpose. Consent to
/// take part in a study grants no access.
fn research_denial(mut rule: Provision) -> Option<Provision> {
    if !rule.purposes.is_empty() && !rule.purposes.iter().any(|purpose| purpose == RESEARCH) {
        return None;
    }
    rule.purposes = vec![RESEARCH.to_owned()];
    if rule.stance != ConsentDecision::Deny {
        rule.stance = ConsentDecision::Unstated;
        rule.exceptions = rule.exceptions.into_iter().filter_map(research_denial).collect();
    }
    (rule.stance == ConsentDecision::Deny || !rule.exceptions.is_empty()).then_some(rule)
}

fn has_any(value: &Value, elements: &[&str]) -> bool {
    elements.iter().any(|name| value.get(*name).is_some())
}

fn has_criteria(provision: &Value) -> bool {
    has_any(provision, &ENFORCED) || has_any(provision, &NOT_ENFORCED)
}

fn consent(value: &Value) -> Option<Provision> {
    let policy = value.get("policyRule").map(std::slice::from_ref).unwrap_or_default();
    let base = match codes(policy).find(|code| code.starts_with("OPT")) {
        Some("OPTOUT" | "OPTOUTE") => ConsentDecision::Deny,
        Some("OPTIN" | "OPTINR") => ConsentDecision::Permit,
        _ => ConsentDecision::Unstated,
    };
    let (root, mut left) = (&value["provision"], PROVISIONS_MAX);
    let mut rule = rule(root, base, &mut left, DEPTH_MAX)?.unwrap_or_default();
    let is_unconditional = !has_criteria(root) && !has_any(root, &["period"]);
    let takes_base = is_unconditional || base == ConsentDecision::Deny;
    if rule.stance == ConsentDecision::Unstated && takes_base {
        rule.stance = base;
    }
    Some(rule)
}

/// Parses a provision that is an exception to the decision `parent`. Returns `None` if it exceeds a
/// limit, and `Some(None)` if it never applies to read access.
fn rule(
    value: &Value,
    parent: ConsentDecision,
    left: &mut usize,
    depth: usize,
) -> Option<Option<Provision>> {
    *left = left.checked_sub(1).filter(|_| depth > 0)?;
    let is_exception = depth < DEPTH_MAX || has_criteria(value);
    let stance = match text(value, "type") {
        "deny" => ConsentDecision::Deny,
        "permit" => ConsentDecision::Permit,
        _ if is_exception && parent == ConsentDecision::Permit => ConsentDecision::Deny,
        _ => ConsentDecision::Unstated,
    };
    let in_force = if stance == ConsentDecision::Unstated { parent } else { stance };
    let mut exceptions = Vec::new();
    for exception in list(value.get("provision")) {
        exceptions.extend(rule(exception, in_force, &mut *left, depth - 1)?);
    }
    let mut actions = codes(list(value.get("action"))).peekable();
    let is_about_looks =
        actions.peek().is_none() || actions.any(|code| READ_ACTIONS.contains(&code));
    let stated = list(value.get("actor"));
    let actors = recipients(stated)?;
    let is_narrower = has_any(value, &NOT_ENFORCED)
        || stated.iter().any(|actor| has_role(actor, &SOURCES))
        || (actors.is_empty() && !stated.is_empty());
    let holds = is_about_looks && !(is_narrower && stance == ConsentDecision::Permit);
    let stance = if holds { stance } else { ConsentDecision::Unstated };
    if stance == ConsentDecision::Unstated && exceptions.is_empty() {
        return Some(None);
    }
    let coded = |name: &str| bounded(list(value.get(name)).iter().map(|code| text(code, "code")));
    let period = value.get("period").and_then(to_interval);
    let mut parsed = Provision {
        stance,
        from: period.map_or(Timestamp::MIN, |period| period.begin),
        until: period.map_or(Timestamp::MAX, |period| period.end),
        actors,
        purposes: coded("purpose")?,
        labels: coded("securityLabel")?,
        resource_types: coded("class")?,
        exceptions,
    };
    if stance != ConsentDecision::Permit || !parsed.exceptions.is_empty() {
        broaden(&mut parsed, value);
    }
    Some(Some(parsed))
}

/// Removes the conditions that cannot be evaluated, so that the denials in a provision apply. Its
/// permits were limited by those conditions, so they no longer apply.
fn broaden(rule: &mut Provision, value: &Value) {
    let has_unknown_actor = list(value.get("actor")).iter().any(|actor| {
        is_recipient(actor) && names(&actor["reference"]).iter().all(|name| name.starts_with('#'))
    });
    // The handling codes include every specific purpose of use.
    let has_unknown_purpose = rule.purposes.iter().any(|code| !is_handling_code(code));
    let has_unknown_label = list(value.get("securityLabel"))
        .iter()
        .any(|coding| label(coding).as_deref() != Some(text(coding, "code")));
    let mut is_broader = has_any(value, &NOT_ENFORCED);
    for (is_unknown, condition) in [
        (has_unknown_actor, &mut rule.actors),
        (has_unknown_purpose, &mut rule.purposes),
        (has_unknown_label, &mut rule.labels),
    ] {
        if is_unknown {
            condition.clear();
            is_broader = true;
        }
    }
    if is_broader {
        ignore_permits(rule);
    }
}

/// Disables all permits in a provision. The recursion is bounded by `DEPTH_MAX`.
fn ignore_permits(rule: &mut Provision) {
    if rule.stance == ConsentDecision::Permit {
        rule.stance = ConsentDecision::Unstated;
    }
    rule.exceptions.iter_mut().for_each(ignore_permits);
}

fn is_recipient(actor: &Value) -> bool {
    !has_role(actor, &CUSTODIANS) && !has_role(actor, &SOURCES)
}

fn has_role(actor: &Value, roles: &[&str]) -> bool {
    let role = actor.get("role").map(std::slice::from_ref).unwrap_or_default();
    let mut names = codes(role).chain(role.iter().map(|role| text(role, "text")));
    names.any(|name| roles.iter().any(|role| name.eq_ignore_ascii_case(role)))
}

/// Returns the identifiers of the actors to whom a provision permits or denies access, or `None` if
/// there are too many.
fn recipients(actors: &[Value]) -> Option<Vec<String>> {
    let receives = |actor: &&Value| is_recipient(actor);
    let references = actors.iter().filter(receives).filter_map(|actor| actor.get("reference"));
    (actors.len() <= NAMES_MAX).then(|| references.flat_map(names).collect())
}

/// The identifier and the id of a reference, or its display if it has neither.
fn names(reference: &Value) -> Vec<String> {
    let identifier = reference.pointer("/identifier/value").and_then(Value::as_str);
    let stated = text(reference, "reference");
    let id = match Reference::from_text(stated).into_local_reference().id() {
        Some(id) => Some(id.to_owned()),
        None => {
            let unversioned = stated.split("/_history/").next().unwrap_or(stated);
            unversioned.rsplit('/').next().filter(|id| !id.is_empty()).map(str::to_owned)
        }
    };
    let mut names: Vec<String> = identifier.map(str::to_owned).into_iter().chain(id).collect();
    if names.is_empty() {
        names.extend(reference.get("display").and_then(Value::as_str).map(str::to_owned));
    }
    names
}

fn bounded(names: impl Iterator<Item = impl Into<String>>) -> Option<Vec<String>> {
    let names: Vec<String> = names.take(NAMES_MAX + 1).map(Into::into).collect();
    (names.len() <= NAMES_MAX).then_some(names)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn consent_of(provision: &Value) -> Option<AccessMarks> {
        access_marks(&json!({
            "resourceType": "Consent", "status": "active",
            "scope": { "coding": [{ "code": "patient-privacy" }] },
            "patient": { "reference": "Patient/p1" }, "provision": provision,
        }))
    }

    #[test]
    fn a_denial_with_an_exception_is_parsed_correctly() {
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
    fn a_research_consent_can_only_deny_research() {
        let of = |kind: &str| {
            let marks = access_marks(&json!({
                "resourceType": "Consent", "status": "active", "provision": { "type": kind },
                "scope": { "coding": [{ "code": "research" }] },
            }));
            marks.unwrap().consent.map(|rule| (rule.stance, rule.purposes))
        };
        assert_eq!(of("deny"), Some((ConsentDecision::Deny, vec![RESEARCH.to_owned()])));
        assert_eq!(of("permit"), None);
    }

    #[test]
    fn unenforceable_conditions_never_widen_access() {
        let narrow = |kind: &str| {
            let rule = json!({ "type": kind, "dataPeriod": { "start": "2026-01-01" } });
            consent_of(&rule).unwrap().consent
        };
        assert_eq!(narrow("deny").map(|rule| rule.stance), Some(ConsentDecision::Deny));
        assert_eq!(narrow("permit"), None);
        let collect = json!({ "type": "deny", "action": [{ "coding": [{ "code": "collect" }] }] });
        assert_eq!(
            consent_of(&collect).unwrap().consent,
            None,
            "the consent does not cover read access"
        );
        let many: Vec<Value> = (0..PROVISIONS_MAX).map(|_| json!({ "type": "permit" })).collect();
        assert_eq!(consent_of(&json!({ "type": "deny", "provision": many })), None);
    }

    #[test]
    fn only_restrictive_labels_are_kept() {
        let coding = |system: &str, code: &str| json!({ "system": system, "code": code });
        let security = [
            coding(SENSITIVITY, "PSY"),
            coding(CONFIDENTIALITY, "N"),
            coding(CONFIDENTIALITY, "R"),
            coding("urn:own", "X"),
            coding(SENSITIVITY, "NOREUSE"),
            coding(SENSITIVITY, "SUBSETTED"),
            coding(SENSITIVITY, "TREAT"),
            coding(SENSITIVITY, "ETH"),
            coding(SENSITIVITY, "ETH"),
        ];
        let found =
            access_marks(&json!({ "resourceType": "Condition", "meta": { "security": security } }));
        assert_eq!(found.unwrap().labels, ["ETH", "PSY", "R"]);
    }

    #[test]
    fn a_contained_document_and_the_text_of_its_label_restrict() {
        let cells =
            [("Restricted", "R"), ("very restricted", "V"), ("Sealed", "R"), ("Normal", "")];
        for (words, requested) in cells {
            let label = json!([{ "text": words }]);
            let document = json!({ "resourceType": "DocumentReference", "securityLabel": label });
            let container = json!({ "resourceType": "Observation", "contained": [document] });
            assert_eq!(security_labels(&container).join(" "), requested, "{words}");
        }
    }

    #[test]
    fn a_custodian_is_not_a_recipient() {
        let actor = |role: &str, reference: &str| {
            let role = json!({ "coding": [{ "code": role }] });
            json!({ "role": role, "reference": { "reference": reference } })
        };
        let (custodian, ada) = (actor("CST", "Organization/h"), actor("PRCP", "Practitioner/ada"));
        let actors = |kind: &str, actors: &[&Value]| {
            let marks = consent_of(&json!({ "type": kind, "actor": actors }));
            marks.unwrap().consent.map(|rule| rule.actors.join(" "))
        };
        assert_eq!(actors("deny", &[&custodian]).as_deref(), Some(""), "everybody");
        assert_eq!(actors("permit", &[&custodian]), None);
        assert_eq!(actors("permit", &[&custodian, &ada]).as_deref(), Some("ada"));
        assert_eq!(actors("permit", &[&actor("AUT", "Practitioner/eve"), &ada]), None);
    }

    #[test]
    fn documents_are_labelled_by_their_own_elements() {
        let labels = |value: Value| access_marks(&value).unwrap().labels.join(" ");
        let cells = [
            (CONFIDENTIALITY, "V", "V"),
            (CONFIDENTIALITY, "N", ""),
            (CONFIDENTIALITY_OID, "R", "R"),
            (DOCUMENT_CONFIDENTIALITY, "R", "R"),
            (DOCUMENT_CONFIDENTIALITY, "VR", "V"),
            (DOCUMENT_CONFIDENTIALITY, "U", ""),
            (DOCUMENT_CONFIDENTIALITY, "r", "R"),
            (DOCUMENT_CONFIDENTIALITY, "OURS", "OURS"),
            (SENSITIVITY, "PSY", "PSY"),
            ("urn:own", "R", ""),
        ];
        for (system, code, requested) in cells {
            let label = json!([{ "coding": [{ "system": system, "code": code }] }]);
            let document = json!({ "resourceType": "DocumentReference", "securityLabel": label });
            assert_eq!(labels(document), requested, "{system} {code}");
        }
        for (code, requested) in [("R", "R"), ("V", "V"), ("N", ""), ("M", "")] {
            let resource = json!({ "resourceType": "Composition", "confidentiality": code });
            let bundle = json!({ "resourceType": "Bundle", "entry": [{ "resource": resource }] });
            assert_eq!([labels(resource), labels(bundle)], [requested; 2], "{code}");
        }
    }
}
