//! Reads the people of an archived table again. Earlier releases attached all adjacent rows with
//! one patient number to the person of the first row, and the journal shows only that person.

use actors_runtime::blob;
use schema_drafts::Format;
use schema_fhir::{ExtractContext, Resource, extract};
use schema_types::ids::{MessageDigest, SourceId};
use schema_types::patient::DemographicsPatch;

use super::ForeignFile;
use super::take::read_file;
use crate::error::ApiError;
use crate::gateway::Gateway;

/// The descriptions of people in a file. Empty unless the source has a table mapping that reads it.
///
/// # Errors
/// The store cannot be read.
pub(crate) async fn archived_table_people(
    gateway: &Gateway,
    (source, message): (&SourceId, MessageDigest),
) -> Result<Vec<DemographicsPatch>, ApiError> {
    let knowledge = gateway.registry.current(gateway).await?;
    if knowledge.sources.get(source.as_str()).is_none_or(|source| source.table.is_empty()) {
        return Ok(Vec::new());
    }
    let raw = blob::read_archive(&*gateway.runtime.snapshot().await?, message).await?;
    let Some(bytes) = raw.map(Into::into) else { return Ok(Vec::new()) };
    let file = ForeignFile { format: Format::Table, source: source.clone(), bytes, patient: None };
    let parts = match read_file(gateway, &file, None).await {
        Err(error) if error.concerns_content() => return Ok(Vec::new()),
        parts => parts?,
    };
    let (tenant, received_at) = (gateway.tenant.clone(), gateway.runtime.now());
    let context = ExtractContext { tenant, source: source.clone(), message, received_at };
    let mut people = Vec::new();
    for part in parts {
        for draft in part?.drafts.iter().filter(|draft| draft.resource_type() == "Patient") {
            let resource = Resource::from_value(draft.resource.expose().clone())?;
            people.extend(extract(&resource, &context).demographics);
        }
    }
    people.dedup();
    Ok(people)
}
