//! Rows of the engine as an answer: numbers, truths and texts of JSON.

#![expect(clippy::wildcard_enum_match_arm, reason = "the engine has more types each year")]

use datafusion::arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Float64Type, Int64Type, SchemaRef, UInt64Type};
use datafusion::arrow::error::ArrowError;
use datafusion::arrow::util::display::{ArrayFormatter, FormatOptions};
use node_lake::sql::protocol::{Column, Holds};
use serde_json::Value;

/// What a column of a type holds for those who read the answer.
pub(crate) fn holds(kind: &DataType) -> Holds {
    match kind {
        kind if kind.is_integer() => Holds::Whole,
        kind if kind.is_numeric() => Holds::Number,
        DataType::Boolean => Holds::Truth,
        DataType::Date32 | DataType::Date64 => Holds::Date,
        DataType::Timestamp(..) => Holds::Time,
        DataType::Dictionary(_, inner) => holds(inner),
        _ => Holds::Text,
    }
}

pub(crate) fn columns(schema: &SchemaRef) -> Vec<Column> {
    let column = |field: &datafusion::arrow::datatypes::FieldRef| Column {
        name: field.name().clone(),
        holds: holds(field.data_type()),
    };
    schema.fields().iter().map(column).collect()
}

/// The rows of a batch.
pub(crate) fn rows(batch: &RecordBatch) -> Result<Vec<Vec<Value>>, ArrowError> {
    let mut rows = vec![Vec::with_capacity(batch.num_columns()); batch.num_rows()];
    for column in batch.columns() {
        let values = values(column)?;
        for (row, value) in rows.iter_mut().zip(values) {
            row.push(value);
        }
    }
    Ok(rows)
}

fn values(column: &ArrayRef) -> Result<Vec<Value>, ArrowError> {
    let kind = column.data_type();
    Ok(match holds(kind) {
        Holds::Whole if kind.is_unsigned_integer() => {
            let numbers = cast(column, &DataType::UInt64)?;
            numbers.as_primitive::<UInt64Type>().iter().map(Value::from).collect()
        }
        Holds::Whole => {
            let numbers = cast(column, &DataType::Int64)?;
            numbers.as_primitive::<Int64Type>().iter().map(Value::from).collect()
        }
        // What is no number, such as 0 / 0, is nothing.
        Holds::Number => {
            let numbers = cast(column, &DataType::Float64)?;
            numbers.as_primitive::<Float64Type>().iter().map(Value::from).collect()
        }
        Holds::Truth => column.as_boolean().iter().map(Value::from).collect(),
        Holds::Text | Holds::Time | Holds::Date => {
            let options = FormatOptions::default();
            let shown = ArrayFormatter::try_new(column, &options)?;
            // A column of the type NULL has no validity bitmap.
            let nulls = column.logical_nulls();
            let value = |at: usize| match nulls.as_ref().is_some_and(|nulls| nulls.is_null(at)) {
                true => Ok(Value::Null),
                false => shown.value(at).try_to_string().map(Value::String),
            };
            (0..column.len()).map(value).collect::<Result<_, _>>()?
        }
    })
}
