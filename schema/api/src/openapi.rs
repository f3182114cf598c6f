//! Generates the OpenAPI 3.1 document from the table of operations. The document is committed as
//! `openapi.json` and served by nodes. `cargo xtask gen` regenerates it.

use schemars::generate::{Contract, SchemaGenerator, SchemaSettings};
use serde_json::{Map, Value, json};

use crate::error::Refusal;
use crate::operation::{Answer, Body, Holds, Operation, PARTS, Parameter, operations};

const ABOUT: &str = "The API of a Medulla node for operators, clinicians and their applications. \
    Every access to patient data must state a purpose of use and is audited. Query parameter \
    names are written with `-`; `_` is also accepted. Lists are paginated: pass `next` as \
    `after`, with the same query and as the same caller, until `next` is null. Fields may be \
    added to responses.";

/// Returns the document as JSON text with a trailing line feed.
#[must_use]
pub fn text() -> String {
    format!("{:#}\n", document())
}

/// Builds the OpenAPI document.
#[must_use]
pub fn document() -> Value {
    let mut request_schemas = generator(Contract::Deserialize);
    let mut response_schemas = generator(Contract::Serialize);
    let refusal = response_schemas.subschema_for::<Refusal>();
    let mut paths = Map::new();
    for one in operations() {
        let rendered = operation(one, &mut request_schemas, &mut response_schemas);
        let path = paths.entry(one.path).or_insert_with(|| json!({}));
        path[one.method.name().to_lowercase()] = rendered;
    }
    let mut schemas = request_schemas.take_definitions(true);
    schemas.extend(response_schemas.take_definitions(true));
    schemas.sort_keys();
    json!({
        "openapi": "3.1.0",
        "info": { "title": "Medulla", "version": "1", "description": ABOUT },
        "security": [{ "token": [] }, { "certificate": [] }],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "parameters": headers(),
            "responses": {
                "Refusal": {
                    "description": "The request failed. The status code indicates the kind of \
                        error.",
                    "content": { "application/json": { "schema": refusal } },
                },
            },
            "securitySchemes": {
                "token": { "type": "http", "scheme": "bearer" },
                "certificate": { "type": "mutualTLS" },
            },
        },
    })
}

fn generator(contract: Contract) -> SchemaGenerator {
    let mut settings = SchemaSettings::draft2020_12();
    settings.definitions_path = "/components/schemas".into();
    settings.contract = contract;
    settings.into_generator()
}

fn headers() -> Value {
    let header = |name: &str, about: &str| {
        json!({ "name": name, "in": "header", "description": about,
                "schema": { "type": "string" } })
    };
    json!({
        "Purpose": header(
            "x-medulla-purpose",
            "The purpose of use (HL7 v3 PurposeOfUse), for example TREAT. Required for every \
             request that reads or changes patient data.",
        ),
        "Idempotency": header(
            "idempotency-key",
            "A client-chosen key for the request. A request that is resent with the same key \
             takes effect only once.",
        ),
    })
}

fn operation(
    one: &Operation,
    request_schemas: &mut SchemaGenerator,
    response_schemas: &mut SchemaGenerator,
) -> Value {
    let mut parameters = vec![json!({ "$ref": "#/components/parameters/Purpose" })];
    parameters.extend(parts(one.path));
    parameters.extend(one.parameters.iter().map(parameter));
    let mut rendered = json!({ "operationId": one.id, "summary": one.summary });
    match one.body {
        Body::Nothing => {}
        Body::Json(form, example) => {
            let example: Value = serde_json::from_str(example).unwrap_or_default();
            let schema = (form.schema)(request_schemas);
            let content = json!({ "application/json": { "schema": schema, "example": example } });
            rendered["requestBody"] = json!({ "content": content });
        }
        Body::Bytes(about) => {
            let content = json!({ "application/octet-stream": {} });
            rendered["requestBody"] = json!({ "description": about, "content": content });
        }
    }
    if one.method == crate::operation::Method::Post {
        parameters.push(json!({ "$ref": "#/components/parameters/Idempotency" }));
    }
    let (media_type, form) = match one.answer {
        Answer::Json(form) => ("application/json", form),
        Answer::Events(form) => ("text/event-stream", form),
    };
    let schema = (form.schema)(response_schemas);
    rendered["parameters"] = Value::from(parameters);
    rendered["responses"] = json!({
        "200": { "description": "Done.", "content": { media_type: { "schema": schema } } },
        "default": { "$ref": "#/components/responses/Refusal" },
    });
    rendered
}

/// Returns the name, example and description of each parameter in a path.
pub(crate) fn path_parameters(
    path: &str,
) -> impl Iterator<Item = &'static (&'static str, &'static str, &'static str)> {
    let names = path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    names.filter_map(|name| PARTS.iter().find(|(known, ..)| *known == name))
}

fn parts(path: &str) -> impl Iterator<Item = Value> {
    path_parameters(path).map(|(name, _, about)| {
        json!({ "name": name, "in": "path", "required": true, "description": about,
                "schema": { "type": "string" } })
    })
}

fn parameter(one: &Parameter) -> Value {
    let schema = match one.holds {
        Holds::Text => json!({ "type": "string" }),
        Holds::Number => json!({ "type": "integer" }),
        Holds::Instant => json!({ "type": "string", "format": "date-time" }),
        Holds::Word(words) => json!({ "type": "string", "enum": words }),
    };
    let mut rendered =
        json!({ "name": one.name, "in": "query", "description": one.about, "schema": schema });
    if one.needed.is_some() {
        rendered["required"] = true.into();
    }
    rendered
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn committed_documents_match_the_operation_table() {
        let how = "run `cargo xtask gen` and commit";
        assert!(text() == crate::OPENAPI, "schema/api/openapi.json is not current: {how}");
        let reference = include_str!("../../../deploy/docs/reference/http-api.md");
        assert!(crate::reference::text() == reference, "deploy/docs/reference/http-api.md: {how}");
    }

    #[test]
    fn references_resolve_and_operation_ids_are_unique() {
        let document = document();
        let text = document.to_string();
        for part in text.split("\"$ref\":\"").skip(1) {
            let place = part.split('"').next().unwrap();
            assert!(document.pointer(&place[1..]).is_some(), "{place}");
        }
        let names: BTreeSet<&str> = operations().map(|one| one.id).collect();
        assert_eq!(names.len(), operations().count());
        for one in operations() {
            let braces = one.path.matches('{').count();
            assert_eq!(path_parameters(one.path).count(), braces, "{}", one.path);
        }
    }

    #[test]
    fn a_type_used_in_requests_and_responses_has_one_schema() {
        let (mut request_schemas, mut response_schemas) =
            (generator(Contract::Deserialize), generator(Contract::Serialize));
        for one in operations() {
            operation(one, &mut request_schemas, &mut response_schemas);
        }
        let response_schemas = response_schemas.take_definitions(true);
        for (name, schema) in request_schemas.take_definitions(true) {
            assert!(response_schemas.get(&name).is_none_or(|other| *other == schema), "{name}");
        }
    }

    #[test]
    fn request_body_examples_match_their_types() {
        for one in operations() {
            let Body::Json(form, example) = one.body else { continue };
            let again = form.again.unwrap()(example).unwrap();
            let (again, example): (Value, Value) =
                (serde_json::from_str(&again).unwrap(), serde_json::from_str(example).unwrap());
            assert_eq!(again, example, "{}", one.id);
        }
    }
}
