//! EB loops, which describe a policy's benefits, and AAA segments, which give the reasons for
//! rejecting an inquiry.

use rust_decimal::Decimal;
use schema_conversion::{coding, concept, text_concept};
use serde_json::{Value, json};

use super::descriptions::{rejection, service};
use crate::codes::{modifiers, product};
use crate::context::{Context, amount};
use crate::find::{find_by_name, split_loops};
use crate::part_builder::PartBuilder;
use crate::party::parties;
use crate::segment::Segment;
use crate::systems;

/// The benefit information in a response.
pub(super) struct BenefitSummary<'a> {
    pub(super) items: Vec<Value>,
    pub(super) in_force: Option<bool>,
    pub(super) plan: &'a str,
}

pub(super) fn benefits<'a>(
    context: &Context<'_>,
    shelf: &mut PartBuilder,
    segments: &'a [Segment<'a>],
) -> BenefitSummary<'a> {
    let (_, found) = split_loops(segments, |segment| segment.name() == "EB");
    let mut summary = BenefitSummary { items: Vec::new(), in_force: None, plan: "" };
    for own in found {
        let Some(eb) = own.first() else { continue };
        // The active or inactive status can be given for the entire plan or for one of its
        // services.
        match eb.at(1) {
            "1" | "2" | "3" | "4" | "5" => summary.in_force = Some(true),
            "6" | "7" | "8" => summary.in_force = summary.in_force.or(Some(false)),
            _ => {}
        }
        if summary.plan.is_empty() {
            summary.plan = eb.at(5);
        }
        let item = item(context, shelf, own, eb);
        let kinds: Vec<&str> = eb.repeats(3).collect();
        // An item has either a service type or a procedure.
        if !item["productOrService"].is_null() || kinds.is_empty() {
            let mut one = item;
            if one["productOrService"].is_null() {
                one["category"] = text_concept("The plan as a whole");
            }
            summary.items.push(one);
            continue;
        }
        for kind in kinds {
            let mut one = item.clone();
            one["category"] = concept(systems::SERVICE_TYPE, kind, service(kind));
            summary.items.push(one);
        }
    }
    summary
}

fn item(
    context: &Context<'_>,
    shelf: &mut PartBuilder,
    own: &[Segment<'_>],
    eb: &Segment<'_>,
) -> Value {
    let provider = parties(own).find(|party| party.is_person());
    let provider = provider.map(|party| shelf.provider(context, party));
    let network = match eb.at(12) {
        "Y" => concept(systems::BENEFIT_NETWORK, "in", "In Network"),
        "N" => concept(systems::BENEFIT_NETWORK, "out", "Out of Network"),
        _ => Value::Null,
    };
    let unit = match eb.at(2) {
        "" => Value::Null,
        "IND" => concept(systems::BENEFIT_UNIT, "individual", "Individual"),
        "FAM" => concept(systems::BENEFIT_UNIT, "family", "Family"),
        other => text_concept(other),
    };
    let authorization = match eb.at(11) {
        "Y" => json!(true),
        "N" => json!(false),
        _ => Value::Null,
    };
    let messages = own.iter().filter(|segment| segment.name() == "MSG");
    let messages: Vec<&str> = messages.map(|segment| segment.at(1)).collect();
    json!({
        "productOrService": product(eb, 13),
        "modifier": modifiers(eb, 13),
        "provider": provider,
        "excluded": if matches!(eb.at(1), "E" | "I") { json!(true) } else { Value::Null },
        "name": eb.at(5),
        "description": messages.join(" "),
        "network": network,
        "unit": unit,
        "term": term(eb.at(6)),
        "benefit": [benefit(context, eb)],
        "authorizationRequired": authorization,
    })
}

/// Converts a benefit's amount, percentage or count.
fn benefit(context: &Context<'_>, eb: &Segment<'_>) -> Value {
    let (code, words) = match eb.at(1) {
        "A" => ("copay-percent", "Co-insurance"),
        "B" => ("copay", "Co-payment"),
        "C" => ("deductible", "Deductible"),
        "D" => ("benefit", "Benefit"),
        "F" => ("benefit", "Limitation"),
        "G" => ("", "Out-of-pocket maximum"),
        "Y" => ("", "Spend-down"),
        "1" => ("benefit", "Active cover"),
        "6" => ("benefit", "Inactive"),
        "I" => ("benefit", "Not covered"),
        "L" => ("", "Primary care provider"),
        "R" => ("", "Other payer"),
        _ => ("benefit", ""),
    };
    let mut codings = vec![coding(systems::BENEFIT_INFORMATION, eb.at(1), words)];
    if !code.is_empty() {
        codings.insert(0, coding(systems::BENEFIT_TYPE, code, ""));
    }
    let mut benefit = json!({ "type": { "coding": codings } });
    if let Some(money) = amount(eb.at(7)) {
        // A remaining amount is not a limit, so it is stored as text.
        if eb.at(6) == "29" {
            benefit["allowedString"] = json!(format!("{money} remaining"));
        } else {
            benefit["allowedMoney"] = context.money(money);
        }
    } else if let Some(share) = amount(eb.at(8)) {
        let percent = (share * Decimal::ONE_HUNDRED).normalize();
        benefit["allowedString"] = json!(format!("{percent} %"));
    } else if let Ok(count) = eb.at(10).parse::<u32>() {
        benefit["allowedUnsignedInt"] = json!(count);
    }
    benefit
}

/// Converts the time period to which an amount applies.
fn term(code: &str) -> Value {
    let words = match code {
        "" => return Value::Null,
        "22" | "23" | "25" => return concept(systems::BENEFIT_TERM, "annual", "Annual"),
        "7" => return concept(systems::BENEFIT_TERM, "day", "Day"),
        "32" => return concept(systems::BENEFIT_TERM, "lifetime", "Lifetime"),
        "24" => "Year to date",
        "26" => "Episode",
        "27" => "Visit",
        "29" => "Remaining",
        "33" => "Lifetime remaining",
        "34" => "Month",
        "35" => "Week",
        "36" => "Admission",
        other => other,
    };
    text_concept(words)
}

/// Returns a dependent's relationship to the subscriber, from INS02.
pub(super) fn relation<'a>(segments: &'a [Segment<'a>]) -> &'a str {
    find_by_name(segments, "INS").map_or("", |ins| ins.at(2))
}

/// Returns the reasons for rejecting an inquiry.
pub(crate) fn errors(segments: &[Segment<'_>]) -> Vec<Value> {
    let refused = segments.iter().filter(|segment| segment.name() == "AAA");
    let found = refused.map(|segment| {
        let code = segment.at(3);
        let words = rejection(code);
        let plain = if words.is_empty() { "The payer refuses the question" } else { words };
        let mut concept = concept(systems::REJECTION, code, words);
        concept["text"] = json!(plain);
        json!({ "code": concept })
    });
    found.collect()
}
