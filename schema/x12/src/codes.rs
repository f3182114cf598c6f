//! Converts diagnosis and procedure codes to FHIR.

use schema_conversion::{coding, concept};
use serde_json::{Value, json};

use crate::segment::Segment;
use crate::systems;

/// Converts a composite such as `HC:99213:25` to a procedure, drug or supply. Returns null if it
/// has no code.
pub(crate) fn product(segment: &Segment<'_>, position: usize) -> Value {
    let parts: Vec<&str> = segment.parts(position).collect();
    let at = |place: usize| parts.get(place).copied().unwrap_or_default();
    let (kind, code, words) = (at(0), at(1), at(6));
    if code.is_empty() {
        return Value::Null;
    }
    let mut product = json!({ "coding": [coding(product_system(kind, code), code, "")] });
    if !words.is_empty() {
        product["text"] = json!(words);
    }
    product
}

/// Returns the placeholder procedure for a line that has only a revenue code.
pub(crate) fn no_product() -> Value {
    concept(systems::ABSENT, "not-applicable", "Not Applicable")
}

/// The modifiers of a procedure.
pub(crate) fn modifiers(segment: &Segment<'_>, position: usize) -> Vec<Value> {
    let kind = segment.part(position, 1).to_owned();
    let modifiers = segment.parts(position).skip(2).take(4).filter(|code| !code.is_empty());
    modifiers.map(|code| concept(modifier_system(&kind, code), code, "")).collect()
}

/// Returns the code system of a modifier. Numeric modifiers are CPT; most others are HCPCS.
fn modifier_system(kind: &str, code: &str) -> &'static str {
    match kind {
        "AD" => systems::CDT,
        _ if code.bytes().all(|byte| byte.is_ascii_digit()) => systems::CPT,
        // The anaesthesia physical status modifiers are also CPT.
        _ if matches!(code, "P1" | "P2" | "P3" | "P4" | "P5" | "P6") => systems::CPT,
        _ => systems::HCPCS,
    }
}

fn product_system(kind: &str, code: &str) -> &'static str {
    match kind {
        // HCPCS Level I is CPT, whose codes start with a digit.
        "HC" | "CJ" if code.starts_with(|letter: char| letter.is_ascii_digit()) => systems::CPT,
        "HC" | "CJ" => systems::HCPCS,
        "AD" => systems::CDT,
        "N4" => systems::NDC,
        "HP" => systems::HIPPS,
        "NU" => systems::REVENUE,
        "ID" => systems::ICD_9_CM,
        "DC" => systems::ICD_10_CM,
        _ => "",
    }
}

/// Converts a diagnosis code, restoring the dot that X12 omits.
pub(crate) fn diagnosis(qualifier: &str, code: &str) -> Value {
    let is_tenth = qualifier.starts_with('A') && qualifier.len() == 3;
    let system = if is_tenth { systems::ICD_10_CM } else { systems::ICD_9_CM };
    let head = if !is_tenth && code.starts_with('E') { 4 } else { 3 };
    concept(system, &insert_dot(code, head), "")
}

/// Converts an inpatient procedure code. ICD-10-PCS codes have no dots.
pub(crate) fn procedure(qualifier: &str, code: &str) -> Value {
    match qualifier {
        "BBR" | "BBQ" => concept(systems::ICD_10_PCS, code, ""),
        "BP" | "BO" => concept(product_system("HC", code), code, ""),
        _ => concept(systems::ICD_9_CM, &insert_dot(code, 2), ""),
    }
}

fn insert_dot(code: &str, head: usize) -> String {
    match code.split_at_checked(head) {
        Some((head, rest)) if !rest.is_empty() && !code.contains('.') => format!("{head}.{rest}"),
        _ => code.to_owned(),
    }
}

/// A quantity with its unit, from a count and a unit code.
pub(crate) fn quantity(count: &str, unit: &str) -> Value {
    let unit = match unit {
        "MJ" => "min",
        "DA" => "d",
        "ME" => "mg",
        "ML" => "mL",
        "GR" => "g",
        "F2" => "[iU]",
        "LB" => "[lb_av]",
        "DH" => "[mi_us]",
        "MO" => "mo",
        _ => "",
    };
    schema_conversion::quantity(&plain_number(count), unit).unwrap_or_default()
}

/// Normalises a number for JSON, in which `.5` and `05` are invalid.
fn plain_number(text: &str) -> String {
    crate::context::amount(text).map_or_else(|| text.to_owned(), |amount| amount.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn diagnoses_have_their_dots() {
        let code = |qualifier, code| {
            let found = diagnosis(qualifier, code);
            let text = |name| found["coding"][0][name].as_str().unwrap().to_owned();
            (text("system"), text("code"))
        };
        let cases = [
            ("BK", "0340", systems::ICD_9_CM, "034.0"),
            ("BF", "V7389", systems::ICD_9_CM, "V73.89"),
            ("BN", "E8888", systems::ICD_9_CM, "E888.8"),
            ("BK", "884.2", systems::ICD_9_CM, "884.2"),
            ("BK", "496", systems::ICD_9_CM, "496"),
            ("ABK", "E1165", systems::ICD_10_CM, "E11.65"),
            ("ABF", "I10", systems::ICD_10_CM, "I10"),
        ];
        for (qualifier, text, system, expected) in cases {
            assert_eq!(code(qualifier, text), (system.to_owned(), expected.to_owned()));
        }
    }
}
