//! Converts message fields to FHIR values, according to the kind that a mapping rule specifies.

use chrono::{DateTime, Duration, SecondsFormat};
use schema_conversion::{DraftName, link};
use schema_hl7::{Hl7Error, MessagePosition};
use serde_json::{Number, Value, json};

use crate::builder::ResourceMapper;
use crate::datatypes::{
    address, code, coding_system, compact, concept_of, contact, date_time, human_name, table_coding,
};
use crate::documents::documents;
use crate::maps::Codes;
use crate::rule::{Amount, Kind, Path, Rule};
use crate::scope::{FieldMatch, Scope};
use crate::timing::timing;

/// The warning for a value that is skipped because it is not numeric.
const NOT_A_NUMBER: &str = "the value is not a number";
/// The URI prefix of code systems that are identified only by name.
const LOCAL_SYSTEM_PREFIX: &str = "urn:medulla:";

impl<'m> ResourceMapper<'_, 'm> {
    /// Converts all matched fields to the rule's kind.
    pub(crate) fn convert_all(
        &self,
        found: Vec<FieldMatch<'m>>,
        rule: &Rule,
        scope: &Scope<'_, 'm>,
    ) -> Vec<Value> {
        if rule.kind == Kind::Note {
            return self.notes(&found);
        }
        if rule.kind == Kind::Documents {
            let segments: Vec<_> = found.iter().map(|one| one.segment).collect();
            return documents(self, &segments);
        }
        let convert = |one: &FieldMatch<'m>| match self.value(one, rule, scope) {
            Ok(value) => value,
            Err(reason) => {
                self.warn_at(&one.segment, one.field, reason);
                None
            }
        };
        found.iter().filter_map(convert).collect()
    }

    fn value(
        &self,
        found: &FieldMatch<'m>,
        rule: &Rule,
        scope: &Scope<'_, 'm>,
    ) -> Result<Option<Value>, &'static str> {
        let codes = rule.codes.as_ref().and_then(|name| self.maps.codes.get(name));
        let piece = |number: usize| found.piece(number).value();
        let plain = || found.plain();
        let system = |namespace: &str, universal: &str| self.words.system(namespace, universal);
        Ok(match &rule.kind {
            Kind::Plain | Kind::Code => self.code(found, codes),
            Kind::Text => text(&found.part.text()),
            Kind::Concept { table } => self.concept(found, table, codes),
            Kind::Coded => {
                let known = codes.and_then(|codes| Some((codes, codes.get(&plain())?)));
                if known.is_none() && !plain().is_empty() {
                    self.warn_of_code(found);
                }
                known.map(|(codes, (to, _))| {
                    json!({ "coding": [{ "system": codes.system, "code": to }] })
                })
            }
            Kind::Identifier { kind } => {
                let (value, kind) = (piece(1), kind.as_str());
                let numbered = json!({
                    "type": identifier_type(kind),
                    "system": system(&piece(2), &piece(3)),
                    "value": value,
                });
                if value.is_empty() { None } else { compact(numbered) }
            }
            Kind::Number { kind } => {
                let (value, stated) = (found.piece(1).subcomponent(1).value(), code(&piece(5)));
                let authority = |part: usize| found.piece(4).subcomponent(part).value();
                let numbered = json!({
                    "type": identifier_type(if stated.is_empty() { kind } else { &stated }),
                    "system": system(&authority(1), &authority(2)),
                    "value": value,
                });
                if value.is_empty() { None } else { compact(numbered) }
            }
            Kind::Boolean => match plain().to_ascii_uppercase().as_str() {
                "Y" | "YES" | "T" | "TRUE" | "1" => Some(Value::Bool(true)),
                "N" | "NO" | "F" | "FALSE" | "0" => Some(Value::Bool(false)),
                _ => None,
            },
            Kind::Amount(amount) => self.amount(found, amount, scope)?,
            Kind::Timing => timing(&code(&plain()), codes),
            Kind::Contact => contact(&found.part, None),
            Kind::Address => address(&found.part),
            Kind::Name => human_name(&found.part, 1, 7),
            Kind::Practitioner => self.words.practitioner(&found.part),
            Kind::Staff => {
                let authority = |part: usize| found.piece(4).subcomponent(part).value();
                self.words.staff(&plain(), [&authority(1), &authority(2)])
            }
            Kind::Place => self.words.place(&found.part),
            Kind::Organization => organization(found),
            Kind::Link { map, name } => self.link(found, map, name),
            Kind::Note | Kind::Documents => None,
        })
    }

    fn amount(
        &self,
        found: &FieldMatch<'m>,
        amount: &Amount,
        scope: &Scope<'_, 'm>,
    ) -> Result<Option<Value>, &'static str> {
        Ok(match amount {
            Amount::Quantity { unit } => self.quantity(found, unit.as_ref(), scope)?,
            Amount::Money => {
                let money = found.piece(1);
                let currency = money.subcomponent(2).value().to_uppercase();
                let currency = Some(currency).filter(|currency| currency.len() == 3);
                let value = decimal(&money.subcomponent(1).value())?;
                value.and_then(|value| compact(json!({ "value": value, "currency": currency })))
            }
            Amount::Negative(amount) => self.amount(found, amount, scope)?.map(|mut amount| {
                // A value that is already negative fails to parse with a second minus sign, so it
                // is left unchanged.
                if let Some(value) = amount.get_mut("value")
                    && let Ok(negative) = format!("-{value}").parse()
                {
                    *value = Value::Number(negative);
                }
                amount
            }),
            Amount::Decimal => decimal(&found.plain())?.map(Value::Number),
            Amount::Count => {
                let number = found.plain().split('.').next().unwrap_or_default().parse::<u32>();
                let number = number.map_err(|_| NOT_A_NUMBER)?;
                (number > 0).then(|| Value::from(number))
            }
            Amount::Minutes { unit } => {
                let minutes =
                    seconds(&found.plain(), &self.unit(unit.as_ref(), scope))?.map(|one| one / 60);
                minutes.filter(|minutes| *minutes > 0).map(Value::from)
            }
            Amount::Date => self.time(found)?.map(|at| Value::from(day_of(&at))),
            Amount::Time => self.time(found)?.map(Value::from),
            Amount::Instant { later, unit } => {
                let units = self.unit(unit.as_ref(), scope);
                let after = later.as_ref().and_then(|path| scope.find(path).into_iter().next());
                let after = after.map(|after| seconds(&after.plain(), &units)).transpose()?;
                let is_known = later.is_none() || after.flatten().is_some();
                let at = self.time(found)?.filter(|at| is_known && at.contains('T'));
                at.and_then(|at| add_seconds(&at, after.flatten().unwrap_or(0))).map(Value::from)
            }
        })
    }

    /// Converts a literal from a map to the rule's kind.
    pub(crate) fn constant(&self, text: &str, rule: &Rule) -> Option<Value> {
        let (value, display) = text.split_once('|').unwrap_or((text, ""));
        if let Kind::Concept { table } = &rule.kind {
            let is_table = table.len() == 4 && table.bytes().all(|byte| byte.is_ascii_digit());
            let mut coding = match is_table {
                true => table_coding(table, value),
                false => json!({ "system": coding_system(table), "code": value }),
            };
            if !display.is_empty() {
                coding["display"] = Value::from(display);
            }
            return Some(json!({ "coding": [coding] }));
        }
        if rule.kind == Kind::Boolean {
            return Some(Value::Bool(value == "true"));
        }
        if matches!(rule.kind, Kind::Amount(Amount::Decimal | Amount::Count)) {
            return value.parse().ok().map(Value::Number);
        }
        Some(Value::from(text))
    }

    /// Converts a code. If the rule has a code table, codes missing from it have no FHIR equivalent
    /// and are dropped.
    fn code(&self, found: &FieldMatch<'m>, codes: Option<&Codes>) -> Option<Value> {
        let stated = code(&found.plain());
        let Some(codes) = codes else { return (!stated.is_empty()).then(|| Value::from(stated)) };
        let known = codes.get(&stated).map(|(to, _)| to.as_str());
        if known.is_none() {
            self.warn_of_code(found);
        }
        known.filter(|to| !to.is_empty()).map(Value::from)
    }

    fn warn_of_code(&self, found: &FieldMatch<'m>) {
        let position: MessagePosition = found.segment.position().with_field(found.field);
        let reason = "the code is not recognised; add it to a site map to define its meaning";
        self.warn(Hl7Error::informational(position, reason));
    }

    /// Converts a coded element. If the code maps to another code system, that coding is listed
    /// first.
    fn concept(&self, found: &FieldMatch<'m>, table: &str, codes: Option<&Codes>) -> Option<Value> {
        let mut concept = concept_of(&|number| found.piece(number).value(), table)?;
        let known = codes.and_then(|codes| Some((codes, codes.get(&found.plain())?)));
        let codings = concept.get_mut("coding").and_then(Value::as_array_mut);
        if let (Some((codes, (to, display))), Some(codings)) = (known, codings) {
            let coding = json!({ "system": codes.system, "code": to, "display": display });
            codings.splice(0..0, compact(coding));
        }
        Some(concept)
    }

    fn time(&self, found: &FieldMatch<'m>) -> Result<Option<String>, &'static str> {
        date_time(&found.plain(), &self.words.zone())
    }

    fn quantity(
        &self,
        found: &FieldMatch<'m>,
        unit: Option<&Path>,
        scope: &Scope<'_, 'm>,
    ) -> Result<Option<Value>, &'static str> {
        let Some(value) = decimal(&found.plain())? else { return Ok(None) };
        let stated = unit.map(|path| scope.find(path).into_iter().next());
        let unit = |number: usize| match &stated {
            Some(Some(unit)) => unit.piece(number).value(),
            Some(None) => String::new(),
            None => found.piece(2).subcomponent(number).value(),
        };
        let (stated, text, named) = (code(&unit(1)), unit(2), unit(3));
        let system = (!named.is_empty() && !stated.is_empty()).then(|| coding_system(&named));
        let system = system.filter(|system| !system.starts_with(LOCAL_SYSTEM_PREFIX));
        let coded = system.is_some().then_some(&stated);
        let unit = if text.is_empty() { &stated } else { &text };
        Ok(compact(json!({ "value": value, "unit": unit, "system": system, "code": coded })))
    }

    /// Returns the first unit found at `path`.
    fn unit(&self, path: Option<&Path>, scope: &Scope<'_, 'm>) -> String {
        let found = path.and_then(|path| scope.find(path).into_iter().next());
        found.map(|unit| unit.plain()).unwrap_or_default()
    }

    /// Converts notes, joining consecutive lines with the same author and time into one text.
    fn notes(&self, found: &[FieldMatch<'m>]) -> Vec<Value> {
        let mut notes: Vec<(Value, String)> = Vec::new();
        for one in found {
            let field = |number: usize| one.segment.field(number);
            let lines = field(3).repetitions().map(|line| line.text().trim_end().to_owned());
            let text = lines.collect::<Vec<_>>().join("\n");
            let author = self.words.practitioner(&field(5).repetition(1));
            let at = date_time(&field(6).component(1).value(), &self.words.zone());
            let by = json!({ "authorReference": author, "time": at.ok().flatten() });
            match notes.last_mut().filter(|(known, _)| *known == by) {
                Some((_, before)) => *before = format!("{before}\n{text}"),
                None => notes.push((by, text)),
            }
        }
        let note = |(by, text): (Value, String)| {
            let mut note = compact(by).unwrap_or_else(|| json!({}));
            note["text"] = Value::from(text.trim());
            (!text.trim().is_empty()).then_some(note)
        };
        notes.into_iter().filter_map(note).collect()
    }

    /// Builds a reference to a resource of another map from its identifier. The reference includes
    /// the identifier, so it is meaningful on its own.
    fn link(&self, found: &FieldMatch<'m>, map: &str, name: &str) -> Option<Value> {
        let value = found.plain();
        let map = self.maps.resources.iter().find(|one| one.name == map)?;
        let piece = |number: usize| found.piece(number).value();
        let identifier =
            json!({ "system": self.words.system(&piece(2), &piece(3)), "value": value });
        let named = DraftName::Sender(format!("{name}\n{value}"));
        let reference = json!({
            "reference": link(&map.resource_type, &named),
            "type": map.resource_type,
            "identifier": identifier,
        });
        if value.is_empty() { None } else { compact(reference) }
    }
}

