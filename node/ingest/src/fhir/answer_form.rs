//! The form of every answer of the FHIR interface: JSON or XML, for programs or for people, packed
//! or not, with or without its body. Handlers read and write JSON alone.

mod media;
mod packed;

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::{HeaderValue, Method, StatusCode, Uri, header};
use axum::response::Response;
use bytes::Bytes;
use media::{Syntax, accepted, named};
use schema_r4::xml::to_xml;
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::respond::FHIR_JSON;
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::http::limits::{ANSWER_BYTES_MAX, PARSE_INLINE_BYTES_MAX};

pub(crate) use media::{is_acceptable, is_xml};

/// The media type of resources in XML.
pub(crate) const FHIR_XML: &str = "application/fhir+xml";
/// Parameters that say how an answer is written, and nothing of what is in it.
const OF_FORM: [&str; 2] = ["_format", "_pretty"];

/// How an answer is wanted.
#[derive(Debug, Clone, Default)]
pub(crate) struct AnswerForm {
    is_xml: bool,
    is_pretty: bool,
    takes_gzip: bool,
    is_head: bool,
    /// What links in the answer have to say, so that what they lead to has this form too.
    told: Option<&'static str>,
}

/// The form that the body of a posted search asks for; handlers note it at their answer.
#[derive(Debug, Clone)]
pub(crate) struct PostedForm(pub(crate) Vec<(String, String)>);

impl AnswerForm {
    /// Reads what a request says of the form, and takes it out: what is left is a request for JSON.
    ///
    /// # Errors
    /// 406 for a `_format` that there is not.
    pub(crate) fn take(request: &mut Request) -> Result<Self, ApiError> {
        let mut form = Self::default();
        let text = |name| {
            let values = request.headers().get_all(name).iter();
            let texts: Vec<&str> = values.filter_map(|value| value.to_str().ok()).collect();
            texts.join(",")
        };
        let accept = text(header::ACCEPT);
        let accepted = if accept.is_empty() { Some(Syntax::Json) } else { accepted(&accept) };
        form.takes_gzip = packed::is_taken(&text(header::ACCEPT_ENCODING));
        form.is_xml = accepted == Some(Syntax::Xml);
        let query = request.uri().query().unwrap_or_default().to_owned();
        let pairs = crate::http::request::pairs(&query)?;
        let is_stated = form.state(&pairs)?;
        if is_stated {
            *request.uri_mut() = without_form(request.uri(), &query)?;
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

    /// Takes what parameters say; whether they say anything.
    fn state(&mut self, pairs: &[(String, String)]) -> Result<bool, ApiError> {
        let mut is_stated = false;
        for (name, value) in pairs {
            match name.as_str() {
                "_format" => {
                    let refused = || {
                        let reason = "_format can be json or xml";
                        ApiError::new(ErrorCode::FhirMediaType, reason).with_status(406)
                    };
                    let is_xml = named(value).ok_or_else(refused)? == Syntax::Xml;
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

    /// The answer in this form.
    pub(crate) async fn give(mut self, gateway: &Gateway, mut response: Response) -> Response {
        let posted = response.extensions_mut().remove::<PostedForm>();
        if let Some(PostedForm(pairs)) = posted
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
        let is_packed = self.takes_gzip && is_whole && packed::is_worth(&response);
        if !(is_rewritten || is_packed || self.is_head) {
            return response;
        }
        let (mut parts, body) = response.into_parts();
        let Ok(bytes) = axum::body::to_bytes(body, ANSWER_BYTES_MAX).await else {
            let reason = "the answer is too large for this form";
            return ApiError::new(ErrorCode::EntityLimit, reason).into_fhir();
        };
        let (form, is_long) = (self.clone(), bytes.len() > PARSE_INLINE_BYTES_MAX);
        let write = move || -> Result<Bytes, ApiError> {
            let bytes = if is_rewritten { form.rewritten(&bytes)? } else { bytes };
            Ok(if is_packed { packed::gzip(&bytes) } else { bytes })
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

    fn rewritten(&self, json: &[u8]) -> Result<Bytes, ApiError> {
        if json.is_empty() {
            return Ok(Bytes::new());
        }
        let mut resource: Value =
            schema_budget::json::parse_unchecked(json).map_err(|_| failed())?;
        if let Some(told) = self.told {
            tell_links(&mut resource, told);
        }
        if self.is_xml {
            let refused = |_| {
                let reason = "it holds something that XML cannot say; ask for JSON";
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
    ApiError::new(ErrorCode::EntityFailed, "the answer could not be written").with_status(500)
}

/// Has the links of a Bundle ask for a form.
fn tell_links(resource: &mut Value, format: &str) {
    let links = resource.get_mut("link").and_then(Value::as_array_mut);
    for url in links.into_iter().flatten().filter_map(|link| link.get_mut("url")) {
        let text = url.as_str().unwrap_or_default();
        let sign = if text.contains('?') { '&' } else { '?' };
        *url = Value::from(format!("{text}{sign}_format={format}"));
    }
}

/// The address without what says how the answer is written.
fn without_form(uri: &Uri, query: &str) -> Result<Uri, ApiError> {
    let is_other = |pair: &&str| !OF_FORM.contains(&pair.split('=').next().unwrap_or_default());
    let rest: Vec<&str> = query.split('&').filter(is_other).collect();
    let sign = if rest.is_empty() { "" } else { "?" };
    let target = format!("{}{sign}{}", uri.path(), rest.join("&"));
    let mut parts = uri.clone().into_parts();
    let malformed = |_| ApiError::bad_request("the query is malformed");
    parts.path_and_query = Some(target.parse().map_err(malformed)?);
    Uri::from_parts(parts).map_err(|_| ApiError::bad_request("the query is malformed"))
}
