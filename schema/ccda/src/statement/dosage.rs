//! Converts medication dosages: dose, route and timing.

use serde_json::{Value, json};

use crate::document::Document;
use crate::measure::number;
use crate::source::{Source, prune_empty};
use crate::statement::parts;
use crate::xml::Element;

/// The timing events that have the same code in FHIR.
const EVENTS: [&str; 14] =
    ["HS", "WAKE", "C", "CM", "CD", "CV", "AC", "ACM", "ACD", "ACV", "PC", "PCM", "PCD", "PCV"];

/// The `effectiveTime`s of a medication: the period of treatment and the frequency within it.
pub(crate) struct Times<'a> {
    pub(crate) course: Option<&'a Element>,
    often: Vec<&'a Element>,
}

pub(crate) fn times(element: &Element) -> Times<'_> {
    let mut all = Vec::new();
    for time in element.children("effectiveTime") {
        let inner: Vec<&Element> = time.children("comp").collect();
        if inner.is_empty() { all.push(time) } else { all.extend(inner) }
    }
    let is_often = |time: &&Element| {
        let kind = time.attribute("type").unwrap_or_default();
        // Some senders give a single point in time the type `PIVL_TS` or `EIVL_TS`, so the type
        // indicates a frequency only if there is no `value` attribute.
        let is_repeated = kind.ends_with("PIVL_TS") || kind.ends_with("EIVL_TS");
        is_repeated && time.attribute("value").is_none()
            || time.child("period").or_else(|| time.child("event")).is_some()
    };
    let (often, course): (Vec<_>, Vec<_>) = all.into_iter().partition(is_often);
    Times { course: course.into_iter().next(), often }
}

/// Returns the `Dosage`s of a medication.
pub(crate) fn dosages(document: &Document<'_>, element: &Element) -> Vec<Value> {
    let source = &document.source;
    let times = times(element);
    let free =
        parts(element).find(|part| part.code() == "76662-6" || part.has_template("22.4.147"));
    let text = free.and_then(|part| source.words(part.child("text")));
    let advice = parts(element).filter(|part| part.has_template("22.4.20"));
    let advice: Vec<String> = advice.filter_map(|part| source.words(part.child("text"))).collect();
    let condition = element.child("precondition");
    let reason = condition.and_then(|one| one.at("criterion/value"));
    let reason = source.concept(reason);
    let rate = element.child("rateQuantity");
    let most = element.child("maxDoseQuantity").map(|most| source.ratio(most)).unwrap_or_default();
    let mut dosage = json!({
        "text": text,
        "patientInstruction": advice.join("\n"),
        "route": source.concept(element.child("routeCode")),
        "site": source.concept(element.child("approachSiteCode")),
        "maxDosePerPeriod": most,
        "doseAndRate": [{
            "doseQuantity": dose(source, element),
            "doseRange": element.child("doseQuantity").map(|dose| source.range(dose)),
            "rateQuantity": source.quantity(rate),
        }],
    });
    if condition.is_some() && reason.is_null() {
        dosage["asNeededBoolean"] = json!(true);
    } else {
        dosage["asNeededCodeableConcept"] = reason;
    }
    let mut timings = times.often.iter().filter_map(|often| timing(source, often));
    let first = timings.next();
    let others: Vec<Value> = timings.collect();
    dosage["timing"] = json!(first);
    let dosage = prune_empty(dosage);
    let mut all: Vec<Value> = (!dosage.is_null()).then_some(dosage).into_iter().collect();
    for timing in others {
        let mut more = all.first().cloned().unwrap_or_default();
        more["timing"] = timing;
        all.push(more);
    }
    all
}

/// Returns the dose. If it has no unit, the administration unit is used.
pub(crate) fn dose(source: &Source<'_>, element: &Element) -> Value {
    let dose = element.child("doseQuantity");
    let mut quantity = source.quantity(dose);
    let unit = source.concept(element.child("administrationUnitCode"));
    let unit = unit["coding"][0]["display"].as_str().or_else(|| unit["text"].as_str());
    if let Some(unit) = unit.filter(|_| quantity.is_object() && quantity["unit"].is_null()) {
        quantity["unit"] = json!(unit);
    }
    quantity
}

/// Converts a frequency, which is either a period or a daily event, to a `Timing`.
fn timing(source: &Source<'_>, often: &Element) -> Option<Value> {
    if let Some(event) = often.child("event") {
        let code = event.attribute("code")?;
        if !EVENTS.contains(&code) {
            source.fault(event, "the timing event has no FHIR equivalent");
            return None;
        }
        let minutes =
            often.child("offset").and_then(|offset| minutes(offset.child("low").unwrap_or(offset)));
        // FHIR does not allow an offset for events that coincide with a meal.
        let minutes = minutes.filter(|minutes| *minutes > 0 && !code.starts_with('C'));
        return Some(
            json!({ "repeat": prune_empty(json!({ "when": [code], "offset": minutes })) }),
        );
    }
    let period = often.child("period")?;
    let (low, high) = (period.child("low"), period.child("high"));
    let shortest = low.or(high).unwrap_or(period);
    let value = number(shortest.attribute("value")?);
    let unit = match shortest.attribute("unit")? {
        unit @ ("s" | "min" | "h" | "d" | "wk" | "mo" | "a") => unit,
        _ => "",
    };
    let Some(value) = value.filter(|_| !unit.is_empty()) else {
        source.fault(period, "the period is not a valid interval between doses");
        return None;
    };
    let longest = high.filter(|_| low.is_some()).and_then(|high| number(high.attribute("value")?));
    Some(json!({ "repeat": prune_empty(json!({
        "frequency": 1,
        "period": value,
        "periodMax": longest,
        "periodUnit": unit,
    })) }))
}

fn minutes(offset: &Element) -> Option<u32> {
    let value: u32 = offset.attribute("value")?.parse().ok()?;
    match offset.attribute("unit")? {
        "min" => Some(value),
        "h" => value.checked_mul(60),
        _ => None,
    }
}