fn identifier_type(kind: &str) -> Option<Value> {
    (!kind.is_empty()).then(|| json!({ "coding": [table_coding("0203", kind)] }))
}

/// Returns the text without surrounding whitespace, preserving line breaks.
fn text(text: &str) -> Option<Value> {
    let text = text.trim();
    (!text.is_empty()).then(|| Value::from(text))
}

fn day_of(at: &str) -> String {
    at.split('T').next().unwrap_or_default().to_owned()
}

/// Parses a number, preserving its digits. Returns `None` for empty text.
fn decimal(text: &str) -> Result<Option<Number>, &'static str> {
    let plain = text.trim().trim_start_matches('+').replace(' ', "");
    if plain.is_empty() {
        return Ok(None);
    }
    let (sign, digits) = match plain.strip_prefix('-') {
        Some(digits) => ("-", digits),
        None => ("", plain.as_str()),
    };
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let is_number = |digits: &str| digits.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number(whole) || !is_number(fraction) || (whole.is_empty() && fraction.is_empty()) {
        return Err(NOT_A_NUMBER);
    }
    let whole = whole.trim_start_matches('0');
    let whole = if whole.is_empty() { "0" } else { whole };
    let point = if fraction.is_empty() { "" } else { "." };
    format!("{sign}{whole}{point}{fraction}").parse().map(Some).map_err(|_| NOT_A_NUMBER)
}

