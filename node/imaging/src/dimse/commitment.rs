//! Storage Commitment (PS3.4 annex J): a peer asks whether instances are stored permanently, so
//! that it can delete its own copies. The report is sent on a new association if the peer accepts
//! incoming ones, and on the same association otherwise.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use dicom_dictionary_std::{tags, uids};
use node_gateway::context::Caller;
use node_gateway::error::ApiError;
use schema_dicom::{AttributeValue, Attributes, encode_data_set, syntaxes};

use super::association::{Context, Message};
use super::command::{Command, Operation};
use super::dispatch::Session;
use super::find::identifier;
use super::peers::Peer;
use super::request::associate;
use super::wire::ConnectionError;
use super::{Services, status};
use crate::archive::Archive;
use crate::limits::{COMMITMENT_BACKOFF_SECONDS, COMMITTED_MAX};

const ACTION_REQUEST: u16 = 1;
const EVENT_ALL_COMMITTED: u16 = 1;
const EVENT_SOME_MISSING: u16 = 2;

/// Responds to N-ACTION, then sends the report.
pub(super) async fn action(
    session: &mut Session,
    message: &Message,
    context: &Context,
) -> Result<(), ConnectionError> {
    let requested = identifier(message, context);
    if message.command.number(tags::ACTION_TYPE_ID) != Some(ACTION_REQUEST) {
        return session.send_final_response(message, status::NO_SUCH_ACTION, "").await;
    }
    let objects = requested.items(tags::REFERENCED_SOP_SEQUENCE);
    if requested.text(tags::TRANSACTION_UID).is_empty() || objects.is_empty() {
        let reason = "TransactionUID or ReferencedSOPSequence is missing";
        return session.send_final_response(message, status::CANNOT_UNDERSTAND, reason).await;
    }
    if objects.len() > COMMITTED_MAX {
        return session
            .send_final_response(
                message,
                status::OUT_OF_RESOURCES,
                "too many instances in one request",
            )
            .await;
    }
    let title = session.own_title();
    let (event, report) =
        match report(&session.archive, &session.admitted.caller, &title, &requested).await {
            Ok(report) => report,
            Err(error) => {
                return session
                    .send_final_response(message, status::of(&error), &error.message)
                    .await;
            }
        };
    session.send_final_response(message, status::SUCCESS, "").await?;
    let peers = &session.services.peers;
    let peer = peers.named(&session.association.peer).filter(|peer| !peer.address.is_empty());
    if let Some(peer) = peer.cloned() {
        let services = session.services.clone();
        tokio::spawn(async move { report_with_retries(&services, &peer, event, &report).await });
        return Ok(());
    }
    let command = event_command(session.association.next_id(), event);
    let data = encode_data_set(&report, context.syntax == syntaxes::EXPLICIT_LITTLE);
    let answer = session.association.send_request(message.context, &command, &data, |_| {}).await?;
    answer.map(|_| ()).ok_or(ConnectionError::Gone)
}

/// Builds the report, which lists the committed instances and the failed ones with their reasons.
async fn report(
    archive: &Archive,
    caller: &Caller,
    title: &str,
    requested: &Attributes,
) -> Result<(u16, Attributes), ApiError> {
    let objects = requested.items(tags::REFERENCED_SOP_SEQUENCE);
    let uid = |item: &Attributes| item.first(tags::REFERENCED_SOP_INSTANCE_UID).to_owned();
    let uids: Vec<String> = objects.iter().map(uid).collect();
    let kept = archive.committed_instances(caller, &uids).await?;
    let (mut stored, mut failed) = (Vec::new(), Vec::new());
    for item in objects {
        let mut named = Attributes::default();
        let class = item.first(tags::REFERENCED_SOP_CLASS_UID);
        named.set(tags::REFERENCED_SOP_CLASS_UID, class);
        named.set(tags::REFERENCED_SOP_INSTANCE_UID, uid(item));
        let reason = match kept.get(&uid(item)) {
            Some(kept) if *kept == class => {
                stored.push(named);
                continue;
            }
            Some(_) => status::CLASS_INSTANCE_CONFLICT,
            None => status::NO_SUCH_INSTANCE,
        };
        named.set(tags::FAILURE_REASON, reason.to_string());
        failed.push(named);
    }
    let event = if failed.is_empty() { EVENT_ALL_COMMITTED } else { EVENT_SOME_MISSING };
    let mut report = Attributes::default();
    report.set(tags::TRANSACTION_UID, requested.text(tags::TRANSACTION_UID));
    report.set(tags::RETRIEVE_AE_TITLE, title);
    for (tag, items) in
        [(tags::REFERENCED_SOP_SEQUENCE, stored), (tags::FAILED_SOP_SEQUENCE, failed)]
    {
        if !items.is_empty() {
            report.put(tag, AttributeValue::Items(items));
        }
    }
    Ok((event, report))
}

fn event_command(id: u16, event: u16) -> Command {
    let mut command = Command::request(Operation::EventReport, id);
    command.0.set(tags::AFFECTED_SOP_CLASS_UID, uids::STORAGE_COMMITMENT_PUSH_MODEL);
    let instance = uids::STORAGE_COMMITMENT_PUSH_MODEL_INSTANCE;
    command.0.set(tags::AFFECTED_SOP_INSTANCE_UID, instance);
    command.0.set(tags::EVENT_TYPE_ID, event.to_string());
    command
}

/// Sends the report on a new association, retrying if the peer is unreachable. A peer that never
/// receives the report repeats its request.
async fn report_with_retries(services: &Services, peer: &Peer, event: u16, report: &Attributes) {
    for pause in COMMITMENT_BACKOFF_SECONDS {
        tokio::time::sleep(Duration::from_secs(pause)).await;
        if report_once(services, peer, event, report).await.is_ok() {
            return;
        }
    }
    tracing::warn!("could not deliver a storage commitment report");
}

async fn report_once(
    services: &Services,
    peer: &Peer,
    event: u16,
    report: &Attributes,
) -> Result<(), ConnectionError> {
    let class = uids::STORAGE_COMMITMENT_PUSH_MODEL.to_owned();
    let plain = [syntaxes::IMPLICIT_LITTLE, syntaxes::EXPLICIT_LITTLE];
    let proposals: BTreeSet<_> = plain.map(|syntax| (class.clone(), syntax.to_owned())).into();
    let (network, title) = (Arc::clone(&services.network), services.peers.title.as_str());
    let mut association = associate(&*network, title, peer, &proposals, true).await?;
    let accepted = association.contexts.iter().next();
    let Some((id, syntax)) = accepted.map(|(id, context)| (*id, context.syntax.clone())) else {
        association.release().await;
        return Err(ConnectionError::Nonsense);
    };
    let command = event_command(association.next_id(), event);
    let data = encode_data_set(report, syntax == syntaxes::EXPLICIT_LITTLE);
    let answer = association.send_request(id, &command, &data, |_| {}).await?;
    association.release().await;
    answer.map(|_| ()).ok_or(ConnectionError::Gone)
}
