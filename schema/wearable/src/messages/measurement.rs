//! Converts the measurements in a message to Observations.

use schema_conversion::{coding, concept, strip_empty_json};
use schema_types::Decimal;
use serde_json::{Map, Value, json};

use super::names::{HOUSEKEEPING, normalise_name};
use crate::observation::{LOINC, quantity};
use crate::skipped::Problem;

const MDC: &str = "urn:iso:std:iso:11073:10101";
const CATEGORIES: &str = "http://terminology.hl7.org/CodeSystem/observation-category";
/// The skip reason for the value of a sensor that is off.
pub(super) const SENSOR_OFF: &str = "the sensor measured nothing";
const UNKNOWN: &str = "the name of the measurement is not recognised";
const ABSENT: &str = "http://terminology.hl7.org/CodeSystem/data-absent-reason";

/// The definition of a measurement and the names by which it is sent.
struct Kind {
    names: &'static [&'static str],
    group: Group,
    unit: &'static str,
    /// LOINC code and display; empty where LOINC has none.
    loinc: (&'static str, &'static str),
    /// IEEE 11073-10101 code and reference id.
    mdc: (&'static str, &'static str),
}

/// How measurements are grouped into Observations.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    Alone(&'static str),
    Pressure,
    Pump,
}

const fn vital(
    names: &'static [&'static str],
    unit: &'static str,
    loinc: (&'static str, &'static str),
    mdc: (&'static str, &'static str),
) -> Kind {
    Kind { names, group: Group::Alone("vital-signs"), unit, loinc, mdc }
}

const HEART: (&str, &str) = ("147842", "MDC_ECG_HEART_RATE");
const OXYGEN: &str = "Oxygen saturation in Arterial blood by Pulse oximetry";
const MASS: (&str, &str) = ("188736", "MDC_MASS_BODY_ACTUAL");
const WEIGHT: (&str, &str) = ("29463-7", "Body weight");
const GLUCOSE: (&str, &str) = ("160020", "MDC_CONC_GLU_GEN");
const TEMPERATURE: (&str, &str) = ("8310-5", "Body temperature");
const BODY: (&str, &str) = ("150364", "MDC_TEMP_BODY");

const fn pressure(
    names: &'static [&'static str],
    loinc: (&'static str, &'static str),
    mdc: (&'static str, &'static str),
) -> Kind {
    Kind { names, group: Group::Pressure, unit: "mm[Hg]", loinc, mdc }
}

