//! Benchmark results, as the CLI's documented JSON object or as table rows. Values that were not
//! measured are null, never zero.

use serde_json::{Map, Value, json};

use crate::counters::Counters;
use crate::histogram::Observed;

/// The results of one benchmark run.
#[derive(Debug, Clone, Default)]
pub struct Report {
    fields: Map<String, Value>,
}

/// Returns a ratio rounded to three decimal places, or null if the divisor is zero.
#[must_use]
pub fn ratio(amount: u64, by: u64) -> Value {
    if by == 0 { Value::Null } else { rounded(as_float(amount) / as_float(by)) }
}

/// Returns a number rounded to three decimal places, or null if it is not finite.
#[must_use]
pub fn rounded(number: f64) -> Value {
    if number.is_finite() { json!((number * 1_000.0).round() / 1_000.0) } else { Value::Null }
}

/// Converts a count to a float. Counts below 2^53 are exact, and larger ones lose only
/// insignificant digits.
#[must_use]
#[expect(clippy::cast_precision_loss, reason = "the values are only for display")]
pub const fn as_float(number: u64) -> f64 {
    number as f64
}

impl Report {
    /// Creates an empty report for a workload.
    #[must_use]
    pub fn new(workload: &str) -> Self {
        let mut report = Self::default();
        report.set("workload", workload);
        report
    }

    /// Sets a value.
    pub fn set(&mut self, name: &str, value: impl Into<Value>) {
        self.fields.insert(name.to_owned(), value.into());
    }

    /// Returns a value, or null if it was not measured.
    #[must_use]
    pub fn get(&self, name: &str) -> &Value {
        self.fields.get(name).unwrap_or(&Value::Null)
    }

    /// Returns a value as a number, if it is numeric.
    #[must_use]
    pub fn number(&self, name: &str) -> Option<f64> {
        self.get(name).as_f64()
    }

    /// Sets the throughput, latencies and errors observed during `micros` microseconds.
    pub fn set_observed(&mut self, observed: &Observed, micros: u64) {
        self.set("seconds", rounded(as_float(micros) / 1e6));
        self.set("operations", observed.operations);
        let rate = as_float(observed.operations) * 1e6 / as_float(micros.max(1));
        self.set("ops_per_second", rounded(rate));
        for (name, share) in [("p50_us", 0.5), ("p99_us", 0.99), ("p999_us", 0.999)] {
            self.set(name, observed.quantile(share));
        }
        self.set("max_us", observed.longest());
        self.set("errors", observed.failures());
        let by_code = observed.errors.iter().map(|(code, count)| (code.clone(), json!(count)));
        self.set("errors_by_code", by_code.collect::<Map<_, _>>());
    }

    /// Sets the counters of an in-process node, including their values per operation.
    pub fn set_counters(&mut self, counters: &Counters, operations: u64) {
        self.set("cpu_us_per_op", ratio(counters.cpu_micros, operations));
        let of_store = [
            ("fsyncs", Value::from(counters.fsyncs)),
            ("fsyncs_per_1000_ops", ratio(counters.fsyncs * 1_000, operations)),
            ("log_bytes", Value::from(counters.log_bytes)),
            ("bytes_per_op", ratio(counters.log_bytes, operations)),
        ];
        for (name, value) in of_store {
            // Report unknown values as null, not zero.
            self.set(name, if counters.store_is_elsewhere { Value::Null } else { value });
        }
        self.set("units_per_batch", ratio(counters.units, counters.batches));
        self.set("rows_per_op", ratio(counters.rows, operations));
        self.set("batches", counters.batches);
        self.set("events", counters.events);
        self.set("audit_records", counters.audit_records);
    }

    /// Converts the report to a JSON object.
    #[must_use]
    pub fn into_value(self) -> Value {
        Value::Object(self.fields)
    }

    /// Returns the names and values as table rows. Nested values have dotted names.
    #[must_use]
    pub fn rows(&self) -> Vec<(String, String)> {
        let mut rows = Vec::new();
        add_rows(&mut rows, "", &self.fields);
        rows
    }
}

fn add_rows(rows: &mut Vec<(String, String)>, before: &str, fields: &Map<String, Value>) {
    for (name, value) in fields {
        let name = format!("{before}{name}");
        let formatted = match value {
            Value::Object(within) if !within.is_empty() => {
                add_rows(rows, &format!("{name}."), within);
                continue;
            }
            Value::Null => "not measured".to_owned(),
            Value::String(text) => text.clone(),
            Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
                value.to_string()
            }
        };
        rows.push((name, formatted));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_values_have_a_row_each() {
        let mut report = Report::new("fhir");
        report.set("search", json!({ "code": { "p50_us": 7, "p99_us": null }, "errors": {} }));
        let rows = [
            ("workload", "fhir"),
            ("search.code.p50_us", "7"),
            ("search.code.p99_us", "not measured"),
            ("search.errors", "{}"),
        ];
        let rows = rows.map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(report.rows(), rows);
    }
}
