//! Which rows hold all resources that can meet a condition. Pure: the rows are read elsewhere, and
//! each resource that they name is looked at.

use actors_core::found_by;
use actors_patient::found::{BY_NAME, BY_OVERFLOW, BY_PHONE, digits};
use actors_runtime::found::{FIRST_LETTERS, Sought, classes_within};
use schema_r4::definitions::SearchKind;
use schema_r4::search::{
    Criterion, Modifier, Period, Prefix, QuantityValue, Wanted, parameters, plain,
};
use schema_types::Decimal;

use super::units::has_other_units;
use crate::fhir::found::{clipped, has_rows, is_person_name, number_place};

/// Values of one condition up to which each is looked up; more are compared instead.
const VALUES_MAX: usize = 256;
/// All places.
pub(super) const ANYWHERE: (i64, i64) = (i64::MIN, i64::MAX);

/// Rows of one value within places in their order.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Lookup {
    pub(super) by: u32,
    pub(super) sought: Sought,
    pub(super) within: (i64, i64),
    /// A resource can have several of these rows, of which only the first counts that reaches into
    /// this; `None`: it has one.
    pub(super) reaches: Option<(i64, i64)>,
}

impl Lookup {
    pub(super) fn whole(by: u32, text: String) -> Self {
        let sought = Sought::Whole(clipped(&text));
        Self { by, sought, within: ANYWHERE, reaches: None }
    }

    /// The resources with too many values of parameter `by` to have a row for each.
    pub(super) fn overflow(by: u32) -> Self {
        Self::whole(BY_OVERFLOW, by.to_string())
    }
}

/// The rows of everything that can meet a criterion of a type; `None` when rows do not tell.
pub(super) fn lookups(resource_type: &str, criterion: &Criterion) -> Option<Vec<Lookup>> {
    let is_found = match &criterion.modifier {
        Modifier::None | Modifier::Exact | Modifier::In => true,
        // A media type is below itself with any parameters, which have other rows.
        Modifier::Above | Modifier::Below => {
            criterion.values.iter().all(|wanted| matches!(wanted, Wanted::Codes(_)))
        }
        Modifier::Missing(_)
        | Modifier::Contains
        | Modifier::Text
        | Modifier::Not
        | Modifier::NotIn
        | Modifier::OfType
        | Modifier::Identifier
        | Modifier::Other
        | Modifier::Ends
        | Modifier::Ordered(_) => false,
    };
    // Positions have no rows.
    let is_found = is_found && criterion.parameter.kind != SearchKind::Special;
    if !is_found || criterion.values.len() > VALUES_MAX {
        return None;
    }
    let codes = rows_of(resource_type, criterion.parameter.code)?;
    let mut found = Vec::new();
    for code in codes {
        let by = found_by(resource_type, code);
        for wanted in &criterion.values {
            found.extend(of_value((resource_type, code), by, wanted)?);
        }
    }
    Some(found)
}

/// The parameters whose rows together hold everything that one parameter finds.
fn rows_of(resource_type: &str, code: &str) -> Option<Vec<&'static str>> {
    let named = |name: &str| parameters(resource_type).map(|one| one.code).find(|one| *one == name);
    // A composite is found by its first part, and what is about components too by both.
    let plain = code.split("-value").next().unwrap_or(code);
    let names = match plain.strip_prefix("combo-") {
        Some(single) => vec![named(single)?, named(&format!("component-{single}"))?],
        None => vec![named(if plain.is_empty() { code } else { plain })?],
    };
    let is_composite = |name: &&str| {
        let named = parameters(resource_type).find(|one| one.code == *name);
        named.is_some_and(|one| one.kind == SearchKind::Composite)
    };
    let is_found = |name: &&str| has_rows(resource_type, name) && !is_composite(name);
    names.iter().all(is_found).then_some(names)
}

fn of_value((resource_type, code): (&str, &str), by: u32, wanted: &Wanted) -> Option<Vec<Lookup>> {
    Some(match wanted {
        Wanted::Token { code: Some(text), .. } if (resource_type, code) == ("Patient", "phone") => {
            let digits = Some(digits(text)).filter(|digits| !digits.is_empty())?;
            vec![Lookup::whole(BY_PHONE, digits)]
        }
        Wanted::Token { code: Some(code), .. } => vec![Lookup::whole(by, code.to_lowercase())],
        Wanted::Codes(codes) if codes.len() <= VALUES_MAX => {
            codes.iter().map(|token| Lookup::whole(by, token.code.to_lowercase())).collect()
        }
        Wanted::Reference(to) if !to.url.is_empty() => vec![Lookup::whole(by, to.url.clone())],
        Wanted::Reference(to) if !to.id.is_empty() => vec![Lookup::whole(by, to.id.clone())],
        Wanted::Uri(address) => vec![Lookup::whole(by, address.clone())],
        Wanted::String(text) => {
            let begins = clipped(&plain(text));
            if begins.chars().count() < FIRST_LETTERS {
                return None;
            }
            let by = if is_person_name(resource_type, code) { BY_NAME } else { by };
            let sought = Sought::Begins(begins);
            vec![Lookup { by, sought, within: ANYWHERE, reaches: None }]
        }
        Wanted::Date(prefix, asked) => {
            let within = times(*prefix, *asked)?;
            periods(by, within).collect()
        }
        // Rows have numbers as they were written, whatever the unit.
        Wanted::Quantity(_, asked) if has_other_units(asked) => return None,
        Wanted::Number(prefix, asked) | Wanted::Quantity(prefix, asked) => {
            let within = numbers(*prefix, asked)?;
            vec![Lookup { by, sought: Sought::Number, within, reaches: Some(within) }]
        }
        // The other parts are compared.
        Wanted::Composite(parts) => of_value((resource_type, code), by, parts.first()?)?,
        Wanted::Token { code: None, .. } | Wanted::Reference(_) | Wanted::Codes(_) => return None,
    })
}

