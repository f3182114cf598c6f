//! Parses the values of a query parameter according to the parameter's type.

use rust_decimal::Decimal;

use super::condition::{Modifier, Prefix, QueryValue};
use super::escape::{split, unescape};
use super::limits::ALTERNATIVES_MAX;
use super::normalisation::{contact, system_name};
use super::problem::SearchProblem;
use super::reference::{is_id, resource_type};
use super::value::{Period, QuantityValue, ReferenceValue};
use crate::definitions::{SearchComponent, SearchKind};

/// The default distance for `near`, in kilometres.
const NEAR_KILOMETRES: i64 = 50;
/// Short names for code systems that a `_filter` may use.
const SYSTEMS: [(&str, &str); 4] = [
    ("loinc", "http://loinc.org"),
    ("snomed", "http://snomed.info/sct"),
    ("rxnorm", "http://www.nlm.nih.gov/research/umls/rxnorm"),
    ("ucum", "http://unitsofmeasure.org"),
];

type Read<T> = Result<T, SearchProblem>;

/// Parses the values of one query parameter.
#[derive(Debug, Clone, Copy)]
pub(super) struct QueryValueParser<'a> {
    /// The parameter name as written, for error messages.
    pub(super) name: &'a str,
    pub(super) kind: SearchKind,
    pub(super) modifier: &'a Modifier,
    /// The types of the elements that the parameter indexes.
    pub(super) elements: &'a [&'static str],
    /// The allowed target types of a reference. Empty means any type.
    pub(super) targets: &'a [&'static str],
    pub(super) parts: &'a [SearchComponent],
}

