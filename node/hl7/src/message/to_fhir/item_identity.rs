//! Decides whether a received item (order, prescription, allergy, document and so on) is the same
//! as a stored one. A number identifies an item only together with its kind (placer or filler), its
//! assigning authority and the item's code. This module performs no I/O; `item_lookup` supplies the
//! candidates.

use node_gateway::identity::Authorities;
use schema_hl7_to_fhir::Action;
use serde_json::{Map, Value, json};

use super::item_codes::{CodeMatch, compare, is_same_drug};

/// The system of the tag that records which sender introduced a number that has no assigning
/// authority.
const ASSIGNED_BY: &str = "urn:medulla:assigned-by";
/// The URL of the extension that contains the ordered drug (RXO-1).
const ORDERED_DRUG: &str = "urn:medulla:ordered-drug";
/// The prefix of the senders' URIs in `meta.source`.
pub(super) const SOURCE_URI: &str = "urn:medulla:source:";

/// The statuses of an item that is stopped, suspended, cancelled or withdrawn.
const STOPPED: [&str; 7] =
    ["stopped", "on-hold", "cancelled", "revoked", "entered-in-error", "inactive", "resolved"];

/// An item as described by a message.
pub(super) struct Item<'a> {
    pub(super) resource_type: &'a str,
    /// The item's matching keys ("names"), most reliable first. Each consists of a kind, such as
    /// `number` or `substance`, a line feed and a value.
    pub(super) names: Vec<String>,
    pub(super) body: &'a Map<String, Value>,
    /// Additional codes of the item.
    pub(super) aliases: &'a [String],
    pub(super) action: Action,
}

/// A stored item that shares a name or number with the received one.
pub(super) struct Candidate<'a> {
    pub(super) body: &'a Map<String, Value>,
    /// The resource converted from an earlier segment of this message, if that segment already
    /// matched this item.
    pub(super) claimed_by: Option<&'a Map<String, Value>>,
    /// Whether the item is in the record that the message addresses, rather than in a merged one.
    pub(super) is_own: bool,
}

/// The result of the comparison.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Decision {
    New,
    /// The indexes of the matching candidates: first the item itself, then those that share its
    /// status, such as the other tests of a cancelled order.
    Same(Vec<usize>),
    /// The number belongs to items of several authorities, or the message stops or cancels an item
    /// but does not clearly refer to the stored item with that number.
    Ambiguous,
}

/// The FHIR elements that distinguish items of one resource type.
struct Rules {
    /// The element that contains the code, or empty if there is none.
    code: &'static str,
    /// Whether several items may share one number and differ only in their code, like the tests of
    /// an order.
    is_grouped: bool,
    /// An element, such as `occurrenceDateTime`, that distinguishes a new item from a stored one
    /// when a number is reused. Empty if there is none.
    detail: &'static str,
    /// Whether `detail` also distinguishes items from the same sender.
    is_detail_fixed: bool,
}

fn rules(resource_type: &str) -> Rules {
    const DRUG: &str = "medicationCodeableConcept";
    let (code, is_grouped, detail, is_detail_fixed) = match resource_type {
        "ServiceRequest" => ("code", true, "", false),
        "MedicationRequest" | "MedicationDispense" | "MedicationAdministration" => {
            (DRUG, true, "", false)
        }
        "Immunization" => ("vaccineCode", true, "occurrenceDateTime", true),
        "ChargeItem" => ("code", true, "occurrenceDateTime", true),
        "Coverage" => ("", true, "subscriberId", true),
        "DiagnosticReport" => ("code", false, "effectiveDateTime", false),
        "Procedure" => ("code", false, "performedDateTime", false),
        "AllergyIntolerance" | "Condition" => ("code", false, "", false),
        "Goal" => ("description", false, "", false),
        "Appointment" => ("", false, "start", false),
        "DocumentReference" => ("", false, "content", false),
        _ => ("", false, "", false),
    };
    Rules { code, is_grouped, detail, is_detail_fixed }
}

/// Returns whether items of a type that share a number are distinguished by their content. Other
/// types are distinguished by the `apart` rule of their map.
pub(super) fn is_grouped(resource_type: &str) -> bool {
    rules(resource_type).is_grouped
}

