//! Bytes to drafts, by format.

use schema_drafts::{Format, Parts, Reading, Refusal};
use schema_table::Mapping;
use schema_types::error_code::ErrorCode;
use schema_wearable::Person;

/// The parts of a file.
///
/// # Errors
/// Why nothing of it can be read.
pub(super) fn read(
    format: Format,
    bytes: &[u8],
    (reading, mapping): (&Reading<'_>, &str),
    person: Option<&Person>,
) -> Result<Parts, Refusal> {
    match format {
        Format::Hl7 | Format::Fhir => {
            let reason = "HL7 v2 goes to the MLLP port, FHIR to /fhir";
            Err(Refusal::new(ErrorCode::FileFormat, "", reason))
        }
        Format::Dicom => schema_dicom::read(bytes, reading).map(Parts::from),
        Format::Table if mapping.is_empty() => {
            let reason = "nobody said what the columns of this source's tables mean: see \
                          `medulla source set --help`";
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
