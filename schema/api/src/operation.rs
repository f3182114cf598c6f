//! The table of API operations, with the request and response of each. The OpenAPI document, the
//! API reference and the server's tests are generated from it.

mod care;
mod desk;
mod people;
mod records;
mod site;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// An HTTP method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Method {
    /// Reads data.
    Get,
    /// Changes data, or runs a query that has a request body.
    Post,
}

impl Method {
    /// Returns the method name as it appears in a request.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Post => "POST",
        }
    }
}

/// The type of a parameter value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holds {
    /// Any text.
    Text,
    /// An integer.
    Number,
    /// An RFC 3339 timestamp or a date.
    Instant,
    /// One of the listed values.
    Word(&'static [&'static str]),
}

/// The preferred name for [`Holds`].
pub type ParameterType = Holds;

/// A query parameter. Words in its name are separated by `-`; `_` is also accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Parameter {
    /// The name.
    pub name: &'static str,
    /// The description.
    pub about: &'static str,
    /// The value type.
    pub holds: Holds,
    /// A URL-encoded example value if the parameter is required, otherwise `None`.
    pub needed: Option<&'static str>,
}

const fn parameter(name: &'static str, holds: Holds, about: &'static str) -> Parameter {
    Parameter { name, about, holds, needed: None }
}

impl Parameter {
    const fn needed(self, example: &'static str) -> Self {
        Self { needed: Some(example), ..self }
    }
}

/// A type-erased description of a request or response type.
#[derive(Clone, Copy)]
pub struct Form {
    /// Generates the type's schema, or a reference to it.
    pub schema: fn(&mut SchemaGenerator) -> Schema,
    /// Deserialises JSON text as this type and serialises it again. `None` for types that clients
    /// do not deserialise directly.
    pub again: Option<fn(&str) -> serde_json::Result<String>>,
}

const fn form<T: JsonSchema + Serialize + DeserializeOwned>() -> Form {
    Form { schema: SchemaGenerator::subschema_for::<T>, again: Some(round_trip::<T>) }
}

fn round_trip<T: Serialize + DeserializeOwned>(text: &str) -> serde_json::Result<String> {
    serde_json::to_string(&serde_json::from_str::<T>(text)?)
}

/// The request body of an operation.
#[derive(Clone, Copy)]
pub enum Body {
    /// No body.
    Nothing,
    /// A JSON body of the given type, with an example.
    Json(Form, &'static str),
    /// A binary body, with a description.
    Bytes(&'static str),
}

/// The successful response of an operation.
#[derive(Clone, Copy)]
pub enum Answer {
    /// A JSON body of the given type.
    Json(Form),
    /// Server-sent events whose data is JSON of the given type.
    Events(Form),
}

/// An API operation.
#[derive(Clone, Copy)]
pub struct Operation {
    /// The HTTP method.
    pub method: Method,
    /// The path, with parameter names in braces.
    pub path: &'static str,
    /// The operation id, which is its name in generated clients.
    pub id: &'static str,
    /// A one-line summary.
    pub summary: &'static str,
    /// The query parameters.
    pub parameters: &'static [Parameter],
    /// The request body.
    pub body: Body,
    /// The response.
    pub answer: Answer,
}

const fn get<T: JsonSchema + Serialize + DeserializeOwned>(
    path: &'static str,
    id: &'static str,
    summary: &'static str,
    parameters: &'static [Parameter],
) -> Operation {
    let (method, body, answer) = (Method::Get, Body::Nothing, Answer::Json(form::<T>()));
    Operation { method, path, id, summary, parameters, body, answer }
}

const fn post<T: JsonSchema + Serialize + DeserializeOwned>(
    path: &'static str,
    id: &'static str,
    summary: &'static str,
    body: Body,
) -> Operation {
    let (method, answer) = (Method::Post, Answer::Json(form::<T>()));
    Operation { method, path, id, summary, parameters: &[], body, answer }
}

const fn json<T: JsonSchema + Serialize + DeserializeOwned>(example: &'static str) -> Body {
    Body::Json(form::<T>(), example)
}

const AFTER: Parameter =
    parameter("after", Holds::Text, "The `next` token from the previous page of the same request.");
const LIMIT: Parameter = parameter("limit", Holds::Number, "The maximum number of items per page.");
const FROM: Parameter = parameter("from", Holds::Instant, "Start of the period.");
const TO: Parameter = parameter("to", Holds::Instant, "End of the period.");
const AS_OF: Parameter = parameter("as-of", Holds::Instant, "Return the state at this time.");
const KNOWN_AT: Parameter =
    parameter("known-at", Holds::Instant, "Use only data that had been recorded by this time.");

/// The path parameters: name, example and description.
pub const PARTS: [(&str, &str, &str); 20] = [
    ("id", "N000012", "The patient: a key, or any identifier such as `NORTH.4711`."),
    ("patient", "N000012", "The patient: a key, or any identifier such as `NORTH.4711`."),
    ("alert", "critical-lactate", "The alert's `id`."),
    ("correction", "5d41402abc4b2a76", "The correction's `id`."),
    ("facility", "NORTH", "Key of the facility."),
    ("ward", "ICU1", "Name of the ward."),
    ("device", "monitor-7", "Key of the device."),
    (
        "digest",
        "7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed",
        "SHA-256 of the message, in hexadecimal.",
    ),
    ("item", "1795392000000000", "The item's `id`."),
    ("receiver", "lab", "Name of the receiver."),
    ("message", "4711", "Number of the message that the receiver rejected."),
    ("source", "LAB%7CNORTH", "The source: `APPLICATION|FACILITY`."),
    ("shard", "3", "Number of the shard."),
    ("index", "1203", "Index of the record in the log of the shard."),
    ("emergency", "3.1203", "The `id` of the finding."),
    ("principal", "ada", "Name of the user or system."),
    ("account", "ada", "Name of the account."),
    ("node", "a", "Name or number of the node."),
    ("policy", "wards", "Name of the policy."),
    ("tenant", "south", "Name of the tenant (organisation)."),
];

/// All operations, in the order of the reference.
pub fn operations() -> impl Iterator<Item = &'static Operation> {
    [care::PATIENTS, records::CORRECTIONS, care::ALERTS, care::PLACES, care::QUERY_OPERATIONS]
        .into_iter()
        .chain([desk::SENDERS, desk::AUDIT, people::PEOPLE, site::SITE])
        .flatten()
}

/// Looks up an operation by its method and path template.
#[must_use]
pub fn operation(method: Method, path: &str) -> Option<&'static Operation> {
    operations().find(|one| one.method == method && one.path == path)
}
