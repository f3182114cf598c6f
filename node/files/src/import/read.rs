//! Converts the bytes of a file to FHIR resources that are not stored yet (`Draft`s), according to
//! the file's format.

use schema_conversion::{ConversionContext, Format, Parts, Refusal};
use schema_table::Mapping;
use schema_types::error_code::ErrorCode;
use schema_wearable::Person;

/// Splits a file into parts and converts them to drafts.
///
/// # Errors
/// Fails if no part of the file can be read.
pub(super) fn read(
    format: Format,
    bytes: &[u8],
    reading: &ConversionContext<'_>,
    mapping: &str,
    person: Option<&Person>,
) -> Result<Parts, Refusal> {
    match format {
        Format::Hl7 | Format::Fhir => {
            let reason = "send HL7 v2 to the MLLP port and FHIR to /fhir";
            Err(Refusal::new(ErrorCode::FileFormat, "", reason))
        }
        Format::Dicom => schema_dicom::read(bytes, reading).map(Parts::from),
        Format::Table if mapping.is_empty() => {
            let reason =
                "this source has no column mapping for tables: see `medulla source set --help`";
            Err(Refusal::new(ErrorCode::FileFormat, "", reason))
        }
        Format::Table => {
            let mapping = Mapping::parse(mapping);
            let mapping = mapping
                .map_err(|error| Refusal::new(ErrorCode::FileFormat, "", error.to_string()))?;
            schema_table::read_parts(bytes, &mapping, reading)
        }
        Format::Cda => schema_ccda::read(bytes, reading).map(Parts::from),
        Format::X12 => schema_x12::read_parts(bytes, reading),
        Format::OpenMHealth | Format::AppleHealth | Format::Fitbit | Format::DeviceMessages => {
            schema_wearable::read_parts(format, bytes, reading, person)
        }
    }
}
