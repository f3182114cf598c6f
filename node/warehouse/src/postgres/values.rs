//! Encodes and decodes values in the text and binary formats of the PostgreSQL wire protocol.

#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "types without a dedicated format are treated as text"
)]

use datafusion::arrow::datatypes::{DataType, IntervalUnit};
use node_lake::sql::protocol::{Column, ResultColumnType};
use pgwire::api::Type;
use pgwire::api::portal::Format;
use pgwire::api::results::{FieldFormat, FieldInfo};
use pgwire::messages::data::DataRow;
use serde_json::Value;

/// The offset from 1970 to the PostgreSQL epoch (2000), in days and in microseconds.
const DAYS_TO_2000: i64 = 10_957;
const MICROS_TO_2000: i64 = DAYS_TO_2000 * 86_400 * 1_000_000;

/// Returns the PostgreSQL type of a column.
pub(super) const fn type_of(holds: ResultColumnType) -> Type {
    match holds {
        ResultColumnType::Text => Type::TEXT,
        ResultColumnType::Whole => Type::INT8,
        ResultColumnType::Number => Type::FLOAT8,
        ResultColumnType::Time => Type::TIMESTAMPTZ,
        ResultColumnType::Date => Type::DATE,
        ResultColumnType::Truth => Type::BOOL,
    }
}

/// Returns the PostgreSQL type of a parameter whose type the engine inferred.
pub(super) fn type_of_data(kind: &DataType) -> Type {
    match kind {
        DataType::Interval(IntervalUnit::MonthDayNano) => Type::INTERVAL,
        kind => type_of(crate::results::column_kind(kind)),
    }
}

/// Builds the field descriptions of the columns.
pub(super) fn fields(columns: &[Column], format: Option<&Format>) -> Vec<FieldInfo> {
    let format_of = |at: usize| match format {
        Some(Format::Individual(codes)) if at >= codes.len() => FieldFormat::Text,
        Some(format) => format.format_for(at),
        None => FieldFormat::Text,
    };
    let field = |(at, column): (usize, &Column)| {
        FieldInfo::new(column.name.clone(), None, None, type_of(column.holds), format_of(at))
    };
    columns.iter().enumerate().map(field).collect()
}

/// Encodes a row. Returns `None` if a value cannot be represented in the requested format.
pub(super) fn row(columns: &[Column], fields: &[FieldInfo], row: &[Value]) -> Option<DataRow> {
    let mut data = Vec::new();
    for ((column, field), value) in columns.iter().zip(fields).zip(row) {
        let bytes = match field.format() {
            FieldFormat::Text => text(column.holds, value),
            FieldFormat::Binary => binary(column.holds, value),
        };
        if bytes.is_none() && !value.is_null() {
            return None;
        }
        let length = bytes.as_ref().map_or(-1, |bytes| i32::try_from(bytes.len()).unwrap_or(-1));
        data.extend(length.to_be_bytes());
        data.extend(bytes.unwrap_or_default());
    }
    let count = i16::try_from(columns.len()).unwrap_or(i16::MAX);
    Some(DataRow::new(data.as_slice().into(), count))
}

