//! Unit conversion for quantity searches: a search for 500 mg matches 0.5 g, and 11.1 mmol/L of
//! glucose matches a result that another laboratory reports as 200 mg/dL.

use schema_fhir_r4::search::{Criterion, IndexedResource, QuantityValue, QueryValue, SearchValue};
use schema_types::Decimal;
use schema_types::measure::Measure;
use schema_types::quantity::{Analyte, convert};

/// The UCUM code system, whose unit codes can be converted.
const UCUM: &str = "http://unitsofmeasure.org";

/// Returns whether a search quantity can also match values in other units.
pub(super) fn has_convertible_unit(requested: &QuantityValue) -> bool {
    !requested.code.is_empty() && matches!(requested.system.as_str(), "" | UCUM)
}

/// Returns a copy of a resource's search values for one parameter, converted to the units of the
/// criterion. Returns `None` if no conversion is needed or possible.
pub(super) fn convert_to_search_units(
    criterion: &Criterion,
    found: &IndexedResource,
) -> Option<IndexedResource> {
    let units = criterion.values.iter().flat_map(convertible_quantities).collect::<Vec<_>>();
    let code = criterion.parameter.code;
    if units.is_empty() || found.of(code).next().is_none() {
        return None;
    }
    let analyte = analyte(found);
    let mut values = Vec::new();
    let mut is_changed = false;
    for (known, value) in found.values.iter().filter(|(known, _)| *known == code) {
        let further = units.iter().filter_map(|unit| converted(value, unit, analyte));
        let further = further.map(|value| (*known, value)).collect::<Vec<_>>();
        is_changed |= !further.is_empty();
        match further.is_empty() {
            true => values.push((*known, value.clone())),
            false => values.extend(further),
        }
    }
    let IndexedResource { resource_type, id, .. } = found.clone();
    is_changed.then_some(IndexedResource { resource_type, id, values, contained: Vec::new() })
}

/// Returns the search quantities that have a convertible unit.
fn convertible_quantities(wanted: &QueryValue) -> Vec<&QuantityValue> {
    match wanted {
        QueryValue::Quantity(_, requested) if has_convertible_unit(requested) => vec![requested],
        QueryValue::Composite(parts) => parts.iter().flat_map(convertible_quantities).collect(),
        QueryValue::Quantity(..)
        | QueryValue::Number(..)
        | QueryValue::Date(..)
        | QueryValue::String(_)
        | QueryValue::Token { .. }
        | QueryValue::Reference(_)
        | QueryValue::Uri(_)
        | QueryValue::Codes(_) => Vec::new(),
    }
}

/// Returns the measured analyte, which is needed to convert between mass and amount of substance.
fn analyte(found: &IndexedResource) -> Analyte {
    let measures = found.of("combo-code").chain(found.of("code")).filter_map(|value| match value {
        SearchValue::Token(token) => Measure::from_code(&token.system, &token.code),
        SearchValue::Number(_)
        | SearchValue::Date(_)
        | SearchValue::String(_)
        | SearchValue::Reference(_)
        | SearchValue::Quantity(_)
        | SearchValue::Uri(_)
        | SearchValue::Composite(_) => None,
    });
    measures.map(Measure::analyte).next().unwrap_or(Analyte::None)
}

/// Converts a value to another unit. Returns `None` if it is already in that unit or is not a
/// compatible quantity.
fn converted(value: &SearchValue, to: &QuantityValue, analyte: Analyte) -> Option<SearchValue> {
    match value {
        SearchValue::Quantity(stated) => quantity(stated, to, analyte).map(SearchValue::Quantity),
        SearchValue::Composite(parts) => {
            let mut is_changed = false;
            let mut part = |value: &SearchValue| {
                let other = converted(value, to, analyte);
                is_changed |= other.is_some();
                other.unwrap_or_else(|| value.clone())
            };
            let parts: Vec<Vec<SearchValue>> =
                parts.iter().map(|values| values.iter().map(&mut part).collect()).collect();
            is_changed.then_some(SearchValue::Composite(parts))
        }
        SearchValue::Number(_)
        | SearchValue::Date(_)
        | SearchValue::String(_)
        | SearchValue::Token(_)
        | SearchValue::Reference(_)
        | SearchValue::Uri(_) => None,
    }
}

fn quantity(stated: &QuantityValue, to: &QuantityValue, analyte: Analyte) -> Option<QuantityValue> {
    let from = if stated.code.is_empty() { &stated.unit } else { &stated.code };
    if from.is_empty() || *from == to.code {
        return None;
    }
    // An unbounded end remains unbounded.
    let is_open = |number| number == Decimal::MIN || number == Decimal::MAX;
    let number = |number: Decimal| match is_open(number) {
        true => Some(number),
        false => convert(number, from, &to.code, analyte).ok(),
    };
    Some(QuantityValue {
        low: number(stated.low)?,
        high: number(stated.high)?,
        stated: number(stated.stated)?,
        system: to.system.clone(),
        code: to.code.clone(),
        unit: to.code.clone(),
    })
}

#[cfg(test)]
mod tests {
    use schema_fhir_r4::search::{Condition, Handling, Query, index};
    use serde_json::{Value, json};

    use super::*;

    fn finds(requested: &str, observation: &Value) -> bool {
        let pairs = requested.split('&').filter_map(|pair| pair.split_once('='));
        let pairs: Vec<_> =
            pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let query = Query::parse(Some("Observation"), &pairs, Handling::Strict).unwrap();
        let found = index(observation);
        query.conditions.iter().all(|condition| {
            let Condition::Own(criterion) = condition else { panic!("{requested}") };
            criterion.holds(convert_to_search_units(criterion, &found).as_ref().unwrap_or(&found))
        })
    }

    #[test]
    fn quantities_match_in_any_compatible_unit() {
        let glucose = json!({
            "resourceType": "Observation", "id": "g", "status": "final",
            "code": { "coding": [{ "system": "http://loinc.org", "code": "2339-0" }] },
            "valueQuantity": { "value": 200, "unit": "mg/dL", "code": "mg/dL", "system": UCUM },
        });
        let cases = [
            ("value-quantity=gt11||mmol/L", true),
            ("value-quantity=gt11.2||mmol/L", false),
            ("value-quantity=2|http://unitsofmeasure.org|g/L", true),
            ("value-quantity=200||mg/dL", true),
            ("value-quantity=gt100", true),
            ("value-quantity=ne2||g/L", false),
            ("value-quantity=gt1||kg", false),
            ("value-quantity=gt1|urn:other|g/L", false),
            ("code-value-quantity=http://loinc.org|2339-0$gt11||mmol/L", true),
            ("code-value-quantity=http://loinc.org|2345-7$gt11||mmol/L", false),
        ];
        for (requested, expected) in cases {
            assert_eq!(finds(requested, &glucose), expected, "{requested}");
        }
    }
}
