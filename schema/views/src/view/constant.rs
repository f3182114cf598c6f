//! The constants of a definition, as values for its paths.

use std::borrow::Cow;

use schema_fhir_r4::fhirpath::{Item, Node};
use serde_json::Value;

use super::member::{Members, is_name};
use super::{ViewError, ViewFault};

/// A constant with its FHIR type.
pub(super) struct Constant<'d> {
    pub(super) name: &'d str,
    pub(super) of: &'static str,
    pub(super) value: Item<'static>,
}

/// The names of predefined variables.
pub(super) const RESERVED_NAMES: [&str; 7] =
    ["rowIndex", "resource", "rootResource", "context", "ucum", "sct", "loinc"];

/// The `value[x]` members, with their types.
const VALUES: [(&str, &str); 19] = [
    ("valueBase64Binary", "base64Binary"),
    ("valueBoolean", "boolean"),
    ("valueCanonical", "canonical"),
    ("valueCode", "code"),
    ("valueDate", "date"),
    ("valueDateTime", "dateTime"),
    ("valueDecimal", "decimal"),
    ("valueId", "id"),
    ("valueInstant", "instant"),
    ("valueInteger", "integer"),
    ("valueInteger64", "integer64"),
    ("valueOid", "oid"),
    ("valuePositiveInt", "positiveInt"),
    ("valueString", "string"),
    ("valueTime", "time"),
    ("valueUnsignedInt", "unsignedInt"),
    ("valueUri", "uri"),
    ("valueUrl", "url"),
    ("valueUuid", "uuid"),
];

/// Reads the constants.
pub(super) fn constants<'d>(view: &Members<'d>) -> Result<Vec<Constant<'d>>, ViewError> {
    let mut constants: Vec<Constant<'d>> = Vec::new();
    for members in view.objects("constant")? {
        let name = members.required_text("name")?;
        let at_name = members.place_of("name");
        if !is_name(name) {
            return Err(ViewFault::BadName.at(&at_name));
        }
        if RESERVED_NAMES.contains(&name) || constants.iter().any(|known| known.name == name) {
            return Err(ViewFault::NameTaken(name.into()).at(&at_name));
        }
        constants.push(constant(&members, name)?);
    }
    Ok(constants)
}

fn constant<'d>(members: &Members<'d>, name: &'d str) -> Result<Constant<'d>, ViewError> {
    let known: Vec<&str> =
        VALUES.iter().map(|(member, _)| *member).chain(["name", "description"]).collect();
    members.reject_unknown(&known)?;
    let mut stated =
        VALUES.iter().filter_map(|(member, of)| Some((member, of, members.get(member)?)));
    let (Some((member, of, json)), None) = (stated.next(), stated.next()) else {
        return Err(ViewFault::Expected("one value, such as valueCode").at(members.place()));
    };
    let value = value(json, of);
    let value = value
        .ok_or_else(|| ViewFault::Expected(expected_format(of)).at(&members.place_of(member)))?;
    Ok(Constant { name, of, value })
}

/// Describes the expected format of a type, for error messages.
fn expected_format(of: &str) -> &'static str {
    match of {
        "boolean" => "true or false",
        "decimal" => "a number",
        "integer" | "integer64" | "positiveInt" | "unsignedInt" => "a whole number",
        "date" => "a date such as 2026-12-24",
        "dateTime" | "instant" => "a date or time such as 2026-12-24T10:00:00Z",
        "time" => "a time such as 10:00:00",
        _ => "text",
    }
}

fn value(json: &Value, of: &str) -> Option<Item<'static>> {
    // Later FHIR versions encode `integer64` as a JSON string, because many JSON parsers lack the
    // precision.
    if of == "integer64" {
        let whole = json.as_i64().or_else(|| json.as_str()?.parse().ok());
        return whole.map(Item::Integer);
    }
    let value = Item::from(Node::element(json, None, of)?).value()?;
    let is_moment = matches!(of, "date" | "dateTime" | "instant" | "time");
    Some(match value {
        // An invalid date or time is parsed as a string, so reject it.
        Item::String(_) if is_moment => return None,
        Item::String(text) => Item::String(Cow::Owned(text.into_owned())),
        Item::Boolean(value) => Item::Boolean(value),
        Item::Integer(value) => Item::Integer(value),
        Item::Decimal(value) => Item::Decimal(value),
        Item::Date(value) => Item::Date(value),
        Item::DateTime(value) => Item::DateTime(value),
        Item::Time(value) => Item::Time(value),
        Item::Node(_) | Item::Quantity(_) => return None,
    })
}

/// Borrows a constant, so that a path can use it without copying its text.
pub(super) fn borrow_constant<'a>(value: &'a Item<'static>) -> Item<'a> {
    if let Item::String(text) = value { Item::String(Cow::Borrowed(text)) } else { value.clone() }
}
