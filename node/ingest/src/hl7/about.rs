//! The identity decision (ID-1) for a message that may be malformed in any way. Each PID and MRG
//! segment is decoded on its own, so that faults elsewhere in the message do not matter.

use std::sync::Arc;

use actors_patient::command::AdtReport;
use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use schema_hl7::{Message, MessageContent};
use schema_types::ids::{EntityId, MessageDigest};

use super::plan::description;
use super::read::ReadableMessage;
use crate::gateway::Gateway;
use crate::identity::PatientResolver;

/// Replaces a header that is missing or unreadable.
const DEFAULT_HEADER: &str = "MSH|^~\\&|";

/// The text of a message in the character set of its sender; `None` if it does not parse.
pub(crate) async fn text_of(gateway: &Gateway, raw: &[u8]) -> Option<String> {
    Some(ReadableMessage::of(gateway, raw, None).await.ok()?.message.to_text())
}

/// Whether a text has PID or MRG segments, and each of them matches the patient.
///
/// # Errors
/// The store cannot be read.
pub(crate) async fn is_only_about(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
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
        let record = Box::pin(record_of((gateway, snapshot), (header, &pid), may_update)).await?;
        if record.as_ref() != Some(patient) {
            return Ok(false);
        }
        is_named = true;
    }
    Ok(is_named)
}

/// The prior patient of an MRG segment as a PID segment; `None` if it names no patient.
fn prior_as_pid(mrg: &str) -> Option<String> {
    let separator = mrg.get(3..4)?;
    let field = |number: usize| mrg.split(separator).nth(number).unwrap_or_default();
    let fields = ["PID", "", "", field(1), field(4), field(7)];
    (!field(1).is_empty() || !field(4).is_empty()).then(|| fields.join(separator))
}

/// The existing record that a PID segment matches.
async fn record_of(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    (header, pid): (&str, &str),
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
        // Decoded as a result, without the fields for which a header can be rejected.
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
        let knowledge = &reading.knowledge_with(&decoded.authorities);
        let facility = &reading.header.sending_facility;
        let resolver = PatientResolver { gateway, snapshot, knowledge, facility };
        let found = resolver.resolve(description(&person.patient, intent)).await?;
        return Ok(found.ok().filter(|found| found.is_known).map(|found| found.patient));
    }
    Ok(None)
}
