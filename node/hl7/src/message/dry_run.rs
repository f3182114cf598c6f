//! Dry run of a message. The message is parsed, planned and evaluated against the current state as
//! usual, and the effects are discarded. The caller must audit the access if it returns the
//! outcome.

use std::collections::BTreeMap;

use actors_patient::command::Command;
use node_gateway::context::{Caller, Gateway};
use node_gateway::dry_run::{DryRunCommand, DryRunner};
use node_gateway::identity::PatientResolver;
use schema_hl7::{DecodedMessage, Header, Hl7Error};
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::source::SourceProfile;

use super::failure::MessageFailure;
use super::plan::{MessagePlan, PlannedCommand, Planner};
use super::read::ReadableMessage;
use super::to_fhir::{MessageContext, add_resources};

/// The outcome of a dry run.
#[derive(Default)]
pub struct MessageDryRun {
    /// The header, as far as it could be parsed.
    pub header: Option<Header>,
    /// The reason the entire message would be rejected.
    pub failure: Option<MessageFailure>,
    /// Warnings about content that would be skipped or is malformed.
    pub warnings: Vec<Hl7Error>,
    /// Pairs of records that the message identifies as the same person.
    pub possible_duplicates: Vec<(EntityId, EntityId)>,
    /// The commands that would be executed, in order.
    pub commands: Vec<DryRunCommand>,
}

/// Performs a dry run of a message using the sender's profile, or the trial profile `tried` if
/// given.
pub async fn dry_run_hl7(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    tried: Option<SourceProfile>,
) -> MessageDryRun {
    let reading = match ReadableMessage::of(gateway, raw, tried).await {
        Ok(reading) => reading,
        Err(unread) => {
            let (header, failure) = (unread.header, Some(unread.failure));
            return MessageDryRun { header, failure, ..MessageDryRun::default() };
        }
    };
    let mut dry_result = MessageDryRun::default();
    let played = simulate_message(gateway, caller, raw, &reading, &mut dry_result);
    dry_result.failure = played.await.err();
    dry_result.header = Some(reading.header);
    dry_result
}

async fn simulate_message(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    reading: &ReadableMessage,
    dry_result: &mut MessageDryRun,
) -> Result<(), MessageFailure> {
    let ReadableMessage { header, message, .. } = reading;
    let (digest, now) = (MessageDigest::of(raw), gateway.runtime.now());
    let decoded = reading.decode(gateway, digest, now)?;
    let knowledge = &reading.catalog_with_aliases(&decoded.authorities);
    let DecodedMessage { payload, warnings, zone, .. } = decoded;
    dry_result.warnings = message.warnings().iter().cloned().chain(warnings).collect();
    let snapshot = gateway.runtime.snapshot().await?;
    let facility = &header.sending_facility;
    let resolver = PatientResolver { gateway, snapshot: &*snapshot, knowledge, facility };
    let planner = Planner {
        resolver,
        header,
        message,
        digest,
        plan: MessagePlan::default(),
        may_defer_identity: false,
    };
    let mut plan = planner.plan(payload).await?;
    let (received_at, is_dry_run) = (now, true);
    let inputs = MessageContext { gateway, caller, reading, digest, zone, received_at, is_dry_run };
    add_resources(&inputs, &mut plan).await?;
    let MessagePlan { steps, suspects, left, .. } = plan;
    dry_result.warnings.extend(left);
    dry_result.possible_duplicates = suspects;
    let (source, records) = (&header.source, BTreeMap::new());
    let mut stage = DryRunner { caller, source, now, snapshot: &*snapshot, records };
    for step in steps {
        let PlannedCommand { patient, command, otherwise, writes, is_of_resources, .. } = step;
        let report = Box::new(command);
        let own = writes.into_iter().filter(|converted| converted.owner == patient);
        let writes = own.map(|converted| converted.write).collect();
        let command = match is_of_resources {
            true => Command::ReportWithResources { report, writes },
            false => *report,
        };
        let first = stage.simulate_command(&patient, command).await?;
        let act = match (&first.events, otherwise) {
            (Err(rejection), Some((code, other, command))) if rejection.code == code => {
                stage.simulate_command(&other, command).await?
            }
            _ => first,
        };
        dry_result.commands.push(act);
    }
    Ok(())
}

/// Returns the errors for the parts of a message that cannot be decoded, or the error that makes
/// all of it unreadable.
pub async fn decode_errors(gateway: &Gateway, raw: &[u8]) -> Vec<Hl7Error> {
    let reading = match ReadableMessage::of(gateway, raw, None).await {
        Ok(reading) => reading,
        Err(unread) => {
            let MessageFailure { code, position, .. } = unread.failure;
            return vec![Hl7Error::new(code, position, "the message cannot be read")];
        }
    };
    match reading.decode(gateway, MessageDigest::of(raw), gateway.runtime.now()) {
        Ok(incoming) => {
            incoming.warnings.into_iter().filter(Hl7Error::is_content_dropped).collect()
        }
        Err(error) => vec![error],
    }
}
