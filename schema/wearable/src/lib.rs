//! Measurements of wearables, phones and device gateways as FHIR resources.
//!
//! | module | what it reads |
//! |---|---|
//! | `openmhealth` | data points of Open mHealth and IEEE 1752.1 |
//! | `apple` | the export of Apple Health; [`AppleHealthParts`] cuts one of any size |
//! | `fitbit` | tables of Fitbit |
//! | [`messages`] | JSON messages of device gateways |
//!
//! What a patient measures alone stands in the record like every observation, but carries the tag
//! [`MEASURED_BY_PATIENT`]: scores and alerts of wards do not use it. More than a few values a day
//! are one Observation: sums with what they were made of, or a curve with its mean and bounds.

mod apple;
mod day;
mod fitbit;
mod json;
mod left;
mod limits;
pub mod messages;
mod observation;
mod openmhealth;
mod parts;
mod person;
mod text;
mod unit;

use schema_drafts::{Format, Part, Parts, Reading, Refusal};
use schema_types::error_code::ErrorCode;

pub use apple::AppleHealthParts;
pub use observation::MEASURED_BY_PATIENT;
pub use person::{Person, user_system};

/// The parts of a file that says itself whose it is.
///
/// # Errors
/// Why nothing of it can be read.
pub fn read(format: Format, bytes: &[u8], reading: &Reading<'_>) -> Result<Vec<Part>, Refusal> {
    read_of(format, bytes, reading, None)
}

/// The parts of a file that is about `person`, whatever user it names. An export of Apple Health
/// names none.
///
/// # Errors
/// Why nothing of it can be read; `MED-FILE-007` when it speaks of several users and one person is
/// given, or of nobody.
pub fn read_of(
    format: Format,
    bytes: &[u8],
    reading: &Reading<'_>,
    person: Option<&Person>,
) -> Result<Vec<Part>, Refusal> {
    read_parts(format, bytes, reading, person)?.collect()
}

/// [`read_of`] without holding all drafts in memory at once.
///
/// # Errors
/// As [`read_of`].
pub fn read_parts(
    format: Format,
    bytes: &[u8],
    reading: &Reading<'_>,
    person: Option<&Person>,
) -> Result<Parts, Refusal> {
    match format {
        Format::OpenMHealth => openmhealth::read(bytes, reading, person),
        Format::AppleHealth => apple::read(bytes, reading, person).map(Parts::from),
        Format::Fitbit => fitbit::read(bytes, reading, person),
        Format::DeviceMessages => messages::read(bytes, reading).map(Parts::from),
        Format::Hl7 | Format::Fhir | Format::Cda | Format::X12 | Format::Dicom | Format::Table => {
            let reason = format!("{} is no format of wearables", format.as_str());
            Err(Refusal::new(ErrorCode::FileFormat, "", reason))
        }
    }
}
