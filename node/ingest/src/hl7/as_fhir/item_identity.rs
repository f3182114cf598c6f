//! Decides whether a received item (order, prescription, allergy, document and so on) is one that
//! is stored. A number identifies an item only together with its kind (placer or filler), its
//! assigning authority, and the code of the item. Pure; `item_lookup` supplies the candidates.

use schema_v2map::Action;
use serde_json::{Map, Value, json};

use super::item_codes::{CodeMatch, compare, is_same_drug};
use crate::identity::Authorities;

/// The system of the tag that names the sender who introduced a number without an authority.
const ASSIGNED_BY: &str = "urn:medulla:assigned-by";
/// The URL of the extension with the drug that was ordered (RXO-1).
const ORDERED_DRUG: &str = "urn:medulla:ordered-drug";
/// The prefix of the senders' URIs in `meta.source`.
pub(super) const SOURCE_URI: &str = "urn:medulla:source:";

/// The statuses of an item that is stopped, suspended, cancelled or withdrawn.
const STOPPED: [&str; 7] =
    ["stopped", "on-hold", "cancelled", "revoked", "entered-in-error", "inactive", "resolved"];

/// An item as a message describes it.
pub(super) struct Item<'a> {
    pub(super) resource_type: &'a str,
    /// Each is a kind, a line feed and a value; the best first.
    pub(super) names: Vec<String>,
    pub(super) body: &'a Map<String, Value>,
    /// Further codes of it.
    pub(super) aliases: &'a [String],
    pub(super) action: Action,
}

/// An item that has one of the names or numbers.
pub(super) struct Candidate<'a> {
    pub(super) body: &'a Map<String, Value>,
    /// The description by which an earlier segment of this message selected it.
    pub(super) claimed_by: Option<&'a Map<String, Value>>,
    /// Whether it is in the record that the message addresses, rather than in a merged one.
    pub(super) is_own: bool,
}

/// The result of the comparison.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Decision {
    New,
    /// The positions of the candidates: the item itself, then those that share its status, such as
    /// the other tests of a cancelled order.
    Same(Vec<usize>),
    /// The number belongs to items of several authorities, or a stop does not clearly mean the
    /// item that has it.
    Ambiguous,
}

/// The elements that distinguish items of one type.
struct Rules {
    /// The element with the code; empty if there is none.
    code: &'static str,
    /// Whether items under one number may differ in nothing but the code, as the tests of an order.
    is_grouped: bool,
    /// An element that distinguishes new items under a reused number.
    detail: &'static str,
    /// Whether the detail does so within one sender too.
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

/// Whether several items of a type under one number are told apart by their content. Others are
/// told apart by the `apart` rule of their map.
pub(super) fn is_grouped(resource_type: &str) -> bool {
    rules(resource_type).is_grouped
}

/// One identifier.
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
    /// The identifiers that its names are made of, and whether each is a name by itself: a dose has
    /// the number of its order, but is not the order.
    pub(super) fn numbers(&self) -> impl Iterator<Item = (Number<'_>, bool)> {
        numbers(self.body).filter_map(|number| {
            let values = self.names.iter().filter_map(|name| name.split_once('\n'));
            let rests = values.filter_map(|(_, value)| value.strip_prefix(number.value));
            let rest =
                rests.filter(|rest| rest.is_empty() || rest.starts_with([' ', '\n'])).min()?;
            Some((number, rest.is_empty()))
        })
    }

    /// Whether the message stops, suspends, cancels or withdraws the item.
    fn is_stop(&self) -> bool {
        let names = ["status", "lifecycleStatus", "clinicalStatus", "verificationStatus"];
        let statuses = names.into_iter().filter_map(|name| self.body.get(name));
        let mut codes =
            statuses.filter_map(|one| one.pointer("/coding/0/code").unwrap_or(one).as_str());
        self.action == Action::Other && codes.any(|code| STOPPED.contains(&code))
    }

    /// Whether only its status applies to a stored item: a stop never changes what was ordered.
    pub(super) fn is_status_only(&self, stored: Option<&Value>) -> bool {
        let name = rules(self.resource_type).code;
        let Some((sent, stored)) = self.body.get(name).zip(stored) else { return false };
        let code = compare((sent, self.aliases), &stored[name]);
        self.is_stop() && !matches!(code, CodeMatch::Same | CodeMatch::Unknown)
    }

