//! Parses the item definitions of a `Questionnaire`: codes, units, answer weights, and the
//! Structured Data Capture (SDC) rules for extracting observations. Also parses the answers of a
//! `QuestionnaireResponse` for scoring, which is done in `actors-risk`.

use std::collections::BTreeMap;

use schema_types::Decimal;
use schema_types::measure::LOINC_SYSTEM;
use serde_json::Value;

use crate::extract::{decimal, text};

const EXTRACT: &str =
    "http://hl7.org/fhir/uv/sdc/StructureDefinition/sdc-questionnaire-observationExtract";
const UNIT: &str = "http://hl7.org/fhir/StructureDefinition/questionnaire-unit";
const ORDINAL: &str = "http://hl7.org/fhir/StructureDefinition/ordinalValue";

/// A parsed Questionnaire.
#[derive(Default)]
pub struct Form {
    /// The items, by link id.
    pub items: BTreeMap<String, FormItem>,
    /// Whether any element of the Questionnaire has the SDC observation extraction extension.
    pub has_extraction_rules: bool,
}

/// A question.
pub struct FormItem {
    /// LOINC code; may be empty.
    pub code: String,
    /// The text of the question.
    pub text: String,
    /// The UCUM unit of a numeric answer; may be empty.
    pub unit: String,
    /// Whether the answers to this question are to be extracted as Observations.
    pub is_extracted: bool,
    /// The points for each answer code.
    points: BTreeMap<String, Decimal>,
}

/// The value of an answer that may be scored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer<'a> {
    /// A number, or the weight of a coded answer.
    Number(Decimal),
    /// A coded answer without a weight.
    Coded {
        /// The code; may be empty.
        code: &'a str,
        /// The display text; may be empty.
        display: &'a str,
    },
    /// Free text.
    Text(&'a str),
}

impl<'a> Answer<'a> {
    /// Parses an `answer` element. A weight in the answer overrides the one in the item's
    /// definition. Returns `None` for other value types.
    #[must_use]
    pub fn parse(answer: &'a Value, definition: Option<&FormItem>) -> Option<Self> {
        if let Some(value) = answer.get("valueInteger").or_else(|| answer.get("valueDecimal")) {
            return decimal(value).map(Self::Number);
        }
        let Some(coding) = answer.get("valueCoding") else {
            return answer.get("valueString")?.as_str().map(Self::Text);
        };
        let (code, display) = (text(coding, "code"), text(coding, "display"));
        let weight = ordinal(coding).or_else(|| ordinal(answer));
        let weight = weight.or_else(|| definition?.points.get(code).copied());
        Some(weight.map_or(Self::Coded { code, display }, Self::Number))
    }
}

fn list<'a>(value: &'a Value, name: &str) -> &'a [Value] {
    value.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

fn extension<'a>(element: &'a Value, url: &str) -> Option<&'a Value> {
    list(element, "extension").iter().find(|extension| text(extension, "url") == url)
}

/// Returns the weight (`ordinalValue`) of an answer option or answer.
fn ordinal(element: &Value) -> Option<Decimal> {
    extension(element, ORDINAL)?.get("valueDecimal").and_then(decimal)
}

impl Form {
    /// Parses a Questionnaire. Without one, the form is empty.
    #[must_use]
    pub fn of(questionnaire: Option<&Value>) -> Self {
        let mut form = Self::default();
        if let Some(questionnaire) = questionnaire {
            let is_extracted = form.extraction_rule(questionnaire).unwrap_or(false);
            form.add_items(questionnaire, is_extracted);
        }
        form
    }

    /// Returns whether an element's SDC extension turns observation extraction on or off for the
    /// element and its descendants, or `None` if it has no such extension.
    fn extraction_rule(&mut self, element: &Value) -> Option<bool> {
        let in_code = || list(element, "code").iter().find_map(|code| extension(code, EXTRACT));
        let extension = extension(element, EXTRACT).or_else(in_code)?;
        self.has_extraction_rules = true;
        // A code instead of a boolean specifies a relationship to other observations, and also
        // enables extraction.
        Some(extension.get("valueBoolean").and_then(Value::as_bool).unwrap_or(true))
    }

    fn add_items(&mut self, within: &Value, is_extracted: bool) {
        for item in list(within, "item") {
            let is_extracted = self.extraction_rule(item).unwrap_or(is_extracted);
            let codes = list(item, "code").iter();
            let loinc = codes.clone().find(|code| text(code, "system") == LOINC_SYSTEM);
            let unit = extension(item, UNIT).and_then(|unit| unit.get("valueCoding"));
            let options = list(item, "answerOption").iter().filter_map(|option| {
                let coding = option.get("valueCoding")?;
                let points = ordinal(coding).or_else(|| ordinal(option))?;
                Some((text(coding, "code").to_owned(), points))
            });
            let definition = FormItem {
                code: loinc.map(|code| text(code, "code")).unwrap_or_default().to_owned(),
                text: text(item, "text").to_owned(),
                unit: unit.map(|unit| text(unit, "code")).unwrap_or_default().to_owned(),
                is_extracted,
                points: options.collect(),
            };
            self.items.insert(text(item, "linkId").to_owned(), definition);
            self.add_items(item, is_extracted);
        }
    }
}