/// An identifier of an item.
#[derive(Clone, Copy)]
pub(super) struct Number<'a> {
    kind: &'a str,
    system: &'a str,
    pub(super) value: &'a str,
}

fn numbers(body: &Map<String, Value>) -> impl Iterator<Item = Number<'_>> {
    let listed = body.get("identifier").and_then(Value::as_array).into_iter().flatten();
    listed.chain(body.get("masterIdentifier")).map(|one| {
        let text = |pointer: &str| one.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
        Number { kind: text("/type/coding/0/code"), system: text("/system"), value: text("/value") }
    })
}

impl Item<'_> {
    /// Returns the identifiers that the item's names are built from, each with whether it forms a
    /// complete name on its own. For example, a dose has the number of its order, but that number
    /// alone does not identify the dose.
    pub(super) fn numbers(&self) -> impl Iterator<Item = (Number<'_>, bool)> {
        numbers(self.body).filter_map(|number| {
            let values = self.names.iter().filter_map(|name| name.split_once('\n'));
            let rests = values.filter_map(|(_, value)| value.strip_prefix(number.value));
            let rest =
                rests.filter(|rest| rest.is_empty() || rest.starts_with([' ', '\n'])).min()?;
            Some((number, rest.is_empty()))
        })
    }

    /// Returns whether the message stops, suspends, cancels or withdraws the item.
    fn is_stop(&self) -> bool {
        let names = ["status", "lifecycleStatus", "clinicalStatus", "verificationStatus"];
        let statuses = names.into_iter().filter_map(|name| self.body.get(name));
        let mut codes =
            statuses.filter_map(|one| one.pointer("/coding/0/code").unwrap_or(one).as_str());
        self.action == Action::Other && codes.any(|code| STOPPED.contains(&code))
    }

    /// Returns whether only this item's status is applied to a stored item. This is the case if the
    /// message stops or cancels the item under a different code, because such a message never
    /// changes what was ordered.
    pub(super) fn is_status_only(&self, stored: Option<&Value>) -> bool {
        let name = rules(self.resource_type).code;
        let Some((sent, stored)) = self.body.get(name).zip(stored) else { return false };
        let code = compare(sent, self.aliases, &stored[name]);
        self.is_stop() && !matches!(code, CodeMatch::Same | CodeMatch::Unknown)
    }

    /// Returns whether a stored item has the same code.
    pub(super) fn has_code_of(&self, stored: &Value) -> bool {
        let name = rules(self.resource_type).code;
        let is_same = |sent| compare(sent, self.aliases, &stored[name]) == CodeMatch::Same;
        self.body.get(name).is_some_and(is_same)
    }

    /// Returns whether the item can match only within the addressed record, unless it shares a
    /// number with the candidate. Merged records are excluded because two patients who were merged
    /// by mistake can have the same allergy, problem or relative.
    fn is_confined_to_record(&self) -> bool {
        match self.resource_type {
            "AllergyIntolerance" | "RelatedPerson" => true,
            "Condition" | "Goal" => {
                // The name of a diagnosis includes its encounter, which belongs to a single record.
                let is_of_stay = |name: &String| name.starts_with("of\n") && !name.contains("\n\n");
                self.action == Action::Create && !self.names.iter().any(is_of_stay)
            }
            _ => false,
        }
    }

    /// Returns the `meta` for a new item. It records the sender as the assigner of numbers that
    /// have no authority.
    pub(super) fn meta(&self, sender: &str) -> Option<Value> {
        let is_needed = self.numbers().any(|(number, _)| number.system.is_empty());
        is_needed.then(|| json!({ "tag": [{ "system": ASSIGNED_BY, "code": sender }] }))
    }
}

/// Returns the sender that introduced an item. For items stored by earlier releases, returns the
/// last sender that changed it.
fn sender_of(body: &Map<String, Value>) -> Option<&str> {
    let meta = body.get("meta")?;
    let mut tags = meta["tag"].as_array().into_iter().flatten();
    match tags.find(|tag| tag["system"] == ASSIGNED_BY) {
        Some(tag) => tag["code"].as_str(),
        None => meta["source"].as_str()?.strip_prefix(SOURCE_URI),
    }
}

