//! JSON responses of the API. FHIR responses are in the crate `node_fhir`.

use axum::Json;
use axum::response::{IntoResponse, Response};
use node_gateway::error::ApiError;
use serde::Serialize;
use serde_json::Value;

/// The result of an API endpoint.
pub type ApiResult<T = Value> = Result<T, ApiError>;

/// Converts a result to a JSON response or an error response.
pub fn finish(answered: ApiResult<impl Serialize>) -> Response {
    match answered {
        Ok(value) => Json(value).into_response(),
        Err(error) => error.into_json(),
    }
}

/// Converts the result of a write to a response, with an `x-medulla-duplicate` header for a
/// duplicate.
pub fn finish_write(answered: ApiResult<(impl Serialize, bool)>) -> Response {
    match answered {
        Ok((value, repeated)) => {
            let mut response = Json(value).into_response();
            if repeated {
                let yes = axum::http::HeaderValue::from_static("true");
                response.headers_mut().insert("x-medulla-duplicate", yes);
            }
            response
        }
        Err(error) => error.into_json(),
    }
}
