//! Converts observations and reports to OBR and OBX segments.

use schema_hl7::write::{Field, MessageWriter, Part};
use schema_types::Decimal;
use serde_json::Value;

use super::coded::{hl7_time, items, system_name, text, to_cwe};

/// Maps `Observation.status` and `DiagnosticReport.status` to HL7 tables 0085 and 0123.
const STATES: [(&str, &str, &str); 10] = [
    ("registered", "I", "I"),
    ("preliminary", "P", "P"),
    ("partial", "P", "A"),
    ("final", "F", "F"),
    ("amended", "C", "C"),
    ("corrected", "C", "C"),
    ("appended", "C", "C"),
    ("cancelled", "X", "X"),
    ("entered-in-error", "W", "X"),
    ("unknown", "I", "I"),
];
/// The maximum number of characters in a value sent as a string (`ST`) rather than as text (`TX`).
const STRING_CHARACTERS_MAX: usize = 199;
/// The maximum number of samples sent for one result. A longer series is truncated.
const SAMPLES_MAX: usize = 5_000;

/// Returns the category of an observation, such as `vital-signs` or `laboratory`. May be empty.
pub fn category_of(observation: &Value) -> &str {
    text(observation, "/category/0/coding/0/code")
}

/// A writer for the results of one message. Set ids start at 1.
pub struct ResultsWriter<'w> {
    /// The writer of the enclosing message.
    pub writer: &'w mut MessageWriter,
    /// The number of OBR segments written so far.
    orders: usize,
    /// The number of OBX segments written for the current order.
    results: usize,
}

impl<'w> ResultsWriter<'w> {
    /// Creates a writer that appends results to a message.
    pub const fn new(writer: &'w mut MessageWriter) -> Self {
        Self { writer, orders: 0, results: 0 }
    }

    /// Writes the OBR of a report. `number` is the filler order number to use if the report has
    /// none.
    pub fn report(&mut self, report: &Value, number: &str) {
        let writer = &*self.writer;
        let by_type = |code: &str| {
            let of_type = |one: &&Value| text(one, "/type/coding/0/code") == code;
            items(report, "identifier").find(of_type).map_or("", |one| text(one, "/value"))
        };
        let filler = by_type("FILL");
        let filler = if filler.is_empty() { number } else { filler };
        let (state, at) = (text(report, "/status"), effective(report));
        let section = text(report, "/category/0/coding/0/code");
        let fields = vec![
            (2, writer.escaped(by_type("PLAC"))),
            (3, writer.escaped(filler)),
            (4, to_cwe(writer, report.get("code").unwrap_or(&Value::Null))),
            (7, at),
            (22, hl7_time(text(report, "/issued"))),
            (24, writer.escaped(section)),
            (25, state_of(state).1.to_owned()),
        ];
        self.order(fields);
        let conclusion = text(report, "/conclusion");
        self.note(conclusion);
    }

    /// Writes an OBR with the given fields and the next set id (OBR-1).
    pub fn order(&mut self, mut fields: Vec<Field>) {
        (self.orders, self.results) = (self.orders + 1, 0);
        fields.insert(0, (1, self.orders.to_string()));
        self.writer.segment("OBR", &fields);
    }

    /// Writes the OBR of an observation that is not part of a report.
    pub fn standalone_order(&mut self, observation: &Value) {
        let writer = &*self.writer;
        let fields = vec![
            (3, writer.escaped(text(observation, "/id"))),
            (4, to_cwe(writer, observation.get("code").unwrap_or(&Value::Null))),
            (7, effective(observation)),
            (22, hl7_time(text(observation, "/issued"))),
            (25, state_of(text(observation, "/status")).1.to_owned()),
        ];
        self.order(fields);
    }

    /// Writes the OBR for vital signs that were measured together.
    pub fn vital_signs(&mut self, first: &Value) {
        let writer = &*self.writer;
        let fields = vec![
            (3, writer.escaped(text(first, "/id"))),
            (4, writer.components(&["85353-1", "Vital signs panel", "LN"])),
            (7, effective(first)),
            (22, hl7_time(text(first, "/issued"))),
            (25, state_of(text(first, "/status")).1.to_owned()),
        ];
        self.order(fields);
    }

    /// Writes the OBX of an observation, an OBX for each of its components, and its notes.
    pub fn observation(&mut self, observation: &Value) {
        let components: Vec<&Value> = items(observation, "component").collect();
        let has_value = value(self.writer, observation).is_some();
        if has_value || components.is_empty() {
            self.result(observation, observation, "");
        }
        for (index, component) in components.into_iter().enumerate() {
            self.result(observation, component, &(index + 1).to_string());
        }
        for note in items(observation, "note") {
            self.note(text(note, "/text"));
        }
    }