    /// Whether a stored item has the same code.
    pub(super) fn has_code_of(&self, stored: &Value) -> bool {
        let name = rules(self.resource_type).code;
        let is_same = |sent| compare((sent, self.aliases), &stored[name]) == CodeMatch::Same;
        self.body.get(name).is_some_and(is_same)
    }

    /// Whether, without a shared number, it can only be an item of the record that it addresses.
    /// Two people who were merged by mistake can have the same allergy, problem or relative.
    fn stays_in_record(&self) -> bool {
        match self.resource_type {
            "AllergyIntolerance" | "RelatedPerson" => true,
            "Condition" | "Goal" => {
                // The name of a diagnosis contains its encounter, which belongs to one record.
                let is_of_stay = |name: &String| name.starts_with("of\n") && !name.contains("\n\n");
                self.action == Action::Create && !self.names.iter().any(is_of_stay)
            }
            _ => false,
        }
    }

    /// The `meta` of a new item: it records who assigned its numbers if the message does not.
    pub(super) fn meta(&self, sender: &str) -> Option<Value> {
        let is_needed = self.numbers().any(|(number, _)| number.system.is_empty());
        is_needed.then(|| json!({ "tag": [{ "system": ASSIGNED_BY, "code": sender }] }))
    }
}

/// The sender that introduced an item; for items of earlier releases, the last that changed it.
fn sender_of(body: &Map<String, Value>) -> Option<&str> {
    let meta = body.get("meta")?;
    let mut tags = meta["tag"].as_array().into_iter().flatten();
    match tags.find(|tag| tag["system"] == ASSIGNED_BY) {
        Some(tag) => tag["code"].as_str(),
        None => meta["source"].as_str()?.strip_prefix(SOURCE_URI),
    }
}

/// Whether two senders state different facilities (MSH-4).
fn are_different_facilities(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|sender| sender.rsplit_once("%7C").unwrap_or_default().1);
    !one.is_empty() && !other.is_empty() && !one.eq_ignore_ascii_case(other)
}

/// Whether each facility numbers the items of a type itself. A policy number, for example, is the
/// same everywhere.
fn is_numbered_locally(resource_type: &str) -> bool {
    !rules(resource_type).code.is_empty()
        || matches!(resource_type, "Appointment" | "DocumentReference")
}

/// How firmly the numbers tie a received item to a stored one, the weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tie {
    /// They share a name that is no number, such as the allergen.
    Name,
    /// They share a number without an authority, and come from different facilities.
    OtherFacility,
    /// The same from different senders of one facility.
    OtherSender,
    /// The same from one sender.
    Sender,
    /// They share a number and its authority.
    Authority,
}

/// How well a candidate fits; the greatest wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    /// 2: the same code; 1: no evidence; 0: another code, which the number outweighs.
    code: u8,
    /// Whether the codes can mean the same.
    is_compatible: bool,
    tie: Tie,
    has_same_time: bool,
}

/// The sender of a message, and the names of authorities.
pub(super) struct Comparison<'a> {
    pub(super) authorities: &'a Authorities,
    /// Percent-encoded, as in `meta.source`.
    pub(super) sender: &'a str,
}

