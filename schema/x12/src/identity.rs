//! Matches a received claim or response to a stored claim. The candidates share the billing
//! provider and the patient control number (CLM01), which providers reuse for every visit of an
//! account. They are distinguished by payer, service dates, services, frequency code and payer
//! claim control number.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::systems;
use crate::unpaid::{list, overlap, service_days, text};

/// The result of comparing a received claim with the stored ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClaimMatch {
    /// The claim matches no stored claim.
    New,
    /// The claim duplicates, corrects, replaces or voids the candidate at this index.
    Same(usize),
    /// The claim is a replacement or void that matches several candidates.
    Ambiguous,
}

/// Returns the payer claim control numbers in a resource: CLP07 and REF*1K of a response, or REF*F8
/// of a replacement or void.
#[must_use]
pub fn payer_numbers(resource: &Value) -> Vec<&str> {
    let related = list(resource, "related").iter().map(|related| &related["reference"]);
    let all = list(resource, "identifier").iter().chain(related);
    all.filter(|one| one["system"] == systems::PAYER_CLAIM).map(|one| text(one, "/value")).collect()
}

/// The CPT and HCPCS modifiers that make a procedure a distinct service: the side, eyelid, finger,
/// toe or coronary artery, and the professional or technical component.
const DISTINGUISHING_MODIFIERS: [&str; 33] = [
    "LT", "RT", "E1", "E2", "E3", "E4", "FA", "F1", "F2", "F3", "F4", "F5", "F6", "F7", "F8", "F9",
    "TA", "T1", "T2", "T3", "T4", "T5", "T6", "T7", "T8", "T9", "LC", "LD", "LM", "RC", "RI", "26",
    "TC",
];

/// Returns the distinguishing modifiers and the tooth of a service line.
fn qualifiers(item: &Value) -> BTreeSet<&str> {
    let modifiers = list(item, "modifier").iter().map(|one| text(one, "/coding/0/code"));
    let tooth = Some(text(item, "/bodySite/coding/0/code")).filter(|code| !code.is_empty());
    modifiers.filter(|code| DISTINGUISHING_MODIFIERS.contains(code)).chain(tooth).collect()
}

/// Returns whether two claims bill at least one service in common, or either lists no services. A
/// corrected line may add a missing modifier or tooth, but a line with a different one is a
/// different service.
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

/// Returns the values that `pointers` select in each element of a list, as sorted rows.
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

/// Returns whether the lines have the same procedure codes and modifiers.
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

/// Returns whether two claims bill the same services, drugs and teeth, by the same providers at the
/// same facility.
fn has_same_services(one: &Value, other: &Value) -> bool {
    let line = ["/revenue", "/detail", "/bodySite", "/subSite", "/locationCodeableConcept"];
    has_same_codes(one, other)
        && has_same_rows(one, other, "item", &line)
        && has_same_rows(one, other, "careTeam", &["/role", "/provider/reference"])
        && text(one, "/facility/reference") == text(other, "/facility/reference")
}

/// Returns whether an original claim duplicates a stored claim. If any billed detail differs, it
/// may be a second service on the same day.
fn is_duplicate_claim(sent: &Value, stored: &Value) -> bool {
    if sent["use"] == "preauthorization" {
        // A prior authorisation response repeats only part of its request.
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

/// Returns the indices of the best candidates, comparing the criteria in order of importance.
fn best_candidates<const N: usize>(ranks: impl Iterator<Item = (usize, [bool; N])>) -> Vec<usize> {
    let ranks: Vec<(usize, [bool; N])> = ranks.collect();
    let top = ranks.iter().map(|(_, rank)| *rank).max();
    ranks.into_iter().filter(|(_, rank)| Some(*rank) == top).map(|(at, _)| at).collect()
}

/// Compares a received claim with the stored claims. `answered` lists the ids of the claims whose
/// responses carry the payer claim control number that the received claim refers to.
#[must_use]
pub fn match_claim(sent: &Value, stored: &[&Value], answered: &[String]) -> ClaimMatch {
    let comparable = stored.iter().copied().enumerate().filter(|(_, claim)| {
        has_same_payer(sent, claim) && claim["type"] == sent["type"] && claim["use"] == sent["use"]
    });
    let has_same_days = |claim: &Value| service_days(claim) == service_days(sent);
    if list(sent, "related").is_empty() {
        let mut same =
            comparable.filter(|(_, one)| has_same_days(one) && is_duplicate_claim(sent, one));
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
        // The replaced claim is stored under a different patient control number, so none of these
        // candidates matches.
        return ClaimMatch::New;
    }
    // A void must match both the dates and the services of its claim. A replacement may correct
    // either, but not both.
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
    match best_candidates(ranks).as_slice() {
        [] => ClaimMatch::New,
        [only] => ClaimMatch::Same(*only),
        [..] => ClaimMatch::Ambiguous,
    }
}

/// Returns the index of the claim that a payment or status response refers to, or `None` if there
/// are no candidates. Ties go to the latest claim.
#[must_use]
pub fn match_response_to_claim(response: &Value, stored: &[&Value]) -> Option<usize> {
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
    best_candidates(ranks).pop()
}
