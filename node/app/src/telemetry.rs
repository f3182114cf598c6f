//! Encodes spans for OpenTelemetry collectors as OTLP 1.x over HTTP with JSON (opentelemetry-proto,
//! `trace/v1/trace.proto`, with the JSON mapping of the OTLP specification). The binary sends them.
//! `schema_env::trace` restricts span content to a fixed set of values (PHI-1).

use schema_env::trace::{FinishedSpan, LabelValue, Operation, Outcome, Role, Tracer};
use serde_json::{Value, json};

/// The path of the traces endpoint, relative to a collector's address.
pub const TRACES_PATH: &str = "/v1/traces";
/// The name of the instrumentation scope.
const SCOPE: &str = "medulla";
/// The OTLP status code for an error.
const STATUS_ERROR: u64 = 2;

/// The node that exports spans.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpanSource {
    /// The node's name, given by its operator.
    pub node: String,
    /// The node's software version.
    pub version: String,
}

/// Encodes spans as the body of an export request.
#[must_use]
pub fn encode(sender: &SpanSource, spans: &[FinishedSpan]) -> Vec<u8> {
    let spans: Vec<Value> = spans.iter().map(span).collect();
    let resource = [
        string_attribute("service.name", "medulla"),
        string_attribute("service.instance.id", &sender.node),
        string_attribute("service.version", &sender.version),
    ];
    let body = json!({
        "resourceSpans": [{
            "resource": { "attributes": resource },
            "scopeSpans": [{
                "scope": { "name": SCOPE, "version": sender.version },
                "spans": spans,
            }],
        }],
    });
    body.to_string().into_bytes()
}

fn string_attribute(key: &str, value: &str) -> Value {
    json!({ "key": key, "value": { "stringValue": value } })
}

/// Builds an integer attribute. OTLP JSON encodes 64-bit integers as strings.
fn integer_attribute(key: &str, value: u64) -> Value {
    json!({ "key": key, "value": { "intValue": value.to_string() } })
}

fn span(span: &FinishedSpan) -> Value {
    let (outcome, status) = match span.outcome {
        Outcome::Done(outcome) => (outcome, json!({})),
        Outcome::Failed(outcome) => (outcome, json!({ "code": STATUS_ERROR, "message": outcome })),
    };
    let labels = span.labels.iter().map(|(label, value)| match value {
        LabelValue::Number(value) => integer_attribute(label.name(), *value),
        LabelValue::Word(value) => string_attribute(label.name(), value),
    });
    let attributes: Vec<Value> =
        labels.chain(std::iter::once(string_attribute("medulla.outcome", outcome))).collect();
    let start_micros = u64::try_from(span.start_unix_micros).unwrap_or(0);
    let end_micros = start_micros.saturating_add(span.duration_micros);
    let nanos = |micros: u64| (u128::from(micros) * 1_000).to_string();
    json!({
        "traceId": format!("{:032x}", span.context.trace()),
        "spanId": format!("{:016x}", span.context.span()),
        "parentSpanId": span.parent.map(|parent| format!("{parent:016x}")).unwrap_or_default(),
        "name": span.operation.name(),
        "kind": kind(span.operation),
        "startTimeUnixNano": nanos(start_micros),
        "endTimeUnixNano": nanos(end_micros),
        "attributes": attributes,
        "status": status,
    })
}

/// Returns the OTLP span kind of an operation.
const fn kind(operation: Operation) -> u64 {
    match operation.role() {
        Role::Internal => 1,
        Role::Server => 2,
        Role::Client => 3,
    }
}

/// Returns the span export metrics, or none if tracing is off.
pub(crate) fn metrics(tracer: &Tracer) -> Vec<(&'static str, u64)> {
    let Some(counts) = tracer.counts() else { return Vec::new() };
    vec![
        ("medulla_trace_spans_recorded_total", counts.recorded),
        ("medulla_trace_spans_dropped_total", counts.dropped),
        ("medulla_trace_spans_exported_total", counts.exported),
        ("medulla_trace_spans_lost_total", counts.lost),
    ]
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use schema_env::fake::{ManualClock, SeededRng};
    use schema_env::trace::{Label, TracerConfig};

    use super::*;

    #[test]
    fn span_is_encoded_as_otlp_json() {
        let clock = Arc::new(ManualClock::new(1_780_315_200_000_000));
        let parts = TracerConfig {
            clock: clock.clone(),
            rng: Arc::new(SeededRng::new(1)),
            traces_per_million: 0,
        };
        let tracer = Tracer::new(parts);
        let parent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        let mut span = tracer.request(Operation::HttpRequest, Some(parent)).unwrap();
        span.label(Label::Status, LabelValue::Number(503));
        span.label(Label::Interface, LabelValue::Word("fhir"));
        clock.advance_micros(1_500);
        span.end(Outcome::Failed("failed"));
        let sender = SpanSource { node: "a".to_owned(), version: "1".to_owned() };
        let body: Value = serde_json::from_slice(&encode(&sender, &tracer.take(9))).unwrap();
        let scope = &body["resourceSpans"][0]["scopeSpans"][0];
        let mut span = scope["spans"][0].clone();
        assert_eq!(span["spanId"].as_str().map(str::len), Some(16));
        span["spanId"] = Value::Null;
        let expected = json!({
            "traceId": "4bf92f3577b34da6a3ce929d0e0e4736",
            "spanId": null,
            "parentSpanId": "00f067aa0ba902b7",
            "name": "http.request",
            "kind": 2,
            "startTimeUnixNano": "1780315200000000000",
            "endTimeUnixNano": "1780315200001500000",
            "attributes": [
                { "key": "http.response.status_code", "value": { "intValue": "503" } },
                { "key": "medulla.interface", "value": { "stringValue": "fhir" } },
                { "key": "medulla.outcome", "value": { "stringValue": "failed" } },
            ],
            "status": { "code": 2, "message": "failed" },
        });
        assert_eq!(span, expected);
        let resource = &body["resourceSpans"][0]["resource"]["attributes"][1]["value"];
        assert_eq!(resource["stringValue"], "a");
    }
}
