//! Decodes OBX-5 according to the data type in OBX-2, and converts the values of known measures to
//! their standard unit. A value that does not match its data type is stored as the text that was
//! sent.

use schema_types::Decimal;
use schema_types::clinical::{Bound, Code, ObservationValue};
use schema_types::error_code::ErrorCode;
use schema_types::measure::{
    Acvpu, MEDULLA_SYSTEM, Measure, MeasureError, UnitClues, parse_reference_range,
};
use schema_types::phi::Phi;
use schema_types::quantity::Quantity;

use super::code::{text_of, triplets};
use super::{Decoder, unit};
use crate::error::{Hl7Error, MessagePosition};
use crate::message::{FieldPart, Segment};
use crate::time::{TimeValue, parse_time_in};

const NOT_A_NUMBER: &str = "the value is not a number; it is stored as text";

/// One decoded value of an OBX.
pub(super) struct ResultValue {
    pub(super) value: ObservationValue,
    /// Whether the number is exact, or an upper or lower bound.
    pub(super) bound: Bound,
    /// The unit of a text value.
    pub(super) unit: String,
    /// The measure, and the value converted to that measure's unit.
    pub(super) measured: Option<(Measure, Decimal)>,
    /// Data quality issues found in the value.
    pub(super) issues: Vec<ErrorCode>,
}

impl ResultValue {
    const fn new(value: ObservationValue) -> Self {
        let unit = String::new();
        Self { value, bound: Bound::Exact, unit, measured: None, issues: Vec::new() }
    }

    /// Creates an absent value with the given reason.
    pub(super) fn absent(reason: &str) -> Self {
        Self::new(ObservationValue::Absent(reason.to_owned()))
    }
}

/// An OBX segment with its parsed codes and measure.
pub(super) struct ValueContext<'a> {
    pub(super) obx: &'a Segment<'a>,
    pub(super) measure: Option<Measure>,
    pub(super) codes: &'a [Code],
    /// OBX-7.
    pub(super) range: &'a str,
}

impl ValueContext<'_> {
    fn position(&self) -> MessagePosition {
        self.obx.position().with_field(5)
    }
}

