//! Converts implants and medical equipment, including their unique device identifiers (UDI).

use chrono::NaiveDate;
use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{absent, prune_empty};
use crate::statement::medication::product;
use crate::statement::{Statement, inner};
use crate::xml::Element;

/// The OID root of identifiers that contain a complete UDI barcode.
const UDI: &str = "2.16.840.1.113883.3.3719";
/// The separator that terminates variable-length barcode fields.
const GROUP: char = '\u{1d}';

/// The fields of a GS1 barcode.
#[derive(Debug, Default, PartialEq, Eq)]
struct Barcode {
    device: Option<String>,
    lot: Option<String>,
    serial: Option<String>,
    manufactured: Option<String>,
    expires: Option<String>,
}

/// Adds a patient's device and a `DeviceUseStatement` with the start of its use.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let roles = element.children("participant").filter_map(|one| one.child("participantRole"));
    let roles: Vec<&'a Element> =
        roles.filter(|role| role.child("playingDevice").is_some()).collect();
    let mut devices: Vec<Value> = roles.into_iter().map(|role| device(document, role)).collect();
    devices.retain(|device| !device.is_null());
    if devices.is_empty() {
        let kind = product(&document.source, element.child("product"));
        let words = document.source.words(element.child("text"));
        let kind = if kind.is_null() { prune_empty(json!({ "text": words })) } else { kind };
        if kind.is_null() {
            document.source.fault(element, "the supply does not specify a product");
            return inner(document, statement);
        }
        let resource =
            json!({ "resourceType": "Device", "type": kind, "patient": document.person });
        devices.push(document.add(element, resource));
    }
    let mut manufactured = Vec::new();
    for device in devices {
        let source = &document.source;
        let state = element.child("statusCode").and_then(|status| status.attribute("code"));
        // The status `completed` means that the device was supplied, which is when its use starts,
        // so it maps to `active`.
        let status = match state {
            Some("nullified") => "entered-in-error",
            Some("aborted" | "cancelled") => "stopped",
            Some("suspended" | "held") => "on-hold",
            Some(_) | None => "active",
        };
        let since = source.time(element.child("effectiveTime"));
        let resource = json!({
            "resourceType": "DeviceUseStatement",
            "identifier": source.identifiers(element),
            "status": status,
            "subject": document.person,
            "timingPeriod": { "start": since },
            "device": device,
        });
        manufactured.push(document.add(element, resource));
        manufactured.push(device);
    }
    manufactured.extend(inner(document, statement));
    manufactured
}

/// Adds a `Device` from a product role in a procedure or supply.
pub(crate) fn device<'a>(document: &mut Document<'a>, role: &'a Element) -> Value {
    let source = &document.source;
    let Some(device) = role.child("playingDevice") else { return Value::Null };
    let maker = role.child("scopingEntity");
    let maker =
        source.words(maker.and_then(|maker| maker.child("desc").or_else(|| maker.child("name"))));
    let barcode = role.children("id").find(|id| id.attribute("root") == Some(UDI));
    let barcode = barcode.and_then(|id| id.attribute("extension"));
    let udi = barcode.map(read_barcode).unwrap_or_default();
    let carrier = barcode.map(|text| {
        let issuer = udi.device.as_ref().map(|_| "http://hl7.org/fhir/NamingSystem/gs1-di");
        prune_empty(json!({ "deviceIdentifier": udi.device, "issuer": issuer, "carrierHRF": text }))
    });
    let kind = source.concept(device.child("code"));
    let resource = json!({
        "resourceType": "Device",
        "identifier": source.identifiers(role),
        "udiCarrier": [carrier],
        "manufacturer": maker,
        "manufactureDate": udi.manufactured,
        "expirationDate": udi.expires,
        "lotNumber": udi.lot,
        "serialNumber": udi.serial,
        "modelNumber": source.words(device.child("manufacturerModelName")),
        "type": if kind.is_null() { absent(device.child("code")) } else { kind },
        "patient": document.person,
    });
    document.add(role, resource)
}

/// Parses the human-readable form of a GS1 barcode: `(01)` device, `(10)` lot, `(11)` manufacture
/// date, `(17)` expiry date and `(21)` serial number.
fn read_barcode(text: &str) -> Barcode {
    let mut barcode = Barcode::default();
    let mut parts = text.split('(');
    parts.next();
    for part in parts {
        let Some((name, value)) = part.split_once(')') else { continue };
        let value = value.trim_matches(|letter: char| letter.is_whitespace() || letter == GROUP);
        let value = (!value.is_empty()).then(|| value.to_owned());
        match name {
            "01" => barcode.device = value,
            "10" => barcode.lot = value,
            "21" => barcode.serial = value,
            "11" => barcode.manufactured = value.as_deref().and_then(day),
            "17" => barcode.expires = value.as_deref().and_then(day),
            _ => {}
        }
    }
    barcode
}

fn day(text: &str) -> Option<String> {
    let day = NaiveDate::parse_from_str(&format!("20{text}"), "%Y%m%d").ok()?;
    Some(day.format("%Y-%m-%d").to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lot_and_dates_are_parsed_from_a_barcode() {
        let text = "(01)00848486001048(11)160330(10)ABC124(17)160542(21)7";
        let expected = Barcode {
            device: Some("00848486001048".to_owned()),
            lot: Some("ABC124".to_owned()),
            serial: Some("7".to_owned()),
            manufactured: Some("2016-03-30".to_owned()),
            expires: None,
        };
        assert_eq!(read_barcode(text), expected);
        assert_eq!(read_barcode("+H123PARTNO1234567890120/$$420020216"), Barcode::default());
    }
}
