//! Which stored claim a received claim or a response is about. The candidates share the billing
//! provider and the patient control number (CLM01), which providers reuse for every visit of an
//! account. Payer, service dates, services, frequency code and payer claim control number decide.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::systems;
use crate::unpaid::{list, text};

/// The result of comparing a received claim with the stored ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClaimMatch {
    /// It is another claim.
    New,
    /// It repeats, corrects, replaces or voids the candidate at this position.
    Same(usize),
    /// It replaces or voids a claim, and several candidates fit.
    Ambiguous,
}

/// The payer claim control numbers in a resource: CLP07 and REF*1K of a response, REF*F8 of a
/// replacement or void.
#[must_use]
pub fn payer_numbers(resource: &Value) -> Vec<&str> {
    let related = list(resource, "related").iter().map(|related| &related["reference"]);
    let all = list(resource, "identifier").iter().chain(related);
    all.filter(|one| one["system"] == systems::PAYER_CLAIM).map(|one| text(one, "/value")).collect()
}

/// The first and last day of service.
fn service_days(resource: &Value) -> Option<(&str, &str)> {
    let periods = ["/billablePeriod", "/request/identifier/period"];
    let period = periods.into_iter().find_map(|pointer| resource.pointer(pointer))?;
    let start = text(period, "/start").get(..10)?;
    Some((start, text(period, "/end").get(..10).unwrap_or(start)))
}

/// Whether the service dates overlap; `None` if one of the resources has none.
pub(crate) fn overlap(one: &Value, other: &Value) -> Option<bool> {
    let (one, other) = (service_days(one)?, service_days(other)?);
    Some(one.0 <= other.1 && other.0 <= one.1)
}

/// The CPT and HCPCS modifiers that make a procedure another service: the side, eyelid, finger, toe
/// or coronary artery, and the professional or technical component.
const DISTINGUISHING_MODIFIERS: [&str; 33] = [
    "LT", "RT", "E1", "E2", "E3", "E4", "FA", "F1", "F2", "F3", "F4", "F5", "F6", "F7", "F8", "F9",
    "TA", "T1", "T2", "T3", "T4", "T5", "T6", "T7", "T8", "T9", "LC", "LD", "LM", "RC", "RI", "26",
    "TC",
];

/// The distinguishing modifiers and the tooth of a service line.
fn qualifiers(item: &Value) -> BTreeSet<&str> {
    let modifiers = list(item, "modifier").iter().map(|one| text(one, "/coding/0/code"));
    let tooth = Some(text(item, "/bodySite/coding/0/code")).filter(|code| !code.is_empty());
    modifiers.filter(|code| DISTINGUISHING_MODIFIERS.contains(code)).chain(tooth).collect()
}

/// Whether two claims bill at least one service in common, or one of them lists none. A corrected
/// line may add a qualifier that was missing; one with another qualifier is another service.
fn share_service(one: &Value, other: &Value) -> bool {
    fn services(claim: &Value) -> BTreeMap<[&str; 2], BTreeSet<BTreeSet<&str>>> {
        let codes = ["/revenue/coding/0/code", "/productOrService/coding/0/code"];
        let mut services: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for item in list(claim, "item") {
            let service = codes.map(|pointer| text(item, pointer));
            services.entry(service).or_default().insert(qualifiers(item));
        }
        services
    }
    let (one, other) = (services(one), services(other));
    let is_shared = one.iter().any(|(service, ours)| {
        let mut theirs = other.get(service).into_iter().flatten();
        theirs.any(|two| ours.iter().any(|one| one.is_subset(two) || two.is_subset(one)))
    });
    one.is_empty() || other.is_empty() || is_shared
}

/// The sorted values that `pointers` select in each element of a list.
fn rows(resource: &Value, name: &str, pointers: &[&str]) -> Vec<Vec<String>> {
    let cell = |one: &Value, pointer: &str| match one.pointer(pointer) {
        // `1` and `1.00` are equal.
        Some(Value::Number(number)) => number.as_f64().unwrap_or_default().to_string(),
        Some(value) => value.to_string(),
        None => String::new(),
    };
    let row = |one: &Value| pointers.iter().map(|pointer| cell(one, pointer)).collect();
    let mut rows: Vec<Vec<String>> = list(resource, name).iter().map(row).collect();
    rows.sort();
    rows
}

fn has_same_rows(one: &Value, other: &Value, name: &str, pointers: &[&str]) -> bool {
    rows(one, name, pointers) == rows(other, name, pointers)
}

/// Whether the lines have the same procedure codes and modifiers.
fn has_same_codes(one: &Value, other: &Value) -> bool {
    let pointers = [
        "/productOrService/coding/0/code",
        "/modifier/0/coding/0/code",
        "/modifier/1/coding/0/code",
        "/modifier/2/coding/0/code",
        "/modifier/3/coding/0/code",
    ];
    has_same_rows(one, other, "item", &pointers)
}