const KINDS: [Kind; 20] = [
    vital(&["hr", "heartrate", "ecghr", "hrbpm"], "/min", ("8867-4", "Heart rate"), HEART),
    vital(
        &["pr", "pulse", "pulserate"],
        "/min",
        ("8889-8", "Heart rate by Pulse oximetry"),
        ("149530", "MDC_PULS_OXIM_PULS_RATE"),
    ),
    vital(
        &["spo2", "sao2", "oxygensaturation", "o2sat"],
        "%",
        ("59408-5", OXYGEN),
        ("150456", "MDC_PULS_OXIM_SAT_O2"),
    ),
    vital(
        &["rr", "resp", "resprate", "respiratoryrate", "respirationrate"],
        "/min",
        ("9279-1", "Respiratory rate"),
        ("151562", "MDC_RESP_RATE"),
    ),
    vital(
        &["tempc", "temp", "temperature", "bodytemp", "bodytemperature"],
        "Cel",
        TEMPERATURE,
        BODY,
    ),
    vital(&["tempf"], "[degF]", TEMPERATURE, BODY),
    vital(&["skintempc", "skintemp", "tskin"], "Cel", ("", ""), ("150388", "MDC_TEMP_SKIN")),
    vital(
        &["pi", "perfusionindex"],
        "%",
        ("61006-3", "Perfusion index Tissue by Pulse oximetry"),
        ("150488", "MDC_BLD_PERF_INDEX"),
    ),
    vital(&["kg", "weight", "weightkg", "bodyweight"], "kg", WEIGHT, MASS),
    vital(&["lb", "weightlb"], "[lb_av]", WEIGHT, MASS),
    Kind {
        names: &["mgdl", "glucose", "glucosemgdl", "bloodglucose"],
        group: Group::Alone("laboratory"),
        unit: "mg/dL",
        loinc: ("2339-0", "Glucose [Mass/volume] in Blood"),
        mdc: GLUCOSE,
    },
    Kind {
        names: &["mmoll", "glucosemmoll"],
        group: Group::Alone("laboratory"),
        unit: "mmol/L",
        loinc: ("15074-8", "Glucose [Moles/volume] in Blood"),
        mdc: GLUCOSE,
    },
    Kind {
        names: &["steps", "stepcount"],
        group: Group::Alone("activity"),
        unit: "{steps}",
        loinc: ("55423-8", "Number of steps in unspecified time Pedometer"),
        mdc: ("", ""),
    },
    vital(&["etco2"], "mm[Hg]", ("", ""), ("151708", "MDC_AWAY_CO2_ET")),
    pressure(
        &["bphigh", "sys", "systolic", "sbp", "nibpsys", "bpsys"],
        ("8480-6", "Systolic blood pressure"),
        ("150021", "MDC_PRESS_BLD_NONINV_SYS"),
    ),
    pressure(
        &["bplow", "dia", "diastolic", "dbp", "nibpdia", "bpdia"],
        ("8462-4", "Diastolic blood pressure"),
        ("150022", "MDC_PRESS_BLD_NONINV_DIA"),
    ),
    pressure(
        &["map", "mean", "nibpmap", "nibpmean"],
        ("8478-0", "Mean blood pressure"),
        ("150023", "MDC_PRESS_BLD_NONINV_MEAN"),
    ),
    Kind {
        names: &["ratemlh", "rate", "flowrate", "infusionrate"],
        group: Group::Pump,
        unit: "mL/h",
        loinc: ("", ""),
        mdc: ("157784", "MDC_FLOW_FLUID_PUMP"),
    },
    Kind {
        names: &["vtbi", "volumetobeinfused"],
        group: Group::Pump,
        unit: "mL",
        loinc: ("", ""),
        mdc: ("157884", "MDC_VOL_FLUID_TBI"),
    },
    Kind {
        names: &["volumeinfused", "vi"],
        group: Group::Pump,
        unit: "mL",
        loinc: ("", ""),
        mdc: ("157864", "MDC_VOL_FLUID_DELIV"),
    },
];

impl Kind {
    fn code(&self) -> Value {
        let (code, display) = self.loinc;
        let loinc = (!code.is_empty()).then(|| coding(LOINC, code, display));
        let (code, display) = self.mdc;
        let mdc = (!code.is_empty()).then(|| coding(MDC, code, display));
        json!({ "coding": loinc.into_iter().chain(mdc).collect::<Vec<_>>() })
    }
}

/// The Observations and problems found in a message.
#[derive(Default)]
pub(super) struct Found {
    pub(super) observations: Vec<Value>,
    pub(super) problems: Vec<Problem>,
}

/// A sensor reading.
enum Reading {
    Measured(Decimal),
    Off,
}

/// Converts measurements taken at the same time to Observations.
pub(super) fn observations(values: &Map<String, Value>, at: Option<&str>) -> Found {
    let mut found = Found::default();
    let (mut pressures, mut pump) = (Vec::new(), Vec::new());
    let (mut is_pressure, mut words) = (false, Vec::new());
    for (name, value) in flatten_members(values) {
        let Some(kind) =
            KINDS.iter().find(|kind| kind.names.contains(&normalise_name(&name).as_str()))
        else {
            match value {
                Value::String(text) if !text.trim().is_empty() => words.push((name, text.clone())),
                Value::Number(_) if HOUSEKEEPING.contains(&normalise_name(&name).as_str()) => {}
                Value::Number(_) => found.problems.push(Problem::kind(name, UNKNOWN)),
                Value::Array(_) | Value::Object(_) if has_number(value) => {
                    found.problems.push(Problem::kind(name, UNKNOWN));
                }
                // Empty and Boolean values describe the device, not the patient, so they are
                // ignored.
                Value::Null
                | Value::Bool(_)
                | Value::String(_)
                | Value::Array(_)
                | Value::Object(_) => {}
            }
            continue;
        };
        let reading = reading(value);
        if matches!(reading, Reading::Off) {
            let is_unread = number(value).is_none() && has_number(value);
            let reason = if is_unread { "expected a single number" } else { SENSOR_OFF };
            found.problems.push(Problem::value(name.as_str(), reason));
        }
        let part = part(kind, &reading);
        match (kind.group, reading) {
            (Group::Pressure, reading) => {
                is_pressure |= matches!(reading, Reading::Measured(_));
                pressures.push(part);
            }
            (Group::Pump, Reading::Measured(_)) => pump.push(part),
            (Group::Alone(category), Reading::Measured(_)) => {
                found.observations.push(observation(category, part, at));
            }
            (Group::Pump | Group::Alone(_), Reading::Off) => {}
        }
    }
    if is_pressure {
        let code = concept(LOINC, "85354-9", "Blood pressure panel with all children optional");
        let panel = json!({ "code": code, "component": pressures });
        found.observations.push(observation("vital-signs", panel, at));
    }
    let words = words
        .into_iter()
        .map(|(name, text)| json!({ "code": { "text": name }, "valueString": text }));
    if !pump.is_empty() {
        pump.extend(words);
        let panel = json!({ "code": { "text": "Infusion pump" }, "component": pump });
        found.observations.push(observation("therapy", panel, at));
    } else if let [Value::Object(only)] = found.observations.as_mut_slice() {
        // Text members next to a single value qualify it, for example whether the patient had
        // eaten.
        let words: Vec<Value> = words.collect();
        if !words.is_empty() && !only.contains_key("component") {
            only.insert("component".to_owned(), json!(words));
        }
    }
    found
}