impl Decoder<'_> {
    /// Decodes the values of an OBX, one per repetition for numbers and codes. The result is never
    /// empty.
    pub(super) fn values(&self, context: &ValueContext<'_>) -> Vec<ResultValue> {
        let field = context.obx.field(5);
        if field.is_empty() || field.is_null() {
            return vec![ResultValue::absent("")];
        }
        let each = || field.repetitions().filter(|one| !one.is_empty() && !one.is_null());
        let kind = context.obx.field(2).value().to_ascii_uppercase();
        let mut read: Vec<ResultValue> = match kind.as_str() {
            "NM" => each().map(|one| self.number(&one, context)).collect(),
            "SN" => each().map(|one| self.structured_number(&one, context)).collect(),
            "CE" | "CWE" | "CNE" | "CF" => {
                each().map(|one| ResultValue::new(coded(&one))).collect()
            }
            "NA" | "MA" => vec![self.samples(&field, context)],
            "DT" | "TS" | "DTM" | "TM" => vec![self.date_or_time(&field, &kind, context)],
            "ED" => vec![ResultValue::absent("document in the archived message")],
            // Numbers are often sent as text.
            "ST" | "TX" | "" => vec![self.text_or_number(&field, context)],
            _ => vec![text(&field, context)],
        };
        read.iter_mut().for_each(|one| self.measure(one, context));
        read
    }

    fn number(&self, one: &FieldPart<'_>, context: &ValueContext<'_>) -> ResultValue {
        let stated = one.value();
        if let Some(value) = decimal(&stated) {
            return quantity(value, Bound::Exact, context);
        }
        let Some((bound, value)) = loose_number(&stated) else {
            self.warn(Hl7Error::data_type(context.position(), NOT_A_NUMBER));
            return text(one, context);
        };
        let reason = "the value is in a non-standard number format but could be parsed";
        self.warn(Hl7Error::informational(context.position(), reason));
        quantity(value, bound, context)
    }

    /// Parses an SN value (`comparator ^ number ^ separator ^ number`) as a number with an optional
    /// comparator. Ranges and ratios are stored as text.
    fn structured_number(&self, one: &FieldPart<'_>, context: &ValueContext<'_>) -> ResultValue {
        let [comparator, first, separator, second] =
            [1, 2, 3, 4].map(|component| one.component(component).value());
        let is_single = separator.is_empty() && second.is_empty();
        let number = decimal(&first).or_else(|| loose_number(&first).map(|(_, value)| value));
        match (Bound::from_sign(&comparator), number) {
            (Some(bound), Some(value)) if is_single => return quantity(value, bound, context),
            (_, Some(_)) => {}
            (_, None) => {
                if let Some((bound, value)) = loose_number(&format!("{comparator}{first}")) {
                    return quantity(value, bound, context);
                }
                self.warn(Hl7Error::data_type(context.position(), NOT_A_NUMBER));
            }
        }
        let joined = format!("{comparator}{first}{separator}{second}");
        with_unit(ObservationValue::Text(Phi::new(joined)), context)
    }

    /// Treats purely numeric text as a number if the sender gives a unit or the code identifies a
    /// measure.
    fn text_or_number(&self, field: &FieldPart<'_>, context: &ValueContext<'_>) -> ResultValue {
        let is_quantity = context.measure.is_some_and(|measure| measure != Measure::Consciousness)
            || !unit::unit_as_sent(&context.obx.field(6)).is_empty();
        let stated = field.value();
        let number = decimal(&stated).map(|value| (Bound::Exact, value));
        match number.or_else(|| loose_number(&stated)).filter(|_| is_quantity) {
            Some((bound, value)) => quantity(value, bound, context),
            None => text(field, context),
        }
    }

    fn date_or_time(
        &self,
        field: &FieldPart<'_>,
        kind: &str,
        context: &ValueContext<'_>,
    ) -> ResultValue {
        for one in field.repetitions().filter(|one| !one.is_empty() && !one.is_null()) {
            let stated = one.component(1).value();
            // Prefix an arbitrary valid date so that a time of day can be parsed.
            let stated = if kind == "TM" { format!("20000101{stated}") } else { stated };
            match parse_time_in(&stated, &self.zone) {
                TimeValue::Time(_) => {}
                TimeValue::Unknown => return ResultValue::absent("unknown"),
                TimeValue::Unreadable(reason) => {
                    self.warn(Hl7Error::data_type(context.position(), reason));
                }
            }
        }
        text(field, context)
    }

    /// Parses a numeric array in which components are samples and repetitions are rows. The
    /// sampling interval is not in this segment, so it is set to 0. A non-numeric sample becomes a
    /// gap.
    fn samples(&self, field: &FieldPart<'_>, context: &ValueContext<'_>) -> ResultValue {
        let mut data = String::new();
        for row in field.repetitions() {
            for sample in row.components() {
                let value = sample.value();
                let is_number = decimal(&value).is_some();
                if !is_number && !value.is_empty() {
                    let reason = "a sample is not a number and was skipped";
                    self.warn(Hl7Error::data_type(context.position(), reason));
                }
                data.push_str(if data.is_empty() { "" } else { " " });
                data.push_str(if is_number { &value } else { "E" });
            }
        }
        let unit = unit::unit_as_sent(&context.obx.field(6));
        ResultValue::new(ObservationValue::Sampled {
            origin: Quantity { value: Decimal::ZERO, unit },
            period_ms: Decimal::ZERO,
            factor: Decimal::ONE,
            data,
        })
    }

    /// Converts the value to the measure's unit. An unusable value produces a warning. It still
    /// appears on the chart, so without a warning its absence from scores would go unnoticed.
    fn measure(&self, read: &mut ResultValue, context: &ValueContext<'_>) {
        let Some(measure) = context.measure else { return };
        let (field, reason) = match self.convert_to_measure(measure, &read.value, context) {
            Ok(number) => {
                read.measured = number.map(|number| (measure, number));
                return;
            }
            Err(MeasureError::Implausible) => {
                read.issues.push(ErrorCode::ClinicalImplausible);
                (5, "the value is physiologically implausible; it is displayed but not scored")
            }
            Err(_) => {
                read.issues.push(ErrorCode::ClinicalUnit);
                (6, "the unit is missing or not recognised; the value is displayed but not scored")
            }
        };
        let code = read.issues.last().copied().unwrap_or(ErrorCode::ClinicalUnit);
        self.warn(Hl7Error::new(code, context.obx.position().with_field(field), reason));
    }

    fn convert_to_measure(
        &self,
        measure: Measure,
        value: &ObservationValue,
        context: &ValueContext<'_>,
    ) -> Result<Option<Decimal>, MeasureError> {
        let own_code =
            context.codes.iter().any(|code| matches!(&*code.system, MEDULLA_SYSTEM | "MEDULLA"));
        let level = |text: &str| Acvpu::from_text(text).map(|level| Decimal::from(level.number()));
        match value {
            // A bare number could come from any scale (AVPU, Glasgow, sedation), so it is not
            // converted to a level of consciousness.
            ObservationValue::Quantity(_) if measure == Measure::Consciousness && !own_code => {
                Ok(None)
            }
            ObservationValue::Quantity(quantity) => self.read(measure, quantity, context).map(Some),
            ObservationValue::Coded(code) if measure == Measure::Consciousness => {
                Ok(level(&code.code).or_else(|| level(&code.display)))
            }
            ObservationValue::Text(text) if measure == Measure::Consciousness => {
                Ok(level(text.expose()))
            }
            ObservationValue::Text(_)
            | ObservationValue::Coded(_)
            | ObservationValue::Sampled { .. }
            | ObservationValue::Absent(_) => Ok(None),
        }
    }

    fn read(
        &self,
        measure: Measure,
        quantity: &Quantity,
        context: &ValueContext<'_>,
    ) -> Result<Decimal, MeasureError> {
        let units = unit::candidates(&context.obx.field(6));
        let units: Vec<&str> = units.iter().map(String::as_str).collect();
        let named = context
            .codes
            .iter()
            .find(|code| Measure::from_code(&code.system, &code.code) == Some(measure));
        let code = named.map_or(("", ""), |code| (code.system.as_str(), code.code.as_str()));
        let defaults = &self.context.profile.units;
        let default_unit = context.codes.iter().find_map(|code| defaults.get(&code.code));
        let clues = UnitClues {
            units: &units,
            code,
            range: parse_reference_range(context.range),
            default_unit: default_unit.map(String::as_str),
        };
        measure.read(quantity.value, &clues).map(|reading| reading.value)
    }
}