/// Parses a duration into seconds. An unrecognised or missing unit means minutes.
fn seconds(text: &str, unit: &str) -> Result<Option<i64>, &'static str> {
    let Some(number) = decimal(text)? else { return Ok(None) };
    let number = number.as_f64().unwrap_or_default();
    let unit = unit.trim().to_lowercase();
    let factor: f64 = match unit.as_str() {
        "s" | "sec" | "secs" | "second" | "seconds" => 1.0,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3_600.0,
        "d" | "day" | "days" => 86_400.0,
        "w" | "wk" | "week" | "weeks" => 7.0 * 86_400.0,
        _ => 60.0,
    };
    let total = number * factor;
    // No appointment lasts longer than a year.
    if !(0.0..=366.0 * 86_400.0).contains(&total) {
        return Err("the duration is too long");
    }
    format!("{total:.0}").parse().map(Some).map_err(|_| NOT_A_NUMBER)
}

fn add_seconds(at: &str, seconds: i64) -> Option<String> {
    if seconds == 0 {
        return Some(at.to_owned());
    }
    let at =
        DateTime::parse_from_rfc3339(at).ok()?.checked_add_signed(Duration::seconds(seconds))?;
    Some(at.to_rfc3339_opts(SecondsFormat::AutoSi, true))
}