/// Whether two claims bill the same services, drugs and teeth, by the same providers at one place.
fn has_same_services(one: &Value, other: &Value) -> bool {
    let line = ["/revenue", "/detail", "/bodySite", "/subSite", "/locationCodeableConcept"];
    has_same_codes(one, other)
        && has_same_rows(one, other, "item", &line)
        && has_same_rows(one, other, "careTeam", &["/role", "/provider/reference"])
        && text(one, "/facility/reference") == text(other, "/facility/reference")
}

/// Whether an original claim is a stored claim again. If it differs in anything that is billed, it
/// may be a second service on the same day.
fn is_repeat(sent: &Value, stored: &Value) -> bool {
    if sent["use"] == "preauthorization" {
        // The response to a request restates it in part.
        return share_service(sent, stored);
    }
    // An original that arrives after its replacement or void changes nothing.
    let is_superseded =
        !list(stored, "related").is_empty() && text(sent, "/created") < text(stored, "/created");
    let line = [
        "/productOrService/coding/0/code",
        "/servicedDate",
        "/servicedPeriod",
        "/quantity/value",
        "/net/value",
    ];
    let has_same_details = has_same_rows(sent, stored, "item", &line)
        && has_same_rows(sent, stored, "diagnosis", &["/diagnosisCodeableConcept/coding/0/code"])
        && has_same_rows(sent, stored, "procedure", &["/procedureCodeableConcept/coding/0/code"]);
    has_same_services(sent, stored) && (is_superseded || has_same_details)
}

fn has_same_payer(one: &Value, other: &Value) -> bool {
    text(one, "/insurer/reference") == text(other, "/insurer/reference")
}

/// The positions of the candidates that satisfy the most important of some criteria, then the next.
fn best<const N: usize>(ranks: impl Iterator<Item = (usize, [bool; N])>) -> Vec<usize> {
    let ranks: Vec<(usize, [bool; N])> = ranks.collect();
    let top = ranks.iter().map(|(_, rank)| *rank).max();
    ranks.into_iter().filter(|(_, rank)| Some(*rank) == top).map(|(at, _)| at).collect()
}

/// Compares a received claim with stored ones. `answered`: the ids of the claims whose responses
/// have the payer claim control number that the received claim refers to.
#[must_use]
pub fn same_claim(sent: &Value, stored: &[&Value], answered: &[String]) -> ClaimMatch {
    let comparable = stored.iter().copied().enumerate().filter(|(_, claim)| {
        has_same_payer(sent, claim) && claim["type"] == sent["type"] && claim["use"] == sent["use"]
    });
    let has_same_days = |claim: &Value| service_days(claim) == service_days(sent);
    if list(sent, "related").is_empty() {
        let mut same = comparable.filter(|(_, one)| has_same_days(one) && is_repeat(sent, one));
        return same.next().map_or(ClaimMatch::New, |(at, _)| ClaimMatch::Same(at));
    }
    let numbers = payer_numbers(sent);
    let is_named = |claim: &Value| {
        answered.iter().any(|id| claim["id"] == id.as_str())
            || payer_numbers(claim).iter().any(|number| numbers.contains(number))
    };
    if let Some(at) = stored.iter().position(|claim| is_named(claim)) {
        return ClaimMatch::Same(at);
    }
    if !answered.is_empty() {
        // The original has another patient control number.
        return ClaimMatch::New;
    }
    // A void repeats its claim; a replacement may correct the dates or the services, not both.
    let is_void = sent["status"] == "cancelled";
    let plausible = comparable.filter(|(_, claim)| {
        let (dates, services) = (overlap(sent, claim).unwrap_or(true), share_service(sent, claim));
        if is_void { dates && services } else { dates || services }
    });
    let ranks = plausible.map(|(at, claim)| {
        let overlaps = overlap(sent, claim).unwrap_or(false);
        let has_same_total = claim["total"] == sent["total"];
        let shares = overlaps && share_service(sent, claim);
        let is_equal = overlaps && has_same_services(sent, claim);
        (at, [overlaps, has_same_days(claim), shares, is_equal, overlaps && has_same_total])
    });
    match best(ranks).as_slice() {
        [] => ClaimMatch::New,
        [only] => ClaimMatch::Same(*only),
        [..] => ClaimMatch::Ambiguous,
    }
}

/// The position of the claim that a payment or status response is about: among equally good ones
/// the latest. `None` if there are no candidates.
#[must_use]
pub fn answered_claim(response: &Value, stored: &[&Value]) -> Option<usize> {
    let numbers = payer_numbers(response);
    let mut totals = list(response, "total").iter();
    let billed = totals.find(|total| text(total, "/category/coding/0/code") == "submitted");
    let amount = |money: &Value| money["value"].as_f64();
    let billed = billed.and_then(|total| amount(&total["amount"]));
    let payer = text(response, "/insurer/display");
    let ranks = stored.iter().enumerate().map(|(at, claim)| {
        let rank = [
            payer_numbers(claim).iter().any(|number| numbers.contains(number)),
            overlap(response, claim).unwrap_or(false),
            has_same_payer(response, claim) || text(claim, "/insurer/display") == payer,
            claim["patient"]["reference"] == response["patient"]["reference"],
            billed.is_some() && billed == amount(&claim["total"]),
            share_service(response, claim),
            has_same_codes(response, claim),
        ];
        (at, rank)
    });
    best(ranks).pop()
}
