//! Extracts home monitoring plans: the recurring results that a `CarePlan` or `ServiceRequest`
//! expects, the limits that a safety `Goal` sets, and the time zone of a `Patient`.

use schema_types::Decimal;
use schema_types::measure::{LOINC_SYSTEM, Measure, UnitClues};
use schema_types::patient::{ExpectedResult, LimitSign, MonitoringPlan, PersonalLimit, ResultKind};
use serde_json::Value;

use super::ExtractContext;
use super::observation::decimal;
use super::paths::{concept_codes, text, to_interval};
use super::timing::{Times, duration_minutes, times};
use crate::resource::Resource;

/// The maximum number of expected results and limits in one resource (LIM-1). A resource with more
/// is rejected.
pub const EXPECTED_MAX: usize = 64;
/// The extension that specifies the grace period before a missing result is reported. It is a
/// `Duration` on a `Timing` or on the enclosing element.
pub const GRACE: &str = "urn:medulla:grace";
/// The extension that specifies how many consecutive values must be outside the target of a safety
/// `Goal`.
pub const TIMES_IN_A_ROW: &str = "urn:medulla:times-in-a-row";
/// The time zone extensions: the FHIR R5 one for a location or person, and its R4 counterpart for a
/// time.
const ZONES: [&str; 2] = [
    "http://hl7.org/fhir/StructureDefinition/timezone",
    "http://hl7.org/fhir/StructureDefinition/tz-code",
];
const SNOMED: &str = "http://snomed.info/sct";
const CODE_LENGTH_MAX: usize = 20;
const GRACE_MINUTES_MAX: i64 = 31 * 24 * 60;

/// Extracts the monitoring plan of a resource, which is empty for most resources. Returns `None` if
/// the plan exceeds the limit.
pub(super) fn plan(resource: &Resource, context: &ExtractContext) -> Option<MonitoringPlan> {
    let value = resource.value();
    let mut plan = MonitoringPlan::default();
    match resource.resource_type() {
        "Patient" => {
            plan.zone = zone_of_person(value).unwrap_or_default().to_owned();
            return Some(plan);
        }
        "CarePlan" => care_plan(&mut plan, value, context)?,
        "ServiceRequest" if is_for_home(value) => request(&mut plan, value, context)?,
        "Goal" => goal(&mut plan, value),
        _ => return Some(plan),
    }
    if plan.expected.len() + plan.limits.len() > EXPECTED_MAX {
        return None;
    }
    if !plan.expected.is_empty() {
        let stated =
            ["/_period/start", "/period/_start", "/occurrenceTiming/repeat/boundsPeriod/_start"];
        let elements = stated.iter().filter_map(|path| value.pointer(path)).chain([value]);
        plan.zone = elements.into_iter().find_map(zone).unwrap_or_default().to_owned();
    }
    Some(plan)
}

fn list<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    value.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn extension<'a>(element: &'a Value, url: &str) -> Option<&'a Value> {
    list(element, "extension").iter().find(|extension| text(extension, "url") == url)
}

fn zone(element: &Value) -> Option<&str> {
    let extension = ZONES.iter().find_map(|url| extension(element, url))?;
    let zone = extension.get("valueCode").or_else(|| extension.get("valueString"))?;
    zone.as_str().filter(|zone| !zone.is_empty())
}

fn zone_of_person(patient: &Value) -> Option<&str> {
    zone(patient).or_else(|| list(patient, "address").iter().find_map(zone))
}

fn is_active_request(request: &Value) -> bool {
    text(request, "status") == "active"
        && !matches!(text(request, "intent"), "proposal" | "option")
        && request.get("doNotPerform") != Some(&Value::Bool(true))
}

/// Returns whether a request is for home monitoring. An order within an encounter is performed by
/// nurses, unless it specifies the patient or a related person as the performer, or the home as the
/// location.
fn is_for_home(request: &Value) -> bool {
    let by_patient = list(request, "performer").iter().any(|performer| {
        let reference = text(performer, "reference");
        ["Patient/", "RelatedPerson/"].iter().any(|kind| reference.contains(kind))
    });
    let at_home = list(request, "locationCode").iter().flat_map(concept_codes);
    let at_home = at_home.into_iter().any(|code| matches!(code.code.as_str(), "PTRES" | "HOME"));
    request.get("encounter").is_none() || by_patient || at_home
}