/// Converts an XON, or a coded element naming an organisation, to a reference with a display name
/// and, if present, an identifier.
fn organization(found: &FieldMatch<'_>) -> Option<Value> {
    let piece = |number: usize| found.piece(number).value();
    let (first, second, third) = (piece(1), piece(2), piece(3));
    let is_coded = !third.is_empty() && !third.bytes().all(|byte| byte.is_ascii_digit());
    let (name, number, system) = match is_coded {
        true => (second, first, Some(coding_system(&third))),
        false => {
            let stated = piece(10);
            (first, if stated.is_empty() { third } else { stated }, None)
        }
    };
    let identifier = (!number.is_empty()).then(|| json!({ "system": system, "value": number }));
    compact(json!({ "identifier": identifier, "display": name }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_digits() {
        let number = |text: &str| decimal(text).map(|one| one.map(|one| one.to_string()));
        assert_eq!(number("+007.20"), Ok(Some("7.20".to_owned())));
        assert_eq!(number(".5"), Ok(Some("0.5".to_owned())));
        assert_eq!(number("-3."), Ok(Some("-3".to_owned())));
        assert_eq!(number(" "), Ok(None));
        for wrong in ["x", "1,5", "1.2.3", "."] {
            assert!(number(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn durations_are_read_by_their_unit() {
        assert_eq!(seconds("2", "hr"), Ok(Some(7_200)));
        assert_eq!(seconds("1.5", "min"), Ok(Some(90)));
        assert!(seconds("9999999", "weeks").is_err());
        assert_eq!(
            add_seconds("2026-12-24T23:50:00Z", 900).as_deref(),
            Some("2026-12-25T00:05:00Z")
        );
    }
}
