//! Converts an Immunization to ORC, RXA and RXR segments.

use schema_hl7::write::MessageWriter;
use serde_json::Value;

use super::coded::{hl7_time, items, text, to_cwe};

/// The RXA-6 value for an unknown dose amount.
const AMOUNT_UNKNOWN: &str = "999";

/// Writes one vaccination.
pub(crate) fn vaccination(writer: &mut MessageWriter, given: &Value) {
    let filler = items(given, "identifier").next().map_or("", |one| text(one, "/value"));
    let filler = if filler.is_empty() { text(given, "/id") } else { filler };
    let number = writer.components(&[filler, "MEDULLA"]);
    writer.segment("ORC", &[(1, "RE".to_owned()), (3, number)]);
    let at = hl7_time(text(given, "/occurrenceDateTime"));
    let amount = given.pointer("/doseQuantity/value").map(Value::to_string);
    let unit = text(given, "/doseQuantity/code");
    let unit = if unit.is_empty() { text(given, "/doseQuantity/unit") } else { unit };
    let is_own = given.get("primarySource").and_then(Value::as_bool) == Some(true);
    let source =
        if is_own { ["00", "New immunization record"] } else { ["01", "Historical information"] };
    let source = writer.components(&[source[0], source[1], "NIP001"]);
    let maker = match text(given, "/manufacturer/identifier/value") {
        "" => writer.components(&["", text(given, "/manufacturer/display")]),
        code => writer.components(&[code, text(given, "/manufacturer/display"), "MVX"]),
    };
    let state = match text(given, "/status") {
        "completed" if given.get("isSubpotent").and_then(Value::as_bool) == Some(true) => "PA",
        "completed" => "CP",
        _ => "NA",
    };
    let reason = given.get("statusReason").unwrap_or(&Value::Null);
    let is_refused = text(reason, "/coding/0/code") == "PATOBJ";
    let state = if is_refused { "RE" } else { state };
    let fields = [
        (1, "0".to_owned()),
        (2, "1".to_owned()),
        (3, at.clone()),
        (4, at),
        (5, to_cwe(writer, given.get("vaccineCode").unwrap_or(&Value::Null))),
        (6, amount.unwrap_or_else(|| AMOUNT_UNKNOWN.to_owned())),
        (7, if unit.is_empty() { String::new() } else { writer.components(&[unit, unit, "UCUM"]) }),
        (9, source),
        (15, writer.escaped(text(given, "/lotNumber"))),
        (16, hl7_time(text(given, "/expirationDate"))),
        (17, maker),
        (18, to_cwe(writer, reason)),
        (20, state.to_owned()),
        (21, "A".to_owned()),
    ];
    writer.segment("RXA", &fields);
    let (route, site) = (given.get("route"), given.get("site"));
    if route.is_some() || site.is_some() {
        let [route, site] = [route, site].map(|one| to_cwe(writer, one.unwrap_or(&Value::Null)));
        writer.segment("RXR", &[(1, route), (2, site)]);
    }
}