    fn result(&mut self, observation: &Value, part: &Value, sub_id: &str) {
        let writer = &*self.writer;
        let (kind, value) = value(writer, part).unwrap_or_default();
        let state = match (value.is_empty(), text(observation, "/status")) {
            // A result without a value cannot be final, so it gets the status `X`.
            (true, state) if state != "entered-in-error" => "X",
            (_, state) => state_of(state).0,
        };
        let flags = items(part, "interpretation").map(|one| text(one, "/coding/0/code"));
        let flags: Vec<String> = flags.map(|flag| writer.escaped(flag)).collect();
        let fields = vec![
            (2, kind.to_owned()),
            (3, to_cwe(writer, part.get("code").unwrap_or(&Value::Null))),
            (4, sub_id.to_owned()),
            (5, value),
            (6, unit(writer, part)),
            (7, writer.escaped(&range(part))),
            (8, writer.join_parts(Part::Repetition, &flags)),
            (11, state.to_owned()),
            (14, effective(observation)),
            (17, to_cwe(writer, observation.get("method").unwrap_or(&Value::Null))),
        ];
        self.obx(fields);
    }

    /// Writes an OBX with the given fields and the next set id (OBX-1).
    pub fn obx(&mut self, mut fields: Vec<Field>) {
        self.results += 1;
        fields.insert(0, (1, self.results.to_string()));
        self.writer.segment("OBX", &fields);
    }

    /// Writes an NTE for each line of a comment from the source system.
    fn note(&mut self, remark: &str) {
        let lines = remark.lines().filter(|line| !line.trim().is_empty());
        for (index, line) in lines.enumerate() {
            let (number, line) = ((index + 1).to_string(), self.writer.escaped(line));
            self.writer.segment("NTE", &[(1, number), (2, "L".to_owned()), (3, line)]);
        }
    }
}

/// Maps a FHIR status to OBX-11 and OBR-25.
fn state_of(status: &str) -> (&'static str, &'static str) {
    let known = STATES.iter().find(|(fhir, ..)| *fhir == status);
    known.map_or(("", ""), |(_, result, report)| (result, report))
}

/// Returns the clinically effective time in HL7 format.
pub fn effective(resource: &Value) -> String {
    let places = ["/effectiveDateTime", "/effectiveInstant", "/effectivePeriod/start", "/issued"];
    let stated = places.iter().map(|place| text(resource, place)).find(|text| !text.is_empty());
    hl7_time(stated.unwrap_or_default())
}

/// Formats a number with the digits that were received.
fn number(value: &Value, place: &str) -> String {
    value.pointer(place).filter(|one| one.is_number()).map(Value::to_string).unwrap_or_default()
}

/// Returns OBX-2 and OBX-5, or `None` if there is no value.
fn value(writer: &MessageWriter, part: &Value) -> Option<(&'static str, String)> {
    let fields = part.as_object()?;
    let (name, value) = fields.iter().find(|(name, _)| name.starts_with("value"))?;
    let structured = |parts: &[&str]| ("SN", writer.components(parts));
    Some(match name.as_str() {
        "valueQuantity" => {
            let amount = number(value, "/value");
            match text(value, "/comparator") {
                "" => ("NM", amount),
                sign => structured(&[sign, &amount]),
            }
        }
        "valueCodeableConcept" => ("CWE", to_cwe(writer, value)),
        "valueInteger" => ("NM", value.to_string()),
        "valueBoolean" => {
            let (code, word) = if value == &Value::Bool(true) { ("Y", "Yes") } else { ("N", "No") };
            ("CWE", writer.components(&[code, word, "HL70136"]))
        }
        "valueRange" => {
            structured(&["", &number(value, "/low/value"), "-", &number(value, "/high/value")])
        }
        "valueRatio" => {
            let [above, below] = ["/numerator/value", "/denominator/value"];
            structured(&["", &number(value, above), ":", &number(value, below)])
        }
        "valueDateTime" => ("TS", hl7_time(value.as_str().unwrap_or_default())),
        "valueTime" => ("TM", value.as_str().unwrap_or_default().replace(':', "")),
        "valuePeriod" => {
            let ends = ["/start", "/end"].map(|place| hl7_time(text(value, place)));
            ("DR", writer.join_parts(Part::Component, &ends))
        }
        "valueSampledData" => ("NA", samples(writer, value)),
        _ => {
            let stated = value.as_str().unwrap_or_default();
            let is_string =
                stated.chars().count() <= STRING_CHARACTERS_MAX && !stated.contains('\n');
            // Each line of a text becomes a repetition.
            let lines: Vec<String> = stated.lines().map(|line| writer.escaped(line)).collect();
            (if is_string { "ST" } else { "TX" }, writer.join_parts(Part::Repetition, &lines))
        }
    })
}

