//! De-identification of addresses. Keeps the state, and the first three digits of the ZIP code if
//! that area has more than 20,000 residents, per 164.514(b)(2)(i)(B).

use serde_json::{Map, Value, json};

/// The areas with 20,000 or fewer residents in the 2020 census: the sums of table P1 of its
/// Demographic and Housing Characteristics over the ZIP Code Tabulation Areas with the same prefix.
const SMALL_AREAS: [&str; 18] = [
    "036", "059", "102", "202", "203", "204", "205", "369", "556", "692", "753", "772", "821",
    "823", "878", "879", "884", "893",
];
/// The prefixes with no residents in the census: PO boxes, offices, military addresses and
/// unassigned prefixes.
const EMPTY_AREAS: [&str; 104] = [
    "000", "001", "002", "003", "004", "005", "055", "090", "091", "092", "093", "094", "095",
    "096", "097", "098", "099", "192", "213", "269", "311", "332", "340", "343", "345", "348",
    "353", "375", "399", "419", "428", "429", "459", "509", "517", "518", "519", "529", "533",
    "536", "552", "555", "568", "569", "578", "579", "589", "621", "632", "642", "643", "649",
    "659", "663", "682", "694", "695", "696", "697", "698", "699", "702", "709", "715", "732",
    "733", "742", "771", "817", "818", "819", "839", "842", "848", "849", "854", "858", "861",
    "862", "866", "867", "868", "869", "872", "876", "885", "886", "887", "888", "889", "892",
    "896", "899", "901", "909", "929", "938", "942", "962", "963", "964", "965", "966", "987",
];

/// De-identifies an address or a list of addresses.
pub(crate) fn addresses(value: &Value) -> Value {
    let all = match value {
        Value::Array(all) => all.as_slice(),
        Value::Object(_) => std::slice::from_ref(value),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => &[],
    };
    Value::Array(all.iter().filter_map(address).collect())
}

fn address(value: &Value) -> Option<Value> {
    let text = |name: &str| value.get(name).and_then(Value::as_str);
    let mut kept = Map::new();
    let country = text("country").unwrap_or("US");
    let is_here = ["US", "USA"].contains(&country);
    // The rule's three-digit areas apply only to US ZIP codes.
    if let Some(code) = text("postalCode").filter(|_| is_here) {
        kept.insert("postalCode".to_owned(), json!(area(code)));
    }
    if let Some(state) = text("state").filter(|state| is_here && state.len() <= 20) {
        kept.insert("state".to_owned(), json!(state));
    }
    (!kept.is_empty()).then_some(Value::Object(kept))
}

fn area(code: &str) -> &str {
    let digits = code.get(..3).filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()));
    digits
        .filter(|digits| !SMALL_AREAS.contains(digits) && !EMPTY_AREAS.contains(digits))
        .unwrap_or("000")
}
