//! Converts a Patient to a PID segment.

use node_gateway::identity::Authorities;
use schema_hl7::write::{Field, MessageWriter, Part};
use serde_json::Value;

use super::coded::{hl7_time, identifier, items, text, to_cwe};

/// Maps `HumanName.use` to HL7 table 0200.
const NAME_USES: [(&str, &str); 6] = [
    ("official", "L"),
    ("usual", "D"),
    ("maiden", "M"),
    ("nickname", "N"),
    ("anonymous", "S"),
    ("old", "BAD"),
];
/// Maps `Address.use` to HL7 table 0190.
const ADDRESS_USES: [(&str, &str); 5] =
    [("home", "H"), ("work", "B"), ("temp", "C"), ("old", "BA"), ("billing", "BI")];
/// Maps `gender` to HL7 table 0001.
const GENDERS: [(&str, &str); 4] =
    [("female", "F"), ("male", "M"), ("other", "O"), ("unknown", "U")];

fn map_code(code: &str, rows: &[(&str, &'static str)]) -> &'static str {
    rows.iter().find(|(from, _)| *from == code).map_or("", |(_, to)| to)
}

/// Formats PID-3 with every patient identifier whose assigning authority passes `is_wanted`.
pub fn identifiers(
    writer: &MessageWriter,
    patient: &Value,
    known: &Authorities,
    is_wanted: impl Fn(&str) -> bool,
) -> String {
    let wanted = items(patient, "identifier").filter(|one| is_wanted(text(one, "/system")));
    let written = wanted.map(|one| identifier(writer, known, one)).filter(|one| !one.is_empty());
    writer.join_parts(Part::Repetition, &written.collect::<Vec<_>>())
}

/// Returns the PID fields except PID-3.
pub fn pid(writer: &MessageWriter, patient: &Value) -> Vec<Field> {
    let repeated = |name: &str, write: &dyn Fn(&Value) -> String| {
        let all: Vec<String> =
            items(patient, name).map(write).filter(|one| !one.is_empty()).collect();
        writer.join_parts(Part::Repetition, &all)
    };
    let is_work = |contact: &Value| text(contact, "/use") == "work";
    let gender = map_code(text(patient, "/gender"), &GENDERS);
    let deceased = patient.get("deceasedBoolean").and_then(Value::as_bool);
    let died_at = hl7_time(text(patient, "/deceasedDateTime"));
    let indicator = match (deceased, died_at.is_empty()) {
        (Some(true), _) | (None, false) => "Y",
        (Some(false), _) => "N",
        (None, true) => "",
    };
    let birth = patient.get("multipleBirthInteger").and_then(Value::as_u64);
    let is_multiple = patient.get("multipleBirthBoolean").and_then(Value::as_bool);
    let is_multiple = birth.map(|_| true).or(is_multiple);
    let language = patient.pointer("/communication/0/language").unwrap_or(&Value::Null);
    let marital = patient.get("maritalStatus").unwrap_or(&Value::Null);
    vec![
        (5, repeated("name", &|one| name(writer, one))),
        (7, hl7_time(text(patient, "/birthDate"))),
        (8, gender.to_owned()),
        (11, repeated("address", &|one| address(writer, one))),
        (13, repeated("telecom", &|one| contact(writer, one, !is_work(one)))),
        (14, repeated("telecom", &|one| contact(writer, one, is_work(one)))),
        (15, to_cwe(writer, language)),
        (16, to_cwe(writer, marital)),
        (24, is_multiple.map_or("", |is| if is { "Y" } else { "N" }).to_owned()),
        (25, birth.map(|order| order.to_string()).unwrap_or_default()),
        (29, died_at),
        (30, indicator.to_owned()),
    ]
}

fn name(writer: &MessageWriter, stated: &Value) -> String {
    let all = |member: &str| {
        let words = items(stated, member).filter_map(Value::as_str);
        words.collect::<Vec<_>>().join(" ")
    };
    let mut given = items(stated, "given").filter_map(Value::as_str);
    let first = given.next().unwrap_or_default();
    let others = given.collect::<Vec<_>>().join(" ");
    let family = text(stated, "/family");
    if family.is_empty() && first.is_empty() {
        return writer.components(&[text(stated, "/text")]);
    }
    let kind = map_code(text(stated, "/use"), &NAME_USES);
    let (prefix, suffix) = (all("prefix"), all("suffix"));
    writer.components(&[family, first, &others, &suffix, &prefix, "", kind])
}

fn address(writer: &MessageWriter, stated: &Value) -> String {
    let mut lines = items(stated, "line").filter_map(Value::as_str);
    let first = lines.next().unwrap_or_default();
    let others = lines.collect::<Vec<_>>().join(", ");
    let [city, state, zip, country] =
        ["/city", "/state", "/postalCode", "/country"].map(|place| text(stated, place));
    let is_whole = [first, city, state, zip, country].iter().all(|part| part.is_empty());
    let first = if is_whole { text(stated, "/text") } else { first };
    if first.is_empty() && is_whole {
        return String::new();
    }
    let kind = map_code(text(stated, "/use"), &ADDRESS_USES);
    writer.components(&[first, &others, city, state, zip, country, kind])
}

/// Formats a ContactPoint as XTN. Returns an empty string unless `is_here` is set.
fn contact(writer: &MessageWriter, stated: &Value, is_here: bool) -> String {
    let value = text(stated, "/value");
    if !is_here || value.is_empty() {
        return String::new();
    }
    let is_mobile = text(stated, "/use") == "mobile";
    let place = if text(stated, "/use") == "work" { "WPN" } else { "PRN" };
    match text(stated, "/system") {
        "email" => writer.components(&["", "NET", "Internet", value]),
        "fax" => writer.components(&[value, place, "FX"]),
        "pager" => writer.components(&[value, "BPN", "BP"]),
        _ if is_mobile => writer.components(&[value, "PRN", "CP"]),
        _ => writer.components(&[value, place, "PH"]),
    }
}

#[cfg(test)]
mod tests {
    use schema_hl7::Message;
    use schema_hl7::write::HeaderFields;
    use schema_types::time::Timestamp;
    use serde_json::json;

    use super::*;

    #[test]
    fn patient_is_written_with_all_available_fields() {
        let mut writer = MessageWriter::new(&HeaderFields {
            parties: [""; 4],
            at: Timestamp::from_unix_micros(0),
            kind: "ADT^A31",
            control_id: "1",
            version: "2.5",
            charset: "",
            profile: "",
        });
        let patient = json!({
            "resourceType": "Patient",
            "identifier": [
                { "system": "urn:medulla:authority:NORTH", "value": "4711",
                  "type": { "coding": [{ "code": "MR" }] } },
                { "system": "urn:oid:1.2.3", "value": "9" },
            ],
            "name": [{ "use": "official", "family": "Canary", "given": ["Ada", "Mae"] }],
            "birthDate": "1961-05-04",
            "gender": "female",
            "address": [{ "use": "home", "line": ["Way 1"], "city": "Ulm", "postalCode": "89073" }],
            "telecom": [{ "system": "phone", "value": "0731 1", "use": "home" },
                { "system": "email", "value": "ada@canary.example" }],
            "deceasedBoolean": false,
        });
        let known = Authorities::default();
        let mut fields = vec![(3, identifiers(&writer, &patient, &known, |_| true))];
        fields.extend(pid(&writer, &patient));
        writer.segment("PID", &fields);
        let bytes = writer.finish();
        let message = Message::parse(&bytes).unwrap();
        let raw = |number| message.field("PID", number).raw().to_owned();
        assert_eq!(raw(3), "4711^^^NORTH^MR~9^^^&1.2.3&ISO");
        assert_eq!(raw(5), "Canary^Ada^Mae^^^^L");
        assert_eq!((raw(7), raw(8), raw(30)), ("19610504".into(), "F".into(), "N".into()));
        assert_eq!(raw(11), "Way 1^^Ulm^^89073^^H");
        assert_eq!(raw(13), "0731 1^PRN^PH~^NET^Internet^ada@canary.example");
    }
}
