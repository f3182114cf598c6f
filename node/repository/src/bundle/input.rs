//! Turns the input of a bundle write into a plan. The input is either a request body or a Bundle
//! that a converter has built in memory. Both are subject to the same limits and validation.

use std::sync::Arc;

use actors_runtime::SubmitError;
use bytes::Bytes;
use node_gateway::error::ApiError;
use node_gateway::test_data;
use schema_fhir::{BundlePlan, FhirError, FhirLimits, Resource, check_entries};
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use crate::exchange::Exchange;
use crate::limits::PARSE_INLINE_BYTES_MAX;
use crate::write::condition::query_of;

/// The Bundle to process. Cloning is cheap.
#[derive(Clone)]
pub(crate) enum BundleInput {
    /// JSON text from a client.
    Body(Bytes),
    /// A Bundle built in this process, with the length of its JSON encoding.
    Converted { bundle: Arc<Value>, json_bytes: usize },
}

impl BundleInput {
    /// Applies the limits that the parser enforces for a request body. They are defined on the JSON
    /// encoding, so the Bundle is encoded to measure it.
    pub(super) fn converted(bundle: Arc<Value>, limits: &FhirLimits) -> Result<Self, FhirError> {
        let json = bundle.to_string().into_bytes();
        check_entries(&json, limits)?;
        if json.len() > limits.bundle_bytes_max {
            return Err(FhirError::new(ErrorCode::FhirTooLarge, "", "body exceeds the limit"));
        }
        if is_deeper_than(&bundle, limits.depth_max) {
            let reason = "arrays and objects are nested too deeply";
            return Err(FhirError::new(ErrorCode::FhirSyntax, "", reason));
        }
        schema_budget::json::check(&json)?;
        Ok(Self::Converted { bundle, json_bytes: json.len() })
    }

    /// Returns the Bundle as JSON text, for the quarantine.
    pub(super) fn to_json(&self) -> Bytes {
        match self {
            Self::Body(body) => body.clone(),
            Self::Converted { bundle, .. } => Bytes::from(bundle.to_string()),
        }
    }

    /// Validates the Bundle and splits it into entries. A large Bundle is handled on another
    /// thread.
    pub(crate) async fn plan(&self, exchange: &Exchange) -> Result<BundlePlan, ApiError> {
        let (input, limits) = (self.clone(), exchange.limits);
        let accepts_test_data = exchange.gateway.limits.accepts_test_data;
        let parse = move || {
            let bundle = input.to_resource(&limits).and_then(|bundle| {
                test_data::check_bundle(accepts_test_data, &bundle).map(|()| bundle)
            });
            BundlePlan::parse(bundle.map_err(|problem| vec![problem])?, &limits)
        };
        let json_bytes = match self {
            Self::Body(body) => body.len(),
            Self::Converted { json_bytes, .. } => *json_bytes,
        };
        let parsed = if json_bytes <= PARSE_INLINE_BYTES_MAX {
            parse()
        } else {
            let parsed = exchange.gateway.offload.run(parse).await;
            parsed.map_err(|_| SubmitError::OutcomeUnknown)?
        };
        let mut plan = parsed?;
        for entry in &mut plan.entries {
            if let (Some(name), Some(condition)) = (entry.resource_type(), &mut entry.if_none_exist)
            {
                *condition = query_of(name, condition).to_owned();
            }
        }
        Ok(plan)
    }

    fn to_resource(&self, limits: &FhirLimits) -> Result<Resource, FhirError> {
        match self {
            Self::Body(body) => {
                check_entries(body, limits)?;
                Resource::parse(body, limits)
            }
            Self::Converted { bundle, .. } => Resource::from_value(Value::clone(bundle)),
        }
    }
}

/// Returns whether arrays and objects are nested more than `levels` deep.
fn is_deeper_than(value: &Value, levels: usize) -> bool {
    let is_too_deep = |inner: &Value| is_deeper_than(inner, levels - 1);
    match value {
        Value::Object(members) => levels == 0 || members.values().any(is_too_deep),
        Value::Array(items) => levels == 0 || items.iter().any(is_too_deep),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn converted_bundle_has_the_same_limits_as_a_request_body() {
        let bundle = Arc::new(json!({ "resourceType": "Bundle", "entry": [{}, {}] }));
        let body = Bytes::from(bundle.to_string());
        let exact = FhirLimits {
            bundle_bytes_max: body.len(),
            bundle_entries_max: 2,
            depth_max: 3,
            ..FhirLimits::default()
        };
        for (limits, is_accepted) in [
            (exact, true),
            (FhirLimits { bundle_bytes_max: body.len() - 1, ..exact }, false),
            (FhirLimits { bundle_entries_max: 1, ..exact }, false),
            (FhirLimits { depth_max: 2, ..exact }, false),
        ] {
            let converted = BundleInput::converted(Arc::clone(&bundle), &limits)
                .and_then(|input| input.to_resource(&limits));
            assert_eq!(converted.is_ok(), is_accepted);
            assert_eq!(converted, BundleInput::Body(body.clone()).to_resource(&limits));
        }
    }
}
