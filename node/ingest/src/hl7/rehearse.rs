//! Dry run of a message: parsed, planned and decided like any other on the current state, then
//! thrown away. Whoever shows the outcome audits the access.

use std::collections::BTreeMap;

use actors_patient::command::Command;
use schema_hl7::{DecodedMessage, Header, Hl7Error};
use schema_types::ids::{EntityId, MessageDigest};
use schema_types::source::SourceProfile;

use super::as_fhir::{MessageAtHand, add_resources};
use super::failure::MessageFailure;
use super::plan::{MessagePlan, PlannedCommand, Planner};
use super::read::ReadableMessage;
use crate::gateway::{Caller, Gateway};
use crate::identity::PatientResolver;
use crate::rehearsal::{RehearsedCommand, Rehearser};

/// What would become of a message.
#[derive(Default)]
pub(crate) struct Rehearsal {
    /// As far as it can be read.
    pub(crate) header: Option<Header>,
    /// Why nothing of it would be taken.
    pub(crate) failure: Option<MessageFailure>,
    /// What would be left out, or is oddly written.
    pub(crate) warnings: Vec<Hl7Error>,
    /// Records that it calls one person.
    pub(crate) suspects: Vec<(EntityId, EntityId)>,
    /// What it would do, in order.
    pub(crate) acts: Vec<RehearsedCommand>,
}

/// Rehearses a message with the profile of its sender, or with one that is only tried.
pub(crate) async fn rehearse(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    tried: Option<SourceProfile>,
) -> Rehearsal {
    let reading = match ReadableMessage::of(gateway, raw, tried).await {
        Ok(reading) => reading,
        Err(unread) => {
            let (header, failure) = (unread.header, Some(unread.failure));
            return Rehearsal { header, failure, ..Rehearsal::default() };
        }
    };
    let mut rehearsal = Rehearsal::default();
    let played = play(gateway, caller, (raw, &reading), &mut rehearsal);
    rehearsal.failure = played.await.err();
    rehearsal.header = Some(reading.header);
    rehearsal
}

async fn play(
    gateway: &Gateway,
    caller: &Caller,
    (raw, reading): (&[u8], &ReadableMessage),
    rehearsal: &mut Rehearsal,
) -> Result<(), MessageFailure> {
    let ReadableMessage { header, message, .. } = reading;
    let (digest, now) = (MessageDigest::of(raw), gateway.runtime.now());
    let decoded = reading.decode(gateway, digest, now)?;
    let knowledge = &reading.knowledge_with(&decoded.authorities);
    let DecodedMessage { payload, warnings, zone, .. } = decoded;
    rehearsal.warnings = message.warnings().iter().cloned().chain(warnings).collect();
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
    let (received_at, is_rehearsal) = (now, true);
    let at_hand =
        MessageAtHand { gateway, caller, reading, digest, zone, received_at, is_rehearsal };
    add_resources(&at_hand, &mut plan).await?;
    let MessagePlan { steps, suspects, left, .. } = plan;
    rehearsal.warnings.extend(left);
    rehearsal.suspects = suspects;
    let (source, records) = (&header.source, BTreeMap::new());
    let mut stage = Rehearser { caller, source, now, snapshot: &*snapshot, records };
    for step in steps {
        let PlannedCommand { patient, command, otherwise, writes, is_of_resources, .. } = step;
        let report = Box::new(command);
        let own = writes.into_iter().filter(|made| made.owner == patient);
        let writes = own.map(|made| made.write).collect();
        let command = match is_of_resources {
            true => Command::ReportWithResources { report, writes },
            false => *report,
        };
        let first = stage.play(&patient, command).await?;
        let act = match (&first.events, otherwise) {
            (Err(rejection), Some((code, other, command))) if rejection.code == code => {
                stage.play(&other, command).await?
            }
            _ => first,
        };
        rehearsal.acts.push(act);
    }
    Ok(())
}

/// What of a message could not be read, or why none of it can.
pub(crate) async fn faults(gateway: &Gateway, raw: &[u8]) -> Vec<Hl7Error> {
    let reading = match ReadableMessage::of(gateway, raw, None).await {
        Ok(reading) => reading,
        Err(unread) => {
            let MessageFailure { code, position, .. } = unread.failure;
            return vec![Hl7Error::new(code, position, "the message cannot be read")];
        }
    };
    match reading.decode(gateway, MessageDigest::of(raw), gateway.runtime.now()) {
        Ok(incoming) => incoming.warnings.into_iter().filter(Hl7Error::is_left_out).collect(),
        Err(error) => vec![error],
    }
}