impl QueryValueParser<'_> {
    /// Parses the comma-separated alternatives.
    pub(super) fn values(self, text: &str) -> Read<Vec<QueryValue>> {
        let parts = split(text, ',');
        if parts.len() > ALTERNATIVES_MAX {
            let reason = format!("at most {ALTERNATIVES_MAX} alternatives are allowed");
            return Err(SearchProblem::too_costly(self.name, reason));
        }
        let mut values = Vec::with_capacity(parts.len());
        for part in parts {
            if part.is_empty() {
                return Err(SearchProblem::value(self.name, "a value is empty"));
            }
            values.push(self.value(part)?);
        }
        Ok(values)
    }

    /// Parses one value.
    pub(super) fn value(self, text: &str) -> Read<QueryValue> {
        match (self.modifier, self.kind) {
            (Modifier::In | Modifier::NotIn, _) => Ok(QueryValue::Uri(self.plain(text)?)),
            (Modifier::Text | Modifier::Contains | Modifier::Exact | Modifier::Ends, _) => {
                Ok(QueryValue::String(self.plain(text)?))
            }
            (Modifier::OfType, _) => self.typed_identifier(text),
            (Modifier::Identifier, _) | (_, SearchKind::Token) => self.token(text),
            (_, SearchKind::String) => Ok(QueryValue::String(self.plain(text)?)),
            (_, SearchKind::Uri) => Ok(QueryValue::Uri(self.plain(text)?)),
            (_, SearchKind::Reference) => self.reference(text),
            (_, SearchKind::Date) => self.date(text),
            (_, SearchKind::Number) => {
                let (prefix, number) = self.number(text)?;
                Ok(QueryValue::Number(prefix, number))
            }
            (_, SearchKind::Quantity) => self.quantity(text),
            (_, SearchKind::Composite) => self.composite(text),
            (_, SearchKind::Special) => self.parse_near(text),
        }
    }

    fn plain(self, text: &str) -> Read<String> {
        unescape(self.name, text)
    }

    fn wrong(self, reason: &str) -> SearchProblem {
        SearchProblem::value(self.name, reason)
    }

    fn token(self, text: &str) -> Read<QueryValue> {
        let is_only = |types: &[&str]| {
            !self.elements.is_empty() && self.elements.iter().all(|of| types.contains(of))
        };
        let parts = split(text, '|');
        let (system, code) = match parts[..] {
            [code] => (None, self.plain(code)?),
            [_, _] if is_only(&["ContactPoint", "uri", "string", "id"]) => {
                return Err(
                    self.wrong("this parameter's values have no system: give the value without |")
                );
            }
            [system, code] => (Some(self.system(system)?), self.plain(code)?),
            _ => return Err(self.wrong("expected code, system|code, |code or system|")),
        };
        if code.is_empty() && system.as_deref().is_none_or(str::is_empty) {
            return Err(self.wrong("expected code, system|code, |code or system|"));
        }
        let code = match () {
            () if self.modifier == &Modifier::Identifier => code,
            () if is_only(&["ContactPoint"]) => contact(&code),
            () if is_only(&["string"]) => code.to_lowercase(),
            () => code,
        };
        Ok(QueryValue::Token { system, code: (!code.is_empty()).then_some(code) })
    }

    fn system(self, text: &str) -> Read<String> {
        let named = SYSTEMS.iter().find(|(name, _)| *name == text);
        named.map_or_else(|| Ok(system_name(&self.plain(text)?)), |(_, url)| Ok((*url).to_owned()))
    }

    /// Parses `system|code|value`, where the system and code give the identifier's type.
    fn typed_identifier(self, text: &str) -> Read<QueryValue> {
        let [system, code, value] = split(text, '|')[..] else {
            return Err(self.wrong(
                "expected system|code|value, where system and code give the identifier type",
            ));
        };
        if system.is_empty() || code.is_empty() || value.is_empty() {
            return Err(self.wrong("all parts of system|code|value are required"));
        }
        let system = Some(format!("{}|{}", self.system(system)?, self.plain(code)?));
        Ok(QueryValue::Token { system, code: Some(self.plain(value)?) })
    }

    fn reference(self, text: &str) -> Read<QueryValue> {
        let text = self.plain(text)?;
        let mut read = ReferenceValue::read(&text);
        if let ([only], true) = (self.targets, is_id(&text)) {
            (*only).clone_into(&mut read.resource_type);
        }
        let is_address = read.url.contains(':') || read.url.is_empty();
        if !is_address {
            return Err(self.wrong("expected an id, Type/id or a URL"));
        }
        Ok(QueryValue::Reference(read))
    }

    /// Splits the comparison prefix from a number or date.
    fn prefix(self, text: &str) -> Read<(Prefix, &str)> {
        let Some((word, rest)) = text.split_at_checked(2) else { return Ok((Prefix::Equal, text)) };
        if !word.bytes().all(|byte| byte.is_ascii_alphabetic()) {
            return Ok((Prefix::Equal, text));
        }
        let prefix = prefix(word);
        let allowed = "the prefix must be one of eq, ne, gt, lt, ge, le, sa, eb, ap";
        prefix.map(|prefix| (prefix, rest)).ok_or_else(|| self.wrong(allowed))
    }

    fn date(self, text: &str) -> Read<QueryValue> {
        let text = self.plain(text)?;
        let (prefix, date) = self.prefix(&text)?;
        let allowed = "expected a date such as 2026, 2026-12, 2026-12-24 or 2026-12-24T10:30:00Z";
        let covered = Period::read(date).ok_or_else(|| self.wrong(allowed))?;
        Ok(QueryValue::Date(prefix, covered))
    }

    fn number(self, text: &str) -> Read<(Prefix, QuantityValue)> {
        let (prefix, number) = self.prefix(text)?;
        let allowed = "expected a number such as 5, 5.40 or 54e-1";
        let number = QuantityValue::read(number).ok_or_else(|| self.wrong(allowed))?;
        Ok((prefix, number))
    }

    fn quantity(self, text: &str) -> Read<QueryValue> {
        let parts = split(text, '|');
        let (system, code) = match parts[..] {
            [_] => ("", ""),
            [_, system, code] => (system, code),
            _ => return Err(self.wrong("expected number, number|system|code or number||unit")),
        };
        let (prefix, number) = self.number(parts.first().copied().unwrap_or_default())?;
        let system = if system.is_empty() { String::new() } else { self.system(system)? };
        let quantity = QuantityValue { system, code: self.plain(code)?, ..number };
        Ok(QueryValue::Quantity(prefix, quantity))
    }

    fn composite(self, text: &str) -> Read<QueryValue> {
        let texts = split(text, '$');
        if texts.len() != self.parts.len() {
            let count = self.parts.len();
            return Err(self.wrong(&format!("expected {count} values separated by $")));
        }
        let part = |(part, text): (&SearchComponent, &str)| {
            if text.is_empty() {
                return Err(self.wrong("a part of the value is empty"));
            }
            let (kind, elements, targets, parts) = (part.kind, &[][..], &[][..], &[][..]);
            QueryValueParser { kind, elements, targets, parts, ..self }.value(text)
        };
        let parts: Read<Vec<QueryValue>> = self.parts.iter().zip(texts).map(part).collect();
        parts.map(QueryValue::Composite)
    }

    /// Parses the `latitude|longitude|distance|unit` value of `near`.
    fn parse_near(self, text: &str) -> Read<QueryValue> {
        let allowed = "expected latitude|longitude|distance|unit, with the unit km, m or [mi_us]";
        let mut parts = split(text, '|').into_iter();
        let degrees = |text: Option<&str>, most: i64| {
            let read = text.and_then(QuantityValue::read);
            read.filter(|read| read.stated.abs() <= Decimal::from(most))
        };
        let (latitude, longitude) = (degrees(parts.next(), 90), degrees(parts.next(), 180));
        let distance = match parts.next().filter(|text| !text.is_empty()) {
            Some(text) => QuantityValue::read(text),
            None => QuantityValue::read(&NEAR_KILOMETRES.to_string()),
        };
        let in_kilometres = match parts.next() {
            None | Some("" | "km") => Some(Decimal::ONE),
            Some("m") => Some(Decimal::new(1, 3)),
            Some("[mi_us]" | "[mi_i]") => Some(Decimal::new(1_609_344, 6)),
            Some(_) => None,
        };
        let distance = distance.zip(in_kilometres).filter(|(read, _)| read.stated >= Decimal::ZERO);
        let distance = distance.and_then(|(read, unit)| {
            let stated = read.stated.checked_mul(unit)?;
            Some(QuantityValue { low: stated, high: stated, stated, ..read })
        });
        match (latitude, longitude, distance, parts.next()) {
            (Some(latitude), Some(longitude), Some(distance), None) => {
                let parts = [latitude, longitude, distance];
                Ok(QueryValue::Composite(
                    parts.map(|part| QueryValue::Number(Prefix::Equal, part)).into(),
                ))
            }
            _ => Err(self.wrong(allowed)),
        }
    }

    /// Returns the resource type named by a modifier, if the parameter can refer to that type.
    pub(super) fn target(self, name: &str) -> Option<&'static str> {
        let named = resource_type(name)?;
        (self.targets.is_empty() || self.targets.contains(&named)).then_some(named)
    }
}

/// Parses a two-letter comparison prefix.
pub(super) fn prefix(word: &str) -> Option<Prefix> {
    Some(match word {
        "eq" => Prefix::Equal,
        "ne" => Prefix::NotEqual,
        "gt" => Prefix::Greater,
        "lt" => Prefix::Less,
        "ge" => Prefix::GreaterOrEqual,
        "le" => Prefix::LessOrEqual,
        "sa" => Prefix::StartsAfter,
        "eb" => Prefix::EndsBefore,
        "ap" => Prefix::Approximately,
        _ => return None,
    })
}
