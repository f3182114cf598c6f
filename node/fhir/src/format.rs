//! Content negotiation for all FHIR responses: JSON or XML, pretty-printing, compression, and
//! omitting the body for HEAD. Handlers read and write only JSON.

mod compression;

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::{HeaderValue, Method, StatusCode, Uri, header};
use axum::response::Response;
use bytes::Bytes;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_repository::limits::PARSE_INLINE_BYTES_MAX;
use node_repository::media_type::FHIR_JSON;
use node_rest::limits::RESPONSE_BYTES_MAX;
use schema_fhir_r4::xml::to_xml;
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use crate::media::{Syntax, preferred_syntax, syntax_of_media_type};

/// The media type of FHIR XML.
pub(crate) const FHIR_XML: &str = "application/fhir+xml";
/// The parameters that control the format of a response rather than its content.
const FORMAT_PARAMETERS: [&str; 2] = ["_format", "_pretty"];

/// The requested response format.
#[derive(Debug, Clone, Default)]
pub struct ResponseFormat {
    is_xml: bool,
    is_pretty: bool,
    takes_gzip: bool,
    is_head: bool,
    /// The `_format` value to add to links in the response, so that they return the same format.
    told: Option<&'static str>,
}

/// The format parameters in the body of a POST search. Handlers attach them to their response.
#[derive(Debug, Clone)]
pub(crate) struct PostedFormatParameters(pub(crate) Vec<(String, String)>);

impl ResponseFormat {
    /// Reads the requested format and removes it from the request, which then becomes a request for
    /// JSON.
    ///
    /// # Errors
    /// Returns 406 for an unsupported `_format`.
    pub fn take(request: &mut Request) -> Result<Self, ApiError> {
        let mut form = Self::default();
        let text = |name| {
            let values = request.headers().get_all(name).iter();
            let texts: Vec<&str> = values.filter_map(|value| value.to_str().ok()).collect();
            texts.join(",")
        };
        let accept = text(header::ACCEPT);
        let accepted =
            if accept.is_empty() { Some(Syntax::Json) } else { preferred_syntax(&accept) };
        form.takes_gzip = compression::is_gzip_accepted(&text(header::ACCEPT_ENCODING));
        form.is_xml = accepted == Some(Syntax::Xml);
        let query = request.uri().query().unwrap_or_default().to_owned();
        let pairs = node_gateway::query_string::pairs(&query)?;
        let is_stated = form.state(&pairs)?;
        if is_stated {
            *request.uri_mut() = without_format_parameters(request.uri(), &query)?;
        }
        if is_stated || accepted.is_some() {
            let json = HeaderValue::from_static(FHIR_JSON);
            request.headers_mut().insert(header::ACCEPT, json);
        }
        if request.method() == Method::HEAD {
            form.is_head = true;
            *request.method_mut() = Method::GET;
        }
        Ok(form)
    }

    /// Applies the format parameters and returns whether there were any.
    fn state(&mut self, pairs: &[(String, String)]) -> Result<bool, ApiError> {
        let mut is_stated = false;
        for (name, value) in pairs {
            match name.as_str() {
                "_format" => {
                    let refused = || {
                        let reason = "_format must be json or xml";
                        ApiError::new(ErrorCode::FhirMediaType, reason).with_status(406)
                    };
                    let is_xml = syntax_of_media_type(value).ok_or_else(refused)? == Syntax::Xml;
                    if is_xml != self.is_xml {
                        self.told = Some(if is_xml { "xml" } else { "json" });
                    }
                    (self.is_xml, is_stated) = (is_xml, true);
                }
                "_pretty" => (self.is_pretty, is_stated) = (value == "true", true),
                _ => {}
            }
        }
        Ok(is_stated)
    }