/// Formats the samples of a series, scaled to the unit of its `origin`.
fn samples(writer: &MessageWriter, series: &Value) -> String {
    let decimal = |place: &str, usual: Decimal| {
        let stated = number(series, place).parse::<Decimal>();
        stated.unwrap_or(usual)
    };
    let (origin, factor) =
        (decimal("/origin/value", Decimal::ZERO), decimal("/factor", Decimal::ONE));
    let number = |word: &str| {
        let number = word.parse::<Decimal>().ok()?;
        number.checked_mul(factor)?.checked_add(origin).map(|one| one.normalize().to_string())
    };
    let words = text(series, "/data").split_whitespace().take(SAMPLES_MAX);
    let numbers: Vec<String> = words.map(|word| number(word).unwrap_or_default()).collect();
    writer.join_parts(Part::Component, &numbers)
}

/// OBX-6.
fn unit(writer: &MessageWriter, part: &Value) -> String {
    let amount = ["/valueQuantity", "/valueRange/low", "/valueSampledData/origin"];
    let amount = amount.iter().find_map(|place| part.pointer(place));
    let Some(amount) = amount else { return String::new() };
    let (code, unit) = (text(amount, "/code"), text(amount, "/unit"));
    match code {
        "" => writer.components(&[unit]),
        code => {
            let unit = if unit.is_empty() { code } else { unit };
            writer.components(&[code, unit, &system_name(text(amount, "/system"))])
        }
    }
}

/// Formats the reference range for OBX-7.
fn range(part: &Value) -> String {
    let Some(range) = items(part, "referenceRange").next() else { return String::new() };
    let stated = text(range, "/text");
    if !stated.is_empty() {
        return stated.to_owned();
    }
    match (number(range, "/low/value").as_str(), number(range, "/high/value").as_str()) {
        ("", "") => String::new(),
        (low, "") => format!(">={low}"),
        ("", high) => format!("<={high}"),
        (low, high) => format!("{low}-{high}"),
    }
}

#[cfg(test)]
mod tests {
    use schema_hl7::write::HeaderFields;
    use schema_types::time::Timestamp;
    use serde_json::json;

    use super::*;

    fn written(write: impl Fn(&mut ResultsWriter<'_>)) -> Vec<String> {
        let header = HeaderFields {
            parties: [""; 4],
            at: Timestamp::from_unix_micros(0),
            kind: "ORU^R01",
            control_id: "1",
            version: "2.5.1",
            charset: "",
            profile: "",
        };
        let mut writer = MessageWriter::new(&header);
        write(&mut ResultsWriter::new(&mut writer));
        let text = String::from_utf8(writer.finish()).unwrap();
        text.split_terminator('\r').skip(1).map(str::to_owned).collect()
    }

    #[test]
    fn a_result_keeps_its_digits_unit_range_and_flag() {
        let text = r#"{ "id": "k1", "status": "final", "effectiveDateTime": "2026-11-20T08:00:00Z",
            "code": { "coding": [{ "system": "http://loinc.org", "code": "2823-3",
                "display": "Potassium" }] },
            "valueQuantity": { "value": 6.10, "unit": "mmol/L", "code": "mmol/L",
                "system": "http://unitsofmeasure.org", "comparator": ">" },
            "referenceRange": [{ "low": { "value": 3.5 }, "high": { "value": 5.10 } }],
            "interpretation": [{ "coding": [{ "code": "HH" }] }],
            "note": [{ "text": "hemolysed\nrepeat" }] }"#;
        let result: Value = serde_json::from_str(text).unwrap();
        let lines = written(|to| {
            to.standalone_order(&result);
            to.observation(&result);
        });
        let code = "2823-3^Potassium^LN";
        let time = "20261120080000+0000";
        assert_eq!(lines[0], format!("OBR|1||k1|{code}|||{time}||||||||||||||||||F"));
        let expected =
            format!("OBX|1|SN|{code}||>^6.10|mmol/L^mmol/L^UCUM|3.5-5.10|HH|||F|||{time}");
        assert_eq!(lines[1], expected);
        assert_eq!(lines[2..], ["NTE|1|L|hemolysed", "NTE|2|L|repeat"]);
    }

    #[test]
    fn components_are_written_as_separate_results() {
        let part = |code: &str, value: i32| {
            let code = json!({ "coding": [{ "code": code }] });
            json!({ "code": code, "valueQuantity": { "value": value } })
        };
        let pressure = json!({ "status": "final", "code": { "text": "Blood pressure" },
            "component": [part("8480-6", 120), part("8462-4", 80)] });
        let lines = written(|to| to.observation(&pressure));
        assert_eq!(lines, ["OBX|1|NM|8480-6|1|120||||||F", "OBX|2|NM|8462-4|2|80||||||F"]);
        let nothing = json!({ "status": "final", "code": { "text": "Weight" } });
        assert_eq!(written(|to| to.observation(&nothing)), ["OBX|1||^Weight||||||||X"]);
    }
}
