//! Converts the result of a path to a column value.

use schema_fhir_r4::fhirpath::Item;
use serde_json::{Number, Value, json};

use super::{Column, ColumnKind, ViewFault};

/// Returns the value of a column, or `null` if the path yielded nothing.
pub(super) fn of_column(
    items: &[Item<'_>],
    column: &Column,
    is_key: bool,
) -> Result<Value, ViewFault> {
    let value = |item: &Item<'_>| coerce_to_column(item_to_json(item, is_key), column.kind);
    if column.is_collection {
        return items.iter().map(value).collect::<Result<Vec<_>, _>>().map(Value::Array);
    }
    match items {
        [] => Ok(Value::Null),
        [item] => value(item),
        _ => Err(ViewFault::SeveralValues),
    }
}

/// Converts an item to JSON. A key is reduced from `Type/id` to the id, on which tables are joined.
fn item_to_json(item: &Item<'_>, is_key: bool) -> Value {
    match item {
        Item::Node(node) => node.value.clone(),
        Item::Boolean(value) => Value::Bool(*value),
        Item::Integer(value) => Value::from(*value),
        Item::Decimal(value) => {
            let text = value.normalize().to_string();
            text.parse::<Number>().map_or(Value::String(text), Value::Number)
        }
        Item::String(text) if is_key => {
            Value::from(text.rsplit_once('/').map_or(&**text, |(_, id)| id))
        }
        Item::String(text) => Value::from(&**text),
        Item::Quantity(quantity) => json!({
            "value": item_to_json(&Item::Decimal(quantity.value), false),
            "unit": quantity.unit.to_string(),
        }),
        Item::Date(value) => Value::String(value.to_string()),
        Item::DateTime(value) => Value::String(value.to_string()),
        Item::Time(value) => Value::String(value.to_string()),
    }
}

/// Coerces a value to the column's type. A text column accepts any value that can be written as
/// text.
fn coerce_to_column(value: Value, kind: ColumnKind) -> Result<Value, ViewFault> {
    let is_fitting = match (&value, kind) {
        (Value::Null, _) => true,
        (Value::Bool(_) | Value::Number(_), ColumnKind::Text) => {
            return Ok(Value::String(value.to_string()));
        }
        (Value::Bool(_), kind) => kind == ColumnKind::Boolean,
        (Value::Number(_), ColumnKind::Decimal) => true,
        (Value::Number(number), ColumnKind::Integer) => number.as_i64().is_some(),
        (Value::Number(_), _) => false,
        (Value::String(_), kind) => !matches!(
            kind,
            ColumnKind::Boolean | ColumnKind::Integer | ColumnKind::Decimal | ColumnKind::Elements
        ),
        (Value::Array(_) | Value::Object(_), ColumnKind::Elements) => true,
        (Value::Array(_) | Value::Object(_), ColumnKind::Text) => {
            return Err(ViewFault::TypeMissing);
        }
        (Value::Array(_) | Value::Object(_), _) => false,
    };
    if is_fitting { Ok(value) } else { Err(ViewFault::TypeDiffers) }
}

/// Estimates the size of a value in bytes.
pub(super) fn estimated_size(value: &Value) -> usize {
    let inner = match value {
        Value::Null | Value::Bool(_) => 0,
        Value::Number(number) => number.as_str().len(),
        Value::String(text) => text.len(),
        Value::Array(values) => values.iter().map(estimated_size).sum(),
        Value::Object(members) => {
            members.iter().map(|(name, value)| name.len() + estimated_size(value)).sum()
        }
    };
    size_of::<Value>() + inner
}
