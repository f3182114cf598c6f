//! X12 acknowledgements: TA1, 999 and 997.

use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity;
use schema_conversion::ConversionContext;
use schema_hl7::time::SourceZone;
use schema_types::phi::Phi;

use crate::file::InputFile;

/// The number of possible interchange control numbers.
const CONTROL_NUMBERS: i64 = 1_000_000_000;
/// The interval in microseconds after which the control number advances. No number repeats within
/// three months.
const CONTROL_MICROS: i64 = 10_000;

/// Returns the acknowledgements for a file as concatenated interchanges. The result is empty if the
/// file requests none.
///
/// # Errors
/// Fails if the file is not X12, in which case there is no sender to acknowledge.
pub async fn x12_acknowledgements(
    gateway: &Gateway,
    file: &InputFile,
) -> Result<Phi<String>, ApiError> {
    let knowledge = identity::knowledge(gateway).await?;
    let source = knowledge.sources.get(file.source.as_str());
    let zone = source.and_then(|source| SourceZone::named(&source.profile.time_zone));
    let zone = zone.unwrap_or_else(|| gateway.limits.zone());
    let (file, received_at) = (file.clone(), gateway.runtime.now());
    let control = (received_at.unix_micros() / CONTROL_MICROS).rem_euclid(CONTROL_NUMBERS);
    let control = u32::try_from(control).unwrap_or(0);
    let write = move || {
        let reading = ConversionContext {
            source: file.source.as_str(),
            received_at,
            east_seconds: &|local| zone.east_seconds_at(local),
        };
        schema_x12::acknowledge(&file.bytes, &reading, control)
    };
    let written = gateway.offload.run(write).await;
    let written = written.map_err(|_| actors_runtime::SubmitError::OutcomeUnknown)?;
    let answers = written.map_err(|refusal| super::pipeline::unreadable_file_error(&refusal))?;
    let text: String = answers.into_iter().map(|answer| answer.text.into_exposed()).collect();
    Ok(Phi::new(text))
}
