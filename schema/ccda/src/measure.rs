//! Converts observation values: quantities, ranges and the other CDA data types.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use schema_types::units::unit_code;
use serde_json::{Number, Value, json};

use crate::source::{Source, absent, absent_reason, prune_empty};
use crate::xml::Element;

/// The extension for an attachment value, which an R4 `Observation` cannot otherwise represent.
const ATTACHMENT_VALUE_URL: &str =
    "http://hl7.org/fhir/5.0/StructureDefinition/extension-Observation.value";

/// Parses a number, preserving its digits.
pub(crate) fn number(text: &str) -> Option<Number> {
    let text = text.trim();
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => ("-", digits),
        None => ("", text.trim_start_matches('+')),
    };
    let digits = digits.trim_end_matches('.');
    let whole = digits.find(['.', 'e', 'E']).unwrap_or(digits.len());
    let (whole, rest) = digits.split_at_checked(whole)?;
    let whole = match whole.trim_start_matches('0') {
        "" if !digits.is_empty() => "0",
        whole => whole,
    };
    serde_json::from_str(&format!("{sign}{whole}{rest}")).ok()
}

/// Builds a `Quantity`. The unit is coded only if it is a UCUM unit.
pub(crate) fn quantity(value: &str, unit: &str) -> Value {
    let Some(number) = number(value) else { return Value::Null };
    let mut quantity = json!({ "value": number });
    if unit.is_empty() {
        return quantity;
    }
    quantity["unit"] = json!(unit);
    let code = match unit_code(unit).as_deref() {
        // An annotation such as `{tablet}` is a UCUM unit, but plain `tablet` is not.
        Some("1") if unit != "1" => unit.starts_with('{').then(|| unit.to_owned()),
        code => code.map(str::to_owned),
    };
    if let Some(code) = code {
        quantity["system"] = json!("http://unitsofmeasure.org");
        quantity["code"] = json!(code);
    }
    quantity
}

