//! Reader for Open mHealth and IEEE 1752.1 data points: a single point, an array, one point per
//! line, or a Shimmer response. The header identifies the point and its user; the body contains the
//! measurement. A body without a header is accepted if the caller names the person.

mod body;
mod medication;
mod schema;
mod time;
mod vocabulary;

use std::collections::BTreeMap;

use body::Fact;
use chrono::NaiveDate;
use schema_budget::Budget;
use schema_conversion::{ConversionContext, PartList, Parts, Refusal};
use schema_types::error_code::ErrorCode;
use serde_json::{Map, Value, json};

use crate::day::{Amount, Day, Sample};
use crate::json::Values;
use crate::limits::{POINT_MEMORY_BYTES, SINGLE_VALUES_A_DAY_MAX, USERS_MAX};
use crate::observation::{MeasurementContext, When, instant, observation};
use crate::parts::{DeviceInfo, PersonPartsBuilder};
use crate::person::{Owner, Person};
use crate::skipped::{Problem, SkippedItems};
use crate::text::decoded;

/// The system of the schemas, with codes such as `omh:heart-rate:2.0`.
const SCHEMAS: &str = "https://w3id.org/openmhealth";

/// The identifier of a schema.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SchemaId {
    namespace: String,
    name: String,
    version: String,
}

impl SchemaId {
    /// Returns the major version.
    fn major(&self) -> u32 {
        self.version.split('.').next().and_then(|major| major.parse().ok()).unwrap_or(u32::MAX)
    }

    fn code(&self) -> String {
        format!("{}:{}:{}", self.namespace, self.name, self.version)
    }
}

/// The fields of a data point header.
#[derive(Debug, Default)]
struct Header {
    id: String,
    user: String,
    maker: DeviceInfo,
    is_reported: bool,
    created: Option<String>,
}

/// A parsed data point, buffered until the number of points in its series is known.
struct ParsedDataPoint {
    header: Header,
    schema: SchemaId,
    fact: Fact,
    place: String,
}

/// The data points of one user.
#[derive(Default)]
struct UserDataPoints {
    measured: Vec<ParsedDataPoint>,
    text: String,
}

/// Converts text containing data points to `Part`s, which are groups of resources that are stored
/// together.
pub(crate) fn read(
    bytes: &[u8],
    reading: &ConversionContext<'_>,
    person: Option<&Person>,
) -> Result<Parts, Refusal> {
    let text = decoded(bytes);
    let mut users = BTreeMap::<String, UserDataPoints>::new();
    let (mut left, mut skipped) = (SkippedItems::default(), String::new());
    let mut budget = Budget::for_input(bytes.len());
    for (place, value, text) in Values::new(&text) {
        let is_list = value.as_ref().is_ok_and(|value| value["body"].is_array());
        for (place, point) in points(value, place) {
            budget.charge(POINT_MEMORY_BYTES)?;
            // Keep the text of each point in a list separately, because the others may belong to
            // other users.
            let own = point.as_ref().ok().filter(|_| is_list).map(Value::to_string);
            budget.charge(own.as_ref().map_or(0, String::len))?;
            let kept = match point.and_then(|point| self::point(&point, reading, person.is_some()))
            {
                Ok((header, schema, fact)) => {
                    let of_user = users.entry(header.user.clone()).or_default();
                    of_user.measured.push(ParsedDataPoint { header, schema, fact, place });
                    &mut of_user.text
                }
                Err(problem) => {
                    left.push(problem.within(&place));
                    &mut skipped
                }
            };
            kept.push_str(own.as_deref().unwrap_or(text).trim_end());
            kept.push('\n');
        }
        if users.len() > USERS_MAX {
            return Err(Refusal::new(ErrorCode::FileTooLarge, "", "there are too many users"));
        }
    }
    if users.is_empty() {
        let nothing = || Refusal::new(ErrorCode::FileMissing, "", "there is no data point");
        let first = left.finish().into_iter().next();
        return Err(first.map_or_else(nothing, |one| Refusal::new(one.code, one.place, one.reason)));
    }
    let named = users.keys().filter(|user| !user.is_empty()).count();
    if person.is_some() && named > 1 {
        let reason = "the file contains data of several users, but a single patient was named";
        return Err(Refusal::new(ErrorCode::FilePerson, "", reason));
    }
    let is_shared = users.len() > 1;
    let mut parts = PartList::for_input(bytes.len());
    for (number, (user, of_user)) in users.into_iter().enumerate() {
        let owner = Owner::new(person, &user, reading);
        let mut of = PersonPartsBuilder::new(owner, &format!("user {}", number + 1), None);
        if is_shared {
            of.bytes = of_user.text.into_bytes();
        } else {
            of.left = std::mem::take(&mut left);
        }
        add(of_user.measured, &mut of);
        parts.extend(of.finish());
    }
    // Skipped points are not in any user's text, so they get a `Part` of their own.
    parts.extend(left.into_part(skipped.into_bytes()));
    parts.finish()
}