/// Whether a name is that of a measurement.
pub(super) fn is_measurement_name(name: &str) -> bool {
    let name = normalise_name(name);
    KINDS.iter().any(|kind| kind.names.contains(&name.as_str()))
}

/// Whether a value contains a digit anywhere, so that ignoring it could lose a measurement.
fn has_number(value: &Value) -> bool {
    match value {
        Value::Number(_) => true,
        Value::String(text) => text.bytes().any(|byte| byte.is_ascii_digit()),
        Value::Array(items) => items.iter().any(has_number),
        Value::Object(members) => members.values().any(has_number),
        Value::Null | Value::Bool(_) => false,
    }
}

/// Flattens nested members, such as `nibp.sys`.
fn flatten_members(values: &Map<String, Value>) -> Vec<(String, &Value)> {
    let mut flat = Vec::new();
    for (name, value) in values {
        match value {
            Value::Object(inner) if inner.contains_key("value") => {
                flat.extend(inner.get("value").map(|value| (name.clone(), value)));
            }
            Value::Object(inner) => {
                flat.extend(inner.iter().map(|(inner, value)| (format!("{name}.{inner}"), value)));
            }
            Value::Null
            | Value::Bool(_)
            | Value::Number(_)
            | Value::String(_)
            | Value::Array(_) => flat.push((name.clone(), value)),
        }
    }
    let of_known = |name: &String| {
        let last = name.rsplit('.').next().unwrap_or(name);
        if is_measurement_name(name) { name.clone() } else { last.to_owned() }
    };
    flat.into_iter().map(|(name, value)| (of_known(&name), value)).collect()
}

/// Classifies a value. Negative numbers and maximum-integer sentinels, such as all ones in 16 or 32
/// bits, mean that the sensor is off.
fn reading(value: &Value) -> Reading {
    const FULL: [i64; 6] = [32_767, 65_535, 8_388_607, 16_777_215, 2_147_483_647, 4_294_967_295];
    let is_measured = |number: &Decimal| {
        !number.is_sign_negative() && !FULL.iter().any(|full| Decimal::from(*full) == *number)
    };
    number(value).filter(is_measured).map_or(Reading::Off, Reading::Measured)
}

fn number(value: &Value) -> Option<Decimal> {
    let text = match value {
        Value::Number(number) => number.to_string(),
        Value::String(text) => text.trim().to_owned(),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => return None,
    };
    text.parse().ok().or_else(|| Decimal::from_scientific(&text).ok())
}

fn part(kind: &Kind, reading: &Reading) -> Value {
    match reading {
        Reading::Measured(value) => {
            json!({ "code": kind.code(), "valueQuantity": quantity(*value, kind.unit) })
        }
        Reading::Off => {
            json!({ "code": kind.code(), "dataAbsentReason": concept(ABSENT, "error", "Error") })
        }
    }
}

fn observation(category: &str, part: Value, at: Option<&str>) -> Value {
    let mut resource = json!({
        "resourceType": "Observation",
        "status": "final",
        "category": [{ "coding": [coding(CATEGORIES, category, "")] }],
        "effectiveDateTime": at,
    });
    if let (Value::Object(resource), Value::Object(part)) = (&mut resource, part) {
        resource.extend(part);
    }
    strip_empty_json(resource)
}