/// Returns whether two senders have different sending facilities (MSH-4).
fn are_different_facilities(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|sender| sender.rsplit_once("%7C").unwrap_or_default().1);
    !one.is_empty() && !other.is_empty() && !one.eq_ignore_ascii_case(other)
}

/// Returns whether each facility assigns its own numbers to items of a type. A policy number, by
/// contrast, is the same everywhere.
fn is_numbered_locally(resource_type: &str) -> bool {
    !rules(resource_type).code.is_empty()
        || matches!(resource_type, "Appointment" | "DocumentReference")
}

/// How strongly the numbers link a received item to a stored one, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LinkStrength {
    /// They share only a name that is not a number, such as the allergen.
    Name,
    /// They share a number without an authority and come from different facilities.
    OtherFacility,
    /// They share a number without an authority and come from different senders at one facility.
    OtherSender,
    /// They share a number without an authority and come from the same sender.
    Sender,
    /// They share a number and its authority.
    Authority,
}

/// How well a candidate matches. The greatest value wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    /// 2 if the codes are the same, 1 if there is no evidence, and 0 if the codes differ but the
    /// number outweighs that.
    code: u8,
    /// Whether the codes can have the same meaning.
    is_compatible: bool,
    tie: LinkStrength,
    has_same_time: bool,
}

/// The context for comparing items: the message's sender and the known assigning authorities.
pub(super) struct Comparison<'a> {
    pub(super) authorities: &'a Authorities,
    /// The sender, percent-encoded as in `meta.source`.
    pub(super) sender: &'a str,
}

