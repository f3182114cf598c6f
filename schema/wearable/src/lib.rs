//! Converts measurements from wearables, phones and device gateways to FHIR resources.
//!
//! | module | input |
//! |---|---|
//! | `openmhealth` | Open mHealth and IEEE 1752.1 data points |
//! | `apple` | Apple Health exports; [`AppleHealthParts`] splits one of any size |
//! | `fitbit` | Fitbit CSV tables |
//! | [`messages`] | JSON messages of device gateways |
//!
//! Patient-generated measurements are stored like any other observation, but carry the tag
//! [`MEASURED_BY_PATIENT`]: scores and alerts of wards do not use it. More than a few values a day
//! are aggregated into one Observation: a total with its individual values, or a series with its
//! mean, minimum and maximum.

mod apple;
mod day;
mod fitbit;
mod json;
mod limits;
pub mod messages;
mod observation;
mod openmhealth;
mod parts;
mod person;
mod skipped;
mod text;
mod unit;

use schema_conversion::{ConversionContext, Format, Part, Parts, Refusal};
use schema_types::error_code::ErrorCode;

pub use apple::AppleHealthParts;
pub use observation::MEASURED_BY_PATIENT;
pub use person::{Person, user_system};

/// Converts a file to `Part`s, which are groups of resources that are stored together. The file
/// itself must identify its users.
///
/// # Errors
/// Fails if nothing in the file can be read.
pub fn read(
    format: Format,
    bytes: &[u8],
    reading: &ConversionContext<'_>,
) -> Result<Vec<Part>, Refusal> {
    read_of(format, bytes, reading, None)
}

/// Converts a file to parts for `person`, regardless of the user that the file names. An Apple
/// Health export names no user.
///
/// # Errors
/// Fails if nothing in the file can be read. The code is `MED-FILE-007` if one person is given and
/// the file has several users, or if no person is identified.
pub fn read_of(
    format: Format,
    bytes: &[u8],
    reading: &ConversionContext<'_>,
    person: Option<&Person>,
) -> Result<Vec<Part>, Refusal> {
    read_parts(format, bytes, reading, person)?.collect()
}

/// Like [`read_of`], but does not hold all converted resources in memory at once.
///
/// # Errors
/// As [`read_of`].
pub fn read_parts(
    format: Format,
    bytes: &[u8],
    reading: &ConversionContext<'_>,
    person: Option<&Person>,
) -> Result<Parts, Refusal> {
    match format {
        Format::OpenMHealth => openmhealth::read(bytes, reading, person),
        Format::AppleHealth => apple::read(bytes, reading, person).map(Parts::from),
        Format::Fitbit => fitbit::read(bytes, reading, person),
        Format::DeviceMessages => messages::read(bytes, reading).map(Parts::from),
        Format::Hl7 | Format::Fhir | Format::Cda | Format::X12 | Format::Dicom | Format::Table => {
            let reason = format!("{} is not a wearable format", format.as_str());
            Err(Refusal::new(ErrorCode::FileFormat, "", reason))
        }
    }
}