/// The rows of periods that reach into a time.
pub(super) fn periods(by: u32, (from, to): (i64, i64)) -> impl Iterator<Item = Lookup> {
    classes_within(from, to).into_iter().map(move |(class, within)| Lookup {
        by,
        sought: Sought::Period(class),
        within,
        reaches: Some((from, to)),
    })
}

/// The time into which everything reaches that a date finds.
fn times(prefix: Prefix, asked: Period) -> Option<(i64, i64)> {
    match prefix {
        Prefix::Equal | Prefix::Approximately | Prefix::Overlaps | Prefix::Covers => {
            Some((asked.begin, asked.end))
        }
        Prefix::Greater | Prefix::GreaterOrEqual | Prefix::StartsAfter => {
            Some((asked.begin, i64::MAX))
        }
        Prefix::Less | Prefix::LessOrEqual | Prefix::EndsBefore => Some((i64::MIN, asked.end)),
        Prefix::NotEqual => None,
    }
}

/// The time into which everything reaches that one of several dates finds.
pub(super) fn all_times(values: &[Wanted]) -> Option<(i64, i64)> {
    let each = values.iter().map(|wanted| {
        let Wanted::Date(prefix, asked) = wanted else { return None };
        times(*prefix, *asked)
    });
    let each = each.collect::<Option<Vec<_>>>()?;
    let (from, to) = (each.iter().map(|one| one.0), each.iter().map(|one| one.1));
    Some((from.min()?, to.max()?))
}

/// The places of the numbers that are found.
fn numbers(prefix: Prefix, asked: &QuantityValue) -> Option<(i64, i64)> {
    let behind = |number: Decimal| number_place(number).saturating_add(1);
    match prefix {
        Prefix::Equal => Some((number_place(asked.low), behind(asked.high))),
        Prefix::Greater | Prefix::GreaterOrEqual | Prefix::StartsAfter => {
            Some((number_place(asked.low.min(asked.stated)), i64::MAX))
        }
        Prefix::Less | Prefix::LessOrEqual | Prefix::EndsBefore => {
            Some((i64::MIN, behind(asked.high.max(asked.stated))))
        }
        Prefix::NotEqual | Prefix::Approximately | Prefix::Overlaps | Prefix::Covers => None,
    }
}

/// How few resources a parameter finds, as far as its kind tells; 0 are the fewest.
pub(super) fn rank(criterion: &Criterion) -> u8 {
    match (criterion.parameter.code, criterion.parameter.kind) {
        ("_id", _) => 0,
        ("identifier", _) => 1,
        (_, SearchKind::Reference) => 2,
        (_, SearchKind::String | SearchKind::Uri) => 3,
        ("birthdate" | "phone" | "email" | "telecom", _) => 3,
        ("code" | "combo-code" | "component-code", _) | (_, SearchKind::Composite) => 4,
        (_, SearchKind::Number | SearchKind::Quantity) => 5,
        (_, SearchKind::Date) => 6,
        (_, SearchKind::Token | SearchKind::Special) => 7,
    }
}

#[cfg(test)]
mod tests {
    use schema_r4::search::{Condition, Handling, Query};

    use super::*;

    fn rows(resource_type: &str, name: &str, value: &str) -> Option<usize> {
        let pairs = [(name.to_owned(), value.to_owned())];
        let query = Query::parse(Some(resource_type), &pairs, Handling::Strict).unwrap();
        let [Condition::Own(criterion)] = &query.conditions[..] else { panic!("{name}") };
        lookups(resource_type, criterion).map(|found| found.len())
    }

    #[test]
    fn what_rows_can_tell_is_looked_up() {
        let cases = [
            ("Condition", "code", "s|A,B", Some(2)),
            ("Condition", "code:not", "A", None),
            ("Observation", "combo-code", "A", Some(2)),
            ("Observation", "code-value-quantity", "A$5", Some(1)),
            ("Observation", "status", "final", None),
            ("Encounter", "date", "ge2026", Some(22)),
            ("Practitioner", "family", "Mar", Some(1)),
            ("Practitioner", "family", "Ma", None),
            ("RiskAssessment", "probability", "gt0.8", Some(1)),
            ("Patient", "phone", "+34 91", Some(1)),
            ("Location", "near", "50|7|10|km", None),
            ("DocumentReference", "contenttype:below", "text/xml", None),
            ("Task", "status", "requested", Some(1)),
        ];
        for (resource_type, name, value, expected) in cases {
            assert_eq!(rows(resource_type, name, value), expected, "{resource_type} {name}");
        }
    }
}
