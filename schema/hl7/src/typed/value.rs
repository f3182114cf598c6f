//! OBX-5 by its data type in OBX-2, and the number that a known measure can use. What does not have
//! its data type is kept as the text that was sent.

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

const NOT_A_NUMBER: &str = "the value is not a number; it is kept as text";

/// One value of an OBX and what it comes to.
pub(super) struct ResultValue {
    pub(super) value: ObservationValue,
    /// What a number is of the value.
    pub(super) bound: Bound,
    /// The unit of a value that is text.
    pub(super) unit: String,
    /// The measure and the number in its unit.
    pub(super) measured: Option<(Measure, Decimal)>,
    /// What is doubtful about it.
    pub(super) issues: Vec<ErrorCode>,
}

impl ResultValue {
    const fn new(value: ObservationValue) -> Self {
        let unit = String::new();
        Self { value, bound: Bound::Exact, unit, measured: None, issues: Vec::new() }
    }

    /// No value, and why.
    pub(super) fn absent(reason: &str) -> Self {
        Self::new(ObservationValue::Absent(reason.to_owned()))
    }
}

/// An OBX with what is known of its code.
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
    /// The values of an OBX, one per repetition of a number or code; never empty.
    pub(super) fn values(&self, said: &ValueContext<'_>) -> Vec<ResultValue> {
        let field = said.obx.field(5);
        if field.is_empty() || field.is_null() {
            return vec![ResultValue::absent("")];
        }
        let each = || field.repetitions().filter(|one| !one.is_empty() && !one.is_null());
        let kind = said.obx.field(2).value().to_ascii_uppercase();
        let mut read: Vec<ResultValue> = match kind.as_str() {
            "NM" => each().map(|one| self.number(&one, said)).collect(),
            "SN" => each().map(|one| self.structured_number(&one, said)).collect(),
            "CE" | "CWE" | "CNE" | "CF" => {
                each().map(|one| ResultValue::new(coded(&one))).collect()
            }
            "NA" | "MA" => vec![self.samples(&field, said)],
            "DT" | "TS" | "DTM" | "TM" => vec![self.date_or_time(&field, &kind, said)],
            "ED" => vec![ResultValue::absent("document in the archived message")],
            // Numbers are often sent as text.
            "ST" | "TX" | "" => vec![self.text_or_number(&field, said)],
            _ => vec![text(&field, said)],
        };
        read.iter_mut().for_each(|one| self.measure(one, said));
        read
    }

    fn number(&self, one: &FieldPart<'_>, said: &ValueContext<'_>) -> ResultValue {
        let stated = one.value();
        if let Some(value) = decimal(&stated) {
            return quantity(value, Bound::Exact, said);
        }
        let Some((bound, value)) = loose_number(&stated) else {
            self.warn(Hl7Error::data_type(said.position(), NOT_A_NUMBER));
            return text(one, said);
        };
        let reason = "the value is not written as a number; it was understood";
        self.warn(Hl7Error::understood(said.position(), reason));
        quantity(value, bound, said)
    }

    /// `comparator ^ number ^ separator ^ number`: a number or a bound; a range or a ratio is text.
    fn structured_number(&self, one: &FieldPart<'_>, said: &ValueContext<'_>) -> ResultValue {
        let [comparator, first, separator, second] =
            [1, 2, 3, 4].map(|component| one.component(component).value());
        let is_single = separator.is_empty() && second.is_empty();
        let number = decimal(&first).or_else(|| loose_number(&first).map(|(_, value)| value));
        match (Bound::from_sign(&comparator), number) {
            (Some(bound), Some(value)) if is_single => return quantity(value, bound, said),
            (_, Some(_)) => {}
            (_, None) => {
                if let Some((bound, value)) = loose_number(&format!("{comparator}{first}")) {
                    return quantity(value, bound, said);
                }
                self.warn(Hl7Error::data_type(said.position(), NOT_A_NUMBER));
            }
        }
        let joined = format!("{comparator}{first}{separator}{second}");
        with_unit(ObservationValue::Text(Phi::new(joined)), said)
    }

    /// Text that is nothing but a number is one where the sender gives a unit or the code is of a
    /// measure.
    fn text_or_number(&self, field: &FieldPart<'_>, said: &ValueContext<'_>) -> ResultValue {
        let is_quantity = said.measure.is_some_and(|measure| measure != Measure::Consciousness)
            || !unit::sent(&said.obx.field(6)).is_empty();
        let stated = field.value();
        let number = decimal(&stated).map(|value| (Bound::Exact, value));
        match number.or_else(|| loose_number(&stated)).filter(|_| is_quantity) {
            Some((bound, value)) => quantity(value, bound, said),
            None => text(field, said),
        }
    }

    fn date_or_time(
        &self,
        field: &FieldPart<'_>,
        kind: &str,
        said: &ValueContext<'_>,
    ) -> ResultValue {
        for one in field.repetitions().filter(|one| !one.is_empty() && !one.is_null()) {
            let stated = one.component(1).value();
            // A time of day is read as one of a day that exists.
            let stated = if kind == "TM" { format!("20000101{stated}") } else { stated };
            match parse_time_in(&stated, &self.zone) {
                TimeValue::Time(_) => {}
                TimeValue::Unknown => return ResultValue::absent("unknown"),
                TimeValue::Unreadable(reason) => {
                    self.warn(Hl7Error::data_type(said.position(), reason));
                }
            }
        }
        text(field, said)
    }

    /// Arrays of numbers: components are samples, repetitions are rows. The interval between
    /// samples is not in the message, so it is given as 0. What is no number is a gap.
    fn samples(&self, field: &FieldPart<'_>, said: &ValueContext<'_>) -> ResultValue {
        let mut data = String::new();
        for row in field.repetitions() {
            for sample in row.components() {
                let value = sample.value();
                let is_number = decimal(&value).is_some();
                if !is_number && !value.is_empty() {
                    let reason = "a sample is not a number; it is left out";
                    self.warn(Hl7Error::data_type(said.position(), reason));
                }
                data.push_str(if data.is_empty() { "" } else { " " });
                data.push_str(if is_number { &value } else { "E" });
            }
        }
        let unit = unit::sent(&said.obx.field(6));
        ResultValue::new(ObservationValue::Sampled {
            origin: Quantity { value: Decimal::ZERO, unit },
            period_ms: Decimal::ZERO,
            factor: Decimal::ONE,
            data,
        })
    }

    /// Finds the number in the unit of the measure. A value that a score needs and that cannot be
    /// used is worth a warning: nobody would miss it on the chart.
    fn measure(&self, read: &mut ResultValue, said: &ValueContext<'_>) {
        let Some(measure) = said.measure else { return };
        let (field, reason) = match self.measured(measure, &read.value, said) {
            Ok(number) => {
                read.measured = number.map(|number| (measure, number));
                return;
            }
            Err(MeasureError::Implausible) => {
                read.issues.push(ErrorCode::ClinicalImplausible);
                (5, "the value cannot come from a living person; it is shown and not scored")
            }
            Err(_) => {
                read.issues.push(ErrorCode::ClinicalUnit);
                (6, "the unit is missing or cannot be read; the value is shown and not scored")
            }
        };
        let code = read.issues.last().copied().unwrap_or(ErrorCode::ClinicalUnit);
        self.warn(Hl7Error::new(code, said.obx.position().with_field(field), reason));
    }

    fn measured(
        &self,
        measure: Measure,
        value: &ObservationValue,
        said: &ValueContext<'_>,
    ) -> Result<Option<Decimal>, MeasureError> {
        let own_code =
            said.codes.iter().any(|code| matches!(&*code.system, MEDULLA_SYSTEM | "MEDULLA"));
        let level = |text: &str| Acvpu::from_text(text).map(|level| Decimal::from(level.number()));
        match value {
            // A bare number could come from any scale (AVPU, Glasgow, sedation).
            ObservationValue::Quantity(_) if measure == Measure::Consciousness && !own_code => {
                Ok(None)
            }
            ObservationValue::Quantity(quantity) => self.read(measure, quantity, said).map(Some),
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
        said: &ValueContext<'_>,
    ) -> Result<Decimal, MeasureError> {
        let units = unit::candidates(&said.obx.field(6));
        let units: Vec<&str> = units.iter().map(String::as_str).collect();
        let named = said
            .codes
            .iter()
            .find(|code| Measure::from_code(&code.system, &code.code) == Some(measure));
        let code = named.map_or(("", ""), |code| (code.system.as_str(), code.code.as_str()));
        let defaults = &self.context.profile.units;
        let default_unit = said.codes.iter().find_map(|code| defaults.get(&code.code));
        let clues = UnitClues {
            units: &units,
            code,
            range: parse_reference_range(said.range),
            default_unit: default_unit.map(String::as_str),
        };
        measure.read(quantity.value, &clues).map(|reading| reading.value)
    }
}

fn quantity(value: Decimal, bound: Bound, said: &ValueContext<'_>) -> ResultValue {
    let unit = unit::sent(&said.obx.field(6));
    ResultValue { bound, ..ResultValue::new(ObservationValue::Quantity(Quantity { value, unit })) }
}

fn with_unit(value: ObservationValue, said: &ValueContext<'_>) -> ResultValue {
    ResultValue { unit: unit::sent(&said.obx.field(6)), ..ResultValue::new(value) }
}

fn text(field: &FieldPart<'_>, said: &ValueContext<'_>) -> ResultValue {
    let lines: Vec<String> = field.repetitions().map(|one| one.text().into_owned()).collect();
    with_unit(ObservationValue::Text(Phi::new(lines.join("\n"))), said)
}

/// An HL7 NM: optional sign, digits, optional point. No exponent, no separators.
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

/// A number as people type it: with a sign of comparison before it, or a decimal comma. Three
/// digits behind a comma could be thousands, so that is no number, unless only a zero stands before
/// it.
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
    fn numbers_as_people_type_them_are_read_where_they_are_clear() {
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