fn care_plan(plan: &mut MonitoringPlan, value: &Value, context: &ExtractContext) -> Option<()> {
    if !is_active_request(value) {
        return Some(());
    }
    let period = value.get("period").and_then(to_interval);
    let first = plan.expected.len();
    for activity in list(value, "activity") {
        let Some(detail) = activity.get("detail") else { continue };
        let is_over = ["on-hold", "completed", "cancelled", "stopped", "entered-in-error"]
            .contains(&text(detail, "status"));
        let is_measuring = matches!(text(detail, "kind"), "" | "ServiceRequest" | "Task");
        let is_selected = detail.get("doNotPerform") != Some(&Value::Bool(true));
        if let Some(timing) = detail.get("scheduledTiming")
            && !is_over
            && is_measuring
            && is_selected
        {
            add_expected_results(plan, detail, timing, context)?;
        }
    }
    for contained in list(value, "contained") {
        match text(contained, "resourceType") {
            "ServiceRequest" => request(plan, contained, context)?,
            "Goal" => goal(plan, contained),
            _ => {}
        }
    }
    if let Some(period) = period {
        for expected in plan.expected.iter_mut().skip(first) {
            expected.from = expected.from.max(period.begin);
            expected.until = expected.until.min(period.end);
        }
    }
    Some(())
}

fn request(plan: &mut MonitoringPlan, value: &Value, context: &ExtractContext) -> Option<()> {
    match value.get("occurrenceTiming").filter(|_| is_active_request(value)) {
        Some(timing) => add_expected_results(plan, value, timing, context),
        None => Some(()),
    }
}

/// Adds the expected results of an element with a code and a timing. Returns `None` if the limit is
/// exceeded.
fn add_expected_results(
    plan: &mut MonitoringPlan,
    coded: &Value,
    timing: &Value,
    context: &ExtractContext,
) -> Option<()> {
    let Some(what) = coded.get("code").and_then(result_kind) else { return Some(()) };
    let grace = [timing, coded].into_iter().find_map(|element| {
        let minutes = duration_minutes(extension(element, GRACE)?.get("valueDuration")?)?;
        u32::try_from(minutes.clamp(0, GRACE_MINUTES_MAX)).ok()
    });
    for Times { rhythm, from, until, grace_minutes } in times(timing, context.received_at)? {
        let grace_minutes = grace.unwrap_or(grace_minutes);
        let what = what.clone();
        plan.expected.push(ExpectedResult { what, rhythm, grace_minutes, from, until });
    }
    (plan.expected.len() <= EXPECTED_MAX).then_some(())
}

/// Returns the kind of result that fulfils a coded activity. Activities that produce no result are
/// not monitored.
fn result_kind(concept: &Value) -> Option<ResultKind> {
    let codes = concept_codes(concept);
    let by_words = |words: &str| {
        measure_from_text(words).filter(|_| codes.iter().all(|one| one.code.is_empty()))
    };
    let measured = codes
        .iter()
        .find_map(|code| measure(&code.system, &code.code).or_else(|| by_words(&code.display)));
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || letter == '-';
    let loinc = codes.into_iter().find(|code| {
        let is_plain = code.code.chars().all(is_letter) && !code.code.is_empty();
        code.system == LOINC_SYSTEM && is_plain && code.code.len() <= CODE_LENGTH_MAX
    });
    let by_code = loinc.map(|code| ResultKind::Code(score_of_panel(&code.code).to_owned()));
    measured.map(ResultKind::Measure).or(by_code)
}