fn quantity(value: Decimal, bound: Bound, context: &ValueContext<'_>) -> ResultValue {
    let unit = unit::unit_as_sent(&context.obx.field(6));
    ResultValue { bound, ..ResultValue::new(ObservationValue::Quantity(Quantity { value, unit })) }
}

fn with_unit(value: ObservationValue, context: &ValueContext<'_>) -> ResultValue {
    ResultValue { unit: unit::unit_as_sent(&context.obx.field(6)), ..ResultValue::new(value) }
}

fn text(field: &FieldPart<'_>, context: &ValueContext<'_>) -> ResultValue {
    let lines: Vec<String> = field.repetitions().map(|one| one.text().into_owned()).collect();
    with_unit(ObservationValue::Text(Phi::new(lines.join("\n"))), context)
}

/// Parses an HL7 NM value: optional sign, digits and optional decimal point. Exponents and
/// separators are not allowed.
pub(super) fn decimal(text: &str) -> Option<Decimal> {
    let text = text.trim();
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let plain = digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let filled = digits.bytes().any(|byte| byte.is_ascii_digit());
    if !plain || !filled {
        return None;
    }
    Decimal::from_str_exact(text).ok()
}

/// Parses a hand-typed number that may have a leading comparator or a decimal comma. A comma
/// followed by three digits could be a thousands separator, so it is rejected unless the integer
/// part is zero.
fn loose_number(text: &str) -> Option<(Bound, Decimal)> {
    let text = text.trim();
    let digits = text.trim_start_matches(['<', '>', '=', '\u{2264}', '\u{2265}']);
    let bound = Bound::from_sign(&text[..text.len() - digits.len()])?;
    let digits = digits.trim();
    if let Some(value) = decimal(digits) {
        return Some((bound, value));
    }
    let (whole, fraction) = digits.split_once(',')?;
    let is_clear = fraction.len() != 3 || matches!(whole.trim_start_matches(['+', '-']), "0" | "");
    let value =
        decimal(&format!("{whole}.{fraction}")).filter(|_| is_clear && !fraction.is_empty());
    value.filter(|_| !whole.contains('.')).map(|value| (bound, value))
}

fn coded(one: &FieldPart<'_>) -> ObservationValue {
    match triplets(one).into_iter().next() {
        Some(mut code) => {
            if code.display.is_empty() {
                code.display = text_of(one);
            }
            ObservationValue::Coded(code)
        }
        None => ObservationValue::Text(Phi::new(text_of(one))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hand_typed_numbers_are_parsed_when_unambiguous() {
        let number = |text: &str| text.parse::<Decimal>().unwrap();
        for (text, bound, value) in [
            ("<0.5", Bound::Below, "0.5"),
            ("> 10", Bound::Above, "10"),
            ("4,1", Bound::Exact, "4.1"),
            ("0,125", Bound::Exact, "0.125"),
            ("<=0,5", Bound::AtMost, "0.5"),
        ] {
            assert_eq!(loose_number(text), Some((bound, number(value))), "{text}");
        }
        for unclear in ["4,125", "1.234,5", "TNP", "4-5", "", "<", ",", "1,2,3"] {
            assert_eq!(loose_number(unclear), None, "{unclear}");
        }
    }
}
