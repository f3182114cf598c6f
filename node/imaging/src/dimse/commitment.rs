//! Storage commitment (PS3.4 annex J): a system asks whether objects are kept for good, so that it
//! may delete its own. The report comes on an association of its own where the system takes one,
//! else on the same.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use dicom_dictionary_std::{tags, uids};
use node_ingest::error::ApiError;
use node_ingest::gateway::Caller;
use schema_dicom::{AttributeValue, Attributes, encode_data_set, syntaxes};

use super::answer::Session;
use super::association::{Context, Message};
use super::command::{Command, Operation};
use super::find::identifier;
use super::peers::Peer;
use super::request::associate;
use super::wire::Broken;
use super::{Services, status};
use crate::archive::Archive;
use crate::limits::{COMMITMENT_PAUSES_SECONDS, COMMITTED_MAX};

const ACTION_REQUEST: u16 = 1;
const EVENT_ALL_KEPT: u16 = 1;
const EVENT_SOME_MISSING: u16 = 2;

/// Answers N-ACTION, then reports.
pub(super) async fn action(
    session: &mut Session,
    message: &Message,
    context: &Context,
) -> Result<(), Broken> {
    let asked = identifier(message, context);
    if message.command.number(tags::ACTION_TYPE_ID) != Some(ACTION_REQUEST) {
        return session.end(message, status::NO_SUCH_ACTION, "").await;
    }
    let objects = asked.items(tags::REFERENCED_SOP_SEQUENCE);
    if asked.text(tags::TRANSACTION_UID).is_empty() || objects.is_empty() {
        let reason = "TransactionUID or ReferencedSOPSequence is missing";
        return session.end(message, status::CANNOT_UNDERSTAND, reason).await;
    }
    if objects.len() > COMMITTED_MAX {
        return session.end(message, status::OUT_OF_RESOURCES, "too many objects at once").await;
    }
    let title = session.own_title();
    let (event, report) =
        match report((&session.archive, &session.admitted.caller), &title, &asked).await {
            Ok(report) => report,
            Err(error) => return session.end(message, status::of(&error), &error.message).await,
        };
    session.end(message, status::SUCCESS, "").await?;
    let peers = &session.services.peers;
    let peer = peers.named(&session.association.peer).filter(|peer| !peer.address.is_empty());
    if let Some(peer) = peer.cloned() {
        let services = session.services.clone();
        tokio::spawn(async move { report_later(&services, &peer, (event, &report)).await });
        return Ok(());
    }
    let command = event_command(session.association.next_id(), event);
    let data = encode_data_set(&report, context.syntax == syntaxes::EXPLICIT_LITTLE);
    let answer = session.association.ask(message.context, (&command, &data), |_| {}).await?;
    answer.map(|_| ()).ok_or(Broken::Gone)
}

/// What is kept of the objects asked about, and what is not, with its reason.
async fn report(
    (archive, caller): (&Archive, &Caller),
    title: &str,
    asked: &Attributes,
) -> Result<(u16, Attributes), ApiError> {
    let objects = asked.items(tags::REFERENCED_SOP_SEQUENCE);
    let uid = |item: &Attributes| item.first(tags::REFERENCED_SOP_INSTANCE_UID).to_owned();
    let uids: Vec<String> = objects.iter().map(uid).collect();
    let kept = archive.kept(caller, &uids).await?;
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
    let event = if failed.is_empty() { EVENT_ALL_KEPT } else { EVENT_SOME_MISSING };
    let mut report = Attributes::default();
    report.set(tags::TRANSACTION_UID, asked.text(tags::TRANSACTION_UID));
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

/// Reports on an association of its own, again when the system cannot be reached. It asks once more
/// when it never hears of it.
async fn report_later(services: &Services, peer: &Peer, report: (u16, &Attributes)) {
    for pause in COMMITMENT_PAUSES_SECONDS {
        tokio::time::sleep(Duration::from_secs(pause)).await;
        if report_once(services, peer, report).await.is_ok() {
            return;
        }
    }
    tracing::warn!("a report of storage commitment could not be delivered");
}

async fn report_once(
    services: &Services,
    peer: &Peer,
    (event, report): (u16, &Attributes),
) -> Result<(), Broken> {
    let class = uids::STORAGE_COMMITMENT_PUSH_MODEL.to_owned();
    let plain = [syntaxes::IMPLICIT_LITTLE, syntaxes::EXPLICIT_LITTLE];
    let proposals: BTreeSet<_> = plain.map(|syntax| (class.clone(), syntax.to_owned())).into();
    let (network, title) = (Arc::clone(&services.network), services.peers.title.as_str());
    let mut association = associate(&*network, (title, peer), &proposals, true).await?;
    let accepted = association.contexts.iter().next();
    let Some((id, syntax)) = accepted.map(|(id, context)| (*id, context.syntax.clone())) else {
        association.release().await;
        return Err(Broken::Nonsense);
    };
    let command = event_command(association.next_id(), event);
    let data = encode_data_set(report, syntax == syntaxes::EXPLICIT_LITTLE);
    let answer = association.ask(id, (&command, &data), |_| {}).await?;
    association.release().await;
    answer.map(|_| ()).ok_or(Broken::Gone)
}