impl Comparison<'_> {
    /// Decides which candidates, if any, are the same as a received item.
    pub(super) fn decide(&self, item: &Item<'_>, candidates: &[Candidate<'_>]) -> Decision {
        let fits = candidates.iter().enumerate();
        let fits: Vec<(usize, (Fit, &str))> =
            fits.filter_map(|(at, one)| Some((at, self.fit(item, one)?))).collect();
        let Some((_, (best, authority))) = fits.iter().max_by_key(|(_, (fit, _))| *fit) else {
            return Decision::New;
        };
        let best_fits = || fits.iter().filter(|(_, (fit, _))| fit == best);
        let mut same: Vec<usize> = best_fits().map(|(at, _)| *at).collect();
        let is_mixed =
            best_fits().any(|(_, (_, other))| !self.authorities.are_same(other, authority));
        let is_undecided = same.len() > 1 && (is_mixed || best.code == 0);
        if item.is_stop() && (!best.is_compatible || best.tie == LinkStrength::OtherFacility) {
            return Decision::Ambiguous;
        }
        match item.action {
            Action::Change if is_undecided && best.code == 0 => Decision::New,
            Action::Change | Action::Other if is_undecided => Decision::Ambiguous,
            Action::Create if is_undecided => Decision::New,
            Action::Create => {
                same.truncate(1);
                Decision::Same(same)
            }
            Action::Change | Action::Other => Decision::Same(same),
        }
    }

    /// Returns how well a candidate matches and who assigned the shared number, or `None` if it is
    /// a different item.
    fn fit<'c>(&self, item: &Item<'_>, candidate: &Candidate<'c>) -> Option<(Fit, &'c str)> {
        let (rules, stored) = (rules(item.resource_type), candidate.body);
        let element = |body: &Map<String, Value>| body.get(rules.code).cloned().unwrap_or_default();
        let sent_code = element(item.body);
        let code = compare_codes(item, stored, &sent_code, &element(stored));
        if let Some(earlier) = candidate.claimed_by {
            let is_other = match compare(&sent_code, &[], &element(earlier)) {
                CodeMatch::Unknown if !rules.code.is_empty() => false,
                CodeMatch::Same | CodeMatch::Unknown => rules.is_grouped && earlier != item.body,
                CodeMatch::Reworded | CodeMatch::Incomparable | CodeMatch::Different => true,
            };
            if is_other {
                return None;
            }
        }
        let (tie, authority) = self.tie(item, stored, code)?;
        if tie == LinkStrength::Name && !candidate.is_own && item.is_confined_to_record()
            || is_other_transaction(item, stored)
            || is_other_collection(item, stored)
        {
            return None;
        }
        // An external laboratory reports on an order using the placer number without an authority,
        // so such a report may match an order from another facility.
        let is_fulfilment = item.resource_type == "ServiceRequest"
            && item.action == Action::Other
            && code != CodeMatch::Unknown;
        if tie == LinkStrength::OtherFacility && !is_fulfilment && !item.is_stop() {
            return None;
        }
        let is_compatible = code != CodeMatch::Different;
        let has_same = |name: &str| {
            let (sent, stored) = (item.body.get(name)?, stored.get(name)?);
            Some(sent == stored)
        };
        let is_detail_binding = rules.is_detail_fixed || tie == LinkStrength::OtherSender;
        if item.action == Action::Create
            && is_detail_binding
            && has_other_detail(item, stored, &rules)
        {
            return None;
        }
        let code = match code {
            CodeMatch::Same => 2,
            CodeMatch::Unknown => 1,
            CodeMatch::Reworded | CodeMatch::Incomparable | CodeMatch::Different => {
                allows_different_code(item, &rules, code, tie).then_some(0)?
            }
        };
        let times = ["occurrenceDateTime", "dosageInstruction"];
        let has_same_time =
            times.into_iter().find_map(has_same).unwrap_or_else(|| shares_result(item, stored));
        Some((Fit { code, is_compatible, tie, has_same_time }, authority))
    }

    /// Compares the numbers of two items. Returns `None` if they belong to different items.
    fn tie<'c>(
        &self,
        item: &Item<'_>,
        stored: &'c Map<String, Value>,
        code: CodeMatch,
    ) -> Option<(LinkStrength, &'c str)> {
        let sender = sender_of(stored);
        let (mut best, mut has_namesake, mut has_conflict) = (None, false, false);
        let mut is_filler_shared = false;
        for (sent, _) in item.numbers() {
            let is_same_kind = |one: &Number<'_>| {
                one.kind == sent.kind || one.kind.is_empty() || sent.kind.is_empty()
            };
            let (mut is_shared, mut is_contradicted) = (false, false);
            for one in
                numbers(stored).filter(|one| one.value == sent.value || one.kind == sent.kind)
            {
                let is_qualified = !one.system.is_empty() && !sent.system.is_empty();
                let is_comparable = is_same_kind(&one)
                    && (!is_qualified || self.authorities.are_same(one.system, sent.system));
                if one.value != sent.value {
                    is_contradicted |= is_comparable && !sent.kind.is_empty();
                } else if is_comparable {
                    let tie = match sender {
                        _ if is_qualified => LinkStrength::Authority,
                        Some(sender)
                            if is_numbered_locally(item.resource_type)
                                && are_different_facilities(sender, self.sender) =>
                        {
                            LinkStrength::OtherFacility
                        }
                        Some(sender) if sender != self.sender => LinkStrength::OtherSender,
                        Some(_) | None => LinkStrength::Sender,
                    };
                    let assigner = if one.system.is_empty() { sender } else { Some(one.system) };
                    best = best.max(Some((tie, assigner.unwrap_or_default())));
                    is_shared = true;
                } else {
                    has_namesake = true;
                }
            }
            is_filler_shared |= is_shared && sent.kind == "FILL";
            has_conflict |= is_contradicted && !is_shared;
        }
        // A conflict in another number is tolerated if the filler number is shared, because that is
        // the permanent identifier. This does not apply if the codes differ, because several tests
        // can share one filler number.
        if has_conflict && !(is_filler_shared && code != CodeMatch::Different) {
            return None;
        }
        best.or_else(|| (!has_namesake).then_some((LinkStrength::Name, "")))
    }
}