/// Expands a JSON value into data points. It can be a single point, a list of points, or one header
/// with several bodies.
fn points(
    mut value: Result<Value, Problem>,
    place: String,
) -> Box<dyn Iterator<Item = (String, Result<Value, Problem>)>> {
    let list = value.as_mut().ok().and_then(|value| value.get_mut("body")?.as_array_mut());
    let Some(list) = list.map(std::mem::take) else {
        return Box::new(std::iter::once((place, value)));
    };
    let header = value.ok().and_then(|mut value| Some(value.get_mut("header")?.take()));
    Box::new(list.into_iter().enumerate().map(move |(index, one)| {
        let point = match header.clone() {
            None => one,
            Some(mut header) => {
                // Each body needs a unique id.
                let name = if header.get("uuid").is_some() { "uuid" } else { "id" };
                if let Some(id) = header.get(name).and_then(Value::as_str) {
                    header[name] = json!(format!("{id}#{index}"));
                }
                json!({ "header": header, "body": one })
            }
        };
        (format!("{place}.body[{index}]"), Ok(point))
    }))
}

fn point(
    point: &Value,
    reading: &ConversionContext<'_>,
    is_known: bool,
) -> Result<(Header, SchemaId, Fact), Problem> {
    let members = point.as_object();
    let members = members.ok_or_else(|| Problem::kind("", "is not a data point"))?;
    let (header, schema, body) = match members.get("header") {
        Some(given) => {
            let body = members.get("body");
            let body = body.ok_or_else(|| Problem::missing("body", "is missing"))?;
            (header(given)?, schema_id(given)?, body)
        }
        None if members.contains_key("body") => {
            return Err(Problem::missing("header", "is missing"));
        }
        None => {
            let schema = schema::infer_schema(members);
            let schema = schema.ok_or_else(|| Problem::missing("header", "is missing"))?;
            (Header::default(), schema, point)
        }
    };
    if header.user.is_empty() && !is_known {
        let reason = "the data point does not identify its user: name the patient";
        return Err(Problem::person("header.user_id", reason));
    }
    let members = body.as_object();
    let members = members.ok_or_else(|| Problem::kind("body", "is not a JSON object"))?;
    let fact = body::convert_body(&schema, members, reading).map_err(|mut problem| {
        problem.place = match problem.place.as_str() {
            "" => "body".to_owned(),
            place => format!("body.{place}"),
        };
        problem
    })?;
    Ok((header, schema, fact))
}

fn text<'a>(members: &'a Value, name: &str) -> &'a str {
    members.get(name).and_then(Value::as_str).unwrap_or_default().trim()
}

/// Returns a member that is a number or a string, as text.
fn number_or_text(members: &Value, name: &str) -> String {
    match members.get(name) {
        Some(Value::Number(number)) => number.to_string(),
        _ => text(members, name).to_owned(),
    }
}

fn schema_id(header: &Value) -> Result<SchemaId, Problem> {
    let given = header.get("schema_id").unwrap_or(&Value::Null);
    let name = text(given, "name").replace('_', "-");
    if name.is_empty() {
        return Err(Problem::missing("header.schema_id", "has no schema name"));
    }
    let namespace = text(given, "namespace").to_owned();
    Ok(SchemaId { namespace, name, version: number_or_text(given, "version") })
}