fn text(holds: ResultColumnType, value: &Value) -> Option<Vec<u8>> {
    let text = match value {
        Value::Null => return None,
        Value::Bool(truth) => if *truth { "t" } else { "f" }.to_owned(),
        Value::String(time) if holds == ResultColumnType::Time => {
            time.replacen('T', " ", 1).replace('Z', "+00")
        }
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    Some(text.into_bytes())
}

fn binary(holds: ResultColumnType, value: &Value) -> Option<Vec<u8>> {
    if value.is_null() {
        return None;
    }
    let content = value.as_str().unwrap_or_default();
    Some(match holds {
        ResultColumnType::Text => text(holds, value)?,
        ResultColumnType::Whole => value.as_i64()?.to_be_bytes().into(),
        ResultColumnType::Number => value.as_f64()?.to_be_bytes().into(),
        ResultColumnType::Truth => vec![u8::from(value.as_bool()?)],
        ResultColumnType::Time => {
            // A timestamp without a time zone is in UTC.
            let parse = chrono::DateTime::parse_from_rfc3339;
            let zoned = format!("{content}Z");
            let at = parse(content).or_else(|_| parse(&zoned)).ok()?.timestamp_micros();
            (at - MICROS_TO_2000).to_be_bytes().into()
        }
        ResultColumnType::Date => {
            let day = chrono::DateTime::parse_from_rfc3339(&format!("{content}T00:00:00Z")).ok()?;
            let days = day.timestamp().div_euclid(86_400) - DAYS_TO_2000;
            i32::try_from(days).ok()?.to_be_bytes().into()
        }
    })
}

/// Converts a parameter to an SQL literal. Returns `None` if the value is not valid for its type.
pub(super) fn literal(kind: &Type, format: FieldFormat, bytes: Option<&[u8]>) -> Option<String> {
    let Some(bytes) = bytes else { return Some("NULL".to_owned()) };
    let quoted = |text: &str| format!("'{}'", text.replace('\'', "''"));
    let content = match format {
        FieldFormat::Text => std::str::from_utf8(bytes).ok()?.to_owned(),
        FieldFormat::Binary => decode_binary_parameter(kind, bytes)?,
    };
    let is_number = || content.trim().parse::<f64>().is_ok_and(f64::is_finite);
    Some(match *kind {
        Type::INT2
        | Type::INT4
        | Type::INT8
        | Type::OID
        | Type::FLOAT4
        | Type::FLOAT8
        | Type::NUMERIC => {
            if !is_number() {
                return None;
            }
            content.trim().to_owned()
        }
        Type::BOOL => match content.trim().to_lowercase().as_str() {
            "t" | "true" | "1" | "on" | "yes" => "TRUE".to_owned(),
            "f" | "false" | "0" | "off" | "no" => "FALSE".to_owned(),
            _ => return None,
        },
        Type::DATE => format!("DATE {}", quoted(&content)),
        Type::TIMESTAMP | Type::TIMESTAMPTZ => format!("TIMESTAMP {}", quoted(&content)),
        _ => quoted(&content),
    })
}

/// Decodes a binary parameter into its text form.
fn decode_binary_parameter(kind: &Type, bytes: &[u8]) -> Option<String> {
    Some(match *kind {
        Type::INT2 => i16::from_be_bytes(bytes.try_into().ok()?).to_string(),
        Type::INT4 => i32::from_be_bytes(bytes.try_into().ok()?).to_string(),
        Type::OID => u32::from_be_bytes(bytes.try_into().ok()?).to_string(),
        Type::INT8 => i64::from_be_bytes(bytes.try_into().ok()?).to_string(),
        Type::FLOAT4 => f32::from_be_bytes(bytes.try_into().ok()?).to_string(),
        Type::FLOAT8 => f64::from_be_bytes(bytes.try_into().ok()?).to_string(),
        Type::BOOL => u8::from(bytes.first()? != &0).to_string(),
        Type::DATE => {
            let days = i64::from(i32::from_be_bytes(bytes.try_into().ok()?)) + DAYS_TO_2000;
            chrono::DateTime::from_timestamp(days * 86_400, 0)?.format("%Y-%m-%d").to_string()
        }
        Type::TIMESTAMP | Type::TIMESTAMPTZ => {
            let at = i64::from_be_bytes(bytes.try_into().ok()?).checked_add(MICROS_TO_2000)?;
            let at = chrono::DateTime::from_timestamp_micros(at)?;
            at.format("%Y-%m-%dT%H:%M:%S%.6fZ").to_string()
        }
        Type::TEXT | Type::VARCHAR | Type::BPCHAR | Type::NAME | Type::UNKNOWN => {
            std::str::from_utf8(bytes).ok()?.to_owned()
        }
        _ => return None,
    })
}
