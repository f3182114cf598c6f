//! The operations of the API as one table: what each takes and answers. The OpenAPI document, the
//! reference and the tests of the server are made from it.

mod care;
mod desk;
mod people;
mod records;
mod site;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// How a path is asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Method {
    /// Shows something.
    Get,
    /// Changes something, or asks with a body.
    Post,
}

impl Method {
    /// As it stands in a request.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Post => "POST",
        }
    }
}

/// What the value of a parameter is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holds {
    /// Any text.
    Text,
    /// A whole number.
    Number,
    /// An instant in RFC 3339, or a date.
    Instant,
    /// One of these words.
    Word(&'static [&'static str]),
}

/// A parameter in the query of a path. Its words are joined by `-`; `_` is understood too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Parameter {
    /// Its name.
    pub name: &'static str,
    /// What it says.
    pub about: &'static str,
    /// What it holds.
    pub holds: Holds,
    /// For one that is needed: how it looks in an address.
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

/// A type of this crate as the table knows it.
#[derive(Clone, Copy)]
pub struct Form {
    /// Its schema, or the reference to it.
    pub schema: fn(&mut SchemaGenerator) -> Schema,
    /// Reads a text as this type and writes it again; nothing for what clients do not read whole.
    pub again: Option<fn(&str) -> serde_json::Result<String>>,
}

const fn form<T: JsonSchema + Serialize + DeserializeOwned>() -> Form {
    Form { schema: SchemaGenerator::subschema_for::<T>, again: Some(again::<T>) }
}

fn again<T: Serialize + DeserializeOwned>(text: &str) -> serde_json::Result<String> {
    serde_json::to_string(&serde_json::from_str::<T>(text)?)
}

/// What a request has for a body.
#[derive(Clone, Copy)]
pub enum Body {
    /// None.
    Nothing,
    /// JSON of a type, with an example.
    Json(Form, &'static str),
    /// Bytes, and what they are.
    Bytes(&'static str),
}

/// What a path answers when it does not refuse.
#[derive(Clone, Copy)]
pub enum Answer {
    /// JSON of a type.
    Json(Form),
    /// Server-sent events with JSON of a type as their data.
    Events(Form),
}

/// One row of the table.
#[derive(Clone, Copy)]
pub struct Operation {
    /// How it is asked.
    pub method: Method,
    /// Where; names of parts in braces.
    pub path: &'static str,
    /// Its name in generated clients.
    pub id: &'static str,
    /// What it does, in a line.
    pub summary: &'static str,
    /// What can stand in the query.
    pub parameters: &'static [Parameter],
    /// What it takes.
    pub body: Body,
    /// What it answers.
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
    parameter("after", Holds::Text, "The token `next` of the previous page of the same request.");
const LIMIT: Parameter = parameter("limit", Holds::Number, "Items per page at most.");
const FROM: Parameter = parameter("from", Holds::Instant, "Start of the period.");
const TO: Parameter = parameter("to", Holds::Instant, "End of the period.");
const AS_OF: Parameter = parameter("as-of", Holds::Instant, "The state at that time.");
const KNOWN_AT: Parameter =
    parameter("known-at", Holds::Instant, "Only with what was known at that time.");

/// What stands in braces in paths: the name, an example and what it is.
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
    ("message", "4711", "Number of the message that it refused."),
    ("source", "LAB%7CNORTH", "The source: `APPLICATION|FACILITY`."),
    ("shard", "3", "Number of the shard."),
    ("index", "1203", "Index of the record in the log of the shard."),
    ("emergency", "3.1203", "The `id` of the finding."),
    ("principal", "ada", "Name of the user or system."),
    ("account", "ada", "Name of the account."),
    ("node", "a", "Name or number of the node."),
    ("policy", "wards", "Name of the policy."),
    ("tenant", "south", "Name of the organisation."),
];

/// All operations, in the order of the reference.
pub fn operations() -> impl Iterator<Item = &'static Operation> {
    [care::PATIENTS, records::CORRECTIONS, care::ALERTS, care::PLACES, care::QUESTIONS]
        .into_iter()
        .chain([desk::SENDERS, desk::AUDIT, people::PEOPLE, site::SITE])
        .flatten()
}

/// The operation of a method and path as they stand in the table.
#[must_use]
pub fn operation(method: Method, path: &str) -> Option<&'static Operation> {
    operations().find(|one| one.method == method && one.path == path)
}
