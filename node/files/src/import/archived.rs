//! Re-reads the patients in an archived table file. Earlier releases attached all adjacent rows
//! with the same patient number to the person in the first row. The journal therefore shows only
//! that person, and any others can be found only in the original file.

use actors_runtime::blob;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity;
use schema_conversion::Format;
use schema_fhir::{ExtractContext, Resource, extract};
use schema_types::ids::{MessageDigest, SourceId};
use schema_types::patient::DemographicsPatch;

use super::pipeline::read_file;
use crate::file::InputFile;

/// Returns the demographics of the people in an archived file. The result is empty unless the
/// source has a table mapping that can read the file.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn archived_table_people(
    gateway: &Gateway,
    source: &SourceId,
    message: MessageDigest,
) -> Result<Vec<DemographicsPatch>, ApiError> {
    let knowledge = identity::knowledge(gateway).await?;
    if knowledge.sources.get(source.as_str()).is_none_or(|source| source.table.is_empty()) {
        return Ok(Vec::new());
    }
    let raw = blob::read_archive(&*gateway.runtime.snapshot().await?, message).await?;
    let Some(bytes) = raw.map(Into::into) else { return Ok(Vec::new()) };
    let file = InputFile { format: Format::Table, source: source.clone(), bytes, patient: None };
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
