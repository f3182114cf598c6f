//! Parses the query string of a URL into names and values.

use axum::extract::Query;
use axum::http::Uri;

use crate::error::ApiError;

/// Decodes the parameters of a standalone query string or form.
///
/// # Errors
/// Returns [`ErrorCode::BadRequest`] if it is malformed.
pub fn pairs(query: &str) -> Result<Vec<(String, String)>, ApiError> {
    let malformed = || ApiError::bad_request("the query is malformed");
    let uri = Uri::builder().path_and_query(format!("/?{query}")).build();
    pairs_of(&uri.map_err(|_| malformed())?)
}

/// Decodes the query parameters of a URI.
///
/// # Errors
///
/// Returns a bad request error if the query string is malformed.
pub fn pairs_of(uri: &Uri) -> Result<Vec<(String, String)>, ApiError> {
    Query::try_from_uri(uri)
        .map(|Query(pairs)| pairs)
        .map_err(|_| ApiError::bad_request("the query is malformed"))
}
