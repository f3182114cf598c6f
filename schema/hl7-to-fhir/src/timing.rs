//! Converts the repeat patterns of HL7 table 0335 to FHIR `Timing`.

use serde_json::{Number, Value, json};

use crate::datatypes::compact;
use crate::maps::Codes;

/// Converts a pattern such as `BID` or `Q6H`. Named patterns are defined in a code table as
/// `frequency period unit`, optionally preceded by the FHIR code (`TID=3 1 d`).
pub(crate) fn timing(pattern: &str, codes: Option<&Codes>) -> Option<Value> {
    if pattern.is_empty() {
        return None;
    }
    let stated = json!({ "text": pattern });
    let Some((to, words)) = codes.and_then(|codes| codes.get(pattern)) else {
        let repeat = every(pattern).or_else(|| times(pattern));
        return compact(json!({ "repeat": repeat, "code": stated }));
    };
    let mut words = words.split(' ');
    let mut next = || words.next().filter(|word| !word.is_empty());
    let number = |word: Option<&str>| word.and_then(|word| word.parse::<Number>().ok());
    let (frequency, period, unit) = (number(next()), number(next()), next());
    let repeat = match (frequency, period, unit) {
        (Some(frequency), Some(period), Some(unit)) => {
            json!({ "frequency": frequency, "period": period, "periodUnit": unit })
        }
        (Some(count), ..) => json!({ "count": count }),
        _ => Value::Null,
    };
    let system = codes.map(|codes| codes.system.as_str()).filter(|_| !to.is_empty());
    let coding = system.map(|system| json!([{ "system": system, "code": to }]));
    compact(json!({ "repeat": repeat, "code": { "coding": coding, "text": pattern } }))
}

/// Parses an interval pattern: `Q4H` means every four hours.
fn every(pattern: &str) -> Option<Value> {
    let rest = pattern.strip_prefix(['Q', 'q'])?;
    let digits = rest.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let unit = match rest.strip_prefix(digits)?.to_ascii_uppercase().as_str() {
        "S" => "s",
        "M" => "min",
        "H" => "h",
        "D" => "d",
        "W" => "wk",
        "L" => "mo",
        _ => return None,
    };
    let period: u32 = if digits.is_empty() { 1 } else { digits.parse().ok()? };
    (period > 0).then(|| json!({ "frequency": 1, "period": period, "periodUnit": unit }))
}

/// Parses a daily frequency pattern: `5ID` means five times a day.
fn times(pattern: &str) -> Option<Value> {
    let upper = pattern.to_ascii_uppercase();
    let times: u32 = upper.strip_suffix("ID")?.trim_end_matches('X').parse().ok()?;
    (times > 0).then(|| json!({ "frequency": times, "period": 1, "periodUnit": "d" }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_become_numbers() {
        let repeat = |pattern: &str| {
            let timing = timing(pattern, None).unwrap();
            ["frequency", "period", "periodUnit"].map(|part| timing["repeat"][part].to_string())
        };
        assert_eq!(repeat("Q6H"), ["1", "6", "\"h\""]);
        assert_eq!(repeat("QD"), ["1", "1", "\"d\""]);
        assert_eq!(repeat("5XID"), ["5", "1", "\"d\""]);
        assert_eq!(repeat("when needed")[0], "null");
        assert_eq!(timing("", None), None);
    }
}
