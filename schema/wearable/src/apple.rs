//! The export of Apple Health: `export.xml`. Its rules (`DOCTYPE`) are skipped, not followed, and
//! no entity beyond those of XML is known.
//!
//! Values of a day by one device are one Observation (see `day`): a phone and a watch count the
//! same steps, so they are never added to each other. Records within a `Correlation` stand outside
//! of it too, and are read there.

mod cut;
mod element;
mod record;
mod sleep;
mod types;
mod workout;

use std::collections::BTreeMap;

use element::Element;
use schema_budget::Budget;
use schema_drafts::{Part, Reading, Refusal};
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use crate::left::Problem;
use crate::limits::POINT_MEMORY_BYTES;
use crate::parts::PartsOf;
use crate::person::{Owner, Person};
use crate::text::decoded;

pub use cut::AppleHealthParts;

/// The parts of an export, or of one of its pieces.
pub(crate) fn read(
    bytes: &[u8],
    reading: &Reading<'_>,
    person: Option<&Person>,
) -> Result<Vec<Part>, Refusal> {
    let text = decoded(bytes);
    let Some(person) = person else {
        let reason = "an export of Apple Health does not say whose it is: name the patient";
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
            "Record" => records.take(&element, place),
            "Correlation" => {}
            _ => others.push((element, place)),
        }
    }
    let owner = Owner::described(Some(person), "", reading, known);
    let stated_at = exported_at.map(|at| Timestamp::from_unix_micros(at.timestamp_micros()));
    let mut parts = PartsOf::new(owner, "HealthData", stated_at);
    records.add(&mut parts);
    for (element, place) in others {
        if let Err(problem) = workout::add(&element, &place, &mut parts) {
            parts.leave(problem.within(&place));
        }
    }
    if let Some(Problem { code, place, reason }) = cut {
        parts.leave(schema_drafts::LeftOut::new(code, place, reason));
    }
    Ok(parts.finish())
}

/// Category and code of a quantity that another program took out of Apple Health.
pub(crate) fn quantity_code(name: &str, unit: &str) -> (&'static str, Value) {
    let (kind, code) = types::quantity(name, unit);
    (kind.category, code)
}

/// The code of a category type.
pub(crate) fn category_code(name: &str) -> Value {
    types::own(name, None)
}

/// What `Me` says, as members of a Patient.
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
