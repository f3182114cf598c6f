//! Reader for the Apple Health export, `export.xml`. Its DTD (`DOCTYPE`) is skipped, and only the
//! predefined XML entities are recognised.
//!
//! The values from one device on one day form one Observation (see `day`). Values from different
//! devices are never summed, because a phone and a watch count the same steps. Records inside a
//! `Correlation` also appear at the top level and are read from there.

mod element;
mod record;
mod sleep;
mod split;
mod types;
mod workout;

use std::collections::BTreeMap;

use element::Element;
use schema_budget::Budget;
use schema_conversion::{ConversionContext, Part, Refusal};
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use crate::limits::POINT_MEMORY_BYTES;
use crate::parts::PersonPartsBuilder;
use crate::person::{Owner, Person};
use crate::skipped::Problem;
use crate::text::decoded;

pub use split::AppleHealthParts;

/// Converts an export, or one chunk of it, to `Part`s: groups of resources that are stored
/// together.
pub(crate) fn read(
    bytes: &[u8],
    reading: &ConversionContext<'_>,
    person: Option<&Person>,
) -> Result<Vec<Part>, Refusal> {
    let text = decoded(bytes);
    let Some(person) = person else {
        let reason = "an Apple Health export does not identify its patient: name the patient";
        return Err(Refusal::new(ErrorCode::FilePerson, "HealthData", reason));
    };
    let mut elements = element::Elements::new(&text)?;
    let mut known = json!({});
    let mut exported_at = None;
    let mut records = record::Records::default();
    let (mut others, mut counts) = (Vec::new(), BTreeMap::<String, usize>::new());
    let (mut cut, mut budget) = (None, Budget::for_input(bytes.len()));
    loop {
        let element = match elements.next_element() {
            Ok(Some(element)) => element,
            Ok(None) => break,
            Err(problem) => {
                cut = Some(problem);
                break;
            }
        };
        budget.charge(POINT_MEMORY_BYTES)?;
        let number = counts.entry(element.name.clone()).or_default();
        *number += 1;
        let place = format!("HealthData.{}[{number}]", element.name);
        match element.name.as_str() {
            "ExportDate" => exported_at = record::time(element.attribute("value")),
            "Me" => known = person_of(&element),
            "Record" => records.add_record(&element, place),
            "Correlation" => {}
            _ => others.push((element, place)),
        }
    }
    let owner = Owner::with_demographics(Some(person), "", reading, known);
    let stated_at = exported_at.map(|at| Timestamp::from_unix_micros(at.timestamp_micros()));
    let mut parts = PersonPartsBuilder::new(owner, "HealthData", stated_at);
    records.add(&mut parts);
    for (element, place) in others {
        if let Err(problem) = workout::add(&element, &place, &mut parts) {
            parts.record_skipped(problem.within(&place));
        }
    }
    if let Some(Problem { code, place, reason }) = cut {
        parts.record_skipped(schema_conversion::SkippedItem::new(code, place, reason));
    }
    Ok(parts.finish())
}

/// Returns the category and code of a quantity that another program extracted from Apple Health.
pub(crate) fn quantity_code(name: &str, unit: &str) -> (&'static str, Value) {
    let (kind, code) = types::quantity(name, unit);
    (kind.category, code)
}

/// The code of a category type.
pub(crate) fn category_code(name: &str) -> Value {
    types::healthkit_concept(name, None)
}

/// Converts the `Me` element to Patient members.
fn person_of(me: &Element) -> Value {
    let of = |name| me.attribute(&format!("HKCharacteristicTypeIdentifier{name}"));
    let gender = match of("BiologicalSex") {
        "HKBiologicalSexFemale" => "female",
        "HKBiologicalSexMale" => "male",
        "HKBiologicalSexOther" => "other",
        _ => "",
    };
    let birth = of("DateOfBirth").trim();
    let is_date = chrono::NaiveDate::parse_from_str(birth, "%Y-%m-%d").is_ok();
    json!({ "gender": gender, "birthDate": Some(birth).filter(|_| is_date) })
}