/// Returns the measure for a code, including the codes of panels and measurement procedures.
fn measure(system: &str, code: &str) -> Option<Measure> {
    let by_act = match (system, code) {
        (LOINC_SYSTEM, "85354-9" | "55284-4" | "35094-2")
        | (
            SNOMED,
            "75367002" | "46973005" | "135840009" | "413153004" | "271649006" | "72313002",
        ) => Measure::SystolicPressure,
        (SNOMED, "271650006") => Measure::DiastolicPressure,
        (SNOMED, "364075005" | "78564009" | "65653002") => Measure::HeartRate,
        (SNOMED, "27113001" | "39857003" | "307818003") => Measure::BodyWeight,
        (SNOMED, "386725007" | "56342008") => Measure::BodyTemperature,
        (SNOMED, "86290005") => Measure::RespiratoryRate,
        (SNOMED, "431314004" | "103228002") => Measure::OxygenSaturation,
        (SNOMED, "33747003" | "308113006" | "302789003") => Measure::Glucose,
        _ => return Measure::from_code(system, code),
    };
    Some(by_act)
}

/// Returns the measure for a free-text name without a code.
fn measure_from_text(words: &str) -> Option<Measure> {
    let plain = words.trim().to_ascii_lowercase();
    let by_convention = match plain.as_str() {
        "blood pressure" => Measure::SystolicPressure,
        "pulse" => Measure::HeartRate,
        "weight" => Measure::BodyWeight,
        "temperature" => Measure::BodyTemperature,
        "blood glucose" | "blood sugar" => Measure::Glucose,
        "spo2" => Measure::OxygenSaturation,
        _ => {
            let label = plain.replace(' ', "-");
            return Measure::ALL.iter().copied().find(|measure| measure.label() == label);
        }
    };
    Some(by_convention)
}

/// Maps the LOINC code of a questionnaire panel (PHQ-9, GAD-7, PHQ-2) to that of its total score,
/// which is the result that monitoring expects.
fn score_of_panel(code: &str) -> &str {
    match code {
        "44249-1" => "44261-6",
        "69737-5" => "70274-6",
        "55757-9" => "55758-7",
        code => code,
    }
}

/// Adds the targets of a patient safety goal as limits. Values outside them raise an alert.
fn goal(plan: &mut MonitoringPlan, value: &Value) {
    let is_pursued = matches!(text(value, "lifecycleStatus"), "active" | "accepted");
    let categories = list(value, "category").iter().flat_map(concept_codes);
    if !is_pursued || !categories.into_iter().any(|category| category.code == "safety") {
        return;
    }
    for target in list(value, "target") {
        let codes = target.get("measure").map(concept_codes).unwrap_or_default();
        let found = codes
            .iter()
            .find_map(|code| measure(&code.system, &code.code).map(|measure| (measure, code)));
        let Some((measure, code)) = found else { continue };
        let times = extension(target, TIMES_IN_A_ROW).and_then(|extension| {
            let number =
                extension.get("valuePositiveInt").or_else(|| extension.get("valueInteger"));
            u8::try_from(number?.as_u64()?).ok()
        });
        let mut limit = |sign: LimitSign, quantity: &Value| {
            if let Some(value) = in_unit_of(measure, (&code.system, &code.code), quantity) {
                let times = times.unwrap_or(1).max(1);
                plan.limits.push(PersonalLimit { measure, sign, value, times });
            }
        };
        if let Some(low) = target.pointer("/detailRange/low") {
            limit(LimitSign::Below, low);
        }
        if let Some(high) = target.pointer("/detailRange/high") {
            limit(LimitSign::Above, high);
        }
        if let Some(quantity) = target.get("detailQuantity") {
            match text(quantity, "comparator") {
                "<" => limit(LimitSign::AtLeast, quantity),
                "<=" => limit(LimitSign::Above, quantity),
                ">" => limit(LimitSign::AtMost, quantity),
                ">=" => limit(LimitSign::Below, quantity),
                _ => {}
            }
        }
    }
}

fn in_unit_of(measure: Measure, code: (&str, &str), quantity: &Value) -> Option<Decimal> {
    let value = quantity.get("value").and_then(decimal)?;
    let units = [text(quantity, "code"), text(quantity, "unit")];
    let stated: Vec<&str> = units.into_iter().filter(|unit| !unit.is_empty()).collect();
    let clues = UnitClues { units: &stated, code, range: None, default_unit: Some(measure.unit()) };
    measure.read(value, &clues).ok().map(|reading| reading.value)
}
