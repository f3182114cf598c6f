//! Patient matching (ID-1) for a message that may be arbitrarily malformed. Each PID and MRG
//! segment is decoded separately, so that errors elsewhere in the message have no effect.

use std::sync::Arc;

use actors_patient::command::AdtReport;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::identity::PatientResolver;
use schema_hl7::{Message, MessageContent};
use schema_types::ids::{EntityId, MessageDigest};

use super::plan::description;
use super::read::ReadableMessage;

/// The header used when the message's own is missing or unreadable.
const DEFAULT_HEADER: &str = "MSH|^~\\&|";

/// Decodes a message to text using its sender's character set. Returns `None` if it cannot be
/// parsed.
pub async fn text_of(gateway: &Gateway, raw: &[u8]) -> Option<String> {
    Some(ReadableMessage::of(gateway, raw, None).await.ok()?.message.to_text())
}

/// Returns whether a text has PID or MRG segments and all of them match the patient.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn is_only_about(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    text: &str,
    patient: &EntityId,
) -> Result<bool, SubmitError> {
    let (mut header, mut is_named) = (DEFAULT_HEADER, false);
    for line in text.split(['\r', '\n']) {
        let line = line.trim_start_matches(|one: char| !one.is_ascii_alphanumeric());
        let pid = match line.get(..3) {
            Some("MSH") => {
                header = line;
                None
            }
            Some("PID") => Some((line.to_owned(), true)),
            Some("MRG") => prior_as_pid(line).map(|pid| (pid, false)),
            Some(_) | None => None,
        };
        let Some((pid, may_update)) = pid else { continue };
        let record = Box::pin(record_of(gateway, snapshot, header, &pid, may_update)).await?;
        if record.as_ref() != Some(patient) {
            return Ok(false);
        }
        is_named = true;
    }
    Ok(is_named)
}

/// Converts the prior patient of an MRG segment to a PID segment. Returns `None` if the segment
/// identifies no patient.
fn prior_as_pid(mrg: &str) -> Option<String> {
    let separator = mrg.get(3..4)?;
    let field = |number: usize| mrg.split(separator).nth(number).unwrap_or_default();
    let fields = ["PID", "", "", field(1), field(4), field(7)];
    (!field(1).is_empty() || !field(4).is_empty()).then(|| fields.join(separator))
}

/// Returns the existing record that a PID segment matches.
async fn record_of(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    header: &str,
    pid: &str,
    may_update: bool,
) -> Result<Option<EntityId>, SubmitError> {
    for header in [header, DEFAULT_HEADER] {
        let Ok(mut reading) = ReadableMessage::of(gateway, header.as_bytes(), None).await else {
            continue;
        };
        let Ok(message) = Message::parse_text(&format!("{header}\r{pid}")) else { continue };
        let stated = &mut reading.header;
        let intent = match may_update && stated.message_type == "ADT" {
            true => AdtReport::intent_of(&format!("adt-{}", stated.trigger.to_ascii_lowercase())),
            false => Intent::Reference,
        };
        // Decode as an ORU^R01, with the header fields that could cause a rejection cleared.
        (stated.message_type, stated.trigger) = ("ORU".to_owned(), "R01".to_owned());
        for field in [&mut stated.version, &mut stated.processing_id, &mut stated.control_id] {
            field.clear();
        }
        Arc::make_mut(&mut reading.profile).is_test = false;
        reading.message = message;
        let decoded = reading.decode(gateway, MessageDigest::default(), gateway.runtime.now());
        let Ok(decoded) = decoded else { break };
        let MessageContent::Observations(people) = &decoded.payload else { break };
        let [person] = &people[..] else { break };
        let knowledge = &reading.catalog_with_aliases(&decoded.authorities);
        let facility = &reading.header.sending_facility;
        let resolver = PatientResolver { gateway, snapshot, knowledge, facility };
        let found = resolver.resolve(description(&person.patient, intent)).await?;
        return Ok(found.ok().filter(|found| found.is_known).map(|found| found.patient));
    }
    Ok(None)
}
