//! Converts the query engine's record batches to result rows of JSON numbers, booleans and strings.

#![expect(clippy::wildcard_enum_match_arm, reason = "new engine versions add data types")]

use datafusion::arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use datafusion::arrow::compute::cast;
use datafusion::arrow::datatypes::{DataType, Float64Type, Int64Type, SchemaRef, UInt64Type};
use datafusion::arrow::error::ArrowError;
use datafusion::arrow::util::display::{ArrayFormatter, FormatOptions};
use node_lake::sql::protocol::{Column, ResultColumnType};
use serde_json::Value;

/// Returns the result column kind for an Arrow data type.
pub(crate) fn column_kind(kind: &DataType) -> ResultColumnType {
    match kind {
        kind if kind.is_integer() => ResultColumnType::Whole,
        kind if kind.is_numeric() => ResultColumnType::Number,
        DataType::Boolean => ResultColumnType::Truth,
        DataType::Date32 | DataType::Date64 => ResultColumnType::Date,
        DataType::Timestamp(..) => ResultColumnType::Time,
        DataType::Dictionary(_, inner) => column_kind(inner),
        _ => ResultColumnType::Text,
    }
}

pub(crate) fn columns(schema: &SchemaRef) -> Vec<Column> {
    let column = |field: &datafusion::arrow::datatypes::FieldRef| Column {
        name: field.name().clone(),
        holds: column_kind(field.data_type()),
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
    Ok(match column_kind(kind) {
        ResultColumnType::Whole if kind.is_unsigned_integer() => {
            let numbers = cast(column, &DataType::UInt64)?;
            numbers.as_primitive::<UInt64Type>().iter().map(Value::from).collect()
        }
        ResultColumnType::Whole => {
            let numbers = cast(column, &DataType::Int64)?;
            numbers.as_primitive::<Int64Type>().iter().map(Value::from).collect()
        }
        // Non-finite numbers, such as 0 / 0, become null.
        ResultColumnType::Number => {
            let numbers = cast(column, &DataType::Float64)?;
            numbers.as_primitive::<Float64Type>().iter().map(Value::from).collect()
        }
        ResultColumnType::Truth => column.as_boolean().iter().map(Value::from).collect(),
        ResultColumnType::Text | ResultColumnType::Time | ResultColumnType::Date => {
            let options = FormatOptions::default();
            let formatter = ArrayFormatter::try_new(column, &options)?;
            // Use `logical_nulls`, because a column of the type NULL has no validity bitmap.
            let nulls = column.logical_nulls();
            let value = |at: usize| match nulls.as_ref().is_some_and(|nulls| nulls.is_null(at)) {
                true => Ok(Value::Null),
                false => formatter.value(at).try_to_string().map(Value::String),
            };
            (0..column.len()).map(value).collect::<Result<_, _>>()?
        }
    })
}