/// Compares the codes of two items. A placer refers to a prescription by the drug that it ordered,
/// although the pharmacy may have encoded another product or strength.
fn compare_codes(
    item: &Item<'_>,
    stored: &Map<String, Value>,
    sent: &Value,
    known: &Value,
) -> CodeMatch {
    let code = compare(sent, item.aliases, known);
    let is_about_prescription =
        item.resource_type == "MedicationRequest" && item.action == Action::Other;
    if code == CodeMatch::Same || code == CodeMatch::Unknown || !is_about_prescription {
        return code;
    }
    let mut extensions = stored.get("extension").and_then(Value::as_array).into_iter().flatten();
    let ordered = extensions.find(|one| one["url"] == ORDERED_DRUG);
    let ordered = ordered.map_or(&Value::Null, |one| &one["valueCodeableConcept"]);
    if compare(sent, item.aliases, ordered) == CodeMatch::Same {
        // Rank it below an item whose current drug matches.
        CodeMatch::Unknown
    } else if item.is_stop() && (is_same_drug(sent, known) || is_same_drug(sent, ordered)) {
        CodeMatch::Reworded
    } else {
        code
    }
}

/// Returns whether only one of two charges is a credit, or they credit different amounts.
fn is_other_transaction(item: &Item<'_>, stored: &Map<String, Value>) -> bool {
    let credited = |body: &Map<String, Value>| {
        let amounts = ["quantity", "priceOverride", "factorOverride"]
            .map(|name| body.get(name).and_then(|one| one.get("value").unwrap_or(one).as_f64()));
        amounts.iter().flatten().any(|amount| *amount < 0.0).then_some(amounts)
    };
    item.resource_type == "ChargeItem" && credited(item.body) != credited(stored)
}

fn results(report: &Map<String, Value>) -> &[Value] {
    report.get("result").and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn shares_result(item: &Item<'_>, stored: &Map<String, Value>) -> bool {
    results(item.body).iter().any(|one| results(stored).contains(one))
}

/// Returns whether two reports with the same number concern different specimen collections. Shared
/// results take precedence, because a collection time can be corrected.
pub(super) fn is_other_collection(item: &Item<'_>, stored: &Map<String, Value>) -> bool {
    fn collected(report: &Map<String, Value>) -> Option<&str> {
        let start = || report.get("effectivePeriod")?.get("start");
        report.get("effectiveDateTime").or_else(start)?.as_str()
    }
    let Some((sent, known)) = collected(item.body).zip(collected(stored)) else { return false };
    let is_correction = results(item.body).is_empty()
        && item.body.get("status").is_some_and(|status| status == "corrected");
    item.resource_type == "DiagnosticReport"
        && !(sent.starts_with(known) || known.starts_with(sent))
        && !(is_correction || results(stored).is_empty() || shares_result(item, stored))
}

fn has_other_detail(item: &Item<'_>, stored: &Map<String, Value>, rules: &Rules) -> bool {
    match (item.body.get(rules.detail), stored.get(rules.detail)) {
        // A date matches any time on that day.
        (Some(Value::String(sent)), Some(Value::String(stored)))
            if rules.detail.ends_with("Time") =>
        {
            !sent.starts_with(stored) && !stored.starts_with(sent)
        }
        (Some(sent), Some(stored)) => sent != stored,
        _ => false,
    }
}

/// Returns whether an item with a different code can still be the stored item.
fn allows_different_code(
    item: &Item<'_>,
    rules: &Rules,
    code: CodeMatch,
    tie: LinkStrength,
) -> bool {
    // A pharmacy re-encodes the drug of an order and may substitute it.
    let is_encoded = item.resource_type == "MedicationRequest" && tie == LinkStrength::Authority;
    match (code, item.action) {
        (CodeMatch::Reworded, action) => {
            action != Action::Create || item.resource_type == "DiagnosticReport"
        }
        (CodeMatch::Incomparable, Action::Create) => is_encoded,
        (CodeMatch::Incomparable, _) => tie != LinkStrength::Name,
        (_, Action::Create) => false,
        (_, Action::Change) => tie >= LinkStrength::Sender,
        (_, Action::Other) => is_encoded || !rules.is_grouped && tie >= LinkStrength::Sender,
    }
}