impl Comparison<'_> {
    /// Decides which candidates a received item is.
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
        if item.is_stop() && (!best.is_compatible || best.tie == Tie::OtherFacility) {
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

    /// The fit, and who assigned the shared number; `None` for a different item.
    fn fit<'c>(&self, item: &Item<'_>, candidate: &Candidate<'c>) -> Option<(Fit, &'c str)> {
        let (rules, stored) = (rules(item.resource_type), candidate.body);
        let element = |body: &Map<String, Value>| body.get(rules.code).cloned().unwrap_or_default();
        let sent_code = element(item.body);
        let code = compare_codes(item, stored, (&sent_code, &element(stored)));
        if let Some(earlier) = candidate.claimed_by {
            let is_other = match compare((&sent_code, &[]), &element(earlier)) {
                CodeMatch::Unknown if !rules.code.is_empty() => false,
                CodeMatch::Same | CodeMatch::Unknown => rules.is_grouped && earlier != item.body,
                CodeMatch::Reworded | CodeMatch::Incomparable | CodeMatch::Different => true,
            };
            if is_other {
                return None;
            }
        }
        let (tie, authority) = self.tie(item, stored, code)?;
        if tie == Tie::Name && !candidate.is_own && item.stays_in_record()
            || is_other_transaction(item, stored)
            || is_other_collection(item, stored)
        {
            return None;
        }
        // An outside laboratory reports on an order under the placer's bare number.
        let is_fulfilment = item.resource_type == "ServiceRequest"
            && item.action == Action::Other
            && code != CodeMatch::Unknown;
        if tie == Tie::OtherFacility && !is_fulfilment && !item.is_stop() {
            return None;
        }
        let is_compatible = code != CodeMatch::Different;
        let has_same = |name: &str| {
            let (sent, stored) = (item.body.get(name)?, stored.get(name)?);
            Some(sent == stored)
        };
        let is_detail_binding = rules.is_detail_fixed || tie == Tie::OtherSender;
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
                tolerates(item, &rules, (code, tie)).then_some(0)?
            }
        };
        let times = ["occurrenceDateTime", "dosageInstruction"];
        let has_same_time =
            times.into_iter().find_map(has_same).unwrap_or_else(|| shares_result(item, stored));
        Some((Fit { code, is_compatible, tie, has_same_time }, authority))
    }

    /// Compares the numbers; `None` if they belong to different items.
    fn tie<'c>(
        &self,
        item: &Item<'_>,
        stored: &'c Map<String, Value>,
        code: CodeMatch,
    ) -> Option<(Tie, &'c str)> {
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
                        _ if is_qualified => Tie::Authority,
                        Some(sender)
                            if is_numbered_locally(item.resource_type)
                                && are_different_facilities(sender, self.sender) =>
                        {
                            Tie::OtherFacility
                        }
                        Some(sender) if sender != self.sender => Tie::OtherSender,
                        Some(_) | None => Tie::Sender,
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
        // The filler number is the permanent one, unless several tests share it.
        if has_conflict && !(is_filler_shared && code != CodeMatch::Different) {
            return None;
        }
        best.or_else(|| (!has_namesake).then_some((Tie::Name, "")))
    }
}

/// Compares the codes of two items. A placer refers to a prescription by the drug that it ordered,
/// although the pharmacy may have encoded another product or strength.
fn compare_codes(
    item: &Item<'_>,
    stored: &Map<String, Value>,
    (sent, known): (&Value, &Value),
) -> CodeMatch {
    let code = compare((sent, item.aliases), known);
    let is_about_prescription =
        item.resource_type == "MedicationRequest" && item.action == Action::Other;
    if code == CodeMatch::Same || code == CodeMatch::Unknown || !is_about_prescription {
        return code;
    }
    let mut extensions = stored.get("extension").and_then(Value::as_array).into_iter().flatten();
    let ordered = extensions.find(|one| one["url"] == ORDERED_DRUG);
    let ordered = ordered.map_or(&Value::Null, |one| &one["valueCodeableConcept"]);
    if compare((sent, item.aliases), ordered) == CodeMatch::Same {
        // It ranks below an item that has this drug now.
        CodeMatch::Unknown
    } else if item.is_stop() && (is_same_drug(sent, known) || is_same_drug(sent, ordered)) {
        CodeMatch::Reworded
    } else {
        code
    }
}

/// Whether one of two charges is a credit and the other is not, or they credit different amounts.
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

/// Whether two reports with one number are about different collections. The results decide, because
/// a collection time can be corrected.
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
        // A date agrees with any time on that day.
        (Some(Value::String(sent)), Some(Value::String(stored)))
            if rules.detail.ends_with("Time") =>
        {
            !sent.starts_with(stored) && !stored.starts_with(sent)
        }
        (Some(sent), Some(stored)) => sent != stored,
        _ => false,
    }
}

/// Whether an item with another code can still be the stored one.
fn tolerates(item: &Item<'_>, rules: &Rules, (code, tie): (CodeMatch, Tie)) -> bool {
    // A pharmacy encodes the drug of an order anew, and may substitute it.
    let is_encoded = item.resource_type == "MedicationRequest" && tie == Tie::Authority;
    match (code, item.action) {
        (CodeMatch::Reworded, action) => {
            action != Action::Create || item.resource_type == "DiagnosticReport"
        }
        (CodeMatch::Incomparable, Action::Create) => is_encoded,
        (CodeMatch::Incomparable, _) => tie != Tie::Name,
        (_, Action::Create) => false,
        (_, Action::Change) => tie >= Tie::Sender,
        (_, Action::Other) => is_encoded || !rules.is_grouped && tie >= Tie::Sender,
    }
}