fn header(header: &Value) -> Result<Header, Problem> {
    let first = |names: &[&str]| {
        let found = names.iter().map(|name| number_or_text(header, name));
        found.into_iter().find(|value| !value.is_empty()).unwrap_or_default()
    };
    let id = first(&["uuid", "id"]);
    if id.is_empty() {
        return Err(Problem::missing(
            "header.id",
            "is missing; it is required to detect duplicates",
        ));
    }
    let provenance = header.get("acquisition_provenance").unwrap_or(&Value::Null);
    let mut maker =
        DeviceInfo { name: text(provenance, "source_name").to_owned(), ..DeviceInfo::default() };
    let sheets = header.get("external_datasheets").unwrap_or(&Value::Null);
    let list = sheets.as_array().map_or(std::slice::from_ref(sheets), Vec::as_slice);
    for sheet in list {
        let reference = text(sheet, "datasheet_reference").to_owned();
        match text(sheet, "datasheet_type") {
            "manufacturer" => maker.manufacturer = reference,
            "software" => maker.version = reference,
            _ => maker.model = reference,
        }
    }
    let modality = [text(header, "modality"), text(provenance, "modality")];
    let created = first(&["source_creation_date_time", "creation_date_time"]);
    let created = chrono::DateTime::parse_from_rfc3339(&created).ok().map(instant);
    Ok(Header {
        id,
        user: first(&["user_id", "patient_id"]),
        maker,
        is_reported: modality.contains(&"self-reported"),
        created,
    })
}

type Series = BTreeMap<(SchemaId, String, DeviceInfo, NaiveDate), Vec<ParsedDataPoint>>;

/// Adds the measurements, aggregating a day's values if there are many.
fn add(measured: Vec<ParsedDataPoint>, parts: &mut PersonPartsBuilder) {
    let mut series = Series::new();
    for one in measured {
        let key = one.fact.single.as_ref().filter(|_| !one.header.is_reported).map(|single| {
            let day = single.start.date_naive();
            (one.schema.clone(), single.unit.clone(), one.header.maker.clone(), day)
        });
        match key {
            Some(key) => series.entry(key).or_default().push(one),
            None => add_one(one, parts),
        }
    }
    for ((schema, unit, maker, _), many) in series {
        if many.len() <= SINGLE_VALUES_A_DAY_MAX {
            many.into_iter().for_each(|one| add_one(one, parts));
            continue;
        }
        let Some(first) = many.first().map(|one| one.fact.clone()) else { continue };
        let samples = many.into_iter().filter_map(|one| {
            let single = one.fact.single?;
            let (start, end, value) = (single.start, single.end, single.value);
            Some(Sample { start, end, value, place: one.place })
        });
        let about = MeasurementContext {
            subject: parts.owner.link.clone(),
            device: parts.device(&maker),
            method: "",
        };
        let amount = first.single.as_ref().map_or(Amount::Level, |single| single.amount);
        let day = Day {
            name: &format!("{}|{}|{}", schema.name, maker.name, maker.manufacturer),
            code: &first.code,
            category: first.category,
            unit: &unit,
            amount,
            is_whole_day: true,
            samples: samples.collect(),
        };
        day.add(parts, &about);
    }
}

fn add_one(one: ParsedDataPoint, parts: &mut PersonPartsBuilder) {
    let ParsedDataPoint { header, fact, place, schema } = one;
    let about = MeasurementContext {
        subject: parts.owner.link.clone(),
        device: parts.device(&header.maker),
        method: if header.is_reported { "self-reported" } else { "" },
    };
    // A point without an id is identified by its content.
    let content = format!("{}|{:?}|{}", schema.name, fact.when, fact.members);
    let name = if header.id.is_empty() { content } else { header.id };
    let resource = match fact.resource {
        Some(mut resource) => {
            medication::set_subject(&mut resource, &about);
            resource
        }
        None => {
            let mut members = fact.members;
            if fact.when == When::Unknown {
                members["issued"] = json!(header.created);
            }
            observation(fact.code, fact.category, &fact.when, &about, members)
        }
    };
    parts.push(&name, place, resource);
}

/// The JSON members of a data point's body.
type Members = Map<String, Value>;
