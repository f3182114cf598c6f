//! Numbers and quantities in search: the implicit range of a search value, and the values extracted
//! from resources.

use rust_decimal::Decimal;
use serde_json::Value;

use super::value::{QuantityValue, SearchValue};

/// The code system of currencies.
const CURRENCIES: &str = "urn:iso:std:iso:4217";

/// Parses a decimal with an optional exponent.
pub(super) fn decimal(text: &str) -> Option<Decimal> {
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte));
    if !is_number {
        return None;
    }
    if text.contains(['e', 'E']) { scientific(text) } else { text.parse().ok() }
}

fn scientific(text: &str) -> Option<Decimal> {
    let (digits, exponent) = text.split_once(['e', 'E'])?;
    let (digits, exponent): (Decimal, i32) = (digits.parse().ok()?, exponent.parse().ok()?);
    digits.checked_mul(power_of_ten(exponent)?)
}

fn power_of_ten(exponent: i32) -> Option<Decimal> {
    match u32::try_from(exponent) {
        Ok(exponent) => 10_i128
            .checked_pow(exponent)
            .and_then(|power| Decimal::try_from_i128_with_scale(power, 0).ok()),
        Err(_) => Decimal::try_from_i128_with_scale(1, exponent.unsigned_abs()).ok(),
    }
}

impl QuantityValue {
    /// Parses a search value into its implicit range. For example, `5.4` covers 5.35 to 5.45.
    /// Returns `None` if the text is not a number.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let stated = decimal(text)?;
        let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let places = digits.split_once('.').map_or(0, |(_, behind)| behind.len());
        let mut last_place =
            exponent.parse::<i32>().ok()?.checked_sub(i32::try_from(places).ok()?)?;
        // The standard reads `1e2` as 95 to 105, as if it were `1.0e2`.
        if last_place > 0 && digits.trim_start_matches(['-', '+']).len() == 1 {
            last_place -= 1;
        }
        let half = power_of_ten(last_place)?.checked_div(Decimal::TWO)?;
        Some(Self {
            low: stated.checked_sub(half)?,
            high: stated.checked_add(half)?,
            stated,
            system: String::new(),
            code: String::new(),
            unit: String::new(),
        })
    }

    /// Creates an exact value, as used for numbers in resources.
    fn exactly(stated: Decimal) -> Self {
        Self::between(stated, stated)
    }

    fn between(low: Decimal, high: Decimal) -> Self {
        let (system, code, unit) = (String::new(), String::new(), String::new());
        Self { low, high, stated: low, system, code, unit }
    }

    /// Copies the unit from a FHIR `Quantity`.
    fn in_unit_of(mut self, quantity: &Value) -> Self {
        let text = |name| quantity.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
        (self.system, self.code, self.unit) = (text("system"), text("code"), text("unit"));
        self
    }
}

/// Extracts the value of a number, Quantity, Range, Money or `SampledData` in a resource.
pub(super) fn extract_quantity_value(value: &Value, of: &str) -> Option<QuantityValue> {
    match of {
        "decimal" | "integer" | "positiveInt" | "unsignedInt" => {
            number(value).map(QuantityValue::exactly)
        }
        "Money" => {
            let mut money = QuantityValue::exactly(number(value.get("value")?)?);
            let currency = value.get("currency").and_then(Value::as_str).unwrap_or_default();
            currency.clone_into(&mut money.code);
            currency.clone_into(&mut money.unit);
            CURRENCIES.clone_into(&mut money.system);
            Some(money)
        }
        "Range" => range(value),
        "SampledData" => recording(value),
        "Quantity" | "Age" | "Count" | "Distance" | "Duration" => quantity(value),
        _ => None,
    }
}

/// Extracts the latitude and longitude of a location, in degrees.
pub(super) fn position(value: &Value) -> Option<SearchValue> {
    let degrees = |name| value.get(name).and_then(number).map(QuantityValue::exactly);
    let (latitude, longitude) = (degrees("latitude")?, degrees("longitude")?);
    let parts = [latitude, longitude].map(|part| vec![SearchValue::Number(part)]);
    Some(SearchValue::Composite(parts.into()))
}

fn number(value: &Value) -> Option<Decimal> {
    match value {
        Value::Number(number) => {
            decimal(number.as_str()).or_else(|| clamp_to_decimal(number.as_f64()?))
        }
        Value::Null | Value::Bool(_) | Value::String(_) | Value::Array(_) | Value::Object(_) => {
            None
        }
    }
}