    /// Converts a response to this format.
    pub async fn format_response(mut self, gateway: &Gateway, mut response: Response) -> Response {
        let posted = response.extensions_mut().remove::<PostedFormatParameters>();
        if let Some(PostedFormatParameters(pairs)) = posted
            && let Err(error) = self.state(&pairs)
        {
            response = error.into_fhir();
        }
        let varies = HeaderValue::from_static("accept, accept-encoding");
        response.headers_mut().append(header::VARY, varies);
        let media_type = response.headers().get(header::CONTENT_TYPE);
        let is_resource = media_type.is_some_and(|name| name == FHIR_JSON);
        let is_rewritten = is_resource && (self.is_xml || self.is_pretty || self.told.is_some());
        let is_whole = response.body().size_hint().exact().is_some();
        let is_packed = self.takes_gzip && is_whole && compression::is_worth_compressing(&response);
        if !(is_rewritten || is_packed || self.is_head) {
            return response;
        }
        let (mut parts, body) = response.into_parts();
        let Ok(bytes) = axum::body::to_bytes(body, RESPONSE_BYTES_MAX).await else {
            let reason = "the response is too large for this format";
            return ApiError::new(ErrorCode::EntityLimit, reason).into_fhir();
        };
        let (form, is_long) = (self.clone(), bytes.len() > PARSE_INLINE_BYTES_MAX);
        let write = move || -> Result<Bytes, ApiError> {
            let bytes = if is_rewritten { form.reformat_body(&bytes)? } else { bytes };
            Ok(if is_packed { compression::gzip(&bytes) } else { bytes })
        };
        let written = match is_long {
            true => gateway.offload.run(write).await.unwrap_or_else(|_| Err(failed())),
            false => write(),
        };
        let bytes = match written {
            Ok(bytes) => bytes,
            Err(error) => return error.into_fhir(),
        };
        if is_rewritten && self.is_xml {
            parts.headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(FHIR_XML));
        }
        if is_packed {
            parts.headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        }
        parts.headers.remove(header::CONTENT_LENGTH);
        if self.is_head {
            if !matches!(parts.status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED) {
                parts.headers.insert(header::CONTENT_LENGTH, HeaderValue::from(bytes.len()));
            }
            return Response::from_parts(parts, Body::empty());
        }
        Response::from_parts(parts, Body::from(bytes))
    }

    fn reformat_body(&self, json: &[u8]) -> Result<Bytes, ApiError> {
        if json.is_empty() {
            return Ok(Bytes::new());
        }
        let mut resource: Value =
            schema_budget::json::parse_unchecked(json).map_err(|_| failed())?;
        if let Some(told) = self.told {
            add_format_to_links(&mut resource, told);
        }
        if self.is_xml {
            let refused = |_| {
                let reason =
                    "the resource has content that cannot be represented in XML; request JSON";
                ApiError::new(ErrorCode::FhirMediaType, reason).with_status(406)
            };
            return Ok(to_xml(&resource, self.is_pretty).map_err(refused)?.into());
        }
        let text = if self.is_pretty {
            serde_json::to_vec_pretty(&resource)
        } else {
            serde_json::to_vec(&resource)
        };
        Ok(text.map_err(|_| failed())?.into())
    }
}

fn failed() -> ApiError {
    ApiError::new(ErrorCode::EntityFailed, "the response could not be serialised").with_status(500)
}

/// Adds `_format` to the links of a Bundle.
fn add_format_to_links(resource: &mut Value, format: &str) {
    let links = resource.get_mut("link").and_then(Value::as_array_mut);
    for url in links.into_iter().flatten().filter_map(|link| link.get_mut("url")) {
        let text = url.as_str().unwrap_or_default();
        let sign = if text.contains('?') { '&' } else { '?' };
        *url = Value::from(format!("{text}{sign}_format={format}"));
    }
}

/// Returns the URI without the format parameters.
fn without_format_parameters(uri: &Uri, query: &str) -> Result<Uri, ApiError> {
    let is_other =
        |pair: &&str| !FORMAT_PARAMETERS.contains(&pair.split('=').next().unwrap_or_default());
    let rest: Vec<&str> = query.split('&').filter(is_other).collect();
    let sign = if rest.is_empty() { "" } else { "?" };
    let target = format!("{}{sign}{}", uri.path(), rest.join("&"));
    let mut parts = uri.clone().into_parts();
    let malformed = |_| ApiError::bad_request("the query is malformed");
    parts.path_and_query = Some(target.parse().map_err(malformed)?);
    Uri::from_parts(parts).map_err(|_| ApiError::bad_request("the query is malformed"))
}