impl Source<'_> {
    /// Converts a `PQ` to a `Quantity`. Returns null if it has no value.
    pub(crate) fn quantity(&self, element: Option<&Element>) -> Value {
        let Some(element) = element else { return Value::Null };
        let converted = |one: &Element| {
            let unit = one.attribute("unit").or_else(|| one.attribute("code")).unwrap_or_default();
            one.attribute("value").map(|value| quantity(value, unit))
        };
        match converted(element).or_else(|| element.children("translation").find_map(converted)) {
            Some(Value::Null) => {
                self.fault(element, "the value is not a number");
                Value::Null
            }
            quantity => quantity.unwrap_or_default(),
        }
    }

    /// Converts an `IVL_PQ` to a `Range`.
    pub(crate) fn range(&self, element: &Element) -> Value {
        let (low, high) = (element.child("low"), element.child("high"));
        prune_empty(json!({ "low": self.quantity(low), "high": self.quantity(high) }))
    }

    /// Converts a value and returns it with its FHIR type name, for example `Quantity`.
    pub(crate) fn value(&self, element: &Element) -> Option<(&'static str, Value)> {
        let kind = element.attribute("type").unwrap_or_default();
        let kind = kind.rsplit(':').next().unwrap_or_default();
        let converted = match kind {
            "PQ" | "MO" => ("Quantity", self.quantity(Some(element))),
            "REAL" => ("Quantity", self.quantity(Some(element))),
            "INT" => self.integer(element),
            "BL" | "BN" => ("Boolean", flag(element)),
            "TS" => ("DateTime", json!(self.time(Some(element)))),
            "IVL_TS" => ("Period", self.period(Some(element))),
            "IVL_PQ" | "IVL_INT" | "IVL_REAL" => self.interval(element),
            "RTO" | "RTO_PQ_PQ" | "RTO_QTY_QTY" => ("Ratio", self.ratio(element)),
            "CD" | "CE" | "CV" | "CS" | "CO" => ("CodeableConcept", self.concept(Some(element))),
            "ST" | "ED" | "SC" | "ON" | "PN" | "II" | "ADXP" => self.text(element),
            _ => self.infer_value(element),
        };
        (!converted.1.is_null()).then_some(converted)
    }

    /// Converts a value of unknown type by inferring the type from its content.
    fn infer_value(&self, element: &Element) -> (&'static str, Value) {
        if element.attribute("code").is_some() || element.child("translation").is_some() {
            return ("CodeableConcept", self.concept(Some(element)));
        }
        if element.attribute("value").is_some_and(|value| number(value).is_some()) {
            return ("Quantity", self.quantity(Some(element)));
        }
        if element.child("low").or_else(|| element.child("high")).is_some() {
            return self.interval(element);
        }
        self.text(element)
    }

    fn integer(&self, element: &Element) -> (&'static str, Value) {
        match element.attribute("value").map(str::parse::<i32>) {
            Some(Ok(number)) => ("Integer", json!(number)),
            Some(Err(_)) => ("Quantity", self.quantity(Some(element))),
            None => ("Integer", Value::Null),
        }
    }

    /// Converts an interval to a `Range` or, if it has only one bound, to a `Quantity` with a
    /// comparator.
    fn interval(&self, element: &Element) -> (&'static str, Value) {
        let end = |name, open: &str, closed: &str| {
            let end = element.child(name)?;
            let mut quantity = self.quantity(Some(end));
            let is_open = end.attribute("inclusive") == Some("false");
            let comparator = if is_open { open } else { closed };
            quantity.as_object_mut()?.insert("comparator".to_owned(), json!(comparator));
            Some(quantity)
        };
        if element.attribute("value").is_some() {
            return ("Quantity", self.quantity(Some(element)));
        }
        match (end("low", ">", ">="), end("high", "<", "<=")) {
            (Some(_), Some(_)) => ("Range", self.range(element)),
            (Some(only), None) | (None, Some(only)) => ("Quantity", only),
            (None, None) => ("Quantity", self.quantity(element.child("center"))),
        }
    }

    /// Converts an `RTO` to a `Ratio`.
    pub(crate) fn ratio(&self, element: &Element) -> Value {
        let part = |name| self.quantity(element.child(name));
        match (part("numerator"), part("denominator")) {
            (Value::Null, _) | (_, Value::Null) => Value::Null,
            (numerator, denominator) => {
                json!({ "numerator": numerator, "denominator": denominator })
            }
        }
    }

    fn text(&self, element: &Element) -> (&'static str, Value) {
        if element.attribute("representation") == Some("B64") {
            return ("Attachment", self.attachment(element));
        }
        ("String", json!(self.words(Some(element))))
    }

    /// Converts an `ED` to an `Attachment` with either inline data or a URL.
    pub(crate) fn attachment(&self, element: &Element) -> Value {
        let media_type = element.attribute("mediaType").unwrap_or("text/plain");
        let file = element.child("reference").and_then(|file| file.attribute("value"));
        let mut attachment = json!({ "contentType": media_type });
        if element.attribute("representation") == Some("B64") {
            let packed: String = element.words().split_whitespace().collect();
            if packed.is_empty() || STANDARD.decode(&packed).is_err() {
                self.fault(element, "the embedded file is not valid Base64");
                return Value::Null;
            }
            attachment["data"] = json!(packed);
        } else if let Some(words) = self.words(Some(element)) {
            attachment["data"] = json!(STANDARD.encode(words));
        } else if let Some(file) = file {
            attachment["url"] = json!(file.replace(' ', "%20"));
        } else {
            return Value::Null;
        }
        attachment
    }

    /// Sets the value of an observation or component, or its `dataAbsentReason`.
    pub(crate) fn put_value(&self, resource: &mut Value, element: Option<&Element>) {
        let Some(element) = element else { return };
        match self.value(element) {
            Some(("Attachment", file)) => {
                resource["extension"] =
                    json!([{ "url": ATTACHMENT_VALUE_URL, "valueAttachment": file }]);
            }
            Some((kind, value)) => resource[format!("value{kind}")] = value,
            None => {
                let reason = absent_reason(element.attribute("nullFlavor"));
                let system = "http://terminology.hl7.org/CodeSystem/data-absent-reason";
                let coding = json!({ "system": system, "code": reason });
                resource["dataAbsentReason"] = json!({ "coding": [coding] });
            }
        }
    }
}

/// Converts a `BL` to a boolean.
pub(crate) fn flag(element: &Element) -> Value {
    match element.attribute("value") {
        Some("true" | "1") => json!(true),
        Some("false" | "0") => json!(false),
        Some(_) | None => Value::Null,
    }
}

/// Sets a required `dateTime`, or a data-absent-reason extension if it is unknown.
pub(crate) fn put_time(
    resource: &mut Value,
    name: &str,
    time: Option<String>,
    of: Option<&Element>,
) {
    match time {
        Some(time) => resource[name] = json!(time),
        None => resource[format!("_{name}")] = absent(of),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_digits() {
        let cases = [
            ("7.20", Some("7.20")),
            (".5", Some("0.5")),
            ("-007.", Some("-7")),
            ("+0", Some("0")),
            ("1e3", Some("1e+3")),
            ("", None),
            ("<5", None),
            ("1,5", None),
        ];
        for (text, expected) in cases {
            let number = number(text).map(|number| number.to_string());
            assert_eq!(number.as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn only_ucum_units_have_a_code() {
        let code = |unit| quantity("1", unit)["code"].as_str().map(str::to_owned);
        assert_eq!(code("mm[Hg]").as_deref(), Some("mm[Hg]"));
        assert_eq!(code("{tablet}").as_deref(), Some("{tablet}"));
        assert_eq!(code("tablet"), None);
        assert_eq!(code("of salt"), None);
    }
}