/// Clamps a number that is outside the range of `Decimal`, so that it still compares correctly with
/// other values.
fn clamp_to_decimal(number: f64) -> Option<Decimal> {
    match () {
        () if number.abs() < 1.0 => Some(Decimal::ZERO),
        () if number > 0.0 => Some(Decimal::MAX),
        () if number < 0.0 => Some(Decimal::MIN),
        () => None,
    }
}

/// Extracts a Quantity. A comparator makes it an open range: `< 5` covers all lower values.
fn quantity(value: &Value) -> Option<QuantityValue> {
    let stated = number(value.get("value")?)?;
    let covered = match value.get("comparator").and_then(Value::as_str) {
        Some("<" | "<=") => QuantityValue::between(Decimal::MIN, stated),
        Some(">" | ">=") => QuantityValue::between(stated, Decimal::MAX),
        _ => QuantityValue::exactly(stated),
    };
    Some(QuantityValue { stated, ..covered }.in_unit_of(value))
}

fn range(value: &Value) -> Option<QuantityValue> {
    let bound =
        |name| value.get(name).and_then(|bound| Some((number(bound.get("value")?)?, bound)));
    let (low, high) = (bound("low"), bound("high"));
    let (stated, unit) = low.or(high)?;
    let from = low.map_or(Decimal::MIN, |(low, _)| low);
    let to = high.map_or(Decimal::MAX, |(high, _)| high);
    Some(QuantityValue { stated, ..QuantityValue::between(from, to) }.in_unit_of(unit))
}

/// Returns the range from the lowest to the highest sample. Non-numeric samples (`E`, `L`, `U`) are
/// ignored.
fn recording(value: &Value) -> Option<QuantityValue> {
    let origin = value.get("origin")?;
    let zero = number(origin.get("value")?)?;
    let factor = value.get("factor").and_then(number).unwrap_or(Decimal::ONE);
    let samples = value.get("data").and_then(Value::as_str).unwrap_or_default();
    let samples = samples.split(' ').filter_map(decimal);
    let ends = samples.fold(None, |ends: Option<(Decimal, Decimal)>, sample| {
        let (low, high) = ends.unwrap_or((sample, sample));
        Some((low.min(sample), high.max(sample)))
    });
    let (low, high) = ends.unwrap_or_default();
    let at = |sample: Decimal| sample.checked_mul(factor)?.checked_add(zero);
    let (low, high) = (at(low)?, at(high)?);
    Some(QuantityValue::between(low.min(high), low.max(high)).in_unit_of(origin))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn search_numbers_have_the_range_implied_by_their_precision() {
        let cases = [
            ("100", "99.5", "100.5"),
            ("100.00", "99.995", "100.005"),
            ("1e2", "95", "105"),
            ("5.40e-3", "0.005395", "0.005405"),
            ("-5.4", "-5.45", "-5.35"),
        ];
        for (text, low, high) in cases {
            let read = QuantityValue::read(text).unwrap();
            let bounds = [low, high].map(|bound| bound.parse::<Decimal>().unwrap());
            assert_eq!([read.low, read.high], bounds, "{text}");
        }
        for text in ["", "five", "1,5", "1e", "1e99", ".", "0x1"] {
            assert!(QuantityValue::read(text).is_none(), "{text}");
        }
    }

    #[test]
    fn ranges_and_sampled_data_cover_the_values_between_their_ends() {
        let ends = |value: Value, of| {
            let stated = extract_quantity_value(&value, of).unwrap();
            (stated.low.to_string(), stated.high.to_string(), stated.code)
        };
        let range = json!({ "low": { "value": 1.5, "code": "mg" }, "high": { "value": 2 } });
        assert_eq!(ends(range, "Range"), ("1.5".into(), "2".into(), "mg".into()));
        let recording = json!({ "origin": { "value": 10 }, "period": 10, "factor": 0.5,
            "dimensions": 1, "data": "2 E -4 8 U" });
        assert_eq!(ends(recording, "SampledData"), ("8.0".into(), "14.0".into(), String::new()));
        let below = json!({ "value": 3, "comparator": "<" });
        assert_eq!(ends(below, "Quantity").1, "3");
        let huge: Value = serde_json::from_str("{ \"value\": -1.0e245 }").unwrap();
        assert_eq!(ends(huge, "Quantity").0, Decimal::MIN.to_string());
        let price = json!({ "value": 12.5, "currency": "EUR" });
        assert_eq!(ends(price, "Money"), ("12.5".into(), "12.5".into(), "EUR".into()));
    }
}
